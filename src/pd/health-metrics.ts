/** Computes PD's health metrics: the number of stores in each state, and the number of degraded regions. */
import type { ReportedStore, StoreState } from '../rpc/messages/pd.js';
import type { KnownRoute } from './routes.js';
import { SILENT_MS } from './schedule/snapshot.js';

interface HealthMetrics {
  readonly stores_by_state: Readonly<Record<StoreState, number>>;
  /** Regions for which no leader has reported recently. */
  readonly regions_without_leader: number;
  /** Regions whose leader cannot reach at least one peer. */
  readonly regions_missing_member: number;
}

/** `nowMs` is monotonic. */
export function healthMetrics(
  stores: readonly ReportedStore[],
  routes: readonly KnownRoute[],
  nowMs: number,
): HealthMetrics {
  const states = { up: 0, silent: 0, dead: 0, draining: 0, drained: 0 };
  for (const { state } of stores) states[state]++;
  let [led, short] = [0, 0];
  for (const { status, heardMs, isMissingMember } of routes) {
    if (status === undefined || nowMs - heardMs > SILENT_MS) continue;
    led++;
    if (isMissingMember) short++;
  }
  return {
    stores_by_state: states,
    regions_without_leader: routes.length - led,
    regions_missing_member: short,
  };
}
