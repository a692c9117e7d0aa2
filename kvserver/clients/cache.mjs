// A client of kvserver for Node.js 18, Deno or Bun. One Cache serves any number of concurrent calls.
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

const RETRYABLE = [0, 500, 503, 504];  // 0 stands for a network error.

function isAnswer(method, status) {
  // A write gets 404 only if it reaches no route, because fetch resolves the keys "." and "..".
  if (status === 404) return method === "GET";
  return (status >= 200 && status < 300) || status === 410 || status === 412;
}

// Takes bytes and whatever has a text of its own, such as a number, but no plain object or array.
async function toBytes(value) {
  if (ArrayBuffer.isView(value)) return Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  if (value instanceof ArrayBuffer) return Buffer.from(value);
  if (value instanceof Blob) return Buffer.from(await value.arrayBuffer());
  const kind = Object.prototype.toString.call(value);
  if (!value?.toString || Array.isArray(value) || typeof value === "function" || `${value}` === kind) {
    throw new TypeError(`a key or value must be text, bytes or a number, not ${kind}`);
  }
  if (/\p{Surrogate}/u.test(value)) throw new TypeError("the text has half of a surrogate pair");
  return Buffer.from(`${value}`);
}

function checked(options, ...names) {
  if (typeof options !== "object" || Object.keys(options).some((name) => !names.includes(name))) {
    throw new TypeError(`the options are { ${names.join(", ")} }`);
  }
  return options;
}

async function attempt(url, options) {
  try {
    const response = await fetch(url, { ...options, signal: AbortSignal.timeout(3000) });
    const value = Buffer.from(await response.arrayBuffer());
    return { status: response.status, value, index: response.headers.get("X-Raft-Index") };
  } catch (error) {
    return { status: 0, value: `${url}: ${error}` };
  }
}

export class Cache {
  constructor(...nodes) {
    this.nodes = nodes;  // The first one is in use.
    this.idleNames = [];  // Client names that have no write in flight.
  }

  takeName() {
    const name = this.idleNames.pop();
    if (name && performance.now() < name.expires) return name;
    return { id: randomUUID(), sequence: 0, expires: performance.now() + 60_000 };
  }

  // Resolves to { status, value, index }, or throws.
  async send(method, key, parameters = {}, body = undefined) {
    const query = Object.entries(parameters).filter(([, value]) => value !== undefined);
    const path = `/v1/kv/${encodeURIComponent(await toBytes(key))}?${new URLSearchParams(query)}`;
    const headers = {};
    let name = null;
    if (method !== "GET") {
      name = this.takeName();
      name.sequence += 1;
      headers["Idempotency-Key"] = `${name.id}:${name.sequence}`;
    }
    const deadline = performance.now() + 10_000;
    while (true) {
      const node = this.nodes[0];
      const response = await attempt(`http://${node}${path}`, { method, headers, body });
      if (isAnswer(method, response.status)) {
        if (name) this.idleNames.push(name);
        return response;
      }
      name = null;  // No later write uses this name.
      // A concurrent call may have moved to the next node already.
      if (node === this.nodes[0]) this.nodes.push(this.nodes.shift());
      if (!RETRYABLE.includes(response.status) || performance.now() > deadline) {
        throw new Error(response.value);
      }
      await sleep(50);
    }
  }

  async get(key) {
    const { status, value } = await this.send("GET", key);
    return status === 200 ? value : null;
  }

  async set(key, value = "", ttl = undefined) {
    await this.send("PUT", key, { ttl }, await toBytes(value));
  }

  async delete(key) {
    await this.send("DELETE", key);
  }

  async incr(key, options = {}) {
    const { by, ttl } = checked(options, "by", "ttl");
    const { status, value } = await this.send("POST", key, { op: "incr", by, ttl });
    if (status !== 200) throw new Error(value);
    return Number(value);
  }

  async fill_once(key, compute, ttl = 300) {
    const lock = `fill/${await toBytes(key)}`;
    while (true) {
      const { status, value, index } = await this.send("GET", key);
      if (status === 200) return value;
      if ((await this.incr(lock, { ttl: 30 })) === 1) break;
      // Another client computes the value. Wait until the key changes.
      await this.send("GET", key, { index, wait: "2s" });
    }
    try {
      let value = await this.get(key);  // The previous holder of the lock may have just set it.
      if (value === null) {
        value = await toBytes(await compute());
        await this.set(key, value, ttl);
      }
      return value;
    } finally {
      await this.delete(lock);
    }
  }
}
