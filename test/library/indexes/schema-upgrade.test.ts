/** What an upgrade stores if the new schema transforms or drops fields. */

import { expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import { open } from '../../../src/index.js';
import { storedKey } from '../../conformance/forms.js';

type Row = Record<string, unknown>;
type Upgrade = (row: Row) => Row;

const cents = z.number().transform((n) => n * 100);
const text = z.string();
const hash = text.transform((value) => Buffer.from(value).toString('hex'));
const same: Upgrade = (row) => row;
const rename =
  (from: string, to: string): Upgrade =>
  ({ [from]: value, ...rest }) => ({ ...rest, [to]: value });
const DAY = new Date('2024-01-02');
const o = z.object;

async function stored(row: Row, valueEncoding = 'object') {
  const db = await open(':memory:');
  onTestFinished(() => db.close());
  const old = await db.define<string, Row>('rows', { keyEncoding: 'utf8', valueEncoding } as object);
  await old.put('k', row);
  const upgrade = async (schema: z.ZodType, fn: Upgrade): Promise<unknown> =>
    (await db.define<string, Row>('rows', { schema, version: 2, upgrade: { 2: fn } } as object)).get('k');
  return { db, old, upgrade };
}

it.each<[string, Row, z.ZodType, Upgrade, Row]>([
  ['keeps a transformed value', { n: 200, a: 'x' }, o({ n: cents, b: text }), rename('a', 'b'), { n: 200, b: 'x' }],
  ['keeps an inexact product', { n: 100 * (0.1 + 0.2) }, o({ n: cents }), same, { n: 100 * (0.1 + 0.2) }],
  ['adds a default', { n: 200 }, o({ n: cents, d: text.default('d') }), same, { n: 200, d: 'd' }],
  ['transforms a changed value', { n: 200, m: 3 }, o({ n: cents }), (row) => ({ ...row, n: 3 }), { n: 300, m: 3 }],
  [
    'keeps the values of moved elements',
    { list: [{ n: 200, x: 1 }, { n: 300 }] },
    o({ list: z.array(o({ n: cents })) }),
    (row) => ({ list: (row['list'] as Row[]).toReversed() }),
    { list: [{ n: 300 }, { n: 200, x: 1 }] },
  ],
  [
    'computes a new field from the stored value',
    { n: 200 },
    o({ n: cents }).transform(({ n }) => ({ n, isLarge: n > 1000 })),
    same,
    { n: 200, isLarge: false },
  ],
  [
    'lets a derived field follow',
    { a: 'x', b: 'X' },
    o({ a: text }).transform(({ a }) => ({ a, b: a.toUpperCase() })),
    (row) => ({ ...row, a: 'y' }),
    { a: 'y', b: 'Y' },
  ],
  ['keeps a timestamp', { at: DAY }, o({ at: z.date().transform(() => new Date()) }), same, { at: DAY }],
  ['converts a type', { at: '2024-01-02', n: 200 }, o({ at: z.coerce.date(), n: cents }), same, { at: DAY, n: 200 }],
  ['keeps a parsed date', { at: DAY }, o({ at: z.iso.datetime().transform((s) => new Date(s)) }), same, { at: DAY }],
  ['keeps no value of a caught type', { n: 'x' }, o({ n: z.number().optional().catch(undefined) }), same, {}],
  ['keeps unknown fields', { x: 1, in: { y: 2 } }, o({ in: o({}) }), same, { x: 1, in: { y: 2 } }],
  ['removes what the function removes', { x: 1, y: 2, z: 3 }, o({}), () => ({ y: undefined, z: 3 }), { z: 3 }],
  [
    'drops a consumed input',
    { a: 'xy' },
    o({ b: text }).transform(({ b }) => ({ n: b.length })),
    rename('a', 'b'),
    { n: 2 },
  ],
  ['sorts a list', { l: ['b', 'a'] }, o({ l: z.array(text).transform((l) => l.toSorted()) }), same, { l: ['a', 'b'] }],
])('an upgrade %s', async (_, row, schema, fn, expected) => {
  expect(await (await stored(row)).upgrade(schema, fn)).toEqual(expected);
});

it('an upgrade converts the text of a date under json', async () => {
  const { upgrade } = await stored({ at: '2024-01-02', n: 200 }, 'json');
  expect(await upgrade(o({ at: z.coerce.date(), n: cents }), same)).toEqual({ at: DAY.toJSON(), n: 200 });
});

const MISSPELT = 'Correct the name';
const UNCLEAR = 'lacks this transform';
const note = o({ comment: text.optional() });

it.each<[string, Row, z.ZodType, Upgrade, string, string]>([
  ['a misspelt field', { note: 'x' }, note, rename('note', 'coment'), 'coment', MISSPELT],
  ['one in a new object', { a: 'x' }, o({ in: note }), ({ a }) => ({ in: { coment: a } }), 'in.coment', MISSPELT],
  [
    'one in an element',
    { l: [{ note: 'x' }] },
    o({ l: z.array(note) }),
    (row) => ({ l: (row['l'] as Row[]).map(rename('note', 'coment')) }),
    'l.0.coment',
    MISSPELT,
  ],
  ['a changed unknown field', { x: 1 }, note, () => ({ x: 2 }), 'x', MISSPELT],
  ['an unchanged invalid field', { n: 'x' }, o({ n: cents }), same, 'n', 'details.issues'],
  ['a renamed value under a factor', { a: 200 }, o({ n: cents }), rename('a', 'n'), 'n', UNCLEAR],
  ['a hash', { a: 'ab' }, o({ a: hash }), same, 'a', UNCLEAR],
  ['a missing prefix', { a: 'x' }, o({ a: text.transform((s) => `id-${s}`) }), same, 'a', UNCLEAR],
  ['a mapping', { a: 'on' }, o({ a: text.transform((s) => (s === 'yes' ? 'on' : 'off')) }), same, 'a', UNCLEAR],
  ['a second wrapper', { a: ['x'] }, o({ a: z.unknown().transform((a) => [a]) }), same, 'a.0', UNCLEAR],
])('the trial refuses %s', async (_, row, schema, fn, field, hint) => {
  const { old, upgrade } = await stored(row);
  const refusal = { code: 'NOKV_INVALID', details: { field }, hint: expect.stringContaining(hint) as string };
  await expect(upgrade(schema, fn)).rejects.toMatchObject(refusal);
  expect(old.get('k')).toEqual(row);
});

it.each([1, 100])('a schema without the transform lets the function apply the factor %i', async (factor) => {
  const { upgrade } = await stored({ a: 2 });
  const fn: Upgrade = ({ a }) => ({ n: factor * (a as number) });
  await upgrade(o({ n: z.number() }), fn);
  expect(await upgrade(o({ n: cents }), fn)).toEqual({ n: 2 * factor });
});

it('the trial refuses a row whose custom version would hide its new value', async () => {
  const { db, old, upgrade } = await stored({ a: 1 }, 'json');
  const key = storedKey(['rows', '\0r'], 'raw');
  await db.put(key, '{}', { keyEncoding: 'stored', version: 1e9 });
  await expect(upgrade(o({}), same)).rejects.toThrow('custom version 1000000000');
  expect(old.get('raw')).toEqual({});
  await db.del(key, { keyEncoding: 'stored', version: 2e9 });
  expect(await upgrade(o({}), same)).toEqual({ a: 1 });
});
