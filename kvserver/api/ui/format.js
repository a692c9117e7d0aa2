// Numbers, sizes and durations in words.

export const whole = new Intl.NumberFormat('en', {maximumFractionDigits: 0});
export const short = new Intl.NumberFormat('en', {
  notation: 'compact',
  maximumSignificantDigits: 3,
});

/** @param {number} count @param {string} noun */
export const plural = (count, noun) => `${whole.format(count)} ${noun}${count === 1 ? '' : 's'}`;

/** Returns "node 1" or "nodes 1 and 2". @param {number[]} ids */
export const nodeNames = (ids) =>
  `${ids.length === 1 ? 'node' : 'nodes'} ${new Intl.ListFormat('en').format(ids.map(String))}`;

/** Gives a phrase a capital letter and a full stop. @param {string} text */
export const sentence = (text) =>
  text && text[0].toUpperCase() + text.slice(1) + (text.endsWith('.') ? '' : '.');

/** Joins the parts that are present. @param {unknown[]} parts */
export const joined = (...parts) => parts.filter(Boolean).join(' ');

/** A number before a unit takes no suffix such as K. @param {number} value */
const amount = (value) => (value < 100 ? short : whole).format(value);

/** @param {number} bytes */
export function size(bytes) {
  const power = Math.min(4, Math.floor(Math.log2(bytes || 1) / 10));
  return `${amount(bytes / 1024 ** power)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`;
}

/** @param {number} seconds */
export function time(seconds) {
  if (seconds < 1) return `${amount(1000 * seconds)} ms`;
  const units = Object.entries({d: 86400, h: 3600, min: 60, s: 1});
  const at = units.findIndex(([, least]) => least === 1 || seconds >= 2 * least);
  const [[unit, length], [nextUnit, nextLength] = ['', Infinity]] = units.slice(at);
  const [count, rest] = [Math.floor(seconds / length), Math.floor((seconds % length) / nextLength)];
  // Without the next unit, a small count would be up to a third too low.
  return joined(`${count} ${unit}`, count < 10 && rest && `${rest} ${nextUnit}`);
}
