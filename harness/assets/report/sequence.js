// Draws the events of an order: a row for each event in order of time, with its description and its
// place in a sequence diagram, which has a line for each service. Active faults are shaded. The line
// of a service is interrupted while its node is down or paused.

const ROW = 20, COLUMN = 80, TIME = 64, MARGIN_TOP = 44, WORDS = 60, LETTER = 5.5;
const LOST = 1, ACTION = 2, TWICE = 4;

/** Creates an SVG element with attributes and children. */
const shape = (name, attributes, ...children) => {
  const element = document.createElementNS('http://www.w3.org/2000/svg', name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  element.append(...children);
  return element;
};

/** Returns the faults between two times, as rows at their beginning and end. */
const faultRows = (first, last) =>
  data.faults.filter((fault) => fault.begin <= last && fault.end >= first).flatMap((fault) => {
    const row = (at, verb) => ({ at, fault, words: `${fault.kind} ${fault.label} ${verb}` });
    const begins = row(Math.max(fault.begin, first), fault.begin < first ? 'is active' : 'begins');
    return fault.end <= last ? [begins, row(fault.end, 'ends')] : [begins];
  });

/** Describes a selected row. */
const rowTitle = (row, lines) => {
  const head = `${moment(row.at, 6)}  `;
  if (row.fault) return head + row.words;
  const place = row.look & ACTION ? lines[row.from] : `${lines[row.from]} → ${lines[row.to]}`;
  const took = row.took === null ? '' : `, arrives after ${span(row.took)}`;
  return `${head}${visible(place)}${took}${row.look & TWICE ? ', twice' : ''}: ${visible(row.words)}`;
};

/** Draws the whole diagram from its rows, the names of the lines, and the times when nodes were absent. */
const drawStory = ({ rows: events, lines, gaps }) => {
  const first = events[0].at, last = events[events.length - 1].at;
  const rows = [...events, ...faultRows(first, last)].sort((a, b) => a.at - b.at);
  const longest = Math.min(WORDS, Math.max(...rows.map((row) => row.words.length)));
  const left = TIME + longest * LETTER + 12;
  const x = (line) => left + (line + 0.5) * COLUMN;
  const right = left + lines.length * COLUMN, width = right + 4;
  const height = MARGIN_TOP + rows.length * ROW + 12;
  // The position of a time: above the first row that is not earlier.
  const y = (time) => MARGIN_TOP - ROW / 2 + rows.filter((row) => row.at < time).length * ROW;
  const picture = shape('svg', {
    class: 'arrows', viewBox: `0 0 ${width} ${height}`, width, height,
    role: 'img', 'aria-label': 'Lifelines of the services with their events',
  });
  for (const fault of new Set(rows.flatMap((row) => row.fault ?? []))) {
    const from = y(Math.max(fault.begin, first)), to = fault.end > last ? height - 4 : y(fault.end) + ROW;
    picture.append(shape('rect', {
      class: `band fault${fault.hue}`, x: left, width: right - left, y: from, height: Math.max(to - from, 2),
    }, shape('title', {}, visible(`${fault.kind} ${fault.label}`))));
  }
  lines.forEach((name, line) => picture.append(
    shape('text', { class: 'lane', x: x(line), y: 18, 'text-anchor': 'middle' }, visible(cut(name, 14))),
    shape('line', { class: 'life', x1: x(line), x2: x(line), y1: MARGIN_TOP - 16, y2: height - 4 }),
  ));
  for (const gap of gaps) {
    if (gap.begin > last || (gap.end ?? Infinity) < first) continue;
    const [from, to] = [y(gap.begin), gap.end === null || gap.end > last ? height - 4 : y(gap.end)];
    picture.append(shape('line', { class: gap.still ? 'still' : 'gone', x1: x(gap.line), x2: x(gap.line), y1: from, y2: to },
      shape('title', {}, gap.still ? 'paused' : 'down')));
  }
  rows.forEach((row, at) => picture.append(drawRow(row, MARGIN_TOP + at * ROW, x, [left, right], lines)));
  return picture;
};

const drawRow = (row, y, x, [left, right], lines) => {
  const words = visible(cut(row.words, WORDS));
  const title = shape('title', {}, rowTitle(row, lines));
  const time = shape('text', { class: 'label', x: 4, y: y + 3.5 }, moment(row.at));
  if (row.fault) {
    return shape('g', { class: `msg fault${row.fault.hue}` }, title, time,
      shape('line', { class: 'way', x1: left, x2: right, y1: y, y2: y }),
      shape('text', { class: 'kind', x: TIME, y: y + 3.5 }, words));
  }
  const isAction = row.look & ACTION, lost = row.look & LOST, [from, to] = [x(row.from), x(row.to)];
  const kind = isAction ? 'kind2' : row.from && row.to ? 'kind1' : 'kind0';
  const text = shape('text', { class: 'kind', x: TIME, y: y + 3.5 }, words);
  const marks = isAction
    ? [shape('rect', { class: 'mark', x: from - 5, y: y - 5, width: to - from + 10, height: 10, rx: 3 })]
    : arrow(from, to, y, lost);
  const link = row.event === null ? text : shape('a', { href: `#op=${row.event}` }, text);
  return shape('g', { class: `msg ${kind}${lost ? ' lost' : ''}` }, title, time, ...marks, link);
};

/** Draws an arrow along a row; the arrow of a lost message ends halfway at a cross. */
const arrow = (from, to, y, lost) => {
  const end = lost ? from + (to - from) * 0.5 : to, back = Math.sign(from - to) * 7;
  const way = shape('line', { class: 'way', x1: from, x2: end, y1: y, y2: y });
  if (lost) return [way, shape('path', { class: 'cross', d: `M${end - 4} ${y - 4}l8 8m0 -8l-8 8` })];
  return [way, shape('polygon', { points: `${end},${y} ${end + back},${y - 3} ${end + back},${y + 3}` })];
};

/** Creates a box with a diagram that the arrow keys step through, and a line that describes the current row. */
const storyBox = (story) => {
  const content = el('p', { class: 'content code', 'aria-live': 'polite' }, 'Press ↑ or ↓, or click a row, to see what happened');
  const box = el('div', {
    class: 'lamport story', tabindex: 0, role: 'group',
    'aria-label': 'The order across the services. The up and down arrow keys step through it.',
  }, drawStory(story));
  const rows = [...box.querySelectorAll('.msg')];
  const go = walk(box, rows, ['ArrowUp', 'ArrowDown'], (row) => {
    content.textContent = row.querySelector('title').textContent;
    row.scrollIntoView({ block: 'nearest', inline: 'nearest', behavior: 'instant' });
  });
  box.addEventListener('click', (event) => {
    const row = event.target.closest('.msg');
    if (row) go(rows.indexOf(row));
  });
  return el('figure', {},
    el('figcaption', { class: 'quiet' },
      el('span', {}, 'Time runs downwards, one row per event. The clocks of the services agree to about a millisecond.'),
      ...(story.left ? [el('span', {}, `${thousands(story.left)} messages are hidden.`)] : [])),
    box, content);
};
