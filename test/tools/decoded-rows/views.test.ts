/** The views of the command line agree with the library and with the Redis gateway. */

import { expect, it } from 'vitest';
import { NokvError } from '../../../src/base/errors.js';
import { formatText, parseBound, parseText } from '../../../src/cli/format/key-format.js';
import { decodeMsgpack, encodeMsgpack } from '../../../src/library/encoding/msgpack.js';
import type { ShownRange, ViewFlags } from '../../../src/tools/decoded-rows/app-view.js';
import { collectionNotes, exportOmissions } from '../../../src/tools/decoded-rows/collection-notes.js';
import { listCollections, prefixOfPath } from '../../../src/tools/decoded-rows/collections.js';
import { openAppView, openRowCodec } from '../../../src/tools/decoded-rows/open-view.js';
import { formatTaggedJson, parseTaggedJson } from '../../../src/tools/decoded-rows/tagged-json.js';
import { encodeListedRow } from '../../../src/tools/json-lines/row-line.js';
import { DbRows } from '../../../src/tools/row-store/db-rows.js';
import { serve } from '../../redis/backend/embedded/backend-fixture.js';
import { run } from '../../redis/keyspace/keyspace-fixture.js';

const bytes = (text: string): Buffer => Buffer.from(text);

async function listed(rows: DbRows, flags: ViewFlags, range: ShownRange = {}): Promise<string[]> {
  const lines: string[] = [];
  for await (const page of (await openAppView(flags)).scan(rows, range)) {
    lines.push(...page.map((row) => encodeListedRow(row, range.keysOnly === true)));
  }
  return lines;
}

it('writes every MessagePack value as JSON that reads back', () => {
  const value = {
    plain: [1.5, 2 ** 60, 'é', null, true],
    others: [new Date(5), 2n ** 63n, Uint8Array.of(0, 255), NaN, -Infinity, undefined],
    nested: new Map<unknown, unknown>([[1n, new Set([new Date(0)])]]),
    opaque: [/a/g, Float32Array.of(1)],
    lookalikes: [{ $date: 'x' }, { $object: { $set: 1 } }, { $other: 1 }],
  };
  const stored = Buffer.from(encodeMsgpack(value));
  const json = formatTaggedJson(decodeMsgpack(stored));
  expect(json).toContain('{"$date":"1970-01-01T00:00:00.005Z"},{"$bigint":"9223372036854775808"},{"$bytes":"AP8="}');
  expect(Buffer.from(encodeMsgpack(parseTaggedJson(json)))).toEqual(stored);
});

it.each([
  '{"$date":"2026-02-30"}',
  '{"$date":"2026-01-01T10:00"}',
  '{"$bigint":1}',
  '{"$bytes":"A"}',
  '{"$map":[1]}',
  '[9007199254740993]',
  '9007199254740993.0',
  '12345678901234567.89',
  '1e999',
  '1e-999',
  ' -1E400',
  '{"a" :\n\t-9007199254740993}',
  '["\\\\",0, 1.0e-400]',
  '["\\"",{"\\u0024bigint":1}]',
])('refuses %s', (json) => expect(() => parseTaggedJson(json)).toThrow(/must be|cannot hold/));

it('accepts a number in its shortest form, and with more digits that are correct', () => {
  const json = `[0.10000000000000001,1152921504606846976,${2 ** 60},${2 ** -44},5e-324,0.0e5,4.50000000000000000000]`;
  expect(parseTaggedJson(json)).toEqual([0.1, 2 ** 60, 2 ** 60, 2 ** -44, 5e-324, 0, 4.5]);
});

it('takes no text within a string for a number', () => {
  const texts = [':1e999', '",1e999', '\\', '\\",9007199254740993'];
  expect(parseTaggedJson(JSON.stringify(texts))).toEqual(texts);
});

it('reads a bare argument as a string, and escapes JSON for a terminal', () => {
  const read = (text: string): string => Buffer.from(parseText(text, 'json')).toString();
  expect(['ada', '007', '7', '"7"', ''].map(read)).toEqual(['"ada"', '"007"', '7', '"7"', '""']);
  expect(() => read('{a:1}')).toThrow('as JSON');
  expect(() => parseBound('', 'json')).toThrow('it is empty');
  const json = '"é\u009b2J\u202e\u{e0001}"';
  expect(formatText(bytes(json), 'json', true)).toBe('"é\\u009b2J\\u202e\\udb40\\udc01"');
  expect(formatText(bytes(json), 'json', false)).toBe(json);
});

it('keeps a view within its collection, and names a row that it cannot decode', async () => {
  const rows = new DbRows((await serve()).db);
  const flags = { 'key-encoding': 'ordered', 'value-encoding': 'json' } as const;
  for (const collection of [[], ['a'], ['a', 'b'], ['ab']]) {
    const codec = await openRowCodec({ ...flags, collection });
    for (const key of ['["x",10]', '["x",9]', '["xy",1]'].map(bytes)) {
      await rows.put(codec.storedKey(key), codec.storedValue(bytes(JSON.stringify(collection, null, 1)), key));
    }
  }
  expect(await listed(rows, flags)).toHaveLength(3);
  expect(await listed(rows, { ...flags, collection: ['a'] }, { prefix: bytes('["x"]') })).toEqual([
    '{"key":["x",9],"value":["a"]}',
    '{"key":["x",10],"value":["a"]}',
  ]);
  await expect(listed(rows, { ...flags, 'value-encoding': 'msgpack' })).rejects.toMatchObject({
    code: 'NOKV_ENCODING',
    message: expect.stringContaining("[ 'x', 9 ]"),
  });
  const invalid = { code: 'NOKV_INVALID' };
  await expect(listed(rows, { collection: [''] })).rejects.toMatchObject(invalid);
  await expect(listed(rows, { collection: ['a'] }, { gte: new Uint8Array(65_535) })).rejects.toMatchObject(invalid);
  await expect(listed(rows, { 'key-encoding': 'json' }, { prefix: bytes('1') })).rejects.toMatchObject(invalid);
  await expect(listed(rows, { redis: true, collection: ['a'] })).rejects.toMatchObject(invalid);
});

it('lists collections, and names the rows that an encoding leaves out', async () => {
  const rows = new DbRows((await serve()).db);
  const json = { 'value-encoding': 'json' } as const;
  await rows.put(bytes('top'), bytes('1'));
  expect(await exportOmissions(rows, json, {})).toBeUndefined();
  const paths = [['a'], ['a', 'b'], ['a', 'b', 'c'], ['ab'], ['b'], ['x', 'y'], ['é']];
  for (const path of paths) {
    for (const key of ['1', '2']) await rows.put(Buffer.concat([prefixOfPath(path), bytes(key)]), bytes('text'));
  }
  const strays = [[], [0x61], [0x62, 0xfe], [...bytes('n'.repeat(2000)), 0xff], [0xff]];
  for (const rest of strays) await rows.put(Uint8Array.of(0xff, 0xff, ...rest), bytes('2'));
  expect(await listCollections(rows, 'default', new AbortController().signal)).toEqual(
    paths.map((path) => ({ path, isDefined: false })),
  );

  for (const flags of [json, { 'key-encoding': 'utf8' } as const]) {
    expect(await listed(rows, flags)).toHaveLength(1);
    expect(await exportOmissions(rows, flags, {})).toEqual({
      what: expect.stringMatching(/a, a > b, .* é, and rows outside /) as string,
      fields: { omitted_collections: paths },
    });
    expect(await collectionNotes(rows, flags, {}, true)).toEqual([expect.stringContaining('ab')]);
    expect(await exportOmissions(rows, flags, { prefix: bytes('t') })).toBeUndefined();
  }
  expect(await listed(rows, json, { gte: Uint8Array.of(0xff, 0xff, 0xff) })).toHaveLength(1);
  expect(await exportOmissions(rows, {}, {})).toBeUndefined();
  expect((await exportOmissions(rows, { collection: ['a'] }, {}))?.fields).toEqual({
    omitted_collections: paths.slice(1, 3),
  });
  expect(await collectionNotes(rows, { collection: ['a'] }, {}, false)).toEqual([]);
  expect(await collectionNotes(rows, { collection: ['x'] }, {}, false)).toEqual([
    expect.stringContaining('x has no rows'),
  ]);

  for (let i = 0; i < 20; i++) await rows.put(prefixOfPath([`many${i}`]), bytes(''));
  expect((await exportOmissions(rows, json, {}))?.what).toContain('and more');
  const failing = {
    scan: (): never => {
      throw new NokvError('NOKV_TIMEOUT', 'Cannot scan');
    },
  };
  expect(await collectionNotes(failing, json, {}, true)).toEqual([]);
  expect((await exportOmissions(failing, json, {}))?.what).toContain('cannot be listed');
});

it('shows Redis keys of every type, packed or in rows, without the internal rows', async () => {
  const { db, backend } = await serve();
  const rows = new DbRows(db);
  const many = Array.from({ length: 1100 }, (_, i) => `m${i}`);
  for (const command of [
    'HSET h a 1 $bytes:x 2',
    'RPUSH l a b',
    'SADD s a',
    'SET t text',
    'XADD x 1-2 f v',
    'ZADD z 1.5 a inf b',
  ]) {
    await run(backend, 0, ...(command.split(' ') as [string]));
  }
  await run(backend, 0, 'SET', '', 'empty');
  await run(backend, 3, 'HSET', 'h', ...many.flatMap((name) => [name, name]));
  await run(backend, 3, 'RPUSH', 'l', ...many);
  await run(backend, 3, 'SETRANGE', 'r', '70000', 'x');
  await run(backend, 3, 'ZADD', 'z', ...many.flatMap((name, i) => [`${i}`, name]));
  const all = [
    '{"key":"","type":"string","value":"empty"}',
    '{"key":"h","type":"hash","value":{"a":"1","$bytes:JGJ5dGVzOng=":"2"}}',
    '{"key":"l","type":"list","value":["a","b"]}',
    '{"key":"s","type":"set","value":["a"]}',
    '{"key":"t","type":"string","value":"text"}',
    '{"key":"x","type":"stream","value":[{"id":"1-2","fields":["f","v"]}]}',
    '{"key":"z","type":"zset","value":[{"member":"a","score":1.5},{"member":"b","score":{"$number":"Infinity"}}]}',
  ];
  expect(await listed(rows, { redis: true })).toEqual(all);
  expect(await listed(rows, { redis: true }, { reverse: true, lt: bytes('s') })).toEqual(all.slice(0, 3).reverse());
  expect(await listed(rows, { 'redis-db': 3 }, { keysOnly: true, gte: bytes('i'), limit: 2 })).toEqual([
    '{"key":"l"}',
    '{"key":"r"}',
  ]);
  const values = (await listed(rows, { 'redis-db': 3 })).map((line) => (JSON.parse(line) as { value: unknown }).value);
  expect(values).toEqual([
    Object.fromEntries(many.map((name) => [name, name])),
    many,
    `${'\0'.repeat(70_000)}x`,
    many.map((member, score) => ({ member, score })),
  ]);
  await db.deleteRange(Buffer.from('\xff\xff\xffredise', 'latin1'), Buffer.from('\xff\xff\xffredisf', 'latin1'));
  await expect(listed(rows, { 'redis-db': 3 })).rejects.toThrow(
    'Cannot show the Redis hash h: a row of this collection is missing',
  );
});
