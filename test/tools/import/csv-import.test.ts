/** Tests the import of CSV and JSON Lines. The store is a map, so that no case needs a database. */

import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import type { EncodingFlags } from '../../../src/tools/decoded-rows/app-view.js';
import { openRowCodec } from '../../../src/tools/decoded-rows/open-view.js';
import { openImportInput } from '../../../src/tools/import/import-input.js';
import { importLines } from '../../../src/tools/import/import.js';
import type { CsvOptions, ObjectFields } from '../../../src/tools/json-lines/import-format.js';
import { problemOfSize } from '../../../src/tools/json-lines/json-text.js';
import type { RowWrite } from '../../../src/tools/row-store/row-store.js';

class MapStore {
  readonly batchBytesMax = 20_000;
  readonly rows = new Map<string, Buffer>();
  readonly #notes = new Map<string, Buffer>();
  readonly notes = {
    columnFamily: 'lock' as const,
    run: 0,
    read: async (keys: readonly string[]) => keys.flatMap((key) => this.#notes.get(key) ?? []),
    rowsOf: async (keys: readonly Uint8Array[]) =>
      keys
        .map((key) => this.rows.get(Buffer.from(key).toString('latin1')))
        .map((value) => value && { value, expiresAt: 0 }),
    flush: async () => {},
  };
  largestBatch = 0;

  async batch(operations: readonly RowWrite[]): Promise<void> {
    let bytes = 0;
    for (const one of operations) {
      const map = one.columnFamily === 'lock' ? this.#notes : this.rows;
      const key = Buffer.from(one.key).toString('latin1');
      if (one.type === 'put') map.set(key, Buffer.from(one.value));
      else map.delete(key);
      bytes += key.length + (map.get(key)?.length ?? 0);
    }
    this.largestBatch = Math.max(this.largestBatch, bytes);
  }
}

interface Settings {
  readonly flags?: EncodingFlags;
  readonly store?: MapStore;
  readonly isSkippingBad?: boolean;
  readonly chunkBytes?: number;
}

/** Returns the rows as the codec shows them, and the bad lines. */
async function imported(file: string | Buffer, csv: CsvOptions | ObjectFields | undefined, settings: Settings = {}) {
  const { flags = {}, store = new MapStore(), isSkippingBad = false, chunkBytes = 7 } = settings;
  const bytes = Buffer.from(file);
  const chunks = Array.from({ length: Math.ceil(bytes.length / chunkBytes) }, (_, i) =>
    bytes.subarray(i * chunkBytes, (i + 1) * chunkBytes),
  );
  const codec = await openRowCodec(flags);
  const notes: string[] = [];
  const input = await openImportInput({ name: 'f', chunks: Readable.from(chunks) }, flags, codec, csv);
  const { from } = await importLines(store, input.lines, {
    ...input.options,
    source: 'f',
    columnFamily: 'default',
    isRestart: false,
    isSkippingBad,
    nowMs: () => 2e11,
    onBadLine: (line, problem) => notes.push(`${line}: ${problem}`),
  }).finally(() => input.close());
  const rows = [...store.rows].map(([stored, value]) => {
    const row = codec.shownRow({ key: Buffer.from(stored, 'latin1'), value, expiresAt: 0 }, false);
    return `${Buffer.from(row.key).toString()} ${Buffer.from(row.value).toString()}`;
  });
  return { rows, notes, from };
}

const BY_ID = { keyColumns: ['id'] };
const PLAIN = 'id,größe,note\n007,1e5,"a ""b""\nc"\n2,5" disk,€ 3\n';
const ROWS = ['007 {"id":"007","größe":"1e5","note":"a \\"b\\"\\nc"}', '2 {"id":"2","größe":"5\\" disk","note":"€ 3"}'];
const withEnds = (end: string): string => PLAIN.replaceAll(/\n(?!c)/g, end);

it.each<[string, string | Buffer]>([
  ['UTF-8', PLAIN],
  ['a byte order mark', `\uFEFF${PLAIN}`],
  ['UTF-16 and tabs', Buffer.from(`\uFEFF${withEnds('\r\n').replaceAll(',', '\t')}`, 'utf16le')],
  ['big-endian UTF-16', Buffer.from(`\uFEFF${PLAIN}`, 'utf16le').swap16()],
  ['semicolons', PLAIN.replaceAll(',', ';')],
  ['a space after each comma', PLAIN.replaceAll(',', ', ')],
  ['a sep= line', `\uFEFFsep=~\r\n${PLAIN.replaceAll(',', '~')}`],
  ['CRLF', withEnds('\r\n')],
  ['CR', withEnds('\r')],
  ['no last line end', PLAIN.trimEnd()],
  ['empty rows', `\n,,\n${PLAIN},,\n\n , ,\n\x1a`],
  ['empty rows with quotes', `"",""\n""; " "\r\n""\n${PLAIN}"","",""\n`],
  ['empty columns', withEnds(',,\n')],
  ['an empty first column', `,${withEnds('\n,')}`],
])('reads the same rows from a file with %s', async (_, file) => {
  expect((await imported(file, BY_ID)).rows).toEqual(ROWS);
});

it.each<[string, string, number]>([
  ['rows', '1,a\n2,b\n', 3],
  ['a cell that holds a quote', '"""",""\n', 2],
  ['a title', 'Stock,,\nas of May\n\n', 4],
  ['a title that is the name of the key column', 'ID\n', 2],
  ['a padded title that names the key column', 'Sorted by,ID,\nas of,May,\n', 3],
  ['a title with another delimiter', 'Stock;ID;May;2026\n', 2],
])('skips %s above the header only on request', async (_, above, headerLine) => {
  const store = new MapStore();
  await expect(imported(above + PLAIN, BY_ID, { store, isSkippingBad: true })).rejects.toMatchObject({
    code: 'NOKV_INVALID',
    hint: expect.stringContaining(`--header-line ${headerLine} `) as string,
  });
  expect(store.rows.size).toBe(0);
  expect(await imported(above + PLAIN, { ...BY_ID, headerLine })).toMatchObject({ rows: ROWS, notes: [] });
});

it('finds the delimiter by the key column, and never mistakes a row for the header', async () => {
  expect((await imported('ID;price, net, EUR\n1;2,5\n', BY_ID)).rows).toEqual(['1 {"ID":"1","price, net, EUR":"2,5"}']);
  await expect(imported('id,item\n1,key\n2,door\n', {})).rejects.toThrow(
    'no header has the key column "key"; line 1 has "id", "item"',
  );
  expect((await imported('a;1\nb;2', { columns: ['key', 'value'] })).rows).toEqual(['a 1', 'b 2']);
  expect((await imported('\uFEFF\r\n', {})).rows).toEqual([]);
});

it('keeps the header if a later line only looks like a wider one', async () => {
  expect((await imported('id,text\n1,"x\nid,a,b\n2,3,4"\n', BY_ID)).rows).toHaveLength(1);
  await expect(imported('id,n\na,1\nid,2,3\nb,4\n', BY_ID)).rejects.toThrow('line 3 of f');
  expect((await imported(',id,n\n0,id,1\n1,b,2\n', { ...BY_ID, headerLine: 1 })).rows).toHaveLength(2);
});

it('keeps the header if the cells below it are lists that name the key column', async () => {
  for (const padding of ['', ',,']) {
    expect((await imported(`id,n${padding}\na,x|id|y\nb,1|2|3\n`, BY_ID)).rows).toEqual([
      'a {"id":"a","n":"x|id|y"}',
      'b {"id":"b","n":"1|2|3"}',
    ]);
  }
  await expect(imported('ID\nid;n\na;1\n', BY_ID)).rejects.toThrow('the header is in line 2');
});

it('refuses a file whose first row could be the header below a title', async () => {
  const file = 'Sorted by,id\nid,name\n1,a\n';
  await expect(imported(file, BY_ID)).rejects.toThrow('both line 1 and line 2 name the key column');
  expect(await imported(file, { ...BY_ID, headerLine: 2 })).toMatchObject({
    rows: ['1 {"id":"1","name":"a"}'],
    notes: [],
  });
  await expect(imported(file, { ...BY_ID, headerLine: 9 })).rejects.toThrow('no header has the key column');
});

it('keeps a first row that has the name of the key column as a cell', async () => {
  const { rows } = await imported('word,id\nid,7\nego,8\n', { ...BY_ID, headerLine: 1 });
  expect(rows).toEqual(['7 {"word":"id","id":"7"}', '8 {"word":"ego","id":"8"}']);
});

it('names the index columns of pandas and R, and takes them as keys', async () => {
  expect((await imported('"","id"\n"1","a"\n', BY_ID)).rows).toEqual(['a {"column1":"1","id":"a"}']);
  expect((await imported(',,column1\nx,y,z\n', { keyColumns: ['column2'] })).rows).toEqual([
    'y {"column1_":"x","column2":"y","column1":"z"}',
  ]);
  expect((await imported(',key,value\n0,a,1\n', {})).rows).toEqual(['a 1']);
});

it('takes the keys of plain JSON objects from their fields', async () => {
  const file = '{"id": 9007199254740993, "n": 1.50}\n{"n": "x", "id": "a"}\n';
  const keyFields = ['id'];
  expect((await imported(file, { keyFields })).rows).toEqual([
    '9007199254740993 {"id":9007199254740993,"n":1.50}',
    'a {"n":"x","id":"a"}',
  ]);
  expect((await imported(file, { keyFields, valueField: 'n' })).rows).toEqual(['9007199254740993 1.50', 'a x']);
  expect((await imported('{"key":"a","value":1}', { keyFields: ['key'] })).rows).toEqual(['a {"key":"a","value":1}']);
  const flags = { 'key-encoding': 'ordered', 'value-encoding': 'msgpack' } as const;
  expect((await imported('{"id":7,"n":"x"}', { keyFields: ['n', 'id'] }, { flags })).rows).toEqual([
    '["x",7] {"id":7,"n":"x"}',
  ]);
  await expect(imported(file, { keyFields: ['n', 'id'] })).rejects.toThrow('several key fields');
  await expect(imported(file, undefined)).rejects.toThrow('give --key-column');
  const bad = '{"n":1}\n{"id":null}\n{"id":[1]}\n{"id":1,"id":2}\n7\n';
  expect((await imported(bad, { keyFields }, { isSkippingBad: true })).notes).toEqual([
    '1: it has no field "id"',
    '2: its key field "id" is empty',
    '3: its key field "id" is not a string or a number',
    '4: it has the field "id" twice',
    '5: it is not a JSON object',
  ]);
});

it('refuses JSON whose values would exhaust the heap, but not a long string', () => {
  const heapBytes = 256 * 50_000;
  expect(problemOfSize(`[${'{},'.repeat(30_000)}0]`, heapBytes)).toContain('more than 50000');
  expect(problemOfSize(`[${'{},'.repeat(24_000)}0]`, heapBytes)).toBeUndefined();
  expect(problemOfSize(JSON.stringify(['",{'.repeat(100_000)]), heapBytes)).toBeUndefined();
});

it('never cuts a cell at a decimal comma', async () => {
  const columns = ['key', 'value'];
  await expect(imported('a;1,5\n', { columns })).rejects.toThrow('both "," and ";"');
  expect((await imported('a;1,5\n', { columns, delimiter: ';' })).rows).toEqual(['a 1,5']);
  expect((await imported('a\n', { columns: ['key'] })).rows).toEqual(['a {"key":"a"}']);
  await expect(imported('key,value,\na,1,5\n', {})).rejects.toThrow('text in column 3');
});

it('refuses text that is not in the encoding of its byte order mark, or else in UTF-8', async () => {
  const advice = /line 2 of f: it is not valid UTF-8.*--charset windows-1252/;
  await expect(imported(Buffer.from('key,value\na,\xe4\xe0\n', 'latin1'), {})).rejects.toThrow(advice);
  await expect(imported(Buffer.from('\ncl\xe9,n\na,1\n', 'latin1'), { keyColumns: ['clé'] })).rejects.toThrow(advice);
  await expect(imported(Buffer.from('\n{"key":"\xe4","value":""}', 'latin1'), undefined)).rejects.toThrow(advice);
  const halved = Buffer.from('\uFEFFkey,value\na,1\nb,\ud800x\n', 'utf16le');
  await expect(imported(halved, {}, { chunkBytes: 100 })).rejects.toThrow('line 3 of f: it is not valid utf-16le');
  await expect(imported('PK\x03\x04....', {})).rejects.toThrow('it is a workbook');
});

it('loses no row of a tab-separated file to a literal quote', async () => {
  const file = 'key\tvalue\na\t"Best of\nb\tChair\nc\t27"\n';
  const closedInKey = ['b"', '"b"', 'b" x'].map((key) => `key\tvalue\na\t"Best of\n${key}\tChair\nc\tDesk\n`);
  for (const text of [file, file.replace('27"', '27" wide'), 'key\n"a\nb"\n', ...closedInKey]) {
    await expect(imported(text, { delimiter: '\t' }, { isSkippingBad: true })).rejects.toThrow(
      'line 2 of f: a quote joins it',
    );
  }
  expect((await imported(file, { hasQuotes: false })).rows).toEqual(['a "Best of', 'b Chair', 'c 27"']);
  expect((await imported(file, { hasQuotes: true })).rows).toEqual(['a Best of\nb\tChair\nc\t27']);
  await expect(imported('key\tvalue\na\t"Best" of\n', {})).rejects.toThrow('--no-quotes');
  await expect(imported('key\tvalue\na\t"Best of\n', {})).rejects.toThrow('--no-quotes');
});

it('gives columns their types, and makes tuples of key columns', async () => {
  const types = [
    ['n', 'number'],
    ['price', 'number'],
    ['ok', 'boolean'],
    ['tags', 'json'],
  ] as const;
  const flags = {
    collection: ['c'],
    'key-encoding': 'ordered',
    'value-encoding': 'msgpack',
  } as const;
  const file = 'id;n;price;ok;tags\n007;10;-4,50;TRUE;[1, 2]\n007;9;;no;\n';
  expect((await imported(file, { keyColumns: ['id', 'n'], types, decimal: 'comma' }, { flags })).rows).toEqual([
    '["007",10] {"id":"007","n":10,"price":-4.5,"ok":true,"tags":[1,2]}',
    '["007",9] {"id":"007","n":9,"price":null,"ok":false,"tags":null}',
  ]);
  await expect(imported(file, { keyColumns: ['id', 'n'] })).rejects.toThrow('several key columns');
  await expect(imported(file, { ...BY_ID, valueColumn: 'prize' })).rejects.toThrow('it has no column "prize"');
  await expect(imported('id,a,a\n', BY_ID)).rejects.toThrow('line 1 of f: it has the column "a" twice');
  expect((await imported('Key,Value,expires_at\na,007,\nb,x,100000000000\nc,y,9000000000000', {})).rows).toEqual([
    'a 007',
    'c y',
  ]);
});

it('names the line on which each bad record begins', async () => {
  const lines = [
    'sep=;',
    'id;n',
    '"a\r\nb";1',
    'c',
    'd;1;2',
    ';1',
    'e;007',
    'f;1.234',
    'g;1,5',
    '"h"i;1',
    'id;n',
    'j; "1"',
    'k;2',
    'l;1,234.5',
  ];
  const { rows, notes } = await imported(
    lines.join('\r\n'),
    { ...BY_ID, types: [['n', 'number']] },
    { isSkippingBad: true },
  );
  expect(rows).toEqual(['a\r\nb {"id":"a\\r\\nb","n":1}', 'k {"id":"k","n":2}']);
  const expected = [
    /^5: it has 1 cell,/,
    /^6: it has 3 cells/,
    /^7: .*empty/,
    /^8: .*leading zero/,
    /^9: .*thousands/,
    /^10: .*--decimal comma/,
    /^11: .*outside its quotes/,
    /^12: .*header/,
    /^13: .*outside its quotes/,
    /^15: .*has a thousands separator/,
  ];
  expect(notes).toEqual(expected.map((pattern): unknown => expect.stringMatching(pattern)));
});

it('keeps the rows before an unclosed quote, and resumes once it is corrected', async () => {
  const store = new MapStore();
  const file = 'key,value\na,1\nb,"2\nc,3\n';
  await expect(imported(file, {}, { store, isSkippingBad: true })).rejects.toThrow(
    'line 3 of f: a quote is not closed',
  );
  expect([...store.rows.keys()]).toEqual(['a']);
  expect(await imported(file.replace('"', ''), {}, { store })).toMatchObject({
    rows: ['a 1', 'b 2', 'c 3'],
    from: { line: 2 },
  });
});

it('refuses a header with too many columns', async () => {
  await expect(imported(`key${','.repeat(16_384)}`, {}, { chunkBytes: 1e5 })).rejects.toThrow(
    'more than 16384 columns',
  );
});

it('does not resume the import of the same file into another collection', async () => {
  const store = new MapStore();
  const file = '{"key":"a","value":"1"}\nbad\n';
  await expect(imported(file, undefined, { store, flags: { collection: ['x'] } })).rejects.toThrow('line 2');
  await imported(file, undefined, { store, flags: { collection: ['y'] }, isSkippingBad: true });
  expect([...store.rows.keys()]).toEqual(['\xff\xffx\xffa', '\xff\xffy\xffa']);
});

it('counts the name of the collection towards the size of a batch', async () => {
  const store = new MapStore();
  const file = Array.from({ length: 100 }, (_, i) => `{"key":"${i}","value":""}\n`).join('');
  await imported(file, undefined, { store, flags: { collection: ['c'.repeat(1000)] } });
  expect(store.rows.size).toBe(100);
  expect(store.largestBatch).toBeLessThanOrEqual(store.batchBytesMax);
});

it('applies the limit of a key to its stored bytes, not to its JSON', async () => {
  const flags = { 'key-encoding': 'ordered' } as const;
  const importKey = (key: string) =>
    imported(JSON.stringify({ key, value: '' }), undefined, { flags, chunkBytes: 1e6 });
  expect((await importKey('\x1f'.repeat(15_000))).rows).toHaveLength(1);
  await expect(importKey('x'.repeat(65_535))).rejects.toThrow('more than 65535 bytes');
});

it('accepts objects as values, with all their digits, and any JSON under an encoding', async () => {
  const object = '{"value": {"b": 12345678901234567890, "1": ["x }\\"", {"value": 1.0}]}, "key": "a"}';
  expect((await imported(object, undefined)).rows).toEqual([
    'a {"b":12345678901234567890,"1":["x }\\"",{"value":1.0}]}',
  ]);
  const flags = { 'value-encoding': 'msgpack' } as const;
  const lines = [
    object,
    '{"key":"b","value":null}',
    '{"key":"c","value":{},"value":[]}',
    '{"key":"d","value_base64":"AA=="}',
    '{"key":"e"}',
  ];
  const { rows, notes } = await imported(lines.join('\n'), undefined, {
    flags,
    isSkippingBad: true,
  });
  expect(rows).toEqual(['b null']);
  expect(notes.join('\n')).toMatch(
    /^1: .*cannot hold the number.*\n3: .*duplicate.*\n4: .*must be JSON\n5: it has neither/,
  );
});
