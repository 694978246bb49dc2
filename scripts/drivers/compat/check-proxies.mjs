/**
 * Compares behaviour: a call through a `Proxy` that works with a release must work with this build. proxies.ts makes
 * the calls.
 */

import { join } from 'node:path';
import { isAtLeast } from '../../lib/releases.mjs';
import { loadSources } from './load-source.mjs';

const SOURCES = ['src/index.ts', 'src/client/index.ts', 'src/engine/jobs.ts'];
/** With every release, more calls work. Fewer mean that proxies.ts is broken. */
const WORKING_CALLS_MIN = 50;

/** Returns a description of each break. Release 0.4 is the first one that has handles without private members. */
export async function checkProxies(root, scratch, releases) {
  const source = join(root, 'scripts/drivers/compat/proxies.ts');
  const { outcomesOf } = await loadSources([source], join(scratch, 'proxies.mjs'));
  const outcomesIn = async (folder, name) => {
    const sources = SOURCES.map((path) => join(folder, path));
    return outcomesOf(await loadSources(sources, join(scratch, `library-${name}.mjs`)));
  };
  const current = await outcomesIn(root, 'current');
  const breaks = [];
  for (const { version, folder } of releases.filter((release) => isAtLeast(release, '0.4'))) {
    const working = [...(await outcomesIn(folder, version))].filter(([, error]) => error === '');
    console.log(`${version}: ${working.length} calls through a proxy compared`);
    if (working.length < WORKING_CALLS_MIN) breaks.push(`${version}: too few calls work`);
    for (const [name] of working) {
      const error = current.get(name) ?? 'it is gone';
      if (error !== '') breaks.push(`${version}: through a proxy: ${name}: ${error}`);
    }
  }
  return breaks;
}
