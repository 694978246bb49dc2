/**
 * Builds the type declarations that the library's entry points reach, for TypeScript 5.4 and later, with or without
 * skipLibCheck. Each exists once, as a CommonJS module, which both `import` and `require` can use.
 */

import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';
import { withPackages } from './package-types.mjs';
import { RELEASED_TYPES } from './released-types.mjs';

/** None of TypeScript's default libraries declares `Symbol.dispose`. */
const HEAD = '/// <reference lib="esnext.disposable" />\n';

/**
 * The modules whose declarations the package publishes. Each is a path below `nokv/internal-types`, which must resolve
 * for ever.
 */
const PATH_LIST = 'scripts/build/published-types.txt';

/** Checks the types of the sources, and writes dist/types. */
export function buildTypes(root, entries) {
  const all = join(root, 'dist', 'declarations');
  const compiler = join(root, 'node_modules', 'typescript7', 'bin', 'tsc');
  const flags = ['-p', root, '--emitDeclarationOnly', '--stripInternal', '--outDir', all];
  const { status } = spawnSync(process.execPath, [compiler, ...flags], { stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
  const releasedFiles = [];
  for (const [name, text] of Object.entries(RELEASED_TYPES)) {
    const file = join(all, `${name}.d.ts`);
    writeFileSync(file, `${existsSync(file) ? readFileSync(file, 'utf8') : ''}${text}\n`);
    releasedFiles.push(file);
  }
  const types = join(root, 'dist', 'types');
  const entryFiles = entries.map((name) => join(all, `${name}.d.ts`));
  const published = reachable([...entryFiles, ...releasedFiles]);
  const problems = pathProblems(
    Array.from(published.keys(), (file) => relative(all, file).replaceAll(sep, '/').slice(0, -'.d.ts'.length)),
    readFileSync(join(root, PATH_LIST), 'utf8'),
  );
  if (problems.length > 0) {
    console.error(problems.join('\n'));
    process.exit(1);
  }
  for (const [file, text] of published) {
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

/** Compares the paths that a build would publish with the text of the committed list, and describes each difference. */
export function pathProblems(paths, listText) {
  const listed = listText.split(/\r?\n/).filter((line) => line !== '');
  const added = paths.filter((path) => !listed.includes(path));
  const dropped = listed.filter((path) => !paths.includes(path));
  return [
    ...added.map(
      (path) => `A public type now reaches src/${path}.ts. Keep that module private, or add "${path}" to ${PATH_LIST}.`,
    ),
    ...dropped.map(
      (path) =>
        `No public type reaches src/${path}.ts any more. If a release has published it, add it to ` +
        `scripts/build/released-types.mjs. Otherwise remove it from ${PATH_LIST}.`,
    ),
  ];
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
