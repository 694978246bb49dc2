/**
 * Builds the library as ES modules, for bundlers. Node and Jest run another build for both `import` and `require`
 * (node.mjs), so a program never gets two copies, however it imports nokv.
 *
 * Each of LIBRARY_ENTRIES becomes dist/NAME.js, the `module` of an entry in package.json's `imports`. Shared code goes
 * into chunks, so that all entries use the same error classes.
 */

import { isBuiltin } from 'node:module';
import { join } from 'node:path';
import { build } from 'esbuild';
import { NODE_CHECK, NODE_TARGET } from '../lib/node-version.mjs';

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

/** The source of each entry point, by the name of its built files. */
export const LIBRARY_ENTRIES = {
  index: 'src/index.ts',
  'client/index': 'src/library/client/index.ts',
  'config/index': 'src/cluster/config/index.ts',
  'keyv/index': 'src/library/keyv/index.ts',
  'level/index': 'src/library/level/index.ts',
};

/** Returns the options of esbuild that this build and the one for Node have in common. */
export function libraryOptions(root, options) {
  return {
    absWorkingDir: root,
    bundle: true,
    format: 'esm',
    platform: 'node',
    target: NODE_TARGET,
    legalComments: 'none',
    metafile: true,
    logLevel: 'warning',
    ...options,
    plugins: [...options.plugins, requiredBuiltins],
  };
}

/** Writes the ES modules, and returns esbuild's metadata about their inputs. */
export async function buildLibrary(root, options) {
  const { metafile } = await build({
    ...libraryOptions(root, options),
    entryPoints: LIBRARY_ENTRIES,
    inject: [join(root, 'scripts/build/text-classes.mjs')],
    banner: { js: NODE_CHECK },
    chunkNames: 'chunk-[hash]',
    splitting: true,
    outdir: 'dist',
  });
  return metafile;
}
