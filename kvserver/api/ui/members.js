// The table of members.
import {addMember, compareData, makeLeader, removeMember, trustNode} from './changes.js';
import {$, $button, arrange, make, onRender, write} from './dom.js';
import {nodeNames, time, whole} from './format.js';
import {node, obstacle} from './node.js';
import {sampleBefore, samplesByNode} from './samples.js';

/** @type {Map<number, ReturnType<typeof makeMemberRow>>} */
const memberRows = new Map();

/** @param {number} id */
function makeMemberRow(id) {
  /**
   * @param {string} text
   * @param {string} ariaLabel
   * @param {(button: HTMLElement, id: number) => void} action
   */
  const button = (text, ariaLabel, action) => {
    const made = make('button', {className: 'plain', ariaLabel}, text);
    made.onclick = () => action(made, id);
    return made;
  };
  const lead = button('make leader', `make leader: node ${id}`, makeLeader);
  const remove = button('remove', `remove node ${id}`, removeMember);
  const trust = button('trust', `trust node ${id}`, trustNode);
  const [link, address] = [make('a', {}, `${id}`), make('small', {})];
  const cells = ['', '', 'wide', 'contact', 'wide'].map((className) => make('td', {className}));
  const element = make('tr', {tabIndex: -1}, make('td', {}, link, ' ', address), ...cells);
  element.append(make('td', {}, lead, remove, trust));
  return {element, link, address, cells, lead, remove, trust};
}

/**
 * How many entries a member lacks; empty if unknown. No lag is shown for a member without data: it
 * needs a snapshot anyway, and after a restore the indexes begin at a huge number.
 * @param {Member} member
 * @param {Status} status
 */
function lagOf({id, applied}, status) {
  const peer = status.peers.find((other) => other.id === id);
  if (peer?.snapshot_bytes_total) {
    const share = (peer.snapshot_bytes_sent ?? 0) / peer.snapshot_bytes_total;
    return `snapshot: ${Math.floor(100 * share)} %`;
  }
  if (peer) return peer.answered ? whole.format(peer.lag) : '';
  if (id === status.id) return status.applied ? whole.format(status.commit - status.applied) : '';
  // A follower asks the others once a second, so it compares their answers with an earlier commit.
  const earlier = sampleBefore(samplesByNode.get(status.id) ?? [], 1.5);
  if (!applied || !earlier || !status.leader) return '';
  return whole.format(Math.max(0, earlier.raft_commit_index - applied));
}

/** @param {Member} member @param {Status} status */
function contactOf({id}, status) {
  if (id === status.id) return 'this node';
  const peer = status.peers.find((other) => other.id === id);
  const link = status.connections.find((other) => other.id === id);
  const isLate = peer !== undefined && peer.last_contact_ms >= 1000;
  const age = isLate && peer.answered ? `${time(peer.last_contact_ms / 1000)} ago` : '';
  if (link?.connected === false) return (age && `${age}: `) + (link.last_error ?? 'not connected');
  if (status.silent.includes(id)) return age || 'does not answer';
  return isLate ? age : 'now';
}

/** @param {Member} member @param {Status} status */
function showMember(member, status) {
  const {id, http, role, health = '', max_version, hold_version} = member;
  const row = memberRows.get(id) ?? makeMemberRow(id);
  memberRows.set(id, row);
  const {isLive} = node;
  const isSilent = status.silent.includes(id);
  // A role or a state of health looks current, whatever note stands above it.
  const [state, lag] = [health.replace('storage_full', 'disk full'), lagOf(member, status)];
  const texts = isLive ? [role, state, lag, contactOf(member, status)] : ['', 'unknown', '', ''];
  const held = hold_version ? `, held at ${hold_version}` : '';
  texts.push(max_version ? `cluster version ${max_version}${held}` : '');
  row.cells.forEach((cell, at) => write(cell, texts[at]));
  row.cells[1].classList.toggle('alarm', isLive && health !== 'ok');
  row.cells[3].classList.toggle('alarm', isSilent);
  row.element.classList.toggle('leads', isLive && role === 'leader');
  write(row.address, http);
  row.link.href = `//${http}/ui${location.hash}`;
  row.lead.hidden = !isLive || role !== 'voter' || isSilent || !['', 'ok'].includes(health);
  row.remove.hidden = !isLive || role === 'leader';
  row.trust.hidden = !isLive || status.comparison?.verdict !== 'split' || isSilent;
  row.lead.disabled = row.remove.disabled = row.trust.disabled = obstacle() !== '';
  return row.element;
}

/** @param {Status} status */
function lastComparison({comparison}) {
  if (!comparison) return 'Data has not been compared since this node started.';
  if (!comparison.index) return 'Before this node started, a comparison found no majority.';
  const {verdict, differing, absent, copies, age_ms} = comparison;
  const found = {
    equal: 'equal',
    outvoted: `${nodeNames(differing)} differed from the majority`,
    split: 'no majority agreed',
    incomplete: 'too few nodes answered',
  }[verdict];
  const copied = copies ? `; the data of ${nodeNames(copies)} is only a copy` : '';
  const missing = absent.length ? `; no result from ${nodeNames(absent)}` : '';
  return `Data compared ${time(Math.max(1, age_ms / 1000))} ago: ${found}${copied}${missing}.`;
}

$('compare').onclick = () => compareData($('compare'));
$('add').onclick = () => addMember($('add'));

onRender(() => {
  if (!node.value) return;
  const {status, members} = node.value;
  node.mark('cluster');
  arrange($('members'), members.map((member) => showMember(member, status)));
  write('version', `${status.version}, cluster version ${status.cluster_version}`);
  write('seen', `seen from node ${status.id}`);
  write('compared', node.isLive ? lastComparison(status) : '');
  $('cluster').hidden = !members.length;
  $button('compare').disabled = $button('add').disabled = obstacle() !== '';
});
