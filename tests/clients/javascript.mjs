// javascript.mjs HOST:PORT: what the JavaScript client owes to its language.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Cache } from "../../kvserver/clients/cache.mjs";

const node = process.argv[2];
const cache = new Cache(node);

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
