/** Starts all workloads together, and checks their final state. */

import { REGION_BYTES_MIN } from '../../../src/base/limits.js';
import { BANK_CUT, startBank } from './bank.js';
import { COUNTER_CUT, Counters } from './counters.js';
import { startLeases } from './leases.js';
import type { Db, Load, Workload } from './load.js';
import { REDIS_CUT, startRedis } from './redis.js';
import { SCAN_CUT, type ScanRead, startScans } from './scans.js';
import { Watchers } from './watchers.js';

/** The region boundaries that make the workloads span regions. No fault merges across them. */
export const CUTS = [BANK_CUT, COUNTER_CUT, REDIS_CUT, SCAN_CUT];
/** The cluster of the chaos and upgrade tests. Its regions are small, so that they also split by size. */
export const CLUSTER = {
  splitKeys: CUTS,
  pdMembers: 3,
  regionBytes: REGION_BYTES_MIN,
  gateways: 1,
  proxied: 'stores',
} as const;
/** A run in which a workload has completed fewer operations is void. */
const OPERATIONS_MIN = 10;

/** `db` is a client with a long timeout. It writes the initial rows and reads the final state. */
export async function startWorkloads(
  load: Load,
  db: Db,
  redisPort: number,
  reads: readonly ScanRead[],
): Promise<() => Promise<void>> {
  const counters = new Counters(load);
  const watchers = new Watchers(load, counters.pairs);
  const workloads: Workload[] = [
    counters,
    watchers,
    await startBank(load, db),
    startScans(load, db, reads),
    startLeases(load),
    startRedis(load, redisPort),
  ];
  counters.start();
  await load.untilProgress();
  return async () => {
    // A lease is granted only once per TTL, so a short run may have to go on for a while.
    const lacking = (): string[] =>
      Object.entries(load.counts)
        .filter(([, { acknowledged }]) => acknowledged < OPERATIONS_MIN)
        .map(([name]) => name);
    await load.run.until(
      () => `${OPERATIONS_MIN} operations of these have succeeded: ${lacking().join(', ')}`,
      () => lacking().length === 0,
    );
    await load.stop();
    for (const workload of workloads) await workload.verify(db);
  };
}
