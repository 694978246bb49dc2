/** Measures what a hibernating replica costs its store. */

import { setTimeout as pause } from 'node:timers/promises';
import { withCluster } from '../../lib/cluster.ts';
import { costsOf, rateOf, rounded, splitKeysOf } from './costs.mjs';

/** A region hibernates after ten idle seconds. */
const HIBERNATED_MS = 13_000;
const MEASURED_MS = 5_000;

export async function measureStore(regions) {
  const [one, many] = await Promise.all([idleCosts(1), idleCosts(regions)]);
  return {
    replicas: regions,
    base_mib: rounded(one.bytes / 2 ** 20),
    base_cpu_ms_per_s: rounded(one.cpuMs),
    kib_per_replica: rounded((many.bytes - one.bytes) / 1024 / (regions - 1)),
    cpu_us_per_replica_and_s: rounded((1000 * (many.cpuMs - one.cpuMs)) / (regions - 1)),
  };
}

/** Returns the resident memory and the CPU time per second, averaged over three stores. */
function idleCosts(regions) {
  return withCluster({ splitKeys: splitKeysOf(regions), pdFlags: ['--no-balance'] }, async ({ stores }) => {
    await pause(HIBERNATED_MS);
    const before = stores.map(costsOf);
    await pause(MEASURED_MS);
    const after = stores.map(costsOf);
    const mean = (of) => after.reduce((sum, one, i) => sum + of(one, i), 0) / after.length;
    return {
      bytes: mean(({ residentBytes }) => residentBytes),
      cpuMs: mean((one, i) => rateOf('cpuMs', before[i], one)),
    };
  });
}
