// Uses all that the package kvserver-client of release 8814f5e added, with its types.
import { Cache, CacheError } from "kvserver-client";
import type {
  Bytes, Entry, Event, IncrOptions, Key, Operation, Options, Response, Result, Settings, Ttl, Value,
  WriteOptions,
} from "kvserver-client";

const { KV_URLS: url, KV_CA: ca, KV_TOKEN: token } = (globalThis as any).process.env;

function same(found: unknown, wanted: unknown): void {
  if (String(found) !== String(wanted)) throw new Error(`${found} is not ${wanted}`);
}

async function failure(call: () => unknown): Promise<unknown> {
  try {
    await call();
  } catch (error) {
    return error;
  }
  throw new Error(`${call} has not failed`);
}

async function hasTtl(key: Key): Promise<boolean> {
  const response: Response = await cache.send("GET", key, {}, undefined, options);
  same(response.status, 200);
  return "x-kv-ttl" in response.headers;
}

const cache = new Cache({ patience: 240 });
const options: Options = { signal: new AbortController().signal };
const hour: Ttl = "1h";
const brief: WriteOptions = { ...options, ttl: hour };

// Values.
same([await cache.entry("js/a"), await cache.touch("js/a", 60)], [null, false]);
const value: Value = new Uint8Array([49]);
const index: number | null = await cache.compareAndSwap("js/a", value, 0);
const entry: Entry<string> | null = await cache.entry("js/a", options);
same([entry?.key, entry?.value, entry?.index], ["js/a", "1", index]);
same(await cache.compareAndSwap("js/a", "2", 0, 60), null);
same((await cache.compareAndSwap("js/a", "2", index!, brief))! > index!, true);
same(await hasTtl("js/a"), true);
same([await cache.touch("js/a", { ...options, ttl: 0 }), await hasTtl("js/a")], [true, false]);
await cache.set(new Uint8Array([106, 115, 255]), "binary", brief);
const read: Bytes | null = await cache.get(new Uint8Array([106, 115, 255]).buffer, options);
same(read, "binary");
await cache.delete("js/a", options);
const step: IncrOptions = { by: 2n ** 60n, ...brief };
const sum: bigint = await cache.incr("js/big", { ...step, bigint: true });
same([typeof sum, sum], ["bigint", 2n ** 60n]);

// Batches, lists and watches.
const before = await cache.list("js/l/");
const operations: Operation[] = [
  { op: "put", key: "js/l/a", value: "a", ttl: 600, cas: 0 }, { op: "incr", key: "js/l/n", by: 2 },
  { op: "get", key: "js/absent" }, { op: "touch", key: "js/big", ttl: 60 },
  { op: "delete", key: "js/gone" },
];
const results: Result[] = await cache.batch(operations, options);
same(results.map((each) => each.outcome), "created,found,not_found,found,not_found");
same(results[1].value, "2");
const listed: Entry[] = await cache.list("js/l/", options);
same(listed.map((each) => [each.key, each.value, each.index === results[0].index]),
     "js/l/a,a,true,js/l/n,2,true");
same((await cache.list("js/l/", { keysOnly: true })).map((each) => each.key), "js/l/a,js/l/n");
for (const keysOnly of [false, true]) {
  const events = cache.watch("js/l/", { ...options, start: before.index + 1, keysOnly });
  const event = (await events.next()).value as Event;
  same([event.type, event.index, event.key, event.value],
       ["put", results[0].index, "js/l/a", keysOnly ? null : "a"]);
  await events.return();
}

// Errors.
const refused = await failure(() => cache.incr("js/l/a"));
if (!(refused instanceof CacheError)) throw refused;
same([refused.status, refused.code, refused.applied], [412, "precondition_failed", "no"]);
same(refused.detail, refused.problem.detail);
const stop = new AbortController();
stop.abort();
const aborted = await failure(() => cache.set("js/a", "", { signal: stop.signal })) as CacheError;
same([aborted.name, aborted.applied], ["AbortError", "no"]);
same(await failure(() => new Cache("ftp://host")) instanceof TypeError, true);
same(await failure(() => cache.set("js/a", {} as Value)) instanceof TypeError, true);

// Settings.
same([cache.patience, new Cache().patience, cache.nodes], [240, 10, url]);
const settings: Settings = { ca, cert: "client.pem", key: "client.key", token };
const named = new Cache([`https://${url}`], settings);
same(await named.incr("js/made"), 1);
named.close();
same(await named.incr("js/made"), 2);
const shop = new Cache(url, { tokenFile: "shop-token" });
same((await failure(() => shop.set("js/a")) as CacheError).status, 403);
// Clients of different releases share the lock.
const lock = async () => (await cache.get("shop/js.fill-lock"))!;
same(await shop.fill_once("shop/js", lock, brief), "1");
console.log("done");
