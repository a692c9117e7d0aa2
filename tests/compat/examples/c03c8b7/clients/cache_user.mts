// Uses all that the package kvserver-client of release c03c8b7 added, with its types.
import { Cache } from "kvserver-client";
import type { Bytes, Options, Settings } from "kvserver-client";
import Store from "kvserver-client/keyv";
import required from "./required.cjs";

function same(found: unknown, wanted: unknown): void {
  if (String(found) !== String(wanted)) throw new Error(`${found} is not ${wanted}`);
}

const settings: Settings = { patience: 240, timeout: 30 };
const cache = new Cache(settings);
const options: Options = { signal: new AbortController().signal };

await cache.set("js/v/a", "a", "1h");
await cache.set("js/v/b", "b");
const values: (Bytes | null)[] = await cache.getMany(new Set(["js/v/b", "js/no", "js/v/a"]), options);
same(values.map(String), "b,null,a");
const left: number | null = await cache.ttl("js/v/a", options);
same(left! > 0 && left! <= 3600, true);
same([await cache.ttl("js/v/b"), await cache.ttl("js/no") === null], [Infinity, true]);
const existed: boolean = await cache.remove("js/v/a", options);
same([existed, await cache.remove("js/v/a")], [true, false]);
const deleted: number = await cache.deletePrefix("js/v/", options);
same([deleted, await cache.get("js/v/b") === null], [1, true]);

async function computeTooLate(): Promise<string> {
  await cache.set("js/filled", "newer");
  return "older";
}
same(await cache.fillOnce("js/filled", computeTooLate, { ...options, ttl: 600 }), "newer");

// The calls of the store that have types. keyv_user.mjs checks what it stores.
const store = new Store(cache.nodes.join(","), { ...settings, prefix: "js/store/" });
const own: Cache = store.cache;
store.namespace = "n";
same([store.on("error", () => {}) === store, store.opts.url], [true, own.nodes]);
same(typeof store.opts.dialect, "string");
same(await store.set("n:a", "a", 600_000), true);
same(await own.ttl("js/store/n:a") as number <= 600, true);
same(await store.setMany([{ key: "n:b", value: "b", ttl: 600_000 }]), [true]);
same([await store.get("n:a"), await store.getMany(["n:b"])], "a,b");
same([await store.delete("n:a"), await store.delete("n:a")], [true, false]);
same((await store.iterator("n").next()).value, "n:b,b");
await store.clear();
same(await store.get("n:b"), undefined);
await store.disconnect();

same(await required(settings), "newer,newer,function,true");
console.log("done");
