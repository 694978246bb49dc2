/**
 * The part of the conformance suite for `where` and `orderBy`. test/library/queries/random-where.long.test.ts compares
 * them with a model.
 */

import { runInNewContext } from 'node:vm';
import { expect } from 'vitest';
import { isNull, range } from '../../src/library/queries/conditions.js';
import type { DefinedCollection } from '../../src/library/types/database.js';
import type { Shape } from './shapes.js';

type Test = (title: string, body: (shape: Shape) => Promise<void>) => void;

interface Booking {
  readonly tenant: string;
  readonly id: number;
  readonly room: string;
  readonly start: Date;
  readonly guest?: { readonly name: string };
}
type Bookings = DefinedCollection<[string, number], Booking>;

const day = (n: number): Date => new Date(Date.UTC(2027, 0, n));
const idsIn = ({ rows }: { readonly rows: readonly { readonly value: Booking }[] }): string =>
  rows.map(({ value }) => `${value.tenant}${value.id}`).join(' ');
const refusalOf = (option: string): object => ({ code: 'NOKV_INVALID', details: { option } });
const define = async ({ db }: Shape, options: object): Promise<Bookings> =>
  (await db.define('bookings', options)) as unknown as Bookings;

/** The tenants a, ab and b have the ids 0 to 5, which start ever earlier. The even ones have a guest and the room x. */
async function bookingsOf(shape: Shape, options: object = {}): Promise<Bookings> {
  const indexes = { byRoom: ['tenant', 'room', 'start'] };
  const bookings = await define(shape, { key: ['tenant', 'id'], indexes, ...options });
  const rows = ['a', 'ab', 'b'].flatMap((tenant) =>
    Array.from({ length: 6 }, (_, id) => {
      const rest = id % 2 === 0 ? { room: 'x', guest: { name: `g${id}` } } : { room: 'y' };
      return { tenant, id, start: day(10 - id), ...rest };
    }),
  );
  await bookings.batch(rows.map((value) => ({ type: 'put', key: [value.tenant, value.id], value })));
  return bookings;
}

export function testWhere(test: Test): void {
  test('a range without a defined bound matches no row that lacks the field', async (shape) => {
    const where = { tenant: 'a', 'guest.name': range({ gte: undefined }) };
    const plain = await bookingsOf(shape);
    expect(idsIn(await plain.find({ where }))).toBe('a0 a2 a4');
    for (const sparse of [false, true]) {
      const indexes = { [sparse ? 'bySparse' : 'byGuest']: { fields: ['tenant', 'guest.name'], sparse } };
      const indexed = await define(shape, { indexes });
      expect(idsIn(await indexed.find({ where, orderBy: 'guest.name' }))).toBe('a0 a2 a4');
      expect(await indexed.count({ where })).toBe(3);
    }
  });

  test('maxRead gives no cursor that names a row of another tenant', async (shape) => {
    const query = { where: { tenant: 'b', room: 'x', start: range({ gte: day(1) }) }, maxRead: 1 };
    const byRoom = ['room', 'start'];
    const bookings = await bookingsOf(shape, { indexes: { byRoom } });
    await expect(bookings.find(query)).rejects.toMatchObject({
      ...refusalOf('maxRead'),
      message: expect.stringContaining("Declare byTenantRoomStart: ['tenant', 'room', 'start']") as string,
    });
    expect(idsIn(await bookings.find({ ...query, maxRead: undefined }))).toBe('b4 b2 b0');
    const declared = await define(shape, { indexes: { byRoom, byTenantRoomStart: ['tenant', 'room', 'start'] } });
    expect(idsIn(await declared.find(query))).toBe('b4');
  });

  for (const valueEncoding of [undefined, 'msgpack', 'json']) {
    test(`reads the key or the index that fits best, in ${valueEncoding ?? 'default'} rows`, async (shape) => {
      const bookings = await bookingsOf(shape, { valueEncoding });
      const found = async (query: Parameters<Bookings['find']>[0]): Promise<[string, number]> => {
        const page = await bookings.find(query);
        return [idsIn(page), page.examined];
      };
      const where = { tenant: 'a', room: 'x', start: range({ gte: day(8) }) };
      expect(await found({ where, orderBy: 'start' })).toEqual(['a2 a0', 2]);
      expect(await found({ where, orderBy: ['room', 'start', 'id'], reverse: true })).toEqual(['a0 a2', 2]);
      expect(await found({ where, orderBy: 'id' })).toEqual(['a0 a2', 6]);
      expect(await found({ where: { tenant: 'a', id: range({ gt: 3 }) } })).toEqual(['a4 a5', 2]);
      expect(await found({ where: { tenant: 'a', guest: isNull } as object })).toEqual(['a1 a3 a5', 6]);
      expect(await found({ where: { 'guest.name': 'g2', start: day(8) } })).toEqual(['a2 ab2 b2', 18]);
      expect(await bookings.count({ where, orderBy: 'guest.name' })).toBe(2);
    });
  }

  test('names the index that an order needs', async (shape) => {
    const query = { where: { tenant: 'b' }, orderBy: 'guest.name' } as const;
    await expect((await bookingsOf(shape)).find(query)).rejects.toMatchObject({
      ...refusalOf('orderBy'),
      message: expect.stringContaining("Declare byTenantGuestName: ['tenant', 'guest.name']") as string,
    });
    const indexes = { byTenantGuestName: ['tenant', 'guest.name'] };
    const bookings = await define(shape, { key: ['tenant', 'id'], indexes });
    expect(idsIn(await bookings.find(query))).toBe('b1 b3 b5 b0 b2 b4');
  });

  test('points to reverse if orderBy spells a direction', async (shape) => {
    const bookings = await bookingsOf(shape);
    for (const orderBy of ['-start', '+start', ['start', 'desc'], ['start', 'ASC'], 'start desc', 'start:desc']) {
      await expect(bookings.find({ orderBy: orderBy as never })).rejects.toMatchObject({
        ...refusalOf('orderBy'),
        message: expect.stringMatching(/takes no direction.*reverse: true/) as string,
      });
    }
    await expect(bookings.find({ orderBy: 'desc' as never })).rejects.toThrow("Declare byDesc: ['desc']");
  });

  test('shows a filter only the rows that meet where', async (shape) => {
    const bookings = await bookingsOf(shape);
    const seen: number[] = [];
    const filter = ({ id }: Booking): boolean => seen.push(id) > 1;
    expect(idsIn(await bookings.find({ where: { id: range({ lt: 2 }), room: 'y' }, filter }))).toBe('ab1 b1');
    expect(seen).toEqual([1, 1, 1]);
  });

  test('sees the writes of its transaction, and the state of a snapshot', async (shape) => {
    const bookings = await bookingsOf(shape);
    const snapshot = await bookings.snapshot();
    const queries = [{ where: { tenant: 'a', room: 'x' } }, { where: { tenant: 'a', id: range({ lt: 3 }) } }];
    await bookings.transaction(async (txn) => {
      txn.del(['a', 0]);
      for (const query of queries) {
        expect([await txn.count(query), (await txn.find(query)).rows.length]).toEqual([2, 2]);
      }
      expect(await txn.count()).toBe(17);
      expect(await txn.count({ prefix: ['a'], filter: ({ room }) => room === 'y' })).toBe(3);
    });
    for (const query of queries) {
      expect(await bookings.count({ ...query, snapshot })).toBe(3);
      expect((await bookings.find({ ...query, snapshot })).rows).toHaveLength(3);
    }
    snapshot.close();
  });

  test('makes a transaction conflict with a new match', async (shape) => {
    const bookings = await bookingsOf(shape);
    for (const [id, where] of [{ tenant: 'a', room: 'z' }, { room: 'z' }].entries()) {
      const row = { tenant: 'a', id: 10 + id, room: 'z', start: day(1) };
      const txn = bookings.begin();
      await txn.count({ where });
      await bookings.put(['a', row.id], row);
      txn.del(['b', id]);
      await expect(txn.commit()).rejects.toMatchObject({ code: 'NOKV_CONFLICT' });
    }
  });

  test('keeps a live list, whatever happens to the values of its query', async (shape) => {
    const bookings = await bookingsOf(shape);
    const from = day(9);
    const lists = [
      bookings.live({ where: { tenant: 'a', room: 'x', start: range({ gte: from }) }, orderBy: 'start' }),
      bookings.live({ where: { tenant: 'a', room: 'x', start: range({ gte: from }) }, orderBy: 'id' }),
    ];
    from.setTime(0);
    const states = (): Promise<string[]> => Promise.all(lists.map(async (list) => idsIn((await list.next()).value!)));
    expect(await states()).toEqual(['a0', 'a0']);
    await bookings.modify(['a', 1], (booking) => ({ ...booking, room: 'x' }));
    expect(await states()).toEqual(['a1 a0', 'a0 a1']);
    for (const list of lists) await list.return();
  });
}

export function testWhereRefusals(test: Test): void {
  /** Expects all calls to refuse a query. */
  async function expectRefused(bookings: Bookings, query: object, error: object): Promise<void> {
    await expect(bookings.find(query)).rejects.toMatchObject(error);
    await expect(bookings.count(query)).rejects.toMatchObject(error);
    expect(() => bookings.live(query)).toThrow(expect.objectContaining(error) as Error);
    await bookings.view(async (txn) => {
      await expect(txn.find(query)).rejects.toMatchObject(error);
      await expect(txn.count(query)).rejects.toMatchObject(error);
    });
  }
  const REFUSED = { code: 'NOKV_INVALID', details: expect.objectContaining({ option: 'where' }) as object };

  test('refuses every value that is no equality, and every copy of a condition', async (shape) => {
    const bookings = await bookingsOf(shape);
    const conditions = [range({ gte: '' }), isNull];
    const copies = conditions.flatMap((one): unknown[] => [JSON.parse(JSON.stringify(one)), structuredClone(one)]);
    const values = [null, undefined, {}, { gte: '' }, ['a'], [], NaN, new Date(NaN), '\ud800', () => 'a', /a/];
    for (const value of [...values, ...copies]) {
      for (const field of ['tenant', 'other']) await expectRefused(bookings, { where: { [field]: value } }, REFUSED);
    }
    for (const tenant of conditions) {
      await expectRefused(bookings, JSON.parse(JSON.stringify({ where: { tenant } })) as object, REFUSED);
    }
  });

  /** Expects all calls to refuse a query once they have read the rows. */
  async function expectMismatch(bookings: Bookings, where: object, field: string, words: string): Promise<void> {
    const message = expect.stringContaining(words) as string;
    const error = { code: 'NOKV_INVALID', details: { option: 'where', field }, message };
    await expect(bookings.find({ where })).rejects.toMatchObject(error);
    await expect(bookings.count({ where })).rejects.toMatchObject(error);
    await expect(bookings.live({ where }).next()).rejects.toMatchObject(error);
    await bookings.view(async (txn) => {
      await expect(txn.find({ where })).rejects.toMatchObject(error);
      await expect(txn.count({ where })).rejects.toMatchObject(error);
    });
  }

  test('refuses a range whose field holds only other types, whatever the query reads', async (shape) => {
    const bookings = await bookingsOf(shape);
    const start = range({ gte: '1970-01-01' });
    const words = 'is a string, but that field holds only other types, such as a';
    await expectMismatch(bookings, { tenant: 'a', room: 'x', start }, 'start', `${words} date`);
    await expectMismatch(bookings, { start }, 'start', `${words} date`);
    await expectMismatch(bookings, { tenant: 'a', id: range({ gt: '0' }) }, 'id', `${words} number`);
    await expectMismatch(bookings, { 'guest.name': range({ gt: 0 }) }, 'guest.name', 'such as a string');
    const bounded = { where: { tenant: 'a', room: 'x', start } as object, maxRead: 1 };
    await expect(bookings.find(bounded)).rejects.toMatchObject({ details: { field: 'start' } });
    expect(await bookings.count({ where: { tenant: 'a', room: 'x', start: range({ lt: day(1) }) } })).toBe(0);
  });

  test('judges the type of a range only by the rows that meet the other conditions', async (shape) => {
    const start = range({ lt: '1970' });
    await (await bookingsOf(shape)).insert({ tenant: 'c', id: 0, room: 'x', start: '2027' as never });
    for (const indexes of [{}, { byStart: ['room', 'start'] }]) {
      const bookings = await define(shape, { indexes });
      await expectMismatch(bookings, { tenant: 'a', room: 'x', start }, 'start', 'such as a date');
      for (const tenant of ['c', 'd']) {
        expect(await bookings.count({ where: { tenant, room: 'x', start } as object })).toBe(0);
      }
    }
  });

  test('keeps an empty range from conflicting with the rows beside it', async (shape) => {
    const bookings = await bookingsOf(shape);
    const txn = bookings.begin();
    expect(await txn.count({ where: { tenant: 'a', room: 'x', start: range({ gt: day(20) }) } })).toBe(0);
    await bookings.del(['a', 4]);
    txn.del(['b', 0]);
    await txn.commit();
  });

  test('refuses an equality whose field holds only arrays', async (shape) => {
    const bookings = await bookingsOf(shape);
    await bookings.modify(['a', 0], (row) => ({ ...row, tags: ['x'] }));
    await bookings.modify(['b', 0], (row) => ({ ...row, tags: 'y' }));
    await expectMismatch(bookings, { tenant: 'a', tags: 'x' }, 'tags', 'the option each');
    for (const rest of [{}, { tenant: 'b' }, { tenant: 'ab' }]) {
      expect(await bookings.count({ where: { ...rest, tags: 'x' } as object })).toBe(0);
    }
  });

  test('advises neither to drop a condition nor to declare a name that is taken', async (shape) => {
    const bookings = await bookingsOf(shape);
    await expect(bookings.find({ where: { tenant: undefined } as object })).rejects.toMatchObject({
      hint: expect.stringMatching(/^Pass the value that the field must equal/) as string,
    });
    await expect(bookings.find({ orderBy: 'room' })).rejects.toThrow("Declare byRoom2: ['room']");
  });

  test('refuses a where that is no plain object', async (shape) => {
    const bookings = await bookingsOf(shape);
    const others = [new Map([['tenant', 'a']]), new URLSearchParams('tenant=a'), Object.create({ tenant: 'a' })];
    for (const where of [undefined, null, 'a', [], isNull, range({ lt: 1 }), ...(others as object[]), { '': 1 }]) {
      await expectRefused(bookings, { where }, REFUSED);
    }
    const plain = [Object.assign(Object.create(null), { tenant: 'a' }), runInNewContext('({ tenant: "a" })')];
    for (const where of plain as object[]) expect(await bookings.count({ where })).toBe(6);
  });

  test('refuses a path with an empty part', async (shape) => {
    const bookings = await bookingsOf(shape);
    for (const path of ['', '.', '.room', 'room.', 'room..name']) {
      await expect(bookings.find({ where: { [path]: 1 } })).rejects.toThrow('has no valid path');
      await expect(bookings.find({ orderBy: path as 'room' })).rejects.toThrow('orderBy must be a field');
    }
  });

  test('takes inherited names for ordinary fields, which no row has', async (shape) => {
    const bookings = await bookingsOf(shape);
    for (const json of ['{"__proto__":"a"}', '{"constructor.name":"Object"}', '{"room.length":1}']) {
      expect(await bookings.count({ where: JSON.parse(json) as object })).toBe(0);
    }
    await expectRefused(bookings, { where: JSON.parse('{"__proto__":{"tenant":"a"}}') as object }, REFUSED);
  });

  test('refuses bad ranges and orders, and bounds of keys', async (shape) => {
    const bookings = await bookingsOf(shape);
    const bad = [
      {},
      null,
      { gte: null },
      { gt: 1, gte: 1 },
      { gt: 1, lt: 'a' },
      { from: 1 },
      { lt: {} },
      { lt: isNull },
    ];
    for (const bounds of bad) {
      await expectRefused(bookings, { where: { id: range<number>(bounds as object) } }, REFUSED);
    }
    await expectRefused(bookings, { where: { id: range({ gt: undefined }), room: range({ gt: '' }) } }, REFUSED);
    expect(await bookings.count({ where: { tenant: 'a', id: range({ gt: undefined }) } })).toBe(6);
    const others = [
      { orderBy: null },
      { orderBy: { id: 'desc' } },
      { prefix: ['b'] },
      { keysOnly: true },
      { filter: 1 },
    ];
    for (const other of others) {
      await expectRefused(bookings, { where: { id: 1 }, ...other }, { code: 'NOKV_INVALID' });
    }
  });

  test('refuses the values that json rows cannot hold in order', async (shape) => {
    const bookings = await bookingsOf(shape, { valueEncoding: 'json' });
    for (const start of [1n, new Uint8Array(1), range({ lt: new Date(8.64e15) })]) {
      await expectRefused(bookings, { where: { start } }, REFUSED);
    }
  });

  test('is refused by the calls that would ignore it', async (shape) => {
    const bookings = await bookingsOf(shape);
    const query = { where: { tenant: 'a' } } as object;
    const plain = shape.db.collection('plain');
    const calls = [
      () => bookings.page(query),
      () => bookings.scan(query).next(),
      () => bookings.clear(query),
      () => bookings.watch(query).next(),
      () => plain.find(query),
      () => plain.count(query),
      () => plain.live(query),
    ];
    for (const call of calls) await expect((async () => call())()).rejects.toMatchObject({ code: 'NOKV_INVALID' });
  });

  test('keeps the cursor of another tenant within where', async (shape) => {
    const bookings = await bookingsOf(shape);
    for (const rest of [{}, { room: 'x' }, { id: range({ gte: 0 }) }, { room: 'x', start: range({ lte: day(10) }) }]) {
      for (const reverse of [false, true]) {
        const find = (tenant: string, options: object) =>
          bookings.find({ where: { tenant, ...rest }, reverse, ...options });
        const [first, last] = reverse ? ['b', 'a'] : ['a', 'b'];
        const cursorOf = async (tenant: string) => ({ cursor: (await find(tenant, { limit: 1 })).cursor });
        expect(await find('ab', await cursorOf(first))).toEqual(await find('ab', {}));
        expect(await find('ab', await cursorOf(last))).toEqual({ rows: [], cursor: undefined, examined: 0 });
      }
    }
  });
}
