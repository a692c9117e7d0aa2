// The forms in which a value can be edited: JSON, Text and Hex.
import {binary, fromBinary, fromHex, hex} from './bytes.js';

/**
 * @typedef {import('./bytes.js').Value} Value
 * @typedef {{text: string, read: (text: string) => Value}} Form
 */

/**
 * JSON is reformatted token by token, because JSON.parse() would round large numbers.
 * @param {string} json
 */
const tokensOf = (json) => json.match(/"(?:[^"\\]|\\.)*"|[^\s"{}[\],:]+|[{}[\],:]/g) ?? [];

/** Throws if the text is no JSON. @param {string} json @param {string} space */
function dense(json, space) {
  JSON.parse(json);
  return tokensOf(json)
    .map((token) => (/^[,:]/.test(token) ? token + space : token))
    .join('');
}

/** @param {string} json */
function indented(json) {
  let text = '';
  let depth = 0;
  let isFirst = false;
  const line = () => `\n${'  '.repeat(depth)}`;
  for (const token of tokensOf(json)) {
    if (/^[}\]]/.test(token)) {
      --depth;
      text += isFirst ? token : line() + token;
    } else {
      text += (isFirst ? line() : '') + (token === ':' ? ': ' : token);
      if (/^[{[]/.test(token)) ++depth;
      if (token === ',') text += line();
    }
    isFirst = /^[{[]/.test(token);
  }
  return text;
}

/** @param {string} text */
function readHex(text) {
  const digits = text.replace(/\s/g, '');
  if (/[^0-9a-f]/i.test(digits) || digits.length % 2) {
    throw new Error('Each byte is two digits, 0 to f.');
  }
  return fromBinary(fromHex(digits));
}

/**
 * Returns the forms that reproduce the value's bytes exactly, the most readable one first.
 * @param {Value} value
 */
export function formsOf(value) {
  /** @type {Record<string, Form>} */
  const forms = {};
  if (typeof value === 'string') {
    const space = ['', ' '].find((each) => {
      try {
        return /^[{[]/.test(value) && dense(value, each) === value;
      } catch {
        return false;
      }
    });
    if (space !== undefined) {
      forms.JSON = {text: indented(value), read: (text) => dense(text, space)};
    }
    const end = value.includes('\r\n') ? '\r\n' : '\n';
    if (!/[^\P{Cc}\t]/u.test(value.replaceAll(end, ''))) {
      forms.Text = {text: value.replaceAll(end, '\n'), read: (text) => text.replaceAll('\n', end)};
    }
  }
  forms.Hex = {text: hex(binary(value), ' '), read: readHex};
  return forms;
}
