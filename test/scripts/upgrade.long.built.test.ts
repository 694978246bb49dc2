import { expect, it } from 'vitest';
import { releaseOf, RELEASES } from '../../scripts/lib/releases.mjs';
import { IS_FULL } from '../support/depth.js';
import { hasReleaseToRun } from './has-release.js';
import { expectReleaseToKeepIndexes } from './released-writers.js';
import { DRIVER_TIMEOUT, runDriver } from './run-driver.js';

const VERSIONS = RELEASES.filter(({ clusterVersion }) => clusterVersion > 0).map(({ version }) => version);

/**
 * The full depth upgrades every node of the oldest and of the latest release. Any other run ends while the cluster is
 * mixed. Release 0.8.0 is the last whose leaders never hibernate early, so its cluster has enough regions for the new
 * stores to do so.
 */
function flagsFor(version: string): string[] {
  const isWhole = IS_FULL && (version === VERSIONS[0] || version === VERSIONS.at(-1));
  return [...(isWhole ? [] : ['--short']), ...(IS_FULL && version === '0.8.0' ? ['--regions', '200'] : [])];
}

for (const version of VERSIONS) {
  it.runIf(hasReleaseToRun(version))(`a cluster of release ${version} is upgraded`, DRIVER_TIMEOUT, async () => {
    const output = await runDriver(`upgrade --from ${version}`, ...flagsFor(version));
    expect(output).toContain('upgrade: passed');
  });
}

it.runIf(hasReleaseToRun('0.9.0') && IS_FULL)(
  'an encrypted cluster of release 0.9.0 is upgraded, and then refuses a store without a key',
  DRIVER_TIMEOUT,
  async () => {
    expect(await runDriver('upgrade --from 0.9.0', '--encrypted')).toContain('upgrade: passed');
  },
);

it.runIf(hasReleaseToRun('0.6.0'))('release 0.6.0 treats a defined collection as documented', DRIVER_TIMEOUT, () =>
  expectReleaseToKeepIndexes(releaseOf('0.6.0').commit),
);
