// The types of keyv.mjs. They need no other package, and fit those of Keyv.
import type { Cache, Settings } from "./cache.mjs";

export default class Store {
  /**
   * Without URLs, the nodes are read from KV_URLS. All keys begin with `prefix`, which is "keyv/"
   * by default. With `evictable`, a key without a time to live never expires but may be evicted.
   */
  constructor(urls?: string | string[],
              options?: Settings & { prefix?: string; evictable?: boolean });
  constructor(options: Settings & { prefix?: string; evictable?: boolean });
  /** The client, for calls that Keyv does not offer. It does not add the prefix. */
  readonly cache: Cache;
  namespace?: string | undefined;
  opts: { dialect: string; url: string };

  // Keyv's types let the caller choose the type of a result, though a store returns text.
  get(key: string): Promise<any>;
  getMany(keys: string[]): Promise<any[]>;
  /** The time to live is in milliseconds. */
  set(key: string, value: any, ttl?: number): Promise<boolean>;
  /** Resolves to whether each entry was stored. */
  setMany(entries: { key: string; value: any; ttl?: number }[]): Promise<any>;
  delete(key: string): Promise<boolean>;
  /**
   * Deletes the keys of the namespace, or without one those that do not contain "::". Fails if
   * instances of Keyv 5 with different namespaces share the store.
   */
  clear(): Promise<void>;
  iterator(namespace?: string): AsyncGenerator<[string, any], void>;
  disconnect(): Promise<void>;
  on(event: string, listener: (...values: any[]) => void): this;
}
