import { describe, expect, it } from 'vitest';
import { ByteReader } from '../../src/base/bytes/byte-reader.js';

describe('ByteReader', () => {
  it.each([
    ['Uint8Array', (bytes: number[]) => Uint8Array.from(bytes)],
    ['Buffer', (bytes: number[]) => Buffer.from(bytes)],
  ])('returns views of a %s, and of the next input after a reset', (_, make) => {
    const first = make([9, 9, 2, 1, 2, 9]).subarray(1, 5);
    const reader = new ByteReader(first, 1, first.length);
    const field = reader.sized();
    first[3] = 7;
    expect(field).toStrictEqual(make([1, 7]));
    reader.reset(new Uint8Array([3, 4, 5, 6]), 0, 4);
    expect([[...reader.sized()], reader.isDone]).toEqual([[4, 5, 6], true]);
  });

  it('never returns the memory behind its input', () => {
    const reader = new ByteReader(Uint8Array.of(2, 1, 9).subarray(0, 2), 0, 3);
    expect([reader.sized().length, reader.ok]).toEqual([0, false]);
  });
});
