/**
 * The state of a region on one store, as its row in the engine holds it: it is written in the same batch as the data that it speaks of.
 * Page: docs/internals/formats/cluster-rows.md.
 *
 *   empty    a peer id that was drawn and is no member yet; votes under it are kept in the raft log
 *   live     a replica
 *   gone     a replica that was removed; its id stays, so that no late message revives it
 *   waiting  a peer id that was drawn to be added to a region that others have: it begins nothing by itself
 */
import { ByteReader } from '../../base/byte-reader.js';
import { ByteWriter } from '../../base/byte-writer.js';
import { CorruptionError, FormatError } from '../../base/errors.js';
import { ConfState } from '../../raft/core/index.js';

export type RegionState = 'empty' | 'live' | 'gone' | 'waiting';

const STATES: readonly RegionState[] = ['empty', 'live', 'gone', 'waiting'];
const FORMAT = 1;

/**
 * While the control plane did not answer, the region wrote in an order of its own: a transaction with a timestamp from `from` up to `to`
 * might miss some of it, and begins anew. `to` 0: it does not answer yet. Both 0: there was no such time.
 */
export interface RefusedTimestamps {
  readonly from: number;
  readonly to: number;
}

/** A region from which this one was split off. */
export interface ParentRegion {
  readonly regionId: number;
  /** Moments that it has named up to this version are moments of this region, too. */
  readonly version: number;
}

export const NONE_REFUSED: RefusedTimestamps = { from: 0, to: 0 };

/**
 * Another region decides what becomes of this one, for as long as its range has this version: it takes in a live one, which changes no row
 * meanwhile, or a waiting one is split off from it.
 */
export interface Tie {
  readonly regionId: number;
  readonly version: number;
  /** Of a live one: the entry that has tied it. Of a waiting one: the origin of the other region on this store. */
  readonly index: number;
}

/** A region that this one has taken in, or that one of those had taken in. */
export interface MergedRegion {
  readonly regionId: number;
  /** Of the range of this one since then. */
  readonly version: number;
}

export interface RegionRow {
  readonly regionId: number;
  readonly state: RegionState;
  /** Of the replica on this store. */
  readonly peerId: number;
  /** User keys [start, end); undefined: no bound. */
  readonly start: Uint8Array | undefined;
  readonly end: Uint8Array | undefined;
  /** Changes with the range. */
  readonly rangeVersion: number;
  /** Changes with the members. */
  readonly memberVersion: number;
  /** Store ids by peer id, of all members. Of an empty row: what this store keeps of the first start. */
  readonly stores: ReadonlyMap<number, number>;
  /** Where the stores of members are reached, by store id, as far as the leader of the last change of members knew. */
  readonly addresses: ReadonlyMap<number, string>;
  readonly members: ConfState;
  /** Members that are taken out, with the one that takes the place of each as soon as it can vote; itself: none does. Peer ids. */
  readonly leaving: ReadonlyMap<number, number>;
  readonly applied: number;
  readonly appliedTerm: number;
  /** The index with which a first start, a split or a snapshot brought the region here. */
  readonly origin: number;
  /** The highest version of a row, or a later one. */
  readonly maxVersion: number;
  /** The latest time that an entry carried, wall milliseconds. */
  readonly nowMs: number;
  /** Versions below may be gone. */
  readonly safePoint: number;
  /** Of a migrated database with versions of the application's own: none goes until an operator agrees, which a safe point shows. */
  readonly keepsHistory: boolean;
  /** Entries from here on may be needed by a member that is behind. */
  readonly keepFrom: number;
  readonly refused: RefusedTimestamps;
  /** Oldest first. */
  readonly parents: readonly ParentRegion[];
  readonly tie: Tie | undefined;
  /** Oldest first, the last MERGED_MAX of them. */
  readonly merged: readonly MergedRegion[];
}

/** One that has had all keys from the beginning orders its writes by itself; one that has taken in others goes on as they did. */
export function isOrderedAlone({ start, end, merged }: RegionRow): boolean {
  return start === undefined && end === undefined && merged.length === 0;
}

const utf8 = new TextEncoder();
const writer = new ByteWriter();

export function encodeRegionRow(row: RegionRow): Uint8Array {
  writer.reset();
  writer.u8(FORMAT);
  writer.u8(STATES.indexOf(row.state));
  writer.varint(row.regionId);
  writer.varint(row.peerId);
  writer.optional(row.start);
  writer.optional(row.end);
  writer.varint(row.rangeVersion);
  writer.varint(row.memberVersion);
  writer.varint(row.stores.size);
  for (const [peerId, storeId] of row.stores) {
    writer.varint(peerId);
    writer.varint(storeId);
    writer.sized(utf8.encode(row.addresses.get(storeId) ?? ''));
  }
  const { members } = row;
  for (const ids of [
    members.voters,
    members.learners,
    members.votersOutgoing,
    members.learnersNext,
  ]) {
    writer.varint(ids.length);
    for (const id of ids) writer.varint(id);
  }
  writer.u8(members.autoLeave ? 1 : 0);
  writer.varint(row.applied);
  writer.varint(row.appliedTerm);
  writer.varint(row.origin);
  writer.varint(row.maxVersion);
  writer.varint(row.nowMs);
  writer.varint(row.safePoint);
  writer.varint(row.keepFrom);
  writer.u8(row.keepsHistory ? 1 : 0);
  writeLeaving(writer, row.leaving);
  writer.varint(row.refused.from);
  writer.varint(row.refused.to);
  writer.varint(row.parents.length);
  for (const { regionId, version } of row.parents) {
    writer.varint(regionId);
    writer.varint(version);
  }
  if (row.tie !== undefined || row.merged.length > 0) writeMerges(writer, row);
  return writer.copy();
}

function writeMerges(to: ByteWriter, { tie, merged }: RegionRow): void {
  to.varint(tie?.regionId ?? 0);
  to.varint(tie?.version ?? 0);
  to.varint(tie?.index ?? 0);
  to.varint(merged.length);
  for (const { regionId, version } of merged) {
    to.varint(regionId);
    to.varint(version);
  }
}

function readTie(reader: ByteReader): Tie | undefined {
  const tie = { regionId: reader.read(), version: reader.read(), index: reader.read() };
  return tie.regionId === 0 ? undefined : tie;
}

export function writeLeaving(to: ByteWriter, leaving: RegionRow['leaving']): void {
  to.varint(leaving.size);
  for (const [peerId, next] of leaving) {
    to.varint(peerId);
    to.varint(next);
  }
}

export function readLeaving(reader: ByteReader): RegionRow['leaving'] {
  const leaving = new Map<number, number>();
  for (let left = reader.read(); left > 0 && reader.ok; left--) {
    leaving.set(reader.read(), reader.read());
  }
  return leaving;
}

/** @throws FormatError for a newer format, CorruptionError for bytes that are none of ours; `file` says where they were found */
export function decodeRegionRow(bytes: Uint8Array, file: string): RegionRow {
  const reader = new ByteReader(bytes, 0, bytes.length);
  checkRowFormat(reader.u8(), FORMAT, file);
  const state = STATES[reader.u8()];
  const regionId = reader.read();
  const peerId = reader.read();
  const start = copyOf(reader.optional());
  const end = copyOf(reader.optional());
  const rangeVersion = reader.read();
  const memberVersion = reader.read();
  const stores = new Map<number, number>();
  const addresses = new Map<number, string>();
  for (let left = reader.read(); left > 0 && reader.ok; left--) {
    const [peer, storeId] = [reader.read(), reader.read()];
    stores.set(peer, storeId);
    const address = new TextDecoder().decode(reader.sized());
    if (address !== '') addresses.set(storeId, address);
  }
  const lists = [readIds(reader), readIds(reader), readIds(reader), readIds(reader)] as const;
  const members = new ConfState(...lists, reader.u8() === 1);
  const row = {
    regionId,
    peerId,
    start,
    end,
    rangeVersion,
    memberVersion,
    stores,
    addresses,
    members,
    applied: reader.read(),
    appliedTerm: reader.read(),
    origin: reader.read(),
    maxVersion: reader.read(),
    nowMs: reader.read(),
    safePoint: reader.read(),
    keepFrom: reader.read(),
    keepsHistory: reader.u8() === 1,
    leaving: readLeaving(reader),
    // Rows of older versions end here.
    refused: reader.isDone ? NONE_REFUSED : { from: reader.read(), to: reader.read() },
    parents: reader.isDone ? [] : readRegions(reader),
    // Those without merges, too.
    tie: reader.isDone ? undefined : readTie(reader),
    merged: reader.isDone ? [] : readRegions(reader),
  };
  if (!reader.isDone || state === undefined) {
    throw new CorruptionError('region row does not decode', { file, offset: reader.at });
  }
  return { ...row, state };
}

/** Rows live long, and the bytes that they were read from may be large. */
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

/** @throws FormatError for a newer format, CorruptionError for none */
export function checkRowFormat(found: number, supported: number, file: string): void {
  if (found === supported) return;
  if (found > supported) {
    throw new FormatError(`Cannot read ${file}: its format is newer than this build`, {
      file,
      found,
      supported,
    });
  }
  throw new CorruptionError('row has no format', { file, offset: 0 });
}

/** Store ids of the voters. In a joint configuration these are the incoming ones, of which a leader also reaches a majority. */
export function voterStores({ members, stores }: RegionRow): number[] {
  return [...new Set(members.voters.map((peerId) => stores.get(peerId) ?? 0))];
}
