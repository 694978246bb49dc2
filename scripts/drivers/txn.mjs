/**
 * Runs transactions over eight regions of a local cluster, with clients that are killed between prewrite and commit:
 *
 *   npm run test:txn -- --transactions 1000000
 *   npm run test:txn -- --transactions 2000 --plant      records one read wrongly; the run must detect it and exit with
 *                                                        status 1
 *
 * After some ten thousand transactions, no lock may remain. The clients' records are then checked together with all
 * versions on the disks, the total of all accounts must be right at each version, and the next cluster starts. Every
 * other cluster is serializable.
 *
 *   --epoch N               transactions per cluster, default 50000
 *   --processes N           client processes, default 3
 *   --clients N             clients per process, default 128
 *   --kill-every N          transactions between two kills of a client process, default 2000; 0 kills none
 *   --kill-leader-every N   transactions between two kills of a leader, default 20000; 0 kills none
 *
 * A cluster that runs longer than its history window of ten minutes cannot be checked, and counts only in
 * `unjudged_epochs`. With TMPDIR=/dev/shm, the run does not wait for a disk.
 */

import { integer, runDriver, settingsOf, toggle } from './chaos/flags.mjs';

const settings = settingsOf(import.meta.url, {
  transactions: integer(100_000, 1),
  epoch: integer(50_000, 1),
  processes: integer(3, 1),
  clients: integer(128, 1),
  killEvery: integer(2000),
  killLeaderEvery: integer(20_000),
  plant: toggle(),
});
await runDriver('txn/run.ts', settings);
