/** Finds the repairs of a cluster that make no progress, for `nokv doctor`. Pure. */
import type { RegionSurvey, StalledRepair } from './survey.js';
import { observedRegions, type Statuses } from '../client/admin/cluster-status.js';
import type { AlarmKind } from '../rpc/messages/alarms.js';
import type { ReportedOperator } from '../rpc/messages/pd.js';

/** A repair copies one region, which takes seconds. */
const STALLED_MS = 600_000;
/** The alarms that the cluster clears by itself, by replacing a replica. */
const REPAIRED_KINDS: readonly string[] = [
  'corrupt-replica',
  'lost-replica',
  'replica-mismatch',
] satisfies AlarmKind[];
const REPAIRING_OPERATORS: readonly ReportedOperator['kind'][] = ['add', 'move', 'remove'];

const minutes = (ms: number): string => `${Math.floor(ms / 60_000)} min`;

export function stalledRepairs(
  statuses: Statuses,
  regions: readonly RegionSurvey[],
  operators: readonly ReportedOperator[],
): StalledRepair[] {
  const isDegraded = ({ troubles }: RegionSurvey): boolean =>
    troubles.some((trouble) => trouble !== 'old-lock' && trouble !== 'lagging');
  const degraded = new Set(regions.filter(isDegraded).map(({ id }) => id));
  return [
    ...oldAlarms(statuses),
    ...stuckOperators(operators.filter(({ regionId }) => degraded.has(regionId))),
  ];
}

/** Returns the ids of the regions of which every voter has the alarm `corrupt-replica`. */
export function corruptRegions(statuses: Statuses): number[] {
  const corrupt = new Set(
    [...statuses.values()].flatMap((status) =>
      (status?.alarms ?? [])
        .filter(({ kind }) => kind === 'corrupt-replica')
        .map(({ regionId }) => `${status?.storeId}/${regionId}`),
    ),
  );
  if (corrupt.size === 0) return [];
  return observedRegions(statuses).flatMap(({ regionId, best }) => {
    const voters = best.status.members.filter(({ role }) => role !== 'learner');
    const isCorrupt = voters.every(({ storeId }) => corrupt.has(`${storeId}/${regionId}`));
    return voters.length > 0 && isCorrupt ? [regionId] : [];
  });
}

function oldAlarms(statuses: Statuses): StalledRepair[] {
  return [...statuses.values()].flatMap((status) =>
    (status?.alarms ?? [])
      .filter(({ kind, ageMs }) => REPAIRED_KINDS.includes(kind) && ageMs >= STALLED_MS)
      .map(({ kind, regionId, ageMs }) => {
        return {
          regionId,
          reason: `store ${status?.storeId} has had the alarm ${kind} for ${minutes(ageMs)}`,
        };
      }),
  );
}

/** PD lists finished operators newest first. A region is stuck if its operator runs for too long, or if its last two have failed. */
function stuckOperators(operators: readonly ReportedOperator[]): StalledRepair[] {
  const byRegion = new Map<number, ReportedOperator[]>();
  for (const operator of operators) {
    if (!REPAIRING_OPERATORS.includes(operator.kind)) continue;
    byRegion.set(operator.regionId, [...(byRegion.get(operator.regionId) ?? []), operator]);
  }
  return [...byRegion].flatMap(([regionId, own]) => {
    const slow = own.find(({ state, tookMs }) => state === 'running' && tookMs >= STALLED_MS);
    if (slow !== undefined)
      return [{ regionId, reason: `PD's operator has been running for ${minutes(slow.tookMs)}` }];
    const [last, before] = own.filter(({ state }) => state === 'done' || state === 'failed');
    const isFailing =
      last?.state === 'failed' && before?.state === 'failed' && last.agoMs < STALLED_MS;
    return isFailing
      ? [{ regionId, reason: `PD's operators fail repeatedly: ${last.problem}` }]
      : [];
  });
}
