// client_load.mjs CLIENTS|redis NODE set|get|many|large SECONDS IN_FLIGHT [OPTION]
// Runs one load of clients.py. It prints the microseconds of processor time for one call, or NaN if
// the client lacks the call or the option.
import { createRequire } from "node:module";

const WARM_UP = 6000;  // Node.js needs about 4,000 calls until their cost settles.
const [system, node, call, seconds, width, option] = process.argv.slice(2);
const keys = Array.from({ length: 64 }, (_, at) => `user:${1000 + at}`);
const value = Buffer.alloc(128, "v");
const pages = Array.from({ length: Number(width) }, (_, at) => `page:${1000 + at}`);
const page = Buffer.alloc(100_000, '{"id":1,"name":"Müller"}');
const isRedis = system === "redis";
const cache = isRedis ? new (createRequire(import.meta.url)("ioredis"))(`redis://${node}`)
                      : open(await import(`${system}/cache.mjs`));
const [get, getMany] = isRedis ? [cache.getBuffer, cache.mgetBuffer] : [cache.get, cache.getMany];

function finish(microseconds) {
  console.log(String(microseconds));
  process.exit();
}

function open({ Cache }) {
  if (!option) return new Cache(node);
  try {
    return new Cache(node, { [option]: true });
  } catch {
    return finish(NaN);
  }
}

async function run(first, count) {
  for (let at = first; at < count; at += Number(width)) {
    if (call === "set") {
      await cache.set(keys[at % 64], value);
    } else if (!value.equals(call === "many" ? (await getMany.call(cache, keys)).at(-1)
                                             : await get.call(cache, keys[at % 64]))) {
      throw new Error("a read has returned a wrong value");
    }
  }
}

// Each round reads a session, and then all pages at once.
async function runLarge(count) {
  for (let at = 0; at < count; at += pages.length) {
    await get.call(cache, keys[0]);
    const found = await Promise.all(pages.map((key) => get.call(cache, key)));
    if (!found.every((each) => page.equals(each))) throw new Error("a page has a wrong value");
  }
}

async function runAll(count) {
  if (call === "large") await runLarge(count);
  else await Promise.all(Array.from({ length: Number(width) }, (_, first) => run(first, count)));
}

async function measure() {
  const [before, ends, step] = [process.cpuUsage(), performance.now() + 1000 * seconds, 64 * width];
  let count = 0;
  for (; performance.now() < ends; count += step) await runAll(step);
  const used = process.cpuUsage(before);
  return (used.user + used.system) / count;
}

if (call === "large") for (const key of pages) await cache.set(key, page);
if (call === "many" && !getMany) finish(NaN);
await runAll(WARM_UP);
finish(await measure());
