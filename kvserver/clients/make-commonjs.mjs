// Writes the folder commonjs, from which `require` loads the package. npm runs this when it packs.
// The modules use only the simple forms of `import` and `export` that are replaced here.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";

const here = new URL(".", import.meta.url);
mkdirSync(new URL("commonjs", here), { recursive: true });

function convert(source, target, change) {
  const text = readFileSync(new URL(source, here), "utf8").replace("./cache.mjs", "./cache.cjs");
  writeFileSync(new URL(`commonjs/${target}`, here),
                `// make-commonjs.mjs has made this file from ${source}.\n${change(text)}`);
}

function script(text, exports) {
  const body = text.replace(/^import (.+) from (".+");$/gm, (line, names, path) => (
    `const ${names.replaceAll(" as ", ": ")} = require(${path});`));
  return `"use strict";\n${body.replace(/^export (default )?/gm, "")}\n${exports}\n`;
}

convert("cache.mjs", "cache.cjs", (text) => script(
  text, "module.exports = { Cache, CacheError, Lock, LockLost, countRequest, isAllowed };"));
convert("cache.d.mts", "cache.d.cts", (text) => text);

// `require` returns the class itself. Code that was compiled from an `import` reads its `default`.
convert("keyv.mjs", "keyv.cjs", (text) => script(text, "module.exports = Store.default = Store;"));
convert("keyv.d.mts", "keyv.d.cts", (text) => `${text.replace("export default", "declare")}
declare namespace Store { export { Store as default }; }
export = Store;
`);
