/**
 * Takes backups of a real cluster, loses the cluster and restores them; then loses majorities and recovers from that.
 * It uses only the command line, and kills the commands at random times before it runs them again.
 *
 *   npm run test:disaster -- --backups 20 --points 50 --majorities 10
 *
 *   --backups N     the full backups, default 3; 0 skips the backups and the points
 *   --points N      the random points in time that are restored, default 3
 *   --majorities N  how often a cluster loses its majority, default 1
 *   --stores N      the stores of the cluster that is backed up, default 5
 *   --kills N       how often each command is killed before it may finish, default 1
 */

import { integer, runDriver, settingsOf } from './chaos/flags.mjs';

const settings = settingsOf(import.meta.url, {
  backups: integer(3, 0, 1000),
  points: integer(3, 0, 1000),
  majorities: integer(1, 0, 1000),
  stores: integer(5, 3, 9),
  kills: integer(1, 0, 100),
});
await runDriver('disaster/disasters.ts', settings);
