// What the node reports about itself and the cluster, and whether it can serve keys.
import {Feed} from './feed.js';
import {sentence} from './format.js';
import {get, send} from './requests.js';
import {addSample, samplesByNode} from './samples.js';

/**
 * @typedef {object} Report
 * @property {Status} status
 * @property {Member[]} members
 * @property {{node: number, text: string}} metrics
 */

/** A load balancer may pass a request to a node before 0.15.0. @type {Problem} */
const unlisted = {
  code: 'unlisted',
  severity: 'warning',
  message: 'this node runs an older release, which lists no problems',
  remedy: 'ask kvctl status',
};

/** @type {Feed<Report>} */
export const node = new Feed({
  /** @returns {Promise<Report>} */
  async read(signal) {
    const [status, {members}, metrics] = await Promise.all([
      get('/v1/status', signal),
      get('/v1/cluster', signal),
      send({path: '/metrics', signal}),
    ]);
    status.problems ??= [unlisted];
    return {status, members, metrics};
  },
  onValue({metrics}) {
    if (!node.isLive) samplesByNode.clear(); // A rate must not be the average over a gap.
    addSample(metrics.node, metrics.text);
  },
  pauseMs: () => (node.failure || node.value?.status.leader ? 1000 : 250),
});

/** The codes of the problems with which a node serves no keys. */
const outages = ['no_leader', 'not_member', 'healing', 'failed'];

/** Returns why the node cannot confirm data or make changes now, if any reason is known. */
export function obstacle() {
  if (node.failure) return node.failure.message;
  if (!node.value) return '';
  if (!node.isLive) return 'The page is not up to date.';
  const {status} = node.value;
  const problem = status.problems.find(
    ({code, node: id = status.id}) => id === status.id && outages.includes(code),
  );
  return sentence(problem?.message ?? '');
}

/**
 * Reads a page of keys. Unlike a read of one key, it is no hit and saves no key from eviction. In
 * an outage it returns the node's own copy, so a feed that calls it has obstacle() as its doubt.
 * @param {string} query
 * @param {AbortSignal} [signal]
 */
export const listKeys = (query, signal) =>
  get(`/v1/kv?${query}&${obstacle() ? 'consistency=stale' : 'timeout=3s'}`, signal);
