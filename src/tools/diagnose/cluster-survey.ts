/** Builds the summary of a cluster for `nokv doctor` and `nokv top`, from the node statuses and PD's report. Pure. */

import { oneStatement } from '../../base/text/one-statement.js';
import { wallMsOf } from '../../base/time/timestamp.js';
import { REGION_BYTES } from '../../cluster/raftstore/admin/split.js';
import { WAITS_TO_BE_ADDED } from '../../cluster/raftstore/region/bootstrap-agreement.js';
import { LEAD_MS_MAX } from '../../cluster/raftstore/time/node-clocks.js';
import { alarmTexts, nodeNameOf } from '../../cluster/rpc/messages/alarm-text.js';
import type { Alarm, AlarmKind } from '../../cluster/rpc/messages/alarms.js';
import type { ControlPlaneMember, ReportedOperator, StoresReport } from '../../cluster/rpc/messages/pd.js';
import type { NodeStatus, RegionStatus } from '../../cluster/rpc/messages/status.js';
import { pdStoreId } from '../../cluster/rpc/pd-region.js';
import { reserveFor } from '../../engine/write/reserve.js';
import {
  answeredNodes,
  medianWallMs,
  type ObservedRegion,
  observedRegions,
  type Statuses,
} from '../../library/client/admin/cluster-status.js';
import {
  addressesOf,
  answeringStores,
  replicaHealthOf,
  problemsOf,
} from '../../library/client/admin/replica-health.js';
import { explainRegion, OLD_LOCK_MS } from './explain-region.js';
import { cutOffVoters, REPLICAS_WANTED } from './explain-replicas.js';
import { boundText, gapsOf } from './key-gaps.js';
import { missingVotes } from './pd-votes.js';
import type { ProbeResult } from './probe-cluster.js';
import { leads } from './readiness.js';
import type { ClockSurvey, ClusterSurvey, RegionSurvey, RegionTrouble, StalledRepair, StoreSurvey } from './survey.js';

/** A repair copies one region, which takes seconds. */
const STALLED_MS = 600_000;
/** The alarms that the cluster clears by itself, by replacing a replica. */
const REPAIRED_KINDS: readonly string[] = ['corrupt-replica', 'lost-replica', 'replica-mismatch'] satisfies AlarmKind[];
const REPAIRING_OPERATORS: readonly ReportedOperator['kind'][] = ['add', 'move', 'remove'];
/** The statuses of a survey may be this much older than PD's report, because the survey waits so long for a store. */
const STATUS_AGE_MS_MAX = 3_000;

const minutes = (ms: number): string => `${Math.floor(ms / 60_000)} min`;

/** PD's report, or the error that prevented it. Undefined if the cluster has no PD. */
export type ControlPlaneAnswer = StoresReport | Error | undefined;

/** What only the doctor collects, because it takes longer and wakes hibernating regions. */
export interface Examination extends Omit<ProbeResult, 'statuses'> {
  /** The statuses of the PD members that answer. */
  readonly members: readonly NodeStatus[];
  /** True if a recovery has ever banned stores of the cluster. */
  readonly isRecovered?: boolean;
}

export function clusterSurvey(
  statuses: Statuses,
  answer: ControlPlaneAnswer,
  wallMs: number,
  controlPlaneMembers: readonly ControlPlaneMember[] = [],
  examination?: Examination,
): ClusterSurvey {
  const nowMs = wallMs + timeOffsetOf(statuses);
  const report = answer instanceof Error ? undefined : answer;
  const operators = report?.operators ?? [];
  const regions = observedRegions(statuses).filter(({ replicas }) => replicas.some(({ status }) => isInUse(status)));
  const stores = storeSurveys(statuses, regions, report);
  const controlPlane = report === undefined ? 'down' : 'up';
  const surveyed = regionSurveys(statuses, regions, nowMs, examination?.isRecovered === true);
  const nodes = [...statuses.values(), ...(examination?.members ?? [])].filter((node) => node !== undefined);
  // When all stores answer, a gap may be a split that happened between their answers. An examination has ruled that
  // out.
  const areGapsReal = examination !== undefined || regions.length === 0 || [...statuses.values()].includes(undefined);
  return {
    stores,
    regions: surveyed,
    degradedRegions: degradedRegions(regions, surveyed, operators),
    gaps: areGapsReal ? gapsOf(regions) : [],
    alarms: nodes.flatMap(({ storeId, alarms }) => alarmTexts(storeId, alarms)),
    stalledRepairs: stalledRepairs(statuses, surveyed, operators),
    corruptRegions: corruptRegions(statuses),
    failedProbes: Array.from(examination?.failures ?? [], ([regionId, reason]) => ({
      regionId,
      reason,
    })).sort((a, b) => a.regionId - b.regionId),
    unchecked: examination === undefined ? [] : uncheckedOf(examination, controlPlaneMembers),
    controlPlane: answer === undefined ? 'none' : controlPlane,
    controlPlaneError: answer instanceof Error ? oneStatement(answer.message) : '',
    controlPlaneMembers,
    plainMembers: examination?.members
      .filter(({ isEncrypted }) => isEncrypted !== true)
      .map(({ storeId }) => nodeNameOf(storeId)),
    missingVotes: missingVotes(controlPlaneMembers),
    steering: report?.steering,
    clocks: clockSurvey(statuses),
    blockedMoves: operators
      .filter(({ state }) => state === 'refused')
      .map(({ regionId, reason }) => `region ${regionId}: ${reason}`),
    explain: (regionId) =>
      explainRegion(statuses, {
        regionId,
        cluster: '',
        nowMs,
        regionBytes: REGION_BYTES,
        operators,
      })?.findings.map(({ text }) => text) ?? [],
  };
}

function uncheckedOf({ notWritten, members }: Examination, listed: readonly ControlPlaneMember[]): string[] {
  const unreached = listed.filter(({ id, isUp }) => isUp && members.every(({ storeId }) => storeId !== pdStoreId(id)));
  return [
    ...(notWritten.length === 0
      ? []
      : [`writes to ${notWritten.length} of the regions, whose leaders have no contact with PD`]),
    ...unreached.map(
      ({ id, address }) => `the alarms of PD member ${id}, which cannot be reached from here at ${address}`,
    ),
  ];
}

/** False for a replica that was removed, and for an uninitialized peer that waits for a split or to be added. */
const isInUse = ({ role, problem }: RegionStatus): boolean => role !== 'removed' && problem !== WAITS_TO_BE_ADDED;

function storeSurveys(
  statuses: Statuses,
  regions: readonly ObservedRegion[],
  report: StoresReport | undefined,
): StoreSurvey[] {
  const reported = new Map(report?.stores.map((store) => [store.storeId, store]));
  const addresses = new Map(addressesOf(statuses));
  for (const [id, { address }] of reported) if (!addresses.has(id)) addresses.set(id, address);
  const members = new Set(regions.flatMap(({ best }) => best.status.members.map(({ storeId }) => storeId)));
  const stores: StoreSurvey[] = [];
  for (const [id, address] of addresses) {
    const answer = statuses.get(address);
    const status = answer?.storeId === id ? answer : undefined;
    const state = reported.get(id)?.state;
    // Nodes keep the addresses of stores that were drained and shut down. Those are not reported as down.
    const isRetired = !members.has(id) && (state ?? 'drained') === 'drained';
    if (status === undefined && isRetired) continue;
    const own = status?.regions.filter(isInUse) ?? [];
    const led = own.filter(({ role }) => role === 'leader');
    const bytes = own.reduce((sum, region) => sum + region.bytes, 0);
    stores.push({
      id,
      address,
      state: status === undefined ? 'down' : (state ?? 'up'),
      regions: own.length,
      leaders: led.length,
      bytes,
      freeBytes: status === undefined || status.freeBytes === 0 ? null : status.freeBytes,
      reserveBytes: reserveFor(bytes),
      ...(status?.isEncrypted === true && { isEncrypted: true }),
      reads: led.reduce((sum, { traffic }) => sum + traffic.reads, 0),
      writes: led.reduce((sum, { traffic }) => sum + traffic.writes, 0),
    });
  }
  return stores.sort((a, b) => a.id - b.id);
}

function regionSurveys(
  statuses: Statuses,
  regions: readonly ObservedRegion[],
  nowMs: number,
  isRecovered: boolean,
): RegionSurvey[] {
  const [addresses, answering] = [addressesOf(statuses), answeringStores(statuses)];
  return regions.map((region) => {
    const { status, storeId } = region.best;
    const { start, bytes, traffic, oldestLock } = status;
    const members = replicaHealthOf(region, addresses, answering);
    const isLed = leads(status);
    // Replica problems are omitted for a region without a leader, because they cannot be fixed until it has one.
    const troubles: RegionTrouble[] = [...problemsOf(isLed, isLed ? members : [])];
    if (isLed && cutOffVoters(status, members).length > 0) troubles.push('cut-off-peer');
    const voters = members.filter(({ isVoter }) => isVoter).length;
    if (isLed && voters < Math.min(REPLICAS_WANTED, members.length)) troubles.push('few-voters');
    // A recovery leaves too few stores, but no store that is down. PD does not report how many replicas it wants.
    if (isLed && isRecovered && members.length < REPLICAS_WANTED) troubles.push('not-redundant');
    else if (isLed && members.length < Math.min(REPLICAS_WANTED, answering.size)) troubles.push('few-replicas');
    if (isLed && oldestLock !== 0 && nowMs - wallMsOf(oldestLock) >= OLD_LOCK_MS) troubles.push('old-lock');
    return {
      id: region.regionId,
      start: start === undefined ? '' : boundText(start),
      leader: isLed ? storeId : null,
      bytes,
      reads: traffic.reads,
      writes: traffic.writes,
      troubles,
    };
  });
}

/**
 * An operator that adds, moves or removes a replica has one learner, which is no sign of a fault. With fewer than three
 * voters, such a learner looks like the replacement of a lost replica, so it is left out of the count.
 */
function degradedRegions(
  regions: readonly ObservedRegion[],
  surveyed: readonly RegionSurvey[],
  operators: readonly ReportedOperator[],
): number[] {
  const isRecent = ({ state, agoMs }: ReportedOperator): boolean =>
    state === 'running' || (state === 'done' && agoMs < STATUS_AGE_MS_MAX);
  const changing = new Set(
    operators
      .filter((operator) => REPAIRING_OPERATORS.includes(operator.kind) && isRecent(operator))
      .map(({ regionId }) => regionId),
  );
  const isExplained = ({ regionId, best: { status } }: ObservedRegion): boolean =>
    changing.has(regionId) && status.members.filter(({ role }) => role === 'learner').length === 1;
  const explained = new Set(regions.filter(isExplained).map(({ regionId }) => regionId));
  const isDegraded = ({ id, troubles }: RegionSurvey): boolean =>
    troubles.includes('down-peer') || (troubles.includes('few-voters') && !explained.has(id));
  return surveyed.filter(isDegraded).map(({ id }) => id);
}

/** Compares the clocks of the stores with each other and with the cluster time. */
function clockSurvey(statuses: Statuses): ClockSurvey {
  const clocks = [...statuses.values()].flatMap((status) =>
    status?.clock === undefined ? [] : [{ id: status.storeId, ...status.clock }],
  );
  const wallMs = medianWallMs(statuses) ?? 0;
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
function timeOffsetOf(statuses: Statuses): number {
  return Math.max(0, ...[...statuses.values()].map((status) => status?.clock?.offsetMs ?? 0));
}

/** Returns the median: the lower middle value of an even count, and 0 for an empty list. */
function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) / 2)] ?? 0;
}

/** Finds the repairs that make no progress. */
function stalledRepairs(
  statuses: Statuses,
  regions: readonly RegionSurvey[],
  operators: readonly ReportedOperator[],
): StalledRepair[] {
  const isDegraded = ({ troubles }: RegionSurvey): boolean =>
    troubles.some((trouble) => trouble !== 'old-lock' && trouble !== 'lagging');
  const degraded = new Set(regions.filter(isDegraded).map(({ id }) => id));
  return [...oldAlarms(statuses), ...stuckOperators(operators.filter(({ regionId }) => degraded.has(regionId)))];
}

/** Returns the ids of the regions of which every voter has the alarm `corrupt-replica`. */
function corruptRegions(statuses: Statuses): number[] {
  const alarms = alarmsOf(statuses).filter(({ kind }) => kind === 'corrupt-replica');
  const corrupt = new Set(alarms.map(({ storeId, regionId }) => `${storeId}/${regionId}`));
  if (corrupt.size === 0) return [];
  return observedRegions(statuses).flatMap(({ regionId, best }) => {
    const voters = best.status.members.filter(({ role }) => role !== 'learner');
    const isCorrupt = voters.every(({ storeId }) => corrupt.has(`${storeId}/${regionId}`));
    return voters.length > 0 && isCorrupt ? [regionId] : [];
  });
}

function oldAlarms(statuses: Statuses): StalledRepair[] {
  return alarmsOf(statuses)
    .filter(({ kind, ageMs }) => REPAIRED_KINDS.includes(kind) && ageMs >= STALLED_MS)
    .map(({ storeId, kind, regionId, ageMs }) => ({
      regionId,
      reason: `store ${storeId} has had the alarm ${kind} for ${minutes(ageMs)}`,
    }));
}

function alarmsOf(statuses: Statuses): (Alarm & { readonly storeId: number })[] {
  return answeredNodes(statuses).flatMap(({ status: { storeId, alarms = [] } }) =>
    alarms.map((alarm) => ({ ...alarm, storeId })),
  );
}

/**
 * PD lists finished operators newest first. A region is stuck if its operator runs for too long, or if its last two
 * have failed.
 */
function stuckOperators(operators: readonly ReportedOperator[]): StalledRepair[] {
  const repairing = operators.filter(({ kind }) => REPAIRING_OPERATORS.includes(kind));
  const byRegion = Map.groupBy(repairing, ({ regionId }) => regionId);
  return [...byRegion].flatMap(([regionId, own]) => {
    const slow = own.find(({ state, tookMs }) => state === 'running' && tookMs >= STALLED_MS);
    if (slow !== undefined) return [{ regionId, reason: `PD's operator has been running for ${minutes(slow.tookMs)}` }];
    const [last, before] = own.filter(({ state }) => state === 'done' || state === 'failed');
    const isFailing = last?.state === 'failed' && before?.state === 'failed' && last.agoMs < STALLED_MS;
    return isFailing ? [{ regionId, reason: `PD's operators fail repeatedly: ${last.problem}` }] : [];
  });
}
