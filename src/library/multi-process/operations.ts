/**
 * Encodes the operations of a write, and the footprint of a transaction. The decoders check everything that the write
 * queue takes for granted, because one bad entry in the WAL would corrupt the database for all members.
 */

import type { ByteReader } from '../../base/bytes/byte-reader.js';
import type { ByteWriter } from '../../base/bytes/byte-writer.js';
import { compareArrays } from '../../base/bytes/bytes.js';
import type { EncodedRange } from '../../base/key-range.js';
import { ENCODED_KEY_BYTES_MAX, KEY_BYTES_MAX, VALUE_BYTES_MAX } from '../../base/limits.js';
import { isNumberUpdate, KEEP_EXPIRY, type NumberUpdate } from '../../base/rows/row-update.js';
import { decodeNumber, NUMBER_BYTES_MAX, NUMBER_FORMATS } from '../../base/rows/stored-number.js';
import type { BatchOperation, RowCondition } from '../../engine/batch.js';
import { mergeSpans } from '../../engine/encoded-ranges.js';
import { KIND_DELETE, KIND_PUT, KIND_RANGE_DELETE, NO_EXPIRY } from '../../engine/entry.js';
import {
  decodeUserKey,
  encodeKey,
  FAMILY_SYSTEM,
  type KeyBuffer,
  ROW_FAMILIES,
  userKeyLength,
} from '../../engine/key.js';
import { REQUEST_ITEMS_MAX } from './protocol.js';

/** The flags of an operation say which of its optional fields follow. */
const HAS_EXPIRY = 1;
const HAS_TTL = 2;
const HAS_VERSION = 4;
const KEEPS_EXPIRY = 8;
const HAS_NUMBER = 16;
const HAS_READ_TIME = 32;
const HAS_CONDITION = 64;
const FLAGS_END = 128;

const BOUND_BYTES_MAX = ENCODED_KEY_BYTES_MAX + 1;
const FLOAT = new DataView(new ArrayBuffer(8));
const FLOAT_BYTES = new Uint8Array(FLOAT.buffer);

/** Writes an operation whose key is in `key`. */
export function writeOperation(
  writer: ByteWriter,
  key: KeyBuffer,
  { kind, value, expiresAt, ttlMs, version, update, readAtMs, condition }: Omit<BatchOperation, 'key' | 'family'>,
): void {
  const keyLength = userKeyLength(key.bytes, 0, key.length);
  writer.u8(kind);
  writer.u8(key.bytes[0] as number);
  writer.varint(keyLength);
  writer.reserve(keyLength);
  writer.length = decodeUserKey(key.bytes, 0, key.length, writer.bytes, writer.length);
  writer.sized(value);
  writer.u8(
    (expiresAt === NO_EXPIRY ? 0 : HAS_EXPIRY) |
      (ttlMs === undefined ? 0 : HAS_TTL) |
      (version === 0 ? 0 : HAS_VERSION) |
      (update === undefined ? 0 : isNumberUpdate(update) ? HAS_NUMBER : KEEPS_EXPIRY) |
      (readAtMs === undefined ? 0 : HAS_READ_TIME) |
      (condition === undefined ? 0 : HAS_CONDITION),
  );
  if (expiresAt !== NO_EXPIRY) writer.varint(expiresAt);
  if (ttlMs !== undefined) writer.varint(ttlMs);
  if (version !== 0) writer.varint(version);
  if (isNumberUpdate(update)) {
    writer.u8(NUMBER_FORMATS.indexOf(update.format));
    for (const number of [update.delta, update.floor, update.ceiling]) writeFloat(writer, number);
  }
  if (readAtMs !== undefined) writer.varint(readAtMs);
  if (condition === undefined) return;
  writer.optional(condition.value);
  writer.bool(condition.version !== undefined);
  if (condition.version !== undefined) writer.varint(condition.version);
}

/** Ends a list of operations. */
export function endOperations(writer: ByteWriter): void {
  writer.u8(0);
}

/** The keys and values are views of the input. */
export function readOperations(reader: ByteReader, countMax: number, countMin = 1): BatchOperation[] {
  const operations: BatchOperation[] = [];
  for (let kind = reader.u8(); kind !== 0 && reader.ok; kind = reader.u8()) {
    const operation = readOperation(reader, kind);
    if (operations.push(operation) > countMax || !isValid(operation)) reader.ok = false;
  }
  if (operations.length < countMin) reader.ok = false;
  return operations;
}

function readOperation(reader: ByteReader, kind: number): BatchOperation {
  const family = reader.u8();
  const key = reader.sized();
  const value = reader.sized();
  const flags = reader.u8();
  if (flags >= FLAGS_END) reader.ok = false;
  return {
    kind,
    family,
    key,
    value,
    expiresAt: flags & HAS_EXPIRY ? reader.read() : NO_EXPIRY,
    ttlMs: flags & HAS_TTL ? reader.read() : undefined,
    version: flags & HAS_VERSION ? reader.read() : 0,
    update: flags & HAS_NUMBER ? readUpdate(reader) : flags & KEEPS_EXPIRY ? KEEP_EXPIRY : undefined,
    readAtMs: flags & HAS_READ_TIME ? reader.read() : undefined,
    condition: flags & HAS_CONDITION ? readCondition(reader) : undefined,
  };
}

function readUpdate(reader: ByteReader): NumberUpdate {
  const format = reader.oneOf(NUMBER_FORMATS);
  return { format, delta: readFloat(reader), floor: readFloat(reader), ceiling: readFloat(reader) };
}

function readCondition(reader: ByteReader): RowCondition {
  return { value: reader.optional(), version: reader.bool() ? reader.read() : undefined };
}

function isValid({ kind, family, key, value, expiresAt, ttlMs, update }: BatchOperation): boolean {
  if (key.length > KEY_BYTES_MAX || value.length > VALUE_BYTES_MAX) return false;
  if (family !== FAMILY_SYSTEM && !ROW_FAMILIES.includes(family)) return false;
  // The write queue reserves room for an expiry time only if the operation has one already.
  if (ttlMs !== undefined && expiresAt === NO_EXPIRY) return false;
  if (kind === KIND_PUT) {
    if (!isNumberUpdate(update)) return true;
    return value.length <= NUMBER_BYTES_MAX && decodeNumber(value, update.format) !== undefined;
  }
  if (update !== undefined || expiresAt !== NO_EXPIRY) return false;
  if (kind === KIND_DELETE) return value.length === 0;
  const isInFamily = value[0] === family || (value.length === 1 && value[0] === family + 1);
  if (kind !== KIND_RANGE_DELETE || !isInFamily || value.length > BOUND_BYTES_MAX) return false;
  return compareArrays(encodeKey(family, key), value) < 0;
}

function writeFloat(writer: ByteWriter, value: number): void {
  FLOAT.setFloat64(0, value, true);
  writer.raw(FLOAT_BYTES);
}

function readFloat(reader: ByteReader): number {
  FLOAT_BYTES.set(reader.raw(FLOAT_BYTES.length));
  const value = FLOAT.getFloat64(0, true);
  if (Number.isNaN(value)) reader.ok = false;
  return value;
}

/** The encoded keys and ranges on which a transaction depends. Each list of ranges is sorted and disjoint. */
export interface KeySets<Key = Uint8Array> {
  /** The keys for which any concurrent write is a conflict, because the transaction writes them too. */
  readonly written: readonly Key[];
  readonly deleted: readonly EncodedRange[];
  readonly read: readonly Key[];
  readonly scanned: readonly EncodedRange[];
}

export const itemsOf = ({ written, deleted, read, scanned }: KeySets<unknown>): number =>
  written.length + deleted.length + read.length + scanned.length;

/** The keys are latin-1 strings, as a transaction keeps them. */
export function writeKeySets(writer: ByteWriter, sets: KeySets<string>): void {
  writeKeys(writer, sets.written);
  writeKeys(writer, sets.read);
  writeRanges(writer, sets.deleted);
  writeRanges(writer, sets.scanned);
}

function writeKeys(writer: ByteWriter, keys: readonly string[]): void {
  writer.varint(keys.length);
  for (const key of keys) {
    writer.varint(key.length);
    writer.reserve(key.length);
    const { bytes, length: start } = writer;
    for (let i = 0; i < key.length; i++) bytes[start + i] = key.charCodeAt(i);
    writer.length += key.length;
  }
}

function writeRanges(writer: ByteWriter, ranges: readonly EncodedRange[]): void {
  writer.varint(ranges.length);
  for (const { lower, upper } of ranges) {
    writer.sized(lower);
    writer.sized(upper);
  }
}

export function readKeySets(reader: ByteReader): KeySets {
  const written = readList(reader, readBound, 0);
  const read = readList(reader, readBound, written.length);
  const deleted = readList(reader, readRange, written.length + read.length);
  const scanned = readList(reader, readRange, written.length + read.length + deleted.length);
  return { written, read, deleted: merged(deleted), scanned: merged(scanned) };
}

/** `before` is the number of items that the request's earlier lists have. */
function readList<T>(reader: ByteReader, readItem: (from: ByteReader) => T, before: number): T[] {
  const length = reader.listLength();
  if (before + length > REQUEST_ITEMS_MAX) reader.ok = false;
  const items: T[] = [];
  while (items.length < length && reader.ok) items.push(readItem(reader));
  return items;
}

const merged = (ranges: EncodedRange[]): EncodedRange[] => (ranges.length === 0 ? ranges : mergeSpans(ranges));

function readBound(reader: ByteReader): Uint8Array {
  const bound = reader.sized();
  if (bound.length === 0 || bound.length > BOUND_BYTES_MAX) reader.ok = false;
  return bound;
}

export function readRange(reader: ByteReader): EncodedRange {
  return { lower: readBound(reader), upper: readBound(reader) };
}
