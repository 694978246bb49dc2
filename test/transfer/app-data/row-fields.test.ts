/** Tests that a merge keeps the bytes of the fields that it does not replace. */
import { expect, it } from 'vitest';
import { encodeMsgpack } from '../../../src/encoding/msgpack.js';
import { RowFields } from '../../../src/transfer/app-data/row-fields.js';

const [json, msgpack] = [new RowFields('json'), new RowFields('msgpack')];
const packed = (value: unknown): Buffer => Buffer.from(encodeMsgpack(value));
const text = (value: string): Buffer => Buffer.from(value);

it('keeps the digits, the order and the unusual names of JSON', () => {
  const stored = text(
    '{ "id": 12345678901234567890, "2": 4.50, "__proto__": {"a": "}"}, "n\\u0061me": "Old" }',
  );
  expect(json.merged(stored, text('{"name":{"first":"Ada"},"1":null}'))).toEqual(
    text(
      '{"id":12345678901234567890,"2":4.50,"__proto__":{"a":"}"},"name":{"first":"Ada"},"1":null}',
    ),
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
  const merged = msgpack.merged(
    packed({ name: 'Old', ...kept, ...more }),
    packed({ name: 'Ada', age: 36 }),
  );
  expect(packed({ name: 'Ada', ...kept, ...more, age: 36 }).equals(merged as Uint8Array)).toBe(
    true,
  );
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
  for (const bad of [
    packed(new Map()),
    packed(new Date(0)),
    packed([]),
    packed({ a: 1 }).subarray(0, 3),
  ])
    expect(msgpack.merged(bad, packed({}))).toMatchObject({ code: 'NOKV_INVALID' });
});

it('tells whether a row still has the fields of a line, and which fields it would lose', () => {
  const stored = packed({ a: 1, b: null, c: undefined });
  expect(
    [{ a: 1 }, { a: 2 }, { d: 1 }].map((given) => msgpack.includes(stored, packed(given))),
  ).toEqual([true, false, false]);
  expect(msgpack.erased(stored, packed({ a: 2 }))).toEqual(['b']);
});
