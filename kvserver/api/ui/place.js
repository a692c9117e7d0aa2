// The page's URL holds the listed prefix and the open key: #PREFIX&KEY.
import {fromPercent, percent} from './bytes.js';

/** The key is empty if none is open. */
export function place() {
  const [prefix, key = ''] = location.hash.slice(1).split('&').map(fromPercent);
  return {prefix, key};
}

/** @param {string} prefix @param {string} key */
export const linkTo = (prefix, key) => `#${percent(prefix)}${key && `&${percent(key)}`}`;
