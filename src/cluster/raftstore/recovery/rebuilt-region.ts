/** Checks a `rebuild` step, and computes the metadata and the commit records that it writes. Pure. */

import { compareArrays } from '../../../base/bytes/bytes.js';
import { drawPeerId } from '../../../base/cluster-ids.js';
import { NokvError } from '../../../base/errors.js';
import { containsKey, FIRST_KEY, overlaps } from '../../../base/key-range.js';
import { KEY_BYTES_MAX } from '../../../base/limits.js';
import { timestampOf, TIME_MS_MAX, wallMsOf } from '../../../base/time/timestamp.js';
import { ConfState } from '../../../raft/core/index.js';
import { isAddress } from '../../rpc/address.js';
import type { RebuildStep, RebuiltRegion } from '../../rpc/messages/recover.js';
import { PD_REGION } from '../../rpc/pd-region.js';
import { emptyRegion } from '../cluster/initial-metadata.js';
import { checkTransaction } from '../mvcc/write-evaluator.js';
import { MERGED_MAX } from '../region/merge.js';
import type { RegionMeta } from '../region/metadata.js';
import type { LogTail } from './log-tail.js';

/** Leaves room for all later elections, splits and merges. */
const EPOCH_MAX = 2 ** 48;

export const invalidStep = (reason: string): NokvError =>
  new NokvError('NOKV_INVALID', `Cannot rebuild the regions: ${reason}`);

/** Checks all that does not depend on the store's replicas. @throws NokvError NOKV_INVALID */
export function checkRebuild(step: RebuildStep, storeId: number): void {
  const { regions, decisions, epoch, timestamp } = step;
  if (epoch < 2 || epoch > EPOCH_MAX || timestamp > timestampOf(TIME_MS_MAX)) {
    throw invalidStep('the epoch or the timestamp is out of range');
  }
  if (new Set(regions.map(({ regionId }) => regionId)).size < regions.length) {
    throw invalidStep('two regions have the same id');
  }
  regions.forEach((region, i) => {
    const before = regions[i - 1];
    if (before && (before.end === undefined || compareArrays(before.end, region.start ?? FIRST_KEY) > 0)) {
      throw invalidStep('the ranges overlap or are not sorted');
    }
    checkRegion(region, storeId);
  });
  for (const { transaction, commitTs } of decisions) {
    checkTransaction(transaction);
    const { startTs, primary } = transaction;
    const isOrdered = (commitTs === 0 || commitTs > startTs) && Math.max(startTs, commitTs) <= timestamp;
    if (!isOrdered || !regions.some((region) => containsKey(region, primary.key))) {
      throw invalidStep(`transaction ${startTs} does not belong to them`);
    }
  }
}

function checkRegion(region: RebuiltRegion, storeId: number): void {
  const { regionId, start, end, learners } = region;
  if (regionId === 0 || regionId >= PD_REGION) throw invalidStep(`${regionId} is not a region id`);
  const isKey = (key?: Uint8Array): boolean => key === undefined || (key.length > 0 && key.length <= KEY_BYTES_MAX);
  if (!isKey(start) || !isKey(end) || !overlaps(region, region)) {
    throw invalidStep(`region ${regionId} has no valid range`);
  }
  const stores = new Set([0, storeId, ...learners.map((learner) => learner.storeId)]);
  if (stores.size < learners.length + 2 || !learners.every(({ address }) => isAddress(address))) {
    throw invalidStep(`region ${regionId} has an invalid learner`);
  }
}

export interface RebuildFacts {
  readonly storeId: number;
  readonly address: string;
  readonly random: { u32(): number };
  /** The last index of the store's Raft log for this region id, or 0. */
  readonly lastIndex: number;
  /** The frozen replica with the rows, and its tail after all entries were read. Undefined for an empty region. */
  readonly source: { readonly region: RegionMeta; readonly tail: LogTail } | undefined;
}

/**
 * The learners get peer ids that their stores do not have. The leader therefore replaces them like any lost replica,
 * and promotes the new ones when they have caught up (repair/lost-replicas.ts).
 */
export function rebuiltRegion(
  { epoch, timestamp }: RebuildStep,
  { regionId, start, end, learners }: RebuiltRegion,
  { storeId, address, random, lastIndex, source }: RebuildFacts,
): RegionMeta {
  const peerId = drawPeerId(random);
  const others = new Map(learners.map((learner) => [drawPeerId(random), learner.storeId]));
  const maxVersion = Math.max(timestamp, source?.tail.maxVersion ?? 0);
  const keepsHistory = source?.region.keepsHistory ?? false;
  // The log starts after a gap, so that the deduplication table does not claim to know the requests of the earlier
  // region.
  const applied = lastIndex + 2;
  const isWhole = start === undefined && end === undefined;
  return {
    ...emptyRegion(regionId, peerId, new Map()),
    state: 'live',
    start: start?.slice(),
    end: end?.slice(),
    epochVersion: epoch,
    confVersion: epoch,
    stores: new Map([[peerId, storeId], ...others]),
    addresses: new Map([{ storeId, address }, ...learners].map((one) => [one.storeId, one.address])),
    confState: new ConfState(
      [peerId],
      [...others.keys()].sort((a, b) => a - b),
    ),
    applied,
    appliedTerm: epoch,
    origin: applied,
    maxVersion,
    nowMs: Math.max(wallMsOf(timestamp), source?.tail.copies[0]?.timeMs ?? 0),
    // Readers, transactions and watchers from before the recovery may have seen writes that are lost, so they must
    // start again.
    safePoint: keepsHistory ? (source?.region.safePoint ?? 0) : maxVersion,
    keepsHistory,
    // A region that covers all keys after merges may have locks, so it must keep following PD's timestamps and safe
    // points.
    merged: isWhole ? (source?.tail.merged.slice(-MERGED_MAX) ?? []) : [],
  };
}
