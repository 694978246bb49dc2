import { expect, it } from 'vitest';
import { copyBulk, copyBytes, copyThroughViews } from '../../src/base/bytes/bytes.js';
import { viewOf } from '../../src/base/bytes/codec.js';

it('copies in bulk into a view of shared memory', () => {
  const whole = new Uint8Array(new SharedArrayBuffer(8));
  copyBulk(Uint8Array.of(1, 2, 3, 4).subarray(1), whole.subarray(1), 2);
  copyBulk(new Uint8Array(0), whole, 8);
  expect([...whole]).toEqual([0, 0, 0, 2, 3, 4, 0, 0]);
});

it('copies exactly what was asked for, parts and whole arrays, of any length', () => {
  const source = Uint8Array.from({ length: 400 }, (_, i) => (i * 7 + 1) & 0xff);
  for (let length = 0; length <= 300; length++) {
    const start = length % 9;
    const part = source.subarray(start, start + length);
    const expected = new Uint8Array(320);
    expected.set(part, 5);
    const targets = Array.from({ length: 3 }, () => new Uint8Array(320));
    const [byPart, byWhole, byView] = targets as [Uint8Array, Uint8Array, Uint8Array];
    copyBytes(source, start, byPart, 5, length);
    copyBytes(part, 0, byWhole, 5, length);
    copyThroughViews(viewOf(source), start, viewOf(byView), 5, length);
    for (const target of targets) expect(target).toEqual(expected);
  }
});

it('copies exactly what was asked for to and from large shared memory, at any alignment', () => {
  const shared = new Uint8Array(new SharedArrayBuffer(8 << 20));
  const source = Uint8Array.from({ length: 400 }, (_, i) => 1 + (i % 251));
  for (const length of [383, 384, 389, 400]) {
    for (let at = 1; at <= 8; at++) {
      const expected = new Uint8Array(420);
      expected.set(source.subarray(400 - length), at);
      copyBytes(source, 400 - length, shared.fill(0, 0, 420), at, length);
      expect(shared.slice(0, 420)).toEqual(expected);
      const back = new Uint8Array(420);
      copyBytes(shared.fill(9, 0, at), at, back, at + 1, length);
      expect(back.subarray(1)).toEqual(expected.subarray(0, -1));
    }
  }
});
