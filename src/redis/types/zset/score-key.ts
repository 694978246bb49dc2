/**
 * A member as an entry of the tree of a sorted set. The key is the score in 8 bytes that sort as the numbers do, then
 * the member. -0 sorts as 0, so only the value of the entry tells them apart. See docs/internals/formats/redis-zset.md.
 */

import { copyBytes } from '../../../base/bytes/bytes.js';
import { pooledBytes } from '../../../base/bytes/pooled-bytes.js';
import { NO_BYTES, partOf } from '../../rows/page.js';
import type { TreeEntry } from '../tree/tree-rows.js';

export const SCORE_BYTES = 8; // on disk, frozen
const NEGATIVE_ZERO = Uint8Array.of(1); // on disk, frozen
const SIGN = 0x80;
const SCRATCH = new DataView(new ArrayBuffer(SCORE_BYTES));

export interface ScoredMember {
  readonly member: Uint8Array;
  readonly score: number;
}

/** The score, then `rest`. A big-endian double with the sign bit flipped; a negative one has all bits flipped. */
export function encodeScore(score: number, rest = NO_BYTES): Uint8Array {
  const bytes = pooledBytes(SCORE_BYTES + rest.length);
  SCRATCH.setFloat64(0, score);
  const flip = SCRATCH.getUint8(0) & SIGN ? 0xff : 0;
  bytes[0] = SCRATCH.getUint8(0) ^ (flip | SIGN);
  for (let i = 1; i < SCORE_BYTES; i++) bytes[i] = SCRATCH.getUint8(i) ^ flip;
  copyBytes(rest, 0, bytes, SCORE_BYTES, rest.length);
  return bytes;
}

export function decodeScore(bytes: Uint8Array, at = 0): number {
  const first = bytes[at] as number;
  const flip = first & SIGN ? 0 : 0xff;
  SCRATCH.setUint8(0, first ^ (flip | SIGN));
  for (let i = 1; i < SCORE_BYTES; i++) SCRATCH.setUint8(i, (bytes[at + i] as number) ^ flip);
  return SCRATCH.getFloat64(0);
}

/** Builds the tree key of a member. Without a member, it is the smallest key with this score. */
export function scoreKey(score: number, member = NO_BYTES): Uint8Array {
  return encodeScore(score === 0 ? 0 : score, member);
}

/** The least key above all keys of this score. */
export function keyAboveScore(score: number): Uint8Array {
  const key = scoreKey(score);
  let at = SCORE_BYTES - 1;
  while (key[at] === 0xff) key[at--] = 0;
  key[at] = (key[at] as number) + 1;
  return key;
}

export function scoreValue(score: number): Uint8Array {
  return Object.is(score, -0) ? NEGATIVE_ZERO : NO_BYTES;
}

export function scoredMemberOf({ key, value }: TreeEntry): ScoredMember {
  return {
    member: partOf(key, SCORE_BYTES, key.length),
    score: value.length > 0 ? -0 : decodeScore(key),
  };
}
