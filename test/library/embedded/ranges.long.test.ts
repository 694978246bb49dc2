/** Compares clear, count, estimate and seek with a sorted map, wherever the rows are stored. */

import { describe, expect, it, vi } from 'vitest';
import { ClosedError, ConflictError, ReadOnlyError } from '../../../src/base/errors.js';
import { Prng } from '../../../src/base/prng.js';
import type { OpenOptions } from '../../../src/engine/options.js';
import { openDb } from '../../../src/library/embedded/open.js';
import type { Db } from '../../../src/library/types/embedded.js';
import { createDbEnv, rowsOf, text, TINY, WORKDIR } from '../../engine/db-fixture.js';
import { bytesOf, drawKey, drawRange, keysIn } from '../../engine/range-world.js';
import { openBytes, openTexts } from './fixture.js';

const openSim = (options: OpenOptions = {}): Promise<Db> => openDb(createDbEnv(), WORKDIR, options);

/** Randomly flushes or compacts, so that the rows spread between memory and the levels. */
async function moveSome(db: Db, random: Prng): Promise<void> {
  const drawn = random.below(20);
  if (drawn === 0) await db.compact();
  else if (drawn < 4) await db.flush();
}

async function writeSome(db: Db, rows: Map<string, string>, random: Prng): Promise<void> {
  for (let i = random.below(30); i > 0; i--) {
    const key = drawKey(random);
    if (random.chance(1, 5)) {
      rows.delete(key);
      await db.del(bytesOf(key));
    } else {
      rows.set(key, `${i}`);
      await db.put(bytesOf(key), `${i}`);
    }
  }
}

describe.each(['art', 'skiplist'] as const)('a range of keys (%s)', (memtable) => {
  it('is scanned, counted and cleared as in a sorted map', async () => {
    const random = new Prng(5);
    await using db = await openSim({ ...TINY, memtable });
    const rows = new Map<string, string>();
    for (let i = 0; i < 300; i++) {
      await writeSome(db, rows, random);
      await moveSome(db, random);
      const range = drawRange(random);
      const keys = keysIn(rows, range);
      const expected = keys.map((key) => `${key}=${rows.get(key)}`);
      expect(rowsOf(db.scan(range))).toEqual(expected);
      expect(rowsOf(db.scan({ ...range, reverse: true }))).toEqual(expected.reverse());
      expect(await db.count(range)).toBe(keys.length);
      if (i % 4 > 0) continue;
      const isRefused = await db.clear(range).then(
        () => false,
        (error: unknown) => error instanceof RangeError,
      );
      // Only a range that can contain no key may be refused.
      if (isRefused) expect(keys).toEqual([]);
      else for (const key of keys) rows.delete(key);
      expect(rowsOf(db.scan())).toEqual(keysIn(rows, {}).map((key) => `${key}=${rows.get(key)}`));
    }
  });

  it('is walked by a scan that seeks, in both directions', async () => {
    const random = new Prng(6);
    await using db = await openSim({ ...TINY, memtable });
    const rows = new Map<string, string>();
    for (let i = 0; i < 400; i++) {
      await writeSome(db, rows, random);
      await moveSome(db, random);
      const range = drawRange(random);
      const [reverse, keysOnly, reuse] = [1, 2, 3].map(() => random.chance(1, 2)) as [boolean, boolean, boolean];
      const limit = random.chance(1, 3) ? random.below(12) : Infinity;
      const transaction = db.begin();
      const scan = random.chance(1, 4)
        ? transaction.scan({ ...range, reverse, keysOnly, limit })
        : db.scan({ ...range, reverse, keysOnly, reuse, limit });
      const keys = keysIn(rows, range);
      if (reverse) keys.reverse();
      let [at, left] = [0, limit];
      for (let step = 0; step < 20; step++) {
        if (random.chance(1, 3)) {
          const target = drawKey(random);
          scan.seek(bytesOf(target));
          at = keys.findIndex((key) => (reverse ? key <= target : key >= target));
          if (at < 0) at = keys.length;
        }
        const count = random.chance(1, 2) ? 1 : 1 + random.below(6);
        const wanted = keys.slice(at, at + Math.min(count, left));
        const found = count === 1 ? [scan.next()].filter((row) => row !== undefined) : scan.take(count);
        expect(found.map(({ key }) => text(key))).toEqual(wanted);
        const values = wanted.map((key) => (keysOnly ? '' : rows.get(key)));
        expect(found.map(({ value }) => text(value))).toEqual(values);
        at += wanted.length;
        left -= wanted.length;
        // A scan that has ended stays at its end.
        if (wanted.length < count) break;
      }
      scan.close();
      transaction.rollback();
    }
  });
});

it('a scan can seek inside for await, and its limit keeps counting', async () => {
  await using db = await openSim();
  for (let i = 10; i < 60; i++) await db.put(`k${i}`, '');
  const found: (string | undefined)[] = [];
  const scan = db.scan({ lt: 'k50', limit: 6 });
  for await (const { key } of scan) {
    found.push(text(key));
    if (found.length === 2) scan.seek('k33');
    if (found.length === 4) scan.seek('k09');
    if (found.length === 5) scan.seek('k49');
  }
  expect(found).toEqual(['k10', 'k11', 'k33', 'k34', 'k10', 'k49']);
  scan.seek('k10');
  expect(scan.next()).toBeUndefined();
});

/** Rows a1 to a3 and b1 to b3, and one with the empty key. */
async function openSmall(): Promise<Db> {
  const db = await openSim();
  for (const key of ['', 'a1', 'a2', 'a3', 'b1', 'b2', 'b3']) await db.put(key, 'v');
  return db;
}

const keysOf = (db: Db, columnFamily: 'default' | 'lock' = 'default'): (string | undefined)[] =>
  Array.from(db.scan({ columnFamily }), ({ key }) => text(key));

describe('clear', () => {
  it('deletes a range, of its column family only', async () => {
    await using db = await openSmall();
    await db.put('a1', 'v', { columnFamily: 'lock' });
    await db.clear({ prefix: 'a' });
    expect(keysOf(db)).toEqual(['', 'b1', 'b2', 'b3']);
    await db.clear({ gt: 'b1' }, { durability: 'disk' });
    expect(keysOf(db)).toEqual(['', 'b1']);
    await db.clear();
    expect(keysOf(db)).toEqual([]);
    expect(keysOf(db, 'lock')).toEqual(['a1']);
    await db.clear({ columnFamily: 'lock' });
    expect(keysOf(db, 'lock')).toEqual([]);
  });

  it('reaches to the last possible key, in memory, in tables and after a restart', async () => {
    const env = createDbEnv();
    const db = await openDb(env, WORKDIR);
    const last = new Uint8Array(65_535).fill(0xff);
    for (const key of [Uint8Array.of(0xff), Uint8Array.of(0xff, 0xff, 1), last]) await db.put(key, 'v');
    await db.put('first', 'v');
    await db.flush();
    await db.clear({ prefix: Uint8Array.of(0xff, 0xff) });
    expect(keysOf(db)).toEqual(['first', '\xff']);
    await db.put(last, 'again');
    await db.clear({ gte: last });
    await db.flush();
    expect(keysOf(db)).toEqual(['first', '\xff']);
    await db.close();
    await using again = await openDb(createDbEnv(2, env.fs), WORKDIR);
    expect(keysOf(again)).toEqual(['first', '\xff']);
    await again.compact();
    expect(keysOf(again)).toEqual(['first', '\xff']);
  });

  it('covers managed versions up to the given one', async () => {
    await using db = await openSim();
    await db.put('a', 'old', { version: 1000 });
    await db.put('b', 'new', { version: 3000 });
    await db.clear({}, { version: 2000 });
    expect(keysOf(db)).toEqual(['b']);
  });

  const BAD: readonly (readonly [string, unknown, unknown, string])[] = [
    ['a misspelt name', { prefx: 'a' }, undefined, 'did you mean "prefix"'],
    ['an option of another call', { prefix: 'a', limit: 1 }, undefined, 'unknown name "limit"'],
    ['a bound that was forgotten', { prefix: undefined }, undefined, 'prefix is undefined'],
    ['a forgotten await', Promise.resolve({ prefix: 'a' }), undefined, 'a plain object'],
    ['a map', new Map([['prefix', 'a']]), undefined, 'a plain object'],
    ['a key instead of a range', 'a', undefined, 'they must be an object'],
    ['nothing at all', null, undefined, 'they must be an object'],
    ['bounds in the wrong order', { gte: 'b', lt: 'a' }, undefined, 'no key can lie'],
    ['bounds beside the prefix', { prefix: 'a', gte: 'b' }, undefined, 'no key can lie'],
    ['an end before all keys', { lt: '' }, undefined, 'no key can lie'],
    ['an unknown family', { columnFamily: 'x' }, undefined, 'there is no such family'],
    ['an unknown durability', {}, { durability: 'none' }, 'must be os or disk'],
    ['an unknown option', {}, { sync: true }, 'unknown name "sync"'],
  ];
  it.each(BAD)('deletes nothing after %s', async (_what, range, options, message) => {
    await using db = await openSmall();
    await expect(db.clear(range as object, options as object)).rejects.toThrow(message);
    expect(keysOf(db)).toHaveLength(7);
  });

  it('can be part of a transaction, which sees it at once', async () => {
    await using db = await openSmall();
    const transaction = db.begin();
    transaction.clear({ prefix: 'a' });
    transaction.put('a2', 'new');
    expect(Array.from(transaction.scan(), ({ key }) => text(key))).toEqual(['', 'a2', 'b1', 'b2', 'b3']);
    const other = db.begin({ isolation: 'serializable' });
    other.get('b3');
    other.put('c', 'v');
    expect(() => {
      transaction.clear({ prefx: 'b' } as object);
    }).toThrow(TypeError);
    transaction.clear({ gt: 'b2' });
    expect(keysOf(db)).toHaveLength(7);
    await transaction.commit();
    expect(keysOf(db)).toEqual(['', 'a2', 'b1', 'b2']);
    await expect(other.commit()).rejects.toThrow(ConflictError);
  });

  it('is refused by a closed or read-only database', async () => {
    const env = createDbEnv();
    const db = await openDb(env, WORKDIR);
    await db.put('a', 'v');
    await db.close();
    await expect(db.clear()).rejects.toThrow(ClosedError);
    const reader = await openDb(createDbEnv(2, env.fs), WORKDIR, { readOnly: true });
    await expect(reader.clear()).rejects.toThrow(ReadOnlyError);
    expect(await reader.count()).toBe(1);
    expect(reader.estimate()).toEqual({ rows: 1, bytes: 2 });
    await reader.close();
  });
});

describe('keys with an encoding', () => {
  it('have ranges of decoded keys, which exclude collections', async () => {
    await using db = await openTexts<number>();
    const numbers = db.collection<number, string>('numbers', {
      keyEncoding: 'ordered',
      valueEncoding: 'utf8',
    });
    for (const key of ['', 'a', 'b', 'c']) await db.put(key, 1);
    for (const key of [-5, 3, 20, 100]) await numbers.put(key, 'v');
    expect(await db.count()).toBe(4);
    expect(await numbers.count({ gte: 0, lt: 50 })).toBe(2);
    expect(numbers.estimate({ gt: 3 }).rows).toBe(2);
    const scan = numbers.scan({ reverse: true });
    expect(scan.next()?.key).toBe(100);
    scan.seek(10);
    expect(scan.next()?.key).toBe(3);
    scan.close();
    await expect(numbers.clear({ prefix: undefined })).rejects.toThrow('is undefined');
    await expect(numbers.clear(Promise.resolve({ gt: 3 }) as object)).rejects.toThrow('plain');
    await expect(numbers.clear({ above: 3 } as object)).rejects.toThrow('unknown name "above"');
    await numbers.clear({ gt: 3 });
    expect([...numbers.scan({ keysOnly: true })].map(({ key }) => key)).toEqual([-5, 3]);
    const transaction = db.begin();
    transaction.in(numbers).clear({ lt: 0 });
    transaction.clear({ gte: 'b' });
    await transaction.commit();
    expect([await db.count(), await numbers.count()]).toEqual([2, 1]);
    await db.clear();
    expect([await db.count(), await numbers.count()]).toEqual([0, 1]);
    await numbers.clear();
    expect(db.collections()).toEqual([]);
  });

  it('may use the encoding of a single call', async () => {
    await using db = await openBytes();
    await db.put(7, '', { keyEncoding: 'ordered' });
    await db.put(9, '', { keyEncoding: 'ordered' });
    expect(await db.count({ gt: 7, keyEncoding: 'ordered' })).toBe(1);
    await db.clear({ lte: 7, keyEncoding: 'ordered' });
    expect(await db.count()).toBe(1);
  });
});

describe('count', () => {
  it('counts as of the call or a snapshot, and does not block writers', async () => {
    await using db = await openSim();
    await db.batch(Array.from({ length: 5000 }, (_, i) => ({ type: 'put', key: `${i}`, value: '' })));
    const snapshot = db.snapshot();
    const counted = db.count();
    await db.clear({ prefix: '1' });
    expect(await counted).toBe(5000);
    expect(await db.count()).toBe(5000 - 1111);
    expect(await db.count({ snapshot, prefix: '1' })).toBe(1111);
    snapshot.close();
  });

  it('gives the event loop turns while it steps over deleted keys', async () => {
    await using db = await openSim();
    const keys = Array.from({ length: 10_000 }, (_, i) => `${i}`);
    await db.batch(keys.map((key) => ({ type: 'put', key, value: '' })));
    await db.flush();
    await db.batch(keys.slice(0, -1).map((key) => ({ type: 'del', key })));
    const turns = vi.spyOn(db.parts.env.clock, 'nextTurn');
    expect(await db.count()).toBe(1);
    expect(turns.mock.calls.length).toBeGreaterThanOrEqual(9);
  });

  it('rejects with the reason of its signal, or when the database closes', async () => {
    const db = await openSim();
    await db.batch(Array.from({ length: 5000 }, (_, i) => ({ type: 'put', key: `${i}`, value: '' })));
    const controller = new AbortController();
    const counted = db.count({}, { signal: controller.signal });
    controller.abort(new Error('enough'));
    await expect(counted).rejects.toThrow('enough');
    await expect(db.count({}, { signal: controller.signal })).rejects.toThrow('enough');
    expect(db.stats().readers.scans).toBe(0);
    const late = db.count();
    const closed = db.close();
    await expect(late).rejects.toThrow(ClosedError);
    await closed;
    await expect(db.count()).rejects.toThrow(ClosedError);
  });

  it('refuses unknown names', async () => {
    await using db = await openSim();
    await expect(db.count({ prefx: 'a' } as object)).rejects.toThrow('did you mean "prefix"');
    await expect(db.count({}, { signl: 1 } as object)).rejects.toThrow('did you mean "signal"');
  });
});

describe('estimate', () => {
  /** Writes 40,000 rows in sorted or random order, a tenth of them with values in the value log. */
  async function openLarge(isSorted: boolean): Promise<{ db: Db; bytes: number }> {
    const db = await openSim({ memtableBytes: 4 * 1024 * 1024, tableBytes: 1024 * 1024 });
    const [small, large] = [new Uint8Array(100), new Uint8Array(3000)];
    let bytes = 0;
    for (let i = 0; i < 40_000; i += 100) {
      await db.batch(
        Array.from({ length: 100 }, (_, j) => {
          const number = isSorted ? i + j : ((i + j) * 7919) % 40_000;
          const value = number % 10 === 0 ? large : small;
          bytes += 6 + value.length;
          return { type: 'put', key: `k${String(number).padStart(5, '0')}`, value };
        }),
      );
    }
    return { db, bytes };
  }

  it.each([true, false])('is close to the true numbers, keys in order: %s', async (isSorted) => {
    const { db, bytes } = await openLarge(isSorted);
    const expectNear = (found: { rows: number; bytes: number }, share: number): void => {
      expect(Math.abs(found.rows / (40_000 * share) - 1)).toBeLessThan(0.1);
      expect(Math.abs(found.bytes / (bytes * share) - 1)).toBeLessThan(0.3);
    };
    for (const step of ['as written', 'flush', 'compact'] as const) {
      if (step !== 'as written') await db[step]();
      expectNear(db.estimate(), 1);
      expectNear(db.estimate({ prefix: 'k' }), 1);
      expectNear(db.estimate({ gte: 'k1', lt: 'k3' }), 0.5);
      expectNear(db.estimate({ gt: 'k25' }), 0.375);
      expect(db.estimate({ prefix: 'l' })).toEqual({ rows: 0, bytes: 0 });
      expect(db.estimate({ gte: 'k2', lt: 'k1' })).toEqual({ rows: 0, bytes: 0 });
    }
    await db.close();
  });

  it('reflects a clear or delete at once', async () => {
    const { db } = await openLarge(false);
    await db.clear({ lt: 'k2' });
    expect(db.estimate({ lt: 'k2' })).toEqual({ rows: 0, bytes: 0 });
    expect(db.estimate().rows / 20_000).toBeCloseTo(1, 1);
    await db.flush();
    expect(db.estimate().rows / 20_000).toBeCloseTo(1, 1);
    await db.clear();
    expect(db.estimate()).toEqual({ rows: 0, bytes: 0 });
    await db.put('k1', 'new');
    expect(db.estimate()).toEqual({ rows: 1, bytes: 5 });
    await db.del('k1');
    expect(db.estimate()).toEqual({ rows: 0, bytes: 0 });
    await db.close();
    expect(() => db.estimate()).toThrow(ClosedError);
  });

  it('reads no data block', async () => {
    const { db } = await openLarge(true);
    await db.flush();
    const { index: _, ...before } = db.stats().cache;
    expect(db.estimate({ gte: 'k12345', lt: 'k23456' }).rows).toBeGreaterThan(10_000);
    expect(db.stats().cache).toMatchObject(before);
    await db.close();
  });
});
