/**
 * The conformance suite of the `Database` interface. Every test runs on an embedded database and on two simulated
 * clusters.
 */

import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { Prng } from '../../src/base/prng.js';
import type { DatabaseRows, DatabaseScan, DatabaseTransaction } from '../../src/library/types/database.js';
import { testAtomicOperations, testLargeReadSet } from './atomic-operations.js';
import { describeAwaitedStore } from './awaited-store.js';
import { testFilters, testFind, testLive } from './lists.js';
import { testModify } from './modify.js';
import { testCursors, testPages, testPrefixEnds } from './paging.js';
import { type Shape, SHAPES } from './shapes.js';
import { testViews } from './views.js';
import { testWhere, testWhereRefusals } from './where.js';

type Test = (title: string, body: (shape: Shape) => Promise<void>) => void;
type Rows = DatabaseRows<string, number>;

const LETTERS = 'achmpuz';
const TEXTS = { keyEncoding: 'utf8', valueEncoding: 'json' } as const;
const TUPLES = { keyEncoding: 'ordered', valueEncoding: 'msgpack' } as const;
const conflict = (reason: string) => ({ code: 'NOKV_CONFLICT', details: { reason } });

const fill = (db: Rows, keys: Iterable<string> = LETTERS): Promise<void> =>
  db.batch(Array.from(keys, (key) => ({ type: 'put', key, value: 1 })));

async function keysOf(scan: DatabaseScan<string, unknown>): Promise<string> {
  let keys = '';
  for await (const { key } of scan) keys += key;
  return keys;
}

describe.each(SHAPES)('%s', (name, start) => {
  let shape: Shape;
  beforeAll(async () => {
    shape = await start();
  });
  beforeEach(async () => {
    await shape.settled(shape.bytes.clear({ keyEncoding: 'stored' }));
    await shape.settled(shape.db.clear({ keyEncoding: 'stored' }));
  });
  const test: Test = (title, body) => it(title, () => shape.settled(body(shape)));

  describeAwaitedStore(name, () => Promise.resolve({ ...shape, store: shape.bytes }));
  describe('encodings and collections', () => testEncodings(test));
  describe('views', () => testViews(test));
  describe('seek', () => testSeek(test));
  describe('page', () => testPages(test));
  describe('cursors of page', () => testCursors(test));
  describe('find', () => testFind(test));
  describe('filters', () => testFilters(test));
  describe('live', () => testLive(test));
  describe('where and orderBy', () => testWhere(test));
  describe('request data in where', () => testWhereRefusals(test));
  describe('modify', () => testModify(test));
  describe('endOf', () => testPrefixEnds(test));
  describe('range deletes', () => testRangeDeletes(test));
  describe('range deletes in transactions', () => testBufferedRangeDeletes(test));
  describe('atomic operations and versions', () => testAtomicOperations(test));
  describe('writes that are not awaited', () => testWriteOrder(test));
  describe('snapshots', () => testSnapshots(test));
  describe('locks', () => testLocks(test));
  describe('other calls', () => testOtherCalls(test));
  describe('options', () => testOptions(test));
  // This test comes last, because the old versions of its long keys would slow down every later test.
  describe('large read sets', () => testLargeReadSet(test));
});

function testEncodings(test: Test): void {
  test('takes the encodings of a single call', async ({ bytes }) => {
    await bytes.put('a', { n: 1 }, TEXTS);
    await bytes.put('a', 2, { ...TEXTS, ifValue: { n: 1 } });
    await bytes.batch([{ type: 'put', key: 'h', value: [3] }], TEXTS);
    await bytes.batch([{ type: 'put', key: 'p', value: 4, valueEncoding: 'json' }]);
    expect(await bytes.get('h', { valueEncoding: 'utf8' })).toBe('[3]');
    expect(await bytes.getAsync('a', TEXTS)).toBe(2);
    expect(await bytes.getManyAsync(['p', 'q'], TEXTS)).toEqual([4, undefined]);
    expect(await bytes.scan({ gt: 'h', ...TEXTS }).take(9)).toMatchObject([{ key: 'p', value: 4 }]);
    for (const n of [1, 2, 10, 20]) await bytes.put(['n', n], n, TUPLES);
    await bytes.del(['n', 1], { ...TUPLES, ifValue: 1 });
    await bytes.deleteRange(['n', 2], ['n', 10], TUPLES);
    expect([await bytes.has(['n', 2], TUPLES), await bytes.has(['n', 10], TUPLES)]).toEqual([false, true]);
    expect(await bytes.count({ prefix: ['n'], ...TUPLES })).toBe(2);
    expect(await bytes.estimate({ prefix: ['other'], ...TUPLES })).toMatchObject({ rows: 0 });
    await bytes.clear({ prefix: ['n'], ...TUPLES });
    expect(await bytes.count()).toBe(3);
  });

  test('overrides the encodings of a database and of a transaction', async ({ db, bytes }) => {
    await db.put('a', 'raw', { valueEncoding: 'utf8' });
    expect(await db.getMany(['a'], { valueEncoding: 'utf8' })).toEqual(['raw']);
    await expect((async () => db.get('a'))()).rejects.toMatchObject({ code: 'NOKV_ENCODING' });
    for (const rows of [bytes, db.collection('jobs')] as unknown as DatabaseRows[]) {
      await rows.transaction(async (txn) => {
        for (const n of [1, 2, 3, 4, 5]) txn.put(['n', n], new Date(n), TUPLES);
        txn.del(['n', 1], TUPLES);
        txn.deleteRange(['n', 2], ['n', 3], TUPLES);
        txn.clear({ gt: ['n', 4], lt: ['n', 9], ...TUPLES });
        expect(await txn.has(['n', 5], TUPLES)).toBe(false);
        expect(await txn.get(['n', 3], TUPLES)).toEqual(new Date(3));
        expect(await txn.scan({ prefix: ['n'], ...TUPLES }).take(9)).toHaveLength(2);
      });
      expect(await rows.count({ prefix: ['n'], ...TUPLES })).toBe(2);
    }
  });

  test('has collections without encodings of its own', async ({ bytes }) => {
    const jobs = bytes.collection<string, number>('jobs', TEXTS);
    expect(jobs.name).toBe('jobs');
    await bytes.batch([
      { type: 'put', key: 'a', value: 'top' },
      { type: 'put', in: jobs, key: 'a', value: 1 },
    ]);
    await bytes.transaction(async (txn) => {
      txn.in(jobs).put('z', ((await txn.in(jobs).get('a')) ?? 0) + 1);
    });
    expect(await jobs.getMany(['a', 'z'])).toEqual([1, 2]);
  });

  test("names the application's key when a condition fails", async ({ bytes }) => {
    const jobs = bytes.collection('jobs');
    await jobs.put(['n', 1], 1, TUPLES);
    await expect(jobs.put(['n', 1], 2, { ifAbsent: true, ...TUPLES })).rejects.toMatchObject({
      details: { reason: 'condition' },
      userKey: "[ 'n', 1 ]",
    });
  });

  test('lists the collections of each level', async ({ db }) => {
    expect(await db.collections()).toEqual([]);
    await fill(db);
    const many = Array.from({ length: 150 }, (_, i) => `k${i}`);
    for (const name of ['jobs', 'job', 'jobs2', 'ä']) await fill(db.collection(name), many);
    await fill(db.collection('outer').collection('inner'));
    await db.collection('job').clear();
    expect(await db.collections()).toEqual(['jobs', 'jobs2', 'outer', 'ä']);
    expect(await db.collection('outer').collections()).toEqual(['inner']);
  });
}

function testSeek(test: Test): void {
  test('keeps the snapshot when it seeks first and later moves back', async ({ db }) => {
    await fill(db);
    const scan = db.scan({ gte: 'c' });
    scan.seek('u');
    expect(await scan.next()).toMatchObject({ key: 'u' });
    await db.del('h');
    scan.seek('');
    expect(await keysOf(scan)).toBe('chmpuz');
    scan.seek('c');
    expect(await scan.next()).toBeUndefined();
    expect(() => scan.seek(5 as never)).toThrow(TypeError);
  });

  test('agrees with a model, over several pages and in a transaction', async ({ db }) => {
    const random = new Prng(1);
    const all = Array.from({ length: 350 }, (_, i) => `${LETTERS[i % 7]}${1000 + i}`).sort();
    await fill(db, all);
    const txn = db.begin();
    txn.deleteRange('m', 'm1200');
    txn.put('m1100!', 1);
    txn.del('a1007');
    const changed = [...all.filter((key) => (key < 'm' || key >= 'm1200') && key !== 'a1007'), 'm1100!'];
    for (let round = 0; round < 24; round++) {
      const [reverse, limit] = [random.chance(1, 2), random.chance(1, 3) ? 130 : Infinity];
      const inRange = (round % 2 === 0 ? all : changed).filter((key) => key < 'z1100').sort();
      const keys = reverse ? inRange.reverse() : inRange;
      const scan = (round % 2 === 0 ? db : txn).scan({ lt: 'z1100', reverse, limit });
      let [at, left] = [0, limit];
      for (let step = 0; step < 6; step++) {
        const near = keys[at + random.below(5)] ?? '';
        const target = random.chance(1, 2) ? near : `${all[random.below(all.length)]}!`;
        const found = keys.findIndex((key) => (reverse ? key <= target : key >= target));
        if (random.chance(3, 4)) {
          scan.seek(target);
          at = found < 0 ? keys.length : found;
        }
        const count = random.chance(1, 4) ? 120 : 1 + random.below(3);
        const expected = keys.slice(at, at + Math.min(count, left));
        expect((await scan.take(count)).map(({ key }) => key)).toEqual(expected);
        at += expected.length;
        left = expected.length < count ? 0 : left - count;
      }
      scan.close();
    }
    txn.rollback();
  });

  test('conflicts with writes to the parts that a scan has read, and no others', async ({ db }) => {
    await fill(db);
    const commitAfterPutOf = async (key: string): Promise<unknown> => {
      const txn = db.begin({ isolation: 'serializable' });
      const scan = txn.scan();
      await scan.take(2);
      scan.seek('p');
      await scan.take(2);
      txn.put('result', 1);
      await db.put(key, 2);
      return txn.commit().catch((error: unknown) => error);
    };
    expect(await commitAfterPutOf('c')).toMatchObject(conflict('range'));
    expect(await commitAfterPutOf('u')).toMatchObject(conflict('range'));
    expect(await commitAfterPutOf('m')).toBeUndefined();
  });
}

function testRangeDeletes(test: Test): void {
  test('deletes from start up to end, in one column family', async ({ db }) => {
    await fill(db);
    await db.put('h', 1, { columnFamily: 'lock' });
    await db.deleteRange('c', 'u', { durability: 'disk' });
    expect(await keysOf(db.scan())).toBe('auz');
    await expect(db.deleteRange('u', 'u')).rejects.toThrow(RangeError);
    await expect(db.deleteRange('a', undefined as never)).rejects.toThrow(TypeError);
    expect(await db.has('h', { columnFamily: 'lock' })).toBe(true);
    await db.deleteRange('', 'zz', { columnFamily: 'lock' });
    expect([await db.count({ columnFamily: 'lock' }), await db.count()]).toEqual([0, 3]);
  });

  test('applies the steps of a batch in order, or none of them', async ({ db }) => {
    const jobs = db.collection('jobs');
    await Promise.all([fill(db), fill(jobs)]);
    const steps = [
      { type: 'put', key: 'd', value: 2, ifAbsent: true },
      { type: 'deleteRange', start: 'c', end: 'p' },
      { type: 'put', key: 'h', value: 3 },
      { type: 'put', key: 'n', value: 3 },
      { type: 'deleteRange', start: 'm', end: 'z' },
      { type: 'deleteRange', in: jobs, start: 'c', end: 'z' },
    ] as const;
    const unmet = db.batch([...steps, { type: 'del', key: 'a', ifValue: 9 }]);
    await expect(unmet).rejects.toMatchObject(conflict('condition'));
    expect([await db.count(), await jobs.count()]).toEqual([7, 7]);
    await db.batch(steps);
    expect([await keysOf(db.scan()), await keysOf(jobs.scan())]).toEqual(['ahz', 'az']);
    expect(await db.get('h')).toBe(3);
  });

  test('deletes all rows of a concurrent batch or none', async ({ db }) => {
    for (let round = 0; round < 8; round++) {
      await fill(db, 'cu');
      const deleting = round % 2 === 0 ? db.deleteRange('a', 'z') : db.clear({ lt: 'z' });
      for (let i = 0; i < round >> 1; i++) await db.get('z');
      await Promise.all([deleting, fill(db, 'cp')]);
      expect(['', 'cp']).toContain(await keysOf(db.scan()));
      await db.del('p');
    }
  });

  test('reaches a watcher, with keys that it can decode', async ({ db }) => {
    const jobs = db.collection<string, number>('quoted', { ...TEXTS, keyEncoding: 'json' });
    const watch = jobs.watch();
    await fill(jobs);
    await jobs.deleteRange('c', 'm');
    await db.update((txn) => txn.in(jobs).clear({ gt: 'p' }));
    await jobs.clear();
    await jobs.put('end', 1);
    const copy = new Set<string>();
    for await (const change of watch) {
      if (change.type === 'put') copy.add(change.key);
      else if (change.type === 'del') copy.delete(change.key);
      else for (const key of copy) if (change.includes(key)) copy.delete(key);
      if (copy.has('end')) break;
    }
    expect([...copy]).toEqual(['end']);
  });
}

function testBufferedRangeDeletes(test: Test): void {
  test('hides the range from later reads, until a savepoint restores it', async ({ db }) => {
    await fill(db);
    await db.transaction(async (txn) => {
      txn.put('d', 2);
      const [savepoint, before] = [txn.savepoint(), txn.scan()];
      txn.deleteRange('c', 'u');
      txn.put('m', 3);
      expect(await txn.getMany(['a', 'c', 'd', 'm'])).toEqual([1, undefined, undefined, 3]);
      expect(await keysOf(txn.scan({ limit: 3 }))).toBe('amu');
      expect(await keysOf(txn.scan({ reverse: true }))).toBe('zuma');
      expect(await keysOf(before)).toBe('acdhmpuz');
      txn.rollbackTo(savepoint);
      expect(await txn.getMany(['c', 'd'])).toEqual([1, 2]);
      txn.clear({ gt: 'c', lte: 'p' });
      txn.put('h', 4);
      expect(() => txn.clear({ prefix: undefined })).toThrow(TypeError);
    });
    expect([await keysOf(db.scan()), await db.get('h')]).toEqual(['achuz', 4]);
    const refused = expect.objectContaining({ code: 'NOKV_READ_ONLY' }) as Error;
    await db.view((txn) => expect(() => txn.clear()).toThrow(refused));
  });

  const begun = async (db: Rows): Promise<DatabaseTransaction<string, number>> => {
    const txn = db.begin({ isolation: 'snapshot' });
    await txn.get('a');
    txn.deleteRange('c', 'u');
    return txn;
  };

  test('conflicts with an insert into the range, and not with one outside', async ({ db }) => {
    await fill(db);
    const loser = await begun(db);
    await db.put('o', 1);
    await expect(loser.commit()).rejects.toMatchObject(conflict('write'));
    const winner = await begun(db);
    await db.put('v', 1);
    await winner.commit();
    expect(await keysOf(db.scan())).toBe('auvz');
  });

  test('conflicts with a transaction that has emptied the range', async ({ db }) => {
    await fill(db);
    const [first, second, reader] = [await begun(db), await begun(db), db.begin()];
    reader.put('z', (await reader.get('m')) ?? 0);
    await first.commit();
    await expect(second.commit()).rejects.toMatchObject(conflict('write'));
    await expect(reader.commit()).rejects.toMatchObject(conflict('read'));
    await (await begun(db)).commit();
  });
}

function testWriteOrder(test: Test): void {
  test('do not deadlock in the function of a transaction on a hot key', async ({ db }) => {
    let attempts = 0;
    await db.transaction(async (txn) => {
      txn.put('a', ((await txn.get('a')) ?? 0) + 1);
      // The third attempt holds a reservation on `a`, for which the batch waits, and the put waits for the batch.
      if (++attempts > 3) return;
      const batch = db.batch([
        { type: 'put', key: 'a', value: 1 },
        { type: 'deleteRange', start: 'y', end: 'zz' },
      ]);
      await Promise.all([batch, db.put('z', attempts)]);
    });
    expect(await db.getMany(['a', 'z'])).toEqual([2, 3]);
  });
}

function testSnapshots(test: Test): void {
  test('refuses a closed snapshot, a foreign one and any other value', async ({ db, bytes }) => {
    const snapshot = await db.snapshot();
    const get = async (from: unknown): Promise<unknown> => db.get('a', { snapshot: from as never });
    await expect(get(Promise.resolve(snapshot))).rejects.toThrow(TypeError);
    expect(() => bytes.scan({ snapshot })).toThrow(RangeError);
    expect(snapshot.isOpen).toBe(true);
    snapshot[Symbol.dispose]();
    expect(snapshot.isOpen).toBe(false);
    await expect(get(snapshot)).rejects.toMatchObject({ code: 'NOKV_CLOSED' });
  });
}

function testLocks(test: Test): void {
  test('gives a lock to one holder, whose transactions reach collections', async ({ bytes }) => {
    const jobs = bytes.collection<string, number>('jobs', TEXTS);
    const [outer, inner] = [await bytes.lock('report'), await jobs.lock('report')];
    expect(await bytes.tryLock('report')).toBeUndefined();
    await outer.transaction((txn) => txn.in(jobs).put('a', 1));
    await inner.transaction((txn) => txn.put('z', 2));
    await Promise.all([outer.unlock(), inner.unlock()]);
    expect(await jobs.getMany(['a', 'z'])).toEqual([1, 2]);
  });
}

function testOtherCalls(test: Test): void {
  test('makes sync wait for a clear and for a commit', async ({ db }) => {
    for (const inTransaction of [false, true]) {
      await fill(db);
      const txn = db.begin();
      txn.clear();
      const clearing = inTransaction ? txn.commit() : db.clear();
      await db.sync();
      expect([await db.has('a'), db.isClosed]).toEqual([false, false]);
      await clearing;
      txn[Symbol.dispose]();
    }
  });

  test('passes the outcome of a transaction to its callbacks', async ({ db }) => {
    const ends: string[] = [];
    for (const isCommitted of [true, false]) {
      const txn = db.begin();
      txn.onCommit(() => ends.push('committed'));
      txn.onRollback(({ end }) => ends.push(end));
      txn.min('a', 3);
      expect([await txn.getManyAsync(['a']), txn.isOpen]).toEqual([[3], true]);
      if (isCommitted) await txn.commit();
      else txn.rollback();
      expect(txn.isOpen).toBe(false);
    }
    expect(ends).toEqual(['committed', 'rolled back']);
  });

  test('elects a leader', async ({ db }) => {
    const election = db.election('scheduler');
    const leadership = await election.campaign('first');
    expect(await election.leader()).toMatchObject({ value: 'first' });
    await leadership.resign();
    expect(await election.leader()).toBeUndefined();
  });
}

function testOptions(test: Test): void {
  test('accepts the options of the embedded calls', async ({ db, bytes }) => {
    await db.transaction((txn) => txn.put('a', 1), { durability: 'disk', retries: 1 });
    await db.update((txn) => txn.put('b', 2), { durability: 'os', isolation: 'snapshot' });
    expect(await db.view((txn) => txn.getAsync('a'), { timeoutMs: 60_000 })).toBe(1);
    const writing = bytes.put('c', 'v');
    await bytes.sync();
    expect(await bytes.get('c', { reuse: true } as object)).toHaveLength(1);
    await writing;
    const wrong = { durability: 'tape' as never };
    await expect(db.transaction(() => 1, wrong)).rejects.toThrow(RangeError);
    const txn = db.begin();
    await expect(txn.commit(wrong)).rejects.toThrow(RangeError);
    txn.rollback();
  });

  test('expires a read-only transaction', async ({ db, advance }) => {
    const late = async (txn: DatabaseTransaction<string, number>): Promise<unknown> => {
      await advance(200);
      return txn.get('a');
    };
    await expect(db.view(late, { timeoutMs: 100 })).rejects.toMatchObject({
      code: 'NOKV_TXN_EXPIRED',
    });
  });
}
