// Compiles one program in each module mode of TypeScript, and runs the results.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import ts from "typescript";

const PROGRAM = `
import { Keyv } from "keyv";
import { Cache, CacheError, Lock, LockLost, countRequest, isAllowed } from "kvserver-client";
import type { Quota, Settings } from "kvserver-client";
IMPORT_STORE;

const settings: Settings = { patience: 240, timeout: 5, batchWrites: true };
const store: Store = new Store([], { ...settings, prefix: "keyv/typed/" });
const cache: Cache = store.cache;
async function main() {
  await new Keyv(store).set("key", 1);
  const values: (Uint8Array | null)[] = await cache.getMany(["keyv/typed/keyv:key"]);
  const error = await cache.get("other").catch((error: unknown) => error);
  console.log(cache instanceof Cache, error instanceof CacheError, String(values[0]));
  const lock = new Lock(cache, "job", { prefix: "keyv/typed/", ttl: 60, value: "here" });
  const isHeld: boolean = await lock.hold(async (held) => held.isHeld() && !held.signal.aborted);
  const isLost = await lock.renew().catch((error: unknown) => error instanceof LockLost);
  const quota: Quota = await countRequest(cache, "ann", { prefix: "keyv/typed/" });
  console.log(isHeld, isLost, quota.isAllowed,
              await isAllowed(cache, "ann", { prefix: "keyv/typed/" }));
  // @ts-expect-error
  if (!values) await cache.set("key", { a: 1 });
  // @ts-expect-error
  if (!values) new Store([], { prefix: 1 });
}
main();
`;
const DEFAULT = 'import Store from "kvserver-client/keyv"';
const REQUIRE = 'import Store = require("kvserver-client/keyv")';
const MODES = [
  ["commonjs", "node10", "cts", DEFAULT], ["commonjs", "node10", "cts", REQUIRE],
  ["esnext", "node10", "mts", DEFAULT, { allowSyntheticDefaultImports: true }],
  ["node16", "node16", "cts", DEFAULT], ["node16", "node16", "mts", DEFAULT],
  ["nodenext", "nodenext", "cts", REQUIRE], ["nodenext", "nodenext", "mts", DEFAULT],
  ["esnext", "bundler", "mts", DEFAULT], ["preserve", "bundler", "mts", DEFAULT],
];

const libraries = new Map();  // Parsing TypeScript's own files takes most of the time.
for (const [at, [module, moduleResolution, suffix, importing, more]] of MODES.entries()) {
  const file = `user-${at}.${suffix}`;
  writeFileSync(file, PROGRAM.replace("IMPORT_STORE", importing));
  const { options } = ts.convertCompilerOptionsFromJson(
    { module, moduleResolution, target: "es2022", strict: true, skipDefaultLibCheck: true,
      types: [], ...more }, ".");
  const host = ts.createCompilerHost(options);
  const { getSourceFile } = host;
  host.getSourceFile = (name, ...rest) => {
    if (!name.includes("/typescript/lib/")) return getSourceFile(name, ...rest);
    return libraries.get(name) ?? libraries.set(name, getSourceFile(name, ...rest)).get(name);
  };
  const program = ts.createProgram([file], options, host);
  const mode = `${module} ${moduleResolution} ${file}`;
  const complaints = ts.formatDiagnostics(ts.getPreEmitDiagnostics(program), host);
  assert.ok(!complaints, `${mode}: ${complaints}`);
  program.emit();
  const output = execFileSync(process.execPath, [file.replace(/ts$/, "js")], { encoding: "utf8" });
  assert.equal(output, 'true true {"value":1}\ntrue true true true\n', mode);
}
