import { expect, it } from 'vitest';
import { compareArrays } from '../../../src/base/bytes/bytes.js';
import { Prng } from '../../../src/base/prng.js';
import { compareKeyMemory, KeyMemory } from '../../../src/engine/iterators/key-memory.js';

const BYTES = [0, 1, 0x7f, 0x80, 0xff];

it('compares like compareArrays, whatever follows the keys', () => {
  const prng = new Prng(1);
  const filled = (): KeyMemory => {
    const memory = new KeyMemory(12);
    memory.bytes.set(memory.bytes.map(() => BYTES[prng.below(BYTES.length)] ?? 0));
    return memory;
  };
  for (let i = 0; i < 5000; i++) {
    const [a, b] = [filled(), filled()];
    b.bytes.set(a.bytes.subarray(0, prng.below(13)));
    const [aLength, bLength] = [prng.below(13), prng.below(13)];
    const expected = compareArrays(a.bytes.subarray(0, aLength), b.bytes.subarray(0, bLength));
    expect(Math.sign(compareKeyMemory(a, aLength, b, bLength))).toBe(Math.sign(expected));
  }
});

it('copies a key that fills its capacity without touching its neighbours', () => {
  const source = new DataView(new Uint8Array(20_010).fill(7).buffer);
  for (const capacity of [5, 63, 64, 20_001]) {
    const [before, memory, after] = [new KeyMemory(), new KeyMemory(capacity), new KeyMemory()];
    memory.copyFrom(source, 1, 0, capacity - 1);
    memory.copyFrom(source, 1, capacity - 1, 1);
    expect(new Set(memory.bytes)).toEqual(new Set([7]));
    expect(new Set([...before.bytes, ...after.bytes])).toEqual(new Set([0]));
  }
});
