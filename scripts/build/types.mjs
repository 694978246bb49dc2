/**
 * Builds the type declarations of the library's entry points, for TypeScript 5.4 and later, with or without
 * skipLibCheck. Each entry point has one file, a CommonJS module, which both `import` and `require` can use.
 */

import { spawnSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

/** Checks the types of the sources, and writes dist/types. */
export async function buildTypes(root, sources) {
  const all = join(root, 'dist', 'declarations');
  const compiler = join(root, 'node_modules', 'typescript7', 'bin', 'tsc');
  const flags = ['-p', root, '--emitDeclarationOnly', '--stripInternal', '--outDir', all];
  const { status } = spawnSync(process.execPath, [compiler, ...flags], { stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
  // These modules load the compiler's API, which the builds without types should not wait for.
  const { bundleTypes } = await import('./bundle-types.mjs');
  const { programWithPackages } = await import('./package-types.mjs');
  const entries = Object.fromEntries(
    sources.map((source) => [nameOf(source), join(all, source.replace(/^src\/(.*)\.ts$/, '$1.d.ts'))]),
  );
  const types = join(root, 'dist', 'types');
  mkdirSync(types);
  for (const [name, text] of Object.entries(bundleTypes(programWithPackages(Object.values(entries)), entries))) {
    writeFileSync(join(types, `${name}.d.ts`), forOlderCompilers(text));
    // `import` treats a whole CommonJS module as its default export, so an entry with a default export also needs an ES
    // module declaration.
    const [, main] = /^export \{ (\w+) as default \};$/m.exec(text) ?? [];
    if (main === undefined) continue;
    const from = `from './${name}.js';\n`;
    writeFileSync(join(types, `${name}.d.mts`), `export * ${from}export { ${main} as default } ${from}`);
  }
  writeFileSync(join(types, 'package.json'), '{ "type": "commonjs" }\n');
  rmSync(all, { recursive: true });
}

/** Returns the name of an entry point's declarations: `index` for src/index.ts, and otherwise that of its folder. */
const nameOf = (source) => (dirname(source) === 'src' ? 'index' : basename(dirname(source)));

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
