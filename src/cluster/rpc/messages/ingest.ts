/**
 * The calls with which a client loads tables into a cluster (docs/internals/replication-safety.md). ingest-codec.ts
 * encodes them.
 */

import type { RowRange } from '../../../base/key-range.js';
import { MIB } from '../../../base/limits.js';

/** The limit on the table or the piece of one call, in bytes. */
export const INGEST_BYTES_MAX = 16 * MIB;
/** The limit on the uncompressed keys and values of that table, in bytes. */
export const INGEST_ROW_BYTES_MAX = 32 * MIB;
/** The limit on the rows of that table. A change feed holds all rows of one version in memory. */
export const INGEST_ROWS_MAX = 200_000;
/** The limit on the pieces of one value. */
export const PIECES_MAX = 1_024;

/**
 * Writes the rows of a table atomically, at one commit timestamp. The table is a plain one
 * (engine/external/plain-table.ts) that lies within the region. The result is that of a write.
 */
export interface IngestCall {
  readonly kind: 'ingest';
  readonly family: number;
  /** The first and the last key of the table. */
  readonly first: Uint8Array;
  readonly last: Uint8Array;
  readonly table: Uint8Array;
  /**
   * The store sets this to the offset of the cluster time from the wall times in the table. It is not part of the
   * message.
   */
  readonly expiryShiftMs?: number;
}

/** Stores a piece of a value that is too large for one Raft entry. No read sees a piece, and an unused one expires. */
export interface PieceCall {
  readonly kind: 'piece';
  readonly key: Uint8Array;
  readonly bytes: Uint8Array;
}

export interface PieceResult {
  readonly kind: 'piece';
  /** The version that identifies the piece among those of its key. */
  readonly version: number;
}

/** Sets a key to the concatenation of some of its pieces. The result is that of a write. */
export interface AssembleCall {
  readonly kind: 'assemble';
  readonly family: number;
  readonly key: Uint8Array;
  /** The versions of the pieces, in the order of the value. */
  readonly pieces: readonly number[];
  /** The expiry time in milliseconds since 1970, or 0 if the row does not expire. */
  readonly expiresAt: number;
}

export type BulkCall = IngestCall | PieceCall | AssembleCall;

export function isBulkCall(call: { readonly kind: string }): call is BulkCall {
  return call.kind === 'ingest' || call.kind === 'piece' || call.kind === 'assemble';
}

/** The first and the last key that a call writes. */
export function keysOfBulkCall(call: BulkCall): readonly [first: Uint8Array, last: Uint8Array] {
  return call.kind === 'ingest' ? [call.first, call.last] : [call.key, call.key];
}

/** The range from the first to the last key that a call writes. */
export function rangeOfBulkCall(call: IngestCall | AssembleCall): RowRange {
  const [start, last] = keysOfBulkCall(call);
  return { family: call.family, start, end: Buffer.concat([last, Uint8Array.of(0)]) };
}
