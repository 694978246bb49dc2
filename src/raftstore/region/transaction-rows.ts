/**
 * What a region keeps of transactions over several regions: a lock for each row that one will write, and the outcome beside its primary
 * row. Page: docs/internals/formats/cluster-rows.md.
 */
import { ByteReader } from '../../base/byte-reader.js';
import { ByteWriter } from '../../base/byte-writer.js';
import { CorruptionError } from '../../base/errors.js';
import { checkRowFormat } from './metadata.js';

const FORMAT = 1;

/** Of one row. */
export interface LockRow {
  /** The timestamp with which the transaction began: its name. */
  readonly start: number;
  /** Of the primary row, which decides. */
  readonly primaryFamily: number;
  readonly primaryKey: Uint8Array;
  /** Overdue from then on, by the time of the region, wall milliseconds. */
  readonly untilMs: number;
  /** What the row becomes; undefined: it is deleted. */
  readonly value: Uint8Array | undefined;
  /** Wall milliseconds; 0: never. */
  readonly expiresAt: number;
}

export function encodeLock(lock: LockRow): Uint8Array {
  const writer = new ByteWriter(64 + lock.primaryKey.length + (lock.value?.length ?? 0));
  writer.u8(FORMAT);
  writer.varint(lock.start);
  writer.u8(lock.primaryFamily);
  writer.sized(lock.primaryKey);
  writer.varint(lock.untilMs);
  writer.varint(lock.expiresAt);
  writer.optional(lock.value);
  return writer.bytes.subarray(0, writer.length);
}

/** Key and value are windows onto `bytes`. @throws FormatError, CorruptionError */
export function decodeLock(bytes: Uint8Array, where: string): LockRow {
  const reader = new ByteReader(bytes, 0, bytes.length);
  checkRowFormat(reader.u8(), FORMAT, where);
  const lock = {
    start: reader.read(),
    primaryFamily: reader.u8(),
    primaryKey: reader.sized(),
    untilMs: reader.read(),
    expiresAt: reader.read(),
    value: reader.optional(),
  };
  if (!reader.isDone) throw new CorruptionError('lock does not decode', { file: where, offset: 0 });
  return lock;
}

/** The row of a primary key at version `start`. */
export interface OutcomeRow {
  readonly start: number;
  /** At which its rows are written; 0: it was rolled back. */
  readonly version: number;
}

export function encodeOutcome({ start, version }: OutcomeRow): Uint8Array {
  const writer = new ByteWriter(24);
  writer.u8(FORMAT);
  writer.varint(start);
  writer.varint(version);
  return writer.copy();
}

/** @throws FormatError, CorruptionError */
export function decodeOutcome(bytes: Uint8Array, where: string): OutcomeRow {
  const reader = new ByteReader(bytes, 0, bytes.length);
  checkRowFormat(reader.u8(), FORMAT, where);
  const outcome = { start: reader.read(), version: reader.read() };
  if (reader.isDone) return outcome;
  throw new CorruptionError('outcome does not decode', { file: where, offset: 0 });
}
