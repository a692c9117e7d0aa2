// The dialogs that change the cluster.
import {act, propose} from './actions.js';
import {make} from './dom.js';
import {joined, nodeNames, plural, sentence} from './format.js';
import {tolerance} from './health.js';
import {node} from './node.js';

/** @param {HTMLElement} button @param {import('./actions.js').Proposal} wanted */
const changeCluster = (button, wanted) =>
  act({button, name: wanted.name, outlet: 'cluster-failure'}, () => propose(wanted));

/** @param {HTMLElement} button */
export const compareData = (button) =>
  changeCluster(button, {
    name: 'The comparison',
    question: 'Compare the data of all nodes?',
    verb: 'Compare',
    consequence: () =>
      'Each node reads all its data in the background, and repairs any corruption.',
    request: () => ({path: '/v1/cluster/compare?timeout=10m', method: 'POST', seconds: 610}),
  });

/** @param {HTMLElement} button @param {number} id */
export const trustNode = (button, id) =>
  changeCluster(button, {
    name: `Trusting node ${id}`,
    question: `Trust the data of node ${id}?`,
    verb: 'Trust it',
    consequence: () =>
      'Each node with other data sets that aside, and copies the data of this one.',
    request: () => ({
      path: '/v1/cluster/trust?timeout=10m',
      method: 'POST',
      body: JSON.stringify({id}),
      seconds: 610,
    }),
  });

/** @param {HTMLElement} button @param {number} id */
export const makeLeader = (button, id) =>
  changeCluster(button, {
    name: `Making node ${id} the leader`,
    question: `Make node ${id} the leader?`,
    verb: 'Make it the leader',
    consequence: () => 'Writes wait for a moment; none is lost.',
    request: () => ({path: '/v1/cluster/leader', method: 'POST', body: JSON.stringify({to: id})}),
  });

/** @param {HTMLElement} button @param {number} id */
export const removeMember = (button, id) =>
  changeCluster(button, {
    name: `Removing node ${id}`,
    question: `Remove node ${id}?`,
    verb: 'Remove it',
    consequence: () => (node.value && node.isLive ? afterRemoval(id, node.value) : ''),
    request: () => ({path: `/v1/cluster/members/${id}`, method: 'DELETE'}),
  });

/** Such as "Node 2 does not answer."; empty if there is no id. @param {number[]} ids */
const silenceOf = (ids) =>
  ids.length ? sentence(`${nodeNames(ids)} ${ids.length === 1 ? 'does' : 'do'} not answer`) : '';

/** @param {number} id @param {import('./node.js').Report} report */
function afterRemoval(id, {status, members}) {
  const voters = members.filter((member) => member.id !== id && member.role !== 'learner');
  const dead = status.silent.filter((silent) => voters.some((voter) => voter.id === silent));
  const spare = Math.ceil(voters.length / 2) - 1 - dead.length;
  if (spare < 0) {
    return joined(
      silenceOf(dead),
      `Without node ${id} no majority of the voters would answer, so the cluster will refuse this.`,
      'First repair or remove what does not answer.',
    );
  }
  return joined(
    `Afterwards: ${plural(voters.length, 'voter')}.`,
    silenceOf(dead),
    tolerance(spare, dead.length > 0),
    `The node exits. Run "systemctl disable kvserver@${id}" on its host before you delete its`,
    'data, or it joins again at the next boot.',
  );
}

/** @param {HTMLElement} button */
export function addMember(button) {
  const next = 1 + Math.max(0, ...(node.value?.members ?? []).map((member) => member.id));
  const inputs = Object.entries({id: String(next), http: '', raft: ''}).map(([name, value]) =>
    make('input', {name, value, required: true, autocomplete: 'off'}),
  );
  const [id, http, raft] = inputs;
  const labels = ['Number', 'Its --http address', 'Its --raft address'];
  const body = () => JSON.stringify({id: Number(id.value), http: http.value, raft: raft.value});
  return changeCluster(button, {
    name: 'Adding the node',
    question: 'Add a node',
    verb: 'Add it',
    consequence: () => 'Start it first, with --join=wait. It votes once it has caught up.',
    fields: inputs.map((input, at) => make('label', {className: 'dim'}, labels[at], input)),
    request: () => ({path: '/v1/cluster/members', method: 'POST', body: body()}),
  });
}
