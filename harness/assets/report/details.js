// The details of an operation: its lines in the history, its neighbours, and the faults at that
// time.

/** Describes an operation on one line. */
const summary = (ops, op) => {
  const open = (ops.flags[op] & 3) === OPEN;
  return [
    visible(cut(fullLabel(ops, op), 96)),
    `client ${processOf(ops, op)}`,
    moment(ops.time[op]),
    open ? 'never completed' : `${outcomeOf(ops, op)} ${data.timed ? `after ${span(ops.span[op])}` : `at ${moment(endOf(ops, op))}`}`,
  ].join(' · ');
};

/** Returns the next operation in a direction for which `test` is true, or -1. Stops at omitted operations. */
const seek = (ops, op, step, test) => {
  const from = data.omitted.findLast(({ row }) => row <= op)?.row ?? 0;
  const to = data.omitted.find(({ row }) => row > op)?.row ?? ops.count;
  for (let at = op + step; at >= from && at < to; at += step) if (test(at)) return at;
  return -1;
};

/** Returns up to `most` operations on the same key at the same time. */
const concurrent = (ops, op, most) => {
  const found = [], end = endOf(ops, op);
  const touches = (other) => ops.key[other] === ops.key[op] && ops.time[other] <= end && endOf(ops, other) >= ops.time[op];
  for (let at = op - 1; at >= 0 && found.length < most / 2 && op - at < 2e6; at--) if (touches(at)) found.unshift(at);
  for (let at = op + 1; at < ops.count && ops.time[at] <= end && found.length < most; at++) if (touches(at)) found.push(at);
  return found;
};

const opLink = (ops, op, text) => el('a', { href: `#op=${ops.index[op]}`, class: 'chip' }, text ?? label(ops, op));

/** Says in the panel where to find omitted operations. `query` names a page of `quorate serve`. */
const showOmitted = (subject, index, query) => {
  const isServed = location.protocol === 'http:' && location.pathname.startsWith('/runs/');
  byId('details').hidden = false;
  byId('details').replaceChildren(el('p', {}, `${subject} not in this page. `, ...(isServed
    ? [el('a', { href: `history.jsonl?${query}` }, 'Open the history there')]
    : ['Use ', el('code', {}, `quorate show --around ${index}`), ' or ', el('code', {}, 'quorate serve')]), '.'));
};

/** Fills the panel below the timeline. */
const showDetails = (ops, op) => {
  const panel = byId('details');
  panel.hidden = op < 0;
  if (op < 0) return;
  const neighbours = [
    ['before, same client', seek(ops, op, -1, (at) => ops.thread[at] === ops.thread[op])],
    ['after, same client', seek(ops, op, 1, (at) => ops.thread[at] === ops.thread[op])],
    ['before, same key', seek(ops, op, -1, (at) => ops.key[at] === ops.key[op])],
    ['after, same key', seek(ops, op, 1, (at) => ops.key[at] === ops.key[op])],
  ].filter(([, other]) => other >= 0);
  const faults = data.faults.filter((fault) => fault.begin <= endOf(ops, op) && fault.end >= ops.time[op]);
  const isShown = (at) => document.getElementById(`anomaly-${at + 1}`) !== null;
  const findings = data.anomalies.flatMap((events, at) => (events.some((event) => opAt(ops, event) === op) && isShown(at) ? [at] : []));
  const concurrentOps = concurrent(ops, op, 24);
  panel.replaceChildren(
    el('h3', {}, `Operation ${ops.index[op]}: ${label(ops, op)}`),
    el('p', {}, summary(ops, op)),
    el('pre', { tabindex: 0, 'aria-label': 'its events in the history' }, visible(lines(ops, op).join('\n'))),
    el('div', { class: 'row' },
      ...neighbours.map(([name, other]) => el('span', {}, `${name}: `, opLink(ops, other)))),
    ...(concurrentOps.length
      ? [el('p', { class: 'quiet' }, 'Concurrent operations on the same key: ', ...concurrentOps.map((other) => opLink(ops, other)))]
      : []),
    el('p', { class: 'quiet' }, faults.length
      ? `Faults at that time: ${faults.map((fault) => `${fault.kind} ${fault.label}`).join(', ')}`
      : 'No fault is known at that time.'),
    ...findings.map((at) => el('p', {}, el('a', { href: `#anomaly-${at + 1}` }, `Part of violation ${at + 1}`))),
    el('div', { class: 'row' },
      el('a', { href: `#op=${ops.index[op]}` }, `#op=${ops.index[op]}`), el('span', { class: 'quiet' }, 'a link to this operation')),
  );
};
