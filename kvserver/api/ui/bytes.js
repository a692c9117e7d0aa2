// Keys are arbitrary bytes. In this script a key is a string with one character per byte, so that
// it sorts and splits as on the server.

/** A value is a string if it is valid UTF-8. @typedef {string | Uint8Array<ArrayBuffer>} Value */

/** Returns one character per byte. @param {Value} value @returns {string} */
export const binary = (value) =>
  typeof value === 'string'
    ? binary(new TextEncoder().encode(value))
    : Array.from(value, (byte) => String.fromCharCode(byte)).join('');

/** The inverse of binary(). @param {string} bytes @returns {Value} */
export function fromBinary(bytes) {
  const array = Uint8Array.from(bytes, (byte) => byte.charCodeAt(0));
  try {
    return new TextDecoder('utf-8', {fatal: true, ignoreBOM: true}).decode(array);
  } catch {
    return array;
  }
}

/** @param {string} bytes */
export const hex = (bytes) =>
  Array.from(bytes, (byte) => byte.charCodeAt(0).toString(16).padStart(2, '0')).join('');

/** @param {string} digits */
export const fromHex = (digits) =>
  digits.replace(/../g, (pair) => String.fromCharCode(parseInt(pair, 16)));

/** @param {string} key */
export const percent = (key) => key.replace(/[^\w.~-]/g, (byte) => `%${hex(byte)}`);

/** @param {string} text */
export const fromPercent = (text) => text.replace(/%([\da-f]{2})/gi, (_, pair) => fromHex(pair));

/** @param {Item} item */
export const keyOf = ({key, key_base64 = ''}) =>
  key === undefined ? atob(key_base64) : binary(key);

/**
 * Formats a key for display, and escapes characters that would change how others are shown.
 * @param {string} key
 */
export function shown(key) {
  const text = fromBinary(key);
  if (typeof text !== 'string') return key.replace(/[^ -~]/g, (byte) => `\\x${hex(byte)}`);
  return text.replace(
    /[\p{Cc}\p{Zl}\p{Zp}\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/gu,
    (character) => `\\u{${character.charCodeAt(0).toString(16)}}`,
  );
}

/** Like shown(), but leaves out the middle of a long key. @param {string} key */
export function brief(key) {
  const all = [...shown(key)];
  return (all.length > 80 ? [...all.slice(0, 48), ' … ', ...all.slice(-24)] : all).join('');
}
