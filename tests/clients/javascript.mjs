// javascript.mjs HOST:PORT: what the JavaScript client owes to its language.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { Cache } from "../../kvserver/clients/cache.mjs";

const node = process.argv[2];
const cache = new Cache(node, { patience: 240 });

test("whatever has bytes or a text of its own is stored", async () => {
  const bytes = new Uint8Array([48, 49, 50, 51]);
  const values = ["12", 12, 12n, Buffer.from("12"), bytes.subarray(1, 3), bytes.slice(1, 3).buffer,
                  new DataView(bytes.buffer, 1, 2), new Uint16Array(bytes.slice(1, 3).buffer),
                  new Blob(["1", "2"]), { toString: () => "12" }];
  for (const [number, value] of values.entries()) {
    await cache.set(`js/set/${number}`, value);
    assert.equal(String(await cache.fill_once(`js/fill/${number}`, () => value)), "12");
    assert.equal(String(await cache.get(`js/set/${number}`)), "12");
    assert.equal(String(await cache.get(`js/fill/${number}`)), "12");
  }
  await cache.set(7, false);
  assert.equal(String(await cache.get("7")), "false");
});

test("other values and keys are refused", async () => {
  for (const value of [{ a: 1 }, [{ a: 1 }], [], null, new Map(), Object.create(null),
                       () => 1, Symbol("a"), "\ud83d"]) {
    await assert.rejects(cache.set("js/refused", value), TypeError);
    await assert.rejects(cache.fill_once("js/refused", () => value), TypeError);
    await assert.rejects(cache.set(value, "a"), TypeError);
    await assert.rejects(cache.fill_once(value, () => "a"), TypeError);
  }
  await assert.rejects(cache.fill_once("js/refused", () => undefined), TypeError);
  await assert.rejects(cache.set("js/refused", Promise.resolve("a")), TypeError);
  assert.equal(await cache.get("js/refused"), null);
  assert.equal(await cache.get("fill/js/refused"), null);
});

test("incr refuses options that it would ignore", async () => {
  for (const options of [5, "5", [5], { amount: 5 }]) {
    await assert.rejects(cache.incr("js/count", options), TypeError);
  }
  assert.equal(await cache.incr("js/count", { by: 5 }), 5);
});

test("concurrent writes are each counted once", async () => {
  const sums = await Promise.all(Array.from({ length: 100 }, () => cache.incr("js/concurrent")));
  assert.deepEqual(sums.sort((a, b) => a - b), Array.from({ length: 100 }, (_, at) => at + 1));
});

test("a name is kept while it is in use", async () => {
  const own = new Cache(node, { patience: 240 });
  while (!own.idleNames.length) await own.set("js/named");  // A retry ends a name.
  const [name] = own.idleNames;
  const soon = name.expires = performance.now() + 59_000;
  await own.set("js/named");
  assert.ok(name.expires > soon + 999);
});

test("an aborted write says whether it may have been applied", async (context) => {
  const controller = new AbortController();
  const silent = createServer((socket) => socket.on("data", () => controller.abort("enough")));
  await once(silent.listen(0, "127.0.0.1"), "listening");
  context.after(() => silent.close());
  const waiting = new Cache(`127.0.0.1:${silent.address().port}`, { patience: 240 });
  const { signal } = controller;
  await assert.rejects(waiting.set("js/aborted", "1", { signal }),
                       { name: "AbortError", cause: "enough", applied: "unknown" });
  await assert.rejects(cache.set("js/aborted", "1", { signal }),
                       { name: "AbortError", applied: "no" });
  assert.equal(await cache.get("js/aborted"), null);
  await assert.rejects(cache.get("js/aborted", signal), TypeError);
});

test("a watch after a list misses no change, and ends with its signal", async () => {
  await cache.set("js/watched/a", "1");
  const entries = await cache.list("js/watched/", { keysOnly: true });
  assert.deepEqual(entries, [{ key: "js/watched/a", value: Buffer.alloc(0), index: 0 }]);
  await cache.set("js/watched/b", "2");
  const controller = new AbortController();
  const watch = cache.watch("js/watched/", { start: entries.index + 1, signal: controller.signal });
  assert.equal((await watch.next()).value.key, "js/watched/b");
  const waiting = watch.next();
  setImmediate(() => controller.abort());
  await assert.rejects(waiting, { name: "AbortError", code: "ABORT_ERR" });
});

test("an aborted fill_once releases its lock", async () => {
  const controller = new AbortController();
  const compute = () => controller.abort() ?? "value";
  await assert.rejects(cache.fill_once("js/unfilled", compute, { signal: controller.signal }),
                       { name: "AbortError" });
  assert.equal(await cache.get("fill/js/unfilled"), null);
});
