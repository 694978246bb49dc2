/**
 * Upgrades a cluster of the released commit 880dfc0 to this build, with real processes and clients of both.
 *
 *   npm run test:upgrade
 *
 * The first run builds that commit from the git history into .cache/builds. docs/internals/testing.md lists what the test shows.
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
