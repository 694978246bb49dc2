/**
 * The cursors of `page`. A cursor is the base64url text of these bytes (docs/internals/formats/page-cursor.md):
 *
 *   version u8 | direction u8 | scope u32 | key | checksum u32
 *
 * Applications keep cursors in links, so the layout is frozen. A cursor is untrusted input. Its checksum detects
 * accidents such as a truncated link, but anyone can compute it.
 */

import { crc32, crc32Of } from '../../base/bytes/crc32.js';
import { NokvError } from '../../base/errors.js';
import { KEY_BYTES_MAX } from '../../base/limits.js';

/** What a cursor is bound to. */
export interface CursorScope {
  /** The family byte (engine/key.ts). */
  readonly family: number;
  /** The stored key prefix of the collection, which is empty for the database itself. */
  readonly prefix: Uint8Array;
  readonly isReverse: boolean;
}

const VERSION = 1;
const DIRECTION_AT = 1;
const SCOPE_AT = 2;
const KEY_AT = 6;
const CHECKSUM_BYTES = 4;

/** Returns the cursor that continues after a stored key, which must begin with the scope's prefix. */
export function encodeCursor(scope: CursorScope, storedKey: Uint8Array): string {
  const key = storedKey.subarray(scope.prefix.length);
  const end = KEY_AT + key.length;
  const bytes = Buffer.allocUnsafe(end + CHECKSUM_BYTES);
  bytes[0] = VERSION;
  bytes[DIRECTION_AT] = Number(scope.isReverse);
  bytes.writeUInt32LE(hashOf(scope), SCOPE_AT);
  bytes.set(key, KEY_AT);
  bytes.writeUInt32LE(crc32(bytes, 0, end), end);
  return bytes.toString('base64url');
}

/**
 * Returns the stored key that a cursor holds. @throws NokvError NOKV_INVALID unless the cursor is well-formed and has
 * this scope
 */
export function decodeCursor(scope: CursorScope, cursor: unknown): Uint8Array {
  if (typeof cursor !== 'string') throw refusal('it is no string');
  const bytesMax = KEY_AT + KEY_BYTES_MAX - scope.prefix.length + CHECKSUM_BYTES;
  if (cursor.length > Math.ceil((4 * bytesMax) / 3)) throw refusal('it is too long');
  const bytes = Buffer.from(cursor, 'base64url');
  const end = bytes.length - CHECKSUM_BYTES;
  // Node's decoder skips invalid characters, so only encoding the bytes again reveals them.
  const isText = end >= KEY_AT && bytes.toString('base64url') === cursor;
  if (!isText || bytes.readUInt32LE(end) !== crc32(bytes, 0, end)) throw refusal('it is malformed');
  if (bytes[0] !== VERSION) throw refusal('this release does not know its format');
  if (bytes.readUInt32LE(SCOPE_AT) !== hashOf(scope)) {
    throw refusal('it belongs to another collection, index or column family, or its index has been rebuilt');
  }
  if (bytes[DIRECTION_AT] !== Number(scope.isReverse)) throw refusal('it belongs to pages in the other direction');
  return Buffer.concat([scope.prefix, bytes.subarray(KEY_AT, end)]);
}

function hashOf({ family, prefix }: CursorScope): number {
  // Node's CRC-32 of an empty array may be 0, whatever the seed is.
  return prefix.length === 0 ? family : crc32Of(prefix, family);
}

/** The message leaves out the cursor, because an application may show or log it. */
function refusal(reason: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot use cursor: ${reason}`, {
    details: { option: 'cursor' },
    hint: 'Pass the cursor of the previous page unchanged, or omit it to read the first page',
  });
}
