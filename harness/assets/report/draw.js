// Pure functions that draw a view on the canvas.

const AXIS = 22, STRIP = 15;

/** Returns the current colours of the page. */
const palette = () => {
  const style = getComputedStyle(document.documentElement);
  const colour = (name) => style.getPropertyValue(`--${name}`).trim();
  return {
    outcome: [colour('ok'), colour('fail'), colour('info'), colour('info')],
    fault: [0, 1, 2, 3, 4, 5].map((hue) => colour(`fault${hue}`)),
    ink: colour('ink'), quiet: colour('quiet'), line: colour('line'), wrong: colour('wrong'),
    paper: colour('card'), soft: colour('soft'), link: colour('link'), onColour: colour('on-colour'),
    band: Number(colour('band')), sans: colour('sans'), mono: colour('mono'),
  };
};

/** Fits a canvas to the width of its box and to the resolution of the screen. */
const prepare = (canvas, height) => {
  const width = canvas.parentElement.clientWidth, ratio = window.devicePixelRatio || 1;
  if (canvas.width !== Math.round(width * ratio) || canvas.height !== Math.round(height * ratio)) {
    canvas.width = Math.round(width * ratio);
    canvas.height = Math.round(height * ratio);
    canvas.style.height = `${height}px`;
  }
  const ctx = canvas.getContext('2d');
  ctx.setTransform(ratio, 0, 0, ratio, 0, 0);
  ctx.clearRect(0, 0, width, height);
  return [ctx, width];
};

/** Returns the smallest number of the form 1, 2 or 5 times a power of ten that is at least `least`. */
const roundStep = (least) => {
  const power = 10 ** Math.floor(Math.log10(Math.max(least, 1)));
  return [1, 2, 5, 10].map((factor) => factor * power).find((step) => step >= least);
};

const drawAxis = (ctx, view, colours) => {
  const step = Math.max(1, roundStep((view.to - view.from) / (view.width / 110)));
  const decimals = Math.max(0, 9 - Math.floor(Math.log10(step)));
  ctx.font = `11px ${colours.sans}`;
  ctx.textBaseline = 'middle';
  ctx.strokeStyle = colours.line;
  ctx.fillStyle = colours.quiet;
  ctx.beginPath();
  for (let tick = Math.ceil(view.from / step) * step; tick <= view.to; tick += step) {
    const x = Math.round(view.x(tick)) + 0.5;
    ctx.moveTo(x, AXIS - 4);
    ctx.lineTo(x, view.height);
    const text = moment(tick, decimals);
    if (x + 4 + ctx.measureText(text).width < view.width) ctx.fillText(text, x + 4, AXIS / 2);
  }
  ctx.stroke();
};

/** Returns the opacity for a band of this width. Thousands of narrow bands would add up to a solid colour. */
const faint = (width) => (data.faults.length > 300 ? Math.min(width, 1) : 1);

/** Draws faults as bands over the whole height, and in a strip with a row for each kind. */
const drawFaults = (ctx, view, colours, kinds) => {
  for (const fault of data.faults) {
    if (fault.end < view.from || fault.begin > view.to) continue;
    const x = Math.max(view.x(fault.begin), view.left), to = Math.min(view.x(fault.end), view.width);
    const row = AXIS + kinds.indexOf(fault.kind) * STRIP;
    ctx.fillStyle = colours.fault[fault.hue];
    ctx.globalAlpha = faint(to - x) * (fault.certain ? colours.band : colours.band / 2);
    ctx.fillRect(x, view.top, Math.max(to - x, 1), view.height - view.top);
    ctx.globalAlpha = fault.certain ? 1 : 0.5;
    ctx.fillRect(x, row + 1, Math.max(to - x, 2), STRIP - 3);
    ctx.globalAlpha = 1;
    inside(ctx, `${fault.kind} ${fault.label}`, x, to, row + STRIP / 2, colours.onColour, `10px ${colours.sans}`);
  }
};

/** Draws the rate of the whole run between two heights, stacked by outcome. */
const drawRate = (ctx, x, colours, top, bottom) => {
  const most = Math.max(1, ...data.rate.map(([ok, fail, info]) => ok + fail + info));
  const edge = (slice) => Math.round(Math.max(-1, Math.min(x((data.end * slice) / data.rate.length), 1e5)));
  data.rate.forEach((counts, slice) => {
    let y = bottom;
    counts.forEach((count, outcome) => {
      const tall = (count / most) * (bottom - top);
      ctx.fillStyle = colours.outcome[outcome];
      ctx.fillRect(edge(slice), (y -= tall), edge(slice + 1) - edge(slice), tall);
    });
  });
};

/** Draws the rate in the periods whose operations are not in the page. */
const drawOmitted = (ctx, view, colours) => {
  const gaps = data.omitted.filter(({ begin, end }) => end > view.from && begin < view.to)
    .map(({ begin, end, count }) => [Math.max(view.x(begin), view.left), Math.min(view.x(end), view.width), count]);
  if (!gaps.length) return;
  ctx.save();
  ctx.beginPath();
  for (const [x, to] of gaps) ctx.rect(x, view.top, to - x, view.height);
  ctx.clip();
  ctx.globalAlpha = 0.2;
  drawRate(ctx, view.x, colours, view.top + 24, view.height);
  ctx.restore();
  for (const [x, to, count] of gaps) {
    const text = `${thousands(count)} omitted`;
    if (to - x > 6 * text.length + 8) inside(ctx, text, x, to, view.top + 12, colours.quiet, `11px ${colours.sans}`);
  }
};

/** Draws as much of a text as fits between two positions, if any. */
const inside = (ctx, text, x, to, y, colour, font) => {
  const room = Math.floor((to - x - 8) / 6);
  if (room < 3) return;
  ctx.font = font;
  ctx.fillStyle = colour;
  ctx.textBaseline = 'middle';
  ctx.fillText(cut(visible(text), room), x + 4, y + 0.5);
};

/** Draws a lane: single operations if there is room, otherwise the number of each outcome. */
const drawLane = (ctx, ops, view, colours, lane, y) => {
  const from = Math.max(before(ops, lane, view.from) - 1, 0), to = before(ops, lane, view.to, from);
  if (to - from > (view.width - view.left) * 1.5) drawCounts(ctx, ops, view, colours, lane, y, from);
  else drawSingle(ctx, ops, view, colours, lane, y, from, to);
};

const drawSingle = (ctx, ops, view, colours, lane, y, from, to) => {
  const height = view.lane - 4;
  const drawn = [-1, -1, -1, -1];
  for (let place = from; place < to; place++) {
    const op = lane.ids[place], outcome = ops.flags[op] & 3;
    const x = Math.max(view.x(ops.time[op]), view.left), end = Math.min(view.x(endOf(ops, op)), view.width);
    if (end < view.left || end < drawn[outcome] + 0.4) continue;
    drawn[outcome] = Math.max(end, x + 1);
    ctx.fillStyle = colours.outcome[outcome];
    ctx.globalAlpha = outcome === 3 ? 0.5 : 1;
    ctx.fillRect(x, y + 2, Math.max(end - x - 0.5, 1), height);
    ctx.globalAlpha = 1;
    if (outcome === 2) {
      const next = place + 1 < lane.size ? view.x(ops.time[lane.ids[place + 1]]) : view.width;
      drawTail(ctx, end, Math.min(end + 18, next - 2, view.width), y + 2 + height / 2);
    }
    if (end - x > 30 && height > 9) {
      inside(ctx, fullLabel(ops, op), x, end, y + view.lane / 2, colours.onColour, `11px ${colours.mono}`);
    }
  }
};

/** Shows that an operation with an unknown outcome may still take effect at any later time. */
const drawTail = (ctx, x, to, y) => {
  if (to > x) ctx.fillRect(x, y - 0.5, to - x, 1.5);
};

const drawCounts = (ctx, ops, view, colours, lane, y, first) => {
  const height = view.lane - 4, step = 2;
  let low = before(ops, lane, view.from, first);
  for (let x = view.left; x < view.width; x += step) {
    const high = before(ops, lane, view.time(x + step), low), count = high - low;
    if (count > 0) {
      const fail = lane.fail[high] - lane.fail[low], info = lane.info[high] - lane.info[low];
      // Rare outcomes must be visible too.
      const part = (n) => (n === 0 ? 0 : Math.max((n / count) * height, 2));
      const [top, middle] = [part(info), part(fail)];
      ctx.fillStyle = colours.outcome[0];
      ctx.fillRect(x, y + 2, step, height);
      ctx.fillStyle = colours.outcome[1];
      ctx.fillRect(x, y + 2 + top, step, middle);
      ctx.fillStyle = colours.outcome[2];
      ctx.fillRect(x, y + 2, step, top);
    }
    low = high;
  }
};

/** Marks an operation that is part of an anomaly, or selected, with an outline and a flag. */
const drawFlag = (ctx, ops, view, op, y, colour, strong) => {
  const x = view.x(ops.time[op]), end = Math.min(view.x(endOf(ops, op)), view.width + 4);
  if (end < view.left - 6 || x > view.width + 6) return;
  const width = Math.max(end - x, 3);
  ctx.strokeStyle = colour;
  ctx.lineWidth = strong ? 2.5 : 1.5;
  ctx.strokeRect(x - 0.5, y + 1.5, width + 1, view.lane - 3);
  ctx.lineWidth = 1;
  ctx.fillStyle = colour;
  ctx.beginPath();
  ctx.moveTo(x + width / 2 - 5, y - 4);
  ctx.lineTo(x + width / 2 + 5, y - 4);
  ctx.lineTo(x + width / 2, y + 2);
  ctx.fill();
};
