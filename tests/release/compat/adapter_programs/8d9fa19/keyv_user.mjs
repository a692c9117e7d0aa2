// keyv_user.mjs write|read: what release 8d9fa19 added to the store for Keyv.
import assert from "node:assert/strict";
import Store from "kvserver-client/keyv";

const YEAR = 365 * 86_400;
const store = new Store({ patience: 240, timeout: 30, evictable: true });
store.namespace = "keyv";
const SAMPLES = { "keyv:set": "a", "keyv:many": "b", "keyv:digits": "c", "keyv:ordered": "last" };

if (process.argv[2] === "write") {
  // The writes of one key take effect in the order of the calls.
  await Promise.all([store.set("keyv:cleared", "x"), store.clear(),
                     store.set("keyv:ordered", "first"), store.delete("keyv:ordered"),
                     store.setMany([{ key: "keyv:ordered", value: "last" }])]);
  await store.set("keyv:set", "a");
  await store.setMany([{ key: "keyv:many", value: "b" }]);
  await store.set("keyv:digits", "c", "3600000");
  assert.ok(await store.cache.ttl("keyv/keyv:set") > 99 * YEAR);
  assert.ok(await store.cache.ttl("keyv/keyv:many") > 99 * YEAR);
  assert.ok(await store.cache.ttl("keyv/keyv:digits") <= 3600);
}
assert.deepEqual(await store.getMany([...Object.keys(SAMPLES), "keyv:cleared"]),
                 [...Object.values(SAMPLES), undefined]);
