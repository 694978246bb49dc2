/** The call with which a backup reads a cluster, its result, and their wire format (docs/internals/formats/rpc.md). */

import {
  bytes,
  checked,
  int,
  optional,
  optionalBytes,
  struct,
  text,
  variant,
  type Variants,
} from '../../../base/bytes/schema.js';
import type { RowRange } from '../../../base/key-range.js';
import { MIB } from '../../../base/limits.js';
import { RANGE, SNAPSHOT } from './common-fields.js';
import type { ReadSnapshot } from './kv.js';
import { CALL_BACKUP, RESULT_BACKUP } from './tags.js';

/** A store lowers a larger `bytesMax` to this size. */
export const BACKUP_BYTES_MAX = 16 * MIB;

/**
 * Reads the first rows of a range as one external table. The call goes to the leader of the region that contains
 * `start`, and follows the rules of a scan at a snapshot. The range may reach beyond that region. The store keeps no
 * state, so the call can be repeated.
 */
export interface BackupCall extends RowRange {
  readonly kind: 'backup';
  /** A snapshot that is valid in all regions. It must have a version. */
  readonly at: ReadSnapshot;
  /** The cluster's time minus wall time. The table has its expiry times in wall time. */
  readonly offsetMs: number;
  /** The limit on the keys and values of the table. A larger row gets a table of its own. */
  readonly bytesMax: number;
}

/** An external table, and what the record of a backup says about it. */
export interface BackupTable {
  readonly content: Uint8Array;
  readonly first: Uint8Array;
  readonly last: Uint8Array;
  readonly crc32: number;
  readonly earliestExpiry: number;
  readonly rows: number;
  readonly digest: string;
}

export interface BackupResult {
  readonly kind: 'backup';
  /** All rows from `start` up to `next`, or undefined if there are none. */
  readonly table: BackupTable | undefined;
  /** The key at which the range continues, or undefined at its end. */
  readonly next: Uint8Array | undefined;
}

export const BACKUP_CALLS: Variants<BackupCall, 'kind'> = {
  backup: variant(CALL_BACKUP, { ...RANGE, at: SNAPSHOT, offsetMs: int, bytesMax: int }),
};

const TABLE = struct<BackupTable>({
  first: bytes,
  last: bytes,
  rows: int,
  earliestExpiry: int,
  crc32: int,
  digest: checked(text, (digest) => /^[0-9a-f]{16}$/.test(digest)),
  // For a large table, the frame's checksum is derived from `crc32`, so the receiver also verifies that field.
  content: { ...bytes, write: (writer, content, { crc32 }) => writer.summed(content, crc32) },
});

export const BACKUP_RESULTS: Variants<BackupResult, 'kind'> = {
  backup: variant(RESULT_BACKUP, { next: optionalBytes, table: optional(TABLE) }),
};
