/**
 * Compares the shaped decoders with the general ones on random rows, and on damaged copies of them. For a long run:
 *
 *   TEST_DEPTH=100 npx vitest run test/library/encoding/shaped/differential.long.test.ts
 */

import { deepStrictEqual } from 'node:assert';
import { Prng } from '../../../../src/base/prng.js';
import { encodeMsgpack, unpackMsgpack } from '../../../../src/library/encoding/msgpack.js';
import { TRACE_USES } from '../../../../src/library/encoding/shaped/compiler.js';
import { JSON_SHAPES, shapedJson } from '../../../../src/library/encoding/shaped/shaped-json.js';
import { MSGPACK_SHAPES, shapedMsgpack } from '../../../../src/library/encoding/shaped/shaped-msgpack.js';
import { decodeUtf8 } from '../../../../src/library/encoding/utf8.js';
import { pick } from '../../../../src/tools/sim/pick.js';

export type Format = 'json' | 'msgpack';

const NAMES = [
  ...['', 'a', 'id', 'ida', 'name', 'names', '0', '7', '-1', '01', '4294967295', 'é', '東京', '\uD800'],
  ...['a long name, first', 'a long nAme, first', 'a long name, firsT', 'x'.repeat(77), 'x'.repeat(90)],
  ...['q"\\', '\n', '\u2028', '\uFEFFa', '}),x:(1', '":v[0]};throw 1;({"', '${a}`', '</script>'],
  ...['__proto__', 'constructor', 'toString', 'length', 'then'],
];
const TEXTS = [
  ...[
    '',
    'x',
    'abc',
    'abc\0',
    'twelve chars',
    'twelve charS',
    'a text that has more than 32 characters',
    'y'.repeat(300),
  ],
  ...['Zürich', '東京', '😀', '"', '\\', '/', '\n', '\0', '\x7f', '\x80', '\uFFFD', '\uFEFF', '\uDC00'],
];
const NUMBERS = [0, -0, 1, -1, 127, 128, -32, -33, -129, 255, 256, 65_535, 65_536, -32_769];
const LARGE = [2 ** 31, -(2 ** 31), 2 ** 32, 2 ** 53, 1e15, 1e21, 1e-7, 5e-324, NaN, -Infinity];
/** JSON that `JSON.stringify` never writes, valid or not. */
const TOKENS = [
  ...['-0', '-0.0', '0e0', '1E+2', '1e-2', '1e400', '0.1000000000000000055', '999999999999999'],
  ...['9007199254740993', '0.000000000000001', '01', '-', '1.', '.5', '1e', '1e+', '+1', '0x1', '-01'],
  ...['"\\u0041\\/"', '"\\ud800"', '"\\x"', '"\\u12"', '"\t"', 'tru', 'falsy', 'nul', ' 1', '[1,]', '{,}'],
];
const SYNTAX = Buffer.from('"\\{}[],:.-+eE019 \n\0tfn');

function numberOf(random: Prng): number {
  const decimal = (random.below(2 ** 30) * random.below(2 ** 20)) / 10 ** random.below(17);
  return pick(random, pick(random, ...NUMBERS), pick(random, ...LARGE), decimal, -decimal, random.fraction());
}

function scalarOf(random: Prng, format: Format): unknown {
  const kind = random.below(8);
  if (kind < 3) return numberOf(random);
  if (kind < 6) return pick(random, ...TEXTS) + pick(random, '', ...TEXTS);
  if (kind === 6 || format === 'json') return pick(random, true, false, null);
  const ms = pick(random, 1000, 1) * random.below(2 ** 31) + pick(random, 0, 2 ** 43, -(2 ** 42));
  return pick<unknown>(random, new Date(ms), new Date(ms), undefined, 7n, Uint8Array.of(1));
}

/**
 * Returns a function that writes rows of one structure, with other values each time. Some of their fields are optional.
 */
function templateOf(random: Prng, format: Format, depth: number): () => Uint8Array {
  const join = (...parts: (string | Uint8Array | number[])[]) =>
    Buffer.concat(parts.map((part) => Buffer.from(part as string)));
  const pack = (value: unknown) =>
    Buffer.from(
      format === 'json'
        ? JSON.stringify(value)
        : encodeMsgpack(typeof value === 'string' ? Buffer.from(value).toString() : value),
    );
  if (depth > 0 && random.chance(depth + 1, 4)) {
    const hasTokens = format === 'json' && random.chance(1, 4);
    return () => (hasTokens ? join(pick(random, ...TOKENS)) : pack(scalarOf(random, format)));
  }
  const isObject = random.chance(2, 3);
  const all = Array.from({ length: pick(random, 0, 1, 2, 3, 4, depth === 1 ? 17 : 5) }, () => {
    // The names may repeat within an object.
    const name = isObject ? join(pack(pick(random, ...NAMES)), format === 'json' ? ':' : '') : '';
    return [name, templateOf(random, format, depth + 1), random.chance(1, 6)] as const;
  });
  return () => {
    const items = all.filter(([, , isOptional]) => !isOptional || random.chance(2, 3));
    const { length } = items;
    const header = length < 16 ? [(isObject ? 0x80 : 0x90) + length] : [isObject ? 0xde : 0xdc, 0, length];
    if (format === 'msgpack') return join(header, ...items.flatMap(([name, item]) => [name, item()]));
    const parts = items.flatMap(([name, item], i) => [i === 0 ? '' : ',', name, item()]);
    return join(isObject ? '{' : '[', ...parts, isObject ? '}' : ']');
  };
}

function damaged(random: Prng, row: Uint8Array): Uint8Array {
  const bytes = [...row];
  const byte = random.chance(1, 2) ? pick(random, ...SYNTAX) : random.below(256);
  const removed = pick(random, 0, 1, 1, bytes.length);
  bytes.splice(random.below(bytes.length + 1), removed, ...pick(random, [], [byte], [byte]));
  return Uint8Array.from(bytes);
}

/** Unlike `deepStrictEqual`, this sees the order of properties. */
const namesIn = (value: unknown): unknown =>
  typeof value === 'object' && value !== null
    ? Object.entries(value).map(([name, field]) => [name, namesIn(field)])
    : 0;

/** Returns the number of inputs that the shaped decoder has accepted: of the whole ones, and of the damaged ones. */
export function compareDecoders(format: Format, seed: number, rows: number) {
  const random = new Prng(seed);
  const [shapes, decode] = format === 'json' ? [JSON_SHAPES, shapedJson] : [MSGPACK_SHAPES, shapedMsgpack];
  const accepted = { whole: 0, damaged: 0 };
  const check = (row: Uint8Array, kind: keyof typeof accepted): void => {
    // The neighbours of the row would continue it, if the decoder read beyond its end.
    const source = Buffer.concat([Buffer.from('{['), row, Buffer.from('1"}]}')]);
    shapes.resume();
    const value = decode(source, 2, row.length);
    if (value === undefined) return;
    accepted[kind]++;
    try {
      const expected: unknown = format === 'json' ? JSON.parse(decodeUtf8(row)) : unpackMsgpack(row, 0, row.length);
      deepStrictEqual(value, expected);
      deepStrictEqual(namesIn(value), namesIn(expected));
    } catch (cause) {
      throw new Error(`The decoders differ on ${Buffer.from(row).toString('hex')}`, { cause });
    }
  };
  const heat = (row: Uint8Array): void => {
    for (let i = 0; i < TRACE_USES + 100; i++) {
      shapes.resume();
      if (decode(row, 0, row.length) === undefined && i > 50) return;
    }
  };
  for (let done = 0; done < rows; done += 100) {
    const template = templateOf(random, format, 0);
    for (let i = 0; i < 100; i++) {
      const row = template();
      // The first rows walk the tree. The later ones meet the traces of two of them.
      if (i === 30 || i === 60) heat(row);
      check(row, 'whole');
      for (let copies = 0; copies < 3; copies++) check(damaged(random, row), 'damaged');
    }
  }
  return accepted;
}
