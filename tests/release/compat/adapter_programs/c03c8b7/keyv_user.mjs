// keyv_user.mjs write|read: the samples of the store for Keyv of release c03c8b7. It calls the store
// as Keyv 5 does: it sets the namespace, puts that before each key, and passes values as text.
import assert from "node:assert/strict";
import Store from "kvserver-client/keyv";

const settings = { patience: 240, timeout: 30 };

function open(namespace, options) {
  return Object.assign(new Store({ ...settings, ...options }), { namespace });
}

// A store, and its keys. "keyv/keyv:" has 10 bytes, and a key of 4,096 bytes or more is cut.
const SAMPLES = [
  [open("keyv"), ["keyv:text", "keyv:grüße/世界 %+?#&/../", `keyv:${"k".repeat(4085)}`,
                  `keyv:${"k".repeat(4086)}`, `keyv:\n${"ü".repeat(2100)}`]],
  // With `useKeyPrefix: false`, Keyv leaves the namespace out.
  [open("bare"), ["text", "b".repeat(4096)]],
  [open(undefined, { prefix: "shop/" }), ["text"]],
];

for (const [store, keys] of SAMPLES) {
  const values = keys.map((key) => JSON.stringify({ value: `Köln\n${key.length}` }, null, 1));
  const entries = keys.map((key, at) => [key, values[at]]);
  if (process.argv[2] === "write") {
    const [first, ...others] = entries;
    await store.set(...first);
    await store.setMany(others.map(([key, value]) => ({ key, value })));
    continue;
  }
  for (const [key, value] of entries) assert.equal(await store.get(key), value);
  assert.deepEqual(await store.getMany([...keys, "absent"]), [...values, undefined]);
  const iterated = [];
  for await (const entry of store.iterator(store.namespace)) iterated.push(entry);
  assert.deepEqual(iterated.sort(), entries.sort());
  assert.equal(await store.delete(keys.at(-1)), true);
  await store.clear();
  assert.deepEqual(await store.getMany(keys), keys.map(() => undefined));
}
