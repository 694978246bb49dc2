import { expect, it } from 'vitest';
import { releaseOf, RELEASES } from '../../scripts/lib/releases.mjs';
import { hasRelease } from './has-release.js';
import { expectReleaseToKeepIndexes } from './released-writers.js';
import { DRIVER_TIMEOUT, runDriver } from './run-driver.js';

// These are the oldest release with a cluster, the oldest one whose change logs the driver checks, and the latest one.
const UPGRADES = [['0.4'], ['0.6.0', '--short'], [RELEASES[0].version, '--short']] as const;

for (const [version, ...flags] of UPGRADES) {
  it.runIf(hasRelease(version))(
    `a cluster of release ${version} is upgraded under load`,
    DRIVER_TIMEOUT,
    async () => {
      expect(await runDriver(`upgrade --from ${version}`, ...flags)).toContain('upgrade: passed');
    },
  );
}

it.runIf(hasRelease('0.6.0'))(
  'release 0.6.0 treats a defined collection as documented',
  DRIVER_TIMEOUT,
  () => expectReleaseToKeepIndexes(releaseOf('0.6.0').commit),
);
