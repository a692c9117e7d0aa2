// Uses all that the package kvserver-client of release 9ecf749 added, with its types.
import { Cache } from "kvserver-client";
import type { Settings } from "kvserver-client";

function same(found: unknown, wanted: unknown): void {
  if (String(found) !== String(wanted)) throw new Error(`${found} is not ${wanted}`);
}

const settings: Settings = { patience: 240, timeout: 30, batchWrites: true };
const cache = new Cache(settings);

// The writes of one batch get the same index.
await Promise.all([cache.set("js/a", "a", "1h"), cache.set("js/b", "b")]);
same((await cache.entry("js/a"))!.index, (await cache.entry("js/b"))!.index);
same(await cache.getMany(["js/a", "js/b"]), "a,b");
const [existed, otherExisted] =
  await Promise.all([cache.remove("js/a"), cache.remove("js/no"), cache.delete("js/b")]);
same([existed, otherExisted], [true, false]);
same((await cache.getMany(["js/a", "js/b"])).map(String), "null,null");
console.log("done");
