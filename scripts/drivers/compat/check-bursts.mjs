/** Compares behaviour: runs the programs of bursts.ts with the clients of releases, and with the client of this build. */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';
import { isAtLeast } from '../../lib/releases.mjs';

/** The client of this release refuses calls of each burst. A burst that it completes is too mild to show that regression. */
const REFUSING_RELEASE = '0.7.0';

/** Bundles a module into `outfile` and loads it, which takes a fraction of the time of a release's whole build. */
async function load(source, outfile) {
  await build({
    entryPoints: [source],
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

/** Returns a description of each break. Release 0.6.0 is the first one that promises these bursts. */
export async function checkBursts(root, scratch, releases) {
  const source = join(root, 'scripts/drivers/compat/bursts.ts');
  const { BURSTS, faultsOf } = await load(source, join(scratch, 'bursts.mjs'));
  const clients = new Map();
  for (const { version, folder } of releases.filter((release) => isAtLeast(release, '0.6.0')))
    clients.set(
      version,
      await load(join(folder, 'src/client/index.ts'), join(folder, 'client.mjs')),
    );
  clients.set('this build', createRequire(import.meta.url)(join(root, 'entry/client.cjs')));
  const breaks = [];
  for (const [name, { connectWithEnv }] of clients) {
    for (const burst of BURSTS) {
      const faults = await faultsOf(burst, connectWithEnv);
      const result = `${name}: ${burst.name}: ${faults.join(', ') || 'all calls succeed'}`;
      const mustFail = name === REFUSING_RELEASE;
      const hasFailed = faults.length > 0;
      if (hasFailed === mustFail) console.log(mustFail ? `${result}, as expected` : result);
      else breaks.push(mustFail ? `${result}, so this burst is too mild` : result);
    }
  }
  return breaks;
}
