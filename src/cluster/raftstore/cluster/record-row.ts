/**
 * A node's copy of the cluster record, as a row of the system family (docs/internals/formats/cluster-rows.md). Builds
 * of protocol version 3 never read this row, so a node can go back to one of them while the cluster version is 1.
 */

import { ByteReader } from '../../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../../base/bytes/byte-writer.js';
import { checkRowFormat } from '../../../base/bytes/format-byte.js';
import { int, struct } from '../../../base/bytes/schema.js';
import { CorruptionError } from '../../../base/errors.js';
import {
  CLUSTER_RECORD,
  CLUSTER_VERSION_MAX,
  CLUSTER_VERSION_OF_PROTOCOL_8,
  type ClusterRecord,
  ENCRYPTION,
} from '../../rpc/messages/cluster-record.js';

export const RECORD_KEY = new TextEncoder().encode('cluster/record');

const FORMAT = 1;
/**
 * The row may end with the encryption rule. Older releases would take that for corruption, so the format makes them
 * refuse the row.
 */
const FORMAT_WITH_TRAILER = 2;

export interface RecordRow {
  readonly record: ClusterRecord;
  /** The identity that this store proposes for a cluster that has none yet, or 0. */
  readonly proposal: number;
}

const ROW = struct<RecordRow>({ record: CLUSTER_RECORD, proposal: int });

export function encodeRecordRow(row: RecordRow): Uint8Array {
  const writer = new ByteWriter(64);
  const hasTrailer = row.record.version >= CLUSTER_VERSION_OF_PROTOCOL_8;
  writer.u8(hasTrailer ? FORMAT_WITH_TRAILER : FORMAT);
  ROW.write(writer, row);
  if (hasTrailer && row.record.encryption !== undefined) ENCRYPTION.write(writer, row.record.encryption);
  return writer.copy();
}

/**
 * `file` says where the bytes were found. @throws FormatError, also for a cluster version newer than this build;
 * CorruptionError
 */
export function decodeRecordRow(bytes: Uint8Array, file: string): RecordRow {
  const reader = new ByteReader(bytes, 0, bytes.length);
  const format = reader.u8();
  if (format !== FORMAT) checkRowFormat(format, FORMAT_WITH_TRAILER, file);
  const { record, proposal } = ROW.read(reader);
  const mayHaveRule = format !== FORMAT && record.version >= CLUSTER_VERSION_OF_PROTOCOL_8;
  const rule = mayHaveRule && !reader.isDone && { encryption: ENCRYPTION.read(reader) };
  const row = { record: { ...rule, ...record }, proposal };
  if (!reader.isDone) {
    throw new CorruptionError('cluster record does not decode', { file, offset: 0 });
  }
  checkRowFormat(Math.max(row.record.version, CLUSTER_VERSION_MAX), CLUSTER_VERSION_MAX, file);
  return row;
}
