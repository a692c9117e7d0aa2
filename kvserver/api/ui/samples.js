// The readings of /metrics from the last two minutes. Rates are differences between two of them.

/** The metrics by name, with their labels. @typedef {Record<string, number>} Sample */

/** A load balancer may send each request to another node. @type {Map<number, Sample[]>} */
export const samplesByNode = new Map();

/** A node leaves out this metric until it has caught up after its start. @param {Sample} sample */
export const hasCaughtUp = (sample) => 'kv_expired_total' in sample;

/** @param {Sample} from @param {Sample} to */
export const secondsBetween = (from, to) => to.kv_uptime_seconds - from.kv_uptime_seconds;

/** @param {number} id The node that has served the metrics. @param {string} text */
export function addSample(id, text) {
  /** @type {Sample} */
  const sample = {};
  for (const line of text.split('\n')) {
    const end = line.lastIndexOf(' ');
    if (end > 0 && line[0] !== '#') sample[line.slice(0, end)] = Number(line.slice(end + 1));
  }
  // A node's counters begin again when it restarts.
  const earlier = (samplesByNode.get(id) ?? []).filter(
    (each) =>
      hasCaughtUp(each) &&
      each.process_start_time_seconds === sample.process_start_time_seconds &&
      secondsBetween(each, sample) > 0 &&
      secondsBetween(each, sample) < 120,
  );
  samplesByNode.set(id, [...earlier, sample]);
}

/**
 * Returns the newest sample that is at least `seconds` older than the last one.
 * @param {Sample[]} samples
 * @param {number} seconds
 */
export const sampleBefore = (samples, seconds) =>
  samples.findLast((each) => secondsBetween(each, samples[samples.length - 1]) >= seconds);
