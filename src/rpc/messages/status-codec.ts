/** The wire format of a node's status (docs/internals/formats/rpc.md). */
import type { Alarm } from './alarms.js';
import type { Member, NodeStatus, RegionStatus, Traffic } from './status.js';
import type { FieldReader } from './field-reader.js';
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

export function writeStatus(writer: FrameWriter, status: NodeStatus): void {
  writer.text(status.clusterId);
  writer.varint(status.storeId);
  writer.text(status.host);
  writer.varint(status.freeBytes);
  writer.varint(status.stores.length);
  for (const { storeId, address } of status.stores) {
    writer.varint(storeId);
    writer.text(address);
  }
  writer.varint(status.regions.length);
  for (const region of status.regions) writeRegion(writer, region);
}

/** Ends a message that carries a status. The fields that protocol 4 added follow all others, if the receiver can read them. */
export function writeStatusTrailer(
  writer: FrameWriter,
  { clock, alarms }: NodeStatus,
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
export function withStatusTrailer(status: NodeStatus, reader: FieldReader): NodeStatus {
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
  return {
    clusterId: reader.text(),
    storeId: reader.read(),
    host: reader.text(),
    freeBytes: reader.read(),
    stores: reader.list((from) => ({ storeId: from.read(), address: from.text() })),
    regions: reader.list(readRegion),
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
