/** Encodes a group of calls to defined collections (indexes/embedded/call-group.ts), and its refusals. */

import { ByteReader } from '../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../base/bytes/byte-writer.js';
import { EMPTY_BYTES, equalBytes } from '../../base/bytes/bytes.js';
import { pooledCopy } from '../../base/bytes/pooled-bytes.js';
import { BATCH_COLLECTIONS_MAX } from '../../base/limits.js';
import { isNumberUpdate, KEEP_EXPIRY } from '../../base/rows/row-update.js';
import { type BatchOperation, expiryAt, readsRow } from '../../engine/batch.js';
import { KIND_DELETE, KIND_PUT, KIND_RANGE_DELETE, NO_EXPIRY } from '../../engine/entry.js';
import { encodeKey, FAMILY_DEFAULT, userKeyOf } from '../../engine/key.js';
import type { CollectionLayout } from '../indexes/collection-keys.js';
import { type GroupedCall, isDefinedCall, type Refusals } from '../indexes/embedded/call-group.js';
import { fixedExpiry, rangeWrite, type Write } from '../indexes/write/writes.js';
import { readOperations } from './operations.js';
import { readFailure, REQUEST_ITEMS_MAX, writeFailure } from './protocol.js';

const CALLS_MAX = 4096;
/**
 * Stands for the collection of a plain write. The defined collections of a call group are numbered from 1, in the order
 * of their first calls.
 */
const PLAIN = 0;

/** Returns the rows of all calls as operations, without index entries. */
export function operationsOf(calls: readonly GroupedCall[], nowMs: number): BatchOperation[] {
  const operations: BatchOperation[] = [];
  for (const call of calls) {
    if (!isDefinedCall(call)) operations.push(call);
    else for (const write of call.writes) operations.push(operationOf(write, nowMs));
  }
  return operations;
}

function operationOf({ key, end, value, expiry, keepsExpiry, condition }: Write, nowMs: number): BatchOperation {
  return {
    kind: value !== undefined ? KIND_PUT : end === undefined ? KIND_DELETE : KIND_RANGE_DELETE,
    family: FAMILY_DEFAULT,
    key,
    value: end === undefined ? (value ?? EMPTY_BYTES) : encodeKey(FAMILY_DEFAULT, end),
    expiresAt: expiryAt(expiry?.expiresAt ?? NO_EXPIRY, expiry?.ttlMs, nowMs),
    ttlMs: expiry?.ttlMs,
    version: 0,
    update: keepsExpiry ? KEEP_EXPIRY : undefined,
    readAtMs: undefined,
    condition,
  };
}

/** Writes the list of calls, which the operations must follow. Returns the collections that the list names. */
export function writeCalls(writer: ByteWriter, calls: readonly GroupedCall[]): CollectionLayout[] {
  const collections: CollectionLayout[] = [];
  writer.varint(calls.length);
  for (const call of calls) {
    if (!isDefinedCall(call)) {
      writer.varint(PLAIN);
      continue;
    }
    const known = collections.indexOf(call.keys) + 1;
    writer.varint(known || collections.push(call.keys));
    if (known === 0) writer.text(call.keys.description);
    writer.varint(call.writes.length);
  }
  return collections;
}

/** Reads the list of calls, and the operations. `collectionOf` returns undefined for a malformed description. */
export function readCallGroup(
  reader: ByteReader,
  collectionOf: (description: string) => CollectionLayout | undefined,
  isAtomic: boolean,
): { readonly calls: GroupedCall[]; readonly operations: readonly BatchOperation[] } {
  const count = reader.read();
  const collections: (CollectionLayout | undefined)[] = [undefined];
  const listed: { keys: CollectionLayout | undefined; rows: number }[] = [];
  let [total, definedCalls] = [0, 0];
  reader.ok &&= count <= (isAtomic ? REQUEST_ITEMS_MAX : CALLS_MAX);
  while (listed.length < count && reader.ok) {
    const number = reader.read();
    if (number === collections.length) collections.push(collectionOf(reader.text()));
    const keys = collections[number];
    const rows = number === PLAIN ? 1 : reader.read();
    if (number !== PLAIN && keys === undefined) reader.ok = false;
    if (number !== PLAIN && ++definedCalls > BATCH_COLLECTIONS_MAX) reader.ok = false;
    listed.push({ keys, rows });
    total += rows;
  }
  const operations = readOperations(reader, Math.min(total, REQUEST_ITEMS_MAX), total);
  const calls: GroupedCall[] = [];
  let at = 0;
  for (const { keys, rows } of reader.ok ? listed : []) {
    const writes: Write[] = [];
    for (const end = at + rows; at < end; at++) {
      const operation = operations[at] as BatchOperation;
      if (!(isAtomic && keys === undefined) && !fits(operation, keys)) reader.ok = false;
      if (keys === undefined) calls.push(operation);
      else writes.push(writeOf(operation));
    }
    if (keys !== undefined) calls.push({ keys, writes });
  }
  return { calls, operations };
}

/** True if a call to the collection, or a plain call, can have this operation. */
function fits(operation: BatchOperation, keys: CollectionLayout | undefined): boolean {
  const { kind, family, key, value, version, update } = operation;
  if (keys === undefined) return kind !== KIND_RANGE_DELETE && !readsRow(operation);
  const { prefix } = keys.format;
  return (
    family === FAMILY_DEFAULT &&
    version === 0 &&
    !isNumberUpdate(update) &&
    hasPrefix(key as Uint8Array, prefix) &&
    (kind !== KIND_RANGE_DELETE || hasPrefix(userKeyOf(value), prefix))
  );
}

const hasPrefix = (key: Uint8Array, prefix: Uint8Array): boolean =>
  key.length >= prefix.length && equalBytes(key, 0, prefix, 0, prefix.length);

function writeOf(operation: BatchOperation): Write {
  const { kind, value, ttlMs, expiresAt, update, condition } = operation;
  const key = pooledCopy(operation.key as Uint8Array, 0, operation.key.length);
  if (kind === KIND_RANGE_DELETE) return rangeWrite(key, Buffer.from(userKeyOf(value)));
  return {
    key,
    id: key.toString('latin1'),
    value: kind === KIND_PUT ? value : undefined,
    expiry: ttlMs === undefined ? fixedExpiry(expiresAt) : { ttlMs },
    keepsExpiry: update !== undefined,
    condition,
  };
}

export function encodeRefusals(refusals: Refusals): Uint8Array {
  let writer: ByteWriter | undefined;
  for (let at = 0; at < refusals.length; at++) {
    if (refusals[at] === undefined) continue;
    (writer ??= new ByteWriter()).varint(at);
    writeFailure(writer, refusals[at]);
  }
  return writer?.copy() ?? EMPTY_BYTES;
}

/** @throws NokvError NOKV_REFUSED if the bytes are malformed */
export function decodeRefusals(bytes: Uint8Array): Refusals {
  const refusals: Refusals = [];
  if (bytes.length === 0) return refusals;
  for (const reader = new ByteReader(bytes, 0, bytes.length); !reader.isDone;) {
    refusals[reader.read()] = readFailure(reader);
  }
  return refusals;
}
