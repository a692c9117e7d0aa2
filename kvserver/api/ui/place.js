// The page's URL holds the listed prefix and the open key: #PREFIX&KEY. After a move to
// another node, it also holds the id of the node that has died: #PREFIX&KEY&ID.
import {fromPercent, percent} from './bytes.js';

/** The key is empty if none is open. */
export function place() {
  const [prefix, key = ''] = location.hash.slice(1).split('&').map(fromPercent);
  return {prefix, key};
}

/** @param {string} prefix @param {string} key */
export const linkTo = (prefix, key) => `#${percent(prefix)}${key && `&${percent(key)}`}`;

const deadNode = location.hash.match(/^#[^&]*&[^&]*&(\d+)$/)?.[1];
if (deadNode) history.replaceState(null, '', linkTo(place().prefix, place().key));

/** Says why the page has moved here, which it cannot ask the node without a token. */
export const moveNote = deadNode && `Node ${deadNode} stopped answering, so the page moved here.`;
