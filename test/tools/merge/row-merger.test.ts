/** Tests that a merge keeps the bytes of the fields that it does not replace, and the rules of a deep merge. */

import { expect, it } from 'vitest';
import { NokvError } from '../../../src/base/errors.js';
import { encodeMsgpack } from '../../../src/library/encoding/msgpack.js';
import { droppedPaths, MERGE_DEPTH_MAX } from '../../../src/tools/decoded-rows/field-paths.js';
import { RowFields } from '../../../src/tools/decoded-rows/row-fields.js';
import { type MergedRow, type MergeRules, RowMerger } from '../../../src/tools/merge/row-merger.js';

function mergerOf(encoding: 'json' | 'msgpack', rules?: MergeRules) {
  const merger = new RowMerger(new RowFields(encoding), rules);
  const merged = (stored: Uint8Array | undefined, given: Uint8Array): Uint8Array | NokvError => {
    const result = merger.merge(stored, given);
    return result instanceof NokvError ? result : result.value;
  };
  return { merged, merge: merger.merge.bind(merger), includes: merger.includes.bind(merger) };
}

const [json, msgpack] = [mergerOf('json'), mergerOf('msgpack')];
const DEEP = { isDeep: true };
const [deepJson, deepMsgpack] = [mergerOf('json', DEEP), mergerOf('msgpack', DEEP)];
const packed = (value: unknown): Buffer => Buffer.from(encodeMsgpack(value));
const text = (value: string): Buffer => Buffer.from(value);

it('keeps the digits, the order and the unusual names of JSON', () => {
  const stored = text('{ "id": 12345678901234567890, "2": 4.50, "__proto__": {"a": "}"}, "n\\u0061me": "Old" }');
  expect(json.merged(stored, text('{"name":{"first":"Ada"},"1":null}'))).toEqual(
    text('{"id":12345678901234567890,"2":4.50,"__proto__":{"a":"}"},"name":{"first":"Ada"},"1":null}'),
  );
});

it.each([0, 15, 16, 65_536])('stores a row with %i more fields as the library would', (count) => {
  const kept = {
    map: new Map([[1, new Set([2n])]]),
    error: new Error('a'),
    pattern: /a/g,
    none: undefined,
    at: new Date(1),
  };
  const more = Object.fromEntries(Array.from({ length: count }, (_, i) => [`f${i}`, i]));
  const merged = msgpack.merged(packed({ name: 'Old', ...kept, ...more }), packed({ name: 'Ada', age: 36 }));
  expect(packed({ name: 'Ada', ...kept, ...more, age: 36 }).equals(merged as Uint8Array)).toBe(true);
});

it('keeps the MessagePack types that other languages write', () => {
  // The fields are a float32, and a small number as a uint64.
  const fields = 'a161ca3dcccccda162cf0000000000000001';
  const merged = msgpack.merged(Buffer.from(`82${fields}`, 'hex'), packed({ c: 1 }));
  expect(merged).toEqual(Buffer.from(`83${fields}a16301`, 'hex'));
  expect(msgpack.merged(packed({}), packed({}))).toEqual(packed({}));
});

it('refuses a value that is not an object, on either side', () => {
  for (const bad of ['[1]', 'null', '"a"', '{"a":', ''].map(text)) {
    expect(json.merged(bad, text('{}'))).toMatchObject({ code: 'NOKV_INVALID' });
    expect(json.merged(undefined, bad)).toMatchObject({ code: 'NOKV_INVALID' });
  }
  for (const bad of [packed(new Map()), packed(new Date(0)), packed([]), packed({ a: 1 }).subarray(0, 3)]) {
    expect(msgpack.merged(bad, packed({}))).toMatchObject({ code: 'NOKV_INVALID' });
  }
});

it('tells whether a row still has the fields of a line, and which fields it would lose', () => {
  const stored = packed({ a: 1, b: null, c: undefined });
  expect([{ a: 1 }, { a: 2 }, { d: 1 }].map((given) => msgpack.includes(stored, packed(given)))).toEqual([
    true,
    false,
    false,
  ]);
  expect(new RowFields('msgpack').erased(stored, packed({ a: 2 }))).toEqual(['b']);
});

it.each<[string, object | undefined, object, object]>([
  [
    'objects at every level',
    { a: { b: { c: 1, d: 2 }, e: 3 } },
    { a: { b: { c: 9 } } },
    { a: { b: { c: 9, d: 2 }, e: 3 } },
  ],
  ['an empty object', { a: { b: 1 } }, { a: {} }, { a: { b: 1 } }],
  ['an array', { a: { b: [{ c: 1 }, 2] } }, { a: { b: [{ d: 1 }] } }, { a: { b: [{ d: 1 }] } }],
  ['null', { a: { b: 1 } }, { a: null }, { a: null }],
  ['an object over an array', { a: [1] }, { a: { b: 1 } }, { a: { b: 1 } }],
  ['a path', { a: { b: 1, c: 2 } }, { 'a.b': 9 }, { a: { b: 9, c: 2 } }],
  ['a path to an object', { a: { b: { c: 1 } } }, { 'a.b': { d: 2 } }, { a: { b: { c: 1, d: 2 } } }],
  ['a path without parents', { a: null }, { 'a.b': 1, 'c.d.e': 2 }, { a: { b: 1 }, c: { d: { e: 2 } } }],
  ['paths in a new row', undefined, { 'a.b': 1, 'a.c': 2 }, { a: { b: 1, c: 2 } }],
  ['an object and a path into it', {}, { a: { b: 1 }, 'a.c': 2 }, { a: { b: 1, c: 2 } }],
  ['a field that is given twice', {}, { a: { b: 1 }, 'a.b': 2 }, { a: { b: 2 } }],
  ['null and a path into it', {}, { a: null, 'a.b': 2 }, { a: { b: 2 } }],
  ['a field with dots in its name', { a: { b: 1 }, 'a.b': 2 }, { 'a.b': 9 }, { a: { b: 1 }, 'a.b': 9 }],
  ['such fields on a path', { 'a.b': { 'c.d': 1 } }, { 'a.b.c.d': 9 }, { 'a.b': { 'c.d': 9 } }],
  ['dots within a given object', { a: {} }, { a: { 'b.c': 1 } }, { a: { 'b.c': 1 } }],
  [
    'dots that are punctuation',
    {},
    { 'No. of': 1, 'Qty.': 2, '.a': 3, 'a..b': 4 },
    { 'No. of': 1, 'Qty.': 2, '.a': 3, 'a..b': 4 },
  ],
  ['elements of a list', { a: [1, [2], 3] }, { 'a.0': 9, 'a.1.1': 8, 'a.3': 7 }, { a: [9, [2, 8], 3, 7] }],
  ['a field of an element', { a: [{ b: ']', c: 2 }] }, { 'a.0.c': 9 }, { a: [{ b: ']', c: 9 }] }],
  ['the first element', { a: [] }, { 'a.0': 1 }, { a: [1] }],
  ['a long list', { a: Array(15).fill(0) }, { 'a.15': 0 }, { a: Array(16).fill(0) }],
  ['a number as the name of a field', { a: {} }, { 'a.0': 1 }, { a: { 0: 1 } }],
  ['inherited names', {}, { 'constructor.name': 1 }, { constructor: { name: 1 } }],
])('a deep merge takes %s', (_, stored, given, expected) => {
  const asJson = (value: object): Buffer => text(JSON.stringify(value));
  for (const [merger, encode] of [
    [deepJson, asJson],
    [deepMsgpack, packed],
  ] as const) {
    expect(merger.merged(stored && encode(stored), encode(given))).toEqual(encode(expected));
    expect(merger.includes(encode(expected), encode(given))).toBe(true);
  }
});

it('a deep merge keeps nested digits and types, and replaces dates, maps and sets', () => {
  expect(deepJson.merged(text('{"a":{"id":12345678901234567890,"p":4.50}}'), text('{"a.q":1.0}'))).toEqual(
    text('{"a":{"id":12345678901234567890,"p":4.50,"q":1.0}}'),
  );
  const typed = (n: number) => ({ at: new Date(n), map: new Map([[n, n]]), set: new Set([n]) });
  expect(deepMsgpack.merged(packed({ a: { n: 7n, ...typed(1) } }), packed({ a: typed(2) }))).toEqual(
    packed({ a: { n: 7n, ...typed(2) } }),
  );
});

it('a deep merge treats __proto__ as an ordinary name, which only MessagePack cannot store', () => {
  const given = text('{"__proto__":{"b":2},"__proto__.c":3,"x.__proto__.d":4}');
  expect(deepJson.merged(text('{"__proto__":{"a":1}}'), given)).toEqual(
    text('{"__proto__":{"a":1,"b":2,"c":3},"x":{"__proto__":{"d":4}}}'),
  );
  expect(deepMsgpack.merged(packed({}), packed({ '__proto__.c': 3 }))).toMatchObject({
    code: 'NOKV_INVALID',
  });
  expect(Object.keys(Object.prototype)).toEqual([]);
});

it('a deep merge refuses what would lose data, and excessive depth', () => {
  const reasonOf = (stored: Uint8Array, given: object): string =>
    (deepMsgpack.merged(stored, packed(given)) as NokvError).message;
  for (const a of ['text', 0, new Date(0), new Map()]) {
    expect(reasonOf(packed({ a }), { 'a.0': 1 })).toContain('"a", which is not an object');
  }
  expect(reasonOf(packed({ a: [1] }), { 'a.b': 1 })).toContain('"a", which is not an object');
  expect(reasonOf(packed({ a: [1] }), { 'a.2': 1 })).toContain('gap at position 1');
  expect(reasonOf(packed({}), { 'a.0': 1 })).toContain('could be a list or an object');
  expect(reasonOf(packed({ a: { b: new Map([['c', 1]]) } }), { a: { b: { d: 2 } } })).toContain('"a.b" is a map');
  // The field a is a record of msgpackr instead of a map.
  expect(reasonOf(Buffer.from('81a161d4724091a17801', 'hex'), { a: { y: 1 } })).toContain('would change');
  let nested = {};
  for (let i = 0; i <= MERGE_DEPTH_MAX; i++) nested = { a: nested };
  expect(reasonOf(packed(nested), nested)).toContain('levels deep');
  expect(reasonOf(packed({}), { [`${'a.'.repeat(MERGE_DEPTH_MAX)}a`]: 1 })).toContain('levels deep');
});

it('finds the nested fields that a shallow merge drops', () => {
  const stored = packed({ a: { b: 1, c: { d: 1, e: 1 }, f: undefined }, g: { h: 1 } });
  const { changes } = msgpack.merge(stored, packed({ a: { c: { d: 2 } }, g: null })) as MergedRow;
  expect(changes.flatMap(({ path, before, after }) => droppedPaths(path, before, after))).toEqual(['a.b', 'a.c.e']);
});
