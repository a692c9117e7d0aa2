// A store for Keyv, and so for cache-manager: `new Keyv(new Store(urls, options))`. keyv.d.mts has
// the types.
import { createHash } from "node:crypto";
import { EventEmitter } from "node:events";
import { Cache, CacheError } from "./cache.mjs";

const KEY_BYTES_MAX = 4096;
const TTL_MAX = 100 * 365 * 86_400_000;  // The server refuses more than a hundred years.
const BATCH_MAX = 128;
// With `useKeyPrefix: false`, the store adds the namespace itself, and this mark after it.
const BARE = "\0";

// Converts Keyv's milliseconds, a number or a string of digits, to a `ttl`. 0 means none.
function ttlOf(given) {
  const milliseconds = given ? Number(`${given}`) : 0;
  if (Number.isNaN(milliseconds)) throw new TypeError("a time to live is a number of milliseconds");
  return milliseconds ? `${Math.ceil(Math.min(milliseconds, TTL_MAX))}ms` : undefined;
}

// A long key is cut, and ends with its hash. The value then begins with a line for the whole key.
function isCut(storedKey) {
  return Buffer.byteLength(storedKey) === KEY_BYTES_MAX;
}

function textOf(storedKey, bytes) {
  if (bytes === null) return undefined;
  return bytes.toString("utf8", isCut(storedKey) ? bytes.indexOf("\n") + 1 : 0);
}

function isTooLargeOrFull(error) {
  return error.status === 413 || error.status === 507;
}

function isOutage(error) {
  return error?.status === 0 || (error?.status >= 500 && !isTooLargeOrFull(error));
}

// The store has no `has` and no `deleteMany`. Keyv builds them from `get` and `delete`, and then
// also checks the exact time of expiry.
export default class Store extends EventEmitter {
  #prefix;
  #defaultTtl;
  // Each unfinished `clear` has its `prefix`, its `turn`, and the keys `written` since its call.
  #clears = [];
  #turns = new Map();  // For each key, its last unfinished write, as #inOrder returns it.
  #namespace;
  #namespaces = new Set();  // Several instances of Keyv may share a store.

  // Takes the nodes as text or as a list, and the settings of Cache together with `prefix` and
  // `evictable`.
  constructor(urls = [], options = {}) {
    super();
    if (Object.prototype.toString.call(urls) === "[object Object]") [urls, options] = [[], urls];
    const { prefix = "keyv/", evictable = false, ...settings } = options;
    if (typeof evictable !== "boolean") throw new TypeError("evictable is true or false");
    this.#defaultTtl = evictable ? ttlOf(TTL_MAX) : undefined;  // Only such keys are evicted.
    settings[Symbol.for("kvserver-client.failsFast")] = true;
    if (typeof prefix !== "string" || !prefix || Buffer.byteLength(prefix) > 1024) {
      throw new TypeError("the prefix is a text of 1 to 1,024 bytes; clear() deletes within it");
    }
    this.#prefix = prefix;
    this.cache = new Cache(...[urls ?? []].flat(), settings);
    if (!this.cache.nodes.length) throw new TypeError("no node is known: pass URLs or set KV_URLS");
    // Keyv offers its iterator only for the dialects that it knows.
    this.opts = { dialect: "etcd", url: this.cache.nodes.join(",") };
  }

  // Keyv sets the namespace.
  get namespace() {
    return this.#namespace;
  }

  set namespace(namespace) {
    this.#namespace = namespace;
    if (namespace) this.#namespaces.add(namespace);
  }

  async get(key) {
    const storedKey = this.#storedKey(key);
    try {
      return textOf(storedKey, await this.cache.get(storedKey));
    } catch (error) {
      this.emit("error", error);  // Keyv 5 would report a miss, and nothing else.
      throw error;
    }
  }

  async getMany(keys) {
    const storedKeys = keys.map((key) => this.#storedKey(key));
    return (await this.cache.getMany(storedKeys)).map((bytes, at) => textOf(storedKeys[at], bytes));
  }

  async set(key, value, ttl) {
    const [error] = await this.#enqueue([this.#operation({ key, value, ttl })]);
    if (error) throw error;
    return true;
  }

  // Resolves to whether each entry was stored, and emits the errors of the others.
  async setMany(entries) {
    const errors = await this.#enqueue(entries.map((entry) => this.#operation(entry)));
    if (this.listenerCount("error")) new Set(errors).forEach((e) => e && this.emit("error", e));
    return errors.map((error) => !error);
  }

  async delete(key) {
    const storedKey = this.#storedKey(key);
    const [id, last] = [String(storedKey), this.#turns.get(String(storedKey))];
    if (!last || last.isSealed) {
      const clears = this.#clears;  // A key that a running `clear` will delete counts as absent.
      return this.#inOrder([id], async () => await this.cache.remove(storedKey) &&
        clears.every(({ prefix, written }) => !id.startsWith(prefix) || written.has(id))).result;
    }
    const existed = last.operations?.get(id).op === "put";  // The waiting write decides that.
    const [error] = await this.#enqueue([{ op: "delete", key: storedKey }]);
    if (error) throw error;
    return existed;
  }

  // Waits for the earlier writes. Each batch of deletions is then queued like a write of its keys,
  // and skips the keys that were written after the call of `clear`.
  async clear() {
    const clear = { prefix: this.#prefixOf(this.namespace), written: new Set() };
    const around = (keys, deleteAll) => {
      const turn = this.#inOrder(keys.map(String), () => {
        const stale = keys.filter((key) => !clear.written.has(String(key)));
        return stale.length && deleteAll(stale);
      });
      turn.isSealed = true;
      return turn.result;
    };
    const options = { [Symbol.for("kvserver-client.aroundBatch")]: around };
    const earlier = [...this.#turns.values(), this.#clears.at(-1)?.turn];
    for (const turn of this.#turns.values()) turn.isSealed = true;
    clear.turn = this.#inOrder([], () => this.cache.deletePrefix(clear.prefix, options), earlier);
    this.#clears = [...this.#clears, clear];
    await clear.turn.result.finally(() => { this.#clears = this.#clears.slice(1); });
  }

  async *iterator(namespace = this.namespace) {
    const added = namespace ? `${namespace}:${BARE}` : null;
    for (const { key, value } of await this.cache.list(this.#prefixOf(namespace))) {
      const name = isCut(key) ? JSON.parse(value.subarray(0, value.indexOf("\n")))
                              : String(key).slice(this.#prefix.length);
      yield [added && name.startsWith(added) ? name.slice(added.length) : name, textOf(key, value)];
    }
  }

  async disconnect() {
    this.cache.close();
  }

  #prefixOf(namespace) {
    return namespace ? `${this.#prefix}${namespace}:` : this.#prefix;
  }

  #storedKey(given) {
    const [key, namespace] = [`${given}`, this.namespace];
    const isBare = namespace && ![...this.#namespaces].some((each) => key.startsWith(`${each}:`));
    const whole = isBare ? this.#prefixOf(namespace) + BARE + key : this.#prefix + key;
    if (Buffer.byteLength(whole) < KEY_BYTES_MAX) return whole;
    const hash = Buffer.from(createHash("sha256").update(whole).digest("hex"));
    return Buffer.concat([Buffer.from(whole).subarray(0, KEY_BYTES_MAX - hash.length), hash]);
  }

  #operation({ key, value, ttl }) {
    const storedKey = this.#storedKey(key);
    if (ttl < 0) return { op: "delete", key: storedKey };
    if (typeof value !== "string") throw new TypeError("Keyv must serialize a value to a string");
    const head = isCut(storedKey) ? `${JSON.stringify(`${key}`)}\n` : "";
    return { op: "put", key: storedKey, value: head + value, ttl: ttlOf(ttl) ?? this.#defaultTtl };
  }

  // Resolves to the error of each operation, if it has one. An operation replaces one that is still
  // waiting, so that the writes of a busy key do not pile up, and no batch has a key twice.
  async #enqueue(operations) {
    const [own, results] = [new Map(), new Set()];
    for (const operation of operations) {
      const id = String(operation.key);
      const last = this.#turns.get(id);
      const mayJoin = last?.operations && !last.isSealed;
      (mayJoin ? last.operations : own).set(id, operation);
      if (mayJoin) results.add(last.result);
    }
    if (own.size) {
      const clears = this.#clears;
      const turn = this.#inOrder([...own.keys()], async () => {
        const failed = await this.#writeAll([...own.values()]);
        for (const [id] of failed) own.delete(id);
        for (const { written } of clears) for (const id of own.keys()) written.add(id);
        return failed;
      });
      turn.operations = own;
      results.add(turn.result);
    }
    const errors = new Map((await Promise.all(results)).flat());
    return operations.map(({ key }) => errors.get(String(key)));
  }

  // Runs `write` after the earlier writes of these keys, since the client's calls may overtake each
  // other. As in the client's own queue, waiting counts against the patience only in an outage.
  #inOrder(keys, write, earlier = keys.map((key) => this.#turns.get(key))) {
    const [turn, deadline] = [{}, performance.now() + 1000 * this.cache.patience];
    turn.result = Promise.all(earlier.map((each) => each?.error)).then((errors) => {
      turn.isSealed = true;  // No later call may join this turn, or take its result from it.
      if (performance.now() < deadline || !errors.some(isOutage)) return write();
      const cause = new Error("not sent, since earlier writes have failed");
      throw new CacheError({ node: this.cache.nodes[0], status: 0, cause }, "no");
    });
    turn.error = turn.result.then(() => null, (error) => error).finally(() => {
      for (const key of keys) if (this.#turns.get(key) === turn) this.#turns.delete(key);
    });
    for (const key of keys) this.#turns.set(key, turn);
    return turn;
  }

  // Resolves to the keys that were not stored, each with its error.
  async #writeAll(waiting) {
    const failed = [];
    while (waiting.length) {
      const part = waiting.splice(0, BATCH_MAX);
      try {
        await (part.length > 1 ? this.cache.batch(part) : this.#write(part[0]));
      } catch (error) {
        if (!isTooLargeOrFull(error)) throw error;
        const fail = ({ key }, own) => failed.push([String(key), own]);
        if (part.length === 1) fail(part[0], error);
        else await Promise.all(part.map((one) => this.#write(one).catch((own) => fail(one, own))));
      }
    }
    return failed;
  }

  async #write({ op, key, value, ttl }) {
    if (op === "delete") return this.cache.delete(key);
    try {
      await this.cache.set(key, value, ttl);
    } catch (error) {
      if (isTooLargeOrFull(error)) await this.cache.delete(key);  // The old value is now stale.
      const advice = "; keys without a ttl need the option evictable to be evicted";
      // The writes of one batch may share their error.
      if (error.code === "memory_full" && !error.detail.endsWith(advice)) {
        error.detail += advice;
        error.message = JSON.stringify({ ...JSON.parse(error.message), detail: error.detail });
      }
      throw error;
    }
  }
}
