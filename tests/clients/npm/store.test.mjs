// Checks what Keyv's suite leaves out. The nodes accept values of up to 64 KiB.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import https from "node:https";
import { createCache } from "cache-manager";
import { createCache as createCache8 } from "cache-manager8";
import Keyv from "keyv";
import Keyv6 from "keyv6";
import { Cache } from "kvserver-client";
import Store from "kvserver-client/keyv";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";

const cache = new Cache({ patience: 240 });
beforeEach(async () => void await cache.deletePrefix("keyv/"));

function open(options = {}, prefix = undefined) {
  const keyv = new Keyv(new Store({ patience: 240, prefix }), options);
  keyv.errors = [];
  keyv.on("error", (error) => keyv.errors.push(error.status));
  return keyv;
}

function isOpening(headers) {
  return headers["idempotency-key"]?.endsWith(":1");
}

function answer(response, status, body = "") {
  response.writeHead(status, { Connection: "close", "X-Raft-Node": "1" }).end(body);
}

// Starts three made-up nodes, which answer with `status`. Each request takes `step` milliseconds
// on the client's clock, which otherwise stands still.
async function madeUpNodes() {
  const nodes = { urls: [], requests: [], status: 503, body: "", now: 0, step: 0 };
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nodes.now);
  onTestFinished(() => clock.mockRestore());
  for (const number of [1, 2, 3]) {
    const server = createServer(({ url, headers }, response) => {
      if (isOpening(headers)) return answer(response, 412);
      nodes.requests.push(`${number} ${url.split("timeout=")[1]}`);
      nodes.now += nodes.step;
      nodes.onRequest?.(url);
      answer(response, nodes.status, nodes.body);
    });
    await once(server.listen(0, "127.0.0.1").unref(), "listening");
    nodes.urls.push(`http://127.0.0.1:${server.address().port}`);
  }
  nodes.requestsOf = async (call) => {
    await expect(call).rejects.toMatchObject({ status: 503 });
    return nodes.requests.splice(0).sort();
  };
  return nodes;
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

test("a time to live may be digits, and other text is refused", async () => {
  const keyv = open();
  await createCache({ stores: [keyv], ttl: "3600000" }).set("a", 1);
  await keyv.setMany([{ key: "b", value: 1, ttl: "3600000" }]);
  for (const key of "ab") expect(await cache.ttl(`keyv/keyv:${key}`)).toBeLessThanOrEqual(3600);
  for (const ttl of ["1h", { ttl: 60 }, true]) expect(await keyv.set("c", 1, ttl)).toBe(false);
  for (const ttl of ["0", "", null, NaN]) {
    expect([await keyv.set("c", 1, ttl), await cache.ttl("keyv/keyv:c")]).toEqual([true, Infinity]);
  }
});

test("with evictable, a key without a time to live gets the longest", async () => {
  const store = new Store({ patience: 240, evictable: true });
  await Promise.all([store.set("a", "1"), store.setMany([{ key: "b", value: "1", ttl: 0 }])]);
  for (const key of "ab") expect(Math.round(await cache.ttl(`keyv/${key}`) / 31_536_000)).toBe(100);
});

// Returns a store with 300 keys, whose clear has been stopped in its first batch, and a function
// that lets the clear end. The store's requests pass a proxy, which refuses the key "refused".
async function clearing() {
  const keys = ["refused", ...Array.from({ length: 299 }, (_, at) => `${100 + at}`)];
  await new Store({ patience: 240 }).setMany(keys.map((key) => ({ key, value: "old" })));
  const { KV_CA: ca, KV_URLS: urls } = process.env;
  const proxy = createServer(async (request, response) => {
    const { method, url, headers } = request;
    if (url.includes("refused")) return response.writeHead(403).end();
    const isBatch = method === "POST" && !isOpening(headers);
    if (isBatch && proxy.emit("batch")) await once(proxy, "go on");
    const options = { method, headers, ca: readFileSync(ca) };
    request.pipe(https.request(`https://${urls.split(",")[0]}${url}`, options, (reply) => {
      reply.pipe(response.writeHead(reply.statusCode, reply.headers));
    }));
  });
  await once(proxy.listen(0, "127.0.0.1").unref(), "listening");
  const address = `http://127.0.0.1:${proxy.address().port}`;
  const store = new Store(address, { patience: 240, timeout: 240 });
  const cleared = store.clear();
  await once(proxy, "batch");
  return [store, () => proxy.emit("go on") && cleared];
}

test("a write during clear waits only for the batch with its key, and is spared", async () => {
  const [store, finish] = await clearing();
  const inBatch = store.set("100", "new");
  await Promise.all([store.set("398", "new"), store.set("absent", "new")]);
  await expect(store.set("refused", "new")).rejects.toMatchObject({ status: 403 });
  await store.set("396", "new");
  expect([await store.delete("396"), await store.delete("397")]).toEqual([true, false]);
  await Promise.all([finish(), inBatch]);
  expect((await cache.list("keyv/")).map(({ key, value }) => `${key} ${value}`))
    .toEqual(["keyv/100 new", "keyv/398 new", "keyv/absent new"]);
});

test("random calls that are not awaited act as if they ran one after another", async () => {
  const [store, model, results, expected] = [new Store({ patience: 240 }), new Map(), [], []];
  let seed = 1;
  const random = (count) => (seed = seed * 48_271 % 2_147_483_647) % count;
  for (let step = 0; step < 600; ++step) {
    const [key, other, value, kind] = [`${random(6)}`, `${random(6)}`, `${step}`, random(12)];
    if (kind < 4) {
      results.push(store.set(key, value));
      expected.push(Boolean(model.set(key, value)));
    } else if (kind < 6) {
      results.push(store.setMany([{ key, value }, { key: other, value }]));
      expected.push(model.set(key, value).set(other, value) && [true, true]);
    } else if (kind < 9) {
      results.push(store.delete(key));
      expected.push(model.delete(key));
    } else if (kind < 10) {
      results.push(store.clear());
      expected.push(model.clear());
    } else {
      await results.at(-1 - random(4));
    }
    if (step % 15 < 14) continue;
    expect(await Promise.all(results.splice(0))).toEqual(expected.splice(0));
    expect(await store.getMany([..."012345"])).toEqual([..."012345"].map((k) => model.get(k)));
  }
});

test("cache-manager's del wins over a set that it has not awaited", async () => {
  const keyv = open();
  const manager = createCache({ stores: [keyv], nonBlocking: true });
  const writes = [vi.spyOn(keyv, "set"), vi.spyOn(keyv, "delete")];
  await manager.set("page", "v".repeat(60_000));
  await manager.del("page");
  await Promise.all(writes.map(({ mock }) => mock.results[0].value));
  expect(await keyv.has("page")).toBe(false);
});

test("after a call has used up its patience, further calls try each node once", async () => {
  const nodes = await madeUpNodes();
  const [store, plain] = [new Store(nodes.urls), new Cache(nodes.urls)];
  const isPatient = async (client) => (await nodes.requestsOf(client.get("a"))).length > 3;
  store.on("error", () => {});
  nodes.step = 2000;
  expect([await isPatient(plain), await isPatient(plain), await isPatient(store)])
    .toEqual([true, true, true]);
  nodes.step = 0;
  // Once a minute the nodes get the full timeout, which a slow cluster needs.
  for (const timeout of [...Array(6).fill("800ms"), "2s", "800ms"]) {
    nodes.now += 9000;
    expect(await nodes.requestsOf(store.get("a"))).toEqual([1, 2, 3].map((n) => `${n} ${timeout}`));
  }
  nodes.step = 2000;
  nodes.now += 10_001;
  expect(await isPatient(store)).toBe(true);
  nodes.status = 404;
  expect(await store.get("a")).toBe(undefined);
  nodes.status = 503;
  nodes.requests.length = 0;
  expect(await isPatient(store)).toBe(true);
});

// Returns a store whose probe has just failed, after `step` milliseconds for each node.
async function pausedStore(nodes, step) {
  const store = new Store(nodes.urls).on("error", () => {});
  nodes.step = 2000;
  await nodes.requestsOf(store.get("a"));
  nodes.step = step;
  expect(await nodes.requestsOf(store.get("a"))).toHaveLength(3);
  return store;
}

test("the pause is five probes long, and at most half the patience", async () => {
  const nodes = await madeUpNodes();
  for (const [step, pause] of [[100, 1500], [1000, 5000]]) {
    const store = await pausedStore(nodes, step);
    nodes.now += pause - 1;
    await expect(store.set("a", "1")).rejects.toMatchObject({ status: 0, applied: "no" });
    expect(nodes.requests).toEqual([]);
    nodes.now += 1;
    const calls = await Promise.allSettled([..."abc"].map((key) => store.set(key, "1")));
    expect(calls.map(({ reason }) => reason.applied)).toEqual(["unknown", "no", "no"]);
    expect(nodes.requests.splice(0)).toHaveLength(3);
  }
});

test("an aborted probe ends", async () => {
  const nodes = await madeUpNodes();
  const store = await pausedStore(nodes, 0);
  const controller = new AbortController();
  nodes.onRequest = () => controller.abort();
  await expect(store.cache.get("a", { signal: controller.signal })).rejects.toThrow("aborted");
  nodes.status = 404;
  expect(await store.get("a")).toBe(undefined);
});

test("a write that the breaker ends may have been applied", async () => {
  const nodes = await madeUpNodes();
  const store = new Store(nodes.urls);
  nodes.status = 200;  // Three names are open before the outage.
  await Promise.all([..."abc"].map((key) => store.set(key, "1")));
  nodes.status = 503;
  const calls = [];
  for (const [now, key] of [[0, "a"], [9000, "b"], [9000, "c"]]) {
    nodes.now = now;
    calls.push(store.set(key, "1").catch(({ applied }) => applied));
    await new Promise((resolve) => {
      nodes.onRequest = (url) => url.includes(`${key}?`) && resolve();
    });
  }
  [nodes.now, nodes.step] = [10_000, 100];  // The first call gives up, and one other call probes.
  expect(await Promise.all(calls)).toEqual(["unknown", "unknown", "unknown"]);
  expect(nodes.now).toBeLessThan(19_000);
});

test("clear is sent during the pause, and ends the outage", async () => {
  const nodes = await madeUpNodes();
  const store = await pausedStore(nodes, 1000);
  [nodes.status, nodes.body] = [200, '{"items":[]}'];
  await store.clear();
  expect([await store.get("a"), nodes.requests.length]).toEqual([nodes.body, 2]);
});

test("a failure among answered calls is no outage", async () => {
  const nodes = await madeUpNodes();
  const store = new Store(nodes.urls).on("error", () => {});
  nodes.onRequest = (url) => { nodes.status = url.includes("answered") ? 404 : 503; };
  const failing = store.set("a", "1");
  await store.get("answered");
  nodes.step = 2000;
  await nodes.requestsOf(failing);
  expect((await nodes.requestsOf(store.get("a"))).length).toBeGreaterThan(3);
});

test("in an outage, the writes of one key do not wait for each other without end", async () => {
  const nodes = await madeUpNodes();
  const store = new Store(nodes.urls);
  nodes.step = 2000;
  const calls = await Promise.allSettled(Array.from({ length: 50 }, () => store.delete("a")));
  expect(calls.map(({ reason }) => reason.applied)).toEqual(
    ["unknown", ...Array(48).fill("no"), "unknown"]);  // The last one has replaced the others.
});

test("the error of a full cache names the option evictable", async () => {
  const nodes = await madeUpNodes();
  const store = new Store(nodes.urls);
  nodes.body = '{"code":"memory_full","detail":"full","applied":"no"}';
  nodes.onRequest = () => { nodes.status = nodes.requests.length === 1 ? 507 : 204; };
  await expect(store.set("a", "1")).rejects.toThrow("option evictable");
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
  const full = createServer(({ method, headers }, response) => {
    if (isOpening(headers)) return answer(response, 412);
    methods.push(method);
    answer(response, method === "PUT" ? 507 : 204);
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

test("on a store with several namespaces, clear fails", async () => {
  const store = new Store({ patience: 240 });
  const [pages, sessions] = ["pages", "sessions"].map((namespace) => (
    new Keyv({ store, namespace })));
  await Promise.all([pages.set("a", 1), sessions.set("ann", 2)]);
  const errors = [];
  pages.on("error", ({ message }) => errors.push(message));
  await pages.clear();
  expect(errors).toEqual([expect.stringMatching(/"pages", "sessions".*its own Store/)]);
  expect([await pages.get("a"), await sessions.get("ann")]).toEqual([1, 2]);
});

test("clear works after a change of the namespace, and for two Keyvs of one", async () => {
  const [renamed, twin] = [open(), open()];
  renamed.namespace = "renamed";
  new Keyv(twin.store);
  for (const keyv of [renamed, twin]) {
    await keyv.set("a", 1);
    await keyv.clear();
    expect([await keyv.get("a"), keyv.errors]).toEqual([undefined, []]);
  }
});

test("with Keyv 6, clear and the iterator stay within the namespace", async () => {
  for (const shared of [null, new Store({ patience: 240, prefix: "keyv/a::b/" })]) {
    const all = [undefined, "pages", "pages2", "sessions"].map((namespace) => (
      new Keyv6(shared ?? new Store({ patience: 240 }), { namespace })));
    for (const [at, keyv] of all.entries()) await keyv.set("user:1", at);
    for (const [at, keyv] of all.entries()) {
      expect(await entriesOf(keyv)).toEqual([["user:1", at]]);
      await keyv.clear();
      expect(await Promise.all(all.map((each) => each.get("user:1"))))
        .toEqual(all.map((_, other) => other > at ? other : undefined));
    }
  }
});

test("a write of another namespace during a clear deletes nothing", async () => {
  const store = new Store({ patience: 240 });
  await store.set("sessions::ann", "1");
  const [, existed] = await Promise.all([store.clear(), store.delete("sessions::ann")]);
  expect(existed).toBe(true);
});

test("Keyv 6 works with cache-manager, many keys and a time to live", async () => {
  const keyv = new Keyv6(new Store({ patience: 240 }));
  const manager = createCache8({ stores: [keyv], ttl: 3_600_000 });
  for (const made of ["first", "second"]) {
    expect(await manager.wrap("page", () => made)).toBe("first");
  }
  expect(await cache.ttl("keyv/page")).toBeLessThanOrEqual(3600);
  expect(await keyv.setMany([{ key: "a", value: 1 }, { key: "b", value: 2 }]))
    .toEqual([true, true]);
  expect(await keyv.deleteMany(["a", "absent"])).toEqual([true, false]);
  expect(await keyv.getMany(["a", "b"])).toEqual([undefined, 2]);
});

test("a failed read is a miss and an error event", async () => {
  const keyv = open({}, "forbidden/");
  expect([await keyv.get("a"), keyv.errors]).toEqual([undefined, [403]]);
});

test("unusable settings are refused at once", () => {
  for (const options of [{ prefix: "" }, { prefix: 5 }, { url: "host:1" }, { evictable: "no" }]) {
    expect(() => new Store("host:1", options)).toThrow(TypeError);
  }
  expect(new Store(["a:1", "b:2"]).cache.nodes).toEqual(new Store("a:1,b:2").cache.nodes);
});
