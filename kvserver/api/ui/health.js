// The headline: whether the cluster works, and if not, the effect and the cause.
import {$, onRender, write} from './dom.js';
import {failoverPlan} from './failover.js';
import {joined, nodeNames, plural, sentence, size, time} from './format.js';
import {hasLeader, node, unheard} from './node.js';
import {hasCaughtUp, samplesByNode} from './samples.js';

/**
 * @typedef {import('./node.js').Report} Report
 * @typedef {[state: 'good' | 'fair' | 'bad' | 'unknown', headline: string, reason: string]} Verdict
 */

const writableVersion = 4; // Below this cluster version, a node refuses clients' writes.

/**
 * @param {number} spare How many voters the cluster can lose and still serve.
 * @param {boolean} hasLostOne
 */
export function tolerance(spare, hasLostOne) {
  const more = hasLostOne ? 'more ' : '';
  if (spare < 1) return `One ${more}failure stops the cluster.`;
  const count = ['one', 'two', 'three', 'four'][spare - 1] ?? spare;
  return `Tolerates ${count} ${more}${spare === 1 ? 'failure' : 'failures'}.`;
}

/** Such as "Node 2 does not answer."; empty if there is no id. @param {number[]} ids */
export const silenceOf = (ids) =>
  ids.length ? sentence(`${nodeNames(ids)} ${ids.length === 1 ? 'does' : 'do'} not answer`) : '';

/** Describes a member's problem. Empty if it is healthy or silent. @param {Member} member */
export function troubleOf({id, health = '', sync_us = 0, apply_delay_us = 0}) {
  const trouble = {
    slow:
      sync_us >= apply_delay_us
        ? `is slow: its disk takes ${time(sync_us / 1e6)} to sync`
        : `is slow: its store lags by ${time(apply_delay_us / 1e6)}`,
    healing: 'is healing and refuses requests',
    restoring: 'is restoring a snapshot',
    storage_full: 'is short of disk space',
  }[health];
  return trouble ? `Node ${id} ${trouble}.` : '';
}

/** @returns {Verdict} */
function verdict() {
  const {value, failure} = node;
  if (failure?.wantsToken) {
    const headline = sessionStorage.token ? 'The token is refused.' : 'This page needs a token.';
    return ['unknown', headline, `${failure.message} The state of the cluster is unknown.`];
  }
  if (failure?.isFromNode) return ['bad', 'This node does not report its status.', failure.message];
  if (failure) {
    const name = value ? `Node ${value.status.id}` : 'The node';
    const cause = `The state of the cluster is unknown. ${failure.message}`;
    return ['bad', `${name} does not answer.`, `${cause} ${failoverPlan()}`];
  }
  if (!value) return ['unknown', 'Loading …', ''];
  if (!node.isLive) return ['unknown', 'Not up to date.', 'This page updates while it is visible.'];
  return outage(value) ?? refusedWrites(value) ?? margin(value);
}

/** Whether neither reads nor writes work. @param {Report} report @returns {Verdict | null} */
function outage({status, whyNoLeader}) {
  const {waiting_for, voters_reached, voters_needed} = status;
  if (waiting_for) {
    return ['fair', 'This node does not take part yet.', `It waits for ${waiting_for}.`];
  }
  if (!status.member) return ['bad', 'This node is not a member of the cluster.', whyNoLeader];
  if (status.storage === 'healing') {
    const plan = `It refuses requests, and its log has the cause. Now: ${status.healing}.`;
    return ['bad', 'The data of this node is corrupt. It is healing.', joined(plan, whyNoLeader)];
  }
  if (hasLeader(status)) return null;
  const silence = silenceOf(unheard(status));
  if (voters_reached >= voters_needed) {
    return ['fair', 'Reads and writes wait for a leader.', joined(silence, whyNoLeader)];
  }
  const count = `This node reaches ${plural(voters_reached, 'voter')}, and needs ${voters_needed}.`;
  const advice = 'Start the missing nodes, or repair the network to them.';
  return ['bad', 'No majority: reads and writes fail.', joined(silence, count, advice)];
}

/** @param {Report} report @returns {Verdict | null} */
function refusedWrites({status}) {
  const since = leadership(status);
  if (status.comparison?.verdict === 'split') {
    const plan = 'Nothing is overwritten until you choose the node to trust below.';
    return ['bad', 'The nodes have different data, and no majority agrees.', `${plan} ${since}`];
  }
  if (status.storage !== 'ok') return ['bad', `This node cannot write: ${status.storage}.`, since];
  if (status.cluster_version < writableVersion) {
    return ['bad', 'Writes fail until the cluster version rises.', since];
  }
  if (!status.full) return null;
  const lasting = `${plural(status.keys - status.keys_with_ttl, 'key')} without a time to live`;
  const pinned = status.pinned_keys && `and ${plural(status.pinned_keys, 'pinned key')}`;
  const cause = joined(lasting, pinned, 'cannot be evicted.');
  const advice = 'Delete some, give them a time to live without a pin, or raise --max-data.';
  return ['bad', 'The cache is full and refuses new data.', joined(cause, advice, since)];
}

/** How close a working cluster is to an outage. @param {Report} report @returns {Verdict} */
function margin({status, members}) {
  const spare = status.voters_reached - status.voters_needed;
  const since = leadership(status);
  const troubles = members.map(troubleOf).filter(Boolean);
  const silence = silenceOf(unheard(status));
  if (silence) {
    const rest = spare < 0 ? 'This node reaches no majority.' : tolerance(spare, true);
    return ['fair', `${silence} ${rest}`, joined(...troubles, since)];
  }
  if (troubles.length) return ['fair', troubles[0], joined(...troubles.slice(1), since)];
  if (status.bytes_max !== status.max_data && samplesByNode.get(status.id)?.some(hasCaughtUp)) {
    const [leaders, own] = [status.bytes_max, status.max_data].map((n) => (n ? size(n) : 'none'));
    const limits = `The leader's --max-data is ${leaders}, this node's is ${own}.`;
    return ['fair', 'The limit on data changes with the leader.', `${limits} ${since}`];
  }
  if (spare < 1) return ['fair', `It works. ${tolerance(spare, false)}`, since];
  return ['good', `Healthy. ${tolerance(spare, false)}`, since];
}

/** @param {Status} status */
function leadership(status) {
  const {leader, leader_ms = 0, elected_in_ms, cluster_version, version_waits_for} = status;
  const gap = elected_in_ms ? `, after ${time(elected_in_ms / 1000)} without a leader` : '';
  const span = `for ${time(leader_ms / 1000)}${gap}`;
  // A follower that has restarted, or was cut off, did not see the election.
  const since =
    status.role === 'leader'
      ? `Node ${leader} has been the leader ${span}.`
      : `Node ${leader} leads. This node has followed it ${span}.`;
  const hold = `Cluster version ${cluster_version} stays: ${version_waits_for}.`;
  return joined(since, version_waits_for && hold);
}

/** Warns of problems that will stop this node later. @param {Status} status */
function warnings({files_unusable, certificate}) {
  const left = (certificate?.expires_at ?? Infinity) - Date.now() / 1000;
  return joined(
    files_unusable &&
      'The next start of this node would fail: its log names a file that it cannot use.',
    left < 30 * 86400 &&
      `Renew ${certificate?.name}, which ${left > 0 ? `expires in ${time(left)}` : 'has expired'}.`,
  );
}

onRender(() => {
  const [state, headline, reason] = verdict();
  write('health', headline);
  write('reason', reason);
  write('warning', node.value && node.isLive ? warnings(node.value.status) : '');
  document.title = `${headline} kvserver`;
  if (document.documentElement.dataset.state === state) return;
  document.documentElement.dataset.state = state;
  const color = {good: 'seagreen', fair: 'orange', bad: 'crimson', unknown: 'gray'}[state];
  const dot = `<circle cx="8" cy="8" r="6" fill="${color}"/>`;
  const icon = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16">${dot}</svg>`;
  $('icon').setAttribute('href', `data:image/svg+xml,${encodeURIComponent(icon)}`);
});
