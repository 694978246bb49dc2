/**
 * Upgrades a cluster of a release to this build, with real processes and clients of both.
 *
 *   npm run test:upgrade
 *
 * The first run builds the release from the git history into .cache/builds. A shallow clone needs
 * `git fetch --unshallow` or --old.
 *
 * New nodes first open the workdirs of a killed old cluster. Then the old cluster is upgraded node by node under the
 * workloads of the chaos test, two nodes go back and forth, and the cluster version is raised if this build has a newer
 * one. From 0.6.0 on, this build also restores and continues the release's backups, from 0.7.0 on its indexes, and from
 * 0.8.0 on its change history. Every result must be exact. The load meets only orderly restarts and single kills,
 * because 0.4 gives wrong results under lost replies and after a restart of all nodes.
 *
 *   --from NAME     the version or commit of a release in scripts/lib/releases.mjs, default 0.4
 *   --old DIR       a built checkout of that release, to use instead
 *   --regions N     adds empty regions until the cluster starts with N, so that its stores hibernate as large ones do
 *   --short         upgrades only one store, one PD member and one gateway under load
 *   --encrypted     gives all nodes a key, runs only the rolling upgrade, and then requires that a store without a key
 *                   is refused
 *   --pause-ms N    the mean pause of a worker between two operations, default 400
 */

import { ROOT } from '../lib/nokv.mjs';
import { buildOf, isAtLeast, releaseOf, RELEASES } from '../lib/releases.mjs';
import { orUsage } from '../lib/usage.mjs';
import { builtCheckout, integer, runDriver, settingsOf, text, toggle } from './chaos/flags.mjs';

const { from, old, short, encrypted, ...settings } = settingsOf(import.meta.url, {
  from: text('0.4'),
  old: text(),
  short: toggle(),
  encrypted: toggle(),
  regions: integer(0, 0, 1000),
  pauseMs: integer(400, 0, 2000),
});
const release = orUsage(import.meta.url, () => {
  builtCheckout(ROOT);
  const withCluster = RELEASES.filter(({ clusterVersion }) => clusterVersion > 0);
  const oldRelease = releaseOf(from, withCluster);
  if (encrypted && (short || !isAtLeast(oldRelease, '0.9.0'))) {
    throw new RangeError('--encrypted needs a whole upgrade from 0.9.0 or later');
  }
  return { oldRelease, oldBuild: builtCheckout(old ?? buildOf(oldRelease.commit)) };
});
await runDriver('upgrade/upgrade-test.ts', {
  ...settings,
  ...release,
  isShort: short,
  isEncrypted: encrypted,
});
