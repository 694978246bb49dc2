import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { ROOT } from '../cli/spawn.js';
import { hasOptional } from '../requires.js';
import { expectReleaseToKeepIndexes } from './released-writers.js';
import { DRIVER_TIMEOUT, runDriver } from './run-driver.js';

// These are the oldest release with a cluster, and the latest one, which has the cluster version of this build.
for (const [commit, ...flags] of [['880dfc0'], ['435c568f', '--short']]) {
  // The driver builds the release from the history, which a shallow clone or a source archive does not have.
  const found = spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT });
  it.runIf(hasOptional(`commit ${commit}`, found.status === 0))(
    `a cluster of release ${commit} is upgraded under load`,
    DRIVER_TIMEOUT,
    async () => {
      expect(await runDriver(`upgrade --from ${commit}`, ...flags)).toContain('upgrade: passed');
    },
  );
}

const latest = spawnSync('git', ['cat-file', '-e', '435c568f^{commit}'], { cwd: ROOT });
it.runIf(hasOptional('commit 435c568f', latest.status === 0))(
  'release 435c568f treats a defined collection as documented',
  DRIVER_TIMEOUT,
  () => expectReleaseToKeepIndexes('435c568f'),
);
