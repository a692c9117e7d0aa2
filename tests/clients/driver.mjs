// The conformance suite's driver for cache.mjs: see README.md.
import { createInterface } from "node:readline";
import { Cache, CacheError, isAllowed } from "../../kvserver/clients/cache.mjs";

const batchWrites = process.argv[2] === "--batch-writes";

function decoded(word) {
  if (word === "forever") return Infinity;
  if (word[0] !== ":") return word === "-" ? undefined : word;
  const text = unescape(word.slice(1));
  // Only a key that is an ASCII string can join a batch.
  return batchWrites && !/[^\0-\x7f]/.test(text) ? text : Buffer.from(text, "latin1");
}

function data(value) {
  return value === null ? "-" : `:${Buffer.from(value).toString("hex").replace(/../g, "%$&")}`;
}

function seconds(word) {
  return word === undefined ? undefined : Number(word);
}

function times(count, call) {
  return Promise.allSettled(Array.from({ length: +count }, call));
}

class FailedComputation extends Error {}

let cache;
const calls = {
  async open(patience, ...words) {
    const [urls, ca, cert, key, token, timeout] = words.map((word) => word?.toString());
    const limits = { patience: seconds(patience), timeout: seconds(timeout) };
    cache = new Cache(...urls?.split(",") ?? [], { ca, cert, key, token, batchWrites, ...limits });
  },
  get: async (key) => data(await cache.get(key)),
  set: (key, value, ttl) => cache.set(key, value, ttl),
  pin: (key, value, ttl, pin) => cache.set(key, value, { ttl, pin: pin === "1" }),
  allowed: async (prefix, user, limit, window, pin) => Number(await isAllowed(cache, `${user}`, {
    prefix: `${prefix}`, limit: +limit, seconds: +window, pin: pin && pin === "1" })),
  sets: async (...keys) => void await Promise.all(keys.map((key) => cache.set(key))),
  delete: (key) => cache.delete(key),
  incr: (key, by, ttl) => cache.incr(key, { by: BigInt(by), ttl, bigint: true }),
  fill: async (key, value) => data(await cache.fillOnce(
    key, () => value ?? Promise.reject(new FailedComputation("the computation fails")))),
  many: async (...keys) => (await cache.getMany(keys)).map(data),
  remove: async (key) => Number(await cache.remove(key)),
  clear: (prefix) => cache.deletePrefix(prefix),
  async ttl(key) {
    const left = await cache.ttl(key);
    return left === null ? "-" : left === Infinity ? "forever" : Math.round(1000 * left);
  },
  async poll(key, index, wait) {
    const { status, value } = await cache.send("GET", key, { index, wait: `${wait}s` });
    return data(status === 200 ? value : null);
  },
  hold(key, index, count) {
    times(count, () => cache.send("GET", key, { index, wait: "60s" }));
    times(count, async () => {
      for await (const event of cache.watch(key, { start: +index + 1 })) return event;
    });
  },
  burst: async (key, count) => (await times(count, () => cache.incr(key))).map(
    ({ value, reason }) => value ?? reason.applied),
  async entry(key) {
    const entry = await cache.entry(key);
    return entry ? [data(entry.value), entry.index] : "-";
  },
  cas: async (key, value, index) => (await cache.compareAndSwap(key, value, +index)) ?? "-",
  touch: async (key, ttl) => Number(await cache.touch(key, ttl)),
  list: async (prefix) => (await cache.list(prefix)).flatMap(
    ({ key, value, index }) => [data(key), data(value), index]),
  async batch(...words) {
    const operations = [];
    while (words.length) {
      const [op, key, argument, cas] = words.splice(0, 4);
      const name = { put: "value", incr: "by" }[op] ?? "ttl";
      operations.push({ op, key, [name]: argument, cas: cas && +cas });
    }
    return (await cache.batch(operations)).flatMap(({ outcome, value }) => [outcome, data(value)]);
  },
  async watch(prefix, start, count) {
    const events = [];
    for await (const { type, index, key, value } of cache.watch(prefix, { start: +start })) {
      if (events.push([type, index, data(key), data(value)]) === +count) return events.flat();
    }
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [call, ...words] = line.split(" ").map(decoded);
  try {
    console.log(["ok"].concat((await calls[call](...words)) ?? []).join(" "));
  } catch (error) {
    const expected = [CacheError, TypeError, FailedComputation];
    if (!expected.some((kind) => error instanceof kind)) throw error;
    const { status = 0, code, applied = "no", message } = error;
    console.log(`error ${status} ${code || "-"} ${applied} ${data(message)}`);
  }
}
