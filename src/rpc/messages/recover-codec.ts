/** The wire format of the recovery call and its result, after their tags (docs/internals/formats/rpc.md). */
import type { FrameWriter } from '../net/frame-writer.js';
import type { FieldReader } from './field-reader.js';
import {
  type ReplicaRange,
  type RebuildStep,
  type RebuiltRegion,
  type RecoverCall,
  type RecoverResult,
  REPLICA_STATES,
  type ReplicaReport,
} from './recover.js';
import { readTransaction, writeTransaction } from './txn-codec.js';

/** The index is the value on the wire. */
const STEPS = ['survey', 'freeze', 'locks', 'outcomes', 'rebuild', 'identify'] as const;

function writeList<T>(
  writer: FrameWriter,
  items: readonly T[],
  write: (writer: FrameWriter, item: T) => void,
): void {
  writer.varint(items.length);
  for (const item of items) write(writer, item);
}

function writeIds(writer: FrameWriter, ids: readonly number[]): void {
  writeList(writer, ids, (to, id) => to.varint(id));
}

const readIds = (reader: FieldReader): number[] => reader.list((from) => from.read());

export function writeRecoverCall(writer: FrameWriter, call: RecoverCall): void {
  writer.u8(STEPS.indexOf(call.step));
  if (call.step === 'freeze') writeIds(writer, call.peerIds);
  else if (call.step === 'outcomes') writeList(writer, call.transactions, writeTransaction);
  else if (call.step === 'rebuild') writeRebuild(writer, call);
  else if (call.step === 'identify') writer.varint(call.identity);
}

export function readRecoverCall(reader: FieldReader): RecoverCall {
  const [kind, step] = ['recover', reader.oneOf(STEPS)] as const;
  if (step === 'freeze') return { kind, step, peerIds: readIds(reader) };
  if (step === 'identify') return { kind, step, identity: reader.read() };
  if (step === 'outcomes') return { kind, step, transactions: reader.list(readTransaction) };
  return step === 'rebuild' ? { kind, ...readRebuild(reader) } : { kind, step };
}

function writeRebuild(writer: FrameWriter, step: RebuildStep): void {
  writeIds(writer, step.frozen);
  writeIds(writer, step.abandoned);
  writeList(writer, step.regions, writeRegion);
  writeList(writer, step.decisions, (to, { transaction, commitTs }) => {
    writeTransaction(to, transaction);
    to.varint(commitTs);
  });
  writer.varint(step.epoch);
  writer.varint(step.timestamp);
}

function readRebuild(reader: FieldReader): RebuildStep {
  return {
    step: 'rebuild',
    frozen: readIds(reader),
    abandoned: readIds(reader),
    regions: reader.list(readRegion),
    decisions: reader.list((from) => ({
      transaction: readTransaction(from),
      commitTs: from.read(),
    })),
    epoch: reader.read(),
    timestamp: reader.read(),
  };
}

function writeRegion(writer: FrameWriter, region: RebuiltRegion): void {
  writer.varint(region.regionId);
  writer.optional(region.start);
  writer.optional(region.end);
  writer.varint(region.source);
  writeList(writer, region.learners, (to, { storeId, address }) => {
    to.varint(storeId);
    to.text(address);
  });
}

function readRegion(reader: FieldReader): RebuiltRegion {
  return {
    regionId: reader.read(),
    start: reader.optional(),
    end: reader.optional(),
    source: reader.read(),
    learners: reader.list((from) => ({ storeId: from.read(), address: from.text() })),
  };
}

export function writeRecoverResult(writer: FrameWriter, result: RecoverResult): void {
  writeList(writer, result.replicas, writeReplica);
  writeIds(writer, result.connected);
  writeList(writer, result.transactions, writeTransaction);
  writeList(writer, result.evidence, (to, { commitTs, recorded }) => {
    to.varint(commitTs);
    to.bool(recorded !== undefined);
    if (recorded !== undefined) to.varint(recorded);
  });
}

export function readRecoverResult(reader: FieldReader): RecoverResult {
  return {
    kind: 'recover',
    replicas: reader.list(readReplica),
    connected: readIds(reader),
    transactions: reader.list(readTransaction),
    evidence: reader.list((from) => ({
      commitTs: from.read(),
      recorded: from.bool() ? from.read() : undefined,
    })),
  };
}

function writeReplica(writer: FrameWriter, replica: ReplicaReport): void {
  writer.varint(replica.regionId);
  writer.varint(replica.peerId);
  writer.u8(REPLICA_STATES.indexOf(replica.state));
  writer.varint(replica.term);
  writeList(writer, replica.copies, writeCopy);
  writeList(writer, replica.peers, (to, { peerId, storeId }) => {
    to.varint(peerId);
    to.varint(storeId);
  });
  for (const ids of [replica.voters, replica.outgoing, replica.related]) writeIds(writer, ids);
  writer.bool(replica.isCorrupt);
}

function readReplica(reader: FieldReader): ReplicaReport {
  return {
    regionId: reader.read(),
    peerId: reader.read(),
    state: reader.oneOf(REPLICA_STATES),
    term: reader.read(),
    copies: reader.list(readCopy),
    peers: reader.list((from) => ({ peerId: from.read(), storeId: from.read() })),
    voters: readIds(reader),
    outgoing: readIds(reader),
    related: readIds(reader),
    isCorrupt: reader.bool(),
  };
}

function writeCopy(writer: FrameWriter, copy: ReplicaRange): void {
  writer.optional(copy.start);
  writer.optional(copy.end);
  const { regionId, rangeVersion, lastTerm, lastIndex, timeMs } = copy;
  for (const number of [regionId, rangeVersion, lastTerm, lastIndex, timeMs]) writer.varint(number);
}

function readCopy(reader: FieldReader): ReplicaRange {
  return {
    start: reader.optional(),
    end: reader.optional(),
    regionId: reader.read(),
    rangeVersion: reader.read(),
    lastTerm: reader.read(),
    lastIndex: reader.read(),
    timeMs: reader.read(),
  };
}
