/**
 * Takes backups of a real cluster, loses the cluster and restores them; then loses majorities and recovers from that. It uses only the
 * command line, and kills the commands at random times before it runs them again.
 *
 *   npm run test:disaster -- --backups 20 --points 50 --majorities 10
 *
 *   --backups N     the full backups, default 3; 0 skips the backups and the points
 *   --points N      the random points in time that are restored, default 3
 *   --majorities N  how often a cluster loses its majority, default 1
 *   --stores N      the stores of the cluster that is backed up, default 5
 *   --kills N       how often each command is killed before it may finish, default 1
 *   --seed N        selects the operations and the faults, default 1; the timing of the processes still varies
 *   --port N        the first port that a node may take, default any free one
 *   --verbose       prints each step
 *
 * The exit status is 1 after a wrong result. The backups, logs and workdirs are then kept.
 */
import { register } from 'tsx/esm/api';
import { SHARED_FLAGS } from './chaos/flags.mjs';
import { flagsOf, integerOf, orUsage } from '../lib/usage.mjs';

const { seed, port, verbose } = SHARED_FLAGS;
const flags = flagsOf(import.meta.url, {
  ...{ seed, port, verbose },
  backups: { type: 'string', default: '3' },
  points: { type: 'string', default: '3' },
  majorities: { type: 'string', default: '1' },
  stores: { type: 'string', default: '5' },
  kills: { type: 'string', default: '1' },
});
const settings = orUsage(import.meta.url, () => ({
  backups: integerOf(flags, 'backups', 0, 1000),
  points: integerOf(flags, 'points', 0, 1000),
  majorities: integerOf(flags, 'majorities', 0, 1000),
  stores: integerOf(flags, 'stores', 3, 9),
  kills: integerOf(flags, 'kills', 0, 100),
  seed: integerOf(flags, 'seed', 0, 2 ** 32 - 1),
  port: flags.port === undefined ? undefined : integerOf(flags, 'port', 1024, 65_000),
  isVerbose: flags.verbose,
}));

register();
const { runDisasters } = await import('./disaster/disasters.ts');
await runDisasters(settings);
