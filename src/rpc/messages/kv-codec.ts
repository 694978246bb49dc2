/** The wire format of key-value calls and results (docs/internals/formats/rpc.md). */
import type { FrameWriter } from '../net/frame-writer.js';
import type { FieldReader } from './field-reader.js';
import type {
  Condition,
  FoundRow,
  FoundValue,
  KvCall,
  KvResult,
  ReadSnapshot,
  RowOperation,
  RowRange,
  ScanCall,
  Unchanged,
  WriteCall,
} from './kv.js';
import {
  CALL_ESTIMATE,
  CALL_GET,
  CALL_SCAN,
  CALL_WRITE,
  RESULT_ESTIMATE,
  RESULT_GET,
  RESULT_SCAN,
  RESULT_WRITE,
} from './tags.js';

const OPERATION_PUT = 1;
const OPERATION_DELETE = 2;

export function writeKvCall(writer: FrameWriter, call: KvCall): void {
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
  }
}

/** Reads the call that follows `tag`, or returns undefined if the tag belongs to another group. */
export function readKvCall(reader: FieldReader, tag: number): KvCall | undefined {
  switch (tag) {
    case CALL_WRITE:
      return readWrite(reader);
    case CALL_GET:
      return {
        kind: 'get',
        family: reader.u8(),
        bytesMax: reader.read(),
        at: reader.bool() ? readSnapshot(reader) : undefined,
        keys: reader.list((from) => from.sized()),
      };
    case CALL_SCAN:
      return readScan(reader);
    case CALL_ESTIMATE:
      return {
        kind: 'estimate',
        family: reader.u8(),
        start: reader.optional(),
        end: reader.optional(),
      };
    default:
      return undefined;
  }
}

export function writeKvResult(writer: FrameWriter, result: KvResult): void {
  switch (result.kind) {
    case 'write':
      writer.u8(RESULT_WRITE);
      writer.varint(result.unmet + 1);
      return;
    case 'get':
      writer.u8(RESULT_GET);
      writeSnapshot(writer, result.at);
      writer.varint(result.nowMs);
      writer.varint(result.values.length);
      for (const found of result.values) {
        writer.bool(found !== undefined);
        if (found !== undefined) writeFound(writer, found);
      }
      return;
    case 'scan':
      writer.u8(RESULT_SCAN);
      writeSnapshot(writer, result.at);
      writer.varint(result.nowMs);
      writer.bool(result.isEnd);
      writer.varint(result.rows.length);
      for (const row of result.rows) {
        writer.sized(row.key);
        writeFound(writer, row);
      }
      return;
    case 'estimate':
      writer.u8(RESULT_ESTIMATE);
      writer.varint(result.rows);
      writer.varint(result.bytes);
      writer.optional(result.next);
  }
}

/** Reads the result that follows `tag`, or returns undefined if the tag belongs to another group. */
export function readKvResult(reader: FieldReader, tag: number): KvResult | undefined {
  switch (tag) {
    case RESULT_WRITE:
      return { kind: 'write', unmet: reader.read() - 1 };
    case RESULT_GET:
      return {
        kind: 'get',
        at: readSnapshot(reader),
        nowMs: reader.read(),
        values: reader.list((from) => (from.bool() ? readFound(from) : undefined)),
      };
    case RESULT_SCAN:
      return {
        kind: 'scan',
        at: readSnapshot(reader),
        nowMs: reader.read(),
        isEnd: reader.bool(),
        rows: reader.list(readRow),
      };
    case RESULT_ESTIMATE:
      return {
        kind: 'estimate',
        rows: reader.read(),
        bytes: reader.read(),
        next: reader.optional(),
      };
    default:
      return undefined;
  }
}

export function writeWrite(
  writer: FrameWriter,
  { conditions, unchanged = [], clears = [], operations, startTs = 0 }: Omit<WriteCall, 'kind'>,
): void {
  writer.varint(conditions.length);
  for (const { family, key, value } of conditions) {
    writer.u8(family);
    writer.sized(key);
    writer.optional(value);
  }
  writer.varint(startTs);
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

export function readWrite(reader: FieldReader): WriteCall {
  const conditions = reader.list(readCondition);
  const startTs = reader.read();
  const unchanged = reader.list(readUnchanged);
  const clears = reader.list(readRange);
  const operations = reader.list(readOperation);
  const reads = unchanged.length > 0 ? { unchanged } : {};
  const cleared = clears.length > 0 ? { clears } : {};
  const began = startTs > 0 ? { startTs } : {};
  return { kind: 'write', conditions, ...reads, ...cleared, ...began, operations };
}

function readCondition(reader: FieldReader): Condition {
  return { family: reader.u8(), key: reader.sized(), value: reader.optional() };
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

export function writeUnchanged(writer: FrameWriter, unchanged: readonly Unchanged[]): void {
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

export function readUnchanged(reader: FieldReader): Unchanged {
  return {
    family: reader.u8(),
    rows: reader.bool()
      ? { key: reader.sized() }
      : { start: reader.optional(), end: reader.optional() },
    since: reader.read(),
    expiresAt: reader.read(),
  };
}

export function writeRange(writer: FrameWriter, { family, start, end }: RowRange): void {
  writer.u8(family);
  writer.optional(start);
  writer.optional(end);
}

function readRange(reader: FieldReader): RowRange {
  return { family: reader.u8(), start: reader.optional(), end: reader.optional() };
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
    at: reader.bool() ? readSnapshot(reader) : undefined,
  };
}

export function writeSnapshot(writer: FrameWriter, at: ReadSnapshot): void {
  writer.varint(at.version);
  writer.varint(at.timeMs);
  writer.varint(at.regionId);
}

function writeOptionalMoment(writer: FrameWriter, at: ReadSnapshot | undefined): void {
  writer.bool(at !== undefined);
  if (at !== undefined) writeSnapshot(writer, at);
}

export function readSnapshot(reader: FieldReader): ReadSnapshot {
  return { version: reader.read(), timeMs: reader.read(), regionId: reader.read() };
}

function writeFound(writer: FrameWriter, { value, expiresAt }: FoundValue): void {
  writer.sized(value);
  writer.varint(expiresAt);
}

function readFound(reader: FieldReader): FoundValue {
  return { value: reader.sized(), expiresAt: reader.read() };
}

function readRow(reader: FieldReader): FoundRow {
  return { key: reader.sized(), value: reader.sized(), expiresAt: reader.read() };
}
