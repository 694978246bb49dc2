import { describe, expect, it } from 'vitest';
import { ValueMemory } from '../../../src/engine/iterators/value-memory.js';

const KIB = 1024;

/** Bytes of ballast that come with 64 KiB of values of this length. */
function ballastOf(length: number, words?: number): number {
  const memory = new ValueMemory(words);
  const source = new Uint8Array(length);
  for (let done = 0; done < 64 * KIB; done += length) memory.copyOf(source, 0, length);
  return 8 * memory.ballast.length;
}

describe('ValueMemory', () => {
  it.each([0, 1, 16, 17, 64, 65, 1000, 5000])('copies %i bytes into memory of their own', (length) => {
    const source = Uint8Array.from({ length: length + 20 }, (_, i) => i % 251);
    const copy = new ValueMemory().copyOf(source, 10, length);
    expect(copy).toEqual(source.subarray(10, 10 + length));
    expect(copy.buffer.byteLength).toBe(length);
    source.fill(0xff);
    expect(copy.every((byte, i) => byte === (i + 10) % 251)).toBe(true);
  });

  it('copies out of shared memory into memory that is not', () => {
    const source = new Uint8Array(new SharedArrayBuffer(5000)).fill(7);
    for (const length of [500, 4096]) {
      const copy = new ValueMemory().copyOf(source, 100, length);
      expect(copy).toEqual(new Uint8Array(length).fill(7));
      expect(copy.buffer).toBeInstanceOf(ArrayBuffer);
    }
  });

  it('adds more heap ballast for large values, which allocate less there, unless the amount is given', () => {
    expect(ballastOf(KIB)).toBe(32 * KIB);
    expect(ballastOf(4 * KIB)).toBe(48 * KIB);
    expect([ballastOf(KIB, 100), ballastOf(4 * KIB, 100)]).toEqual([800, 800]);
  });
});
