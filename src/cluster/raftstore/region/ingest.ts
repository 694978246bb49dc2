/**
 * The part of a Raft entry that ingests rows at the entry's version, and its encoding
 * (docs/internals/formats/cluster-rows.md).
 */

import type { ByteReader } from '../../../base/bytes/byte-reader.js';
import type { ByteWriter } from '../../../base/bytes/byte-writer.js';
import { compareArrays } from '../../../base/bytes/bytes.js';
import type { RowRange } from '../../../base/key-range.js';

/** The keys of one column family from `first` to `last`, both inclusive. */
interface KeySpan {
  readonly family: number;
  readonly first: Uint8Array;
  readonly last: Uint8Array;
}

/** The rows of a plain table. */
export interface TableIngest extends KeySpan {
  readonly table: Uint8Array;
  /** Milliseconds that every replica adds to the expiry times in the table. */
  readonly expiryShiftMs: number;
}

/** One row, whose value earlier entries have stored in pieces. `first` and `last` are both its key. */
export interface ValueIngest extends KeySpan {
  /** The versions of the pieces, in the order of the value. */
  readonly pieces: readonly number[];
  /** The length of the value. */
  readonly bytes: number;
  readonly expiresAt: number;
}

export type Ingest = TableIngest | ValueIngest;

export function writeIngest(writer: ByteWriter, ingest: Ingest): void {
  writer.u8(ingest.family);
  writer.sized(ingest.first);
  if ('table' in ingest) {
    writer.sized(ingest.last);
    writer.varint(ingest.expiryShiftMs);
    writer.sized(ingest.table);
    return;
  }
  for (const number of [ingest.bytes, ingest.expiresAt, ingest.pieces.length, ...ingest.pieces]) writer.varint(number);
}

export function readTableIngest(reader: ByteReader): TableIngest {
  const [family, first, last] = [reader.u8(), reader.sized(), reader.sized()];
  return { family, first, last, expiryShiftMs: reader.read(), table: reader.sized() };
}

export function readValueIngest(reader: ByteReader): ValueIngest {
  const [family, key] = [reader.u8(), reader.sized()];
  const [bytes, expiresAt] = [reader.read(), reader.read()];
  const pieces: number[] = [];
  for (let left = reader.read(); left > 0 && reader.ok; left--) pieces.push(reader.read());
  return { family, first: key, last: key, bytes, expiresAt, pieces };
}

/** An upper bound on the encoded size. */
export function ingestBytes(ingest: Ingest): number {
  const payload = 'table' in ingest ? ingest.table.length : 8 * ingest.pieces.length;
  return 32 + ingest.first.length + ingest.last.length + payload;
}

/** True if the span and the range have a key in common. */
export function spanMeets({ family, first, last }: KeySpan, range: RowRange): boolean {
  const { start, end } = range;
  if (family !== range.family || (start !== undefined && compareArrays(last, start) < 0)) return false;
  return end === undefined || compareArrays(first, end) < 0;
}

export function spanHolds(span: KeySpan, family: number, key: Uint8Array): boolean {
  return family === span.family && compareArrays(span.first, key) <= 0 && compareArrays(key, span.last) <= 0;
}
