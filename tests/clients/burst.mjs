// The program of burst.py. It stops in the middle of its calls until the leader has been killed.
import assert from "node:assert/strict";
import { readSync, readdirSync, readlinkSync, writeSync } from "node:fs";
import { Cache } from "../../kvserver/clients/cache.mjs";

const COUNT = 10_000;
const cache = new Cache({ patience: 240 });
const numbers = Array.from({ length: COUNT }, (_, at) => at);
const { signal } = new AbortController();
let [namesMax, socketsMax] = [0, 0];

function readLine() {
  for (const byte = Buffer.alloc(1); readSync(0, byte) && byte[0] !== 10;);
}

function isSocket(descriptor) {
  try {
    return readlinkSync(`/proc/self/fd/${descriptor}`).startsWith("socket:");
  } catch {
    return false;  // It belonged to the listing itself.
  }
}

function observe(sum) {
  namesMax = Math.max(namesMax, cache.idleNames.length);
  if (sum % 500 === 0) {
    socketsMax = Math.max(socketsMax, readdirSync("/proc/self/fd").filter(isSocket).length);
  }
  if (sum === 3000) {
    writeSync(1, "under way\n");
    readLine();
  }
  return sum;
}

readLine();
await cache.batch(numbers.slice(0, 100).map((at) => ({ op: "put", key: `key/${at}`, value: at })));
// A read with a signal has a request of its own, and the others share theirs.
const calls = numbers.map((at) => [cache.get(`key/${at % 100}`, at % 10 ? {} : { signal }),
                                   cache.incr("counter").then(observe)]);
const results = await Promise.all(calls.map((pair) => Promise.all(pair)));
assert.deepEqual(results.map(([value]) => Number(value)), numbers.map((at) => at % 100));
assert.deepEqual(results.map(([, sum]) => sum - 1).sort((a, b) => a - b), numbers);
console.log(JSON.stringify({ counter: Number(await cache.get("counter")), namesMax, socketsMax }));
