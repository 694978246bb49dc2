import { expect, it } from 'vitest';
import { hasLoss } from '../../../src/base/record-log/lost-blocks.js';

/** Judges the range [128, 148) of a file whose only zeros are [from, to). */
function isLost(from: number, to: number): boolean {
  const bytes = new Uint8Array(2048).fill(7).fill(0, from, to);
  return hasLoss({ bytes, origin: 0, limit: bytes.length, isEnd: true }, 128, 148);
}

it('recognizes a block that the disk has kept as it was after a short write', () => {
  expect([128, 139, 147].map((from) => isLost(from, 512))).toEqual([true, true, true]);
});

it('treats other zeros as corruption', () => {
  expect([isLost(148, 512), isLost(139, 511), isLost(128, 148)]).toEqual([false, false, false]);
});
