// The requests that change a key. A save changes only what the user has changed.
import {binary} from './bytes.js';
import {node} from './node.js';
import {isDots, pathOf} from './requests.js';

/**
 * @typedef {import('./bytes.js').Value} Value
 * @typedef {import('./requests.js').Call} Call
 *
 * @typedef {object} Lifetime
 * @property {number} ttl 0 if the key does not expire.
 * @property {boolean} pin
 * @property {boolean} [isGone] The key has expired or was deleted since.
 *
 * @typedef {object} Changes
 * @property {Value} [value] Absent if the key keeps its value, and so its ETag.
 * @property {string} ttl Empty if the key keeps its deadline.
 * @property {boolean} [pin] Absent if the key stays as it is.
 */

export const clusterVersion = () => node.value?.status.cluster_version ?? 0;

/**
 * @typedef {object} Operation As in a batch.
 * @property {'put' | 'touch' | 'delete'} op
 * @property {string} key
 * @property {number} [cas]
 * @property {string} [ttl]
 * @property {boolean} [pin]
 */

/**
 * @param {Operation} operation
 * @param {Value} [value]
 * @returns {Call}
 */
export function requestFor(operation, value) {
  const {op, key, cas, ttl, pin} = operation;
  if (isDots(key)) {
    const value_base64 = value === undefined ? undefined : btoa(binary(value));
    const body = JSON.stringify([{...operation, value_base64}]);
    return {path: '/v1/batch', method: 'POST', body, seconds: 15};
  }
  /** @type {Record<string, string>} */
  const headers = cas === undefined ? {} : cas ? {'If-Match': `"${cas}"`} : {'If-None-Match': '*'};
  if (pin !== undefined) headers['X-KV-Pin'] = String(pin);
  const query = ttl ? `?${op === 'touch' ? 'op=touch&' : ''}ttl=${encodeURIComponent(ttl)}` : '';
  const method = {put: 'PUT', touch: 'POST', delete: 'DELETE'}[op];
  return {path: pathOf(key) + query, method, headers, body: value, seconds: 15};
}

/**
 * Returns the request that makes the changes. Throws if the user must decide something first.
 * @param {string} key
 * @param {number} cas The key's ETag; 0 if the key is to be added.
 * @param {Changes} changes
 * @param {Lifetime} last What the key has, or had before it went away.
 */
export function saving(key, cas, {value, ttl, pin}, last) {
  const op = value === undefined ? 'touch' : 'put';
  if (!cas && !ttl && last.ttl && last.isGone) {
    throw new Error('The key had a time to live. Enter a new one, or 0 for no expiry');
  }
  if (op === 'touch' && pin === false && clusterVersion() < 6) {
    throw new Error('Below cluster version 6, a pin can be removed only together with a new value');
  }
  // A PUT with ttl=keep cannot remove a pin.
  if (cas && !ttl && clusterVersion() >= 5 && (op === 'touch' || pin !== false)) {
    return requestFor({op, key, cas, ttl: 'keep', pin}, value);
  }
  // Without a ttl, --default-ttl would apply. Without a pin, a short ttl would pin the key.
  return requestFor({op, key, cas, ttl: ttl || String(last.ttl), pin: pin ?? last.pin}, value);
}
