// What the node reports about itself and the cluster, and whether it can serve keys.
import {Feed} from './feed.js';
import {Failure, get, send} from './requests.js';
import {addSample, samplesByNode} from './samples.js';

/**
 * @typedef {object} Report
 * @property {Status} status
 * @property {Member[]} members
 * @property {{node: number, text: string}} metrics
 * @property {string} whyNoLeader
 */

/** @type {Feed<Report>} */
export const node = new Feed({
  /** @returns {Promise<Report>} */
  async read(signal) {
    const [status, {members}, metrics] = await Promise.all([
      get('/v1/status', signal),
      get('/v1/cluster', signal),
      send({path: '/metrics', signal}),
    ]);
    const whyNoLeader = status.leader ? '' : await askWhyNoLeader(signal);
    return {status, members, metrics, whyNoLeader};
  },
  onValue({metrics}) {
    if (!node.isLive) samplesByNode.clear(); // A rate must not be the average over a gap.
    addSample(metrics.node, metrics.text);
  },
  pauseMs: () => (node.failure || node.value?.status.leader ? 1000 : 250),
});

/** @param {AbortSignal} signal */
const askWhyNoLeader = (signal) =>
  send({path: '/v1/cluster/leader', signal}).then(
    () => '',
    (error) => Failure.from(error).message,
  );

/** Returns the ids of the members that do not answer the node. @param {Status} status */
export function unheard({connections, silent}) {
  const cut = connections.filter((link) => !link.connected).map((link) => link.id);
  return [...new Set([...cut, ...silent])].sort((one, other) => one - other);
}

/**
 * A node learns of dead members before it gives up its leader, or its own leadership.
 * @param {Status} status
 */
export function hasLeader(status) {
  if (status.role === 'leader') return status.voters_reached >= status.voters_needed;
  return status.leader !== 0 && !unheard(status).includes(status.leader);
}

/** Returns why the node cannot confirm data or make changes now, if any reason is known. */
export function obstacle() {
  if (node.failure) return node.failure.message;
  if (!node.value) return '';
  if (!node.isLive) return 'The page is not up to date.';
  const {status} = node.value;
  if (!status.member) return `Node ${status.id} is not a member of the cluster.`;
  if (status.storage === 'healing') return `Node ${status.id} is healing.`;
  return hasLeader(status) ? '' : `Node ${status.id} has no leader.`;
}

/**
 * Reads a page of keys. Unlike a read of one key, it is no hit and saves no key from eviction. In
 * an outage it returns the node's own copy, so a feed that calls it has obstacle() as its doubt.
 * @param {string} query
 * @param {AbortSignal} [signal]
 */
export const listKeys = (query, signal) =>
  get(`/v1/kv?${query}&${obstacle() ? 'consistency=stale' : 'timeout=3s'}`, signal);
