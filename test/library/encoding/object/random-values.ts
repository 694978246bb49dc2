/** Seeded random values for the tests of the encoding `object`. They reach every tag and every limit of its format. */

import { runInNewContext } from 'node:vm';
import type { Prng } from '../../../../src/base/prng.js';
import { pick } from '../../../../src/tools/sim/pick.js';

const NAMES = [
  ...['', 'a', 'id', 'ida', 'name', '0', '7', '-1', 'é', '東京', '😀', '\uFEFFa', 'q"\\', '\u2028'],
  ...['a long name, first', 'a long name, firsT', 'x'.repeat(255), 'x'.repeat(256), 'é'.repeat(128)],
  ...['}),x:(1', '":v[0]};throw 1;({"', 'constructor', 'toString', 'toJSON', 'length', 'then'],
];
const TEXTS = [
  ...['', 'x', 'twelve chars', 'y'.repeat(127), 'y'.repeat(128), 'z'.repeat(1000), 'ü'.repeat(1025)],
  ...['Zürich', '東京', '😀', '\0', '\x7f', '\x80', '\uFFFD', '\uFEFF', `\uFEFF${'b'.repeat(70)}`],
];
const NUMBERS = [0, -0, 63, 64, -1, 32_767, 32_768, -32_768, -32_769, 2 ** 31 - 1, 2 ** 31, -(2 ** 31), 2 ** 32];
const FLOATS = [0.5, 2 ** 53, 1e21, 5e-324, NaN, Infinity, -Infinity];
const BIGINTS = [0n, -1n, 2n ** 63n - 1n, 2n ** 63n, -(2n ** 63n), -(2n ** 63n) - 1n, 2n ** 200n];
const TIMES = [0, -1, 1000, 1_766_483_469_123, 2 ** 32 * 1000 + 1, 8.64e15, -8.64e15];

class Point {
  readonly x = 1;
  get twice(): number {
    return 2 * this.x;
  }
}
class Secret {
  readonly #text = 'a';
  reveal(): string {
    return this.#text;
  }
}

/** Values that come back in another form, or that only msgpackr stores. */
const UNUSUAL: readonly unknown[] = [
  ...[new Point(), Object.create(null), Object('text'), Object(7), Object(7n), new URL('https://example.com/')],
  ...[/a/g, Float64Array.of(1.5), Uint8Array.of(1).buffer, Buffer.from('abc'), new Uint8Array(0), new Array(2)],
  ...[new RangeError('why', { cause: new Secret() }), new (class List extends Array {})(1)],
  ...(runInNewContext('[new Date(5), { a: [1] }, Uint8Array.of(1), new Map([[1, 2]])]') as unknown[]),
];
/** Values that both encodings refuse. */
const LOST: readonly unknown[] = [
  ...[() => 1, Symbol('a'), Object(Symbol('a')), new Date(NaN), new Secret(), Promise.resolve(), new WeakMap()],
  ...[new Blob(['a']), new Float16Array(1), '\uD83D', ['a\uD83D', '\uDE00b'], JSON.parse('{"__proto__":1}')],
  ...[{ '\uDC00': 1 }, { [`\uFEFF${'n'.repeat(70)}`]: 1 }],
];

function scalarOf(random: Prng): unknown {
  switch (random.below(10)) {
    case 0:
    case 1:
    case 2:
      return pick(random, ...TEXTS) + pick(random, '', ...TEXTS);
    case 3:
    case 4:
      return pick(random, ...NUMBERS, random.u32() >> random.below(32));
    case 5:
      return pick(random, ...FLOATS, random.fraction());
    case 6:
      return pick(random, true, false, null, undefined);
    case 7:
      return new Date(pick(random, ...TIMES, random.u32() * random.below(1000)));
    case 8:
      return pick<unknown>(random, ...BIGINTS, Uint8Array.of(random.below(256)));
    default:
      return pick(random, ...(random.chance(1, 30) ? LOST : UNUSUAL));
  }
}

const listOf = <T>(length: number, item: (i: number) => T): T[] => Array.from({ length }, (_, i) => item(i));

/** Returns a function that makes values of one structure, with other contents each time. */
export function templateOf(random: Prng, depth = 0): () => unknown {
  if (random.chance(6 * depth + 1, 20)) return () => scalarOf(random);
  const inner = (): (() => unknown) => templateOf(random, depth + 1);
  const one = inner();
  switch (random.below(depth === 0 ? 14 : 10)) {
    case 0:
    case 1:
      return () => listOf(random.below(4), one);
    case 2:
      return pick<() => unknown>(
        random,
        () => new Map([[scalarOf(random), one()]]),
        () => new Set([one()]),
        () => Object.assign(new Point(), { inner: one() }),
        () => ((content) => ({ toJSON: () => content }))(one()),
      );
    case 3:
      return () => [...listOf(pick(random, 14, 15, 16), (i) => pick(random, i, i + 0.5)), one()];
    case 10:
      return () => Object.fromEntries(listOf(pick(random, 64, 65), (i) => [`f${i}`, i % 16 === 0 ? one() : i]));
    case 11:
      return () => listOf(pick(random, 31, 32, 33, 40), (i) => ({ [`shape${i}`]: i % 16 === 0 ? one() : i }));
    case 12:
      return () =>
        listOf(pick(random, 30, 31, 32, 33), Number).reduce((held: unknown, i) => (i % 2 ? [held] : { held }), one());
    case 13:
      // The names exceed the room for shapes, and the row exceeds the buffer of the decoder.
      return () =>
        listOf(20, (i) => Object.fromEntries(listOf(8, (j) => [`${i}.${j}`.padEnd(220, 'n'), j === 0 ? one() : j])));
    default: {
      const fields = listOf(random.below(6), () => [pick(random, ...NAMES), inner(), random.chance(1, 6)] as const);
      return () =>
        Object.fromEntries(
          fields
            .filter(([, , isOptional]) => !isOptional || random.chance(2, 3))
            .map(([name, field]) => [name, field()]),
        );
    }
  }
}
