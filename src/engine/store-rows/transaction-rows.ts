/**
 * The encodings of the two Percolator records: the lock that a prewrite leaves on each key, and the commit record that
 * is stored with the primary key (docs/internals/formats/cluster-rows.md).
 */

import { ByteReader } from '../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../base/bytes/byte-writer.js';
import { checkRowFormat } from '../../base/bytes/format-byte.js';
import { pooledArray } from '../../base/bytes/pooled-bytes.js';
import { CorruptionError } from '../../base/errors.js';

const FORMAT = 1;
/** The size of a lock without its key and value: two bytes, and five varints. */
const LOCK_BYTES_MAX = 2 + 5 * 8;

/** The lock on one key. */
export interface LockRecord {
  /** The transaction's `startTs`, which also identifies it. */
  readonly startTs: number;
  /** The primary key, whose commit record decides the transaction. */
  readonly primaryFamily: number;
  readonly primaryKey: Uint8Array;
  /** The wall time in milliseconds at which the lock expires, by the region's clock. */
  readonly untilMs: number;
  /** The value that the commit will write, or undefined for a delete. */
  readonly value: Uint8Array | undefined;
  /** The wall time in milliseconds at which that value expires, or 0 for never. */
  readonly expiresAt: number;
}

/** Returns pooled memory (base/bytes/pooled-bytes.ts). */
export function encodeLock(lock: LockRecord): Uint8Array {
  const capacity = LOCK_BYTES_MAX + lock.primaryKey.length + (lock.value?.length ?? 0);
  const writer = new ByteWriter(pooledArray(capacity));
  writer.u8(FORMAT);
  writer.varint(lock.startTs);
  writer.u8(lock.primaryFamily);
  writer.sized(lock.primaryKey);
  writer.varint(lock.untilMs);
  writer.varint(lock.expiresAt);
  writer.optional(lock.value);
  return writer.bytes.subarray(0, writer.length);
}

/** The decoded key and value are views of `bytes`. @throws FormatError, CorruptionError */
export function decodeLock(bytes: Uint8Array, where: string): LockRecord {
  const reader = new ByteReader(bytes, 0, bytes.length);
  checkRowFormat(reader.u8(), FORMAT, where);
  const lock = {
    startTs: reader.read(),
    primaryFamily: reader.u8(),
    primaryKey: reader.sized(),
    untilMs: reader.read(),
    expiresAt: reader.read(),
    value: reader.optional(),
  };
  if (!reader.isDone) throw new CorruptionError('lock does not decode', { file: where, offset: 0 });
  return lock;
}

/**
 * The commit or rollback record of a transaction. It is stored under the primary key, with `startTs` as its version.
 */
export interface CommitRecord {
  readonly startTs: number;
  /** The `commitTs`, or 0 if the transaction was rolled back. */
  readonly commitTs: number;
}

export function encodeCommitRecord({ startTs, commitTs }: CommitRecord): Uint8Array {
  const writer = new ByteWriter(24);
  writer.u8(FORMAT);
  writer.varint(startTs);
  writer.varint(commitTs);
  return writer.copy();
}

/** @throws FormatError, CorruptionError */
export function decodeCommitRecord(bytes: Uint8Array, where: string): CommitRecord {
  const reader = new ByteReader(bytes, 0, bytes.length);
  checkRowFormat(reader.u8(), FORMAT, where);
  const outcome = { startTs: reader.read(), commitTs: reader.read() };
  if (reader.isDone) return outcome;
  throw new CorruptionError('commit record does not decode', { file: where, offset: 0 });
}
