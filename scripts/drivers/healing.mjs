/**
 * Strikes one store of a real cluster with a fault, once as the leader of all regions and once as a follower. Prints
 * how soon clients are served, and how soon every region has three healthy replicas again. Checks that no acknowledged
 * write is lost.
 *
 *   npm run test:healing -- --faults kill,full-disk
 *
 *   --faults LIST   default: all of kill, freeze, corrupt-block, full-disk, slow-disk, lost-disk, old-image,
 *                   cut-from-peers, cut-from-pd
 *   --roles LIST    default leader,follower
 *   --seconds N     how long a fault lasts and the clients are observed, default 15
 *   --limit N       the seconds within which clients must be served, default 10
 *   --heal-limit N  the seconds within which the replicas must be healthy, default 120
 *
 * "Served" is the time from the fault to the end of the last call that failed or took over 400 ms. "Healthy" counts
 * from the end of the fault. A corrupt block, a lost disk and an old image end at once, because only the cluster can
 * repair them.
 */

import { integer, list, runDriver, settingsOf } from './chaos/flags.mjs';

const FAULTS = 'kill freeze corrupt-block full-disk slow-disk lost-disk old-image cut-from-peers cut-from-pd';

const settings = settingsOf(import.meta.url, {
  faults: list(FAULTS.split(' ')),
  roles: list(['leader', 'follower']),
  seconds: integer(15, 1, 3600),
  limit: integer(10, 1, 3600),
  healLimit: integer(120, 1, 3600),
});
await runDriver('chaos/tests/healing.ts', settings);
