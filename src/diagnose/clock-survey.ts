/** Compares the clocks of the stores with each other and with the cluster time, for `nokv doctor`. Pure. */
import type { ClockSurvey } from './survey.js';
import { LEAD_MS_MAX } from '../raftstore/time/node-clocks.js';
import type { Statuses } from '../client/admin/cluster-status.js';

export function clockSurvey(statuses: Statuses): ClockSurvey {
  const clocks = [...statuses.values()].flatMap((status) =>
    status?.clock === undefined ? [] : [{ id: status.storeId, ...status.clock }],
  );
  const wallMs = median(clocks.map((clock) => clock.wallMs));
  const timed = clocks.filter(({ timeMs }) => timeMs > 0);
  const leadMs = median(timed.map(({ timeMs, offsetMs }) => timeMs - offsetMs - wallMs));
  return {
    leadMs: leadMs > LEAD_MS_MAX ? leadMs : 0,
    wrongClocks: clocks
      .map(({ id, wallMs: ownMs }) => ({ id, aheadMs: ownMs - wallMs }))
      .filter(({ aheadMs }) => Math.abs(aheadMs) > LEAD_MS_MAX),
  };
}

/** Returns cluster time minus wall time, as set by `nokv stores realign-time`. */
export function timeOffsetOf(statuses: Statuses): number {
  return Math.max(0, ...[...statuses.values()].map((status) => status?.clock?.offsetMs ?? 0));
}

/** Returns the median: the lower middle value of an even count, and 0 for an empty list. */
function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) / 2)] ?? 0;
}
