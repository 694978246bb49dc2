/**
 * Upgrades a cluster of a release to this build, with real processes and clients of both.
 *
 *   npm run test:upgrade
 *
 * The first run builds the release from the git history into .cache/builds. A shallow clone needs `git fetch --unshallow` or --old.
 *
 * New nodes first open the workdirs of a killed old cluster. Then the old cluster is upgraded node by node under the workloads of the chaos
 * test, two nodes go back and forth, and the cluster version is raised. Every result must be exact. The load meets only orderly restarts
 * and single kills, because 880dfc0 gives wrong results under lost replies and after a restart of all nodes.
 *
 *   --from COMMIT   the release: 880dfc0 (the default), or 70023639, which is 0.5.0
 *   --old DIR       a built checkout of that release, to use instead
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

/** The version of the clusters that each release creates. */
const CLUSTER_VERSIONS = new Map([
  ['880dfc0', 1],
  ['70023639', 2],
]);

const flags = flagsOf(import.meta.url, {
  ...SHARED_FLAGS,
  from: { type: 'string', default: '880dfc0' },
  old: { type: 'string' },
});
const settings = orUsage(import.meta.url, () => {
  builtCheckout(fileURLToPath(new URL('../..', import.meta.url)));
  const oldVersion = CLUSTER_VERSIONS.get(flags.from);
  if (oldVersion === undefined)
    throw new Error(`--from must be ${[...CLUSTER_VERSIONS.keys()].join(' or ')}`);
  return {
    ...sharedSettings(flags),
    oldVersion,
    oldBuild: builtCheckout(flags.old ?? buildOf(flags.from)),
  };
});

register();
const { runTest } = await import('./chaos/harness.ts');
const { UpgradeTest } = await import('./upgrade/upgrade-test.ts');
await runTest('upgrade', settings, new UpgradeTest(settings));
