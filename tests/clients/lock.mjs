// lock.mjs HOST:PORT: the JavaScript client's Lock. Most tests move its clock instead of waiting.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { test } from "node:test";
import { promisify } from "node:util";
import { Cache, Lock, LockLost } from "../../kvserver/clients/cache.mjs";
import { cache, node, proxy, times, until } from "./common.mjs";

const ttl = 3000;
const hang = () => new Promise(() => {});
const { uptime } = os;
let suspended = 0;
os.uptime = () => uptime() + suspended;
syncBuiltinESMExports();

// As in a suspended machine, the monotonic clock and the timers do not notice these seconds.
function suspend(seconds) {
  suspended += seconds;
}

test("a block excludes others, shows its value, and gets a rising number", async () => {
  const [lock, other] = times(2, (at) => new Lock(cache, "plain", { ttl, value: `host${at}` }));
  const first = await lock.hold(async (held) => {
    const { value, index, pin } = await cache.entry("lock/plain");
    assert.deepEqual([String(value), index, pin], ["host0", held.number, true]);
    assert.deepEqual([await other.acquire({ timeout: 0 }), await other.acquire({ timeout: 0.1 })],
                     [false, false]);
    assert.deepEqual([held.isHeld(), await held.isLost(), other.isHeld()], [true, false, false]);
    await held.set("lock-test/written", "1", 60);
    assert.ok(await cache.ttl("lock-test/written") <= 60);
    await assert.rejects(held.set("lock-test/absent", "1", "keep"), { status: 412 });
    return held.number;
  });
  assert.deepEqual([lock.isHeld(), lock.signal.aborted], [false, true]);
  assert.equal(await lock.release(), false);
  assert.ok(await other.acquire() && other.number > first);
  assert.deepEqual([await other.release(), await cache.get("lock/plain")], [true, null]);
});

test("a block renews its lock, and a bare acquire does not", async (context) => {
  const front = await proxy(context);
  const lock = new Lock(front.cache, "renewed", { ttl });
  await lock.hold(async () => {
    for (let count = 1; count <= 4; ++count) {
      suspend(ttl / 2.9);
      // A renewal begins only after the previous one has ended.
      await until(() => front.requests.length > count || !lock.isHeld());
    }
  });
  await lock.acquire();
  front.requests.length = 0;
  suspend(0.8 * ttl);
  assert.ok(lock.isHeld());
  const ended = once(lock.signal, "abort");
  suspend(0.1 * ttl + 1);
  await ended;
  await assert.rejects(lock.renew(), LockLost);
  await assert.rejects(lock.set("lock-test/late", "1"), LockLost);
  assert.deepEqual([await lock.isLost(), await lock.release(), front.requests], [true, false, []]);
});

test("a block that has lost its lock throws at its end", async () => {
  const losses = [() => suspend(ttl), (lock) => cache.delete(lock.key),
                  (lock) => cache.delete(lock.key).then(() => lock.isLost()),
                  (lock) => cache.delete(lock.key).then(() => lock.set("lock-test/lost", "1")),
                  ({ signal }) => suspend(ttl) ?? cache.watch("none", { signal }).next()];
  for (const [at, lose] of losses.entries()) {
    await assert.rejects(new Lock(cache, `lost/${at}`, { ttl }).hold(lose), LockLost);
  }
  assert.equal(await cache.get("lock-test/lost"), null);
  const lock = new Lock(cache, "own error", { ttl });
  assert.equal(await lock.hold(() => lock.release()), true);
  const failure = new RangeError();
  await assert.rejects(lock.hold(() => suspend(ttl) ?? Promise.reject(failure)), failure);
});

test("no renewal passes maxHold", async () => {
  const lock = new Lock(cache, "limited", { ttl, maxHold: 1000 });
  await assert.rejects(lock.hold(async () => {
    suspend(600);
    await lock.renew();
    suspend(401);
  }), { name: "LockLost", message: /maxHold/ });
});

test("the deadline counts from the first attempt of a renewal", async (context) => {
  const front = await proxy(context, () => {
    if (front.requests.length === 2) return suspend(ttl / 2) ?? "lose";
  });
  const lock = new Lock(front.cache, "retried", { ttl });
  await lock.acquire();
  await lock.renew();
  suspend(0.4 * ttl + 1);
  assert.deepEqual([front.requests.length, lock.isHeld()], [3, false]);
});

test("the deadline ends each call, and a write is then in doubt", async (context) => {
  const front = await proxy(context, ({ method }) => method !== "PUT" && hang());
  const lock = new Lock(front.cache, "cut", { ttl });
  await lock.acquire();
  const calls = Promise.allSettled([lock.set("a"), lock.set("a"), lock.renew(), lock.isLost()]);
  await until(() => front.requests.length === 4);
  suspend(ttl);
  assert.deepEqual((await calls).map(({ value, reason }) => value ?? reason.applied ?? reason.name),
                   ["unknown", "LockLost", "LockLost", true]);
});

test("a renewal waits behind no other call", async (context) => {
  const front = await proxy(context, ({ url }) => url.includes("busy") && hang());
  const [lock, stop] = [new Lock(front.cache, "urgent", { ttl }), new AbortController()];
  const { signal } = stop;
  const busy = Promise.allSettled(times(70, () => front.cache.get("busy", { signal })));
  await lock.hold(() => lock.renew());
  stop.abort();
  await busy;
});

test("acquire waits through an outage until its own timeout", async (context) => {
  let failures = 5;
  const fail = (request, response) => failures-- > 0 && response.writeHead(503).end();
  const lock = new Lock((await proxy(context, fail, { patience: 0 })).cache, "outage", { ttl });
  assert.ok(await lock.acquire() && await lock.release());
  failures = Infinity;
  await assert.rejects(lock.acquire({ timeout: 0.2 }), { status: 503 });
});

test("a short timeout gets past a hung node", async (context) => {
  const hung = (await proxy(context, hang)).cache.nodes[0];
  const client = new Cache(hung, node, { patience: 240, timeout: 20 });
  assert.ok(await new Lock(client, "past", { ttl }).acquire({ timeout: 0.01 }));
});

test("a late answer gives no lock that has expired", async (context) => {
  const front = await proxy(context, async () => {
    if (front.requests.length === 1) return "lose";
    if (front.requests.length > 2) return;
    suspend(ttl);
    await cache.delete("lock/late");
  });
  const lock = new Lock(front.cache, "late", { ttl });
  assert.ok(await lock.acquire());
  assert.equal((await cache.entry("lock/late"))?.index, lock.number);
});

test("a waiter polls if its long poll is refused", async (context) => {
  const front = await proxy(context, ({ url }, response) => (
    url.includes("wait=") && response.writeHead(503).end()), { patience: 0 });
  const [first, second] = [cache, front.cache].map((each) => new Lock(each, "polled", { ttl }));
  await first.acquire();
  const waiting = second.acquire();
  await until(() => front.requests.length > 3);
  assert.ok(await first.release() && await waiting);
});

test("an abort ends the wait", async () => {
  const [lock, other] = times(2, () => new Lock(cache, "awaited", { ttl }));
  await lock.hold(async () => {
    for (const each of [lock, other]) {
      await assert.rejects(each.hold(assert.fail, { signal: AbortSignal.timeout(50) }),
                           { name: "AbortError" });
    }
  });
});

test("a block on a shared object never sees its successor's lock", async () => {
  const [lock, steps] = [new Lock(cache, "shared", { ttl }), []];
  const first = lock.hold(async () => {
    await cache.delete(lock.key);
    await lock.isLost();
    await cache.set("lock-test/pause");
    steps.push(lock.isHeld());
  });
  await Promise.all([assert.rejects(first, LockLost), lock.hold(() => steps.push("second"))]);
  assert.deepEqual(steps, [false, "second"]);
});

test("only a block that may wait for the signal keeps a program running", async () => {
  const client = new URL("../../kvserver/clients/cache.mjs", import.meta.url);
  const program = `
    import { Cache, Lock } from "${client}";
    const cache = new Cache("${node}", { patience: 240 });
    await new Lock(cache, "exit/bare", { ttl: ${ttl} }).acquire();
    await new Promise((entered) => new Lock(cache, "exit/hung", { ttl: ${ttl} }).hold(
      () => new Promise(entered)));
    await new Lock(cache, "exit/waits", { ttl: ${ttl}, maxHold: 0.3 }).hold(({ signal }) => (
      signal.aborted || new Promise((resolve) => signal.addEventListener("abort", resolve))
    )).catch((error) => console.log(error.name));`;
  const ran = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program]);
  assert.equal(ran.stdout, "LockLost\n");
});

test("unusable arguments are refused", async () => {
  for (const options of [30, { ttl: 0 }, { ttl: -1 }, { ttl: Infinity }, { ttl: "keep" },
                         { maxHold: 0 }, { prefix: 1 }, { value: {} }, { timeout: 1 }]) {
    assert.throws(() => new Lock(cache, "refused", options), TypeError);
  }
  assert.throws(() => new Lock(cache), TypeError);
  const lock = new Lock(cache, "refused");
  const calls = [lock.acquire(5), lock.acquire({ timeout: -1 }), lock.hold(), lock.renew(60)];
  await Promise.all(calls.map((call) => assert.rejects(call, TypeError)));
  await assert.rejects(lock.renew(), LockLost);
});
