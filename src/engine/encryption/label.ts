/**
 * The label begins the header of every encrypted file, and names its data key. It has the form of the header of a
 * manifest of an unknown format, so releases without encryption refuse the workdir.
 */

import { CHECKSUM_CRC32 } from '../../base/bytes/crc32.js';
import type { SecretKey } from '../../base/encryption-keys/key-types.js';
import type { Fs } from '../../base/env.js';
import { FORMAT_ENCRYPTED } from '../../base/record-log/format-version.js';
import {
  encodeLogHeader,
  hasLogHeader,
  LOG_HEADER_BYTES,
  MAGIC_MANIFEST,
  MAGIC_WAL,
} from '../../base/record-log/record-log.js';
import { readHeader } from './encrypted-file.js';

const VERSION_AT = 8;
const IDENTITY_AT = 24;
const IDENTITY_BYTES = 8;

/** Stands for a manifest or a WAL segment that has the intact header of a plain file. */
export const PLAIN_LOG = 'plain';

export function encodeLabel({ id }: SecretKey): Uint8Array {
  const init = { fileNumber: 1, identity: id, bootId: '', continues: undefined };
  return encodeLogHeader(MAGIC_MANIFEST, { ...init, formatVersion: FORMAT_ENCRYPTED }, CHECKSUM_CRC32);
}

/**
 * Returns the id of the data key of a file, or PLAIN_LOG, or undefined if the file shows neither. `fs` is
 * plain. @throws IoError
 */
export function readLabel(fs: Fs, path: string): string | undefined {
  const file = fs.open(path, 'read');
  try {
    const header = readHeader(file);
    if (header !== undefined && isLabel(header)) return idIn(header);
    const first = new Uint8Array(LOG_HEADER_BYTES);
    const length = file.read(first, 0, first.length, 0);
    if (isLabel(first)) return idIn(first);
    const isLog = [MAGIC_MANIFEST, MAGIC_WAL] as const;
    return isLog.some((magic) => hasLogHeader(first, length, magic)) ? PLAIN_LOG : undefined;
  } finally {
    file.close();
  }
}

const idIn = (label: Uint8Array): string =>
  Buffer.from(label).toString('hex', IDENTITY_AT, IDENTITY_AT + IDENTITY_BYTES);

function isLabel(bytes: Uint8Array): boolean {
  const version = (bytes[VERSION_AT] as number) | ((bytes[VERSION_AT + 1] as number) << 8);
  return version === FORMAT_ENCRYPTED && hasLogHeader(bytes, bytes.length, MAGIC_MANIFEST);
}
