/**
 * Generates random ranges and rows for the tests of range operations, and computes the expected results with a sorted
 * map.
 */

import type { Prng } from '../../src/base/prng.js';
import type { RangeOptions } from '../../src/engine/key-range.js';
import { text } from './db-fixture.js';

const ALPHABET = ['\0', '\x01', 'a', 'b', '\xff'];

/** Up to three bytes: the empty key, and many that are the beginning of others. */
export function drawKey(random: Prng): string {
  const length = random.below(4);
  return Array.from({ length }, () => ALPHABET[random.below(ALPHABET.length)]).join('');
}

export const bytesOf = (key: string): Uint8Array => Uint8Array.from(Buffer.from(key, 'latin1'));

/** Any of the bounds together, or none. */
export function drawRange(random: Prng): RangeOptions {
  const range: Record<string, Uint8Array> = {};
  for (const name of ['prefix', 'gte', 'gt', 'lte', 'lt']) {
    if (random.chance(1, 3)) range[name] = bytesOf(drawKey(random));
  }
  return range;
}

/** Is the key in the range? By the words of its bounds. */
export function isIn(key: string, range: RangeOptions): boolean {
  const [prefix, gte, gt, lte, lt] = [range.prefix, range.gte, range.gt, range.lte, range.lt].map((bound) =>
    bound === undefined ? undefined : text(bound as Uint8Array),
  );
  return (
    (prefix === undefined || key.startsWith(prefix)) &&
    (gte === undefined || key >= gte) &&
    (gt === undefined || key > gt) &&
    (lte === undefined || key <= lte) &&
    (lt === undefined || key < lt)
  );
}

/** The keys of a range, ascending. */
export function keysIn(rows: ReadonlyMap<string, string>, range: RangeOptions): string[] {
  return [...rows.keys()].filter((key) => isIn(key, range)).sort();
}
