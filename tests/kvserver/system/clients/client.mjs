// As client.py, with two calls at a time.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { Cache } from "./cache.mjs";
import "./show.mjs";  // The example of docs/server/clients.md.

const [name, ...nodes] = process.argv.slice(2);
const cache = new Cache(...nodes);
assert.equal(String(await cache.fill_once(`brief/${name}`, () => "made", "0.000001")), "made");
for (let count = 1; !existsSync("enough"); ++count) {
  const [number] = await Promise.all([cache.incr(`count/${name}`),
                                      cache.set(`text/${name}`, `${count} &ä/`, 60)]);
  assert.equal(number, count);
  assert.equal(String(await cache.get(`text/${name}`)), `${count} &ä/`);
  const page = await cache.fill_once(`page/js/${count}`, () => cache.incr("made/js"));
  assert(Number(page) > 0);
}
await cache.delete(`text/${name}`);
assert.equal(await cache.get(`text/${name}`), null);
