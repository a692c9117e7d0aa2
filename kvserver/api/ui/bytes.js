// Keys are arbitrary bytes. In this script a key is a string with one character per byte, so that
// it sorts and splits as on the server.

/** A value is a string if it is valid UTF-8. @typedef {string | Uint8Array<ArrayBuffer>} Value */

/** Returns one character per byte. @param {Value} value @returns {string} */
export function binary(value) {
  const array = typeof value === 'string' ? new TextEncoder().encode(value) : value;
  let bytes = '';
  // A call takes only so many arguments.
  for (let at = 0; at < array.length; at += 8192) {
    bytes += Reflect.apply(String.fromCharCode, null, array.subarray(at, at + 8192));
  }
  return bytes;
}

/** @param {Value} one @param {Value} other */
export const isSame = (one, other) => one === other || binary(one) === binary(other);

/** The inverse of binary(). @param {string} bytes @returns {Value} */
export function fromBinary(bytes) {
  const array = new Uint8Array(bytes.length);
  for (let at = 0; at < bytes.length; ++at) array[at] = bytes.charCodeAt(at);
  try {
    return new TextDecoder('utf-8', {fatal: true, ignoreBOM: true}).decode(array);
  } catch {
    return array;
  }
}

const hexPairs = Array.from({length: 256}, (_, byte) => byte.toString(16).padStart(2, '0'));

/** @param {string} bytes @param {string} [separator] */
export function hex(bytes, separator = '') {
  const pairs = new Array(bytes.length);
  for (let at = 0; at < bytes.length; ++at) pairs[at] = hexPairs[bytes.charCodeAt(at)];
  return pairs.join(separator);
}

/** @param {string} digits */
export const fromHex = (digits) =>
  digits.replace(/../g, (pair) => String.fromCharCode(parseInt(pair, 16)));

/** @param {string} key */
export const percent = (key) => key.replace(/[^\w.~-]+/g, (bytes) => `%${hex(bytes, '%')}`);

/** @param {string} text */
export const fromPercent = (text) => text.replace(/%([\da-f]{2})/gi, (_, pair) => fromHex(pair));

/** @param {Item} item */
export const keyOf = ({key, key_base64 = ''}) =>
  key === undefined ? atob(key_base64) : binary(key);

/** @param {string} character */
const escaped = (character) => `\\u{${character.charCodeAt(0).toString(16)}}`;

/**
 * Formats a key for display, and escapes characters that would change how others are shown.
 * @param {string} key
 */
export function shown(key) {
  const text = fromBinary(key);
  if (typeof text !== 'string') return key.replace(/[^ -~]|\\/g, (byte) => `\\x${hex(byte)}`);
  return text.replace(
    /[\p{Cc}\p{Zl}\p{Zp}\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/gu,
    escaped,
  );
}

/** The inverse of shown(), for a text that has its escapes. @param {string} text */
export const fromShown = (text) =>
  binary(text).replace(/\\x([\da-f]{2})|\\u\{([\da-f]{1,4})\}/g, (_, pair, code) =>
    pair ? fromHex(pair) : binary(String.fromCharCode(parseInt(code, 16))),
  );

/** Like shown(), but also marks the spaces at both ends. @param {string} key */
export const nameOf = (key) =>
  shown(key).replace(/^[\s\u200b]+|(?<![\s\u200b])[\s\u200b]+$/g, (spaces) =>
    spaces.replace(/./g, (space) => (space === ' ' ? '␣' : escaped(space))),
  );

/**
 * Like nameOf(), but leaves out the middle of each long key, except where that tells it from the
 * others.
 * @param {string[]} keys
 */
export function briefs(keys) {
  const names = keys.map((key) => {
    const all = [...nameOf(key)];
    const [head, tail] = all.length > 80 ? [all.slice(0, 48), [all.slice(-24)]] : [all, []];
    return {all, parts: [head, ...tail].map((part) => part.join(''))};
  });
  /** @param {typeof names} some */
  function separate(some) {
    const labels = some.map(({parts}) => parts.join('\n'));
    for (const label of new Set(labels)) {
      const alike = some.filter((_, at) => labels[at] === label);
      if (alike.length === 1) continue;
      const [longest] = alike.toSorted((one, other) => other.all.length - one.all.length);
      const at = longest.all.findIndex((each, place) => alike.some(({all}) => all[place] !== each));
      if (at < 0) continue;
      for (const {all, parts} of alike) parts.splice(-1, 0, all.slice(at - 4, at + 8).join(''));
      separate(alike);
    }
  }
  separate(names);
  return names.map(({parts}) => parts.join(' … '));
}

/** @param {string} key */
export const brief = (key) => briefs([key])[0];
