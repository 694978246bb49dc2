/**
 * Builds the library once in each format. A program gets only one of them, however it imports nokv, so it never has two copies:
 *
 *   dist/**.js      ES modules, for bundlers
 *   dist/node/**    CommonJS, which Node and Jest run for both `import` and `require`
 *
 * Every entry of package.json's `exports` that has a `module` is built, dist/NAME.js from src/NAME.ts. Shared code goes into chunks, so
 * that all entries use the same error classes.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { dirname, join } from 'node:path';
import { build } from 'esbuild';

/** Packages in CommonJS call `require`, which ES modules have not; what `import` names stays as it is. */
const requiredBuiltins = {
  name: 'required-builtins',
  setup(builder) {
    const namespace = 'required-builtins';
    builder.onResolve({ filter: /^[\w:/]+$/ }, ({ path, kind }) =>
      kind === 'require-call' && isBuiltin(path) ? { path, namespace } : undefined,
    );
    builder.onLoad({ filter: /./, namespace }, ({ path }) => ({
      contents: `module.exports = process.getBuiltinModule('${path}');`,
    }));
  },
};

/** Names of the entries, such as 'index'. */
export function libraryEntries(pjson) {
  const modules = Object.values(pjson.exports).map((target) => target.module);
  return modules.filter(Boolean).map((path) => /^\.\/dist\/(.+)\.js$/.exec(path)[1]);
}

/** Writes both forms; returns what esbuild says of their inputs. */
export async function buildLibrary(root, pjson, options) {
  const entries = libraryEntries(pjson).map((name) => [name, `src/${name}.ts`]);
  const common = {
    absWorkingDir: root,
    entryPoints: Object.fromEntries(entries),
    chunkNames: 'chunk-[hash]',
    bundle: true,
    inject: [join(root, 'scripts/build/text-classes.mjs')],
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: 'node20.19',
    legalComments: 'none',
    metafile: true,
    logLevel: 'warning',
    ...options,
    plugins: [...options.plugins, requiredBuiltins],
  };
  const { metafile } = await build({ ...common, outdir: 'dist' });
  const { outputFiles } = await build({
    ...common,
    outdir: 'dist/node',
    define: { 'import.meta.url': 'FILE_OF_NOKV' },
    write: false,
  });
  for (const { path, text } of outputFiles) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, toCommonJs(text));
  }
  writeFileSync(join(root, 'dist/node/package.json'), '{ "type": "commonjs" }\n');
  return metafile;
}

/**
 * esbuild's own CommonJS reads every imported name through two getters, which makes a `get` take a third longer. Its ES modules
 * are regular enough to be written again: imports and exports are statements of their own, at the start of a line.
 */
function toCommonJs(text) {
  const loaded = (path) =>
    // process.getBuiltinModule works wherever this code is run or bundled, even without `require`.
    path.startsWith('node:') ? `process.getBuiltinModule("${path}")` : `require("${path}")`;
  const body = text
    .replace(
      /^import \{([^}]*)\} from "([^"]+)";$/gm,
      (_, names, path) =>
        `const {${names.replace(/([\w$]+) as ([\w$]+)/g, '$1: $2')}} = ${loaded(path)};`,
    )
    .replace(
      /^import (?:\* as )?([\w$]+) from "([^"]+)";$/gm,
      (_, name, path) => `const ${name} = ${loaded(path)};`,
    )
    .replace(/^import "([^"]+)";$/gm, (_, path) => `${loaded(path)};`)
    .replace(/\bimport\("([^"]+)"\)/g, (_, path) => `Promise.resolve().then(() => ${loaded(path)})`)
    .replace(/^export \{([^}]*)\};$/gm, (_, names) =>
      names
        .split(',')
        .map((name) => name.trim().split(' as '))
        .map(([local, exported = local]) => `exports.${exported} = ${local};`)
        .join('\n'),
    );
  const left = /^(import|export)\b.*/m.exec(body);
  if (left !== null) throw new Error(`Cannot write as CommonJS: ${left[0]}`);
  // A bundler may make an ES module of it, which has no __filename.
  const file = 'const FILE_OF_NOKV = typeof __filename === "string" ? __filename : undefined;';
  return `"use strict";\n${body.includes('FILE_OF_NOKV') ? `${file}\n` : ''}${body}`;
}
