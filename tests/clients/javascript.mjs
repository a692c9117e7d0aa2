// javascript.mjs HOST:PORT: what the JavaScript client owes to its language.
import assert from "node:assert/strict";
import { getEventListeners, once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { Readable } from "node:stream";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Cache, countRequest, isAllowed } from "../../kvserver/clients/cache.mjs";
import Store from "../../kvserver/clients/keyv.mjs";
import { cache, node, proxy, times, until } from "./common.mjs";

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
  await own.set("js/named");
  const [name] = own.idleNames;
  const soon = name.expires = performance.now() + 59_000;
  await own.set("js/named");
  assert.ok(name.expires > soon + 999);
});

test("an aborted write says whether it may have been applied", async (context) => {
  const controller = new AbortController();
  const front = await proxy(context, () => new Promise(() => controller.abort("enough")));
  const { signal } = controller;
  await assert.rejects(front.cache.set("js/aborted", "1", { signal }),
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

test("the reads of one turn share a request", async (context) => {
  const values = times(100, (at) => at % 3 ? Buffer.from([at, at % 2 ? 255 : 65]) : null);
  values[1] = Buffer.alloc(0);
  await Promise.all(values.map((value, at) => value && cache.set(`js/shared/ &${at}`, value)));
  const front = await proxy(context);
  const read = await Promise.all(times(120, (at) => front.cache.get(`js/shared/ &${at % 100}`)));
  assert.deepEqual(read, [...values, ...values.slice(0, 20)]);
  assert.equal(front.requests.length, 1);
});

test("one key's error or size fails no other read", async () => {
  const large = Buffer.alloc(900_000, "v");  // Five of them exceed the limit of one response.
  await Promise.all([cache.set("js/large", large), cache.set("js/small", "s")]);
  const keys = ["js/small", "", "k".repeat(5000), {}, ...times(5, () => "js/large"), "js/small"];
  const [first, empty, long, object, ...others] = await Promise.allSettled(
    keys.map((key) => cache.get(key)));
  assert.deepEqual([empty.reason.status, long.reason.status, object.reason.name],
                   [400, 414, "TypeError"]);
  assert.deepEqual([first, ...others].map(({ value }) => value.length),
                   [1, ...times(5, () => large.length), 1]);
});

test("an override of send sees each call", async () => {
  const seen = [];
  class Prefixed extends Cache {
    send(method, key, ...rest) {
      seen.push(`${method} ${key}`);
      return super.send(method, `js/prefixed/${key}`, ...rest);
    }
  }
  const own = new Prefixed(node, { patience: 240 });
  await cache.set("js/prefixed/a", "1");
  const expected = [Buffer.from("1"), null];
  assert.deepEqual(await Promise.all([own.get("a"), own.get("b")]), expected);
  assert.deepEqual(await own.getMany(["a", "b"]), expected);
  assert.deepEqual([await own.ttl("a"), await own.remove("a")], [Infinity, true]);
  assert.deepEqual(seen, ["GET a", "GET b", "GET a", "GET b", "GET a", "DELETE a"]);
});

test("fill_once stores through an override of set", async () => {
  class Tenant extends Cache {
    get(key, ...rest) {
      return super.get(`js/tenant/${key}`, ...rest);
    }

    set(key, ...rest) {
      return super.set(`js/tenant/${key}`, ...rest);
    }
  }
  const own = new Tenant(node, { patience: 240 });
  const overtaken = () => own.set("raced", "newer").then(() => "older");
  assert.equal(String(await own.fill_once("js/own", () => "private")), "private");
  assert.equal(String(await own.fill_once("raced", overtaken)), "newer");
  const deleted = () => cache.delete("js/tenant/gone").then(() => "older");
  assert.equal(String(await own.fill_once("gone", deleted)), "older");
  const stored = await cache.getMany(
    ["js/own", "js/tenant/js/own", "js/tenant/raced", "js/tenant/gone"]);
  assert.deepEqual(stored.map(String), ["null", "private", "newer", "null"]);
});

test("a fill that begins after a deletion gets the new value", async (context) => {
  const front = await proxy(context);
  let later;
  const first = await front.cache.fillOnce("js/outdated/page", async () => {
    await front.cache.deletePrefix("js/outdated/");
    later = front.cache.fillOnce("js/outdated/page", () => "new");
    while (!front.requests.some(({ url }) => url.includes("wait="))) await cache.get("js/outdated");
    return "old";
  });
  assert.deepEqual([first, await later].map(String), ["old", "new"]);
});

test("calls share a value that deletions keep from being stored", async () => {
  async function countComputations(own) {
    const fill = (at) => own.fillOnce("js/busy", () => own.delete("js/busy").then(() => `${at}`));
    const values = await Promise.all(times(20, fill));
    assert.equal(new Set(values).size, 20);  // Each caller has its own buffer.
    return new Set(values.map(String)).size;
  }
  assert.ok(await countComputations(cache) <= 10);
  // An override may depend on the caller.
  class Tenant extends Cache {
    get(...all) {
      return super.get(...all);
    }
  }
  assert.equal(await countComputations(new Tenant(node, { patience: 240 })), 20);
});

test("reads share no request while the values are large", async (context) => {
  await Promise.all([cache.set("js/page", Buffer.alloc(100_000, 255)), cache.set("js/word", "w")]);
  const front = await proxy(context);
  async function requestsFor(...turns) {
    const requests = [];
    for (const [count, key] of turns) {
      await Promise.all(times(count, () => front.cache.get(key)));
      requests.push(front.requests.splice(0).length);
    }
    return requests;
  }
  const [pages, words] = [[4, "js/page"], [4, "js/word"]];
  assert.deepEqual(await requestsFor([1, "js/page"], words, pages, pages), [1, 1, 1, 4]);
  assert.deepEqual(await requestsFor([1, "js/word"], pages, words, pages), [1, 4, 4, 4]);
  assert.deepEqual(await requestsFor([127, "js/word"], pages), [1, 4]);
  assert.equal((await requestsFor(...times(40, () => words))).at(-1), 1);
  await requestsFor(pages, [25, "js/page"]);
  assert.ok((await requestsFor([200, "js/word"])).at(0) < 10, "few large values split many reads");
});

test("a relative token file outlasts a chdir", async (context) => {
  const [front, folder] = [await proxy(context), process.cwd()];
  writeFileSync("js.token", "old");
  const own = new Cache(front.cache.nodes, { tokenFile: "js.token", patience: 240 });
  context.after(() => process.chdir(folder));
  process.chdir("/");
  writeFileSync(join(folder, "js.token"), "new");
  await own.get("js/absent");
  assert.equal(front.requests[0].headers.authorization, "Bearer new");
});

test("many long polls keep their connections", async (context) => {
  const held = [];
  const front = await proxy(context, (request, response) => new Promise((resolve) => {
    held.push(() => resolve(response.end()));
    if (held.length === 100) held.splice(0).forEach((answer) => answer());
  }));
  for (let round = 0; round < 2; ++round) {
    await Promise.all(times(100, () => front.cache.send("GET", "js/polled", { index: 1 })));
  }
  assert.equal(front.connections, 100);
});

test("new calls refuse what they would misread", async () => {
  for (const keys of ["ab", Buffer.from("ab"), null, 5, [{}]]) {
    await assert.rejects(cache.getMany(keys), TypeError);
  }
  assert.deepEqual(await cache.getMany(new Set(["js/absent"])), [null]);
  await assert.rejects(cache.getMany(["a", "b"], { signal: AbortSignal.abort() }),
                       { name: "AbortError" });
  for (const prefix of ["", undefined]) await assert.rejects(cache.deletePrefix(prefix), TypeError);
  for (const timeout of [0, -1, "soon", Infinity]) {
    assert.throws(() => new Cache(node, { timeout }), TypeError);
  }
});

test("a prefix that is partly deleted is not reported as untouched", async (context) => {
  await Promise.all(times(130, (at) => cache.set(`js/partly/${at}`)));
  let batches = 0;
  const front = await proxy(context, ({ method }, response) => {
    if (method === "POST" && ++batches === 2) response.writeHead(403).end();
  });
  await assert.rejects(front.cache.deletePrefix("js/partly/"), { status: 403, applied: "unknown" });
  assert.equal(await cache.deletePrefix("js/partly/"), 2);
});

test("an abort tells the writes that were sent from those that waited", async (context) => {
  const controller = new AbortController();
  const { signal } = controller;
  let listeners;
  const front = await proxy(context, () => new Promise(() => {
    listeners = getEventListeners(signal, "abort").length;
    if (front.requests.length === 64) controller.abort();
  }));
  const calls = await Promise.allSettled(times(200, () => front.cache.incr("js/n", { signal })));
  assert.deepEqual(calls.map(({ reason }) => `${reason.name} ${reason.applied}`),
                   times(200, (at) => at < 64 ? "AbortError unknown" : "AbortError no"));
  assert.deepEqual([front.connections, listeners], [64, 1]);
});

test("deleting absent keys takes no new names", async (context) => {
  const front = await proxy(context);
  for (let count = 0; count < 3; ++count) assert.equal(await front.cache.remove("js/none"), false);
  const names = front.requests.map(({ headers }) => headers["idempotency-key"].split(":")[0]);
  assert.equal(new Set(names).size, 1);
});

test("concurrent fills of one key wait on one connection", async (context) => {
  let polled;
  const isPolled = new Promise((resolve) => polled = resolve);
  const front = await proxy(context, ({ url }) => url.includes("wait=") && polled());
  let computed = 0;
  const compute = () => isPolled.then(() => ++computed);
  const values = await Promise.all(times(100, () => front.cache.fillOnce("js/herd", compute)));
  assert.deepEqual(values.map(String), times(100, () => "1"));
  assert.ok(front.connections <= 4, `${front.connections} connections`);
});

test("one caller's abort does not end another's fill", async () => {
  await cache.set("fill/js/followed", "1");
  const controller = new AbortController();
  class Aborting extends Cache {
    send(method, key, parameters, ...rest) {
      if (parameters.wait) controller.abort();
      return super.send(method, key, parameters, ...rest);
    }
  }
  const own = new Aborting(node, { patience: 240 });
  const first = own.fillOnce("js/followed", assert.fail, { signal: controller.signal });
  const second = own.fillOnce("js/followed", () => "second");
  await assert.rejects(first, { name: "AbortError" });
  await cache.delete("fill/js/followed");
  assert.equal(String(await second), "second");
});

// Starts a server that never answers the key "slow", and answers "burst" once 8 calls wait.
// Leaves `own` with 8 idle connections to it.
async function pooled(context, own) {
  const waiting = [];
  const front = await proxy(context, (request, response) => {
    if (request.url.includes("slow")) return new Promise(() => {});
    waiting.push(response);
    if (request.url.includes("one") || waiting.length === 8) {
      for (const each of waiting.splice(0)) each.writeHead(204).end();
    }
    return once(response, "finish");
  });
  front.burst = () => {
    own.nodes = [...front.cache.nodes];
    return Promise.all(times(8, (at) => own.send("PUT", `burst/${at}`, { timeout: 240 })));
  };
  await front.burst();
  return front;
}

test("a silent node leaves the connections to other nodes alone", async (context) => {
  const own = new Cache({ patience: 0, timeout: 0.5 });
  const [other, silent] = [await pooled(context, own), await pooled(context, own)];
  await assert.rejects(own.get("slow"), /timed out/);
  await other.burst();
  await silent.burst();
  assert.deepEqual([other.connections, silent.connections], [8, 16]);
});

test("a slow request among healthy ones closes only its own connection", async (context) => {
  // The clock stands still, so that a pause of a busy machine does not look like a silent node.
  performance.now = () => 0;
  context.after(() => delete performance.now);
  const own = new Cache({ patience: 0, timeout: 0.5 });
  const front = await pooled(context, own);
  let isOver = false;
  const slow = assert.rejects(own.get("slow"), /timed out/).finally(() => isOver = true);
  while (!isOver) {
    await own.send("PUT", "one", { timeout: 240 });
    await sleep(20);
  }
  await slow;
  await front.burst();
  assert.equal(front.connections, 9);
});

test("an abort closes only the call's own connection", async (context) => {
  const own = new Cache({ patience: 0, timeout: 240 });
  const [front, stop] = [await pooled(context, own), new AbortController()];
  const slow = own.get("slow", { signal: stop.signal });
  while (front.requests.length === 8) await sleep(20);
  stop.abort();
  await assert.rejects(slow, { name: "AbortError" });
  await front.burst();
  assert.equal(front.connections, 9);
});

test("a blocked event loop does not make a node seem silent", async () => {
  const own = new Cache(node, { patience: 0, timeout: 2 });
  const server = createServer((socket) => socket.on("data", () => {
    socket.end("HTTP/1.1 200 OK\r\nX-Raft-Node: 1\r\nContent-Length: 2\r\n\r\nok");
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3100);
    server.close();
  }));
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  own.nodes = [`127.0.0.1:${server.address().port}`];
  assert.equal(String(await own.get("key")), "ok");
});

test("a retry loop that the circuit breaker fails lets the probe run", async (context) => {
  const front = await proxy(context, (request, response) => {
    response.writeHead(front.requests.length > 1 ? 204 : 503).end();
  });
  const store = new Store(front.cache.nodes, { patience: 0, timeout: 240 });
  await assert.rejects(store.set("a", ""), { status: 503 });
  store.cache.patience = 240;
  await Promise.all(["a", "b"].map(async (key) => {
    let failuresInTurn = 0;
    while (!await store.set(key, "").catch(() => false)) {
      assert.ok(++failuresInTurn < 100, "the event loop is blocked");
      setImmediate(() => failuresInTurn = 0);
    }
  }));
});

test("surplus arguments are refused, except those of Array's map", async () => {
  await cache.set("js/surplus", "old");
  const key = "js/surplus";
  for (const [name, ...given] of [
    ["get", key, "b"], ["get", key, 5], ["delete", key, "b"], ["remove", key, "b"],
    ["delete", key, undefined, "b"], ["set", key, "new", 60, "NX"], ["entry", key, "b"],
    ["set", key, "new", 60, { signal: AbortSignal.abort() }], ["ttl", key, {}, "b"],
    ["compareAndSwap", key, "new", 0, 60, "b"], ["incr", key, {}, 5], ["touch", key, 60, "GT"],
    ["getMany", [key], {}, "b"], ["list", key, {}, "b"], ["deletePrefix", key, "b"],
    ["batch", [{ op: "delete", key }], {}, "b"], ["fillOnce", key, () => "", 60, "b"],
    ["send", "DELETE", key, {}, undefined, { cas: 1 }], ["send", "DELETE", key, "cas=1"],
  ]) {
    await assert.rejects(cache[name](...given), TypeError, name);
  }
  await assert.rejects(cache.watch(key, {}, "b").next(), TypeError);
  assert.deepEqual(await Promise.all([key].map(cache.get.bind(cache))), [Buffer.from("old")]);
  assert.deepEqual(await Promise.all([key].map(cache.remove.bind(cache))), [true]);
});

test("a ttl of zero is refused, and Infinity is permanent", async () => {
  const key = "js/zero";
  const calls = [(ttl) => cache.set(key, "1", ttl), (ttl) => cache.touch(key, { ttl }),
                 (ttl) => cache.incr(key, { ttl }), (ttl) => cache.compareAndSwap(key, 1, 0, ttl),
                 (ttl) => cache.fillOnce(key, () => 1, ttl),
                 (ttl) => cache.batch([{ op: "put", key, value: "1", ttl }])];
  for (const call of calls) {
    for (const ttl of [0, -0, 0n, "0", "0s", "0.0 ms", "0h0m", -1, "-1", NaN]) {
      await assert.rejects(call(ttl), { name: "TypeError", message: /Infinity/ });
    }
    assert.equal(await cache.get(key), null);
    if (call === calls[1]) await cache.set(key, "1", 3600);
    await call(Infinity);
    assert.equal(await cache.ttl(key), Infinity);
    await cache.delete(key);
  }
});

test("incr returns no inexact number", async () => {
  await cache.set("js/huge", Number.MAX_SAFE_INTEGER - 1);
  assert.equal(await cache.incr("js/huge"), Number.MAX_SAFE_INTEGER);
  await assert.rejects(cache.incr("js/huge", { by: 2 }),
                       { applied: "yes", message: /9007199254740993.*bigint/ });
  assert.equal(await cache.incr("js/huge", { bigint: true }), 9007199254740994n);
});

test("a pin is set, kept and shown", async () => {
  const shown = async (key) => [(await cache.entry(key)).pin, (await cache.list(key))[0].pin];
  const pinned = { ttl: 3600, pin: true };
  for (const [at, write] of [
    (key) => cache.set(key, "1", pinned), (key) => cache.incr(key, pinned),
    (key) => cache.compareAndSwap(key, "1", 0, pinned),
    (key) => cache.set(key, "1").then(() => cache.touch(key, pinned)),
    (key) => cache.batch([{ op: "put", key, value: "1", ...pinned }]),
  ].entries()) {
    const key = `js/pin/${at}`;
    await write(key);
    await cache.set(key, "2", "keep");
    assert.deepEqual([...await shown(key), await cache.ttl(key) <= 3600], [true, true, true]);
    await cache.set(key, "3", 3600);
    assert.deepEqual(await shown(key), [undefined, undefined]);
  }
  await assert.rejects(cache.set("js/pin/absent", "1", "keep"), { status: 412, applied: "no" });
  assert.equal(await cache.touch("js/pin/absent", "keep"), false);
  await assert.rejects(cache.fillOnce("js/pin/absent", () => "", "keep"), TypeError);
  await assert.rejects(cache.set("js/pin/absent", "1", { pin: "false" }), TypeError);
});

test("isAllowed counts each user's requests", async () => {
  const ask = (user) => isAllowed(cache, user, { limit: 2, seconds: 3600, prefix: "js/" });
  assert.deepEqual([await ask(1), await ask(1), await ask(1), await ask("1b")],
                   [true, true, false, true]);
  assert.equal((await cache.entry("js/rate/1/3600s/2")).pin, true);
  await assert.rejects(ask(undefined), TypeError);
  await assert.rejects(isAllowed(cache, "ann", 5), TypeError);
  for (const seconds of [0, -1, "-1s", null, NaN, Infinity, "keep"]) {
    await assert.rejects(isAllowed(cache, "ann", { seconds }), TypeError);
  }
});

test("each rate limit counts for itself, and says what is left", async (context) => {
  const [front, prefix] = [await proxy(context), "js/"];
  const ask = (limit, seconds) => countRequest(front.cache, "two", { limit, seconds, prefix });
  for (const [limit, seconds, ...expected] of [
    [2, 3600, true, 1], [2, 7200, true, 1], [3, 3600, true, 2], [2.5, "1h", true, 0],
    [2, 3600, false, 0], [Infinity, 3600.1, true, Infinity], [0, 3600, false, 0],
  ]) {
    const { isAllowed: allowed, remaining, resetAfter } = await ask(limit, seconds);
    assert.deepEqual([allowed, remaining, front.requests.splice(0).length], [...expected, 1]);
    assert.ok(resetAfter > 3000 && resetAfter <= (seconds === "1h" ? 3600 : seconds));
  }
  assert.equal(String(await cache.get("js/rate/two/3600100ms/inf")), "1");
});

test("a counter that another client has set ends with the window", async () => {
  for (const ttl of [Infinity, 86_400]) {
    await cache.set("js/rate/reset/3600s/2", 5, ttl);
    assert.deepEqual(await countRequest(cache, "reset", { limit: 2, seconds: 3600, prefix: "js/" }),
                     { isAllowed: false, remaining: 0, resetAfter: 3600 });
    assert.ok(await cache.ttl("js/rate/reset/3600s/2") <= 3600);
  }
});

test("closing the client ends the wait for another's computation", async (context) => {
  await cache.set("fill/js/closed", "1");
  const front = await proxy(context, ({ url }) => url.includes("wait=") && front.cache.close());
  await Promise.all(times(3, () => assert.rejects(front.cache.fillOnce("js/closed", assert.fail),
                                                  { status: 0, message: /was closed/ })));
  assert.ok(front.requests.every(({ headers }) => !headers.prefer));
  await cache.delete("fill/js/closed");
  assert.equal(String(await front.cache.fillOnce("js/closed", () => "later")), "later");
});

test("a watch that waits ends with its consumer or its client", async (context) => {
  let open = 0;
  const front = await proxy(context, (request, response) => {
    open += 1;
    response.on("close", () => open -= 1);
  });
  const failure = new Error("enough");
  for (const end of [(events) => events.return(), () => front.cache.close(),
                     (events) => assert.rejects(events.throw(failure), failure),
                     (events) => Readable.from(events).destroy()]) {
    const events = front.cache.watch("js/quiet/");
    const waiting = events.next();
    await until(() => open);
    await end(events);
    assert.deepEqual(await waiting, { done: true, value: undefined });
    await until(() => !open);
  }
  await front.cache.watch("js/quiet/").return();
  assert.equal(front.requests.length, 4);
});

test("an abort ends the wait for a fill lock, and a late lock is released", async (context) => {
  const stop = new AbortController();
  let pass;
  const front = await proxy(context, ({ method }) => method === "PUT" && new Promise((resolve) => {
    pass = resolve;
    stop.abort();
  }), { patience: 0 });
  await assert.rejects(front.cache.fillOnce("js/left", assert.fail, { signal: stop.signal }),
                       { name: "AbortError" });
  const events = cache.watch("fill/js/left", { start: (await cache.list("js/left")).index + 1 });
  pass();
  assert.deepEqual([(await events.next()).value.type, (await events.next()).value.type],
                   ["put", "delete"]);
  await events.return();
});
