/**
 * Checks that memory, disk space and file descriptors level off under a steady, light load. It needs Linux, for /proc.
 *
 *   npm run test:memory -- --minutes 120
 *
 * The load overwrites, deletes, expires and reads about 4.5 MiB of rows, partly in transactions. It runs on a cluster
 * with PD, half directly and half through a Redis gateway, and on an embedded database. Files are small, and the nodes
 * scrub every two minutes. Every process is sampled, and the run fails if the last quarter exceeds the third by more
 * than this:
 *
 *   resident memory   5 % or 8 MiB in the mean
 *   disk space        25 % or 4 MiB at the peak, because logs are freed in whole segments
 *   descriptors       4 in the mean
 *
 * Old versions and the Raft log first grow to their limits. The first half of a run therefore needs at least 20 minutes
 * and about 250,000 operations.
 *
 *   --minutes N   default 120
 *   --rate N      operations per second on the cluster, and as many on the embedded database, default 240
 *   --stores N    default 3
 */

import { integer, runDriver, settingsOf } from './chaos/flags.mjs';

const settings = settingsOf(import.meta.url, {
  minutes: integer(120, 1),
  rate: integer(240, 2),
  stores: integer(3, 1),
});
await runDriver('memory/test.ts', settings);
