/**
 * The wire format of a node's status (docs/internals/formats/rpc.md). A status can have 100,000 regions, and a `struct`
 * would take twice as long for them. So `writeRegion`, `readRegion` and `skipRegion` are hand-written, and must list
 * the same fields.
 */

import { ByteReader } from '../../../base/bytes/byte-reader.js';
import type { ByteWriter } from '../../../base/bytes/byte-writer.js';
import { bool, type Codec, int, list, oneOf, optional, struct, text } from '../../../base/bytes/schema.js';
import type { StatusResult } from './admin.js';
import type { Alarm } from './alarms.js';
import { STORE_ADDRESS } from './common-fields.js';
import type { ReportCall, StoresReport } from './pd.js';
import type {
  Member,
  NodeClock,
  NodeStatus,
  RegionStatus,
  ReportedStatus,
  Sliceable,
  SnapshotStatus,
  StoreLoad,
  Traffic,
} from './status.js';
import { ACTIVE_STEERING } from './steering.js';
import { STORE_DISKS, type StoreDisks } from './store-disks.js';
import { positionalField, Trailer } from './trailer.js';

/** In these lists, the index is the value on the wire. */
const MEMBER_ROLES = ['voter', 'learner'] as const;
const REPLICA_ROLES = ['leader', 'follower', 'candidate', 'learner', 'failed', 'waiting', 'removed'] as const;

/** The fields of a status that precede its regions. */
const NODE = struct<Omit<NodeStatus, 'regions'>>({
  clusterId: text,
  storeId: int,
  host: text,
  freeBytes: int,
  stores: list(STORE_ADDRESS),
});

const CLOCK = struct<NodeClock>({ wallMs: int, offsetMs: int, timeMs: int });
const ALARMS = list(struct<Alarm>({ kind: text, regionId: int, detail: text, ageMs: int }));

const SNAPSHOTS = list(
  struct<SnapshotStatus>({
    regionId: int,
    fromStore: int,
    toStore: int,
    phase: oneOf(['queued', 'preparing', 'sending', 'installing', 'failed']),
    sentBytes: int,
    totalBytes: int,
    bytesPerSecond: int,
    problem: text,
  }),
);

/** A histogram has 28 buckets today. */
const BUCKETS = list(int, 64);
const LOAD = struct<StoreLoad>({ uptimeMs: int, diskBytes: int, reads: BUCKETS, writes: BUCKETS });

type TrailerFields = Pick<NodeStatus, 'clock' | 'alarms' | 'isEncrypted' | 'snapshots' | 'hasGuessedSizes' | 'load'>;

/** A field can follow only if all earlier ones are present, and the message ends as early as possible. */
const POSITIONAL_TRAILER: Codec<TrailerFields> = {
  write(writer, { clock, alarms, isEncrypted = false, snapshots, hasGuessedSizes = false, load }) {
    if (clock === undefined && alarms === undefined && !isEncrypted && snapshots === undefined) return;
    optional(CLOCK).write(writer, clock);
    optional(ALARMS).write(writer, alarms);
    if (isEncrypted || snapshots !== undefined) writer.bool(isEncrypted);
    if (snapshots === undefined) return;
    SNAPSHOTS.write(writer, snapshots);
    if (hasGuessedSizes || load !== undefined) writer.bool(hasGuessedSizes);
    if (load !== undefined) LOAD.write(writer, load);
  },
  read: (reader) => ({
    ...(reader.bool() && { clock: CLOCK.read(reader) }),
    ...(reader.bool() && { alarms: ALARMS.read(reader) }),
    ...(!reader.isDone && reader.bool() && { isEncrypted: true }),
    ...(!reader.isDone && { snapshots: SNAPSHOTS.read(reader) }),
    ...(!reader.isDone && reader.bool() && { hasGuessedSizes: true }),
    ...(!reader.isDone && { load: LOAD.read(reader) }),
  }),
};

/** Ends each message that has a status. */
export const STATUS_TRAILER = new Trailer<TrailerFields>(
  {
    clock: [1, CLOCK],
    alarms: [2, ALARMS],
    isEncrypted: [3, bool],
    snapshots: [4, SNAPSHOTS],
    hasGuessedSizes: [5, bool],
    load: [6, LOAD],
  },
  POSITIONAL_TRAILER,
);

/** Ends PD's list of the stores. */
export const STORES_TRAILER = new Trailer<Pick<StoresReport, 'snapshots' | 'steering'> & StoreDisks>(
  { snapshots: [1, SNAPSHOTS], steering: [8, ACTIVE_STEERING], disks: [12, STORE_DISKS] },
  positionalField('snapshots', SNAPSHOTS),
);

export const STATUS_RESULT: Codec<Omit<StatusResult, 'kind'>> = {
  write: (writer, { status }) => writeStatus(writer, status),
  read: (reader) => ({ status: { ...NODE.read(reader), regions: reader.list(readRegion) } }),
};

/**
 * Validates all fields as STATUS_RESULT does, but leaves the regions encoded. The decoded call keeps the buffer of the
 * message.
 */
export const REPORT_CALL: Codec<Omit<ReportCall, 'kind'>> = {
  write(writer, { status, oldest }) {
    writeStatus(writer, status);
    writer.varint(oldest);
  },
  read(reader) {
    const status = { ...NODE.read(reader), regions: new EncodedRegions(reader) };
    return { status, oldest: reader.read() };
  },
};

function writeStatus(writer: ByteWriter, status: ReportedStatus): void {
  NODE.write(writer, status);
  const { regions } = status;
  writer.varint(regions.length);
  for (const region of regions.slice(0, regions.length)) writeRegion(writer, region);
}

function writeRegion(writer: ByteWriter, region: RegionStatus): void {
  writer.varint(region.regionId);
  writer.optional(region.start);
  writer.optional(region.end);
  writer.varint(region.rangeVersion);
  writer.varint(region.memberVersion);
  writer.varint(region.members.length);
  for (const { peerId, storeId, role } of region.members) {
    writer.varint(peerId);
    writer.varint(storeId);
    writer.u8(MEMBER_ROLES.indexOf(role));
  }
  writer.varint(region.peerId);
  writer.u8(REPLICA_ROLES.indexOf(region.role));
  writer.varint(region.term);
  writer.varint(region.leaderStore);
  writer.varint(region.firstIndex);
  writer.varint(region.lastIndex);
  writer.varint(region.committed);
  writer.varint(region.applied);
  writer.varint(region.progress.length);
  for (const { storeId, match, isActive } of region.progress) {
    writer.varint(storeId);
    writer.varint(match);
    writer.bool(isActive);
  }
  writer.bool(region.keepsHistory);
  writer.varint(region.maxVersion);
  writer.varint(region.safePoint);
  writer.varint(region.oldestLock);
  writer.varint(region.mergesInto);
  writer.varint(region.bytes);
  writer.varint(region.traffic.reads);
  writer.varint(region.traffic.writes);
  writer.varint(region.traffic.readBytes);
  writer.varint(region.traffic.writtenBytes);
  writer.text(region.problem);
}

class EncodedRegions implements Sliceable<RegionStatus> {
  readonly length: number;
  readonly #bytes: Uint8Array;
  /** The offset of each replica, followed by the end of the last one. */
  readonly #offsets: Uint32Array;

  constructor(reader: ByteReader) {
    this.length = reader.listLength();
    // Views of a plain array are cheaper to create than views of a Buffer.
    this.#bytes = new Uint8Array(reader.bytes.buffer, reader.bytes.byteOffset, reader.end);
    this.#offsets = new Uint32Array(this.length + 1);
    this.#offsets[0] = reader.at;
    for (let i = 1; i <= this.length && reader.ok; i++) {
      skipRegion(reader);
      this.#offsets[i] = reader.at;
    }
  }

  slice(from: number, to: number): RegionStatus[] {
    const offsetOf = (index: number): number => this.#offsets[Math.min(index, this.length)] as number;
    const reader = new ByteReader(this.#bytes, offsetOf(from), offsetOf(to));
    const regions: RegionStatus[] = [];
    while (reader.at < reader.end && reader.ok) regions.push(readRegion(reader));
    return regions;
  }
}

function readRegion(reader: ByteReader): RegionStatus {
  return {
    regionId: reader.read(),
    start: reader.optional(),
    end: reader.optional(),
    rangeVersion: reader.read(),
    memberVersion: reader.read(),
    members: reader.list(readMember),
    peerId: reader.read(),
    role: reader.oneOf(REPLICA_ROLES),
    term: reader.read(),
    leaderStore: reader.read(),
    firstIndex: reader.read(),
    lastIndex: reader.read(),
    committed: reader.read(),
    applied: reader.read(),
    progress: reader.list((from) => ({
      storeId: from.read(),
      match: from.read(),
      isActive: from.bool(),
    })),
    keepsHistory: reader.bool(),
    maxVersion: reader.read(),
    safePoint: reader.read(),
    oldestLock: reader.read(),
    mergesInto: reader.read(),
    bytes: reader.read(),
    traffic: readTraffic(reader),
    problem: reader.text(),
  };
}

/** Reads the same fields as `readRegion` and checks them in the same way, but builds no objects. */
function skipRegion(reader: ByteReader): void {
  reader.read();
  skipOptional(reader);
  skipOptional(reader);
  skipNumbers(reader, 2);
  for (let members = reader.listLength(); members > 0; members--) {
    skipNumbers(reader, 2);
    reader.oneOf(MEMBER_ROLES);
  }
  reader.read();
  reader.oneOf(REPLICA_ROLES);
  skipNumbers(reader, 6);
  for (let peers = reader.listLength(); peers > 0; peers--) {
    skipNumbers(reader, 2);
    reader.bool();
  }
  reader.bool();
  skipNumbers(reader, 9);
  reader.text();
}

/** Passes over `count` varints. It accepts the same ones as `read`, and is several times as fast. */
function skipNumbers(reader: ByteReader, count: number): void {
  const { bytes, end } = reader;
  let { at } = reader;
  for (let i = 0; i < count; i++) {
    const start = at;
    while (at < end && (bytes[at] as number) >= 128) at++;
    // Seven bytes hold 49 bits, so only a longer varint can be too large.
    if (at < end && at - start < 7) {
      at++;
    } else {
      reader.at = start;
      reader.read();
      at = reader.at;
    }
  }
  reader.at = at;
}

function skipOptional(reader: ByteReader): void {
  const length = Math.max(0, reader.read() - 1);
  if (length > reader.end - reader.at) reader.ok = false;
  else reader.at += length;
}

function readTraffic(reader: ByteReader): Traffic {
  return {
    reads: reader.read(),
    writes: reader.read(),
    readBytes: reader.read(),
    writtenBytes: reader.read(),
  };
}

function readMember(reader: ByteReader): Member {
  return { peerId: reader.read(), storeId: reader.read(), role: reader.oneOf(MEMBER_ROLES) };
}
