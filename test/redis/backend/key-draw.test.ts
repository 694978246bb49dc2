import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { drawBetween, type Seek } from '../../../src/redis/backend/key-draw.js';

const bytesOf = (key: string): Uint8Array => Uint8Array.from(Buffer.from(key, 'latin1'));
const textOf = (key: Uint8Array): string => Buffer.from(key).toString('latin1');

describe('drawBetween', () => {
  it('can return every key, including prefixes of other keys and keys with the greatest byte', () => {
    const keys = ['a', 'a\0', 'ab', 'abc', 'a\xff', 'a\xff\xff', 'c'];
    const answer = (seek: Seek): Uint8Array => {
      const found =
        'start' in seek
          ? keys.find((key) => key >= textOf(seek.start))
          : keys.filter((key) => key < textOf(seek.end)).at(-1);
      return bytesOf(found as string);
    };
    const random = new Prng(1);
    const drawn = new Set<string>();
    for (let i = 0; i < 20_000; i++) {
      const draw = drawBetween(bytesOf('a'), bytesOf('c'), () => random.u32() / 2 ** 32);
      let step = draw.next();
      while (step.done !== true) step = draw.next(answer(step.value));
      drawn.add(textOf(step.value));
    }
    expect([...drawn].sort()).toEqual(keys);
  });
});
