/**
 * The worker thread: src/env/workers/worker-entry.ts and all it needs, as one text that runs as a script and as a module, from a
 * file and from memory. Whatever contains the executor contains this text, in the place of src/env/workers/worker-code.ts.
 */
import { build } from 'esbuild';

/** `import` is not for scripts and `require` not for modules: Node's own modules come from where both find them. */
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

/** The text, and what esbuild says of its inputs. */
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
    // Names stay, for stacks and profiles.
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

/** A plugin that gives every bundle with the executor the text. */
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
