// The types of cache.mjs. They need no other package.

/** Node's `Buffer` where @types/node is installed, and else its base class. */
export type Bytes = typeof globalThis extends { Buffer: { alloc(size: number): infer Type } }
  ? Type : Uint8Array;
export type Value = string | number | bigint | boolean | ArrayBuffer | ArrayBufferView | Blob;
export type Key = string | number | ArrayBuffer | ArrayBufferView;
/**
 * Seconds above 0, or a duration such as "1h". `Infinity` makes the key permanent. "keep" keeps the
 * key's deadline and pin, and fails for an absent key.
 */
export type Ttl = number | string;

/** Files are given by their paths. What is not given is read from the KV_ variables. */
export interface Settings {
  ca?: string;
  cert?: string;
  key?: string;
  token?: string;
  tokenFile?: string;
  /** For how many seconds a call is retried. By default 10, and for ever once a watch has begun. */
  patience?: number;
  /** How many seconds a node may take for one attempt; 2 by default. */
  timeout?: number;
  /** Lets concurrent calls of `set`, `delete` and `remove` share a request; off by default. */
  batchWrites?: boolean;
}

export interface Options { signal?: AbortSignal }
export interface WriteOptions extends Options {
  ttl?: Ttl;
  /** A pinned key expires, but is never evicted. */
  pin?: boolean;
}
export interface IncrOptions extends WriteOptions { by?: number | bigint }

export interface Entry<K = string | Bytes> {
  /** A listed key is a string if it is UTF-8. */
  key: K;
  value: Bytes;
  /** The index of the key's last change, or 0 in a list of keys only. */
  index: number;
  /** Present if the key is pinned. */
  pin?: true;
}

export type Operation = { key: Key; cas?: number } & (
  | { op: "put"; value: Value; ttl?: Ttl; pin?: boolean }
  | { op: "incr"; by?: number | bigint; ttl?: Ttl; pin?: boolean }
  | { op: "touch"; ttl: Ttl; pin?: boolean }
  | { op: "get" | "delete" });

export interface Result {
  outcome: "created" | "replaced" | "deleted" | "found" | "not_found";
  value: Bytes | null;
  index: number;
}

/** After an `overflow`, changes are missing: read the data again. */
export type Event =
  | { type: "put" | "delete" | "expire" | "evict"; index: number; key: string | Bytes;
      value: Bytes | null }
  | { type: "overflow"; index: number; key: null; value: null };

export interface Response {
  status: number;
  value: Bytes;
  index: string | null;
  headers: Record<string, string | string[] | undefined>;
}

/** A failed call. An aborted one has the name "AbortError". */
export class CacheError extends Error {
  private constructor();
  /** The HTTP status, or 0 if no server has answered. */
  status: number;
  code: string;
  detail: string;
  /** Whether any attempt took effect. */
  applied: "no" | "unknown" | "yes";
  /** The server's whole error document, if it sent one. */
  problem: Record<string, unknown>;
}

/**
 * Writes of one key take effect in the order of the calls. A waiting `set`, `delete` or `remove`
 * may be replaced by the next one, and then succeeds with it.
 */
export class Cache {
  /** Each node is a URL or HOST:PORT. Without any, they are read from KV_URLS. */
  constructor(...nodes: (string | string[])[]);
  constructor(...nodesAndSettings: [...(string | string[])[], Settings]);
  /** The first one is in use. */
  nodes: string[];
  patience: number;

  get(key: Key, options?: Options): Promise<Bytes | null>;
  /** Resolves to the values in the order of the keys. */
  getMany(keys: Iterable<Key>, options?: Options): Promise<(Bytes | null)[]>;
  /** The seconds that are left: `Infinity` for a permanent key, null for an absent one. */
  ttl(key: Key, options?: Options): Promise<number | null>;
  /** Resolves to the value with the index that `compareAndSwap` needs. */
  entry<K extends Key>(key: K, options?: Options): Promise<Entry<K> | null>;
  set(key: Key, value?: Value, ttl?: Ttl | WriteOptions): Promise<void>;
  /** Writes if the key last changed at `index` (0: is absent). Resolves to its new index. */
  compareAndSwap(key: Key, value: Value, index: number,
                 ttl?: Ttl | WriteOptions): Promise<number | null>;
  delete(key: Key, options?: Options): Promise<void>;
  /** Deletes the key, and resolves to whether it existed. */
  remove(key: Key, options?: Options): Promise<boolean>;
  /** Deletes all keys with a prefix, which must not be empty, and resolves to their number. */
  deletePrefix(prefix: Key, options?: Options): Promise<number>;
  incr(key: Key, options: IncrOptions & { bigint: true }): Promise<bigint>;
  /** Fails with `applied: "yes"` if a number cannot hold the sum exactly. */
  incr(key: Key, options?: IncrOptions): Promise<number>;
  /** Sets a new time to live, and resolves to whether the key exists. */
  touch(key: Key, ttl: Ttl | (WriteOptions & { ttl: Ttl })): Promise<boolean>;
  /** A watch that starts after the result's `index` misses no change. */
  list(prefix?: Key,
       options?: Options & { keysOnly?: boolean }): Promise<Entry[] & { index: number }>;
  /** Applies all operations or none. */
  batch(operations: Iterable<Operation>, options?: Options): Promise<Result[]>;
  /** Reports each change once, from the index `start` or from when the iteration begins. */
  watch(prefix?: Key,
        options?: Options & { start?: number; keysOnly?: boolean }): AsyncGenerator<Event, void>;
  /**
   * Lets one client compute a missing value while the others wait. If the key is deleted meanwhile,
   * the value is returned, but not stored.
   */
  fillOnce(key: Key, compute: () => Value | Promise<Value>,
           ttl?: Ttl | Omit<WriteOptions, "pin">): Promise<Bytes>;
  /** The same as `fillOnce`. */
  fill_once(key: Key, compute: () => Value | Promise<Value>,
            ttl?: Ttl | Omit<WriteOptions, "pin">): Promise<Bytes>;
  send(method: string, key: Key, parameters?: Record<string, Exclude<Value, Blob> | undefined>,
       body?: Value, options?: Options): Promise<Response>;
  /** Ends the watches and the waits for locks, and closes idle connections. Later calls work. */
  close(): void;
}

export interface LimitOptions extends Options {
  /** How many requests a window allows; 100 by default. */
  limit?: number;
  /** How long a window lasts from the user's first request; 60 by default. */
  seconds?: number;
  prefix?: string;
  /** False lets a full cache evict the counter. Use that for names that strangers choose. */
  pin?: boolean;
}

export interface Quota {
  isAllowed: boolean;
  /** How many further requests the window allows. */
  remaining: number;
  /** The seconds until the window ends. */
  resetAfter: number;
}

/** Counts a request in the key PREFIXrate/USER/WINDOW/LIMIT, such as rate/bob/60s/100. */
export function countRequest(cache: Cache, user: string | number | bigint,
                             options?: LimitOptions): Promise<Quota>;
/** Counts a request as `countRequest` does, and resolves to whether it is within the limit. */
export function isAllowed(cache: Cache, user: string | number | bigint,
                          options?: LimitOptions): Promise<boolean>;

/** The caller does not hold the lock. A call that throws this has written no value. */
export class LockLost extends Error {}

export interface LockOptions {
  /** For how long the lock lasts without a renewal; 30 s by default. */
  ttl?: Ttl;
  /** All contenders must use the same. */
  prefix?: string;
  /** What others read in the lock's key, such as the holder's address. */
  value?: Value;
  /** After this many seconds the lock is lost, in spite of renewals. */
  maxHold?: number;
}

/** An exclusive lease. Concurrent tasks may share one object only if they all use `hold`. */
export class Lock {
  constructor(cache: Cache, name: string | number | bigint, options?: LockOptions);
  /** PREFIXlock/NAME */
  readonly key: string;
  /** The fencing token of the last acquisition, which rises with each holder. */
  readonly number: number | undefined;
  /**
   * Aborts when this acquisition is lost or released. Once a block has read it, the program keeps
   * running until the block ends or loses the lock.
   */
  readonly signal: AbortSignal;

  /**
   * Waits for the lock, renews it while the block runs, and releases it. Throws `LockLost` if it
   * was lost meanwhile. The option `signal` ends only the wait. Fails at once within an open block
   * of the same lock. A block that waits for a promise which nothing can settle loses its lock.
   */
  hold<T>(block: (lock: this) => T | Promise<T>, options?: Options): Promise<T>;
  /** Takes the lock without renewing it. Resolves to false if it is taken for `timeout` seconds. */
  acquire(options?: Options & { timeout?: number }): Promise<boolean>;
  /** Resolves to whether the caller held the lock until now. */
  release(): Promise<boolean>;
  /** Lets the lock last for another `ttl`, or throws `LockLost`. */
  renew(): Promise<void>;
  /** Renews the lock and writes in one transaction, or throws `LockLost`. */
  set(key: Key, value?: Value, ttl?: Ttl | Omit<WriteOptions, "signal">): Promise<void>;
  /** Reads the clock, and sends nothing. It is false before any successor can begin. */
  isHeld(): boolean;
  /** Asks the cluster. */
  isLost(): Promise<boolean>;
}
