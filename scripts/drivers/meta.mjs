/**
 * Random programs under many option sets, compared with a model (test/metamorphic):
 *
 *   npm run test:meta -- --programs 200 --operations 10000 --options 10 --seed 1
 *   npm run test:meta -- --member      opens the database with multiProcess
 *
 * Invariant checks are on unless NOKV_INVARIANTS=0. Harness and engine are bundled first: a loader's helpers around
 * every function would cost a tenth of the time.
 */

import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';
import { NODE_TARGET } from '../lib/node-version.mjs';
import { ROOT } from '../lib/nokv.mjs';
import { answerHelp, orUsage } from '../lib/usage.mjs';

answerHelp(import.meta.url);

const bundle = join(ROOT, 'dist', 'meta', 'main.mjs');

await build({
  entryPoints: [join(ROOT, 'test', 'metamorphic', 'main.ts')],
  outfile: bundle,
  bundle: true,
  format: 'esm',
  platform: 'node',
  target: NODE_TARGET,
  sourcemap: true,
  external: ['fs-native-extensions', 'lz4-napi'],
  logLevel: 'warning',
});
process.env.NOKV_INVARIANTS ??= '1';
process.setSourceMapsEnabled(true);
const { main, readSettings } = await import(pathToFileURL(bundle).href);
process.exitCode = await main(orUsage(import.meta.url, () => readSettings(process.argv.slice(2))));
