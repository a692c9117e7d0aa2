// traffic.mjs serial|concurrent SETTINGS: a site of outages.py on the store for Keyv. It reports as
// traffic.py does.
import http from "node:http";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

const { default: Store } = await import(`${process.cwd()}/../kvserver_client/keyv.mjs`);
const [mode, { nodes, options, rate }] = [process.argv[2], JSON.parse(process.argv[3])];
const store = new Store(nodes, options).on("error", () => {});
const pages = [];
let attempts = 0;
const { request } = http;
http.request = (...given) => ++attempts && request(...given);

async function page(key) {
  let [begun, failed] = [Date.now(), 0];
  await store.get(key).catch(() => ++failed);
  await store.set(key, "html", 300_000).catch(() => ++failed);
  pages.push([begun / 1000, Date.now() / 1000, failed]);
}

createInterface(process.stdin).on("close", () => process.exit()).on("line", () => {
  console.log(JSON.stringify({ attempts, pages: pages.splice(0) }));
});
for (let number = 0, begun = performance.now(); ; ++number) {
  const served = page(`${mode}${number % 50}`);
  if (mode === "serial") await served.then(() => sleep(1000 / rate));
  else await sleep(Math.max(0, begun + 1000 * number / rate - performance.now()));
}
