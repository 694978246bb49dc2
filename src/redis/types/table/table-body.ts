/**
 * The body of a hash or a set whose members are in rows. See docs/internals/formats/redis-hash-set.md.
 *
 *   flags u8 | size varint | bytes varint | added varint | with HAS_EXPIRIES: the part of field-expiries.ts
 */

import { putVarint, varintLength } from '../../../base/bytes/codec.js';
import { pooledBytes } from '../../../base/bytes/pooled-bytes.js';
import { NO_EXPIRY } from '../../backend.js';
import type { Collection } from '../../keyspace/collection.js';
import { fieldDueKey } from '../../keyspace/parent-rows.js';
import { collectionIdOf } from '../../rows/element-keys.js';
import { bodyStart, typeOfValue } from '../../rows/head.js';
import { MemberRows } from './member-rows.js';
import { varintAt, varintEnd } from './varint-at.js';

// Flags; on disk, frozen.
export const HAS_ROWS = 1;
export const COMPACT = 2;
export const HAS_EXPIRIES = 4;

export function decodeRows(collection: Collection, body: Uint8Array): MemberRows {
  const bytesAt = varintEnd(body, 1);
  const added = varintAt(body, varintEnd(body, bytesAt));
  return new MemberRows(collection, varintAt(body, 1), varintAt(body, bytesAt), added);
}

export function encodeRows(flags: number, rows: MemberRows, expiries: Uint8Array): Uint8Array {
  const { size, bytes, added } = rows;
  const end = 1 + varintLength(size) + varintLength(bytes) + varintLength(added);
  const body = pooledBytes(end + expiries.length);
  body[0] = flags | HAS_ROWS;
  putVarint(body, putVarint(body, putVarint(body, 1, size), bytes), added);
  if (expiries.length === 0) return body;
  body[0] |= HAS_EXPIRIES;
  body.set(expiries, end);
  return body;
}

/** Returns the part of a body with HAS_EXPIRIES that belongs to FieldExpiries. */
export function expiriesIn(body: Uint8Array): Uint8Array {
  return body.subarray(varintEnd(body, varintEnd(body, varintEnd(body, 1))));
}

/** Returns the time at which the first field of a hash expires, or NO_EXPIRY. `value` is the value of any key. */
export function earliestExpiryOf(value: Uint8Array): number {
  if (typeOfValue(value) !== 'hash') return NO_EXPIRY;
  const body = value.subarray(bodyStart(value));
  return ((body[0] ?? 0) & HAS_EXPIRIES) === 0 ? NO_EXPIRY : varintAt(expiriesIn(body), 0);
}

/**
 * Returns the key of the field due row that must be written together with `value`, or undefined if it needs none. The
 * row is not dated before `nowMs`, because the gateways have already passed those times.
 */
export function fieldDueKeyOf(value: Uint8Array, nowMs = 0): Uint8Array | undefined {
  const earliest = earliestExpiryOf(value);
  const id = earliest === NO_EXPIRY ? undefined : collectionIdOf(value);
  return id && fieldDueKey(Math.max(earliest, Math.floor(nowMs)), id);
}
