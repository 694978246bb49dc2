/** The part of the conformance suite for `page` and `endOf`. The keys lie in different regions. */

import { expect } from 'vitest';
import { endOf } from '../../src/base/prefix-end.js';
import { Prng } from '../../src/base/prng.js';
import type { Range } from '../../src/library/encoding/types.js';
import type { Page } from '../../src/library/queries/page-types.js';
import type { DatabaseRows, DatabaseScan } from '../../src/library/types/database.js';
import { repetitions } from '../support/depth.js';
import type { Shape } from './shapes.js';

type Test = (title: string, body: (shape: Shape) => Promise<void>) => void;
type Rows = DatabaseRows<string, number>;
type Order = Range<string> & { readonly reverse: boolean };

const LETTERS = 'achmpuz';
const TUPLES = { keyEncoding: 'ordered', valueEncoding: 'json' } as const;

const fill = (db: Rows, keys: Iterable<string> = LETTERS): Promise<void> =>
  db.batch(Array.from(keys, (key) => ({ type: 'put', key, value: 1 })));
const keysIn = <K>(rows: readonly { readonly key: K }[]): K[] => rows.map(({ key }) => key);
const keysOf = async <K>(scan: DatabaseScan<K, unknown>): Promise<K[]> => keysIn(await scan.take(Infinity));
/** An embedded database throws where a cluster rejects. */
const refuses = (call: () => unknown, reason: string): Promise<void> =>
  expect((async () => await call())()).rejects.toMatchObject({
    code: 'NOKV_INVALID',
    message: expect.stringContaining(reason) as string,
  });

async function pagesOf(rows: Pick<Rows, 'page'>, options: object): Promise<string> {
  const pages: string[] = [];
  let cursor: string | undefined;
  do {
    const page = await rows.page({ cursor, ...options });
    pages.push(keysIn(page.rows).join(''));
    cursor = page.cursor;
  } while (cursor !== undefined);
  return pages.join('|');
}

export function testPages(test: Test): void {
  test('ends without an empty page, in both directions', async ({ db }) => {
    expect(await db.page()).toEqual({ rows: [], cursor: undefined });
    await fill(db);
    await fill(db.collection('jobs'), 'xy');
    expect(await pagesOf(db, { limit: 3 })).toBe('ach|mpu|z');
    expect(await pagesOf(db, { limit: 7 })).toBe(LETTERS);
    expect(await pagesOf(db, { limit: 3, reverse: true, gt: 'a' })).toBe('zup|mhc');
    expect(await pagesOf(db.collection('jobs'), { limit: 1, keysOnly: true })).toBe('x|y');
    for (const cursor of [null, '']) expect((await db.page({ cursor })).rows).toHaveLength(7);
  });

  test('returns the same cursor on every shape', async ({ db }) => {
    const log = db.collection('log');
    await fill(log, ['a1', 'a2']);
    const page = await log.page({ limit: 1 });
    expect(page).toMatchObject({ rows: [{ key: 'a1', value: 1 }], cursor: 'AQAzGXGpYTHNpIRu' });
  });

  test('pages through bytes, from the empty key to the longest', async ({ bytes }) => {
    const keys = [[], [0], [0, 1], [255], Array<number>(65_535).fill(255)].map((key) => Uint8Array.from(key));
    await bytes.batch(keys.map((key) => ({ type: 'put', key, value: '1' })));
    for (const reverse of [false, true]) {
      let cursor: string | undefined;
      for (const key of reverse ? keys.toReversed() : keys) {
        const page = await bytes.page({ limit: 1, keysOnly: true, reverse, cursor });
        expect(page.rows.map((row) => [Buffer.compare(row.key, key), row.value.length])).toEqual([[0, 0]]);
        cursor = page.cursor;
      }
      expect(cursor).toBeUndefined();
    }
  });

  test('takes encodings, and neither decodes the extra row nor encodes a key again', async ({ db }) => {
    await fill(db, 'ach');
    await db.put('m', '{', { valueEncoding: 'utf8' });
    const keyEncoding = {
      encode: (key: string) => key,
      decode: (key: Uint8Array) => Buffer.from(key).toString().toUpperCase(),
    };
    const first = await db.page({ limit: 2, keyEncoding });
    const { rows, cursor } = await db.page({ limit: 1, keyEncoding, cursor: first.cursor });
    expect(keysIn([...first.rows, ...rows])).toEqual(['A', 'C', 'H']);
    await expect((async () => db.page({ cursor }))()).rejects.toMatchObject({
      code: 'NOKV_ENCODING',
    });
  });

  test('reads a snapshot, or a transaction with its own writes', async ({ db }) => {
    const jobs = db.collection('jobs');
    await fill(jobs);
    using snapshot = await db.snapshot();
    await db.update(async (txn) => {
      txn.in(jobs).put('b', 1);
      txn.in(jobs).clear({ gt: endOf('m') });
      expect(await pagesOf(txn.in(jobs), { limit: 2 })).toBe('ab|ch|m');
      expect(await pagesOf(txn.in(jobs), { limit: 2, reverse: true })).toBe('mh|cb|a');
    });
    expect(await pagesOf(jobs, { limit: 4, snapshot })).toBe('achm|puz');
  });
}

export function testCursors(test: Test): void {
  test('makes a transaction conflict if its last page gets a successor', async ({ bytes }) => {
    await bytes.put('a', '1');
    const txn = bytes.begin({ isolation: 'serializable' });
    expect((await txn.page({ lt: 'x', limit: 1 })).cursor).toBeUndefined();
    txn.put('z', '1');
    await bytes.put('p', '1');
    await expect(txn.commit()).rejects.toMatchObject({ code: 'NOKV_CONFLICT' });
  });

  test('refuses a foreign or malformed cursor, and invalid options', async ({ db }) => {
    const jobs = db.collection('jobs');
    await fill(jobs);
    const { cursor = '' } = await jobs.page({ limit: 1 });
    for (const other of [db, db.collection('jobz'), jobs.collection('jobs')]) {
      await refuses(() => other.page({ cursor }), 'another collection');
    }
    await refuses(() => jobs.page({ cursor, columnFamily: 'lock' }), 'another collection');
    await refuses(() => jobs.page({ cursor, reverse: true }), 'other direction');
    await refuses(() => jobs.page({ cursor: cursor.slice(0, -1) }), 'malformed');
    for (const limit of [0, 1.5, 10_001, Infinity, NaN, '5' as never]) {
      await refuses(() => jobs.page({ limit }), 'limit must be an integer from 1 to 10000');
    }
    await refuses(() => jobs.page({ offset: 1 } as never), 'unknown name "offset"');
    await refuses(() => jobs.page(null as never), 'must be an object');
  });

  test('keeps every cursor within the range', async ({ db }) => {
    await fill(db);
    const ranges = [{ gt: 'h', lt: 'p' }, { gte: 'm', lte: 'm' }, { prefix: 'm' }, { gt: endOf('h'), lt: endOf('m') }];
    for (const reverse of [false, true]) {
      const { cursor: before } = await db.page({ limit: 1, reverse });
      const { cursor: after } = await db.page({ limit: 6, reverse });
      for (const range of ranges) {
        expect(keysIn((await db.page({ ...range, reverse, cursor: before })).rows)).toEqual(['m']);
        expect(await db.page({ ...range, reverse, cursor: after })).toEqual({
          rows: [],
          cursor: undefined,
        });
      }
    }
  });

  test('continues like a model, with writes between the pages', async ({ db }) => {
    const prng = new Prng(74);
    for (const rows of [db, db.collection('jobs')]) {
      const model = new Set(Array.from({ length: 40 }, () => randomKey(prng)));
      await fill(rows, model);
      for (let round = 0; round < repetitions(6, 16); round++) await compareWithModel(rows, model, prng);
    }
  });
}

const randomKey = (prng: Prng): string =>
  Array.from({ length: 1 + prng.below(2) }, () => LETTERS[prng.below(LETTERS.length)]).join('');

/** Returns a random range and direction, and a function that lists the keys of a model which a scan of them returns. */
function randomOrder(prng: Prng): [Order, (model: Set<string>) => string[]] {
  const order: Order & Record<string, unknown> = { reverse: prng.chance(1, 2) };
  const tests: ((key: string) => boolean)[] = [];
  for (const name of ['gt', 'gte', 'lt', 'lte'] as const) {
    if (!prng.chance(1, 4)) continue;
    const [bound, isEnd] = [randomKey(prng), prng.chance(1, 2)];
    Object.assign(order, { [name]: isEnd ? endOf(bound) : bound });
    const edge = isEnd ? `${bound}~` : bound;
    tests.push((key) => (key === edge ? name.endsWith('e') : key > edge === name.startsWith('g')));
  }
  const list = (model: Set<string>): string[] => {
    const keys = [...model].filter((key) => tests.every((holds) => holds(key))).sort();
    return order.reverse ? keys.reverse() : keys;
  };
  return [order, list];
}

async function compareWithModel(rows: Rows, model: Set<string>, prng: Prng): Promise<void> {
  const [order, list] = randomOrder(prng);
  const scanned = await keysOf(rows.scan(order));
  expect(scanned).toEqual(list(model));
  expect((await pagesOf(rows, { ...order, limit: 5 })).replaceAll('|', '')).toBe(scanned.join(''));
  let [cursor, last]: (string | undefined)[] = [];
  const isAhead = (key: string): boolean => last === undefined || (order.reverse ? key < last : key > last);
  do {
    const limit = 1 + prng.below(8);
    const rest = list(model).filter(isAhead);
    const page: Page<string, number> = await rows.page({ ...order, limit, cursor });
    expect([keysIn(page.rows), page.cursor !== undefined]).toEqual([rest.slice(0, limit), rest.length > limit]);
    [cursor, last] = [page.cursor, page.rows.at(-1)?.key];
    const [gone, added] = [prng.chance(1, 2) ? (last ?? 'a') : randomKey(prng), randomKey(prng)];
    await rows.batch([
      { type: 'del', key: gone },
      { type: 'put', key: added, value: 1 },
    ]);
    model.delete(gone);
    model.add(added);
  } while (cursor !== undefined);
}

export function testPrefixEnds(test: Test): void {
  test('bounds tuples by whole elements, in every call that takes a range', async ({ db }) => {
    const sales = db.collection<[string, number], number>('sales', TUPLES);
    const [early, late] = [{ lte: endOf(['31']) }, { gt: endOf(['31']) }];
    const watch = sales.watch(late);
    for (const day of ['30', '31', '31x']) await sales.put([day, Infinity], 1);
    expect((await watch.next()).value).toMatchObject({ key: ['31x', Infinity] });
    await watch.return();
    expect((await keysOf(sales.scan(early))).map(([day]) => day)).toEqual(['30', '31']);
    expect([await sales.count({ lt: early.lte }), await sales.count({ gte: late.gt })]).toEqual([2, 1]);
    expect((await sales.estimate({ gt: endOf(['32']) })).rows).toBe(0);
    expect(await sales.view((txn) => keysOf(txn.scan(late)))).toEqual([['31x', Infinity]]);
    await sales.clear(early);
    expect(await keysOf(sales.scan())).toEqual([['31x', Infinity]]);
  });

  test('bounds bytes, also if no key follows the prefix', async ({ bytes }) => {
    const keys = [[0], [0, 255], [1], [1, 255, 255], [2], [255], [255, 1]];
    await bytes.batch(keys.map((key) => ({ type: 'put', key: Uint8Array.from(key), value: '' })));
    const prefixes: [number[], number][] = [
      [[0], 2],
      [[1, 255], 4],
      [[255], 7],
      [[], 7],
    ];
    for (const [prefix, before] of prefixes) {
      const end = endOf(Uint8Array.from(prefix));
      expect(await bytes.count({ lt: end })).toBe(before);
      expect(await keysOf(bytes.scan({ lte: end, reverse: true }))).toHaveLength(before);
      expect(await keysOf(bytes.scan({ gte: end }))).toHaveLength(keys.length - before);
      expect((await bytes.page({ gt: end, reverse: true })).rows).toHaveLength(keys.length - before);
    }
    await refuses(() => bytes.clear({ gt: endOf('') }), 'no key can lie in this range');
  });

  test('does not reach into collections with the empty prefix', async ({ db }) => {
    const [jobs, later] = [db.collection('jobs'), db.collection('later')];
    for (const rows of [db, jobs, later]) await fill(rows);
    for (const rows of [db, jobs]) {
      expect([await rows.count({ lt: endOf('') }), await rows.count({ gt: endOf('') })]).toEqual([7, 0]);
      await rows.clear({ lt: endOf('') });
    }
    expect(await db.collections()).toEqual(['later']);
  });

  test('is refused as a key, and with an encoding without prefixes', async ({ db, bytes }) => {
    const [end, reason] = [endOf('a'), 'the result of endOf is no key'];
    for (const rows of [db, bytes as unknown as Rows]) {
      await refuses(() => rows.get(end), reason);
      await refuses(() => rows.del(end), reason);
      await refuses(() => rows.deleteRange('a', end), reason);
      await refuses(() => rows.count({ prefix: end }), reason);
      using scan = rows.scan();
      await refuses(() => scan.seek(end), reason);
    }
    await refuses(() => db.put(end, 1, { keyEncoding: 'msgpack' }), `key endOf('a') as msgpack: ${reason}`);
    await refuses(() => db.count({ lt: ['a', end], keyEncoding: 'ordered' }), reason);
    await refuses(() => db.put([end], 1, { keyEncoding: 'json' }), reason);
    await refuses(() => `log:${end}`, reason);
    await refuses(() => endOf(undefined), 'the prefix is undefined');
    await refuses(() => db.count({ lt: end, keyEncoding: 'json' }), 'no common prefixes');
    await refuses(() => bytes.count({ lt: endOf(['a']) as never }), 'neither a string');
  });
}
