/**
 * Compares behaviour: runs the programs of bursts.ts with the clients of releases, and with the client of this build.
 */

import { createRequire } from 'node:module';
import { join } from 'node:path';
import { isAtLeast } from '../../lib/releases.mjs';
import { loadSources } from './load-source.mjs';

/**
 * The client of this release refuses calls of each burst. A burst that it completes is too mild to show that
 * regression.
 */
const REFUSING_RELEASE = '0.7.0';

/** Returns a description of each break. Release 0.6.0 is the first one that promises these bursts. */
export async function checkBursts(root, scratch, releases) {
  const source = join(root, 'scripts/drivers/compat/bursts.ts');
  const { BURSTS, faultsOf } = await loadSources([source], join(scratch, 'bursts.mjs'));
  const clients = new Map();
  for (const { version, folder } of releases.filter((release) => isAtLeast(release, '0.6.0'))) {
    clients.set(version, await loadSources([join(folder, 'src/client/index.ts')], join(folder, 'client.mjs')));
  }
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
