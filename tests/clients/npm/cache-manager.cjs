// Answers each key with the first key's value, this key's value, and the number of computations.
const { createInterface } = require("node:readline");
const { createCache } = require("cache-manager");
const { Keyv } = require("keyv");
const Store = require("kvserver-client/keyv");

const keyv = new Keyv(new Store(process.env.KV_URLS, { patience: 240 }), { namespace: "site" });
const cache = createCache({ stores: [keyv], ttl: 3_600_000 });
let computed = 0;

createInterface({ input: process.stdin }).on("line", async (key) => {
  await cache.wrap(key, () => ++computed && key);
  const values = await cache.mget(["first", key]);
  console.log(values.join(" "), await cache.wrap(key, () => ++computed) && computed);
});
