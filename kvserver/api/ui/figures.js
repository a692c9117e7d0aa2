// The figures: the size of the data, and rates from the samples of /metrics.
import {$, onRender, write} from './dom.js';
import {ageSince} from './feed.js';
import {plural, short, size, time} from './format.js';
import {node, obstacle} from './node.js';
import {hasCaughtUp, sampleBefore, samplesByNode, secondsBetween} from './samples.js';

/** @typedef {import('./samples.js').Sample} Sample */

/** @param {Sample} sample */
const writesIn = (sample) => sample.kv_writes_total;
/** @param {Sample} sample */
const readsIn = (sample) => sample.kv_hits_total + sample.kv_misses_total;

/**
 * Shows a counter's rate over the last five seconds, and its course.
 * @param {string} id
 * @param {Sample[]} all
 * @param {(sample: Sample) => number} count
 */
function showRate(id, all, count) {
  const samples = all.filter((sample) => count(sample) >= 0); // A node may lack the metric.
  const last = samples[samples.length - 1];
  /** @param {Sample} from @param {Sample} to */
  const rate = (from, to) => (count(to) - count(from)) / secondsBetween(from, to);
  const rates = samples.slice(1).map((to, at) => rate(samples[at], to));
  const most = Math.max(1, ...rates);
  const points = rates.map(
    (each, at) => `${120 - secondsBetween(samples[at + 1], last)},${19 - (18 * each) / most}`,
  );
  $(`${id}-line`).setAttribute('points', points.join(' '));
  const recent = rates.length && rate(sampleBefore(samples, 5) ?? samples[0], last);
  write(id, rates.length ? short.format(Math.round(10 * recent) / 10) : '–');
}

/**
 * Returns a quantile of the write latency in seconds. Interpolates logarithmically within a bucket.
 * @param {number} share
 * @param {Sample} grown
 */
function quantile(share, grown) {
  const wanted = share * grown.raft_propose_seconds_count;
  let [bound, count] = [8e-6, 0];
  for (const [name, below] of Object.entries(grown)) {
    const next = Number(name.match(/^raft_propose_seconds_bucket\{le="(.*)"\}$/)?.[1]);
    if (!next) continue;
    if (below >= wanted) return bound * (next / bound) ** ((wanted - count) / (below - count));
    [bound, count] = [next, below];
  }
  return bound;
}

/** @param {Status} status */
function showData({bytes, bytes_max, keys, unevictable_bytes}) {
  write('data', size(bytes));
  write('count', `${bytes_max ? `of ${size(bytes_max)}, ` : ''}${short.format(keys)} keys`);
  const isCounted = unevictable_bytes !== undefined;
  write('unevictable', isCounted ? `${size(unevictable_bytes)} cannot be evicted` : '');
  $('fill').hidden = !bytes_max;
  $('fill').setAttribute('value', String(bytes_max ? bytes / bytes_max : 0));
}

/** @param {Sample[]} samples */
function showTotals(samples) {
  const [first, last] = [samples[0], samples[samples.length - 1]];
  const grown = Object.fromEntries(Object.keys(last).map((key) => [key, last[key] - first[key]]));
  const isWritten = grown.raft_propose_seconds_count > 0;
  write('median', isWritten ? time(quantile(0.5, grown)) : '–');
  write('slowest', isWritten ? `p99 ${time(quantile(0.99, grown))}` : 'nothing written here');
  const reads = readsIn(grown);
  write('hits', reads ? `${short.format((100 * grown.kv_hits_total) / reads)} %` : '–');
  write('lookups', reads ? `of ${plural(reads, 'read')}` : 'nothing read here');
  write('expired', hasCaughtUp(last) ? short.format(last.kv_expired_total) : '–');
  write('evicted', hasCaughtUp(last) ? `${short.format(last.kv_evicted_total)} evicted` : '');
}

// A node without a leader still answers, but it does not learn of the cluster's changes.
let inTouchAt = 0;

onRender(() => {
  if (!node.value) return;
  const {status, metrics} = node.value;
  const samples = samplesByNode.get(metrics.node) ?? [];
  if (!obstacle()) inTouchAt = Date.now();
  const doubt = obstacle() && `Not live: ${ageSince(inTouchAt)}. ${obstacle()}`;
  node.mark('figures', node.note || doubt);
  showData(status);
  showRate('writes', samples, writesIn);
  showRate('reads', samples, readsIn);
  write('reader', `at node ${metrics.node}`);
  showTotals(samples);
  $('figures').hidden = false;
});
