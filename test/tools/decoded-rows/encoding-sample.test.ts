/** The sample recognizes ordered keys and msgpack objects, and mistakes no text or binary collection for them. */

import { expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { encodeMsgpack } from '../../../src/library/encoding/msgpack.js';
import { encodeOrdered } from '../../../src/library/encoding/ordered.js';
import { prefixOfPath } from '../../../src/tools/decoded-rows/collections.js';
import { sampleEncodings, type SampleSource } from '../../../src/tools/decoded-rows/encoding-sample.js';

type Make = (i: number) => Uint8Array | string;
const PREFIX = prefixOfPath(['c']);

function sourceOf(count: number, keyOf: Make, valueOf: Make): SampleSource {
  const made = Array.from({ length: count }, (_, i) => ({
    key: Buffer.concat([PREFIX, Buffer.from(keyOf(i))]),
    value: Buffer.from(valueOf(i)),
    expiresAt: 0,
  }));
  const rows = [...new Map(made.map((row) => [row.key.toString('hex'), row])).values()];
  rows.sort((a, b) => a.key.compare(b.key));
  return {
    get: (key) => Promise.resolve(rows.find((row) => row.key.equals(key))),
    scan: ({ gt, reverse, limit }) => {
      const found = rows.filter(({ key }) => gt === undefined || key.compare(gt as Uint8Array) > 0);
      return [(reverse === true ? found.reverse() : found).slice(0, limit)];
    },
  };
}

async function judged(count: number, keyOf: Make, valueOf: Make): Promise<string> {
  const scope = { prefix: PREFIX, columnFamily: 'default', hasMsgpackValues: undefined } as const;
  const found = await sampleEncodings(sourceOf(count, keyOf, valueOf), scope);
  return `${found.hasOrderedKeys ? 'ordered' : '-'} ${found.hasMsgpackValues ? 'msgpack' : '-'}`;
}

/** The kinds of text and binary data that applications store, each of which serves as keys and as values. */
function kindsOf(random: Prng): Record<string, Make> {
  const bytes = (length: number): Buffer => {
    const buffer = Buffer.alloc(length);
    random.fill(buffer);
    return buffer;
  };
  const word = (first: number, letters: number): string =>
    String.fromCodePoint(...[...bytes(1 + random.below(8))].map((byte) => first + (byte % letters)));
  const start = random.below(2 ** random.below(32));
  const bigEndian = (number: number, length: number): Buffer =>
    Buffer.from(number.toString(16).padStart(2 * length, '0'), 'hex');
  return {
    word: () => word(0x21, 94),
    cyrillic: () => word(0x410, 64),
    chinese: () => word(0x4e00, 256),
    line: () => `${word(0x61, 26)}\n`,
    decimal: (i) => String(start + i),
    json: (i) => JSON.stringify({ id: i, name: word(0x61, 26) }),
    hex: () => bytes(16).toString('hex'),
    uuid: () => bytes(16),
    hash: () => bytes(32),
    random64: () => bytes(8),
    counter16: (i) => bigEndian((start + i) % 2 ** 16, 2),
    counter32: (i) => bigEndian(start + i, 4),
    counter64: (i) => bigEndian(start + i, 8),
    littleEndian: (i) => bigEndian(start + i, 4).reverse(),
    seconds: (i) => bigEndian(1_700_000_000 + (start % 1e8) + 60 * i, 4),
    address: (i) => Uint8Array.of(192, 168, start % 256, 10 + i),
    protobuf: (i) => Buffer.concat([Uint8Array.of(0x08, i, 0x12, 5), bytes(5)]),
    protobufField16: (i) => Buffer.concat([Uint8Array.of(0x82, 0x01, 3, i), bytes(2)]),
  };
}

it('misjudges none of 9,000 text and binary collections', async () => {
  const random = new Prng(74);
  const wrong: string[] = [];
  for (let round = 0; round < 500; round++) {
    const kinds = Object.entries(kindsOf(random));
    for (const [i, [keyKind, keyOf]] of kinds.entries()) {
      const [valueKind, valueOf] = kinds[(i + round) % kinds.length]!;
      const count = [1, 1, 2, 6, 20][round % 5]!;
      const found = await judged(count, keyOf, valueOf);
      if (found !== '- -') wrong.push(`${count} rows of ${keyKind} and ${valueKind}: ${found}`);
    }
  }
  expect(wrong).toEqual([]);
});

const object: Make = (i) => encodeMsgpack({ id: i, at: new Date(i) });

it.each<[string, number, Make, Make, string]>([
  ['one string', 1, () => encodeOrdered('rice'), String, 'ordered -'],
  ['one tuple', 1, () => encodeOrdered(['ada', 7]), String, 'ordered -'],
  ['one date', 1, () => encodeOrdered(new Date(1e12)), String, 'ordered -'],
  ['six numbers', 6, encodeOrdered, String, 'ordered -'],
  ['five numbers', 5, encodeOrdered, String, '- -'],
  ['one number with an object', 1, () => encodeOrdered(1), object, 'ordered msgpack'],
  ['text keys with objects', 40, String, object, '- msgpack'],
  ['an empty object among others', 3, String, (i) => (i > 0 ? object(i) : encodeMsgpack({})), '- msgpack'],
  [
    'objects under the first of two prefixes',
    60,
    (i) => `${i < 30 ? 'a' : 'b'}:${i}`,
    (i) => (i < 30 ? object(i) : 'text'),
    '- -',
  ],
  ['no rows', 0, String, String, '- -'],
])('judges %s', async (_, count, keyOf, valueOf, expected) => {
  expect(await judged(count, keyOf, valueOf)).toBe(expected);
});
