// Moves the page to another node when its own node has died.
import {percent} from './bytes.js';
import {drafts} from './editor.js';
import {node} from './node.js';
import {place} from './place.js';
import {root} from './requests.js';

let survivor = ''; // The address of another node that has answered the last probe.
let probes = 0; // How many rounds of probes have ended since the node last answered.

// A proxy may be the only way to the nodes that the user is meant to take.
const mayMove = () => root === location.origin && node.failure?.status === 0;

const isBusy = () => drafts.size !== 0 || document.querySelector('dialog[open]') !== null;

/** @param {number} ms */
const sleep = (ms) => new Promise((wake) => setTimeout(wake, ms));

/**
 * Each node is a separate origin, so this page can only tell whether it answers.
 * @param {string} http
 */
async function probe(http) {
  await fetch(`//${http}/livez`, {mode: 'no-cors', signal: AbortSignal.timeout(2000)});
  return http;
}

export async function watchForSurvivors() {
  for (;;) {
    await sleep(1000);
    const others = node.value?.members.filter(({id}) => id !== node.value?.status.id) ?? [];
    if (!mayMove() || !others.length || document.hidden) {
      [survivor, probes] = ['', 0];
      continue;
    }
    // The page has named its survivor, so it keeps that one for as long as it answers.
    const before = survivor;
    const candidates = before ? [before] : others.map(({http}) => http);
    survivor = await Promise.any(candidates.map(probe)).catch(() => '');
    if (before && !survivor) probes = -1; // The others have not been asked in this round.
    // One failed request is no reason to leave.
    if (++probes > 2 && survivor && survivor === before && mayMove() && !isBusy()) {
      const parts = [percent(place().prefix), percent(place().key), node.value?.status.id];
      location.replace(`//${survivor}/ui#${parts.join('&')}`);
      await sleep(30_000); // A second move would interrupt the first.
    }
  }
}

/** Says what the page does about its silent node. */
export function failoverPlan() {
  if (!survivor) {
    const rest = probes ? 'No other node can be reached from here either. ' : '';
    return `${rest}This page keeps trying.`;
  }
  if (!isBusy()) return `Switching to ${survivor} …`;
  return 'Other nodes answer; follow their links. This page stays open for your unsaved changes.';
}
