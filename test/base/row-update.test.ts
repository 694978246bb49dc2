import { expect, it } from 'vitest';
import { Prng } from '../../src/base/prng.js';
import { atomicPut, combinedPut, updatedValue, type UpdatingPut } from '../../src/base/rows/row-update.js';
import { decodeNumber, encodeNumber, NUMBER_BYTES_MAX } from '../../src/base/rows/stored-number.js';
import { encodeMsgpack } from '../../src/library/encoding/msgpack.js';

const EDGES = [5, 7, 8, 15, 16, 31, 32, 52].flatMap((bits) => [-1, 0, 1].map((by) => 2 ** bits + by));
const NUMBERS = [0, 0.5, 1e-7, 0.0000012345678901234567, ...EDGES].flatMap((one) => [one, 0 - one]);

it('stores numbers exactly as the value encodings do', () => {
  for (const number of NUMBERS) {
    const [text, packed] = [encodeNumber(number, 'text'), encodeNumber(number, 'msgpack')];
    expect(Buffer.from(text).toString()).toBe(JSON.stringify(number));
    expect([...packed]).toEqual([...encodeMsgpack(number)]);
    expect([decodeNumber(text, 'text'), decodeNumber(packed, 'msgpack')]).toEqual([number, number]);
    expect(text.length).toBeLessThanOrEqual(NUMBER_BYTES_MAX);
  }
});

it('treats no other value as a number', () => {
  for (const text of ['', ' ', '1 1', '1\f', '01', '+1', '0x10', '"1"', '1.', 'NaN', 'null', '[1]']) {
    expect(decodeNumber(Buffer.from(text), 'text'), text).toBeUndefined();
  }
  for (const value of ['', '1', null, true, [], [1], {}, 1n, new Date(0), Uint8Array.of(1)]) {
    expect(decodeNumber(encodeMsgpack(value), 'msgpack')).toBeUndefined();
  }
  for (const bytes of [[], [0xcd, 1], [0xcc, 1, 2], [0xcb, 0], [1, 1]]) {
    expect(decodeNumber(Uint8Array.from(bytes), 'msgpack')).toBeUndefined();
  }
});

it('combines any sequence of operations into one with the same effect', () => {
  const random = new Prng(1);
  const MODELS = { add: (a: number, b: number) => a + b, min: Math.min, max: Math.max };
  for (let run = 0; run < 300; run++) {
    const start = random.below(41) - 20;
    let [existing, absent]: [number, number | undefined] = [start, undefined];
    let combined: UpdatingPut | undefined;
    for (let step = 0; step < 6; step++) {
      const type = (['add', 'min', 'max'] as const)[random.below(3)] as keyof typeof MODELS;
      const operand = random.below(41) - 20;
      const put = atomicPut(type, operand, 'text');
      combined = combined === undefined ? put : combinedPut(combined, put, 'k');
      existing = MODELS[type](existing, operand);
      absent = absent === undefined ? operand : MODELS[type](absent, operand);
      const updated = updatedValue(combined, encodeNumber(start, 'text'), 'k');
      expect(decodeNumber(updated, 'text')).toBe(existing);
      expect(decodeNumber(combined.value, 'text')).toBe(absent);
    }
  }
});
