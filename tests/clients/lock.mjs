// lock.mjs HOST:PORT: what lock_cases.py leaves out for JavaScript. Most tests move the clock.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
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

test("a block's end reports its own error, or else a loss", async () => {
  const aborted = ({ signal }) => suspend(ttl) ?? cache.watch("none", { signal }).next();
  await assert.rejects(new Lock(cache, "lost", { ttl }).hold(aborted), LockLost);
  const lock = new Lock(cache, "own error", { ttl });
  assert.equal(await lock.hold(() => lock.release()), true);
  const failure = new RangeError();
  await assert.rejects(lock.hold(() => suspend(ttl) ?? Promise.reject(failure)), failure);
});

test("a task that a block has started may take the lock once the block has ended", async () => {
  const lock = new Lock(cache, "started", { ttl });
  let later, proceed;
  await lock.hold(async () => {
    await assert.rejects(sleep(1).then(() => lock.hold(assert.fail)), /lock\/started is nested/);
    later = new Promise((resolve) => proceed = resolve).then(() => lock.hold(() => lock.isHeld()));
  });
  await new Lock(cache, "meanwhile", { ttl }).hold(() => proceed() ?? later);
  assert.equal(await later, true);
});

test("a block that has released its lock can take it again", async () => {
  const lock = new Lock(cache, "again", { ttl });
  assert.deepEqual(await lock.hold(async () => [
    await lock.release(), await lock.acquire({ timeout: 0 }), lock.isHeld(), await lock.release(),
  ]), [true, true, true, true]);
});

test("a block that has released its lock can hold another object of that name", async () => {
  const lock = new Lock(cache, "successor", { ttl });
  assert.equal(await lock.hold(async () => {
    await lock.release();
    return new Lock(cache, "successor", { ttl }).hold((inner) => inner.isHeld());
  }), true);
});

test("many locks need few connections, and a lost one harms no other", async (context) => {
  const front = await proxy(context);
  const locks = times(400, (at) => new Lock(front.cache, `many/${at}`, { ttl }));
  let leave;
  const left = new Promise((resolve) => leave = resolve);
  const blocks = Promise.allSettled(locks.map((lock) => lock.hold(() => left)));
  await until(() => locks.every((lock) => lock.isHeld()));
  await cache.batch([7, 300].map((at) => ({ op: "delete", key: locks[at].key })));
  front.requests.length = 0;
  suspend(0.5 * ttl);
  await Promise.allSettled(locks.map((lock) => lock.renew()));
  assert.ok(front.requests.length < 400, `${front.requests.length} requests`);
  suspend(0.5 * ttl);
  assert.deepEqual(locks.flatMap((lock, at) => lock.isHeld() ? [] : [at]), [7, 300]);
  leave();
  assert.equal((await blocks).filter(({ reason }) => reason).length, 2);
  assert.ok(front.connections <= 20, `${front.connections} connections`);
  await until(async () => !(await cache.list("lock/many/")).length);
});

test("in an outage, waiters without a timeout hold up no other", async (context) => {
  const refuse = (request, response) => response.writeHead(503).end();
  const front = await proxy(context, refuse, { patience: 0, timeout: 0.2 });
  const lock = (at) => new Lock(front.cache, `stuck/${at}`, { ttl });
  const waiters = times(20, (at) => assert.rejects(lock(at).acquire(), /was closed/));
  await assert.rejects(lock(20).acquire({ timeout: 0.1 }), { status: 0, applied: "no" });
  front.cache.close();
  await Promise.all(waiters);
});

test("an outdated read does not hide an outage", async (context) => {
  const front = await proxy(context, ({ url }, response) => (
    response.writeHead(url.includes("stale") ? 200 : 503, { "X-Raft-Index": 1 }).end()
  ), { patience: 0 });
  await assert.rejects(new Lock(front.cache, "behind").acquire({ timeout: 0.2 }), { status: 503 });
});

test("an aborted waiter gives up its place", async (context) => {
  const [front, giveUp] = [await proxy(context), new AbortController()];
  const hasLeft = () => front.requests.some(({ headers }) => headers.prefer?.endsWith("; last"));
  await new Lock(cache, "left", { ttl }).hold(async () => {
    const waiter = new Lock(front.cache, "left", { ttl }).acquire({ signal: giveUp.signal });
    await until(() => front.requests.length > 1);
    assert.ok(!hasLeft());
    giveUp.abort();
    await assert.rejects(waiter, { name: "AbortError" });
    await until(hasLeft);
  });
});

test("aborted waiters take no connection from a holder", async (context) => {
  const isNotice = ({ headers }) => headers.prefer?.endsWith("; last");
  const front = await proxy(context, (request) => isNotice(request) && hang());
  const giveUp = new AbortController();
  context.mock.method(AbortSignal, "timeout", () => new AbortController().signal);
  const lock = () => new Lock(front.cache, "crowd", { ttl });
  const holder = lock();
  await holder.acquire();
  const waiters = times(20, () => assert.rejects(lock().acquire({ signal: giveUp.signal })));
  await until(() => front.requests.filter(({ url }) => url.includes("wait=")).length >= 20);
  giveUp.abort();
  await Promise.all(waiters);
  assert.equal(await holder.release(), true);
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
  await lock.acquire({ timeout: 0 });
  await lock.renew();
  suspend(0.4 * ttl + 1);
  assert.deepEqual([front.requests.length, lock.isHeld()], [3, false]);
});

test("the deadline ends each call, and a write is then in doubt", async (context) => {
  const front = await proxy(context, ({ method }) => method !== "PUT" && hang());
  const lock = new Lock(front.cache, "cut", { ttl });
  await lock.acquire({ timeout: 0 });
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
    if (front.requests.length === 2) return "lose";  // The first request is a read.
    if (front.requests.length !== 3) return;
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
  await lock.acquire();
  for (const each of [lock, other]) {
    await assert.rejects(each.hold(assert.fail, { signal: AbortSignal.timeout(50) }),
                         { name: "AbortError" });
  }
});

function program(body) {
  const client = new URL("../../kvserver/clients/cache.mjs", import.meta.url);
  const text = `import { Cache, Lock } from "${client}";\n${body}`;
  return promisify(execFile)(process.execPath, ["--expose-gc", "--input-type=module", "-e", text]);
}

test("an unanswered release does not keep a program running", async (context) => {
  const refuse = (request, response) => response.writeHead(503).end();
  for (const fail of [hang, refuse]) {
    const front = await proxy(context, (request, response) => (
      request.method === "DELETE" && fail(request, response)));
    const { stdout } = await program(`
      const cache = new Cache("${front.cache.nodes}", { patience: 240, timeout: 0.5 });
      console.log(await new Lock(cache, "exit/${fail.name}", { ttl: ${ttl} }).hold(() => "ok"));`);
    assert.equal(stdout, "ok\n");
  }
});

test("a block that only waits for its signal outlasts the collection of garbage", async () => {
  const { stdout, stderr } = await program(`
    const cache = new Cache("${node}", { patience: 240 });
    const { now } = Date;
    await new Promise((entered) => new Lock(cache, "collected", { ttl: ${ttl} }).hold(
      ({ signal }) => new Promise((resolve) => entered(signal.onabort = resolve))));
    await new Promise(setImmediate);
    gc();
    cache.batch = () => process.exit(console.log("renewed"));
    Date.now = () => now() + 1000 * ${ttl};`);
  assert.deepEqual([stdout, stderr], ["renewed\n", ""]);
});

test("only a block that may wait for the signal keeps a program running", async () => {
  const ran = await program(`
    const cache = new Cache("${node}", { patience: 240 });
    await new Lock(cache, "exit/bare", { ttl: ${ttl} }).acquire();
    await new Promise((entered) => new Lock(cache, "exit/hung", { ttl: ${ttl} }).hold(
      () => new Promise(entered)));
    await new Lock(cache, "exit/waits", { ttl: ${ttl}, maxHold: 0.3 }).hold(({ signal }) => (
      signal.aborted || new Promise((resolve) => signal.addEventListener("abort", resolve))
    )).catch((error) => console.log(error.name));`);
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
