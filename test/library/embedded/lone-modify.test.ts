/**
 * The first attempt of `modify` uses a stand-in for its transaction (src/library/embedded/lone-transaction.ts), which
 * no program may notice.
 */

import { afterEach, describe, expect, it, vi } from 'vitest';
import { Oracle } from '../../../src/engine/txn/oracle.js';
import { DiskRoom } from '../../../src/engine/write/disk-room.js';
import { WriteQueue } from '../../../src/engine/write/write-queue.js';
import { LoneTransaction } from '../../../src/library/embedded/lone-transaction.js';
import type { Db } from '../../../src/library/types/embedded.js';
import { ENCODINGS, type FormOptions, startEmbedded } from '../../conformance/forms.js';
import { seeds } from '../../support/depth.js';
import { traceOf } from './modify-program.js';

const ROUNDS = 150;

afterEach(() => void vi.restoreAllMocks());

it.each(seeds(3, 200))('has the calls and results of a transaction (seed %i)', async (seed) => {
  const run = async () => {
    const name = seed % 3 === 0 ? 'a shared handle' : 'one process';
    const form = await startEmbedded(name, {
      open: { durability: seed % 2 === 0 ? 'disk' : 'os' },
    });
    const begun = vi.spyOn(Oracle.prototype, 'beginAttempt');
    begun.mockClear();
    const trace = await form.settled(traceOf(form.db, seed, ROUNDS));
    return { trace, transactions: begun.mock.calls.length };
  };
  const lone = await run();
  vi.spyOn(LoneTransaction.prototype, 'begin').mockReturnValue(undefined);
  const real = await run();
  expect(lone.trace).toEqual(real.trace);
  expect(real.transactions - lone.transactions).toBeGreaterThan(ROUNDS / 10);
});

describe.each(['plain', 'defined'])('modify of a %s collection', (kind) => {
  async function start(options: FormOptions = {}) {
    const form = await startEmbedded('one process', options);
    const plain = form.db.collection<string, number>('plain', ENCODINGS);
    const defined = await form.settled(form.db.define<string, number>('defined', ENCODINGS));
    const rows = (kind === 'plain' ? plain : defined) as typeof plain;
    await form.settled(rows.put('a', 1));
    return { form, rows, db: form.db as unknown as Db };
  }

  it('begins no transaction for a lone call, but counts one', async () => {
    const { form, rows, db } = await start({ open: { durability: 'os' } });
    const before = db.stats();
    const begun = vi.spyOn(Oracle.prototype, 'beginAttempt');
    expect(await form.settled(rows.modify('a', (n) => n + 1))).toBe(2);
    expect(await form.settled(rows.modify('a', (n) => n + 1, { ttlMs: 500 }))).toBe(3);
    expect(begun).not.toHaveBeenCalled();
    expect(rows.getEntry('a')).toMatchObject({ value: 3, expiresAt: form.nowMs() + 500 });
    expect(db.stats()).toMatchObject({
      txns_started: before.txns_started + 2,
      txns_committed: before.txns_committed + 2,
    });
  });

  it('runs its function after the call, so that a later put comes first', async () => {
    const { form, rows } = await start();
    const fn = vi.fn((n: number) => n + 1);
    const calls = [rows.modify('a', fn), rows.put('a', 50)];
    expect(fn).not.toHaveBeenCalled();
    expect(await form.settled(Promise.all(calls))).toEqual([51, undefined]);
    expect(fn.mock.calls).toEqual([[1], [50]]);
  });

  it('times out a function that returns a promise without being async', async () => {
    const { form, rows } = await start({ open: { transactionTimeoutMs: 100 } });
    const slow = rows.modify('a', (n) => form.advance(200).then(() => n + 1));
    await expect(form.settled(slow)).rejects.toMatchObject({ code: 'NOKV_TXN_EXPIRED' });
    expect(rows.get('a')).toBe(1);
  });

  it.each([
    ['its result', (n: number) => n + 1],
    ['a promise', (n: number) => Promise.resolve(n + 1)],
  ])('keeps a row that expires while the function computes %s', async (_, next) => {
    const { form, rows } = await start();
    await form.settled(rows.put('a', 1, { ttlMs: 100 }));
    const laterMs = form.nowMs() + 200;
    const fn = (n: number) => (vi.spyOn(form.env.clock, 'nowMs').mockReturnValue(laterMs), next(n));
    expect(await form.settled(rows.modify('a', fn, { expiresAt: 0 }))).toBe(2);
    expect(rows.getEntry('a')).toMatchObject({ value: 2, expiresAt: 0 });
  });

  it('lets the event loop run during a loop of calls whose function throws', async () => {
    const { form, rows } = await start();
    let hasTurned = false;
    void form.env.clock.nextTurn().then(() => (hasTurned = true));
    const failing = async (): Promise<boolean> => {
      for (let i = 0; i < 100; i++) await rows.modify('a', () => expect.fail('refused')).catch(() => undefined);
      return hasTurned;
    };
    expect(await form.settled(failing())).toBe(true);
  });

  it('runs once if the renewal of a lock passes its stalled commit', async () => {
    const { form, rows, db } = await start();
    const lock = await form.settled(db.lock('job', { ttlMs: 3000 }));
    const room = vi.spyOn(DiskRoom.prototype, 'admits').mockReturnValue(false);
    const fn = vi.fn((n: number) => n + 1);
    const modified = rows.modify('a', fn);
    await form.settled(form.advance(1500));
    const queue = db.parts.writeQueueOrThrow('resume');
    expect(queue.waiting).toBe(2);
    const later = rows.put('a', 50);
    room.mockRestore();
    queue.resume();
    expect(await form.settled(Promise.all([modified, later]))).toEqual([2, undefined]);
    expect([fn.mock.calls, rows.get('a')]).toEqual([[[1]], 50]);
    await form.settled(lock.unlock());
  });

  it.each(['its function', 'its commit'])('counts as an open transaction during %s', async (at) => {
    const { form, rows, db } = await start({ open: { durability: 'disk' } });
    const started = db.stats().txns_started + 1;
    const seen: object[] = [];
    const look = (): void => void seen.push(db.stats());
    if (at === 'its commit') db.parts.writeQueueOrThrow('watch').onSynced = look;
    await form.settled(rows.modify('a', (n) => (at === 'its function' && look(), n + 1)));
    expect(seen).toMatchObject([{ txns_active: 1, txns_started: started, txn: { oldest_age_ms: 0 } }]);
    expect(db.stats()).toMatchObject({ txns_active: 0, txns_started: started });
  });

  it('reports a commit that the disk refuses, and counts it', async () => {
    const { form, rows, db } = await start();
    const [error, before] = [new Error('refused'), db.stats().txn];
    vi.spyOn(WriteQueue.prototype, 'tryBatch').mockRejectedValueOnce(error);
    await expect(form.settled(rows.modify('a', (n) => n + 1))).rejects.toBe(error);
    expect([rows.get('a'), db.stats().txn.failed]).toEqual([1, before.failed + 1]);
  });
});

it('updates an index with more entries than a stand-in takes', async () => {
  const form = await startEmbedded('one process');
  const posts = await form.settled(form.db.define<string, { tags: number[] }>('posts', ENCODINGS));
  const byTag = await form.settled(posts.index('tag', { fields: ['tags'], each: 'tags' }));
  await form.settled(posts.put('a', { tags: [-1] }));
  await form.settled(posts.modify('a', () => ({ tags: Array.from({ length: 50 }, (_, i) => i) })));
  expect(await form.settled(byTag.count({ gte: [0] }))).toBe(50);
  expect(await form.settled(byTag.count())).toBe(50);
});

it.each([3, 100_000])('copies a value of %i bytes that the function changes', async (length) => {
  const form = await startEmbedded('one process');
  const rows = form.db.collection<string, Uint8Array>('bytes', {
    keyEncoding: 'utf8',
    valueEncoding: 'bytes',
  });
  await form.settled(rows.put('a', Buffer.alloc(length, 1)));
  const spoiling = (bytes: Uint8Array): Uint8Array => {
    // These microtasks end between the encoding and the commit.
    queueMicrotask(() => queueMicrotask(() => bytes.fill(9)));
    return bytes.fill(2);
  };
  await form.settled(rows.modify('a', spoiling));
  expect(Buffer.alloc(length, 2).equals((await rows.get('a'))!)).toBe(true);
});
