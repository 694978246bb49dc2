/**
 * The metadata and apply state of one replica, and their encoding (docs/internals/formats/cluster-rows.md). They are
 * stored as one row in the engine's system family, and written in the same batch as the data that they describe.
 *
 * A replica is in one of four states:
 *
 *   empty    It has a peer id but no data: it is bootstrapping, or is an uninitialized peer. The Raft log has its
 *            votes.
 *   live     It has the region's data.
 *   gone     It was removed or merged away, and is being destroyed. No delayed message can revive it.
 *   waiting  It has a peer id, and waits to be added to an existing region or to be created by a split.
 */

import { ByteReader } from '../../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../../base/bytes/byte-writer.js';
import { checkRowFormat } from '../../../base/bytes/format-byte.js';
import { CorruptionError } from '../../../base/errors.js';
import type { UserRange } from '../../../base/key-range.js';
import { ConfState } from '../../../raft/core/index.js';

export type RegionState = 'empty' | 'live' | 'gone' | 'waiting';

const STATES: readonly RegionState[] = ['empty', 'live', 'gone', 'waiting'];
const FORMAT = 1;

/**
 * The interval [from, to) of timestamps at which the region rejects transactions. While PD was unreachable, the region
 * assigned its own versions, and a snapshot in this interval might miss some of those writes. The transaction must
 * restart with a new timestamp.
 *
 * `to` is 0 while PD is still unreachable. Both are 0 if there has been no such period.
 */
export interface RefusedTimestamps {
  readonly from: number;
  readonly to: number;
}

/** A region whose keys this region inherited, through a split or a merge. */
export interface ParentRegion {
  readonly regionId: number;
  /** Read snapshots that the parent issued up to this data version are valid in this region too. */
  readonly version: number;
}

export const NONE_REFUSED: RefusedTimestamps = { from: 0, to: 0 };

/**
 * Says that the Raft log of another region decides the fate of this replica. A `live` replica with a dependency is a
 * prepared merge source: it is frozen, and the other region is the target. A `waiting` replica with a dependency is to
 * be created by a split of the other region. The merge or split can happen only while the other region has the epoch
 * version `version`.
 */
export interface RegionDependency {
  readonly regionId: number;
  readonly version: number;
  /**
   * For a merge source, the index of its prepare entry. For a split, the `origin` of the parent's replica on this
   * store.
   */
  readonly index: number;
}

/** A region that was merged into this one, directly or through another merge. */
export interface MergedRegion {
  readonly regionId: number;
  /** The epoch version that this region got from the merge. */
  readonly version: number;
}

/**
 * The two counters that order the states of a region, like TiKV's `RegionEpoch`. The published types of requests and
 * statuses call them `rangeVersion` and `memberVersion`, and so do the client and PD's routes, which are built on those
 * types.
 */
export interface RegionEpoch {
  /**
   * Grows with each split and merge step. 0 means that the region has no range yet. A plain `version` would suggest an
   * MVCC version.
   */
  readonly epochVersion: number;
  /** Grows with each configuration change. */
  readonly confVersion: number;
}

export interface RegionMeta extends UserRange, RegionEpoch {
  readonly regionId: number;
  readonly state: RegionState;
  /** The peer id of the replica on this store. */
  readonly peerId: number;
  /**
   * The store ids of all peers, by peer id. In `empty` metadata, the set of ids that this store has persisted for the
   * bootstrap.
   */
  readonly stores: ReadonlyMap<number, number>;
  /**
   * The addresses of the peers' stores by store id, as far as the leader knew them at the last configuration change.
   */
  readonly addresses: ReadonlyMap<number, string>;
  readonly confState: ConfState;
  /**
   * The peers that are being removed. Each maps to the peer that replaces it once that one can vote, or to itself if
   * there is none.
   */
  readonly leaving: ReadonlyMap<number, number>;
  readonly applied: number;
  readonly appliedTerm: number;
  /** The log index at which a bootstrap, a split or a snapshot brought the region to this store. */
  readonly origin: number;
  /** An upper bound of the MVCC versions in the region's data. */
  readonly maxVersion: number;
  /** The latest wall time in any applied entry, in milliseconds. */
  readonly nowMs: number;
  /** The garbage collection safe point. Reads below this timestamp may miss versions. */
  readonly safePoint: number;
  /**
   * True for a migrated database in which the application chose its own versions. Garbage collection is off until an
   * operator allows it with an entry that sets a safe point.
   */
  readonly keepsHistory: boolean;
  /** The first log index that a lagging follower may still need. */
  readonly keepFrom: number;
  readonly refused: RefusedTimestamps;
  /** The regions whose keys this one inherited, oldest first. */
  readonly parents: readonly ParentRegion[];
  readonly dependsOn: RegionDependency | undefined;
  /** The last MERGED_MAX regions that were merged into this one, oldest first. */
  readonly merged: readonly MergedRegion[];
}

/**
 * True if the region assigns its own timestamps, without PD. That holds only for a region that has always covered all
 * keys. A region that covers all keys again after merges keeps using PD, as its sources did.
 */
export function assignsOwnTimestamps({ start, end, merged }: RegionMeta): boolean {
  return start === undefined && end === undefined && merged.length === 0;
}

const writer = new ByteWriter();

export function encodeRegionMeta(region: RegionMeta): Uint8Array {
  writer.reset();
  writer.u8(FORMAT);
  writer.u8(STATES.indexOf(region.state));
  writer.varint(region.regionId);
  writer.varint(region.peerId);
  writer.optional(region.start);
  writer.optional(region.end);
  writer.varint(region.epochVersion);
  writer.varint(region.confVersion);
  writer.varint(region.stores.size);
  for (const [peerId, storeId] of region.stores) {
    writer.varint(peerId);
    writer.varint(storeId);
    writer.text(region.addresses.get(storeId) ?? '');
  }
  const { confState } = region;
  for (const ids of [confState.voters, confState.learners, confState.votersOutgoing, confState.learnersNext]) {
    writer.varint(ids.length);
    for (const id of ids) writer.varint(id);
  }
  writer.u8(confState.autoLeave ? 1 : 0);
  writer.varint(region.applied);
  writer.varint(region.appliedTerm);
  writer.varint(region.origin);
  writer.varint(region.maxVersion);
  writer.varint(region.nowMs);
  writer.varint(region.safePoint);
  writer.varint(region.keepFrom);
  writer.u8(region.keepsHistory ? 1 : 0);
  writeLeaving(writer, region.leaving);
  writer.varint(region.refused.from);
  writer.varint(region.refused.to);
  writer.varint(region.parents.length);
  for (const { regionId, version } of region.parents) {
    writer.varint(regionId);
    writer.varint(version);
  }
  if (region.dependsOn !== undefined || region.merged.length > 0) writeMerges(writer, region);
  return writer.copy();
}

function writeMerges(to: ByteWriter, { dependsOn: dependency, merged }: RegionMeta): void {
  to.varint(dependency?.regionId ?? 0);
  to.varint(dependency?.version ?? 0);
  to.varint(dependency?.index ?? 0);
  to.varint(merged.length);
  for (const { regionId, version } of merged) {
    to.varint(regionId);
    to.varint(version);
  }
}

function readDependency(reader: ByteReader): RegionDependency | undefined {
  const dependency = { regionId: reader.read(), version: reader.read(), index: reader.read() };
  return dependency.regionId === 0 ? undefined : dependency;
}

export function writeLeaving(to: ByteWriter, leaving: RegionMeta['leaving']): void {
  to.varint(leaving.size);
  for (const [peerId, next] of leaving) {
    to.varint(peerId);
    to.varint(next);
  }
}

export function readLeaving(reader: ByteReader): RegionMeta['leaving'] {
  const leaving = new Map<number, number>();
  for (let left = reader.read(); left > 0 && reader.ok; left--) {
    leaving.set(reader.read(), reader.read());
  }
  return leaving;
}

/** `file` says where the bytes were found. @throws FormatError for a newer format, CorruptionError for invalid bytes */
export function decodeRegionMeta(bytes: Uint8Array, file: string): RegionMeta {
  const reader = new ByteReader(bytes, 0, bytes.length);
  checkRowFormat(reader.u8(), FORMAT, file);
  const state = STATES[reader.u8()];
  const regionId = reader.read();
  const peerId = reader.read();
  const start = copyOf(reader.optional());
  const end = copyOf(reader.optional());
  const epochVersion = reader.read();
  const confVersion = reader.read();
  const stores = new Map<number, number>();
  const addresses = new Map<number, string>();
  for (let left = reader.read(); left > 0 && reader.ok; left--) {
    const [peer, storeId] = [reader.read(), reader.read()];
    stores.set(peer, storeId);
    const address = new TextDecoder().decode(reader.sized());
    if (address !== '') addresses.set(storeId, address);
  }
  const lists = [readIds(reader), readIds(reader), readIds(reader), readIds(reader)] as const;
  const confState = new ConfState(...lists, reader.u8() === 1);
  const region = {
    regionId,
    peerId,
    start,
    end,
    epochVersion,
    confVersion,
    stores,
    addresses,
    confState,
    applied: reader.read(),
    appliedTerm: reader.read(),
    origin: reader.read(),
    maxVersion: reader.read(),
    nowMs: reader.read(),
    safePoint: reader.read(),
    keepFrom: reader.read(),
    keepsHistory: reader.u8() === 1,
    leaving: readLeaving(reader),
    // Metadata that older releases wrote ends here.
    refused: reader.isDone ? NONE_REFUSED : { from: reader.read(), to: reader.read() },
    parents: reader.isDone ? [] : readRegions(reader),
    // Metadata without a dependency and without merges ends here.
    dependsOn: reader.isDone ? undefined : readDependency(reader),
    merged: reader.isDone ? [] : readRegions(reader),
  };
  if (!reader.isDone || state === undefined) {
    throw new CorruptionError('region metadata does not decode', { file, offset: reader.at });
  }
  return { ...region, state };
}

/** Copies a key, so that long-lived metadata does not retain the large buffer that it was decoded from. */
function copyOf(bytes: Uint8Array | undefined): Uint8Array | undefined {
  return bytes === undefined ? undefined : bytes.slice();
}

function readRegions(reader: ByteReader): { regionId: number; version: number }[] {
  const regions: { regionId: number; version: number }[] = [];
  for (let left = reader.read(); left > 0 && reader.ok; left--) {
    regions.push({ regionId: reader.read(), version: reader.read() });
  }
  return regions;
}

function readIds(reader: ByteReader): number[] {
  const ids: number[] = [];
  for (let left = reader.read(); left > 0 && reader.ok; left--) ids.push(reader.read());
  return ids;
}

/**
 * The store ids of the voters. In a joint configuration these are the incoming voters, a majority of which the leader
 * also needs.
 */
export function voterStores({ confState, stores }: RegionMeta): number[] {
  return [...new Set(confState.voters.map((peerId) => stores.get(peerId) ?? 0))];
}
