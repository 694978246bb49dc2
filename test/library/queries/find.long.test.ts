/**
 * `find` and filtered counts on indexes and defined collections, and what they cost. test/conformance/lists.ts covers
 * the options.
 */

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { ClusterScan } from '../../../src/library/client/cluster-scan.js';
import type { BackendDb } from '../../../src/library/embedded/backend-db.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { ENCODINGS, startClusterForm } from '../../conformance/forms.js';
import { intercept } from '../client/support/intercept.js';
import { newEnv } from '../embedded/fixture.js';
import { FORMS, isOpen, keysIn, testOn } from './tickets.js';

const putsOf = <V>(count: number, valueAt: (i: number) => V) =>
  Array.from({ length: count }, (_, i) => ({
    type: 'put' as const,
    key: `k${10_000 + i}`,
    value: valueAt(i),
  }));

describe.each(FORMS)('on %s', (_name, start) => {
  testOn(start, 'resumes among ties at the entry itself', async ({ byOwner, tickets }) => {
    const query = { prefix: ['bo'], filter: isOpen, reverse: true, limit: 2 } as const;
    const first = await byOwner.find(query);
    const second = await byOwner.find({ ...query, cursor: first.cursor });
    expect([keysIn(first), first.examined, keysIn(second), second.examined]).toEqual(['t8 t6', 4, 't4 t2', 4]);
    expect(first.cursor).toBe((await byOwner.page({ prefix: ['bo'], reverse: true, limit: 4 })).cursor);
    for (const limit of [3, 10]) {
      expect(await byOwner.find({ limit })).toEqual({
        ...(await byOwner.page({ limit })),
        examined: limit,
      });
    }
    expect(await byOwner.find({ filter: isOpen, maxRead: 2 })).toMatchObject({
      rows: [{ key: 't0' }],
      cursor: (await byOwner.page({ limit: 2 })).cursor,
    });
    expect(keysIn(await tickets.find({ gt: 't4', filter: isOpen }))).toBe('t6 t8');
    const counts = [
      byOwner.count({ filter: isOpen }),
      byOwner.count({ filter: undefined }),
      tickets.count({ filter: isOpen }),
    ];
    expect(await Promise.all(counts)).toEqual([5, 10, 5]);
    await expect(byOwner.count({ filter: isOpen, limit: 1 } as object)).rejects.toThrow('unknown name "limit"');
  });

  testOn(start, 'reads a snapshot, and the writes of a transaction', async ({ byOwner, tickets }) => {
    const snapshot = await tickets.snapshot();
    await tickets.put('t0', { owner: 'bo' });
    expect(keysIn(await byOwner.find({ filter: isOpen, limit: 1, snapshot }))).toBe('t0');
    expect(await byOwner.count({ filter: isOpen, snapshot })).toBe(5);
    // The old row must not have entered the row cache.
    expect(await tickets.get('t0')).toEqual({ owner: 'bo' });
    snapshot.close();
    await expect(byOwner.find({ snapshot })).rejects.toMatchObject({ code: 'NOKV_CLOSED' });
    await tickets.transaction(async (txn) => {
      txn.put('t1', { owner: 'al', isOpen: true });
      txn.del('t2');
      const finding = txn.in(byOwner).find({ filter: isOpen, limit: 3 });
      txn.del('t6');
      expect(keysIn(await finding)).toBe('t1 t4 t6');
      expect(keysIn(await txn.find({ filter: isOpen }))).toBe('t1 t4 t8');
      expect(await txn.in(byOwner).count({ filter: isOpen })).toBe(3);
    });
  });

  testOn(start, 'counts a rejected row as read', async ({ byOwner, tickets, others }) => {
    const txn = tickets.begin();
    expect(keysIn(await txn.in(byOwner).find({ filter: isOpen, limit: 2 }))).toBe('t0 t2');
    txn.put('u', { owner: 'zoe' });
    await others.put('t1', { owner: 'bo', isOpen: true });
    await expect(txn.commit()).rejects.toMatchObject({ code: 'NOKV_CONFLICT' });
  });

  testOn(start, 'lists a row once for each element', async ({ tickets }) => {
    const byTag = await tickets.index('tags', { fields: ['tags'], each: 'tags', sparse: true });
    await tickets.put('t0', { tags: ['a', 'b'], isOpen: true });
    await tickets.put('t1', { tags: ['a'] });
    expect(keysIn(await byTag.find({ filter: isOpen }))).toBe('t0 t0');
    expect(await byTag.count({ filter: isOpen })).toBe(2);
    await tickets.dropIndex('tags');
    await expect(byTag.find()).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
  });

  testOn(start, 'reads entries and rows from one snapshot', async ({ byOwner, tickets }) => {
    await tickets.batch(putsOf(1100, (i) => ({ owner: 'al', isOpen: i === 1099 })));
    let writing: Promise<void> | undefined;
    const filter: typeof isOpen = (ticket) => {
      writing ??= tickets.put('k11099', { owner: 'cy' });
      return isOpen(ticket);
    };
    expect(await byOwner.find({ filter, limit: 1 })).toMatchObject({
      rows: [{ key: 'k11099' }],
      examined: 1100,
    });
    await writing;
  });
});

describe('an embedded find', () => {
  it.each([false, true])(
    'yields after a chunk of rows, a slow filter or deleted keys (reverse: %s)',
    async (reverse) => {
      const env = newEnv();
      await using db = await openDb<string, number>(env, '/db', ENCODINGS);
      const puts = putsOf(20_000, (i) => i);
      await db.batch(puts);
      const nextTurn = vi.spyOn(env.clock, 'nextTurn');
      const turnsOf = async (call: () => Promise<unknown>): Promise<number> => {
        nextTurn.mockClear();
        await call();
        return nextTurn.mock.calls.length;
      };
      expect(await turnsOf(() => db.find({ filter: () => false }))).toBeGreaterThanOrEqual(19);
      const slow = (): boolean => {
        env.clock.advance(1);
        return false;
      };
      expect(await turnsOf(() => db.find({ filter: slow, maxRead: 200 }))).toBeGreaterThan(10);
      await db.batch(puts.slice(1, -1).map(({ key }) => ({ type: 'del', key })));
      const pages = [await db.find({ reverse, limit: 1 })];
      const readOn = async () => pages.push(await db.find({ reverse, cursor: pages[0]?.cursor }));
      expect(await turnsOf(readOn)).toBeGreaterThan(1);
      expect(pages.map(keysIn).sort()).toEqual(['k10000', 'k29999']);
    },
  );

  it('shares each turn of the event loop with the other lists, and lets none of them starve', async () => {
    const env = newEnv();
    await using db = await openDb<string, number>(env, '/db', ENCODINGS);
    await db.batch(putsOf(5000, (i) => i));
    let [examined, isRunning] = [0, true];
    const rowsByTurn: number[] = [];
    const watchTurns = async (): Promise<void> => {
      for (; isRunning; examined = 0) await env.clock.nextTurn().then(() => rowsByTurn.push(examined));
    };
    const watching = watchTurns();
    const filter = (): boolean => ++examined < 0;
    const long = Array.from({ length: 10 }, () => db.find({ filter }).then(() => 'long'));
    const short = Array.from({ length: 200 }, () => db.find({ filter, maxRead: 10 }));
    let turnsOfShort = 0;
    const shortOnes = Promise.all(short).then(() => ((turnsOfShort = rowsByTurn.length), 'short'));
    expect(await Promise.race([...long, shortOnes])).toBe('short');
    await Promise.all(long);
    isRunning = false;
    await watching;
    expect(Math.max(...rowsByTurn)).toBeLessThanOrEqual(2000);
    expect(turnsOfShort).toBeLessThan(20);
  });

  it('leaves nothing open after its filter has thrown', async () => {
    await using db = await openDb(newEnv(), '/db');
    const rows = await db.define<string, { n: number }>('rows');
    const byN = await rows.index('n', { fields: ['n'] });
    await rows.batch(putsOf(3, (n) => ({ n })));
    const filter = (): never => {
      throw new Error('bad filter');
    };
    for (const listed of [rows, byN]) {
      await expect(listed.find({ filter })).rejects.toThrow('bad filter');
      await expect(listed.count({ filter })).rejects.toThrow('bad filter');
      await expect(listed.live({ filter }).next()).rejects.toThrow('bad filter');
    }
    // oxlint-disable-next-line typescript/no-unsafe-class-instance-assignment -- the backend of every embedded handle
    const { lockEvents } = db.engine as BackendDb;
    expect([db.parts.holds.size, db.parts.snapshots.count, lockEvents.feeds.size]).toEqual([0, 0, 0]);
  });
});

it('fetches doubling chunks from a cluster, and takes no held snapshot', async () => {
  const form = await startClusterForm({ stores: [1] });
  const run = async (): Promise<void> => {
    const rows = await form.db.define<string, { n: number }>('rows', ENCODINGS);
    const byN = await rows.index('n', { fields: ['n'] });
    await rows.batch(putsOf(3000, (n) => ({ n })));
    const [kinds, sizes] = [new Set<string>(), [] as number[]];
    intercept((call, handle) => {
      kinds.add(call.kind);
      if (call.kind === 'scan') sizes.push(call.rowsMax);
      return handle();
    });
    for (const listed of [rows, byN]) {
      await listed.find({ limit: 100 });
      expect(sizes.splice(0)).toEqual([101]);
      await listed.find({ limit: 100, filter: ({ n }) => n > 2900 });
      expect(sizes.splice(0)).toEqual([101, 200, 400, 800, 1000, 1000]);
      await listed.find({ limit: 100, filter: () => false, maxRead: 150 });
      expect(sizes.splice(0)).toEqual([101, 50]);
    }
    expect(kinds).not.toContain('history');
  };
  await form.settled(run());
});

it('fetches smaller chunks of large rows from a cluster', async () => {
  const form = await startClusterForm({ stores: [1] });
  const run = async (): Promise<void> => {
    const rows = await form.db.define<string, { n: number; text: string }>('rows', ENCODINGS);
    const byN = await rows.index('n', { fields: ['n'] });
    for (const { key, value } of putsOf(16, (n) => ({ n, text: 'x'.repeat(1_000_000) }))) await rows.put(key, value);
    const sizes = vi.spyOn(ClusterScan.prototype, 'setPageRows');
    onTestFinished(() => sizes.mockRestore());
    for (const listed of [rows, byN]) {
      sizes.mockClear();
      expect((await listed.find({ limit: 3, filter: () => false })).examined).toBe(16);
      expect(Math.max(...sizes.mock.calls.flat())).toBe(4);
    }
  };
  await form.settled(run());
});
