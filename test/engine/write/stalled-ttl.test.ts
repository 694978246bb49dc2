/** A TTL starts, and expiry is judged, when a write leaves the queue. All times are simulated. */

import { describe, expect, it } from 'vitest';
import type { Db } from '../../../src/engine/db.js';
import { batchOperation } from '../../../src/library/level/batch.js';
import { patiently } from '../../crash/patience.js';
import { FLUSH_MANUALLY, type OpenedDb, openSim, text, TINY } from '../db-fixture.js';

const ttlMs = 1000;
const times = <T>(count: number, run: () => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: count }, run));

/** Each function opens a database whose writes stall until `end` is called. */
const stalls: Record<string, () => Promise<OpenedDb & { end: () => void }>> = {
  'a reservation': async () => {
    const opened = await openSim();
    const queue = opened.db.parts.writeQueueOrThrow('test');
    const keys = { age: 1, untilMs: Infinity, coversKey: () => true, coversRange: () => true };
    const reserved = { yieldsToOwnWrite: () => false, ...keys };
    await queue.reserve(reserved);
    return { ...opened, end: () => queue.release(reserved) };
  },
  'an ingest': async () => {
    const opened = await openSim();
    return { ...opened, end: await opened.db.parts.writeQueueOrThrow('test').hold() };
  },
  'full memtables': async () => {
    let isStalled = true;
    const pause = (lane: string) => (isStalled ? FLUSH_MANUALLY.pause(lane) : 'microtask');
    const opened = await openSim(TINY, { policy: { ...FLUSH_MANUALLY, pause } });
    const { db, env } = opened;
    for (let i = 0; db.stats().write.queue_depth === 0; i++) {
      void db.put(`filler:${i}`, 'x'.repeat(900));
      await env.clock.nextTurn();
    }
    const end = (): void => {
      isStalled = false;
      env.executor.advance('flush', Infinity);
    };
    return { ...opened, end };
  },
};

describe.each(Object.entries(stalls))('after a long stall for %s', (_, stall) => {
  /**
   * Starts `work` during a stall of three TTLs, and returns its result with the wall times of the call and of the
   * stall's end.
   */
  async function stalled<T>(work: (db: Db, nowMs: number) => Promise<T>) {
    const { db, env, end } = await stall();
    const calledMs = env.clock.nowMs();
    const working = work(db, calledMs);
    await env.clock.run(3 * ttlMs);
    expect(db.stats().write.queue_depth).toBeGreaterThan(0);
    let endMs = 0;
    void db.parts
      .writeQueueOrThrow('test')
      .untilPassed()
      ?.then(() => (endMs = env.clock.nowMs()));
    end();
    const result = await patiently(env.clock, 'the writes', working);
    const expiryOf = (key: string) => db.getEntry(key)?.expiresAt;
    return { db, result, calledMs, endMs, expiryOf };
  }

  it('one of many puts with ifAbsent wins', async () => {
    const put = (db: Db) =>
      db.put('k', '', { ifAbsent: true, ttlMs }).then(
        () => 1,
        () => 0,
      );
    const { result } = await stalled((db) => times(5, () => put(db)));
    expect(result).toEqual([1, 0, 0, 0, 0]);
  });

  it('a counter with a TTL counts every call', async () => {
    const { result, endMs, expiryOf } = await stalled((db) => times(3, () => db.add('k', 1, { ttlMs })));
    expect([result, expiryOf('k')]).toEqual([[1, 2, 3], endMs + ttlMs]);
  });

  it('every kind of put has its whole TTL, which keepExpiry keeps', async () => {
    const put = (key: string) => ({ type: 'put', key, value: 'first', ttlMs }) as const;
    const { endMs, expiryOf } = await stalled((db, nowMs) =>
      Promise.all([
        db.put('put', '', { ttlMs }),
        db.batch([put('batch')]),
        db.commit([batchOperation(put('level'), nowMs)], 'os'),
        db.put('kept', '', { ttlMs }),
        db.put('kept', '', { keepExpiry: true }),
        db.batch([put('own'), { ...put('own'), keepExpiry: true, ttlMs: 9 * ttlMs }]),
      ]),
    );
    const keys = ['put', 'batch', 'level', 'kept', 'own'];
    expect(keys.map(expiryOf)).toEqual(keys.map(() => endMs + ttlMs));
  });

  it('an expiresAt has not moved, and a transaction counts from its put', async () => {
    const { calledMs, expiryOf } = await stalled((db, nowMs) =>
      Promise.all([
        db.put('absolute', '', { expiresAt: nowMs + 9 * ttlMs }),
        db.update((txn) => {
          txn.put('put', '', { ttlMs: 9 * ttlMs });
          txn.add('add', 1, { ttlMs: 9 * ttlMs });
        }),
      ]),
    );
    expect(['absolute', 'put', 'add'].map(expiryOf)).toEqual(Array(3).fill(calledMs + 9 * ttlMs));
  });

  it('the longest TTL is still valid', async () => {
    const { db, expiryOf } = await stalled((one, nowMs) =>
      one.put('k', 'v', { ttlMs: Number.MAX_SAFE_INTEGER - nowMs }),
    );
    expect([text(db.get('k')), expiryOf('k')]).toEqual(['v', Number.MAX_SAFE_INTEGER]);
  });
});
