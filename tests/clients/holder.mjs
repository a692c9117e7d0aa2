// holder.mjs URLS NAME TTL: a holder for leases.py. It prints its fencing number and the time
// whenever it finds that it holds the lock.
import { writeSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Cache, Lock, LockLost } from "../../kvserver/clients/cache.mjs";

const [urls, name, ttl] = process.argv.slice(2);
const lock = new Lock(new Cache(urls), name, { ttl: Number(ttl), value: "javascript" });

async function work() {
  for (const end = performance.now() + 1500 * ttl; performance.now() < end; await sleep(10)) {
    const now = process.hrtime.bigint();
    if (!lock.isHeld()) return;
    writeSync(1, `${lock.number} ${now}\n`);
  }
}

while (true) {
  await lock.hold(work).catch((error) => {
    if (!(error instanceof LockLost)) throw error;
  });
  await sleep(100);
}
