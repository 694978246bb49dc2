/** Requests as fields of a message (docs/internals/formats/rpc.md). What is decoded has views of the frame. */
import type {
  Call,
  CommandId,
  Condition,
  ForgetCall,
  IdsCall,
  JoinCall,
  LockCall,
  MembersCall,
  MergeCall,
  ReadMoment,
  ReportCall,
  Request,
  RowOperation,
  RowRange,
  ScanCall,
  SettleCall,
  SettleStep,
  SplitCall,
  TimestampCall,
  TransactionId,
  Unchanged,
  ViewCall,
  ValidateCall,
  WriteCall,
} from './calls.js';
import { readChangesCall, writeChangesCall } from './changes-codec.js';
import { readRecord, type RecordCall, writeRecord } from './cluster-record.js';
import type { StoresCall, StoresStep } from './stores-report.js';
import type { FieldReader } from './field-reader.js';
import { KIND_REQUEST, VERSION_MAX } from '../format.js';
import type { FrameWriter } from '../net/frame-writer.js';
import {
  readMoment,
  readStatus,
  withNodeClock,
  writeMoment,
  writeNodeClock,
  writeStatus,
} from './status-codec.js';

const CALL_WRITE = 1;
const CALL_GET = 2;
const CALL_SCAN = 3;
const CALL_STATUS = 4;
const CALL_LEAD = 5;
const CALL_MEMBERS = 6;
const CALL_JOIN = 7;
const CALL_DIGEST = 8;
const CALL_DROP_HISTORY = 9;
const CALL_LOCK = 10;
const CALL_SETTLE = 11;
const CALL_VALIDATE = 12;
const CALL_TIMESTAMP = 13;
const CALL_IDS = 14;
const CALL_REPORT = 15;
const CALL_SPLIT = 16;
const CALL_FORGET = 17;
const CALL_MERGE = 18;
const CALL_STORES = 19;
/** A join for a region that is to be split off. */
const CALL_JOIN_FROM = 20;
const CALL_VIEW = 21;
const CALL_CHANGES = 22;
const CALL_ESTIMATE = 23;
const CALL_RECORD = 24;
const CALL_REALIGN_TIME = 25;
/** By their numbers on the wire. */
const SETTLE_STEPS: readonly SettleStep[] = ['commit', 'roll-back', 'ask', 'extend'];
const STORES_STEPS: readonly StoresStep[] = ['look', 'drain', 'return', 'remove'];
/** How members change: 0 one leaves, 1 one joins, 2 it takes the place of another one. */
const REPLACES = 2;
const OPERATION_PUT = 1;
const OPERATION_DELETE = 2;

/** `protocol`: the version of the connection. */
export function writeRequest(
  writer: FrameWriter,
  id: number,
  request: Request,
  protocol = VERSION_MAX,
): void {
  writer.begin(KIND_REQUEST);
  writer.varint(id);
  writer.varint(Math.max(0, Math.ceil(request.leftMs)));
  writer.varint(request.regionId);
  writer.varint(request.rangeVersion);
  writer.varint(request.term);
  const { command } = request;
  writer.bool(command !== undefined);
  if (command !== undefined) {
    writer.varint(command.client);
    writer.varint(command.number);
    writer.clock(command.sentMs);
    writer.bool(command.isRepeated);
  }
  writeCall(writer, request.call);
  if (request.call.kind === 'report') writeNodeClock(writer, request.call.status, protocol);
  writer.end();
}

function writeCall(writer: FrameWriter, call: Call): void {
  switch (call.kind) {
    case 'write':
      writer.u8(CALL_WRITE);
      writeWrite(writer, call);
      return;
    case 'get':
      writer.u8(CALL_GET);
      writer.u8(call.family);
      writer.varint(call.bytesMax);
      writeOptionalMoment(writer, call.at);
      writer.varint(call.keys.length);
      for (const key of call.keys) writer.sized(key);
      return;
    case 'scan':
      writer.u8(CALL_SCAN);
      writeRange(writer, call);
      writer.bool(call.isReverse);
      writer.bool(call.isKeysOnly);
      writer.varint(call.rowsMax);
      writer.varint(call.bytesMax);
      writeOptionalMoment(writer, call.at);
      return;
    case 'estimate':
      writer.u8(CALL_ESTIMATE);
      writeRange(writer, call);
      return;
    case 'changes':
      writer.u8(CALL_CHANGES);
      writeChangesCall(writer, call);
      return;
    case 'status':
      writer.u8(CALL_STATUS);
      return;
    case 'lead':
      writer.u8(CALL_LEAD);
      writer.varint(call.storeId);
      return;
    case 'digest':
      writer.u8(CALL_DIGEST);
      writeRange(writer, call);
      writer.varint(call.rowsMax);
      writer.varint(call.applied);
      writeMoment(writer, call.at);
      return;
    case 'realign-time':
    case 'drop-history':
      writer.u8(call.kind === 'drop-history' ? CALL_DROP_HISTORY : CALL_REALIGN_TIME);
      return;
    case 'lock':
    case 'settle':
    case 'validate':
      writeTransactionCall(writer, call);
      return;
    case 'members':
    case 'join':
    case 'forget':
    case 'split':
    case 'merge':
      writeRegionCall(writer, call);
      return;
    case 'timestamp':
    case 'ids':
    case 'report':
    case 'stores':
    case 'view':
    case 'record':
      writePdCall(writer, call);
  }
}

function writeRange(writer: FrameWriter, { family, start, end }: RowRange): void {
  writer.u8(family);
  writer.optional(start);
  writer.optional(end);
}

/** Of the beginning, the members and the end of a region. */
function writeRegionCall(
  writer: FrameWriter,
  call: MembersCall | JoinCall | ForgetCall | SplitCall | MergeCall,
): void {
  switch (call.kind) {
    case 'members':
      writer.u8(CALL_MEMBERS);
      writer.u8(call.replaces === undefined ? Number(call.isAdded) : REPLACES);
      writer.varint(call.storeId);
      writer.varint(call.peerId);
      writer.text(call.address);
      if (call.replaces !== undefined) writer.varint(call.replaces);
      return;
    case 'join':
      writer.u8(call.from === undefined ? CALL_JOIN : CALL_JOIN_FROM);
      writer.text(call.clusterId);
      if (call.from === undefined) return;
      writer.varint(call.from.regionId);
      writer.varint(call.from.rangeVersion);
      return;
    case 'merge':
      writer.u8(CALL_MERGE);
      writer.varint(call.into);
      return;
    case 'forget':
      writer.u8(CALL_FORGET);
      writer.varint(call.peerId);
      return;
    case 'split':
      writer.u8(CALL_SPLIT);
      writer.sized(call.key);
      writer.varint(call.regionId);
      writer.varint(call.peers.length);
      for (const { storeId, peerId } of call.peers) {
        writer.varint(storeId);
        writer.varint(peerId);
      }
  }
}

function writePdCall(
  writer: FrameWriter,
  call: TimestampCall | IdsCall | ReportCall | StoresCall | ViewCall | RecordCall,
): void {
  switch (call.kind) {
    case 'timestamp':
      writer.u8(CALL_TIMESTAMP);
      for (const number of [call.count, call.above, call.oldest]) writer.varint(number);
      return;
    case 'ids':
      writer.u8(CALL_IDS);
      writer.varint(call.count);
      return;
    case 'report':
      writer.u8(CALL_REPORT);
      writeStatus(writer, call.status);
      writer.varint(call.oldest);
      return;
    case 'stores':
      writer.u8(CALL_STORES);
      writer.u8(STORES_STEPS.indexOf(call.step));
      writer.varint(call.storeId);
      return;
    case 'record':
      writer.u8(CALL_RECORD);
      writer.bool(call.merge !== undefined);
      if (call.merge !== undefined) writeRecord(writer, call.merge);
      return;
    case 'view':
      writer.u8(CALL_VIEW);
      writer.text(call.name);
  }
}

function writeTransactionCall(
  writer: FrameWriter,
  call: LockCall | SettleCall | ValidateCall,
): void {
  switch (call.kind) {
    case 'lock':
      writer.u8(CALL_LOCK);
      writeTransaction(writer, call.transaction);
      writeWrite(writer, call);
      return;
    case 'settle':
      writer.u8(CALL_SETTLE);
      writeTransaction(writer, call.transaction);
      writer.sized(call.key);
      writer.u8(SETTLE_STEPS.indexOf(call.step));
      writer.varint(call.version);
      writer.bool(call.isOverdue);
      return;
    case 'validate':
      writer.u8(CALL_VALIDATE);
      writer.varint(call.start);
      writer.varint(call.version);
      writeUnchanged(writer, call.unchanged);
  }
}

function writeTransaction(writer: FrameWriter, { start, primary }: TransactionId): void {
  writer.varint(start);
  writer.u8(primary.family);
  writer.sized(primary.key);
}

function writeWrite(
  writer: FrameWriter,
  { conditions, unchanged = [], clears = [], operations, start = 0 }: Omit<WriteCall, 'kind'>,
): void {
  writer.varint(conditions.length);
  for (const { family, key, value } of conditions) {
    writer.u8(family);
    writer.sized(key);
    writer.optional(value);
  }
  writer.varint(start);
  writeUnchanged(writer, unchanged);
  writer.varint(clears.length);
  for (const { family, start, end } of clears) {
    writer.u8(family);
    writer.optional(start);
    writer.optional(end);
  }
  writer.varint(operations.length);
  for (const operation of operations) {
    writer.u8(operation.type === 'put' ? OPERATION_PUT : OPERATION_DELETE);
    writer.u8(operation.family);
    writer.sized(operation.key);
    if (operation.type === 'del') continue;
    writer.sized(operation.value);
    writer.varint(operation.ttlMs);
    writer.varint(operation.expiresAt);
  }
}

function writeUnchanged(writer: FrameWriter, unchanged: readonly Unchanged[]): void {
  writer.varint(unchanged.length);
  for (const { family, rows, since, expiresAt } of unchanged) {
    writer.u8(family);
    writer.bool('key' in rows);
    if ('key' in rows) writer.sized(rows.key);
    else {
      writer.optional(rows.start);
      writer.optional(rows.end);
    }
    writer.varint(since);
    writer.varint(expiresAt);
  }
}

function writeOptionalMoment(writer: FrameWriter, at: ReadMoment | undefined): void {
  writer.bool(at !== undefined);
  if (at !== undefined) writeMoment(writer, at);
}

/** Behind its id. */
export function readRequest(reader: FieldReader): Request {
  return {
    leftMs: reader.read(),
    regionId: reader.read(),
    rangeVersion: reader.read(),
    term: reader.read(),
    command: reader.bool() ? readCommand(reader) : undefined,
    call: readCall(reader),
  };
}

function readCommand(reader: FieldReader): CommandId {
  return {
    client: reader.read(),
    number: reader.read(),
    sentMs: reader.clock(),
    isRepeated: reader.bool(),
  };
}

/** Of clusters with several regions. */
function readClusterCall(reader: FieldReader, kind: number): Call {
  switch (kind) {
    case CALL_SPLIT:
      return {
        kind: 'split',
        key: reader.sized(),
        regionId: reader.read(),
        peers: reader.list((from) => ({ storeId: from.read(), peerId: from.read() })),
      };
    case CALL_LOCK:
      return { transaction: readTransaction(reader), ...readWrite(reader), kind: 'lock' };
    case CALL_SETTLE:
      return {
        kind: 'settle',
        transaction: readTransaction(reader),
        key: reader.sized(),
        step: reader.oneOf(SETTLE_STEPS),
        version: reader.read(),
        isOverdue: reader.bool(),
      };
    case CALL_VALIDATE:
      return {
        kind: 'validate',
        start: reader.read(),
        version: reader.read(),
        unchanged: reader.list(readUnchanged),
      };
    case CALL_TIMESTAMP:
      return {
        kind: 'timestamp',
        count: reader.read(),
        above: reader.read(),
        oldest: reader.read(),
      };
    case CALL_FORGET:
      return { kind: 'forget', peerId: reader.read() };
    case CALL_MERGE:
      return { kind: 'merge', into: reader.read() };
    case CALL_JOIN_FROM:
      return {
        kind: 'join',
        clusterId: reader.text(),
        from: { regionId: reader.read(), rangeVersion: reader.read() },
      };
    case CALL_IDS:
      return { kind: 'ids', count: reader.read() };
    case CALL_REPORT: {
      const [status, oldest] = [readStatus(reader), reader.read()];
      return { kind: 'report', status: withNodeClock(status, reader), oldest };
    }
    case CALL_REALIGN_TIME:
      return { kind: 'realign-time' };
    case CALL_STORES:
      return { kind: 'stores', step: reader.oneOf(STORES_STEPS), storeId: reader.read() };
    case CALL_RECORD:
      return { kind: 'record', merge: reader.bool() ? readRecord(reader) : undefined };
    case CALL_VIEW:
      return { kind: 'view', name: reader.text() };
    default:
      reader.ok = false;
      return { kind: 'status' };
  }
}

function readCall(reader: FieldReader): Call {
  const kind = reader.u8();
  switch (kind) {
    case CALL_WRITE:
      return readWrite(reader);
    case CALL_GET:
      return {
        kind: 'get',
        family: reader.u8(),
        bytesMax: reader.read(),
        at: reader.bool() ? readMoment(reader) : undefined,
        keys: reader.list((from) => from.sized()),
      };
    case CALL_SCAN:
      return readScan(reader);
    case CALL_STATUS:
      return { kind: 'status' };
    case CALL_LEAD:
      return { kind: 'lead', storeId: reader.read() };
    case CALL_MEMBERS:
      return readMembers(reader);
    case CALL_JOIN:
      return { kind: 'join', clusterId: reader.text() };
    case CALL_DIGEST:
      return {
        kind: 'digest',
        family: reader.u8(),
        start: reader.optional(),
        end: reader.optional(),
        rowsMax: reader.read(),
        applied: reader.read(),
        at: readMoment(reader),
      };
    case CALL_DROP_HISTORY:
      return { kind: 'drop-history' };
    case CALL_ESTIMATE:
      return {
        kind: 'estimate',
        family: reader.u8(),
        start: reader.optional(),
        end: reader.optional(),
      };
    case CALL_CHANGES:
      return readChangesCall(reader);
    default:
      return readClusterCall(reader, kind);
  }
}

function readMembers(reader: FieldReader): MembersCall {
  const how = reader.u8();
  if (how > REPLACES) reader.ok = false;
  const call = {
    kind: 'members',
    isAdded: how > 0,
    storeId: reader.read(),
    peerId: reader.read(),
    address: reader.text(),
  } as const;
  return how === REPLACES ? { ...call, replaces: reader.read() } : call;
}

function readScan(reader: FieldReader): ScanCall {
  return {
    kind: 'scan',
    family: reader.u8(),
    start: reader.optional(),
    end: reader.optional(),
    isReverse: reader.bool(),
    isKeysOnly: reader.bool(),
    rowsMax: reader.read(),
    bytesMax: reader.read(),
    at: reader.bool() ? readMoment(reader) : undefined,
  };
}

function readCondition(reader: FieldReader): Condition {
  return { family: reader.u8(), key: reader.sized(), value: reader.optional() };
}

function readWrite(reader: FieldReader): WriteCall {
  const conditions = reader.list(readCondition);
  const start = reader.read();
  const unchanged = reader.list(readUnchanged);
  const clears = reader.list(readRange);
  const operations = reader.list(readOperation);
  const reads = unchanged.length > 0 ? { unchanged } : {};
  const cleared = clears.length > 0 ? { clears } : {};
  const began = start > 0 ? { start } : {};
  return { kind: 'write', conditions, ...reads, ...cleared, ...began, operations };
}

function readRange(reader: FieldReader): RowRange {
  return { family: reader.u8(), start: reader.optional(), end: reader.optional() };
}

function readUnchanged(reader: FieldReader): Unchanged {
  return {
    family: reader.u8(),
    rows: reader.bool()
      ? { key: reader.sized() }
      : { start: reader.optional(), end: reader.optional() },
    since: reader.read(),
    expiresAt: reader.read(),
  };
}

function readOperation(reader: FieldReader): RowOperation {
  const type = reader.u8();
  const family = reader.u8();
  const key = reader.sized();
  if (type === OPERATION_DELETE) return { type: 'del', family, key };
  if (type !== OPERATION_PUT) reader.ok = false;
  const value = reader.sized();
  return { type: 'put', family, key, value, ttlMs: reader.read(), expiresAt: reader.read() };
}

function readTransaction(reader: FieldReader): TransactionId {
  return { start: reader.read(), primary: { family: reader.u8(), key: reader.sized() } };
}
