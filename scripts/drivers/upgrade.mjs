/**
 * Upgrades a cluster of the previous release to this build, with real processes and clients of both.
 *
 *   npm run test:upgrade
 *
 * The first run builds the release from the git history into .cache/builds. A shallow clone needs
 * `git fetch --unshallow` or --old.
 *
 * New nodes first open the workdirs of a killed old cluster. Then the old cluster is upgraded node by node under the
 * workloads of the chaos test, two nodes go back and forth, and the cluster version is raised if this build has a newer
 * one. This build also restores and continues the release's backups, its indexes and its change history. Every result
 * must be exact, and no call of a client may fail. The load meets only orderly restarts and single kills.
 *
 *   --old DIR       a built checkout of the release, to use instead
 *   --regions N     adds empty regions until the cluster starts with N, so that its stores hibernate as large ones do
 *   --short         upgrades only one store, one PD member and one gateway under load
 *   --encrypted     gives all nodes a key, runs only the rolling upgrade, and then requires that a store without a key
 *                   is refused
 *   --pause-ms N    the mean pause of a worker between two operations, default 400
 */

import { ROOT } from '../lib/nokv.mjs';
import { buildOf, RELEASES } from '../lib/releases.mjs';
import { orUsage } from '../lib/usage.mjs';
import { builtCheckout, integer, runDriver, settingsOf, text, toggle } from './chaos/flags.mjs';

const { old, short, encrypted, ...settings } = settingsOf(import.meta.url, {
  old: text(),
  short: toggle(),
  encrypted: toggle(),
  regions: integer(0, 0, 1000),
  pauseMs: integer(400, 0, 2000),
});
const oldBuild = orUsage(import.meta.url, () => {
  builtCheckout(ROOT);
  if (encrypted && short) {
    throw new RangeError('--encrypted needs a whole upgrade, so it cannot be combined with --short');
  }
  return builtCheckout(old ?? buildOf(RELEASES[0].commit));
});
await runDriver('upgrade/upgrade-test.ts', {
  ...settings,
  oldBuild,
  isShort: short,
  isEncrypted: encrypted,
});
