/**
 * Upgrades a cluster of the released commit 880dfc0 to this build, with real processes and clients of both.
 *
 *   npm run test:upgrade
 *
 * The first run builds that commit from the git history into .cache/builds. A shallow clone needs `git fetch --unshallow` or --old.
 *
 * New nodes first open the workdirs of a killed old cluster. Then the old cluster is upgraded node by node under the workloads of the chaos
 * test, two nodes go back and forth, and the cluster version is raised. Every result must be exact. The load meets only orderly restarts
 * and single kills, because the old release gives wrong results under lost replies and after a restart of all nodes.
 *
 *   --old DIR       a built checkout of the old release, to use instead
 *   --seed N        selects the operations and the order of the nodes, default 1
 *   --pause-ms N    the mean pause of a worker between two operations, default 400
 *   --port N        the first port that a node may take, default any free one
 *   --verbose       prints each step when it begins
 *
 * The exit status is 1 after a wrong result. The logs and workdirs are then kept.
 */
import { fileURLToPath } from 'node:url';
import { register } from 'tsx/esm/api';
import { builtCheckout, SHARED_FLAGS, sharedSettings } from './chaos/flags.mjs';
import { buildOf } from '../lib/releases.mjs';
import { flagsOf, orUsage } from '../lib/usage.mjs';

const OLD_RELEASE = '880dfc0';

const flags = flagsOf(import.meta.url, { ...SHARED_FLAGS, old: { type: 'string' } });
const settings = orUsage(import.meta.url, () => {
  builtCheckout(fileURLToPath(new URL('../..', import.meta.url)));
  return { ...sharedSettings(flags), oldBuild: builtCheckout(flags.old ?? buildOf(OLD_RELEASE)) };
});

register();
const { runTest } = await import('./chaos/harness.ts');
const { UpgradeTest } = await import('./upgrade/upgrade-test.ts');
await runTest('upgrade', settings, new UpgradeTest(settings));
