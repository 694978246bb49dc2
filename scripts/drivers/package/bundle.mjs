/** Bundles app.mjs of the working directory with webpack and rollup, as ES module and as CommonJS; prints the files. */

import nodeResolve from '@rollup/plugin-node-resolve';
import { rollup } from 'rollup';
import webpack from 'webpack';

async function withRollup(format, file) {
  const bundle = await rollup({ input: 'app.mjs', plugins: [nodeResolve()], onwarn: refuse });
  await bundle.write({ file, format, inlineDynamicImports: true });
}

function withWebpack(output, experiments = {}) {
  const input = {
    mode: 'production',
    target: 'node26',
    context: process.cwd(),
    entry: './app.mjs',
  };
  return new Promise((resolve, reject) => {
    webpack({ ...input, experiments, output }, (error, stats) => {
      const { errors = [], warnings = [] } = stats?.toJson() ?? {};
      const [first] = [error, ...errors, ...warnings].filter(Boolean);
      if (first === undefined) resolve();
      else reject(new Error(first.message));
    });
  });
}

/** Circles inside the library would be a warning of every application. */
function refuse(warning) {
  throw new Error(warning.message);
}

const path = process.cwd();
await withRollup('es', 'rollup.mjs');
await withRollup('cjs', 'rollup.cjs');
await withWebpack({ path, filename: 'webpack.cjs' });
await withWebpack({ path, filename: 'webpack.mjs', module: true, chunkFormat: 'module' }, { outputModule: true });
console.log('rollup.mjs rollup.cjs webpack.cjs webpack.mjs');
