/**
 * Expands LZF, the compression of strings in RDB.
 *
 *   000LLLLL                      L + 1 literal bytes follow
 *   LLLddddd dddddddd             repeat L + 2 bytes from d + 1 bytes back
 *   111ddddd LLLLLLLL dddddddd    the same with L + 9 bytes
 */

import { copyBytes } from '../../base/bytes/bytes.js';
import { spend } from '../time-slice.js';
import { check } from './format.js';

/** Three bytes stand for 264 at most. */
const GROWTH_MAX = 88;
const DAMAGED = 'a compressed string is damaged';

/** @throws RdbError unless the source expands to exactly `length` bytes */
export function expandLzf(source: Uint8Array, length: number): Buffer {
  check(length <= source.length * GROWTH_MAX, DAMAGED);
  const target = Buffer.allocUnsafe(length);
  let to = 0;
  for (let from = 0; from < source.length;) {
    const control = source[from++] as number;
    if (control < 32) {
      const count = control + 1;
      check(from + count <= source.length && to + count <= length, DAMAGED);
      copyBytes(source, from, target, to, count);
      from += count;
      to += count;
      continue;
    }
    const end = to + 2 + (control >> 5) + (control >> 5 === 7 ? (source[from++] ?? 0) : 0);
    const distance = 1 + ((control & 31) << 8) + (source[from++] ?? 0);
    check(from <= source.length && distance <= to && end <= length, DAMAGED);
    spend(end - to);
    for (; to < end; to++) target[to] = target[to - distance] as number;
  }
  check(to === length, DAMAGED);
  return target;
}
