/** The edits of the data browser, on a database that the test shares with it. */

import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import type { Place } from '../../../src/cli/data-browser/shared/messages.js';
import { open } from '../../../src/index.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { BrowserClient, queryOf } from './browser-client.js';

const USERS = queryOf(['users']);
const ADA = {
  email: 'ada@example.com',
  born: new Date(-4_861_728_000_001),
  big: 2n ** 63n,
  small: 1n,
  odd: [NaN, -0, -Infinity, 0.1, 2 ** 53, undefined, null],
  photo: Buffer.of(0, 255),
  roles: new Set(['a']),
  seen: new Map([[1, { $date: 'no date' }]]),
  floats: Float32Array.of(1.5),
  text: 'a\r\n\u2028\u{1f600}',
};

async function start(write = true) {
  const workdir = join(temporaryDirectory(), 'data');
  const db = await open(workdir, { multiProcess: true });
  onTestFinished(() => db.close());
  const users = await db.define<string | number, Record<string, unknown>>('users');
  const byEmail = await users.index('byEmail', { fields: ['email'], unique: true });
  await users.put('ada', ADA, { ttlMs: 1e9 });
  await users.put('bob', { email: 'bob@example.com' });
  return { db, users, byEmail, ui: await BrowserClient.start(workdir, write) };
}

it('keeps the other fields, their types and the expiry, maintains the index, and reverts', async () => {
  const { ui, users, byEmail } = await start();
  const before = users.getEntry('ada')!;
  const { number } = await (await ui.editor(USERS, 'ada'))('ada@', 'countess@');
  const edited = { ...(before.value as object), email: 'countess@example.com' };
  expect(users.getEntry('ada')).toStrictEqual({
    ...before,
    value: edited,
    version: expect.any(Number),
  });
  expect([byEmail.get(['countess@example.com'])?.key, byEmail.get([ADA.email])]).toEqual(['ada', undefined]);
  await ui.call('revert', { number });
  expect(users.getEntry('ada')).toStrictEqual({ ...before, version: expect.any(Number) });
  expect(byEmail.get([ADA.email])?.key).toBe('ada');
  await expect(ui.call('revert', { number })).rejects.toThrow('no longer the last edit');
});

it('writes nothing after a change, a delete or a new expiry, and for a duplicate', async () => {
  const { ui, users } = await start();
  const bob = { email: 'bob@example.com' };
  await expect((await ui.editor(USERS, 'bob'))('bob@', 'ada@')).rejects.toMatchObject({
    code: 'NOKV_DUPLICATE',
  });
  for (const change of [
    () => users.put('bob', bob, { ttlMs: 1e9 }),
    () => users.put('bob', { ...bob, age: 1 }),
    () => users.del('bob'),
  ]) {
    const save = await ui.editor(USERS, 'bob');
    await change();
    const expected = users.getEntry('bob');
    await expect(save('bob@', 'robert@')).rejects.toMatchObject({ code: 'NOKV_CHANGED' });
    expect(users.getEntry('bob')).toEqual(expected);
  }
});

it('lets one of several concurrent saves win', async () => {
  const { ui } = await start();
  const save = await ui.editor(USERS, 'bob');
  const outcomes = await Promise.all(
    [1, 2, 3].map((i) =>
      save('bob@', `b${i}@`).then(
        () => 'saved',
        (error: unknown) => (error as { code: string }).code,
      ),
    ),
  );
  expect(outcomes.sort()).toEqual(['NOKV_CHANGED', 'NOKV_CHANGED', 'saved']);
});

it.each([
  ['json', 'ada', 'Write "1001"'],
  ['msgpack', 'ada', 'Write "1001"'],
  ['ordered', 5n, 'Write {"$bigint":"1001"}'],
] as const)('refuses a number among the other keys of %s, such as %s', async (keyEncoding, key, hint) => {
  const { db, ui } = await start();
  const rows = db.collection('rows', { keyEncoding, valueEncoding: 'json' }) as {
    put(key: unknown, value: number): Promise<void>;
  };
  await rows.put(key, 1);
  const place = { path: ['rows'], keyEncoding, valueEncoding: 'json' } as const;
  const add = () => ui.call('save', { place, row: { key: '1001' }, value: { form: 'json', text: '1' } });
  await expect(add()).rejects.toMatchObject({ hint: expect.stringContaining(hint) });
  await rows.put(6, 1);
  expect((await add()).kind).toBe('added');
});

it('adds and deletes rows, and reverts only a row that has not changed since', async () => {
  const { ui, users, byEmail } = await start();
  const { place, row } = await ui.row(USERS, 'ada');
  const before = users.getEntry('ada')!;
  const value = { form: 'tagged', text: '{"email":"c@example.com"}' } as const;
  await expect(ui.call('save', { place, row: { key: 'bob' }, value })).rejects.toThrow('A row with this key exists');
  const deleted = await ui.call('save', { place, row });
  expect([deleted.kind, users.has('ada'), byEmail.get([ADA.email])]).toEqual(['deleted', false, undefined]);
  await ui.call('revert', deleted);
  expect(users.getEntry('ada')).toMatchObject({ value: before.value, expiresAt: before.expiresAt });
  await expect(ui.call('save', { place, row: { key: '7' }, value })).rejects.toThrow('keys have another type');
  await users.put(6, { email: 'e@example.com' });
  await users.put('8', { email: 'f@example.com' });
  await expect(ui.call('save', { place, row: { key: '8' }, value })).rejects.toThrow('keys have another type');
  const added = await ui.call('save', { place, row: { key: '7' }, value });
  expect(byEmail.get(['c@example.com'])?.key).toBe(7);
  await users.put(7, { email: 'd@example.com' });
  await expect(ui.call('revert', added)).rejects.toMatchObject({ code: 'NOKV_CHANGED' });
  expect(users.get(7)).toEqual({ email: 'd@example.com' });
});

it('keeps the digits of JSON, and every byte of text', async () => {
  const { ui, db } = await start();
  const [json, text] = [db.collection('json'), db.collection('text')];
  await json.put('k', '{"id":12345678901234567890,"2":1.0,"1":"old"}');
  await text.put('k', '\ufeffold\r\n');
  for (const name of ['json', 'text']) await (await ui.editor(queryOf([name]), 'k'))('old', 'new');
  expect([json, text].map((rows) => Buffer.from(rows.get('k')!).toString())).toEqual([
    '{"id":12345678901234567890,"2":1.0,"1":"new"}',
    '\ufeffnew\r\n',
  ]);
});

it.each([
  ['a float that is a whole number', '81a161cb3ff0000000000000'],
  ['a field twice', '82a16101a16102'],
  ['text that is not UTF-8', '81a161a1ff'],
  ['a truncated value', '82a161'],
])('refuses to edit or delete a MessagePack row with %s', async (_, hex) => {
  const { ui, db } = await start();
  await db.collection('foreign').put('k', Buffer.from(hex, 'hex'));
  const { place, row } = await ui.row(queryOf([], { place: { path: ['foreign'], valueEncoding: 'msgpack' } }), 'k');
  expect(row.refusal?.message).toContain('would not survive');
  for (const value of [{ form: 'tagged', text: '{}' } as const, undefined]) {
    await expect(ui.call('save', { place, row, value })).rejects.toMatchObject({
      code: 'NOKV_READ_ONLY',
    });
  }
  expect(Buffer.from(db.collection('foreign').get('k')!).toString('hex')).toBe(hex);
});

it('refuses a bad value, a stored key of a collection, and encodings that have changed', async () => {
  const { ui, db } = await start();
  const save = await ui.editor(USERS, 'bob');
  for (const text of ['{', '12345678901234567890', '{"$date":"soon"}']) {
    await expect(save('"bob@example.com"', text)).rejects.toMatchObject({ code: 'NOKV_INVALID' });
  }
  const plain = { keyEncoding: 'bytes', valueEncoding: 'bytes' } as const;
  const add = (path: string[], key: string) =>
    ui.call('save', {
      place: { path, ...plain },
      row: { key },
      value: { form: 'text', text: 'x' },
    });
  await expect(add([], '\\xff\\xffusers\\xffx')).rejects.toThrow('begins with \\xff\\xff');
  await expect(add(['users', '\0r'], 'x')).rejects.toMatchObject({ code: 'NOKV_INVALID' });
  await expect(add(['later'], '')).rejects.toThrow('empty');
  await db.define('later');
  await expect(add(['later'], 'k')).rejects.toThrow('other encodings');
});

it('shows what a revert would change, and forgets a dismissed edit', async () => {
  const { ui, users } = await start();
  const first = await (await ui.editor(USERS, 'bob'))('bob@', 'rob@');
  expect(await ui.call('previewRevert', first)).toMatchObject({
    current: { text: '{"email":"rob@example.com"}' },
    restored: { text: '{"email":"bob@example.com"}' },
  });
  const { place } = await ui.row(USERS, 'bob');
  const added = await ui.call('save', {
    place,
    row: { key: 'cy' },
    value: { form: 'tagged', text: '{}' },
  });
  await ui.call('dismiss', first);
  expect(await ui.call('previewRevert', added)).toMatchObject({
    current: { key: 'cy' },
    restored: null,
  });
  await users.put('cy', { age: 1 });
  await expect(ui.call('previewRevert', added)).rejects.toThrow('has changed meanwhile');
  await ui.call('dismiss', added);
  expect((await ui.call('status', {})).lastEdit).toBeUndefined();
  await expect(ui.call('revert', added)).rejects.toThrow('no longer the last edit');
});

it('sets, removes and reverts an expiry, and refuses one that has passed', async () => {
  const { ui, users, byEmail } = await start();
  const editOf = async (expiry: string) => {
    const { place, row } = await ui.row(USERS, 'bob');
    return { place, row, value: row, expiry };
  };
  const [value, expiresAt] = [users.get('bob'), Date.parse('2999-01-31T11:00:00Z')];
  await ui.call('save', await editOf('2999-01-31 12:00:00+01:00'));
  expect(users.getEntry('bob')).toMatchObject({ value, expiresAt });
  const removed = await ui.call('save', await editOf('never'));
  expect([users.getEntry('bob')!.expiresAt, byEmail.get(['bob@example.com'])?.key]).toEqual([0, 'bob']);
  await ui.call('revert', removed);
  const [earliest, preview] = [Date.now(), await ui.call('preview', await editOf('2d'))];
  expect(preview.expiresAt - 2 * 86_400_000).toBeGreaterThanOrEqual(earliest);
  expect(preview.expiresAt - 2 * 86_400_000).toBeLessThanOrEqual(Date.now() + 1);
  for (const bad of ['', '0', '5', '-1d', '2001-01-01', '2999-02-30', '2999-01-31 12:00', '99999999999d']) {
    await expect(ui.call('save', await editOf(bad)), bad).rejects.toThrow('Cannot use the expiry');
  }
  expect(users.getEntry('bob')).toMatchObject({ value, expiresAt });
});

it('keeps the stored bytes if only the expiry changes', async () => {
  const { ui, db } = await start();
  const plain = db.collection('plain', { valueEncoding: 'utf8' });
  await plain.put('k', '{ "a": 1 }');
  const { place, row } = await ui.row(queryOf(['plain']), 'k');
  await ui.call('save', { place, row, value: row, expiry: '2999-01-01' });
  expect(plain.getEntry('k')).toMatchObject({
    value: '{ "a": 1 }',
    expiresAt: Date.parse('2999-01-01'),
  });
});

it('shows and edits MessagePack counters as numbers', async () => {
  const { ui, db } = await start();
  const counters = db.collection('counters', { keyEncoding: 'utf8', valueEncoding: 'msgpack' });
  for (const [key, count] of Object.entries({ signups: 49, views: 12_345 })) await counters.add(key, count);
  await (
    await ui.editor(queryOf(['counters']), 'signups')
  )('49', '100');
  expect(counters.get('signups')).toBe(100);
});

it('uses recorded encodings without a doubt, whatever the place says', async () => {
  const { ui, db } = await start();
  await db.collection('counters', { keyEncoding: 'utf8', valueEncoding: 'msgpack' }).add('signups', 49);
  const query = queryOf([], { place: { path: ['counters'], valueEncoding: 'json' } });
  const { info } = await ui.page(query);
  expect(info).toMatchObject({ valueEncoding: 'msgpack', recorded: ['keyEncoding', 'valueEncoding'] });
  const { place, row } = await ui.row(query, 'signups');
  expect(row.text).toBe('49');
  expect((await ui.call('preview', { place, row, value: { form: row.form, text: '7' } })).doubts).toEqual([]);
});

it.each([
  ['msgpack', 49, ['bytes 1', 'json 1', 'msgpack 49']],
  ['msgpack', 12_345, ['bytes \\xcd09', 'msgpack 12345']],
  ['json', 'open', ['bytes "open"', 'json "open"']],
  ['msgpack', { a: 1 }, undefined],
  ['object', { a: 1 }, undefined],
  ['json', { a: 1 }, undefined],
  ['utf8', 'plain words', undefined],
] as const)(
  'knows whether the bytes of the %s value %j prove their encoding',
  async (valueEncoding, stored, readings) => {
    const { ui, db } = await start();
    // The encodings of a single call are not recorded.
    await db.collection('plain').put('first key', stored as never, { keyEncoding: 'utf8', valueEncoding });
    const { place, row } = await ui.row(queryOf(['plain']), 'first key');
    const value = { form: row.form, text: row.form === 'bytes' ? '00' : '7' };
    for (const target of [row, { key: 'new' }]) {
      const { doubts } = await ui.call('preview', { place, row: target, value });
      expect(doubts.map((doubt) => doubt.readings.map(({ encoding, text }) => `${encoding} ${text}`))).toEqual(
        readings ? [readings] : [],
      );
    }
    expect((await ui.call('preview', { place, row, value: row, expiry: '1d' })).doubts).toEqual([]);
  },
);

it('doubts both encodings of an empty collection, and none of a defined one', async () => {
  const { ui } = await start();
  const partsOf = async (place: Place) =>
    (await ui.call('preview', { place, row: { key: 'k' }, value: { form: 'text', text: '7' } })).doubts.map(
      ({ part }) => part,
    );
  expect(await partsOf({ path: ['empty'], keyEncoding: 'bytes', valueEncoding: 'bytes' })).toEqual([
    'keyEncoding',
    'valueEncoding',
  ]);
  expect(await partsOf((await ui.row(USERS, 'bob')).place)).toEqual([]);
});

it('writes nothing without --write', async () => {
  const { ui, users } = await start(false);
  await expect((await ui.editor(USERS, 'bob'))('bob@', 'b@')).rejects.toMatchObject({
    code: 'NOKV_READ_ONLY',
  });
  expect(users.get('bob')).toEqual({ email: 'bob@example.com' });
});

it('derives the key of a new row from its fields, and refuses an edit of them', async () => {
  const { db, ui } = await start();
  const rooms = await db.define('rooms', { key: ['tenant', 'id'] });
  const place: Place = { path: ['rooms'], keyEncoding: 'ordered', valueEncoding: 'object' };
  const add = (text: string) => ui.call('save', { place, row: { key: '' }, value: { form: 'tagged', text } });
  const { id } = await add('{"tenant":"a","id":7}');
  expect(rooms.get(['a', 7])).toEqual({ tenant: 'a', id: 7 });
  await expect(add('{"tenant":"a","id":7}')).rejects.toThrow('A row with this key exists');
  await expect(add('{"tenant":"a"}')).rejects.toThrow('the key field "id" is missing');
  const { revision } = (await ui.call('row', { place, id }))!;
  const value = { form: 'tagged', text: '{"tenant":"b","id":7}' } as const;
  await expect(ui.call('save', { place, row: { id, revision }, value })).rejects.toThrow('does not match the key');
});
