/** Tests which differences between a file and a collection get a warning. The tests of the commands apply the fixes. */

import { expect, it } from 'vitest';
import type { IndexInfo } from '../../../src/indexes/types.js';
import { type Comparison, rowDifferences } from '../../../src/transfer/app-data/row-differences.js';

const rows = (...values: object[]) => values.map((value) => ({ key: 'a', value: { id: 'a', ...value } }));
const keyed = (key: unknown, value: unknown = {}) => [{ key, value }];
const indexOn = (field: string, more: Partial<IndexInfo> = {}) => [
  { name: 'by', fields: [field], unique: false, state: 'ready', ...more } as IndexInfo,
];
const JSON_VALUES = { 'value-encoding': 'json' } as const;
const ISO = '2026-01-31T00:00:00.000Z';

it.each<[string, Partial<Comparison>, ...string[]]>([
  ['a new field', { file: rows({ a: 1, b: 1 }), stored: rows({ b: 1 }) }],
  [
    'a missing field',
    { file: rows({}), stored: rows({ b: null }, { c: undefined }) },
    'column "b", so the rows that it replaces lose',
  ],
  ['one of two spellings', { file: rows({ a: 1 }), stored: rows({ a: 1, A: 1 }) }, 'lacks the column "A"'],
  ['a column without cells', { file: rows({}), stored: rows({ b: 1 }), columns: ['id', 'b'] }],
  ['a column with dots', { file: rows({ 'a.b': 1 }), stored: rows({ a: { b: 1 } }) }, 'lacks the column "a"'],
  ['an optional field in JSON', { file: rows({}), stored: rows({ b: 1 }, {}), csv: undefined }],
  [
    'a field of a replaced row in JSON',
    { file: rows({}), stored: rows({}), replaced: rows({ b: 1 }), csv: undefined },
    'field "b"',
  ],
  [
    'a field that only another row of the file has',
    { file: [...keyed('c', { b: 1 }), ...rows({})], replaced: rows({ b: 1 }), csv: undefined },
    'no value for the field "b"',
  ],
  [
    'a field that only the new rows of the file lack',
    { file: [...rows({ b: 2 }), ...keyed('c')], replaced: rows({ b: 1 }), csv: undefined },
  ],
  [
    'an omitted cell of a replaced row',
    { file: rows({}), replaced: rows({ b: 1 }), columns: ['id', 'b'] },
    'no value for the column "b"',
  ],
  [
    'an omitted cell in a merge',
    { file: rows({}), replaced: rows({ b: 1 }), columns: ['id', 'b'], merge: { hasNewRows: true } },
  ],
  [
    'a merge into stored rows',
    { file: rows({}), stored: rows({ b: 1 }), indexes: indexOn('b'), merge: { hasNewRows: false } },
  ],
  [
    'a merge with new rows',
    { file: rows({}), stored: rows({ b: 1, c: 1 }, { b: 1 }), merge: { hasNewRows: true } },
    '"b". The merge keeps that field in the stored rows, but the rows with new keys will not have it',
  ],
  [
    'null for an omitted field',
    { file: rows({ a: null }), stored: rows({ a: 1 }, {}) },
    'become null, but the stored rows omit',
  ],
  ['null like the stored ones', { file: rows({ a: null }), stored: rows({ a: null }, {}) }],
  ['null for a field of every row', { file: rows({ a: null }), stored: rows({ a: 1 }) }],
  [
    'empty text for an omitted date',
    { file: rows({ a: '' }), stored: rows({ a: new Date(0) }, {}) },
    'a=date',
    '--omit-empty',
  ],
  ['a field with several types', { file: rows({ a: 1 }, { a: null }), stored: rows({ a: 'x' }, { a: 2 }) }],
  ['two fields that differ in case', { file: rows({ a: 1, A: 1 }), stored: rows({ a: 1 }) }],
  [
    'a name that an earlier import has stored',
    { file: rows({ A: 1 }), stored: rows({ A: 1 }), indexes: indexOn('a') },
    'Write "a" in the header',
  ],
  ['its correction', { file: rows({ a: 1 }), stored: rows({ A: 1 }), indexes: indexOn('a') }],
  [
    'text that an earlier import has stored',
    { file: rows({ a: '1' }), stored: rows({ a: '1' }, { a: 2 }) },
    'a=number',
  ],
  [
    'text that a flag asks for',
    {
      file: rows({ a: '1' }),
      stored: rows({ a: '1' }, { a: 2 }),
      csv: { keyColumns: ['id'], types: [['a', 'text']] },
    },
  ],
  [
    'a name in --columns',
    {
      file: rows({ A: 1 }),
      indexes: indexOn('a'),
      csv: { keyColumns: ['id'], columns: ['id', 'A'] },
    },
    'in --columns',
  ],
  [
    'an indexed field without a column',
    { file: rows({ mail: 'x' }), indexes: indexOn('email') },
    'lacks the column "email"',
  ],
  [
    'an optional indexed field',
    {
      file: rows({}),
      stored: rows({ a: 1 }, {}),
      indexes: [...indexOn('a'), ...indexOn('b', { sparse: true })],
    },
    'the column "a", so the rows that it replaces lose that field. Add',
  ],
  [
    'text for an array',
    { file: rows({ a: 'x' }), indexes: indexOn('a', { each: 'a' }) },
    'a=json, with cells like ["a","b"]',
  ],
  ['text for an object', { file: rows({ a: '{}' }), indexes: indexOn('a.b') }, 'expects objects'],
  [
    'an empty cell in a unique index',
    { file: rows({ a: '' }), indexes: indexOn('a', { unique: true }) },
    '--empty-as-null',
  ],
  ['an empty cell like the stored ones', { file: rows({ a: '' }), stored: rows({ a: '' }, { a: null }) }],
  [
    'a day for a JSON date',
    { file: rows({ a: '2026-01-31' }), stored: rows({ a: ISO }), flags: JSON_VALUES },
    'a=date',
  ],
  ['a JSON date for text', { file: rows({ a: ISO }), stored: rows({ a: 'x' }), flags: JSON_VALUES }],
  [
    'text for a date in JSON Lines',
    { file: rows({ a: ISO }), stored: rows({ a: new Date(0) }), csv: undefined },
    'like {"$date"',
  ],
  ['a key whose field has another type', { file: rows({}), stored: rows({ id: 1 }) }, 'copy the column'],
  ['a single key for a tuple', { file: keyed('a'), stored: keyed(['a', 1]) }, 'one --key-column for each part'],
  [
    'a part of a tuple',
    { file: keyed(['a', '1']), stored: keyed(['a', 1]), csv: { keyColumns: ['id', 'n'] } },
    'n=number',
  ],
  ['records for numbers', { file: rows({}), stored: keyed('a', 1) }, '--value-column'],
  ['text for numbers', { file: keyed('a', '1'), stored: keyed('a', 1), csv: {} }, 'value=number'],
])('%s', (_, comparison, ...expected) => {
  const flags = { 'key-encoding': 'ordered', 'value-encoding': 'msgpack' } as const;
  const warnings = rowDifferences({
    file: [],
    stored: [],
    replaced: [],
    columns: [],
    merge: undefined,
    indexes: [],
    csv: { keyColumns: ['id'] },
    flags,
    ...comparison,
  });
  expect(warnings).toEqual(expected.map((text): unknown => expect.stringContaining(text)));
});
