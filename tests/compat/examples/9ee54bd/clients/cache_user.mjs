// cache_user.mjs NODE DEAD: uses all that cache.mjs of release 9ee54bd offers.
import assert from "node:assert/strict";
import { Cache } from "./cache.mjs";

const [node, dead] = process.argv.slice(2);
const cache = new Cache(node);

async function expectTtl(key, least, most) {
  const response = await fetch(`http://${node}/v1/kv/${key}`);
  await response.arrayBuffer();
  const ttl = Number(response.headers.get("X-KV-TTL"));
  assert.ok(response.ok && least <= ttl && ttl <= most, `${key} has the ttl ${ttl}`);
}

// Values.
assert.equal(await cache.get("js/absent"), null);
const bytes = Buffer.from([0, 255, 10]);
for (const [value, stored] of [
  ["Köln", "Köln"], ["", ""], [undefined, ""], [42, "42"], [-1.5, "-1.5"], [7n, "7"],
  [true, "true"], [bytes, bytes], [new Uint8Array(bytes), bytes],
  [new Uint8Array(bytes).buffer, bytes], [new Blob([bytes]), bytes],
  [new URLSearchParams({ a: "b" }), "a=b"],
]) {
  assert.equal(await cache.set("js/a b+?#%&/é", value), undefined);
  assert.deepEqual(await cache.get("js/a b+?#%&/é"), Buffer.from(stored));
}
await cache.set(4711, "a number is a key");
assert.equal(String(await cache.get("4711")), "a number is a key");
await expectTtl("4711", 0, 0);
for (const ttl of [3600, "1h"]) {
  await cache.set("js/brief", "x", ttl);
  await expectTtl("js/brief", 3000, 3600);
}
assert.equal(await cache.delete("js/brief"), undefined);
assert.equal(await cache.get("js/brief"), null);
await cache.delete("js/brief");

// Counters.
assert.equal(await cache.incr("js/n", { ttl: 3600 }), 1);
await expectTtl("js/n", 3000, 3600);
assert.equal(await cache.incr("js/n", { by: -3 }), -2);
const sums = await Promise.all(Array.from({ length: 8 }, () => cache.incr("js/many")));
assert.deepEqual(sums.sort(), [1, 2, 3, 4, 5, 6, 7, 8]);
await assert.rejects(cache.incr("4711"), /precondition_failed/);

// Filling.
assert.deepEqual(await cache.fill_once("js/page", () => "<p>"), Buffer.from("<p>"));
await expectTtl("js/page", 1, 300);
assert.deepEqual(await cache.fill_once("js/page", assert.fail), Buffer.from("<p>"));
assert.deepEqual(await cache.fill_once("js/number", async () => 42, 3600), Buffer.from("42"));
await expectTtl("js/number", 3000, 3600);
assert.deepEqual(await cache.fill_once("js/bytes", () => new Uint8Array(bytes)), bytes);
await assert.rejects(cache.fill_once("js/lock", () => { throw new RangeError(); }), RangeError);
assert.equal(await cache.get("fill/js/lock"), null);
// Clients of different releases share the lock.
assert.equal(String(await cache.fill_once("js/lock", () => cache.get("fill/js/lock"))), "1");
await cache.incr("fill/js/shared", { ttl: 600 });
setTimeout(() => cache.set("js/shared", "theirs"), 200);
assert.equal(String(await cache.fill_once("js/shared", () => "ours")), "theirs");

// Requests.
const created = await cache.send("PUT", "js/raw", { cas: 0, ttl: undefined }, "1");
assert.equal(created.status, 201);
assert.match(created.index, /^\d+$/);
assert.equal((await cache.send("PUT", "js/raw", { cas: 0 }, "2")).status, 412);
assert.equal((await cache.send("GET", "js/absent")).status, 404);
const { status, value } = await cache.send("POST", "js/raw", { op: "touch", ttl: 600 });
assert.deepEqual([status, value], [200, Buffer.from("1")]);
assert.equal((await cache.send("DELETE", "js/raw", { cas: created.index })).status, 204);
await assert.rejects(cache.send("GET", "js/raw", { unknown: 1 }), /bad_request/);
await assert.rejects(cache.set("js/raw", "x", "soon"), Error);

// Nodes and names.
const moving = new Cache(dead, node);
assert.deepEqual([moving.nodes, moving.idleNames], [[dead, node], []]);
assert.equal(await moving.incr("js/moved"), 1);
assert.deepEqual(moving.nodes, [node, dead]);
const replaced = new Cache(dead);
replaced.nodes = [node];
const name = replaced.takeName();
assert.deepEqual([typeof name.id, name.sequence], ["string", 0]);
assert.ok(name.expires > performance.now());
replaced.idleNames.push(name);
await replaced.set("js/named", "x");
assert.equal(name.sequence, 1);

class Prefixed extends Cache {
  send(method, key, parameters, body) {
    return super.send(method, `js/${key}`, parameters, body);
  }
}
assert.equal(await new Prefixed(node).incr("moved"), 2);
assert.equal(String(await new Prefixed(node).get("named")), "x");
console.log("done");
