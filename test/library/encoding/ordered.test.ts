import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { decodeOrdered, encodeOrdered, type OrderedKey } from '../../../src/library/encoding/ordered.js';
import { repetitions, seeds } from '../../support/depth.js';

const hex = (value: unknown): string => Buffer.from(encodeOrdered(value)).toString('hex');

/** An independent definition of the order: values sort by the rank of their type, and then by value. */
function rank(value: OrderedKey): number {
  if (value === null) return 0;
  if (typeof value === 'boolean') return value ? 2 : 1;
  if (typeof value === 'number' || typeof value === 'bigint') return 3;
  if (value instanceof Date) return 4;
  if (typeof value === 'string') return 5;
  return value instanceof Uint8Array ? 6 : 7;
}

function compare(a: OrderedKey, b: OrderedKey): number {
  const order = rank(a) - rank(b);
  if (order !== 0) return order;
  if (Array.isArray(a) && Array.isArray(b)) {
    for (let i = 0; i < Math.min(a.length, b.length); i++) {
      const element = compare(a[i] as OrderedKey, b[i] as OrderedKey);
      if (element !== 0) return element;
    }
    return a.length - b.length;
  }
  if (typeof a === 'string' && typeof b === 'string') {
    return Buffer.compare(Buffer.from(a), Buffer.from(b));
  }
  if (a instanceof Uint8Array && b instanceof Uint8Array) return Buffer.compare(a, b);
  if (a instanceof Date && b instanceof Date) return a.getTime() - b.getTime();
  // JavaScript compares numbers and bigints exactly.
  const [x, y] = [a as number | bigint, b as number | bigint];
  if (x < y) return -1;
  if (x > y) return 1;
  return Number(typeof x === 'bigint') - Number(typeof y === 'bigint');
}

const NUMBERS = [
  ...[0, 1, 2, 3, 7, 63, 64, 65, 127, 128, 255, 256, 1000, 65_535, 65_536, 2 ** 31, 2 ** 32, 2 ** 52],
  ...[2 ** 53 - 1, 2 ** 53, 2 ** 53 + 2, 2 ** 63, 2 ** 64, 2 ** 65, 1e21, 1e300, Number.MAX_VALUE],
  ...[0.1, 0.5, 0.25, 0.3, 1 / 3, 1.5, 1e-7, 1e-300, 2 ** -1022, 2 ** -1023, 2 ** -1074, Infinity],
  ...[3 * 2 ** -1074, Math.PI, 1_766_483_469_000],
].flatMap((size) => [size, -size]);
const BIGINTS = [
  ...[0n, 1n, 7n, 64n, 1000n, 2n ** 53n - 1n, 2n ** 53n, 2n ** 53n + 1n, 2n ** 64n, 2n ** 64n + 1n],
  ...[10n ** 40n, 2n ** 1023n, 2n ** 1024n, 2n ** 1024n + 1n, 2n ** 20_000n + 1n],
].flatMap((size) => [size, -size]);
const TEXTS = [
  '',
  'a',
  'ab',
  'abc',
  'b',
  '\0',
  '\0\0',
  '\u0001',
  '\u0002',
  'a\u0002',
  'a\u0003b',
  'ü',
  '日本',
  '😀',
  '\uFFFD',
];
const BYTES = [[], [0], [0, 0], [1], [2], [3], [4], [255], [255, 255], [2, 3]].map((bytes) => Uint8Array.from(bytes));
const DATES = [0, 1, -1, 1_766_483_469_123, -62_135_596_800_000, 8.64e15, -8.64e15].map((ms) => new Date(ms));

function draw(random: Prng, depth = 0): OrderedKey {
  const of = <T>(values: readonly T[]): T => values[random.below(values.length)] as T;
  const simple = [
    () => of([null, true, false]),
    () => of(NUMBERS),
    () => random.below(300) - 150,
    () => (random.fraction() - 0.5) * 10 ** random.below(20),
    () => of(BIGINTS),
    () => BigInt(random.u32()) * BigInt(random.u32()) - 2n ** 63n,
    () => of(TEXTS) + of(TEXTS),
    () => of(BYTES),
    () => of(DATES),
  ];
  if (depth < 4 && random.chance(1, 2)) {
    return Array.from({ length: random.below(4) }, () => draw(random, depth + 1));
  }
  return of(simple)();
}

describe('ordered keys', () => {
  it.each(seeds(4, 4))('sort like their values, and round-trip (seed %i)', (seed) => {
    const random = new Prng(seed);
    const values = [
      ...NUMBERS,
      ...BIGINTS,
      ...TEXTS,
      ...BYTES,
      ...DATES,
      ...Array.from({ length: 700 }, () => draw(random)),
    ];
    const keys = values.map((value) => encodeOrdered(value));
    for (const [i, value] of values.entries()) {
      const back = decodeOrdered(keys[i] as Uint8Array);
      expect(compare(back, value)).toBe(0);
      expect(encodeOrdered(back)).toEqual(keys[i]);
    }
    for (const [i, a] of values.entries()) {
      for (let j = i; j < values.length; j += 1 + random.below(20)) {
        const order = Math.sign(Buffer.compare(keys[i] as Uint8Array, keys[j] as Uint8Array));
        if (order !== Math.sign(compare(a, values[j] as OrderedKey))) {
          expect([a, values[j], order]).toEqual('in the order of their values');
        }
      }
    }
  });

  it.each([5, 6])('begin with the key of a tuple exactly when their tuples do (seed %i)', (seed) => {
    const random = new Prng(seed);
    const draws = (): OrderedKey[] => Array.from({ length: random.below(3) }, () => draw(random, 3));
    const begins = draws()
      .map(() => draws())
      .concat([[], ['a'], ['a', 7], [''], [1], [1n]]);
    const isSame = (a: OrderedKey, b: OrderedKey | undefined): boolean => b !== undefined && compare(a, b) === 0;
    for (const begin of begins) {
      const prefix = Buffer.from(encodeOrdered(begin));
      for (let i = 0; i < 300; i++) {
        const tuple = random.chance(1, 2) ? [...begin, ...draws()] : draws();
        const key = Buffer.from(encodeOrdered(tuple));
        const isPrefix = key.subarray(0, prefix.length).equals(prefix);
        expect(isPrefix).toBe(begin.every((element, at) => isSame(element, tuple[at])));
      }
    }
  });

  it('have the bytes of docs/internals/formats/ordered-key.md', () => {
    expect(hex(null)).toBe('04');
    expect([false, true].map(hex)).toEqual(['05', '06']);
    expect([0, -0, 0n, 1, 1n, 7, -7, 0.5].map(hex)).toEqual([
      ...['53', '53', '54', '5602', '5603', '5892', '4f30', '550a3302'],
    ]);
    expect([Infinity, -Infinity].map(hex)).toEqual(['97', '10']);
    expect(hex(new Date(0))).toBe('a053');
    expect(hex('ab')).toBe('b06162');
    expect(hex(Uint8Array.of(0, 3, 4))).toBe('c00304030704');
    expect(hex(['user', 7])).toBe('d0b07573657202' + '5892');
    expect(hex([['a'], 'b'])).toBe('d0d0b061020' + '2b06202');
  });

  it('preserve the type of numbers', () => {
    expect(decodeOrdered(encodeOrdered([7, 7n, -0, 2 ** 64, 2n ** 64n]))).toEqual([7, 7n, 0, 2 ** 64, 2n ** 64n]);
  });

  it('contain no bytes 0 and 1, which take two bytes when stored, and never begin like a collection key', () => {
    const random = new Prng(7);
    for (let i = 0; i < 500; i++) {
      const key = encodeOrdered(draw(random));
      expect(key.includes(0) || key.includes(1)).toBe(false);
      expect(key[0]).toBeLessThan(0xff);
    }
  });

  it.each([
    [NaN, 'NaN'],
    [undefined, 'undefined'],
    [{ a: 1 }, 'an object'],
    [[1, undefined], 'undefined'],
    [new Array(2), 'undefined'],
    [new Date(NaN), 'invalid date'],
    [Symbol('x'), 'a symbol'],
    [() => 1, 'a function'],
    ['\ud800', 'surrogate'],
    ['x'.repeat(70_000), 'more than 65535 bytes'],
  ])('are refused: case %#', (value, reason) => {
    expect(() => encodeOrdered(value)).toThrow(reason);
  });

  it('are refused if tuples are nested too deeply', () => {
    const circle: unknown[] = [];
    circle.push(circle);
    expect(() => encodeOrdered(circle)).toThrow('more than 100 deep');
  });

  it('decode a part of a buffer like the same bytes alone, whatever surrounds it', () => {
    const outcomeOf = (decode: () => OrderedKey): unknown => {
      try {
        return decode();
      } catch (error) {
        return String(error);
      }
    };
    const keys: OrderedKey[] = ['row:1', 'ä\0', 7.5, Uint8Array.of(9, 1), ['a', [new Date(5), 'b'], Uint8Array.of(4)]];
    for (const whole of keys.map(encodeOrdered)) {
      for (let length = 0; length <= whole.length; length++) {
        const alone = outcomeOf(() => decodeOrdered(whole.subarray(0, length)));
        // These neighbours are the end of a value, an escape and a letter.
        for (const neighbour of [2, 3, 97]) {
          const buffer = Uint8Array.of(neighbour, ...whole.subarray(0, length), neighbour, neighbour);
          expect(outcomeOf(() => decodeOrdered(buffer, 1, length))).toEqual(alone);
        }
      }
    }
  });

  it('decode arbitrary bytes to an error, or to the only value with that encoding', () => {
    const random = new Prng(8);
    let errors = 0;
    const count = repetitions(5000, 20_000);
    for (let i = 0; i < count; i++) {
      const key = Uint8Array.from(encodeOrdered(draw(random)));
      if (random.chance(1, 2)) key[random.below(key.length)] = random.below(256);
      else if (random.chance(1, 2)) random.fill(key.subarray(random.below(key.length)));
      const bytes = random.chance(1, 3) ? key.subarray(0, random.below(key.length + 1)) : key;
      let value: OrderedKey;
      try {
        value = decodeOrdered(bytes);
      } catch {
        errors++;
        continue;
      }
      expect(Buffer.from(encodeOrdered(value)).toString('hex')).toBe(Buffer.from(bytes).toString('hex'));
    }
    expect(errors).toBeGreaterThan(count / 20);
  });
});
