// A client of kvserver for Node.js 18, Deno or Bun. One Cache serves any number of concurrent
// calls. cache.d.mts has the types.
import { X509Certificate, randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { setTimeout as sleep } from "node:timers/promises";
import { createSecureContext } from "node:tls";
import { urlToHttpOptions } from "node:url";

const RETRYABLE = [0, 500, 503, 504];  // 0 stands for a network error.

// The message is the server's error document, or else names the node and the cause.
export class CacheError extends Error {
  constructor({ node, status, value, cause }, applied = undefined) {
    const text = status ? String(value).trim() : cause.message || cause.code || String(cause);
    const problem = problemIn(text);
    applied ??= problem?.applied ?? (status >= 400 && status < 500 ? "no" : "unknown");
    super(problem ? JSON.stringify({ ...problem, applied })
                  : `${node}: ${status || "no answer"}: ${text} (applied: ${applied})`,
          cause && { cause });
    Object.assign(this, { name: "CacheError", status, applied, code: problem?.code ?? "",
                          detail: problem?.detail ?? text, problem: problem ?? {} });
  }
}

function problemIn(text) {
  try {
    const problem = JSON.parse(text);
    return problem.applied ? problem : null;
  } catch {
    return null;
  }
}

// Like the errors of Node's own functions, it has the signal's reason as its cause.
function aborted(node, signal, applied) {
  const error = new CacheError({ node, status: 0, cause: new Error("aborted") }, applied);
  return Object.assign(error, { name: "AbortError", code: "ABORT_ERR", cause: signal.reason });
}

// Takes bytes and whatever has a text of its own, such as a number, but no plain object or array.
async function toBytes(value) {
  if (ArrayBuffer.isView(value)) {
    return Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  }
  if (value instanceof ArrayBuffer) return Buffer.from(value);
  if (value instanceof Blob) return Buffer.from(await value.arrayBuffer());
  const kind = Object.prototype.toString.call(value);
  if (!value?.toString || Array.isArray(value) || typeof value === "function" ||
      `${value}` === kind) {
    throw new TypeError(`a key or value must be text, bytes or a number, not ${kind}`);
  }
  if (/\p{Surrogate}/u.test(value)) throw new TypeError("the text has half of a surrogate pair");
  return Buffer.from(`${value}`);
}

async function percentEncode(value) {
  return (await toBytes(value)).toString("latin1").replace(
    /[^\w.~-]/g, (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, "0")}`);
}

async function targetOf(path, parameters) {
  const query = [];
  // The server must give up before the client does, or its reason never arrives.
  const all = { ...parameters, timeout: parameters.timeout ?? "2s" };
  for (const [name, value] of Object.entries(all)) {
    if (value === undefined) continue;
    query.push(`${encodeURIComponent(name)}=${await percentEncode(value ?? "null")}`);
  }
  return `/v1/${path}?${query.join("&")}`;
}

function checked(options, ...names) {
  if (typeof options !== "object" || options instanceof AbortSignal ||
      Object.keys(options).some((name) => !names.includes(name))) {
    throw new TypeError(`the options are { ${names.join(", ")} }`);
  }
  return options;
}

// Tolerates the index that Array's `map` passes to a bound `get` or `delete`.
function signalIn(options) {
  return typeof options === "object" ? checked(options, "signal") : {};
}

function ttlOrOptions(argument) {
  const isOptions = argument instanceof AbortSignal || `${argument}` === "[object Object]";
  return isOptions ? checked(argument, "ttl", "signal") : { ttl: argument };
}

// A key is a string if it is UTF-8, and else a Buffer.
function keyOf(item) {
  return item.key ?? (item.key_base64 ? Buffer.from(item.key_base64, "base64") : null);
}

function valueOf(item) {
  if (item.value_base64 !== undefined) return Buffer.from(item.value_base64, "base64");
  return item.value === undefined ? null : Buffer.from(item.value);
}

function changeIndexOf(response) {
  return Number(response.headers.etag.match(/\d+/)[0]);
}

function succeeded(response) {
  if (response.status >= 300) throw new CacheError(response);
  return response;
}

function readSetting(what, path) {
  try {
    return path ? readFileSync(path) : undefined;
  } catch (cause) {
    throw new TypeError(`cannot read ${what}: ${cause.message}`, { cause });
  }
}

// Yields the whole lines of a watch, and ends when its connection does.
async function* linesOf(stream) {
  let rest = "";
  try {
    for await (const chunk of stream.setEncoding("utf8")) {
      const lines = chunk.split("\n");
      lines[0] = rest + lines[0];
      rest = lines.pop();
      yield* lines.map((line) => JSON.parse(line));
    }
  } catch {
    // The caller resumes after the last id.
  }
}

export class Cache {
  #agents;
  #scheme;
  #token;
  #tokenFile;

  // Takes URLs or HOST:PORT, and then options. What is not given is read from the KV_ variables.
  constructor(...nodes) {
    const hasOptions = Object.prototype.toString.call(nodes.at(-1)) === "[object Object]";
    const options = checked(hasOptions ? nodes.pop() : {},
                            "ca", "cert", "key", "token", "tokenFile", "patience");
    const { env } = process;
    const { ca = env.KV_CA, cert = env.KV_CERT, key = env.KV_KEY, token, tokenFile } = options;
    const listed = nodes.length ? nodes.join(" ") : env.KV_URLS ?? "";
    this.nodes = listed.split(/[\s,]+/).filter(Boolean);  // The first one is in use.
    this.idleNames = [];  // Client names that have no write in flight.
    this.patience = options.patience ?? 10;  // For how many seconds a request is retried.
    if (!(this.patience >= 0)) throw new TypeError("patience is a number of seconds");
    const isTokenGiven = token !== undefined || tokenFile !== undefined;
    this.#token = isTokenGiven ? token : env.KV_TOKEN;
    this.#tokenFile = isTokenGiven ? tokenFile : env.KV_TOKEN_FILE;
    this.#scheme = ca || cert ? "https" : "http";
    if (key && !cert) throw new TypeError("a client key (KV_KEY) needs its certificate (KV_CERT)");
    const tls = { ca: readSetting("the CA", ca), cert: readSetting("the client certificate", cert),
                  key: readSetting("the client key", key || cert) };
    let what = `the CA ${ca}`;
    try {
      if (ca) new X509Certificate(tls.ca);  // TLS would ignore a file without a certificate.
      what = `the client certificate ${cert} with its key ${key ?? ""}`;
      if (cert) createSecureContext(tls);
    } catch (cause) {
      throw new TypeError(`cannot load ${what}: ${cause.message}`, { cause });
    }
    this.#agents = { "http:": new http.Agent({ keepAlive: true }),
                     "https:": new https.Agent({ keepAlive: true, ...tls }) };
    for (const node of this.nodes) this.#url(node);
    this.#headers();
  }

  // Closes the idle connections, which keep no process alive. A later call connects again.
  close() {
    for (const agent of Object.values(this.#agents)) {
      for (const socket of Object.values(agent.freeSockets).flat()) socket.destroy();
    }
  }

  async get(key, options = {}) {
    const { status, value } = await this.send("GET", key, {}, undefined, signalIn(options));
    return status === 200 ? value : null;
  }

  async entry(key, options = {}) {
    const response = await this.send("GET", key, {}, undefined, checked(options, "signal"));
    if (response.status !== 200) return null;
    return { key, value: response.value, index: changeIndexOf(response) };
  }

  async set(key, value = "", options = undefined) {
    const { ttl, signal } = ttlOrOptions(options);
    await this.send("PUT", key, { ttl }, await toBytes(value), { signal });
  }

  async compareAndSwap(key, value, index, options = {}) {
    const { ttl, signal } = ttlOrOptions(options);
    if (!Number.isSafeInteger(index)) {
      throw new TypeError("the index must be that of an entry, or 0 for an absent key");
    }
    const response = await this.send("PUT", key, { cas: index, ttl }, await toBytes(value),
                                     { signal });
    return response.status === 412 ? null : changeIndexOf(succeeded(response));
  }

  async delete(key, options = {}) {
    await this.send("DELETE", key, {}, undefined, signalIn(options));
  }

  async incr(key, options = {}) {
    const { by, ttl, bigint, signal } = checked(options, "by", "ttl", "bigint", "signal");
    const response = await this.send("POST", key, { op: "incr", by, ttl }, undefined, { signal });
    return (bigint ? BigInt : Number)(String(succeeded(response).value));
  }

  async touch(key, options) {
    const { ttl, signal } = ttlOrOptions(options);
    const target = await targetOf(`kv/${await percentEncode(key)}`, { op: "touch", ttl });
    // After a 410 the write is applied, and only the value is gone.
    return (await this.#request("POST", target, { signal })).status !== 404;
  }

  async list(prefix = "", options = {}) {
    const { keysOnly: keys, signal } = checked(options, "keysOnly", "signal");
    const entries = [];
    let after;
    do {
      const target = await targetOf("kv", { prefix, after, keys });
      const page = JSON.parse(succeeded(await this.#request("GET", target, { signal })).value);
      for (const item of page.items) {
        const value = valueOf(item) ?? Buffer.alloc(0);
        entries.push({ key: keyOf(item), value, index: item.change_index ?? 0 });
      }
      if (!after) Object.defineProperty(entries, "index", { value: page.index });
      after = page.next;
    } while (after);
    return entries;
  }

  async batch(operations, options = {}) {
    const { signal } = checked(options, "signal");
    const encoded = [];
    for (const { key, value, by, ...rest } of operations) {
      rest.key_base64 = (await toBytes(key)).toString("base64");
      if (value !== undefined) rest.value_base64 = (await toBytes(value)).toString("base64");
      if (by !== undefined) rest.by = String(by);
      encoded.push(rest);
    }
    const body = Buffer.from(JSON.stringify(encoded));
    const response = await this.#request("POST", await targetOf("batch", {}), { body, signal });
    return JSON.parse(succeeded(response).value).results.map((result) => (
      { outcome: result.outcome, value: valueOf(result), index: result.change_index ?? 0 }));
  }

  async *watch(prefix = "", options = {}) {
    const { start, keysOnly: keys, signal } = checked(options, "start", "keysOnly", "signal");
    let from = start;
    let hasGap = false;
    while (true) {
      const target = await targetOf("watch", { format: "ndjson", prefix, from, keys });
      const response = await this.#request("GET", target, { signal, isWatch: true });
      if (response.status === 410 && from !== undefined) {
        [from, hasGap] = [undefined, true];
        continue;
      }
      const { node, stream, headers } = succeeded(response);
      try {
        from = Number(headers["x-kv-watch-from"]);
        // A gap is reported only now, so that data which is read again misses no change.
        if (hasGap) yield { type: "overflow", index: from - 1, key: null, value: null };
        hasGap = false;
        let events = [];  // Those of one log entry wait until the last, which has the id, has come.
        for await (const line of linesOf(stream)) {
          const { event: type, id, index = id } = line;
          if (type === "overflow") events = [];
          if (type === "progress" && events.length) continue;
          if (type !== "progress") {
            events.push({ type, index, key: keyOf(line), value: valueOf(line) });
          }
          if (id === undefined) continue;
          from = id + 1;
          for (const event of events.splice(0)) {
            if (signal?.aborted) throw aborted(node, signal, "no");
            yield event;
          }
        }
      } finally {
        stream.destroy();
      }
      if (signal?.aborted) throw aborted(node, signal, "no");
      this.#leave(node);
      await sleep(50);
    }
  }

  async fill_once(key, compute, options = undefined) {
    const { ttl = 300, signal } = ttlOrOptions(options);
    const bytes = await toBytes(key);
    const join = (...parts) => {
      const joined = Buffer.concat(parts.map((part) => Buffer.from(part)));
      return Buffer.from(String(joined)).equals(joined) ? String(joined) : joined;
    };
    const withinPrefix = join(bytes, ".fill-lock");  // A token for the key may write this one.
    let lock = join("fill/", bytes);
    while (true) {
      const { status, value, index } = await this.send("GET", key, {}, undefined, { signal });
      if (status === 200) return value;
      try {
        // Without the signal, since an aborted write could leave the lock taken.
        if ((await this.incr(lock, { ttl: 30 })) === 1) break;
      } catch (error) {
        if (error.status !== 403 || lock === withinPrefix) throw error;
        lock = withinPrefix;
        continue;
      }
      // Another client computes the value. Wait until the key changes.
      await this.send("GET", key, { index, wait: "2s" }, undefined, { signal });
    }
    try {
      // The previous holder of the lock may have just set it.
      let value = await this.get(key, { signal });
      if (value === null) {
        value = await toBytes(await compute());
        await this.set(key, value, signal ? { ttl, signal } : ttl);
      }
      return value;
    } finally {
      await this.delete(lock);
    }
  }

  // Resolves to { status, value, index, headers }, or throws.
  async send(method, key, parameters = {}, body = undefined, { signal } = {}) {
    const target = await targetOf(`kv/${await percentEncode(key)}`, parameters);
    body = body === undefined || body === null ? undefined : await toBytes(body);
    const response = await this.#request(method, target, { body, signal });
    return response.status === 404 && method !== "GET" ? succeeded(response) : response;
  }

  // A name is kept until it has been idle for a minute, since each one costs the cluster memory.
  takeName() {
    const name = this.idleNames.pop();
    if (name && performance.now() < name.expires) return name;
    this.idleNames.length = 0;  // The others have been idle for longer.
    return { id: randomUUID(), sequence: 0, expires: performance.now() + 60_000 };
  }

  async #request(method, target, options) {
    if (!this.nodes.length) throw new TypeError("no node is known: pass URLs, or set KV_URLS");
    const { signal } = options;
    if (signal !== undefined && !(signal instanceof AbortSignal)) {
      throw new TypeError("signal must be an AbortSignal");
    }
    const headers = this.#headers();
    const isWrite = method !== "GET";
    let name = null;
    if (isWrite) {
      name = this.takeName();
      name.sequence += 1;
      name.expires = performance.now() + 60_000;
      headers["Idempotency-Key"] = `${name.id}:${name.sequence}`;
    }
    const deadline = performance.now() + 1000 * this.patience;
    const untrusted = new Set();
    let applied = "no";
    let reported = null;
    while (!signal?.aborted) {
      const node = this.nodes[0];
      const response = await this.#attempt(node, method, target, headers, options);
      const { status } = response;
      if ((status >= 200 && status < 300) || [404, 410, 412].includes(status)) {
        // A 404 may come from a wrong path, where the cluster has not seen the name.
        if (name && (status !== 404 || name.sequence > 1)) this.idleNames.push(name);
        return response;
      }
      const outcome = isWrite && (status || response.isSent) ? new CacheError(response).applied
                                                             : "no";
      if (outcome !== "no" && applied !== "yes") applied = outcome;
      if (signal?.aborted) break;
      if (status || !reported?.status) reported = response;  // It says more than a network error.
      if (response.isUntrusted) untrusted.add(node);
      if (status !== 403) {
        this.#leave(node);
      } else if (name) {
        name.sequence -= 1;  // The cluster has not seen this number.
        this.idleNames.push(name);
      }
      name = null;  // No later write uses this name.
      if (!RETRYABLE.includes(status) || performance.now() > deadline ||
          this.nodes.every((each) => untrusted.has(each))) {
        throw new CacheError(reported, applied);
      }
      await sleep(50);
    }
    throw aborted(this.nodes[0], signal, applied);
  }

  // Reports a network error as status 0. A watch that has begun is returned as `stream`.
  #attempt(node, method, target, headers, { body, signal, isWatch }) {
    const url = this.#url(node);
    const isTls = url.protocol === "https:";
    const path = url.pathname.replace(/\/+$/, "") + target;
    const agent = this.#agents[url.protocol];
    if (body) headers = { ...headers, "Content-Length": body.length };
    // Given the URL itself, the https of Node.js 18 ignores `path`.
    const { hostname, port } = urlToHttpOptions(url);
    const transport = isTls ? https : http;
    const request = transport.request({ hostname, port, method, path, headers, agent });
    return new Promise((resolve) => {
      let isSent = false;
      const fail = (cause) => {
        const isUntrusted = Boolean(request.socket?.authorizationError);
        resolve({ node, status: 0, cause, isSent, isUntrusted });
        request.destroy();
      };
      const abort = () => fail(new Error("aborted"));
      signal?.addEventListener("abort", abort);
      request.on("close", () => signal?.removeEventListener("abort", abort));
      request.on("error", fail).on("timeout", () => fail(new Error("timed out")));
      request.on("socket", (socket) => {
        isSent = request.reusedSocket;
        socket.setTimeout(3000);  // The request's own timeout begins only once it is connected.
        if (isSent) return;
        const timedOut = () => fail(new Error("timed out"));
        socket.once("timeout", timedOut).once(isTls ? "secureConnect" : "connect", () => {
          isSent = true;
          socket.off("timeout", timedOut);
        });
      });
      request.setTimeout(3000);
      request.on("response", (stream) => {
        const { statusCode: status, headers } = stream.on("error", fail);
        const response = { node, status, headers, index: headers["x-raft-index"] ?? null };
        if (isWatch && status === 200) {
          request.setTimeout(20_000);  // A node reports its position every 15 s.
          return resolve({ ...response, stream });
        }
        const chunks = [];
        stream.on("data", (chunk) => chunks.push(chunk));
        stream.on("end", () => resolve({ ...response, value: Buffer.concat(chunks) }));
      });
      request.end(body);
    });
  }

  #leave(node) {
    // A concurrent call may have moved to the next node already.
    if (node === this.nodes[0]) this.nodes.push(this.nodes.shift());
  }

  #url(node) {
    const text = String(node);
    try {
      const url = new URL(text.includes("://") ? text : `${this.#scheme}://${text}`);
      if (url.protocol in this.#agents && !/[@?#]/.test(text)) return url;
    } catch {
      // The error below says more than "Invalid URL".
    }
    const shown = text.replace(/[^/]*@/, "...@");
    throw new TypeError(`a node is HOST:PORT or a URL such as https://HOST:PORT, not "${shown}"`);
  }

  // Reads the token file each time, so that a replaced token takes effect.
  #headers() {
    const token = this.#token || readSetting("the token file", this.#tokenFile)?.toString();
    if (token === undefined) return {};
    if (typeof token !== "string" || !/^[^\0- \x7f]+$/.test(token.trim())) {
      throw new TypeError("a token is one word, and a token file holds only that word");
    }
    return { Authorization: `Bearer ${Buffer.from(token.trim()).toString("latin1")}` };
  }
}
