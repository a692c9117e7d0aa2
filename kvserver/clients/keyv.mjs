// A store for Keyv, and so for cache-manager: `new Keyv(new Store(urls, options))`. keyv.d.mts has
// the types.
import { createHash } from "node:crypto";
import { EventEmitter } from "node:events";
import { Cache } from "./cache.mjs";

const KEY_BYTES_MAX = 4096;
const TTL_MAX = 100 * 365 * 86_400_000;  // The server refuses more than a hundred years.
// With `useKeyPrefix: false`, the store adds the namespace itself, and this mark after it.
const BARE = "\0";
// Keyv 6 puts its namespace and this before each key, and does not set the store's namespace.
const SEPARATOR = "::";
const INTERNAL = Symbol.for("kvserver-client.internal");  // cache.mjs explains these options.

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

// The store has no `has` and no `deleteMany`. Keyv builds them from `get` and `delete`, and then
// also checks the exact time of expiry.
export default class Store extends EventEmitter {
  #prefix;
  #defaultTtl;
  #keyvs = 0;  // How many instances of Keyv 5 have set a namespace.
  #listeners = 0;  // How many listeners for errors there were at that time.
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
    settings[INTERNAL] = { failsFast: true };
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
    this.#namespaces.add(namespace || "");
    // A new Keyv has just added a listener. One that changes its namespace has not.
    if (this.listenerCount("error") > this.#listeners) this.#keyvs += 1;
    this.#listeners = this.listenerCount("error");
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
    await this.#write(this.#operation({ key, value, ttl }));
    return true;
  }

  // Resolves to whether each entry was stored, and emits the errors of the others.
  async setMany(entries) {
    const writes = entries.map((entry) => this.#operation(entry))
      .map((operation) => this.#write(operation, { isBulk: true }));
    const errors = (await Promise.allSettled(writes)).map(({ reason }) => reason);
    const failures = errors.filter((error) => error && !isTooLargeOrFull(error));
    if (failures.length) throw failures.find(({ applied }) => applied !== "no") ?? failures[0];
    if (this.listenerCount("error")) new Set(errors).forEach((e) => e && this.emit("error", e));
    return errors.map((error) => !error);
  }

  async delete(key) {
    return this.cache.remove(this.#storedKey(key));
  }

  async clear() {
    if (this.#keyvs > 1 && this.#namespaces.size > 1) {
      const names = [...this.#namespaces].map((name) => JSON.stringify(name)).join(", ");
      throw new Error(`clear() cannot tell which of the namespaces ${names} is meant; ` +
                      "give each Keyv its own Store");
    }
    const except = this.namespace ? undefined : SEPARATOR;
    await this.cache.deletePrefix(this.#prefixOf(this.namespace), { [INTERNAL]: { except } });
  }

  async *iterator(namespace = this.namespace) {
    const added = namespace ? `${namespace}:${BARE}` : null;
    for (const { key, value } of await this.cache.list(this.#prefixOf(namespace))) {
      if (!namespace && String(key).includes(SEPARATOR, this.#prefix.length)) continue;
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
    const isBare = namespace &&
                   ![...this.#namespaces].some((each) => each && key.startsWith(`${each}:`));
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

  // If a value is refused, the old one is stale, and is deleted.
  async #write({ op, key, value, ttl }, internal = {}) {
    if (op === "delete") return this.cache.delete(key, { [INTERNAL]: internal });
    try {
      await this.cache.set(key, value,
                           { ttl, [INTERNAL]: { ...internal, dropsStale: isTooLargeOrFull } });
    } catch (error) {
      const advice = "; keys without a ttl need the option evictable to be evicted";
      // Several writes may share their error.
      if (error.code === "memory_full" && !error.detail.endsWith(advice)) {
        error.detail += advice;
        error.message = JSON.stringify({ ...JSON.parse(error.message), detail: error.detail });
      }
      throw error;
    }
  }
}
