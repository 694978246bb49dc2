/** The call with which a backup reads a cluster, its result, and their wire format (docs/internals/formats/rpc.md). */
import type { RowRange } from '../../base/key-range.js';
import { MIB } from '../../base/limits.js';
import type { FrameWriter } from '../net/frame-writer.js';
import type { FieldReader } from './field-reader.js';
import { readSnapshot, writeSnapshot } from './kv-codec.js';
import type { ReadSnapshot } from './kv.js';
import { CALL_BACKUP, RESULT_BACKUP } from './tags.js';

/** A store lowers a larger `bytesMax` to this size. */
export const BACKUP_BYTES_MAX = 16 * MIB;

/**
 * Reads the first rows of a range as one external table. The call goes to the leader of the region that contains `start`, and follows
 * the rules of a scan at a snapshot. The range may reach beyond that region. The store keeps no state, so the call can be repeated.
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

export function writeBackupCall(writer: FrameWriter, call: BackupCall): void {
  writer.u8(CALL_BACKUP);
  writer.u8(call.family);
  writer.optional(call.start);
  writer.optional(call.end);
  writeSnapshot(writer, call.at);
  writer.varint(call.offsetMs);
  writer.varint(call.bytesMax);
}

export function readBackupCall(reader: FieldReader): BackupCall {
  return {
    kind: 'backup',
    family: reader.u8(),
    start: reader.optional(),
    end: reader.optional(),
    at: readSnapshot(reader),
    offsetMs: reader.read(),
    bytesMax: reader.read(),
  };
}

export function writeBackupResult(writer: FrameWriter, { table, next }: BackupResult): void {
  writer.u8(RESULT_BACKUP);
  writer.optional(next);
  writer.bool(table !== undefined);
  if (table === undefined) return;
  writer.sized(table.first);
  writer.sized(table.last);
  for (const number of [table.rows, table.earliestExpiry, table.crc32]) writer.varint(number);
  writer.text(table.digest);
  writer.sized(table.content);
}

export function readBackupResult(reader: FieldReader): BackupResult {
  const next = reader.optional();
  if (!reader.bool()) return { kind: 'backup', table: undefined, next };
  const table = {
    first: reader.sized(),
    last: reader.sized(),
    rows: reader.read(),
    earliestExpiry: reader.read(),
    crc32: reader.read(),
    digest: reader.text(),
    content: reader.sized(),
  };
  if (!/^[0-9a-f]{16}$/.test(table.digest)) reader.ok = false;
  return { kind: 'backup', table, next };
}
