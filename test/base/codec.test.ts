import { describe, expect, it } from 'vitest';
import { putVarint, varintLength, VarintReader } from '../../src/base/bytes/codec.js';

const EDGES = [0, 1, 127, 128, 2 ** 31, 2 ** 32 - 1, 2 ** 32, 2 ** 35, Number.MAX_SAFE_INTEGER];

describe('varints', () => {
  it.each(EDGES)('%d comes back', (value) => {
    const bytes = new Uint8Array(10);
    const end = putVarint(bytes, 0, value);
    expect(end).toBe(varintLength(value));
    expect(new VarintReader(bytes, 0, end).read()).toBe(value);
  });

  it('refuse what has no end', () => {
    expect(() => putVarint(new Uint8Array(10), 0, Number.POSITIVE_INFINITY)).toThrow(RangeError);
  });
});
