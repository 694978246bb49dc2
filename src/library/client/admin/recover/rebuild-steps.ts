/**
 * Turns the frozen ranges into one `rebuild` step for each store, and chooses the ids, epoch and timestamp of the new
 * regions.
 */

import { WHOLE_REGION } from '../../../../base/cluster-ids.js';
import type { Random } from '../../../../base/env.js';
import { EPOCH_MS, timestampOf } from '../../../../base/time/timestamp.js';
import type { RebuildStep, RebuiltRegion, TxnDecision } from '../../../../cluster/rpc/messages/recover.js';
import type { NodeClock, StoreAddress } from '../../../../cluster/rpc/messages/status.js';
import { comparePositions, type Replica, type UnservedRange } from './assessment.js';
import { rangeOf } from './decide-transactions.js';
import type { Survey } from './watch-ranges.js';

/** New region ids are drawn from [2^39, 2^40), which PD never allocates, because PD may be lost too. */
const DRAWN_IDS = 2 ** 39;

export interface RebuildInput {
  readonly survey: Survey;
  readonly stores: readonly StoreAddress[];
  readonly clocks: readonly NodeClock[];
  readonly decisions: readonly TxnDecision[];
  readonly random: Random;
}

/** Returns the steps by store id. Requires that all replicas of the stuck ranges are frozen. */
export function rebuildSteps(input: RebuildInput): Map<number, RebuildStep> {
  const { survey, stores, decisions } = input;
  const ids = regionIdsOf(survey, input.random);
  const { epoch, timestamp } = startOf(input);
  const running = new Set(survey.replicas.flatMap(({ state, regionId }) => (isRunning(state) ? [regionId] : [])));
  const steps = new Map<number, RebuildStep>();
  for (const { storeId } of stores) {
    const own = survey.replicas.filter((replica) => replica.storeId === storeId);
    const peerIds = (isWanted: (replica: Replica) => boolean): number[] =>
      own.filter(isWanted).map(({ peerId }) => peerId);
    // Every run puts the empty regions on the same store, which refuses a second region for the same keys.
    const regions = survey.stuck
      .filter(({ source }) => (source?.replica ?? stores[0])?.storeId === storeId)
      .map((range) => regionOf(range, ids.get(range) ?? 0, stores));
    const frozen = peerIds(({ state }) => state === 'frozen');
    const abandoned = peerIds(
      ({ state, regionId, related }) => state === 'waiting' && ![regionId, ...related].some((id) => running.has(id)),
    );
    if (regions.length + frozen.length + abandoned.length === 0) continue;
    const decided = decisions.filter(({ transaction }) => rangeOf(regions, transaction.primary.key));
    steps.set(storeId, {
      step: 'rebuild',
      frozen,
      abandoned,
      regions,
      decisions: decided,
      epoch,
      timestamp,
    });
  }
  return steps;
}

const isRunning = (state: Replica['state']): boolean => state === 'running' || state === 'leading';

function regionOf(
  { start, end, source }: UnservedRange,
  regionId: number,
  stores: readonly StoreAddress[],
): RebuiltRegion {
  const others = source?.replica.peers.filter(({ storeId }) => storeId !== source.replica.storeId);
  const learners = stores.filter(({ storeId }) => others?.some((peer) => peer.storeId === storeId));
  return { regionId, start, end, source: source?.replica.peerId ?? 0, learners };
}

/**
 * PD and the clients may have seen terms, epochs and timestamps that no survivor has, and ignore lower ones. None of
 * the three can outrun the clock, so the new regions start at the present: their epoch is the number of seconds
 * since 2020.
 */
function startOf({ survey, clocks, decisions }: RebuildInput): Pick<RebuildStep, 'epoch' | 'timestamp'> {
  // One clock that is far ahead must not move the cluster time, so the slowest clock counts.
  const slowestMs = Math.min(...clocks.map(({ wallMs, offsetMs }) => wallMs + offsetMs));
  const nowMs = Math.max(slowestMs, ...clocks.map(({ timeMs }) => timeMs));
  let epoch = Math.max(2, Math.floor((nowMs - EPOCH_MS) / 1000));
  for (const { term, copies } of survey.replicas) {
    epoch = Math.max(epoch, term + 1, ...copies.map(({ rangeVersion }) => rangeVersion + 1));
  }
  let timestamp = timestampOf(nowMs);
  for (const { transaction, commitTs } of decisions) timestamp = Math.max(timestamp, transaction.startTs, commitTs);
  return { epoch, timestamp };
}

/**
 * A range keeps the id of its region if it has the most recent copy of that region. It cannot if the region still runs
 * elsewhere, or if another region names it as a merge source and would destroy it.
 */
function regionIdsOf({ replicas, stuck }: Survey, random: Random): ReadonlyMap<UnservedRange, number> {
  const taken = new Set(
    replicas.flatMap(({ state, regionId, related }) => (isRunning(state) ? [regionId, ...related] : [])),
  );
  const ids = new Map<UnservedRange, number>();
  const give = (range: UnservedRange | undefined, regionId: number): void => {
    if (range === undefined || ids.has(range) || taken.has(regionId)) return;
    taken.add(regionId);
    ids.set(range, regionId);
  };
  const sourced = stuck.flatMap((range) => (range.source ? [{ range, copy: range.source.copy }] : []));
  for (const { range, copy } of sourced.sort((a, b) => comparePositions(b.copy, a.copy))) give(range, copy.regionId);
  // Commands use this region by default.
  for (const range of stuck) give(range, WHOLE_REGION);
  for (const range of stuck) {
    while (!ids.has(range)) give(range, DRAWN_IDS + random.u32() * 2 ** 7 + (random.u32() % 2 ** 7));
  }
  return ids;
}
