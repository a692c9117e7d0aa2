// The driver of the JavaScript client's Lock. See README.md.
import { writeSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { createInterface } from "node:readline";
import { Cache, CacheError, Lock, LockLost } from "../../kvserver/clients/cache.mjs";

const [objects, actors, skipped] = [new Map(), new Map(), { boot: 0, date: 0 }];
const [{ uptime }, { now }] = [os, Date];
os.uptime = () => uptime() + skipped.boot;
Date.now = () => now() + 1000 * skipped.date;
syncBuiltinESMExports();

function argument(word) {
  if (word === "-" || word === "true") return word === "-" ? undefined : true;
  return /^-?\d+$/.test(word) ? Number(word) : objects.get(word) ?? word;
}

function kindOf(error) {
  if (error instanceof LockLost) return "lost";
  if (error instanceof CacheError) return error.status === 412 ? "condition" : "failed";
  return error instanceof TypeError ? "refused" : error.name === "Error" ? "nested" : "other";
}

const calls = {
  open(name, urls, timeout) {
    objects.set(name, new Cache(urls, { patience: 240, timeout }));
  },
  new(name, cache, lock, ttl, maxHold) {
    objects.set(name, new Lock(cache, lock, { ttl, maxHold, value: name }));
  },
  acquire: (lock, timeout) => lock.acquire({ timeout }),
  release: (lock) => lock.release(),
  renew: (lock) => lock.renew(),
  set: (lock, key, value, ttl) => lock.set(key, value, ttl),
  held: (lock) => lock.isHeld(),
  ended: (lock) => lock.signal.aborted,
  ask: (lock) => lock.isLost(),
  number: (lock) => lock.number,
  close: (cache) => cache.close(),
  // The block waits for a promise that nothing can settle.
  async abandon(cache, name, ttl) {
    await new Promise((entered) => new Lock(cache, name, { ttl }).hold(
      () => new Promise(() => entered())));
    await new Promise(setImmediate);
    globalThis.gc();
  },
  skip(boot, date) {
    skipped.boot += boot;
    skipped.date += date;
  },
};

class Actor {
  #lines = [];
  #name;
  #wake = null;

  constructor(name) {
    this.#name = name;
    this.#serve();
  }

  post(words) {
    this.#lines.push(words);
    this.#wake?.();
  }

  #say(text) {
    writeSync(1, `${this.#name} ${text}\n`);
  }

  // Returns at the call `leave`.
  async #serve() {
    const enter = (lock) => lock.hold(() => this.#say("ok") ?? this.#serve());
    while (true) {
      if (!this.#lines.length) await new Promise((resolve) => { this.#wake = resolve; });
      const [call, ...words] = this.#lines.shift();
      if (call === "leave") return;
      try {
        const result = await { ...calls, enter }[call](...words.map(argument));
        this.#say(result === undefined ? "ok" : `ok ${Number(result)}`);
      } catch (error) {
        this.#say(`error ${kindOf(error)} ${error}`);
      }
    }
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const [name, ...words] = line.trim().split(/\s+/);
  if (!actors.has(name)) actors.set(name, new Actor(name));
  actors.get(name).post(words);
}
process.exit(0);
