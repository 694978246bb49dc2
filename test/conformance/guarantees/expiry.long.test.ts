/** The section "Expiry" of docs/reference/guarantees.md. */

import { describe, expect, onTestFinished } from 'vitest';
import { MachineClock } from '../../../src/tools/sim/world/machine-clock.js';
import { wrapMethod } from '../../support/patch.js';
import { BEFORE_STALL_MS, STALL_MS } from '../forms.js';
import {
  asDb,
  attempt,
  CONFLICT,
  contentOf,
  endOf,
  fill,
  guarantee,
  guaranteeWith,
  type Rows,
  show,
  times,
  type Txn,
  watchFromNow,
} from './guarantee.js';

const HOUR_MS = 3_600_000;
const SHORT = { ttlMs: 500 };

const expiryOf = async (rows: Rows, key: string): Promise<number | undefined> => (await rows.getEntry(key))?.expiresAt;

/** Shifts the wall clocks of all machines, or one of them, until the end of the test. */
function shiftClocks(ms: number, only?: object): void {
  onTestFinished(
    wrapMethod(MachineClock.prototype, 'nowMs', function (original) {
      return original.call(this) + (only === undefined || only === this ? ms : 0);
    }),
  );
}

describe('an expired row', () => {
  guarantee('is absent for reads, scans, counts and conditions', async ({ rows, other, advance, nowMs }) => {
    await fill(rows, 'ac', 0);
    await rows.put('a', { n: 1 }, SHORT);
    await fill(rows, 'bz', 1, { expiresAt: nowMs() + 500 });
    await advance(300);
    expect(await contentOf(other.rows)).toBe('a=1 b=1 c=0 z=1');
    await advance(220);
    for (const reader of [rows, other.rows]) {
      expect([await reader.get('a'), await reader.getEntry('z'), ...(await reader.getMany(['a', 'z']))]).toEqual(
        Array(4).fill(undefined),
      );
      expect([
        await reader.has('a'),
        await reader.count(),
        await contentOf(reader),
        show((await reader.page()).rows),
      ]).toEqual([false, 1, 'c=0', 'c=0']);
    }
    expect(await endOf(rows.del('z', { ifValue: { n: 1 } }))).toBe(CONFLICT);
    await rows.put('a', { n: 2 }, { ifAbsent: true });
  });

  guarantee('has also expired while the database was down', async ({ rows, form, advance, restart }) => {
    await Promise.all([fill(rows, 'a', 1, { ttlMs: 10_000 }), fill(rows, 'z', 1, { ttlMs: HOUR_MS })]);
    const expiresAt = await expiryOf(rows, 'z');
    form.crash();
    await advance(10_100);
    const after = await restart();
    expect([await contentOf(after.rows), await expiryOf(after.rows, 'z')]).toEqual(['z=1', expiresAt]);
  });

  guarantee('produces no change in a watch', async (scene) => {
    const { rows, advance } = scene;
    const watch = await watchFromNow(scene);
    await fill(rows, 'a', 1, SHORT);
    await advance(1000);
    await fill(rows, 'a', 2);
    for (const n of [1, 2]) expect((await watch.next()).value).toMatchObject({ type: 'put', value: { n } });
  });

  guarantee('stays in an older snapshot, scan and transaction', async ({ rows, advance }) => {
    await fill(rows, 'az', 1, SHORT);
    using snapshot = await rows.snapshot();
    const scan = rows.scan();
    await scan.next();
    await rows.view(async (txn) => {
      await txn.get('a');
      await advance(600);
      expect([await contentOf(rows), await contentOf(txn), await txn.has('z')]).toEqual(['', 'a=1 z=1', true]);
    });
    expect([await rows.get('z', { snapshot }), show(await scan.take(9))]).toEqual([{ n: 1 }, 'z=1']);
  });

  guarantee('is judged at the snapshot if the transaction has written it', async ({ rows, advance, nowMs }) => {
    await rows.transaction(async (txn) => {
      await txn.get('a');
      txn.put('a', { n: 1 }, { expiresAt: nowMs() - 1000 });
      txn.put('z', { n: 1 }, { expiresAt: nowMs() + 500 });
      await advance(600);
      expect(await contentOf(txn)).toBe('z=1');
    });
    expect(await contentOf(rows)).toBe('');
  });

  guarantee('is replaced by a new row with keepExpiry, add, min and max', async ({ rows, plain, advance }) => {
    await Promise.all([fill(rows, 'az', 1, SHORT), times(3, (i) => plain.put(`${i}`, 5, SHORT))]);
    await advance(600);
    await rows.put('a', { n: 2 }, { keepExpiry: true });
    await rows.transaction((txn) => txn.put('z', { n: 2 }, { keepExpiry: true }));
    expect([await expiryOf(rows, 'a'), await expiryOf(rows, 'z')]).toEqual([0, 0]);
    expect([await plain.add('0', 1), await plain.min('1', 9), await plain.max('2', 1)]).toEqual([1, 9, 1]);
  });

  guarantee('is not revived by a transaction that has read it', async ({ rows, advance, differs }) => {
    const levels = differs('is always serializable') ? [{}] : [{}, { isolation: 'snapshot' }];
    for (const level of levels) {
      for (const read of [(txn: Txn) => txn.get('a'), contentOf]) {
        await fill(rows, 'a', 1, SHORT);
        const update = async (txn: Txn): Promise<void> => {
          await read(txn);
          txn.put('a', { n: 2 }, { keepExpiry: true });
        };
        expect(['ok', CONFLICT]).toContain(await attempt(rows, update, () => advance(600), level));
        expect(await contentOf(rows)).toBe('');
      }
    }
  });

  guarantee('is not revived by a write whose condition has matched it', async ({ rows, form, advance }) => {
    await fill(rows, 'az', 1, SHORT);
    void advance(600).then(form.holdSyncs());
    const update = { type: 'put', value: { n: 2 }, ifValue: { n: 1 }, keepExpiry: true } as const;
    const batch = rows.batch(
      ['a', 'z'].map((key) => ({ key, ...update })),
      { durability: 'disk' },
    );
    expect(['ok', CONFLICT]).toContain(await endOf(batch));
    expect(await contentOf(rows)).toBe('');
  });
});

describe('the wall clock', () => {
  guarantee("of the program's machine expires rows early if it is set forward", async ({ rows, form, differs }) => {
    await fill(rows, 'a', 1, { ttlMs: 60_000 });
    shiftClocks(HOUR_MS, differs('has cluster time') ? form.env.clock : undefined);
    expect(await rows.has('a')).toBe(differs('has cluster time'));
    expect(await endOf(rows.put('a', { n: 2 }, { ifAbsent: true }))).toBe(
      differs('has cluster time') ? CONFLICT : 'ok',
    );
  });

  guaranteeWith({ spoils: true })(
    'revives no row after a compaction if it is set back',
    async ({ db, rows, advance, differs }) => {
      await fill(rows, 'a', 1, SHORT);
      await advance(600);
      expect(await rows.has('a')).toBe(false);
      if (!differs('has cluster time')) await advance(60_000).then(() => asDb(db).compact());
      shiftClocks(-HOUR_MS);
      await advance(1000);
      expect(await rows.has('a')).toBe(false);
    },
  );
});

describe('after a stall', () => {
  guarantee('a write has its whole TTL, and an expiresAt has not moved', async ({ rows, form, nowMs }) => {
    await form.stall();
    const calledMs = nowMs();
    const ttl = { ttlMs: HOUR_MS };
    await Promise.all([
      rows.put('a', { n: 1 }, ttl),
      fill(rows, 'bz', 1, ttl),
      fill(rows, 'c', 1, { expiresAt: calledMs + HOUR_MS }),
    ]);
    for (const key of 'ab') {
      const startMs = (await expiryOf(rows, key))! - HOUR_MS;
      expect(startMs - calledMs).toBeGreaterThanOrEqual(STALL_MS - 5);
      expect(startMs).toBeLessThanOrEqual(nowMs() + 5);
    }
    expect([await expiryOf(rows, 'z'), await expiryOf(rows, 'c')]).toEqual([
      await expiryOf(rows, 'b'),
      calledMs + HOUR_MS,
    ]);
  });

  guarantee('conditions and keepExpiry find a row absent that has expired meanwhile', async ({ rows, form }) => {
    await fill(rows, 'abz', 1, { ttlMs: BEFORE_STALL_MS + STALL_MS / 4 });
    await form.stall();
    const writes = [
      rows.put('a', { n: 2 }, { keepExpiry: true, ttlMs: HOUR_MS }),
      rows.put('b', { n: 2 }, { ifValue: { n: 1 }, ttlMs: HOUR_MS }),
      rows.put('z', { n: 2 }, { ifAbsent: true }),
    ];
    expect(await Promise.all(writes.map(endOf))).toEqual(['ok', CONFLICT, 'ok']);
    expect(await contentOf(rows)).toBe('a=2 z=2');
  });
});

describe('a TTL', () => {
  guarantee('runs during a slow sync', async ({ rows, form, advance, nowMs }) => {
    // On a cluster, the first write of a collection is evaluated only after the sync of its recorded encodings.
    await rows.put('first', { n: 1 });
    const calledMs = nowMs();
    void advance(400).then(form.holdSyncs());
    await rows.put('a', { n: 1 }, { ttlMs: HOUR_MS, durability: 'disk' });
    expect(nowMs() - calledMs).toBeGreaterThanOrEqual(400);
    expect((await expiryOf(rows, 'a'))! - HOUR_MS - calledMs).toBeLessThan(200);
  });

  guarantee('starts at the put of a transaction', async ({ rows, advance, nowMs, differs }) => {
    const startMs = await rows.transaction(async (txn) => {
      await txn.get('a');
      await advance(500);
      const putMs = nowMs();
      txn.put('a', { n: 1 }, { ttlMs: HOUR_MS });
      await advance(500);
      return differs('starts a TTL at the commit') ? nowMs() : putMs;
    });
    expect(Math.abs((await expiryOf(rows, 'a'))! - HOUR_MS - startMs)).toBeLessThan(100);
  });
});
