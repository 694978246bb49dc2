/** The wire format of a node's status (docs/internals/formats/rpc.md). */
import type { Alarm } from './alarms.js';
import type {
  Member,
  NodeStatus,
  RegionStatus,
  ReportedStatus,
  Sliceable,
  Traffic,
} from './status.js';
import { FieldReader } from './field-reader.js';
import { VERSION_OF_STATUS_TRAILER } from '../format.js';
import type { FrameWriter } from '../net/frame-writer.js';

/** In these lists, the index is the value on the wire. */
const MEMBER_ROLES = ['voter', 'learner'] as const;
const REPLICA_ROLES = [
  'leader',
  'follower',
  'candidate',
  'learner',
  'failed',
  'waiting',
  'removed',
] as const;

export function writeStatus(writer: FrameWriter, status: ReportedStatus): void {
  writer.text(status.clusterId);
  writer.varint(status.storeId);
  writer.text(status.host);
  writer.varint(status.freeBytes);
  writer.varint(status.stores.length);
  for (const { storeId, address } of status.stores) {
    writer.varint(storeId);
    writer.text(address);
  }
  const { regions } = status;
  writer.varint(regions.length);
  for (const region of regions.slice(0, regions.length)) writeRegion(writer, region);
}

/** Ends a message that carries a status. The fields that protocol 4 added follow all others, if the receiver can read them. */
export function writeStatusTrailer(
  writer: FrameWriter,
  { clock, alarms }: ReportedStatus,
  protocol: number,
): void {
  if (protocol < VERSION_OF_STATUS_TRAILER || (clock === undefined && alarms === undefined)) return;
  writer.bool(clock !== undefined);
  if (clock !== undefined)
    for (const ms of [clock.wallMs, clock.offsetMs, clock.timeMs]) writer.varint(ms);
  writer.bool(alarms !== undefined);
  if (alarms === undefined) return;
  writer.varint(alarms.length);
  for (const { kind, regionId, detail, ageMs } of alarms) {
    writer.text(kind);
    writer.varint(regionId);
    writer.text(detail);
    writer.varint(ageMs);
  }
}

/** Returns the status with the fields of the trailer that ends the message, if there is one. */
export function withStatusTrailer<T extends ReportedStatus>(status: T, reader: FieldReader): T {
  if (reader.isDone) return status;
  return {
    ...status,
    ...(reader.bool() && {
      clock: { wallMs: reader.read(), offsetMs: reader.read(), timeMs: reader.read() },
    }),
    ...(reader.bool() && { alarms: reader.list(readAlarm) }),
  };
}

function readAlarm(reader: FieldReader): Alarm {
  return {
    kind: reader.text(),
    regionId: reader.read(),
    detail: reader.text(),
    ageMs: reader.read(),
  };
}

function writeRegion(writer: FrameWriter, region: RegionStatus): void {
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

export function readStatus(reader: FieldReader): NodeStatus {
  return { ...readNode(reader), regions: reader.list(readRegion) };
}

/** Validates all fields as `readStatus` does, but leaves the replicas encoded. The result keeps the buffer of the message. */
export function readReportedStatus(reader: FieldReader): ReportedStatus {
  return { ...readNode(reader), regions: new EncodedRegions(reader) };
}

class EncodedRegions implements Sliceable<RegionStatus> {
  readonly length: number;
  readonly #bytes: Uint8Array;
  /** The offset of each replica, followed by the end of the last one. */
  readonly #offsets: Uint32Array;

  constructor(reader: FieldReader) {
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
    const offsetOf = (index: number): number =>
      this.#offsets[Math.min(index, this.length)] as number;
    const reader = new FieldReader(this.#bytes, offsetOf(from), offsetOf(to));
    const regions: RegionStatus[] = [];
    while (reader.at < reader.end && reader.ok) regions.push(readRegion(reader));
    return regions;
  }
}

function readNode(reader: FieldReader): Omit<NodeStatus, 'regions'> {
  return {
    clusterId: reader.text(),
    storeId: reader.read(),
    host: reader.text(),
    freeBytes: reader.read(),
    stores: reader.list((from) => ({ storeId: from.read(), address: from.text() })),
  };
}

function readRegion(reader: FieldReader): RegionStatus {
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
function skipRegion(reader: FieldReader): void {
  reader.read();
  skipOptional(reader);
  skipOptional(reader);
  reader.skipNumbers(2);
  for (let members = reader.listLength(); members > 0; members--) {
    reader.skipNumbers(2);
    reader.oneOf(MEMBER_ROLES);
  }
  reader.read();
  reader.oneOf(REPLICA_ROLES);
  reader.skipNumbers(6);
  for (let peers = reader.listLength(); peers > 0; peers--) {
    reader.skipNumbers(2);
    reader.bool();
  }
  reader.bool();
  reader.skipNumbers(9);
  reader.text();
}

function skipOptional(reader: FieldReader): void {
  const length = Math.max(0, reader.read() - 1);
  if (length > reader.end - reader.at) reader.ok = false;
  else reader.at += length;
}

function readTraffic(reader: FieldReader): Traffic {
  return {
    reads: reader.read(),
    writes: reader.read(),
    readBytes: reader.read(),
    writtenBytes: reader.read(),
  };
}

function readMember(reader: FieldReader): Member {
  return { peerId: reader.read(), storeId: reader.read(), role: reader.oneOf(MEMBER_ROLES) };
}
