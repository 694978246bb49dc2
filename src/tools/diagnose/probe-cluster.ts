/**
 * Probes all regions of a cluster for `nokv doctor`, and repeats the probes that a split, a merge or a leader transfer
 * may have disturbed.
 */

import type { Clock } from '../../base/env.js';
import { Poller } from '../../base/time/poll.js';
import type { RegionStatus } from '../../cluster/rpc/messages/status.js';
import type { ClusterAdmin } from '../../library/client/admin/cluster-admin.js';
import { observedRegions, type Statuses } from '../../library/client/admin/cluster-status.js';
import { gapsOf } from './key-gaps.js';
import { leads } from './readiness.js';

/** A failed probe or a gap between the regions is reported if it is still there this long after the first round. */
const RETRY_MS = 3_000;
const PAUSE_MS = 300;

export interface ProbeHost {
  readonly clock: Clock;
  readonly admin: ClusterAdmin;
  /** Fetches the statuses of all stores again. */
  statuses(): Promise<Statuses>;
  /**
   * False for a store that has no contact with PD. A write would make its region leave PD's timestamp order, which
   * aborts running transactions, so such a store gets only the read probe.
   */
  mayWriteAt(storeId: number): boolean;
}

export interface ProbeResult {
  /** The statuses of the last round, to which the other fields refer. */
  readonly statuses: Statuses;
  /** The reason for each region whose probe failed, by region id. A region without a leader is not probed. */
  readonly failures: ReadonlyMap<number, string>;
  /** The ids of the regions that got only the read probe. */
  readonly notWritten: readonly number[];
}

const epochOf = ({ regionId, rangeVersion }: RegionStatus): string => `${regionId} ${rangeVersion}`;

export async function probeCluster(host: ProbeHost, first: Statuses): Promise<ProbeResult> {
  const { clock, admin } = host;
  const passed = new Set<string>();
  const notWritten = new Set<number>();
  let poller: Poller | undefined;
  for (let statuses = first; ; statuses = await host.statuses()) {
    const regions = observedRegions(statuses);
    const targets = regions
      .filter(({ best }) => leads(best.status) && !passed.has(epochOf(best.status)))
      .map(({ best }) => ({ leader: best, isWritten: host.mayWriteAt(best.storeId) }));
    const failures = await admin.probe(targets);
    for (const { leader, isWritten } of targets) {
      if (failures.has(leader.status.regionId)) continue;
      passed.add(epochOf(leader.status));
      if (!isWritten) notWritten.add(leader.status.regionId);
    }
    // The stores answer at different times, so a split between two answers looks like a gap.
    const isSettled = failures.size === 0 && gapsOf(regions).length === 0;
    poller ??= new Poller(clock, { timeoutMs: RETRY_MS, delayMs: PAUSE_MS });
    if (isSettled || poller.isOver) return { statuses, failures, notWritten: [...notWritten] };
    await poller.sleep();
  }
}
