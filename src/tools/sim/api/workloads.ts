/** The API workloads of one seed. They use the product's own client, and check each result as it arrives. */

import type { ApiWorkload } from '../plan.js';
import type { SimRun } from '../run.js';
import { ApiRun } from './api-run.js';
import { startCounters } from './counters.js';
import { startExtremes } from './extremes.js';
import { startRedis } from './redis.js';
import { startIdleClients, startRows } from './rows.js';
import { startWatcher } from './watcher.js';

const DURING_FAULTS: Readonly<Partial<Record<ApiWorkload, (api: ApiRun) => void>>> = {
  counters: startCounters,
  idle: startIdleClients,
  watch: startWatcher,
  redis: startRedis,
  extremes: startExtremes,
};

/**
 * Starts the workloads that run during the faults. The workload `outage` needs a healthy cluster, so the scenario
 * starts it later.
 */
export function startApi(run: SimRun, workloads: readonly ApiWorkload[]): ApiRun {
  const api = new ApiRun(run);
  startRows(api);
  for (const name of workloads) DURING_FAULTS[name]?.(api);
  return api;
}
