/** What the data browser shows can be typed into its fields, whatever its type. */

import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import type { Anchor, Query } from '../../../src/cli/data-browser/shared/messages.js';
import { open } from '../../../src/index.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { BrowserClient, FIRST, queryOf } from './browser-client.js';

async function start() {
  const workdir = join(temporaryDirectory(), 'data');
  const db = await open(workdir);
  onTestFinished(() => db.close());
  const rows = await db.define<string | number, Record<string, unknown>>('rows');
  const ui = await BrowserClient.start(workdir);
  const keysOf = async (more: Partial<Query>, anchor: Anchor = FIRST, limit = 50) =>
    (await ui.page(queryOf(['rows'], more), anchor, limit)).rows.map(({ key }) => key);
  return { db, rows, ui, keysOf };
}

it('finds text keys by their digits, and goes to them', async () => {
  const { rows, keysOf } = await start();
  for (const key of ['1234e567-ee02', '2025-12-31', '2026-01-05', '2028-01-01', 'true story']) await rows.put(key, {});
  expect(await keysOf({ prefix: '2026' })).toEqual(['2026-01-05']);
  expect(await keysOf({ prefix: '1234e567' })).toEqual(['1234e567-ee02']);
  expect(await keysOf({ prefix: 'true' })).toEqual(['true story']);
  expect(await keysOf({}, { kind: 'key', at: '2026' }, 1)).toEqual(['2026-01-05']);
  expect(await keysOf({}, { kind: 'key', at: '2027' }, 1)).toEqual(['2028-01-01']);
  await expect(keysOf({ prefix: '["a"' })).rejects.toThrow('as JSON');
});

it('filters through an index, and pages in key order', async () => {
  const { ui, rows, keysOf } = await start();
  await rows.index('group', { fields: ['group', 'rank'] });
  await rows.batch(
    Array.from({ length: 600 }, (_, n) => ({ type: 'put', key: n, value: { group: `g${n % 150}`, rank: -n } })),
  );
  const query = queryOf(['rows'], { where: ['group=g7'] });
  expect(await keysOf(query)).toEqual(['7', '157', '307', '457']);
  const first = await ui.page(query, FIRST, 1);
  expect(await keysOf(query, { kind: 'after', at: first.rows[0]!.position }, 2)).toEqual(['157', '307']);
  expect(await keysOf({ ...query, isDescending: true, text: '5' })).toEqual(['457', '157']);
  await expect(keysOf({ where: ['group=7'] })).rejects.toThrow('the field is always text');
});

it('pages and counts a prefix that both a number and texts have', async () => {
  const { ui, rows, keysOf } = await start();
  for (const key of [7, 8, '6', '7a', '7b', '8']) await rows.put(key, {});
  expect(await keysOf({ prefix: '7', isDescending: true })).toEqual(['7b', '7a', '7']);
  expect(await keysOf({ prefix: '"7"' })).toEqual(['7a', '7b']);
  const query = queryOf(['rows'], { prefix: '7' });
  const first = await ui.page(query, FIRST, 1);
  expect(first).toMatchObject({ rows: [{ key: '7' }], end: { hasMore: true } });
  expect(await keysOf(query, { kind: 'after', at: first.rows[0]!.position })).toEqual(['7a', '7b']);
  expect(await ui.call('count', { query })).toEqual({ rows: 3, isExact: true });
  expect(await keysOf({}, { kind: 'key', at: '8' }, 1)).toEqual(['8']);
});

it('finds each cell by its shown text, in an index and in a search', async () => {
  const { ui, rows, keysOf } = await start();
  const values = [
    new Date(1.7e12),
    new Date(1.8e12 + 5),
    98_765n,
    43.5,
    '01234',
    '56789',
    '[draft] one',
    '2031-05-06',
    true,
    null,
    -Infinity,
  ];
  await rows.index('byField', { fields: ['field'] });
  for (const [at, field] of values.entries()) await rows.put('abcdefghijk'[at]!, { field });
  for (const { key, fields } of (await ui.page(queryOf(['rows']))).rows) {
    const { text } = fields![0]![1];
    expect(await keysOf({ index: 'byField', values: [text] }), text).toEqual([key]);
    expect(await keysOf({ text }), text).toEqual([key]);
  }
  expect(await keysOf({ text: '2023-11-14 22:1' })).toEqual(['a']);
  expect(await keysOf({ text: '"56789"' })).toEqual(['f']);
});

it('finds text with line breaks, cut text, escaped keys and bytes as the table shows them', async () => {
  const { db, ui } = await start();
  await db.put('lines', 'one\r\ntwo');
  await db.put('long', 'word '.repeat(100));
  await db.put(Uint8Array.of(0xfe, 1), Uint8Array.of(0, 0xab));
  const keysOf = async (text: string) => (await ui.page(queryOf([], { text }))).rows.map(({ key }) => key);
  const [, long, bytes] = (await ui.page(queryOf([]))).rows;
  expect(await keysOf('one↵two')).toEqual(['lines']);
  expect(await keysOf(long!.value!.text)).toEqual(['long']);
  for (const text of [bytes!.key, bytes!.value!.text]) expect(await keysOf(text)).toEqual([bytes!.key]);
});

it.each([
  ['dates', (day: number) => new Date(Date.UTC(2026, 0, day)), '2026-01-12', '2026-01-13 12:00:00Z'],
  ['days as text', (day: number) => `2026-01-${day}`, '2026-01-12', '2026-01-14'],
  ['numbers', (day: number) => day, '11.5', '14'],
  ['digits as text', (day: number) => `${day}0`, '115', '135'],
])('takes a range of %s on the next field of an index', async (_, valueOf, from, below) => {
  const { ui, rows, keysOf } = await start();
  await rows.index('byShop', { fields: ['shop', 'at'] });
  for (const shop of ['1', '2', '3']) {
    for (let day = 11; day <= 14; day++) await rows.put(`${shop}/${day}`, { shop, at: valueOf(day) });
  }
  const base = { index: 'byShop', values: ['2'] };
  expect(await keysOf({ ...base, from, below })).toEqual(['2/12', '2/13']);
  expect(await keysOf({ ...base, from, isDescending: true })).toEqual(['2/14', '2/13', '2/12']);
  const query = queryOf(['rows'], { ...base, below });
  const { position } = (await ui.page(query, FIRST, 1)).rows[0]!;
  expect(await keysOf(query, { kind: 'after', at: position })).toEqual(['2/12', '2/13']);
  expect(await ui.call('count', { query })).toEqual({ rows: 3, isExact: true });
  expect(await keysOf({ ...base, from: below, below: from })).toEqual([]);
});

it('takes days and times as the bounds of an index on JSON rows', async () => {
  const { db, ui } = await start();
  const events = await db.define<string, { at: unknown }>('events', { valueEncoding: 'json' });
  await events.index('byTime', { fields: ['at'] });
  for (const day of [1, 2, 3]) await events.put(`e${day}`, { at: new Date(Date.UTC(2026, 0, day, 12)) });
  const query = queryOf(['events'], {
    index: 'byTime',
    from: '2026-01-02',
    below: '2026-01-03 13:30:00+01:00',
  });
  expect((await ui.page(query)).rows.map(({ key }) => key)).toEqual(['e2', 'e3']);
});

it.each([
  ['2026-01-01 HH:00:00Z', '2026-01-01 11:00:00Z', '2026-01-01T15:00:00+01:00'],
  ['2026-01-01 HH:00:00+00', '2026-01-01 12:00:00Z', '2026-01-01 14:00:00Z'],
  ['2026-01-01THH:00:00+00:00', '2026-01-01 12:00:00Z', '2026-01-01 14:00:00Z'],
  ['2026-01-01THH:00:00+02:00', '2026-01-01T11:00:00+02:00', '2026-01-01T13:00:00+02:00'],
])('compares the bounds of an index with JSON times of the form %s', async (form, from, below) => {
  const { db, ui } = await start();
  const events = await db.define<string, { log: { at: string } }>('events', {
    valueEncoding: 'json',
  });
  await events.index('byTime', { fields: ['log.at'] });
  for (const hour of ['10', '12', '14']) await events.put(`h${hour}`, { log: { at: form.replace('HH', hour) } });
  const { rows } = await ui.page(queryOf(['events'], { index: 'byTime', from, below }));
  expect(rows.map(({ key }) => key)).toEqual(['h12']);
});

it('finds an indexed text whose line breaks the table shows as arrows', async () => {
  const { rows, keysOf } = await start();
  await rows.index('byField', { fields: ['field'] });
  const fields = { unix: 'a\nb', windows: 'c\r\nd', arrow: 'e↵f', other: 'e\nf' };
  for (const [key, field] of Object.entries(fields)) await rows.put(key, { field });
  expect(await keysOf({ index: 'byField', values: ['a↵b'] })).toEqual(['unix']);
  expect(await keysOf({ index: 'byField', values: ['c↵d'] })).toEqual(['windows']);
  expect(await keysOf({ index: 'byField', values: ['e↵f'] })).toEqual(['arrow']);
});

it('does not find every row with a 5 in a search for 5n', async () => {
  const { rows, keysOf } = await start();
  const fields = { bigint: 5n, longer: -15n, number: 5, other: 51n, text: '45nm', word: 'at 5' };
  for (const [key, field] of Object.entries(fields)) await rows.put(key, { field });
  expect(await keysOf({ text: '5n' })).toEqual(['bigint', 'longer', 'text']);
});
