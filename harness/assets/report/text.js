// Formats texts and creates elements from them. Nothing here parses markup.

const HIDDEN = /[\u0000-\u0009\u000b-\u001f\u007f-\u009f\u00ad\u061c\u180e\u200b-\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\ufffb]/g;

/** Replaces invisible characters with escapes. */
const visible = (text) => text.replace(HIDDEN, (c) => `\\u{${c.codePointAt(0).toString(16)}}`);

const cut = (text, max) => (text.length > max ? text.slice(0, max - 1) + '…' : text);

const thousands = (n) => String(n).replace(/\B(?=(\d{3})+$)/g, ',');

/** Formats a duration in nanoseconds with a suitable unit. */
const span = (ns) => {
  const [value, unit] = ns < 1e3 ? [ns, 'ns'] : ns < 1e6 ? [ns / 1e3, 'µs'] : ns < 1e9 ? [ns / 1e6, 'ms'] : [ns / 1e9, 's'];
  return `${value.toFixed(value >= 100 || Number.isInteger(value) ? 0 : value >= 10 ? 1 : 2)} ${unit}`;
};

const moment = (ns, decimals = 3) => (data.timed ? `${(ns / 1e9).toFixed(decimals)} s` : `event ${ns}`);

const byId = (id) => document.getElementById(id);

/** Creates an element with attributes, and with elements or texts as children. */
const el = (name, attributes = {}, ...children) => {
  const element = document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  element.append(...children);
  return element;
};
