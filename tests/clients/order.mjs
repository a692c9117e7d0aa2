// order.mjs HOST:PORT [ROUNDS]: the JavaScript client's queue of writes.
import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import { test } from "node:test";
import Store from "../../kvserver/clients/keyv.mjs";
import { cache, proxy, times, until } from "./common.mjs";

const ROUNDS = Number(process.argv[3] ?? 48);
const STORE = { patience: 240, timeout: 240, prefix: "order/keyv/" };
const LARGE = Buffer.alloc(1_100_000);  // The node refuses it.

function generator(seed) {
  return (count) => (seed = seed * 48_271 % 2_147_483_647) % count;
}

async function outcomes(calls) {
  return (await Promise.allSettled(calls)).map(
    ({ value, reason }) => reason ? `${reason.status} ${reason.applied}` : value ?? "ok");
}

// Starts a proxy that passes on one request at a time, in a random order. `front.fault` may answer
// instead. It drops what the client has given up, since no client can order such a request.
async function shuffling(context, random, settings) {
  const [{ request }, sent, waiting] = [http, [], []];
  let isBusy = false;
  async function passOn() {
    for (isBusy = true; waiting.length; await new Promise(setImmediate)) {
      await waiting.splice(random(waiting.length), 1)[0]();
    }
    isBusy = false;
  }
  const front = await proxy(context, async (incoming, response) => {
    const { method, url, headers: { serial, ...headers } } = incoming;
    const body = Buffer.concat(await incoming.toArray());
    await new Promise((done) => {
      waiting.push(async () => {
        const fault = sent[serial].destroyed ? "down" : front.fault();
        if (fault === "refuse") response.writeHead(403).end();
        else if (fault === "down") response.writeHead(503).end('{"applied":"no"}');
        else if (fault === "doubt") response.writeHead(504).end();
        else {
          const options = { method, headers };
          const [answer] = await once(
            request(`http://${cache.nodes[0]}${url}`, options).end(body), "response");
          const text = Buffer.concat(await answer.toArray());
          if (fault === "lose") response.writeHead(502).end();
          else response.writeHead(answer.statusCode, answer.headers).end(text);
        }
        done();
      });
      if (!isBusy) passOn();
    });
  }, settings);
  http.request = (options, ...rest) => {
    if (!options.headers) return request(options, ...rest);
    options.headers.serial = sent.length;
    return sent[sent.length] = request(options);
  };
  context.after(() => { http.request = request; });
  front.idle = () => until(() => !isBusy);
  return front;
}

// A key's state is null or [value, ttl in hours]. A call has the `keys` that it may write, their
// next state in `apply`, and in `fits` whether its result is right for a key's state.
function randomCall(own, keys, key, random, signal) {
  const [value, hours] = [1000 * (1 + random(1000)), 1 + random(3)];
  const [given, ttl] = [random(4) ? key : Buffer.from(key), 3600 * hours];
  const [put, drop] = [() => [value, hours], () => null];
  const tellsPresence = (state, result) => result === Boolean(state);
  const thousands = (number) => Math.floor(number / 1000);  // Increments run in any order.
  const prefix = key.slice(0, random(3) ? -3 : -1);
  const [name, start, apply, fits = () => true, written = [key]] = [
    ...times(3, () => ["set", () => own.set(given, value, { ttl, signal }), put]),
    ["set", () => own.set(given, new Blob([value]), { ttl, pin: true, signal }), put],
    ["keep", () => own.set(given, value, { ttl: "keep", signal }).then(() => true, (error) => (
      error.status === 412 ? false : Promise.reject(error))),
     (state) => state && [value, state[1]], tellsPresence],
    ["create", () => own.compareAndSwap(given, value, 0, { ttl, signal }),
     (state) => state ?? put(), (state, index) => !index === Boolean(state)],
    ["delete", () => own.delete(given, { signal }), drop],
    ...times(2, () => ["remove", () => own.remove(given, { signal }), drop, tellsPresence]),
    ...times(3, () => ["touch", () => own.touch(given, { ttl, signal }),
                       (state) => state && [state[0], hours], tellsPresence]),
    ...times(3, () => ["incr", () => own.incr(given, { signal }),
                       (state) => state ? [state[0] + 1, state[1]] : [1, Infinity],
                       (state, sum) => thousands(sum) === thousands(state?.[0] ?? 0)]),
    ["batch", () => own.batch([{ op: "put", key, value, ttl }], { signal }), put,
     (state, [{ outcome }]) => outcome === (state ? "replaced" : "created")],
    ...times(2, () => [`deletePrefix ${prefix}`, () => own.deletePrefix(prefix, { signal }), drop,
                       undefined, keys.filter((each) => each.startsWith(prefix))]),
  ].at(random(18));
  return { name, keys: written, apply, fits, result: start() };
}

// Follows the calls in their order, with all states that their outcomes allow for each key.
async function checkRound(calls, model) {
  const settled = await Promise.allSettled(calls.map(({ result }) => result));
  const states = new Map([...model].map(([key, state]) => [key, [state]]));
  const prefixes = new Set(calls.map(({ name }) => name).filter((name) => name.includes(" ")));
  // If an increment fails to create a key, a later one may create it before a touch between them.
  const mayOvertake = new Set();
  const story = [JSON.stringify([...model])];
  for (const [at, { name, keys, apply, fits }] of calls.entries()) {
    const { value, reason } = settled[at];
    story.push(`${name} ${keys}: ${reason ? `${reason.message}` : JSON.stringify(value)}`);
    if (reason) assert.ok(["no", "unknown"].includes(reason.applied), reason);
    if (reason && name === "incr" && states.get(keys[0]).includes(null)) mayOvertake.add(keys[0]);
    if (reason?.applied === "no") continue;
    if (!reason && name.includes(" ") && prefixes.size === 1) {
      const count = (test) => keys.filter((key) => states.get(key)[test](Boolean)).length;
      assert.ok(value >= count("every") && value <= count("some"), story.join("\n"));
    }
    for (const key of keys) {
      const isFree = reason || (name === "touch" && mayOvertake.has(key));
      const possible = states.get(key).filter((state) => isFree || fits(state, value));
      assert.ok(possible.length, story.join("\n"));
      const next = [...possible.map(apply), ...reason ? possible : []];
      states.set(key, [...new Map(next.map((state) => [String(state), state])).values()]);
    }
  }
  return async () => {
    for (const [key, possible] of states) {
      const [value, ttl] = await Promise.all([cache.get(key), cache.ttl(key)]);
      const state = value && [Number(value), Math.round(ttl / 3600)];
      const shown = (each) => String(mayOvertake.has(key) ? each?.[0] : each);
      assert.ok(possible.map(shown).includes(shown(state)),
                `${story.join("\n")}\n${key}: ${state}`);
      model.set(key, state);
    }
  };
}

for (const batchWrites of [false, true]) {
  test(`each caller learns the truth, and the order holds (batchWrites: ${batchWrites})`,
       async (context) => {
    const random = generator(batchWrites ? 2 : 1);
    const front = await shuffling(context, random, { batchWrites, patience: 0 });
    const all = ["a/1", "a/2", "b/1"].map((key) => `order/${batchWrites}/${key}`);
    await cache.deletePrefix(`order/${batchWrites}/`);
    const model = new Map(all.map((key) => [key, null]));
    for (let round = 0; round < ROUNDS; ++round) {
      const faults = [[], ["refuse"], ["refuse", "down", "doubt", "lose"], ["down"]][round % 4];
      const [used, calls, stops] = [1 + random(3), [], []];
      front.fault = () => {
        if (!random(3)) stops.splice(random(stops.length + 1), 1)[0]?.abort();
        return faults[random(round % 8 === 7 ? 1 : 3 * faults.length + 1)];
      };
      for (let count = 0; count < 16; ++count) {
        const stop = round % 3 || random(3) ? null : new AbortController();
        if (stop) stops.push(stop);
        calls.push(randomCall(front.cache, all, all[random(used)], random, stop?.signal));
        calls.at(-1).result.catch(() => {});
        if (!random(6)) await calls[random(calls.length)].result.catch(() => {});
      }
      const checkKeys = await checkRound(calls, model);
      if (!faults.length && round % 3) await Promise.all(calls.map(({ result }) => result));
      // This write follows any deletion that an aborted call has left behind.
      await Promise.allSettled(all.map((key) => front.cache.compareAndSwap(key, "", 1)));
      await front.idle();
      await checkKeys();
    }
  });
}

test("the writes of a busy key take two requests", async (context) => {
  const { cache: own, requests } = await proxy(context);
  await Promise.all(times(3000, (at) => own.set("order/busy", at, 3600 + at)));
  assert.deepEqual([String(await cache.get("order/busy")), requests.splice(0).length], ["2999", 2]);
  await Promise.all(times(3000, (at) => own.touch("order/busy", 7200 - at)));
  assert.deepEqual([await cache.ttl("order/busy") <= 4201, requests.splice(0).length], [true, 2]);
  const calls = times(3000, (at) => own[at % 3 === 2 ? "set" : "remove"]("order/busy"));
  assert.deepEqual(await outcomes(calls), times(3000, (at) => [true, false, "ok"][at % 3]));
  assert.equal(requests.length, 2);
});

test("a touch that removes a pin is neither replaced nor overtaken", async (context) => {
  const [key, pinned, unpinned] = ["order/pin", { ttl: 60, pin: true }, { ttl: 60, pin: false }];
  await Promise.all([cache.set(key, 1, pinned), cache.touch(key, unpinned), cache.touch(key, 90)]);
  assert.equal((await cache.entry(key)).pin, undefined);
  const { cache: own, requests } = await proxy(context);
  await Promise.all([own.incr(key), own.touch(key, unpinned), own.incr(key, pinned)]);
  assert.deepEqual(requests.map(({ url }) => url.match(/op=(\w+)/)[1]), ["incr", "touch", "incr"]);
});

test("increments and touches do not wait for each other one by one", async (context) => {
  for (const signal of [undefined, new AbortController().signal]) {
    await cache.delete("order/counter");
    // No increment is answered before all have arrived, and likewise the touches with a signal.
    const front = await proxy(context, ({ url }) => {
      const op = url.match(/op=\w+/)[0];
      const arrived = () => front.requests.filter((each) => each.url.includes(op)).length;
      return (op === "op=incr" || signal) && until(() => arrived() === 30);
    });
    const [own, key] = [front.cache, "order/counter"];
    const pairs = times(30, () => [own.incr(key), own.touch(key, { ttl: 3600, signal })]);
    assert.deepEqual(await Promise.all(pairs.map(([, touch]) => touch)), times(30, () => true));
    assert.deepEqual([String(await cache.get(key)), await cache.ttl(key) <= 3600], ["30", true]);
  }
});

test("if a write is refused, the one that it has replaced is sent", async () => {
  const key = "order/refused";
  const calls = [cache.set(key, "1"), cache.remove(key), cache.set(key, "2"),
                 cache.set(key, "3", "soon"), ...times(3, () => cache.set(key, LARGE))];
  assert.deepEqual(await outcomes(calls),
                   ["ok", true, "ok", "400 no", ...times(3, () => "413 no")]);
  assert.equal(String(await cache.get(key)), "2");
});

test("a full cache does not cost each waiting write a request", async (context) => {
  const front = await proxy(context, ({ headers }, response) => headers["content-length"] > 1 &&
    response.writeHead(507).end('{"code":"memory_full","applied":"unknown"}'));
  const calls = times(1000, (at) => front.cache.set("order/full", at === 5 ? "s" : 1000 + at));
  assert.deepEqual(await outcomes(calls), times(1000, (at) => (
    at === 5 ? "ok" : `507 ${[0, 998, 999].includes(at) ? "unknown" : "no"}`)));
  assert.deepEqual([String(await cache.get("order/full")), front.requests.length], ["s", 4]);
});

test("a write that is aborted while it waits lets no later one overtake", async (context) => {
  let pass;
  const front = await proxy(context, () => pass ? null : new Promise((resolve) => pass = resolve));
  const [own, stop] = [front.cache, new AbortController()];
  const calls = [own.set("js/queue", "1"), own.set("js/queue", "2", { signal: stop.signal }),
                 own.set("js/queue", "3")];
  await until(() => pass);
  stop.abort();
  await assert.rejects(calls[1], { name: "AbortError", applied: "no" });
  await own.set("js/other");
  assert.equal(front.requests.length, 2);
  pass();
  await Promise.all([calls[0], calls[2]]);
  assert.equal(String(await cache.get("js/queue")), "3");
});

test("in an outage, the writes of one key give up together", async (context) => {
  const refuse = (request, response) => response.writeHead(503).end();
  const { cache: own } = await proxy(context, refuse, { patience: 0 });
  const calls = times(3000, (at) => at % 5 ? own.set("js/outage") : own.touch("js/outage", 60));
  assert.deepEqual(await outcomes(calls), ["503 unknown", ...times(2999, () => "0 no")]);
});

test("waiting deletions of one prefix share a listing", async (context) => {
  const { cache: own, requests } = await proxy(context);
  await own.set("order/lists/old");
  const counts = times(3000, (at) => {
    if (at % 100 === 99) own.set(`order/lists/${at}`);
    return own.deletePrefix("order/lists/");
  });
  assert.deepEqual(await Promise.all(counts), times(3000, (at) => Number(!at || at % 100 === 99)));
  assert.equal(requests.filter(({ method }) => method === "GET").length, 2);
  assert.equal((await cache.list("order/lists/")).length, 0);
});

test("a write does not wait for the deletion of its prefix", async (context) => {
  let pass;
  const listing = new Promise((resolve) => pass = resolve);
  const { cache: own } = await proxy(context, ({ method }) => method === "GET" && listing);
  const [a, b, c] = [..."abc"].map((name) => `order/passed/${name}`);
  await Promise.all([a, b, c].map((key) => own.set(key, 10)));
  const counts = times(2, () => own.deletePrefix("order/passed/"));
  assert.deepEqual(await outcomes([own.set(a, "new"), own.incr(b), own.set(a + "k".repeat(5000))]),
                   ["ok", 1, "414 no"]);
  pass();
  assert.deepEqual(await Promise.all(counts), [3, 0]);
  assert.deepEqual((await cache.getMany([a, b, c])).map(String), ["new", "1", "null"]);
});

test("Keyv's store deletes a refused value's key before the next write", async (context) => {
  const front = await proxy(context);
  const store = new Store(front.cache.nodes, STORE);
  const large = "v".repeat(LARGE.length);
  assert.deepEqual(await outcomes([store.set("a", large), store.set("a", "new")]),
                   ["413 no", true]);
  assert.equal(await store.get("a"), "new");
  const calls = [store.set("a", "1"), store.delete("a"), store.set("a", "2"),
                 store.set("a", large)];
  assert.deepEqual(await outcomes(calls), [true, true, true, "413 no"]);
  assert.equal(await store.get("a"), undefined);
});

test("the calls of Keyv's store do not pile up on a busy key", async (context) => {
  const { cache: { nodes }, requests } = await proxy(context);
  const store = new Store(nodes, STORE);
  await Promise.all(times(500, (at) => at % 2 ? store.set("a", `${at}`) : store.delete("a")));
  assert.equal(requests.splice(0).length, 2);
  const value = "v".repeat(5000);
  await Promise.all(times(100, (at) => store.setMany([{ key: "a", value: `${at}` },
                                                      { key: `Köln ${at}`, value }])));
  assert.equal(requests.length, 2);
  assert.deepEqual(await store.getMany(["a", "Köln 0", "Köln 99"]), ["99", value, value]);
});
