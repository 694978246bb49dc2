/**
 * Bundles src/env/workers/worker-entry.ts and its dependencies into one string. That code runs as a script or a module, from a file or from
 * memory. It replaces src/env/workers/worker-code.ts in every bundle that contains the executor.
 */
import { build } from 'esbuild';

/** Loads Node's built-in modules with process.getBuiltinModule, because scripts lack `import` and modules lack `require`. */
export const builtinsOfProcess = {
  name: 'builtins-of-process',
  setup(builder) {
    const namespace = 'builtins-of-process';
    builder.onResolve({ filter: /^node:/ }, ({ path }) => ({ path, namespace }));
    builder.onLoad({ filter: /./, namespace }, ({ path }) => ({
      contents: `module.exports = process.getBuiltinModule('${path}');`,
    }));
  },
};

/** Returns the worker's code, and esbuild's metadata about its inputs. */
export async function buildWorker(root, external) {
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    entryPoints: ['src/env/workers/worker-entry.ts'],
    outfile: 'worker-entry.js',
    write: false,
    metafile: true,
    bundle: true,
    format: 'iife',
    platform: 'node',
    target: 'node20.19',
    // Identifiers are not minified, so that stack traces and profiles stay readable.
    minifySyntax: true,
    minifyWhitespace: true,
    legalComments: 'none',
    external,
    define: { 'import.meta.url': 'undefined' },
    plugins: [builtinsOfProcess],
    logLevel: 'warning',
  });
  return { code: `${outputFiles[0].text}//# sourceURL=nokv-worker.js\n`, metafile };
}

/** Returns a plugin that embeds the worker's code in every bundle that contains the executor. */
export function embedWorker(code) {
  const contents = `const CODE = ${JSON.stringify(code)};\nexport const workerCode = () => CODE;\n`;
  return {
    name: 'embed-worker',
    setup(builder) {
      const filter = /[\\/]src[\\/]env[\\/]workers[\\/]worker-code\.ts$/;
      builder.onLoad({ filter }, () => ({ contents }));
    },
  };
}
