/**
 * A third copy of the salt, near the end of an encrypted table, for the case that both headers are lost.
 *
 * The length of a table must match the manifest, and all its content is encrypted, so the copy has to be content whose
 * ciphertext shows the salt. It is a text in the table's properties, where older releases ignore it. Its letters range
 * from `@` to `O`, and are chosen so that the low four bits of their ciphertext spell the salt and its CRC-32. The salt
 * is not secret.
 */

import { readU32, writeU32 } from '../../base/bytes/codec.js';
import { crc32 } from '../../base/bytes/crc32.js';
import type { FsFile } from '../../base/env.js';
import { ENCRYPTED_CONTENT_AT } from '../../base/record-log/format-version.js';

export const SALT_BYTES = 32; // on disk, frozen
const CHECKED_BYTES = SALT_BYTES + 4;
export const SALT_COPY_CHARS = 2 * CHECKED_BYTES; // on disk, frozen
/** The text is followed by `"}`, the trailer of the properties block, and the footer. */
const BYTES_AFTER = 2 + 5 + 72; // on disk, frozen
const FIRST_LETTER = 0x40;

/** Returns the text that the SALT_COPY_CHARS bytes of `keyStream` will encrypt to a copy of the salt. */
export function encodeSaltCopy(salt: Uint8Array, keyStream: Uint8Array): string {
  const checked = new Uint8Array(CHECKED_BYTES);
  checked.set(salt);
  writeU32(checked, SALT_BYTES, crc32(checked, 0, SALT_BYTES));
  const letters = keyStream.map((key, i) => {
    const half = (checked[i >> 1] as number) >> (i % 2 === 0 ? 4 : 0);
    return FIRST_LETTER | ((half ^ key) & 15);
  });
  return String.fromCharCode(...letters);
}

/** Returns the salt that the end of a stored file shows, or undefined if it shows none. @throws IoError */
export function readSaltCopy(stored: FsFile): Uint8Array | undefined {
  const at = stored.size() - BYTES_AFTER - SALT_COPY_CHARS;
  const text = new Uint8Array(SALT_COPY_CHARS);
  if (at < ENCRYPTED_CONTENT_AT || stored.read(text, 0, text.length, at) < text.length) return undefined;
  const halfAt = (i: number): number => (text[i] as number) & 15;
  const checked = Uint8Array.from({ length: CHECKED_BYTES }, (_, i) => (halfAt(2 * i) << 4) | halfAt(2 * i + 1));
  const isIntact = readU32(checked, SALT_BYTES) === crc32(checked, 0, SALT_BYTES) >>> 0;
  return isIntact ? checked.subarray(0, SALT_BYTES) : undefined;
}
