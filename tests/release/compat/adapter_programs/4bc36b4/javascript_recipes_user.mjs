// javascript_recipes_user.mjs write|read: the keys of the locks and rate limits of 4bc36b4.
import assert from "node:assert/strict";
import { Cache, Lock, countRequest } from "kvserver-client";

const cache = new Cache({ patience: 240, timeout: 30 });
const LIMITS = [{ limit: 5, seconds: 3600 }, { limit: 1, seconds: 3600 },
                { limit: Infinity, seconds: 3600.5, prefix: "shop/" }];
const locks = [new Lock(cache, "report", { ttl: 3600 }),
               new Lock(cache, "leader", { ttl: 3600, prefix: "shop/", value: "host-1" })];
const quotas = await Promise.all(LIMITS.map((limit) => countRequest(cache, "login/bob", limit)));
const found = quotas.map((quota) => [quota.isAllowed, quota.remaining]);
const taken = await Promise.all(locks.map((lock) => lock.acquire({ timeout: 0 })));

if (process.argv[2] === "write") {
  assert.deepEqual(found, [[true, 4], [true, 0], [true, Infinity]]);
  assert.deepEqual(taken, [true, true]);
} else {
  assert.deepEqual(found, [[true, 3], [false, 0], [true, Infinity]]);
  assert.deepEqual(taken, [false, false]);
}
