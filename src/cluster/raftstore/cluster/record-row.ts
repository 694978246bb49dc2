/** A node's copy of the cluster record, as a row of the system family (docs/internals/formats/cluster-rows.md). */

import { ByteReader } from '../../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../../base/bytes/byte-writer.js';
import { checkRowFormat } from '../../../base/bytes/format-byte.js';
import { int, optional, struct } from '../../../base/bytes/schema.js';
import { CorruptionError } from '../../../base/errors.js';
import { hasFeature, VERSIONS } from '../../../base/features.js';
import { CLUSTER_RECORD, type ClusterRecord, ENCRYPTION } from '../../rpc/messages/cluster-record.js';
import { STEERING } from '../../rpc/messages/steering.js';

export const RECORD_KEY = new TextEncoder().encode('cluster/record');

/** The format of a record that cannot have an encryption rule, such as a blank one. */
const FORMAT_WITHOUT_TRAILER = 1;
/** The row may end with the encryption rule. */
const FORMAT_WITH_RULE = 2;
/** The row ends with an optional encryption rule and the steering. Only a record with a steering has this format. */
const FORMAT = 3;

export interface RecordRow {
  readonly record: ClusterRecord;
  /** The identity that this store proposes for a cluster that has none yet, or 0. */
  readonly proposal: number;
}

const ROW = struct<RecordRow>({ record: CLUSTER_RECORD, proposal: int });
const OPTIONAL_RULE = optional(ENCRYPTION);

export function encodeRecordRow(row: RecordRow): Uint8Array {
  const writer = new ByteWriter(64);
  const { version, encryption, steering } = row.record;
  const olderFormat = hasFeature('cluster', version, 'encryptionRule') ? FORMAT_WITH_RULE : FORMAT_WITHOUT_TRAILER;
  writer.u8(steering === undefined ? olderFormat : FORMAT);
  ROW.write(writer, row);
  if (steering !== undefined) {
    OPTIONAL_RULE.write(writer, encryption);
    STEERING.write(writer, steering);
  } else if (encryption !== undefined) {
    ENCRYPTION.write(writer, encryption);
  }
  return writer.copy();
}

/**
 * `file` says where the bytes were found. @throws FormatError, also for a cluster version newer than this build;
 * CorruptionError
 */
export function decodeRecordRow(bytes: Uint8Array, file: string): RecordRow {
  const reader = new ByteReader(bytes, 0, bytes.length);
  const format = reader.u8();
  if (format !== FORMAT_WITHOUT_TRAILER && format !== FORMAT_WITH_RULE) checkRowFormat(format, FORMAT, file);
  const { record, proposal } = ROW.read(reader);
  const mayHaveRule = format === FORMAT_WITH_RULE && hasFeature('cluster', record.version, 'encryptionRule');
  const hasSteering = format === FORMAT && hasFeature('cluster', record.version, 'steering');
  const olderRule = mayHaveRule && !reader.isDone ? ENCRYPTION.read(reader) : undefined;
  const encryption = hasSteering ? OPTIONAL_RULE.read(reader) : olderRule;
  const steering = hasSteering && { steering: STEERING.read(reader) };
  const row = { record: { ...(encryption && { encryption }), ...steering, ...record }, proposal };
  if (!reader.isDone) {
    throw new CorruptionError('cluster record does not decode', { file, offset: 0 });
  }
  const { newest } = VERSIONS.cluster;
  checkRowFormat(Math.max(row.record.version, newest), newest, file);
  return row;
}
