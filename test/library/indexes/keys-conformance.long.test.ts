/** Tests keys from fields, `insert` and declared indexes on every form of database. */

import { beforeAll, describe, expect, it } from 'vitest';
import { z } from 'zod';
import { VERSIONS } from '../../../src/base/features.js';
import { endOf, rowType } from '../../../src/index.js';
import type { DefinedRows } from '../../../src/library/indexes/defined-rows.js';
import { StoredWriter } from '../../../src/library/indexes/tools/stored-writer.js';
import type { Database } from '../../../src/library/types/database.js';
import { type Form, type FormName, startClusterForm, startEmbedded, STORED } from '../../conformance/forms.js';
import { rejectionOf } from '../../support/outcomes.js';
import { ENCODINGS } from './fixture.js';

const FORMS: readonly FormName[] = ['one process', 'a shared handle', 'the owner', 'another member', 'a cluster'];

let ids = 0;
const Booking = z.object({
  tenant: z.string(),
  id: z.number().default(() => ++ids),
  room: z.string(),
  code: z.string().optional(),
});
const BOOKINGS = {
  schema: Booking,
  key: ['tenant', 'id'],
  indexes: { byRoom: ['tenant', 'room'], byCode: { fields: ['code'], unique: true } },
} as const;
const ROW = { tenant: 'a', id: 0, room: 'attic' };

const failure = (call: () => unknown): Promise<unknown> => rejectionOf((async () => call())());
const invalid = (message: string, details = {}): object => ({
  code: 'NOKV_INVALID',
  message: expect.stringContaining(message) as unknown,
  details,
});
const keysOf = (rows: object): DefinedRows['keys'] => (rows as DefinedRows).keys;

describe.each(FORMS)('in %s', (formName) => {
  let form: Form;
  beforeAll(async () => {
    const ownerVersion = VERSIONS.member.newest;
    form = await (formName === 'a cluster' ? startClusterForm() : startEmbedded(formName, { ownerVersion }));
  });

  /** Each test has a collection name of its own. */
  let tests = 0;
  const test = (title: string, body: (db: Database, name: string) => Promise<void>): void =>
    it(title, () => form.settled(body(form.db, `rows${tests++}`)));

  test('insert runs the schema once, returns the row, and never replaces one', async (db, name) => {
    const bookings = await db.define(name, BOOKINGS);
    const before = ids;
    const row = await bookings.insert({ tenant: 'a', room: 'attic', code: 'x' }, { ttlMs: 3_600_000 });
    expect(row).toEqual({ tenant: 'a', id: before + 1, room: 'attic', code: 'x' });
    expect((await bookings.getEntry(['a', row.id]))?.expiresAt).toBeGreaterThan(0);
    expect(await bookings.byRoom.get(['a', 'attic'])).toEqual({ key: ['a', row.id], value: row });
    expect(await failure(() => bookings.insert({ ...ROW, id: row.id }))).toMatchObject({ code: 'NOKV_CONFLICT' });
    expect(await failure(() => bookings.insert({ ...ROW, code: 'x' }))).toMatchObject({ code: 'NOKV_DUPLICATE' });
    expect(await failure(() => bookings.insert({ room: 'a' } as never))).toMatchObject(invalid('field "tenant"'));
    const raced = await Promise.allSettled([bookings.insert(ROW), bookings.insert({ ...ROW, room: 'hall' })]);
    expect(raced.map(({ status }) => status)).toEqual(['fulfilled', 'rejected']);
    expect(await bookings.check()).toMatchObject({ isConsistent: true, rows: 2, misplacedRows: 0 });
  });

  test('a transaction inserts, reads declared indexes, and fails once for an existing key', async (db, name) => {
    const bookings = await db.define(name, BOOKINGS);
    await db.transaction(async (txn) => {
      expect(txn.in(bookings).insert({ ...ROW, code: 'x' })).toEqual({ ...ROW, code: 'x' });
      expect((await txn.in(bookings).byCode.get(['x']))?.key).toEqual(['a', 0]);
    });
    expect(await bookings.view((txn) => txn.byRoom.count({ prefix: ['a'] }))).toBe(1);
    let runs = 0;
    const refused = db.transaction((txn) => {
      runs++;
      txn.in(bookings).insert({ ...ROW, id: -1 });
      txn.in(bookings).insert(ROW);
    });
    expect(await rejectionOf(refused)).toMatchObject({ code: 'NOKV_CONFLICT', retryable: false, collection: name });
    expect([runs, await bookings.count()]).toEqual([1, 1]);
    await bookings.transaction((txn) => {
      txn.del(['a', 0]);
      txn.insert({ ...ROW, room: 'hall' });
    });
    expect((await bookings.byRoom.scan().toArray()).map(({ value }) => value.room)).toEqual(['hall']);
  });

  test('insert says that the row exists, and put without a key points to insert', async (db, name) => {
    const bookings = await db.define(name, BOOKINGS);
    await bookings.insert(ROW);
    for (const insert of [() => bookings.insert(ROW), () => bookings.transaction((txn) => txn.insert(ROW))]) {
      const message = `Cannot insert: the row already exists (key "[ 'a', 0 ]" in the collection "${name}")`;
      expect(await failure(insert)).toMatchObject({
        code: 'NOKV_CONFLICT',
        message,
        stack: expect.stringContaining(message) as unknown,
        details: { reason: 'condition', collection: name, key: "[ 'a', 0 ]" },
      });
    }
    const put = (rows: object): unknown => (rows as { put(row: object): unknown }).put(ROW);
    for (const call of [() => put(bookings), () => bookings.transaction(put)]) {
      expect(await failure(call)).toMatchObject(invalid('use insert(row)'));
    }
  });

  test('refuses a key or a bound of a shape that no row can have', async (db, name) => {
    const rows = await db.define<unknown, object>(name, { key: ['tenant', 'id'] as never });
    await rows.insert(ROW);
    const refused = invalid('["tenant", "id"]', { collection: name });
    const expectRefused = async (calls: readonly (() => unknown)[]): Promise<void> => {
      for (const call of calls) expect(await failure(call), String(call)).toMatchObject(refused);
    };
    const callsOf = (place: Pick<typeof rows, 'get'>, names: string, argument: unknown): (() => unknown)[] =>
      names.split(' ').map((call) => () => place[call as 'get'](argument));
    const expectOfBoth = async (names: string, argument: unknown): Promise<void> => {
      await expectRefused(callsOf(rows, names, argument));
      await rows.transaction((txn) => expectRefused(callsOf(txn as never, names, argument)));
    };
    for (const key of ['a', 0, ['a'], ['a', 0, 0], ['a', null], ['a', [0]]]) {
      await expectOfBoth('get getEntry getAsync has del', key);
      await expectOfBoth('getMany getManyAsync', [['a', 0], key]);
      await expectRefused([
        () => rows.modify(key, (row) => row),
        () => rows.transaction((txn) => txn.modify(key, (row) => row)),
        () => rows.batch([{ type: 'del', key }]),
      ]);
    }
    for (const range of [{ prefix: 'a' }, { prefix: ['a', 0, 0] }, { gte: 'a' }, { lt: endOf('a') }]) {
      await expectOfBoth('scan page find count', range);
      await expectRefused(callsOf(rows, 'live watch estimate clear', range));
    }
    await expectRefused([() => rows.deleteRange('a', ['b'])]);
    await expect(rows.getAsync('a')).rejects.toMatchObject(refused);
    for (const range of [{ prefix: [] }, { prefix: ['a', 0] }, { gte: ['a'], lt: endOf(['a']) }]) {
      expect(await rows.count(range)).toBe(1);
    }
    const single = await db.define<unknown, object>(`${name}single`, { key: 'id' as never });
    expect(await failure(() => single.get(['a']))).toMatchObject(invalid('the value of the field "id"'));
    expect(await failure(() => single.count({ prefix: ['a'] }))).toMatchObject(invalid('a value of the field "id"'));
    for (const id of [undefined, {}]) expect(await failure(() => rows.get(['a', id]))).toMatchObject(invalid('key'));
  });

  test('every write refuses a row that contradicts its key, also through a handle that names none', async (db, name) => {
    const older = await form.other.define<unknown, object>(name);
    const named = await db.define<unknown, object>(name, { key: ['tenant', 'id'] as never });
    const later = await form.other.define<unknown, object>(name);
    await later.insert(ROW);
    const [key, value] = [['a', 0], { ...ROW, tenant: 'b' }];
    for (const [owner, rows] of [
      [db, named],
      [form.other, older],
      [form.other, later],
    ] as const) {
      const plain = owner.collection('plain', ENCODINGS);
      for (const write of [
        () => rows.put(key, value),
        () => rows.modify(key, () => value),
        () => rows.batch([{ type: 'put', key, value }]),
        () =>
          plain.batch([
            { type: 'put', key: 'k', value: 1 },
            { type: 'put', in: rows, key, value },
          ]),
        () => rows.transaction((txn) => txn.put(key, value)),
        () => owner.transaction((txn) => txn.in(rows).modify(key, () => value)),
      ]) {
        expect(await failure(write)).toMatchObject(invalid('does not match the key', { field: 'tenant' }));
      }
      expect(await plain.has('k')).toBe(false);
    }
    expect(await failure(() => named.put('a', ROW))).toMatchObject(invalid('does not match the key'));
    expect(await named.scan().toArray()).toMatchObject([{ key, value: ROW }]);
  });

  test('the writer of undos and imports refuses such a row, and check finds a raw one', async (db, name) => {
    const rows = await db.define(name, { key: 'id' });
    const { format } = keysOf(rows);
    const change = { key: format.pooledKeyOf(1), value: Buffer.from(format.valueOf({ id: 2 }, 1)), expiresAt: 0 };
    const outcomes: unknown[] = [];
    const onEnd = (_: unknown, outcome: unknown): void => void outcomes.push(outcome);
    const writer = new StoredWriter(keysOf(rows), { onEnd, onBypass: () => undefined });
    await writer.write([change]);
    await writer.bypass([change]);
    expect(outcomes).toMatchObject([invalid('"id" does not match'), invalid('"id" does not match')]);
    await db.put(change.key, change.value, STORED);
    expect(await rows.check()).toMatchObject({ isConsistent: false, misplacedRows: 1 });
    await rows.put(1, { id: 1 });
    expect(await rows.check()).toMatchObject({ isConsistent: true });
  });

  test('names a field that cannot be part of a key', async (db, name) => {
    const rows = await db.define(name, { schema: rowType<{ at?: unknown }>(), key: 'at.id' as never });
    const json = await db.define(`${name}json`, { key: ['id'], valueEncoding: 'json' });
    const text = await db.define(`${name}text`, { key: 'id', keyEncoding: 'utf8' });
    const date = new Date(5);
    await rows.insert({ at: { id: date } });
    expect((await rows.page()).rows[0]?.key).toEqual(date);
    for (const [write, message] of [
      [() => rows.insert({}), 'is missing or null'],
      [() => rows.put(null as never, { at: { id: null } }), 'is missing or null'],
      [() => rows.insert({ at: { id: [1] } }), 'holds an array'],
      [() => rows.insert({ at: { id: NaN } }), 'holds NaN'],
      [() => json.insert({ id: date }), 'json stores as text'],
      [() => json.put([date], { id: date }), 'json stores as text'],
      [() => text.insert({ id: 5 }), 'is not a string'],
      [() => db.define(`${name}a`, { key: ['id'], keyEncoding: 'utf8' }), 'utf8 cannot hold the key ["id"]'],
      [() => db.define(`${name}a`, { key: 'id', keyEncoding: 'json' }), 'json cannot hold'],
      [() => db.define(`${name}a`, { key: [] as never }), 'different fields'],
      [async () => (await db.define(`${name}a`)).insert({}), 'defined without a key'],
    ] as const) {
      expect(await failure(write)).toMatchObject(invalid(message));
    }
  });

  test('define refuses another key, and a new one for existing rows', async (db, name) => {
    const old = await db.define(name, { key: 'id' });
    expect(await failure(() => db.define(name, { key: ['id'] }))).toMatchObject(invalid('with the key "id"'));
    await old.drop();
    await (await db.define(name)).put('a', { id: 'a' });
    expect(await failure(() => db.define(name, { key: 'id' }))).toMatchObject(invalid('needs a higher version'));
  });

  test('an adoption checks the rows before it moves any', async (db, name) => {
    const plain = db.collection<string, object>(name, ENCODINGS);
    await plain.put('a', { id: 'a' });
    await plain.put('b', { id: 'c' });
    const options = { ...ENCODINGS, adopt: true, key: 'id' } as const;
    expect(await failure(() => db.define(name, options))).toMatchObject(invalid('key b', { field: 'id' }));
    await plain.put('b', { id: 'b' });
    expect(await (await db.define(name, options)).check()).toMatchObject({ isConsistent: true, rows: 2 });
  });

  test('define builds missing indexes, writes nothing the next time, and refuses changed ones', async (db, name) => {
    await (await db.define(name, { key: ['tenant', 'id'] })).insert(ROW);
    const bookings = await db.define(name, BOOKINGS);
    expect(await bookings.byRoom.count()).toBe(1);
    const stored = (): unknown => db.getEntry(keysOf(bookings).definitionKey, STORED);
    const before = await stored();
    await db.define(name, BOOKINGS);
    expect(await failure(() => db.define(name, { indexes: { byNew: ['id'], byRoom: ['room'] } }))).toMatchObject({
      ...invalid('"byRoom": it exists with other options'),
      hint: expect.stringMatching(/new name.*version/) as unknown,
    });
    for (const indexes of [{ find: ['id'] }, { byId: 'id' }, { byId: { fields: ['id'], uniqe: true } }, [['id']]]) {
      expect(await failure(() => db.define(name, { indexes: indexes as never }))).toBeInstanceOf(TypeError);
    }
    expect(await stored()).toEqual(before);
  });

  test('takes undefined for an option, and gives scans toArray', async (db, name) => {
    const none = (names: string): object => Object.fromEntries(names.split(' ').map((one) => [one, undefined]));
    const rows = await db.define(name, none('keyEncoding valueEncoding adopt schema key indexes signal onProgress'));
    const index = await rows.index('n', { fields: ['n'], ...none('unique ignoreCase each sparse signal onProgress') });
    const plain = db.collection<string, object>(`${name}plain`, ENCODINGS);
    const range = none('prefix gt gte lt lte reverse limit');
    for (const place of [rows, plain] as (typeof plain)[]) {
      await place.put('a', { n: 1 }, none('durability ttlMs expiresAt keepExpiry ifAbsent'));
      await place.modify('a', () => ({ n: 2 }), none('durability ttlMs expiresAt retries timeoutMs'));
      await place.batch([{ type: 'put', key: 'b', value: { n: 3 }, ...none('ttlMs ifAbsent') }], none('durability'));
      const scanned = await place.transaction((txn) => txn.scan(range).toArray(), none('retries timeoutMs durability'));
      expect(scanned).toMatchObject([{ value: { n: 2 } }, { value: { n: 3 } }]);
      place.begin(none('readOnly timeoutMs')).rollback();
    }
    for (const source of [rows, plain, index] as (typeof plain)[]) {
      const options = { ...range, snapshot: undefined };
      expect(await source.scan(options).toArray()).toHaveLength(2);
      expect((await source.page(options)).rows).toHaveLength(2);
      expect((await source.find({ ...options, ...none('filter cursor maxRead signal') })).rows).toHaveLength(2);
      expect(await source.count(none('prefix gt lt filter'), none('signal'))).toBe(2);
    }
  });
});
