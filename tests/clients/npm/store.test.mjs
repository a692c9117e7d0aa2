// Checks what Keyv's suite leaves out. The nodes accept values of up to 64 KiB.
import { once } from "node:events";
import { createServer } from "node:http";
import Keyv from "keyv";
import { Cache } from "kvserver-client";
import Store from "kvserver-client/keyv";
import { beforeEach, expect, test } from "vitest";

const cache = new Cache({ patience: 240 });
beforeEach(async () => void await cache.deletePrefix("keyv/"));

function open(options = {}, prefix = undefined) {
  const keyv = new Keyv(new Store({ patience: 240, prefix }), options);
  keyv.errors = [];
  keyv.on("error", (error) => keyv.errors.push(error.status));
  return keyv;
}

async function entriesOf(keyv) {
  const entries = [];
  for await (const entry of keyv.iterator()) entries.push(entry);
  return entries.sort();
}

test("every time to live reaches the server in a form that it accepts", async () => {
  const keyv = open();
  const century = 3_153_600_000;
  for (const [ttl, most] of [[3_600_000.5, 3601], [1e15, century], [Infinity, century]]) {
    expect(await keyv.set("a", 1, ttl)).toBe(true);
    const left = await cache.ttl("keyv/keyv:a");
    expect(left > most - 600 && left <= most).toBe(true);
  }
  await keyv.set("a", 1, 0);
  expect(await cache.ttl("keyv/keyv:a")).toBe(Infinity);
  await keyv.set("a", 1, -1);
  expect(await cache.ttl("keyv/keyv:a")).toBe(null);
  expect(await keyv.set("a", 1, 1e-7)).toBe(true);
});

test("a value that is too large takes the old one with it", async () => {
  const keyv = open();
  const large = "v".repeat(70_000);
  await keyv.setMany([{ key: "a", value: "old" }, { key: "b", value: "old" }]);
  expect(await keyv.set("a", large)).toBe(false);
  expect(await keyv.setMany([{ key: "b", value: large }, { key: "c", value: "new" }]))
    .toEqual([false, true]);
  expect(await keyv.getMany(["a", "b", "c"])).toEqual([undefined, undefined, "new"]);
  expect(keyv.errors).toEqual([413, 413]);
});

test("a full cache takes the old value too", async () => {
  const methods = [];
  const full = createServer(({ method }, response) => {
    methods.push(method);
    response.writeHead(method === "PUT" ? 507 : 204, { Connection: "close" }).end();
  });
  await once(full.listen(0, "127.0.0.1").unref(), "listening");
  const store = new Store(`http://127.0.0.1:${full.address().port}`, { timeout: 240 });
  await expect(store.set("a", "new")).rejects.toMatchObject({ status: 507 });
  expect(methods).toEqual(["PUT", "DELETE"]);
});

test("many keys may repeat, and exceed one batch", async () => {
  const keyv = open();
  const keys = Array.from({ length: 300 }, (_, at) => `${at}`);
  await keyv.setMany([{ key: "7", value: "first" }, ...keys.map((key) => ({ key, value: key }))]);
  expect(await keyv.getMany([...keys, "7"])).toEqual([...keys, "7"]);
  expect([await keyv.deleteMany(keys), await entriesOf(keyv), keyv.errors]).toEqual([true, [], []]);
});

test("keys may have any length", async () => {
  const keyv = open();
  const keys = [4085, 4086, 4087].map((length) => "k".repeat(length));
  keys.push(`${"€".repeat(9000)}\na`, `${"€".repeat(9000)}\nb`);
  for (const [at, key] of keys.entries()) await keyv.set(key, at);
  expect(await keyv.getMany(keys)).toEqual([0, 1, 2, 3, 4]);
  expect(await entriesOf(keyv)).toEqual(keys.map((key, at) => [key, at]).sort());
  expect([await keyv.delete(keys[3]), await keyv.get(keys[4])]).toEqual([true, 4]);
});

test("clear stays within its namespace, also if Keyv does not add that to the keys", async () => {
  const all = [open(), open({ namespace: "keyv2" }), open({ namespace: "a", useKeyPrefix: false }),
               open({ namespace: "b", useKeyPrefix: false }), open({ namespace: "" }, "keyv/own/")];
  await cache.set("keyv/other", "stays");
  for (const [at, keyv] of all.entries()) await keyv.set("key", at);
  expect(await entriesOf(all[2])).toEqual([["key", 2]]);
  for (const [at, keyv] of all.entries()) {
    expect(await keyv.get("key")).toBe(at);
    await keyv.clear();
    expect([await keyv.get("key"), keyv.errors]).toEqual([undefined, []]);
  }
  expect((await cache.list("keyv/")).map(({ key }) => key)).toEqual(["keyv/other"]);
});

test("a second Keyv on the same store does not move the keys of the first", async () => {
  const store = new Store({ patience: 240 });
  const first = new Keyv(store, { namespace: "first" });
  await first.set("key", 1);
  const second = new Keyv(store, { namespace: "second" });
  expect([await first.get("key"), await second.get("key")]).toEqual([1, undefined]);
});

test("a failed read is a miss and an error event", async () => {
  const keyv = open({}, "forbidden/");
  expect([await keyv.get("a"), keyv.errors]).toEqual([undefined, [403]]);
});

test("unusable settings are refused at once", () => {
  for (const options of [{ prefix: "" }, { prefix: 5 }, { url: "host:1" }]) {
    expect(() => new Store("host:1", options)).toThrow(TypeError);
  }
  expect(new Store(["a:1", "b:2"]).cache.nodes).toEqual(new Store("a:1,b:2").cache.nodes);
});
