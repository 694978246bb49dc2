/**
 * The part of the conformance suite for `find`, `live` and filtered counts in key order. test/library/queries has the
 * tests for indexes.
 */

import { expect } from 'vitest';
import type { LiveList, Query } from '../../src/library/queries/types.js';
import type { Database, DatabaseRows } from '../../src/library/types/database.js';
import type { Shape } from './shapes.js';

type Test = (title: string, body: (shape: Shape) => Promise<void>) => void;
type Finding = Pick<Database<string, number>, 'find'>;

/** The keys lie in different regions. Each value is the position of its key. */
const LETTERS = 'achmpuz';
const INVALID = { code: 'NOKV_INVALID' };

const isEven = (value: number): boolean => value % 2 === 0;
const fill = (db: DatabaseRows<string, number>, keys: Iterable<string> = LETTERS): Promise<void> =>
  db.batch(Array.from(keys, (key, value) => ({ type: 'put', key, value })));
const keysIn = ({ rows }: { readonly rows: readonly { readonly key: string }[] }): string =>
  rows.map(({ key }) => key).join('');
const nextOf = async (list: LiveList<string, number>): Promise<string> => keysIn((await list.next()).value!);
const manyKeys = (count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${LETTERS[i % 7]}${10_000 + i}`).sort();

async function pagesOf(rows: Finding, options: object): Promise<string> {
  const pages: string[] = [];
  let cursor: string | undefined;
  do {
    const page = await rows.find({ cursor, ...options });
    pages.push(keysIn(page));
    cursor = page.cursor;
  } while (cursor !== undefined);
  return pages.join('|');
}

export function testFind(test: Test): void {
  test('fills every page but the last, in both directions', async ({ db }) => {
    expect(await db.find()).toEqual({ rows: [], cursor: undefined, examined: 0 });
    await fill(db);
    await fill(db.collection('jobs'), 'xy');
    expect(await pagesOf(db, { filter: isEven, limit: 3 })).toBe('ahp|z');
    expect(await pagesOf(db, { filter: isEven, limit: 2, reverse: true })).toBe('zp|ha');
    expect(await pagesOf(db, { filter: isEven, limit: 3, lt: 'z' })).toBe('ahp|');
    const byKey: Query<string, number> = { filter: (_, key) => key === 'y' };
    expect(await pagesOf(db.collection('jobs'), byKey)).toBe('y');
  });

  test('equals page without a filter, and shares its cursors', async ({ db }) => {
    await fill(db);
    for (const options of [{ limit: 3 }, { limit: 7 }, { limit: 2, keysOnly: true, reverse: true }]) {
      expect(await db.find(options)).toEqual({
        ...(await db.page(options)),
        examined: options.limit,
      });
    }
    const { cursor } = await db.page({ limit: 3 });
    expect(keysIn(await db.find({ filter: isEven, cursor }))).toBe('pz');
    await expect(db.find({ cursor, reverse: true })).rejects.toMatchObject(INVALID);
  });

  test('returns rows of the same shape as page, scan and live', async ({ db }) => {
    await db.put('a', 1, { ttlMs: 60_000 });
    const list = db.live();
    const results = [await db.find(), await db.page(), (await list.next()).value!, { rows: await db.scan().take(2) }];
    await list.return();
    expect(results.map(({ rows }) => JSON.stringify(rows))).toEqual(Array(4).fill('[{"key":"a","value":1}]'));
    expect(results[0]!.rows[0]).not.toHaveProperty('expiresAt');
  });

  test('stops at its last match, whose key the cursor names', async ({ db }) => {
    await fill(db);
    const { cursor } = await db.page({ limit: 3 });
    expect(await db.find({ filter: isEven, limit: 2 })).toMatchObject({ cursor, examined: 3 });
  });

  test('examines at most maxRead rows, and continues behind them', async ({ db }) => {
    await fill(db);
    const { cursor } = await db.page({ limit: 2 });
    expect(await db.find({ filter: () => false, maxRead: 2 })).toEqual({
      rows: [],
      cursor,
      examined: 2,
    });
    expect(await pagesOf(db, { filter: isEven, maxRead: 3 })).toBe('ah|p|z');
    expect(await pagesOf(db, { filter: isEven, maxRead: 7 })).toBe('ahpz');
  });

  test('reads all chunks from one snapshot', async ({ db }) => {
    const keys = manyKeys(1200);
    await fill(db, keys);
    let deleting: Promise<void> | undefined;
    const filter = (value: number): boolean => {
      deleting ??= db.del(keys.at(-1)!);
      return value === 1199;
    };
    expect(await db.find({ filter, limit: 1 })).toMatchObject({
      rows: [{ value: 1199 }],
      examined: 1200,
    });
    await deleting;
    expect(await db.count({ filter: isEven, gte: keys[2]! })).toBe(599);
  });

  test('reads a snapshot, a view and the writes of a transaction', async ({ db }) => {
    await fill(db);
    using snapshot = await db.snapshot();
    await db.del('a');
    expect(await pagesOf(db, { filter: isEven, limit: 2, snapshot })).toBe('ah|pz');
    expect(await db.count({ filter: isEven, snapshot })).toBe(4);
    expect(await db.view((txn) => pagesOf(txn as Finding, { filter: isEven }))).toBe('hpz');
    using txn = db.begin();
    txn.put('b', 8);
    txn.del('p');
    expect(await pagesOf(txn as Finding, { filter: isEven, limit: 2 })).toBe('bh|z');
  });

  test('conflicts with a write of a row that the filter has rejected', async ({ db }) => {
    await fill(db);
    const commitBeside = async (key: string): Promise<void> => {
      const txn = db.begin({ isolation: 'serializable' });
      await txn.find({ filter: isEven, limit: 2 });
      txn.put('result', 1);
      await db.put(key, 1);
      await txn.commit();
    };
    await expect(commitBeside('c')).rejects.toMatchObject({ code: 'NOKV_CONFLICT' });
    await commitBeside('zz');
  });
}

export function testFilters(test: Test): void {
  test('takes the encodings and the column family of a call', async ({ bytes }) => {
    const options = { keyEncoding: 'utf8', valueEncoding: 'json', columnFamily: 'write' } as const;
    await bytes.put('a', 1, options);
    await bytes.put('p', 2, options);
    const query = { filter: (value: unknown) => value === 2, ...options };
    const list = bytes.live(query);
    expect([keysIn(await bytes.find(query)), await bytes.count(query)]).toEqual(['p', 1]);
    expect(keysIn((await list.next()).value!)).toBe('p');
    await bytes.clear({ columnFamily: 'write' });
    expect(keysIn((await list.next()).value!)).toBe('');
    await list.return();
  });

  test('filters bytes, which the caller owns', async ({ bytes }) => {
    await bytes.batch(Array.from(LETTERS, (key) => ({ type: 'put', key, value: key })));
    const filter = (value: Uint8Array): boolean => value[0]! > 0x70;
    const { rows } = await bytes.find({ filter, reuse: true } as object);
    expect(rows.map(({ value }) => Buffer.from(value).toString())).toEqual(['u', 'z']);
    expect([await bytes.count({ filter }), await bytes.count({ filter: undefined })]).toEqual([2, 7]);
  });

  test('refuses bad options, and a filter that returns a promise', async ({ db }) => {
    await fill(db);
    const bad: object[] = [
      { filter: () => Promise.reject(new Error('late')) },
      { filter: isEven, keysOnly: true },
      ...[{ filter: { status: 'open' } }, { filter: null }, { filter: isEven, filtre: isEven }],
      ...[0, 1.5, '9', null].map((maxRead) => ({ filter: isEven, maxRead })),
      { filter: isEven, limit: 0 },
      { filter: isEven, signal: 'stop' },
    ];
    for (const options of bad) {
      await expect(db.find(options)).rejects.toMatchObject(INVALID);
      await expect(db.count(options)).rejects.toMatchObject(INVALID);
      await expect((async () => db.live(options).next())()).rejects.toMatchObject(INVALID);
    }
    await expect(db.find(null as never)).rejects.toMatchObject(INVALID);
    for (const name of ['cursor', 'snapshot', 'maxRead']) {
      expect(() => db.live({ [name]: 1 })).toThrow(`unknown name "${name}"`);
    }
  });

  test('fails with the error of its filter, and with the reason of its signal', async ({ db }) => {
    await fill(db, manyKeys(1200));
    const reason = new Error('stop');
    const failing = (): never => {
      throw reason;
    };
    await expect(db.find({ filter: failing })).rejects.toBe(reason);
    await expect(db.count({ filter: failing })).rejects.toBe(reason);
    await expect(db.find({ signal: AbortSignal.abort(reason) })).rejects.toBe(reason);
    for (const isCount of [false, true]) {
      const controller = new AbortController();
      const { signal } = controller;
      const filter = (): boolean => {
        controller.abort(reason);
        return false;
      };
      const call = isCount ? db.count({ filter }, { signal }) : db.find({ filter, signal });
      await expect(call).rejects.toBe(reason);
    }
  });
}

export function testLive(test: Test): void {
  test('yields the first page, and then each state in which the rows differ', async ({ db }) => {
    await fill(db);
    const list = db.live({ filter: isEven, limit: 2 });
    const first = (await list.next()).value!;
    expect(first.rows).toEqual([
      { key: 'a', value: 0 },
      { key: 'h', value: 2 },
    ]);
    expect(keysIn(await db.find({ filter: isEven, cursor: first.cursor }))).toBe('pz');
    const after = async (write: () => Promise<unknown>): Promise<string> =>
      (await Promise.all([nextOf(list), write()]))[0];
    expect(await after(() => db.put('a', 0).then(() => db.put('c', 2)))).toBe('ac');
    expect(await after(() => db.add('a', 1))).toBe('ch');
    expect(await after(() => db.del('c'))).toBe('hp');
    expect(await after(() => db.deleteRange('h', 'q'))).toBe('z');
    expect(await after(() => db.put('zz', 0))).toBe('zzz');
    expect(await after(() => db.clear())).toBe('');
    await list.return();
    expect(await list.next()).toEqual({ done: true, value: undefined });
  });

  test('has all matching rows if it has no limit', async ({ db }) => {
    await fill(db, manyKeys(300));
    const list = db.live({ filter: isEven });
    expect((await list.next()).value).toMatchObject({ rows: { length: 150 }, cursor: undefined });
    await db.put('zz', 0);
    expect((await list.next()).value!.rows).toHaveLength(151);
    await list.return();
  });

  test('gives a slow consumer only the newest state', async ({ db, advance }) => {
    const list = db.collection('jobs').live({ reverse: true, limit: 2 });
    expect(await nextOf(list)).toBe('');
    for (const key of LETTERS) await db.collection('jobs').put(key, 1);
    await advance(1000);
    expect(await nextOf(list)).toBe('zu');
    const waiting = list.next();
    await advance(1000);
    await list.return();
    expect((await waiting).done).toBe(true);
  });

  test('drops a row when it expires, also after its expiry has changed', async ({ db, advance }) => {
    await fill(db, 'cp');
    await db.put('a', 0, { ttlMs: 25_000 });
    const list = db.live({ limit: 2 });
    expect([await nextOf(list), await nextOf(list)]).toEqual(['ac', 'cp']);
    const next = nextOf(list);
    await advance(100);
    await db.put('c', 0, { ttlMs: 2000 });
    expect(await next).toBe('p');
    await list.return();
  });

  test('lists an empty range, and throws the reason of its signal', async ({ db }) => {
    await fill(db);
    const controller = new AbortController();
    const list = db.live({ gt: 'p', lt: 'c', signal: controller.signal });
    expect(await nextOf(list)).toBe('');
    const waiting = list.next();
    controller.abort('stop');
    await expect(waiting).rejects.toBe('stop');
    expect((await list.next()).done).toBe(true);
    await expect(db.live({ signal: controller.signal }).next()).rejects.toBe('stop');
  });
}
