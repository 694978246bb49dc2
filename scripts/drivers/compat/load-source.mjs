/** Loads TypeScript sources by bundling them, which takes a fraction of the time of a release's whole build. */

import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';

/** Returns the exports of all `sources`, which are absolute paths. */
export async function loadSources(sources, outfile) {
  await build({
    stdin: {
      contents: sources.map((source) => `export * from ${JSON.stringify(source)};`).join('\n'),
      resolveDir: '/',
    },
    outfile,
    bundle: true,
    format: 'esm',
    platform: 'node',
    target: 'node20',
    packages: 'external',
    logLevel: 'error',
  });
  return import(pathToFileURL(outfile).href);
}
