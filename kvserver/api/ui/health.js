// The headline: whether the cluster works, and the problems that the node lists.
import {$, make, onRender, write} from './dom.js';
import {failoverPlan} from './failover.js';
import {joined, sentence, time} from './format.js';
import {node, obstacle} from './node.js';
import {moveNote} from './place.js';

/**
 * @typedef {[state: 'good' | 'fair' | 'bad' | 'unknown', headline: string, reason: string]} Verdict
 */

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

/** @returns {Verdict} */
function verdict() {
  const {value, failure} = node;
  const unknown = 'The state of the cluster is unknown.';
  if (failure?.wantsToken) {
    const headline = sessionStorage.token ? 'The token is refused.' : 'This page needs a token.';
    return ['unknown', headline, joined(moveNote, failure.message, unknown)];
  }
  if (failure?.isFromNode) return ['bad', 'This node does not report its status.', failure.message];
  if (failure) {
    const name = value ? `Node ${value.status.id}` : 'The node';
    return ['bad', `${name} does not answer.`, joined(unknown, failure.message, failoverPlan())];
  }
  if (!value) return ['unknown', 'Loading …', ''];
  if (!node.isLive) return ['unknown', 'Not up to date.', 'This page updates while it is visible.'];
  return summary(value.status);
}

/**
 * The headline names all errors, or else all warnings.
 * @param {Problem[]} problems
 */
function headlined(problems) {
  const errors = problems.filter(({severity}) => severity === 'critical' || severity === 'error');
  return errors.length ? errors : problems.filter(({severity}) => severity === 'warning');
}

/** @param {Status} status @returns {Verdict} */
function summary(status) {
  const named = headlined(status.problems);
  const headline = joined(...named.map(({message}) => sentence(message)));
  const since = obstacle() ? '' : leadership(status);
  if (named[0]?.severity === 'critical') return ['bad', headline, since];
  if (obstacle()) return ['fair', headline, since];
  const spare = status.voters_reached - status.voters_needed;
  const margin = spare < 0 ? 'This node reaches no majority.' : tolerance(spare, false);
  if (status.silent.length && spare >= 0) {
    return ['fair', `${headline} ${tolerance(spare, true)}`, since];
  }
  // A member with another error is reached, but may not count towards a majority.
  if (headline) return ['fair', headline, joined(named[0].severity !== 'error' && margin, since)];
  return spare < 1 ? ['fair', `It works. ${margin}`, since] : ['good', `Healthy. ${margin}`, since];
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

/** Lists each problem with its remedy. @param {Problem[]} problems */
function showProblems(problems) {
  const list = $('problems');
  while (list.children.length > problems.length) list.lastElementChild?.remove();
  problems.forEach(({severity, message, detail = '', remedy}, at) => {
    const item = list.children[at] ?? list.appendChild(make('li', {}, make('b', {}), ' ', ''));
    item.className = severity;
    const isHeadline = problems.length === 1 && headlined(problems).length === 1;
    write(item.childNodes[0], isHeadline ? '' : sentence(message));
    write(item.childNodes[2], joined(sentence(detail), sentence(remedy)));
  });
}

onRender(() => {
  const [state, headline, reason] = verdict();
  write('health', headline);
  write('reason', reason);
  $('health').classList.toggle('long', headline.length > 80);
  showProblems(node.value && node.isLive ? node.value.status.problems : []);
  document.title = `${headline} kvserver`;
  if (document.documentElement.dataset.state === state) return;
  document.documentElement.dataset.state = state;
  const color = {good: 'seagreen', fair: 'orange', bad: 'crimson', unknown: 'gray'}[state];
  const dot = `<circle cx="8" cy="8" r="6" fill="${color}"/>`;
  const icon = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16">${dot}</svg>`;
  $('icon').setAttribute('href', `data:image/svg+xml,${encodeURIComponent(icon)}`);
});
