/** The API workloads of one seed. They use the product's own client, and check each result as it arrives. */
import type { ApiWorkload } from '../plan.js';
import { startCounters } from './counters.js';
import { startExtremes } from './extremes.js';
import { startOutage } from './outage.js';
import { startRedis } from './redis.js';
import { startIdleClients, startRows } from './rows.js';
import { Stage, type StageHost } from './stage.js';
import { startWatcher } from './watcher.js';

/** The workloads that drive the public API, while they run. */
export interface ApiRun {
  /** The number of clients that have not ended. */
  running(): number;
  /** Makes the clients commit without a pause for `ms`, because a fault is about to strike. */
  rush(ms: number): void;
  /** The faults are over. The clients make their final checks and end. */
  end(): void;
  /** Starts the workloads that need a healthy cluster to themselves. */
  startCalm(): void;
}

const DURING_FAULTS: Readonly<Partial<Record<ApiWorkload, (stage: Stage) => void>>> = {
  counters: startCounters,
  idle: startIdleClients,
  watch: startWatcher,
  redis: startRedis,
  extremes: startExtremes,
};

export function startApi(host: StageHost): ApiRun {
  const stage = new Stage(host);
  const workloads = host.plan.api?.workloads ?? [];
  startRows(stage);
  for (const name of workloads) DURING_FAULTS[name]?.(stage);
  return {
    running: () => stage.running,
    rush: (ms) => stage.rush(ms),
    end: () => {
      stage.isOver = true;
    },
    startCalm: () => {
      if (workloads.includes('outage') && host.plan.pdMembers > 0) startOutage(stage);
    },
  };
}
