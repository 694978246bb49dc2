/**
 * The payload of DUMP and RESTORE.
 *
 *   type u8 | value | RDB version u16 | checksum of all before it
 */

import { RedisError } from '../protocol/reply.js';
import { Crc64, CRC64_BYTES } from './crc64.js';
import { check, FIELD_EXPIRY_VERSION, isKnownVersion, TYPE, VERSION_WRITTEN } from './format.js';
import type { Item, Unsupported } from './items.js';
import { CUT_SHORT, MORE, RdbInput } from './rdb-input.js';
import type { RdbOutput } from './rdb-output.js';
import { parserOf } from './read-value.js';

const VERSION_BYTES = 2;

export interface Payload {
  /** Type and value. */
  readonly body: Buffer;
  readonly version: number;
}

/** Follows the value with the oldest version that has its type, so that older servers accept it. */
export function writeVersion(output: RdbOutput): void {
  const hasExpiries = output.written[0] === TYPE.hashWithExpiry;
  output.fixed(hasExpiries ? FIELD_EXPIRY_VERSION : VERSION_WRITTEN, VERSION_BYTES);
}

/** Ends a payload whose type and value are written. */
export function sealPayload(output: RdbOutput): Buffer {
  writeVersion(output);
  output.raw(new Crc64().update(output.written).digest());
  return output.written;
}

/** Parses the trailer of a payload. Returns undefined if the checksum is wrong. */
export function openPayload(bytes: Buffer): Payload | undefined {
  const checksumAt = bytes.length - CRC64_BYTES;
  const versionAt = checksumAt - VERSION_BYTES;
  if (versionAt < 0) return undefined;
  const checksum = new Crc64().update(bytes, checksumAt).digest();
  if (!checksum.equals(bytes.subarray(checksumAt))) return undefined;
  return { body: bytes.subarray(0, versionAt), version: bytes.readUInt16LE(versionAt) };
}

/**
 * Like `openPayload`, for RESTORE and FUNCTION RESTORE. @throws RedisError if the checksum is wrong or the version is
 * unknown
 */
export function requirePayload(bytes: Buffer): Payload {
  const payload = openPayload(bytes);
  if (payload !== undefined && isKnownVersion(payload.version)) return payload;
  throw new RedisError('ERR DUMP payload version or checksum are wrong');
}

/** @throws RdbError */
export function* itemsOf({ body, version }: Payload): Generator<Item | Unsupported> {
  const input = new RdbInput(body);
  for (const item of parserOf(input.u8(), version)(input)) {
    if (item === MORE) throw CUT_SHORT;
    yield item;
  }
  check(input.isAtEnd, 'more follows after the value');
}
