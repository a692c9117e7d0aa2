// The conformance suite's driver for cache.mjs: see README.md.
import { createInterface } from "node:readline";
import { Cache, CacheError } from "../../kvserver/clients/cache.mjs";

function decoded(word) {
  if (word[0] === ":") return Buffer.from(unescape(word.slice(1)), "latin1");
  return word === "-" ? undefined : word;
}

function data(value) {
  return value === null ? "-" : `:${Buffer.from(value).toString("hex").replace(/../g, "%$&")}`;
}

let cache;
const calls = {
  async open(patience, ...words) {
    const [urls, ca, cert, key, token] = words.map((word) => word?.toString());
    cache = new Cache(...urls?.split(",") ?? [], { patience: +patience, ca, cert, key, token });
  },
  get: async (key) => data(await cache.get(key)),
  set: (key, value, ttl) => cache.set(key, value, ttl),
  delete: (key) => cache.delete(key),
  incr: (key, by, ttl) => cache.incr(key, { by: BigInt(by), ttl, bigint: true }),
  fill: async (key, value) => data(await cache.fill_once(key, () => value)),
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
    if (!(error instanceof CacheError || error instanceof TypeError)) throw error;
    const { status = 0, code, applied = "no", message } = error;
    console.log(`error ${status} ${code || "-"} ${applied} ${data(message)}`);
  }
}
