import { expect, it } from 'vitest';
import { releaseOf, RELEASES } from '../../scripts/lib/releases.mjs';
import { IS_FULL } from '../depth.js';
import { hasRelease } from './has-release.js';
import { expectReleaseToKeepIndexes } from './released-writers.js';
import { DRIVER_TIMEOUT, runDriver } from './run-driver.js';

const VERSIONS = RELEASES.filter(({ clusterVersion }) => clusterVersion > 0).map(
  ({ version }) => version,
);

/** Each depth checks the stored data of every release, and a rolling upgrade from the latest one. */
function flagsFor(version: string): string[] {
  const [isLatest, isOldest] = [version === VERSIONS[0], version === VERSIONS.at(-1)];
  if (IS_FULL) return isLatest || isOldest ? [] : ['--short'];
  return isLatest ? ['--short'] : ['--data-only'];
}

for (const version of VERSIONS) {
  it.runIf(hasRelease(version))(
    `a cluster of release ${version} is upgraded`,
    DRIVER_TIMEOUT,
    async () => {
      const output = await runDriver(`upgrade --from ${version}`, ...flagsFor(version));
      expect(output).toContain('upgrade: passed');
    },
  );
}

it.runIf(hasRelease('0.6.0'))(
  'release 0.6.0 treats a defined collection as documented',
  DRIVER_TIMEOUT,
  () => expectReleaseToKeepIndexes(releaseOf('0.6.0').commit),
);
