// The rule for all data on the page: it is live, or it is marked with its age.
import {$, render, write} from './dom.js';
import {joined, time} from './format.js';
import {Failure} from './requests.js';

const liveMs = 10_000; // Older data is not live, even if no request has failed.
const refusedMs = 60_000; // The pause after a refused token. The node logs each refusal.

/** @type {{refresh: () => Promise<void>}[]} */
const feeds = [];

export function refreshAll() {
  for (const feed of feeds) feed.refresh();
}

/** Such as "last confirmed 12 s ago". @param {number} moment 0 stands for never. */
export function ageSince(moment) {
  if (!moment) return 'its age is unknown';
  return `last confirmed ${time(Math.max(1, (Date.now() - moment) / 1000))} ago`;
}

/**
 * Data that the page reads again and again while its tab is visible.
 * @template T
 */
export class Feed {
  /** The result of the last successful read. @type {T | null} */
  value = null;
  /** Why the last read has failed. @type {Failure | null} */
  failure = null;

  #source;
  #confirmedAt = 0; // When the last read began that had no doubt and succeeded; 0: never.
  #reading = new AbortController();
  #timer = 0;

  /**
   * @param {object} source
   * @param {(signal: AbortSignal) => Promise<T>} source.read
   * @param {(value: T) => void} [source.onValue] Is called before `value` changes.
   * @param {(tookMs: number) => number} [source.pauseMs] The time between two reads.
   * @param {() => string} [source.doubt] Why even a successful read may return old data.
   */
  constructor({read, onValue = () => {}, pauseMs = () => 1000, doubt = () => ''}) {
    this.#source = {read, onValue, pauseMs, doubt};
    feeds.push(this);
  }

  /** Reads now. A read that is still running may be older, so its result is dropped. */
  async refresh() {
    clearTimeout(this.#timer);
    this.#reading.abort();
    const {signal} = (this.#reading = new AbortController());
    const [begun, doubt] = [Date.now(), this.#source.doubt()];
    try {
      const value = await this.#source.read(signal);
      if (signal.aborted) return;
      this.#source.onValue(value);
      [this.value, this.failure] = [value, null];
      if (!doubt) this.#confirmedAt = begun;
    } catch (error) {
      if (signal.aborted) return;
      this.failure = Failure.from(error);
    }
    const took = this.failure ? 0 : Date.now() - begun;
    const pause = this.failure?.wantsToken ? refusedMs : this.#source.pauseMs(took);
    this.#timer = setTimeout(() => document.hidden || this.refresh(), pause);
    render();
  }

  /** Forgets the data, because the feed is to read something else from now on. */
  reset() {
    [this.value, this.failure, this.#confirmedAt] = [null, null, 0];
    this.refresh();
  }

  get isLive() {
    return !this.failure && !this.#source.doubt() && Date.now() - this.#confirmedAt < liveMs;
  }

  get age() {
    return ageSince(this.#confirmedAt);
  }

  /** Why the data is not live. It is empty if the data is live, or if there is none. */
  get note() {
    if (this.value === null || this.isLive) return '';
    return joined(`Not live: ${this.age}.`, this.failure?.message ?? this.#source.doubt());
  }

  /**
   * Marks a part of the page if its data is not live.
   * @param {string} id The part has an element `ID-age` for the note.
   * @param {string} [note]
   */
  mark(id, note = this.note) {
    $(id).classList.toggle('old', note !== '');
    write(`${id}-age`, note);
  }
}
