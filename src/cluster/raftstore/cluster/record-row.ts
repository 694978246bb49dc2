/** A node's copy of the cluster record, as a row of the system family (docs/internals/formats/cluster-rows.md). */

import { ByteReader } from '../../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../../base/bytes/byte-writer.js';
import { checkRowFormat } from '../../../base/bytes/format-byte.js';
import { int, struct } from '../../../base/bytes/schema.js';
import { CorruptionError } from '../../../base/errors.js';
import { hasFeature, VERSIONS } from '../../../base/features.js';
import { CLUSTER_RECORD, type ClusterRecord, ENCRYPTION } from '../../rpc/messages/cluster-record.js';

export const RECORD_KEY = new TextEncoder().encode('cluster/record');

/** The format of a record that cannot have an encryption rule, such as a blank one. */
const FORMAT_WITHOUT_TRAILER = 1;
/** The row may end with the encryption rule. */
const FORMAT = 2;

export interface RecordRow {
  readonly record: ClusterRecord;
  /** The identity that this store proposes for a cluster that has none yet, or 0. */
  readonly proposal: number;
}

const ROW = struct<RecordRow>({ record: CLUSTER_RECORD, proposal: int });

export function encodeRecordRow(row: RecordRow): Uint8Array {
  const writer = new ByteWriter(64);
  writer.u8(hasFeature('cluster', row.record.version, 'encryptionRule') ? FORMAT : FORMAT_WITHOUT_TRAILER);
  ROW.write(writer, row);
  if (row.record.encryption !== undefined) ENCRYPTION.write(writer, row.record.encryption);
  return writer.copy();
}

/**
 * `file` says where the bytes were found. @throws FormatError, also for a cluster version newer than this build;
 * CorruptionError
 */
export function decodeRecordRow(bytes: Uint8Array, file: string): RecordRow {
  const reader = new ByteReader(bytes, 0, bytes.length);
  const format = reader.u8();
  if (format !== FORMAT_WITHOUT_TRAILER) checkRowFormat(format, FORMAT, file);
  const { record, proposal } = ROW.read(reader);
  const mayHaveRule = format === FORMAT && hasFeature('cluster', record.version, 'encryptionRule');
  const rule = mayHaveRule && !reader.isDone && { encryption: ENCRYPTION.read(reader) };
  const row = { record: { ...rule, ...record }, proposal };
  if (!reader.isDone) {
    throw new CorruptionError('cluster record does not decode', { file, offset: 0 });
  }
  const { newest } = VERSIONS.cluster;
  checkRowFormat(Math.max(row.record.version, newest), newest, file);
  return row;
}
