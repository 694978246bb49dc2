/**
 * Builds the type declarations that the library's entry points reach, for TypeScript 5.4 and later, with or without
 * skipLibCheck. Each exists once, as a CommonJS module, which both `import` and `require` can use.
 */

import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { withPackages } from './package-types.mjs';

/** None of TypeScript's default libraries declares `Symbol.dispose`. */
const HEAD = '/// <reference lib="esnext.disposable" />\n';

/** Checks the types of the sources, and writes dist/types. */
export function buildTypes(root, entries) {
  const all = join(root, 'dist', 'declarations');
  const compiler = join(root, 'node_modules', 'typescript7', 'bin', 'tsc');
  const flags = ['-p', root, '--emitDeclarationOnly', '--stripInternal', '--outDir', all];
  const { status } = spawnSync(process.execPath, [compiler, ...flags], { stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
  const types = join(root, 'dist', 'types');
  const entryFiles = entries.map((source) => join(all, source.replace(/^src\/(.*)\.ts$/, '$1.d.ts')));
  for (const [file, text] of reachable([...entryFiles])) {
    const target = join(types, relative(all, file));
    mkdirSync(dirname(target), { recursive: true });
    const isEntry = entryFiles.includes(file);
    const declared =
      (isEntry ? HEAD : '') + withPackages(root, types, target, forOlderCompilers(isEntry ? text : nameable(text)));
    writeFileSync(target, declared);
    // `import` treats a whole CommonJS module as its default export, so an entry with a default export also needs an ES
    // module declaration.
    if (isEntry && text.includes('export default')) {
      writeFileSync(target.replace(/\.d\.ts$/, '.d.mts'), declared);
    }
  }
  writeFileSync(join(types, 'package.json'), '{ "type": "commonjs" }\n');
  rmSync(all, { recursive: true });
}

/** Returns the files and everything that they import, with their texts. */
export function reachable(files) {
  const found = new Map();
  for (let file = files.pop(); file !== undefined; file = files.pop()) {
    if (found.has(file)) continue;
    const text = readFileSync(file, 'utf8');
    found.set(file, text);
    for (const [, path] of text.matchAll(/(?:\bfrom |\bimport\()['"](\.[^'"]+)\.js['"]/g)) {
      files.push(join(dirname(file), `${path}.d.ts`));
    }
  }
  return found;
}

/**
 * Exports the interfaces and classes that a module keeps to itself. A program with declaration output must name every
 * type that it infers from our signatures. If no entry point exports such a type, the compiler imports it through
 * `nokv/internal-types/*` (package.json).
 */
export function nameable(text) {
  return text.replace(/^(?=interface |declare (abstract )?class )/gm, 'export ');
}

/**
 * Rewrites declarations so that every supported compiler accepts them. Before TypeScript 5.7, byte arrays had no type
 * parameter, and a program without Node's types has no `Buffer`.
 */
function forOlderCompilers(text) {
  return text
    .replace(/(?<=[:<|] ?)Buffer\b/g, 'Uint8Array')
    .replace(/\b(\w+Array|DataView)<ArrayBufferLike>/g, '$1')
    .replace(/\b(\w+Array)<ArrayBuffer>/g, "ReturnType<$1['slice']>");
}
