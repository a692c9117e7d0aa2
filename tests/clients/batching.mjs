// batching.mjs HOST:PORT: what must hold with the option batchWrites. The node has little room.
import assert from "node:assert/strict";
import http from "node:http";
import { test } from "node:test";
import { Cache } from "../../kvserver/clients/cache.mjs";
import Store from "../../kvserver/clients/keyv.mjs";
import { cache, node, proxy, times } from "./common.mjs";

const settings = { patience: 240, timeout: 240, batchWrites: true };
const batching = new Cache(node, settings);

async function outcomes(calls) {
  return (await Promise.allSettled(calls)).map(
    ({ value, reason }) => reason ? `${reason.status} ${reason.applied}` : value ?? "ok");
}

function takeMethods(front) {
  return front.requests.splice(0).map(({ method }) => method).sort().join(" ");
}

test("writes share a request only with the option, and each has its result", async (context) => {
  for (const [batchWrites, methods] of [[undefined, "DELETE DELETE DELETE PUT"], [true, "POST"]]) {
    const front = await proxy(context, undefined, { batchWrites });
    const own = front.cache;
    for (const key of ["a", "b"]) await own.set(key);
    assert.equal(takeMethods(front), "PUT PUT");
    const calls = [own.remove("a"), own.remove("none"), own.delete("b"), own.set("c", methods)];
    assert.deepEqual(await Promise.all(calls), [true, false, undefined, undefined]);
    assert.equal(takeMethods(front), methods);
    assert.deepEqual(await cache.getMany(["a", "b", "c"]), [null, null, Buffer.from(methods)]);
  }
  assert.throws(() => new Cache(node, { batchWrites: "false" }), TypeError);
});

test("the writes of Keyv's store share a request", async (context) => {
  const front = await proxy(context);
  const store = new Store(front.cache.nodes, settings);
  await Promise.all(times(64, (at) => store.set(at, "v", 3_600_000)));
  assert.deepEqual(await Promise.all(times(65, (at) => store.delete(at))),
                   times(65, (at) => at < 64));
  assert.equal(takeMethods(front), "POST POST");
});

test("batches keep all bytes, and stay within the server's limits", async (context) => {
  const front = await proxy(context, undefined, settings);
  const keys = times(128, (at) => `bytes/${String.fromCharCode(at)}/../`);
  const values = times(128, (at) => Buffer.alloc(4 * at, 2 * at));
  await Promise.all(keys.map((key, at) => front.cache.set(key, values[at])));
  assert.deepEqual(await cache.getMany(keys), values);
  assert.ok(front.requests.splice(0).every(({ headers }) => headers["content-length"] <= 16_384));
  await Promise.all(times(130, (at) => front.cache.delete(`${at}`)));
  assert.equal(takeMethods(front), "POST POST");
  await Promise.all(times(6, (at) => front.cache.set(`repeated/${at % 2}`)));
  assert.equal(takeMethods(front), "POST POST");
});

test("a write has the same result in company as alone, and fails no other", async () => {
  const ttls = [undefined, 0, 7200.5, 7200n, "2h", "", "soon", -1, NaN, Infinity, null];
  const keys = ["", "k".repeat(5000), "Köln", Buffer.from([255]), 7];
  for (const [key, ttl] of [...ttls.map((each) => ["t", each]), ...keys.map((each) => [each])]) {
    const seen = [];
    for (const own of [cache, batching]) {
      await cache.delete(key).catch(() => {});
      const results = await outcomes([own.set("a"), own.set(key, "v", ttl), own.set("b")]);
      seen.push([...results, Math.round(await cache.ttl(key).catch(() => 0) / 600)]);
    }
    assert.deepEqual(seen[1], seen[0]);
  }
});

test("after a lost answer, no write is applied twice or called unapplied", async (context) => {
  for (const status of [undefined, 403, 404, 507]) {
    const front = await proxy(context, (request, response) => {
      if (front.requests.length === 1) return "lose";
      const body = status === 507 ? '{"code":"memory_full","applied":"unknown"}' : "";
      if (status && request.method === "POST") response.writeHead(status).end(body);
    }, settings);
    const keys = times(3, (at) => `lost/${status}/${at}`);
    assert.deepEqual(await outcomes(keys.map((key) => front.cache.set(key))),
                     times(3, () => status ? `${status} unknown` : "ok"));
    for (const key of keys) {
      assert.equal((await cache.send("GET", key)).headers["x-kv-version"], "1");
    }
  }
});

test("a proxy may refuse batches, but its own page is no result", async (context) => {
  for (const status of [403, 404, 405, 413, 200]) {
    const answer = ({ method }, response) => {
      response.removeHeader("X-Raft-Node");
      if (method === "POST") response.writeHead(status).end("<html>");
    };
    for (const refusesOpening of [false, true]) {
      const front = await proxy(context, answer, { ...settings, patience: 0 });
      if (refusesOpening) front.onOpening = answer;
      const failure = refusesOpening ? "0 no" : "0 unknown";
      assert.deepEqual(await outcomes([front.cache.set("a"), front.cache.set("b")]),
                       times(2, () => status === 200 ? failure : "ok"));
    }
  }
});

test("an outage fails a batch once, and later writes go alone", async (context) => {
  const refuse = (request, response) => response.writeHead(503).end('{"applied":"no"}');
  const front = await proxy(context, refuse, { ...settings, patience: 0 });
  for (const methods of ["POST", "PUT PUT"]) {
    assert.deepEqual(await outcomes([front.cache.set("a"), front.cache.set("b")]),
                     ["503 no", "503 no"]);
    assert.equal(takeMethods(front), methods);
  }
});

test("unawaited calls leave in the same order as without the option", async (context) => {
  const [{ request }, sent] = [http, []];
  http.request = (options) => {
    const isOpening = options.headers["Idempotency-Key"]?.endsWith(":1");
    if (!isOpening) sent.push(`${options.method} ${options.path}`);
    return request(options);
  };
  context.after(() => { http.request = request; });
  const calls = [["set", "1"], ["set", "2", 600], ["set", "3".repeat(5000), 700], ["delete"],
                 ["remove"], ["incr"], ["touch", 800], ["get"], ["ttl"]];
  const plain = new Cache(node, { ...settings, batchWrites: false });
  // A write that must open a name would leave late.
  await Promise.all([plain, batching].flatMap((own) => times(2, () => own.incr("names"))));
  sent.length = 0;
  for (const pair of calls.flatMap((first) => calls.map((second) => [first, second]))) {
    const orders = [];
    for (const own of [plain, batching]) {
      await Promise.allSettled(pair.map(([name, ...rest]) => own[name]("order", ...rest)));
      orders.push(sent.splice(0));
    }
    assert.ok(orders[0].length);
    assert.deepEqual(orders[1], orders[0]);
  }
});

test("a write of a refused batch does not undo a later write of its key", async () => {
  for (const [later, value] of [
    [() => batching.set("k", "2"), "2"],
    [() => Promise.all([batching.set("k", "3"), batching.set("b")]), "3"],
    [() => batching.delete(Buffer.from("k")), "null"],
    [() => batching.batch([{ op: "put", key: "k", value: "4" }]), "4"],
  ]) {
    const earlier = outcomes(["", "k", "a"].map((key) => batching.set(key, "1")));
    await new Promise(setImmediate);
    await later();
    assert.deepEqual(await earlier, ["400 no", "ok", "ok"]);
    assert.equal(String(await cache.get("k")), value);
  }
});

test("a signal and an override of send keep their effect", async (context) => {
  const front = await proxy(context, undefined, settings);
  const [own, signal] = [front.cache, AbortSignal.abort()];
  assert.deepEqual(await outcomes([own.set("a"), own.set("b", "", { signal })]), ["ok", "0 no"]);
  own.send = (...given) => Cache.prototype.send.apply(own, given);
  await Promise.all([own.set("a"), own.set("b")]);
  assert.equal(takeMethods(front), "PUT PUT PUT");
});

test("a full cache still overwrites and deletes", async () => {
  const set = (key, size) => batching.set(`full/${key}`, "v".repeat(size), Infinity);
  let count = 0;
  await set("old", 1000);
  for (const size of [100_000, 10_000, 1000]) {
    while (await set(++count, size).then(() => true, () => false));
  }
  const results = await outcomes([set("old", 1000), batching.delete("none"), set("new", 4000)]);
  await cache.deletePrefix("full/");
  assert.deepEqual(results, ["ok", "ok", "507 unknown"]);
});
