// Requests to the node. Each is plain data, so that it can be both sent and shown as a command.
import {binary, percent} from './bytes.js';
import {sentence} from './format.js';

/**
 * @typedef {object} Call
 * @property {string} path
 * @property {string} [method] Only a request that changes something has one.
 * @property {Record<string, string>} [headers]
 * @property {import('./bytes.js').Value} [body]
 * @property {number} [seconds] How long to wait for the whole response.
 * @property {AbortSignal} [signal]
 * @property {string} [token] Replaces the stored token.
 */

// A proxy may serve the node under a path.
export const root = location.origin + (location.pathname.match(/^(.*)\/ui\/?$/)?.[1] ?? '');

/** Why a request has failed. The message is a sentence for the user. */
export class Failure extends Error {
  status = 0; // Stays 0 if there was no response.
  applied = 'no'; // Whether the request took effect: no, unknown or yes.
  isFromNode = false; // The node itself has answered, and not a proxy in its place.
  wantsToken = false;

  /** @param {string} message @param {Partial<Failure>} [facts] */
  constructor(message, facts) {
    super(sentence(message));
    Object.assign(this, facts);
  }

  /** @param {unknown} error */
  static from(error) {
    if (error instanceof Failure) return error;
    return new Failure(error instanceof Error ? error.message : String(error));
  }
}

/**
 * Returns a successful response, or throws a Failure.
 * @param {Call} call
 * @returns {Promise<{text: string, headers: Headers, node: number}>}
 */
export async function send(call) {
  const {path, method, body, seconds = method ? 40 : 4, token = sessionStorage.token} = call;
  const headers = {...call.headers, ...(token && {Authorization: `Bearer ${binary(token)}`})};
  const timeout = AbortSignal.timeout(1000 * seconds);
  const signal = call.signal ? AbortSignal.any([call.signal, timeout]) : timeout;
  const uncertain = method ? 'unknown' : 'no';
  const deadline = Date.now() + 1000 * seconds;
  let reply, text;
  try {
    reply = await fetch(root + path, {method, body, headers, signal, cache: 'no-store'});
    text = await reply.text();
  } catch {
    // A late timeout shows that the page itself was busy, so it says nothing about the node.
    const isLate = timeout.aborted && Date.now() > deadline + 250 && !document.hidden;
    if (isLate && !method) return send(call);
    const why = timeout.aborted ? `has not answered within ${seconds} s` : 'cannot be reached';
    throw new Failure(`The node ${why}`, {applied: uncertain});
  }
  const {status, statusText} = reply;
  const node = reply.headers.get('X-Raft-Node');
  if (node === null) {
    const why = `A proxy answers in place of the node: ${status} ${statusText}`.trim();
    throw new Failure(why, {status, applied: status >= 400 && status < 500 ? 'no' : uncertain});
  }
  if (reply.ok) return {text, headers: reply.headers, node: Number(node)};
  const known = {
    401: token && 'The node does not know this token',
    412: 'The key was changed or has gone meanwhile',
  }[status];
  throw new Failure(known || causeIn(text), {
    status,
    applied: (method && reply.headers.get('X-KV-Applied')) || uncertain,
    isFromNode: true,
    wantsToken: status === 401 || (status === 403 && Boolean(token)),
  });
}

/** Returns an error's cause without the advice for programs. @param {string} body */
function causeIn(body) {
  // The routes outside /v1 answer "code: detail".
  const problem = body.startsWith('{') ? JSON.parse(body) : {detail: body.replace(/^\w+: /, '')};
  return (problem.detail || problem.title || 'No cause is given').split(': send ')[0].trim();
}

/** @param {string} path @param {AbortSignal} [signal] */
export const get = async (path, signal) => JSON.parse((await send({path, signal})).text);

/** No path can name these keys, since browsers resolve even "%2e". @param {string} key */
export const isDots = (key) => key === '.' || key === '..';

/**
 * Browsers resolve "." and ".." in a URL's path, even where they are part of a key.
 * @param {string} key
 */
export function pathOf(key) {
  const path = percent(key);
  return `/v1/kv/${/(^|%2f)\.\.?(%2f|$)/.test(path) ? path : path.replaceAll('%2f', '/')}`;
}

/** @param {string} text */
const quote = (text) => `'${text.replaceAll("'", "'\\''")}'`;

/** @param {Call} call */
export function curl({path, method, headers = {}, body}) {
  const words = ['curl'];
  if (method) words.push('-X', method);
  for (const name in headers) words.push('-H', quote(`${name}: ${headers[name]}`));
  if (sessionStorage.token) words.push('-H', '"Authorization: Bearer $TOKEN"');
  if (typeof body === 'string' && !body.includes('\0')) {
    words.push('--data-raw', quote(body));
  } else if (body !== undefined) {
    words.unshift(`echo ${btoa(binary(body))} | base64 -d |`);
    words.push('--data-binary', '@-');
  }
  return [...words, quote(root + path)].join(' ');
}
