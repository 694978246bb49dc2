/**
 * Managed transactions on hot keys wait in line. The simulated clock stands still here, so a test that needs a backoff
 * hangs.
 */

import { expect, it } from 'vitest';
import { TimeoutError } from '../../../src/base/errors.js';
import type { Transaction } from '../../../src/engine/txn/transaction.js';
import { patiently } from '../../crash/patience.js';
import { openSim, text } from '../db-fixture.js';

function increment(txn: Transaction, key: string): void {
  txn.put(key, String(Number(text(txn.get(key)) ?? 0) + 1));
}

const times = <T>(count: number, run: (i: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: count }, (_, i) => run(i)));

it('commits 1,000 concurrent transactions on one key, each with at most one retry', async () => {
  const { db } = await openSim({ durability: 'disk' });
  await times(1000, () => db.transaction((txn) => increment(txn, 'n'), { retries: 1 }));
  expect(text(db.get('n'))).toBe('1000');
});

it.each<[string, (txn: Transaction, i: number) => void]>([
  ['adds to a row that it has read', (txn) => txn.add('n', txn.has('n') ? 1 : 2)],
  [
    'writes the hot row after many others',
    (txn, i) => {
      for (let row = 0; row < 120; row++) txn.put(`row ${i} ${row}`, '');
      increment(txn, 'n');
    },
  ],
  [
    'scans the range that its rivals write',
    (txn, i) => {
      for (let team = 0; team < 30; team++) if (team !== i) Array.from(txn.scan({ prefix: `team ${team}:` }));
      txn.put(`team ${i}:`, '');
    },
  ],
])('commits 30 concurrent transactions if each %s', async (_, fn) => {
  const { db, env } = await openSim({});
  const calls = times(30, (i) => db.transaction((txn) => env.clock.nextTurn().then(() => fn(txn, i))));
  expect(await patiently(env.clock, 'transactions', calls)).toHaveLength(30);
});

it('lets no new transaction overtake a slow one that has waited', async () => {
  const { db, env } = await openSim({});
  let isDone = false;
  const fast = times(4, async () => {
    while (!isDone) await db.transaction((txn) => increment(txn, 'n'));
  });
  const seenByAttempt: string[] = [];
  const slow = async (txn: Transaction): Promise<void> => {
    const seen = text(txn.get('n')) ?? '';
    seenByAttempt.push(seen);
    await env.clock.nextTurn();
    txn.put('copy', seen);
  };
  const copying = db.transaction(slow, { retries: 1 }).finally(() => (isDone = true));
  await patiently(env.clock, 'the transactions', Promise.all([fast, copying]));
  // The first attempt was overtaken. The second had waited in line, and committed what it read.
  expect(seenByAttempt).toHaveLength(2);
  expect(text(db.get('copy'))).toBe(seenByAttempt[1]);
});

it.each(['os', 'disk'] as const)(
  'commits transactions on a key that plain writes change without a pause, with durability %s',
  async (durability) => {
    const { db, env } = await openSim({ durability });
    let [isDone, added] = [false, 0];
    const adding = times(4, async (i) => {
      for (let turns = i; turns > 0; turns--) await Promise.resolve();
      for (; !isDone; added++) await db.add('n', 1);
    });
    const slow = async (txn: Transaction): Promise<void> => {
      for (let i = 0; i < 20; i++) await Promise.resolve();
      increment(txn, 'n');
    };
    const running = times(3, () => db.transaction(slow, { retries: 2 }));
    await patiently(
      env.clock,
      'the transactions',
      running.finally(() => (isDone = true)),
    );
    await adding;
    expect(text(db.get('n'))).toBe(String(added + 3));
  },
);

it('does not deadlock on keys that transactions write in different orders', async () => {
  const { db } = await openSim({});
  const transfer = (i: number) => (txn: Transaction) => {
    for (const key of [i % 5, (i * 3 + 1) % 5, 5]) increment(txn, `k${key}`);
  };
  await times(100, (i) => db.transaction(transfer(i), { retries: 1 }));
  expect([...db.scan()].reduce((sum, { value }) => sum + Number(text(value)), 0)).toBe(300);
});

it('queues transactions that insert different keys into a range that they scan', async () => {
  const { db } = await openSim({});
  const append = (i: number) => (txn: Transaction) => {
    txn.put(`row:${i}`, String([...txn.scan({ prefix: 'row:' })].length));
  };
  await times(30, (i) => db.transaction(append(i), { retries: 1 }));
  expect(new Set([...db.scan()].map(({ value }) => text(value))).size).toBe(30);
});

it('moves on when the holder throws, times out, or hangs beyond its lease', async () => {
  const { db, env } = await openSim({});
  const onRetry = (then: () => unknown) => {
    let attempts = 0;
    return db.transaction((txn) => (attempts++ === 0 ? increment(txn, 'n') : then()));
  };
  const first = db.transaction((txn) => increment(txn, 'n'));
  void onRetry(() => new Promise(() => undefined));
  const failing = [new Error('mine'), new TimeoutError('late', { outcome: 'none' })].map((error) =>
    expect(onRetry(() => Promise.reject(error))).rejects.toBe(error),
  );
  const rest = times(5, () => db.transaction((txn) => increment(txn, 'n')));
  await patiently(env.clock, 'the line', Promise.all([first, ...failing, rest]));
  expect(text(db.get('n'))).toBe('6');
});

it('rejects the transactions in line when the database closes', async () => {
  const { db } = await openSim({ durability: 'disk' });
  const runs = Array.from({ length: 20 }, () => db.transaction((txn) => increment(txn, 'n')));
  const ends = Promise.allSettled(runs);
  await runs[1];
  await db.close();
  expect((await ends).at(-1)).toMatchObject({ reason: { code: 'NOKV_CLOSED' } });
});
