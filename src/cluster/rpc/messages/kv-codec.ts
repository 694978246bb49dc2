/** The wire format of key-value calls and results (docs/internals/formats/rpc.md). */

import type { ByteReader } from '../../../base/bytes/byte-reader.js';
import type { ByteWriter } from '../../../base/bytes/byte-writer.js';
import type { RowRange } from '../../../base/key-range.js';
import { KEEP_EXPIRY, type NumberUpdate } from '../../../base/rows/row-update.js';
import { NUMBER_FORMATS } from '../../../base/rows/stored-number.js';
import type { FrameWriter } from '../net/frame-writer.js';
import type { FieldReader } from './field-reader.js';
import type {
  Condition,
  FoundRow,
  FoundValue,
  GetCall,
  GetResult,
  KvCall,
  KvResult,
  ReadSnapshot,
  RowOperation,
  ScanCall,
  Unchanged,
  WriteCall,
} from './kv.js';
import {
  CALL_ESTIMATE,
  CALL_GET,
  CALL_GET_VERSIONS,
  CALL_SCAN,
  CALL_WRITE,
  RESULT_ESTIMATE,
  RESULT_GET,
  RESULT_GET_VERSIONS,
  RESULT_SCAN,
  RESULT_WRITE,
  RESULT_WRITE_VALUE,
} from './tags.js';

const OPERATION_PUT = 1;
const OPERATION_DELETE = 2;
const OPERATION_KEEP_EXPIRY = 3;
const OPERATION_ATOMIC = 4;
/** Takes the place of the family byte in a condition on a version. No column family has this byte. */
const CONDITION_VERSION = 1;

export function writeKvCall(writer: FrameWriter, call: KvCall): void {
  switch (call.kind) {
    case 'write':
      writer.u8(CALL_WRITE);
      writeWrite(writer, call);
      return;
    case 'get':
      writer.u8(call.withVersions === true ? CALL_GET_VERSIONS : CALL_GET);
      writer.u8(call.family);
      writer.varint(call.bytesMax);
      writeOptionalSnapshot(writer, call.at);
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
      writeOptionalSnapshot(writer, call.at);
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
      return readGet(reader);
    case CALL_GET_VERSIONS:
      return { withVersions: true, ...readGet(reader) };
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
      writer.u8(result.value === undefined ? RESULT_WRITE : RESULT_WRITE_VALUE);
      if (result.value === undefined) writer.varint(result.unmet + 1);
      else writer.sized(result.value);
      return;
    case 'get':
      writeGetResult(writer, result);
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
    case RESULT_WRITE_VALUE:
      return { kind: 'write', unmet: -1, value: reader.sized() };
    case RESULT_GET:
      return readGetResult(reader, readFound);
    case RESULT_GET_VERSIONS:
      return readGetResult(reader, (from) => ({ version: from.read(), ...readFound(from) }));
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

function readGet(reader: FieldReader): GetCall {
  return {
    kind: 'get',
    family: reader.u8(),
    bytesMax: reader.read(),
    at: reader.bool() ? readSnapshot(reader) : undefined,
    keys: reader.list((from) => from.sized()),
  };
}

function writeGetResult(writer: FrameWriter, { at, nowMs, values }: GetResult): void {
  const hasVersions = values.some((found) => found?.version !== undefined);
  writer.u8(hasVersions ? RESULT_GET_VERSIONS : RESULT_GET);
  writeSnapshot(writer, at);
  writer.varint(nowMs);
  writer.varint(values.length);
  for (const found of values) {
    writer.bool(found !== undefined);
    if (found === undefined) continue;
    if (hasVersions) writer.varint(found.version ?? 0);
    writeFound(writer, found);
  }
}

function readGetResult(reader: FieldReader, read: (from: FieldReader) => FoundValue): GetResult {
  return {
    kind: 'get',
    at: readSnapshot(reader),
    nowMs: reader.read(),
    values: reader.list((from) => (from.bool() ? read(from) : undefined)),
  };
}

export function writeWrite(
  writer: FrameWriter,
  { conditions, unchanged = [], clears = [], operations, startTs = 0 }: Omit<WriteCall, 'kind'>,
): void {
  writer.varint(conditions.length);
  for (const { family, key, value, version } of conditions) {
    if (version !== undefined) writer.u8(CONDITION_VERSION);
    writer.u8(family);
    writer.sized(key);
    if (version === undefined) writer.optional(value);
    else writer.varint(version);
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
    writer.u8(typeOf(operation));
    writer.u8(operation.family);
    writer.sized(operation.key);
    if (operation.type === 'del') continue;
    writer.sized(operation.value);
    writer.varint(operation.ttlMs);
    writer.varint(operation.expiresAt);
    if (typeof operation.update === 'object') writeNumberUpdate(writer, operation.update);
  }
}

function typeOf(operation: RowOperation): number {
  if (operation.type === 'del') return OPERATION_DELETE;
  if (operation.update === undefined) return OPERATION_PUT;
  return operation.update === KEEP_EXPIRY ? OPERATION_KEEP_EXPIRY : OPERATION_ATOMIC;
}

function writeNumberUpdate(writer: FrameWriter, update: NumberUpdate): void {
  writer.u8(NUMBER_FORMATS.indexOf(update.format));
  for (const number of [update.delta, update.floor, update.ceiling]) {
    writer.text(Number.isFinite(number) ? String(number) : '');
  }
}

function readNumberUpdate(reader: FieldReader): NumberUpdate {
  const read = (unbounded: number): number => {
    const text = reader.text();
    const number = text === '' ? unbounded : Number(text);
    if (text !== '' && !Number.isFinite(number)) reader.ok = false;
    return number;
  };
  const format = reader.oneOf(NUMBER_FORMATS);
  return { format, delta: read(0), floor: read(-Infinity), ceiling: read(Infinity) };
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
  const family = reader.u8();
  if (family !== CONDITION_VERSION) return { family, key: reader.sized(), value: reader.optional() };
  return { family: reader.u8(), key: reader.sized(), value: undefined, version: reader.read() };
}

function readOperation(reader: FieldReader): RowOperation {
  const type = reader.u8();
  const family = reader.u8();
  const key = reader.sized();
  if (type === OPERATION_DELETE) return { type: 'del', family, key };
  const value = reader.sized();
  const put = {
    type: 'put',
    family,
    key,
    value,
    ttlMs: reader.read(),
    expiresAt: reader.read(),
  } as const;
  if (type === OPERATION_KEEP_EXPIRY) return { update: KEEP_EXPIRY, ...put };
  if (type === OPERATION_ATOMIC) return { update: readNumberUpdate(reader), ...put };
  if (type !== OPERATION_PUT) reader.ok = false;
  return put;
}

const READ_RANGE = 0;
const READ_KEY = 1;
const READ_KEY_SET = 2;

export function writeUnchanged(writer: FrameWriter, unchanged: readonly Unchanged[]): void {
  writer.varint(unchanged.length);
  for (const { family, rows, since, expiresAt, listedAtMs } of unchanged) {
    const type = 'key' in rows ? READ_KEY : listedAtMs === undefined ? READ_RANGE : READ_KEY_SET;
    writer.u8(family);
    writer.u8(type);
    if ('key' in rows) {
      writer.sized(rows.key);
    } else {
      writer.optional(rows.start);
      writer.optional(rows.end);
    }
    writer.varint(since);
    writer.varint(expiresAt);
    if (type === READ_KEY_SET) writer.varint(listedAtMs as number);
  }
}

export function readUnchanged(reader: FieldReader): Unchanged {
  const family = reader.u8();
  const type = reader.u8();
  if (type > READ_KEY_SET) reader.ok = false;
  const read = {
    family,
    rows: type === READ_KEY ? { key: reader.sized() } : { start: reader.optional(), end: reader.optional() },
    since: reader.read(),
    expiresAt: reader.read(),
  };
  return type === READ_KEY_SET ? { listedAtMs: reader.read(), ...read } : read;
}

function writeRange(writer: FrameWriter, { family, start, end }: RowRange): void {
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

export function writeSnapshot(writer: ByteWriter, at: ReadSnapshot): void {
  writer.varint(at.version);
  writer.varint(at.timeMs);
  writer.varint(at.regionId);
}

function writeOptionalSnapshot(writer: FrameWriter, at: ReadSnapshot | undefined): void {
  writer.bool(at !== undefined);
  if (at !== undefined) writeSnapshot(writer, at);
}

export function readSnapshot(reader: ByteReader): ReadSnapshot {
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
