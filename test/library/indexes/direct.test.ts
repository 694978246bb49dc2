/** Compares the embedded reads and writes that need no transaction with those in a transaction. */

import { describe, expect, it } from 'vitest';
import type { RowEntry } from '../../../src/base/arguments/types.js';
import type { NokvError } from '../../../src/base/errors.js';
import { Prng } from '../../../src/base/prng.js';
import type { StoredEntry } from '../../../src/engine/read/entry-scan.js';
import type { BackendDb } from '../../../src/library/embedded/backend-db.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { CollectionWriteQueue } from '../../../src/library/indexes/cluster/collection-write-queue.js';
import type { DefinedRows } from '../../../src/library/indexes/defined-rows.js';
import { IndexedRowWriter } from '../../../src/library/indexes/write/row-writer.js';
import { WRITE_NAMES, writeOf } from '../../../src/library/indexes/write/writes.js';
import { repetitions } from '../../support/depth.js';
import { rejectionOf } from '../../support/outcomes.js';
import { newEnv } from '../embedded/fixture.js';
import { CITY, defineUsers, EMAIL, expectIndexesToMatch, keyAt, type User, type Users } from './fixture.js';

const keysOf = (users: Users): DefinedRows['keys'] => (users as unknown as DefinedRows).keys;

async function start(options: { valueThreshold?: number; hotKeyWriteLimit?: number } = {}) {
  const env = newEnv();
  const db = await openDb(env, '/db', { keyEncoding: 'stored', ...options });
  const users = await defineUsers(db);
  const [byEmail, byCity] = [await users.index('email', EMAIL), await users.index('city', CITY)];
  return { env, db, users, byEmail, byCity };
}

/**
 * Starts up to six calls at once, and returns their error codes. The keys include long ones, and bytes that need
 * escapes.
 */
function writeGroup(users: Users, random: Prng, nowMs: number): Promise<unknown[]> {
  const key = (): string => keyAt(random.below(8)) + (['\0é', 'k'.repeat(200)][random.below(3)] ?? '');
  const value = (): User => ({
    ...(random.chance(3, 4) && { email: `${random.below(20)}@x` }),
    ...(random.chance(3, 4) && { address: { city: `c${random.below(3)}` } }),
    joined: random.below(4),
  });
  const options = (): object =>
    [
      { ttlMs: 1 + random.below(300) },
      { expiresAt: nowMs + random.below(200) - 50 },
      { keepExpiry: true },
      { ifAbsent: true },
      { ifVersion: (users.getEntry(keyAt(0)) as RowEntry<User> | undefined)?.version ?? 1 },
    ][random.below(10)] ?? {};
  const calls = [
    () => users.put(key(), value(), options()),
    () => users.put(keyAt(0), value(), options()),
    () => users.del(key()),
    () => users.batch([1, 2].map(() => ({ type: 'put', key: key(), value: value(), ...options() }))),
  ];
  return Promise.all(
    Array.from({ length: 1 + random.below(6) }, () =>
      (calls[random.below(calls.length)] as () => Promise<void>)().catch((error: unknown) => (error as NokvError).code),
    ),
  );
}

/**
 * Returns the newest entry of each key, including deletes. A transaction stores only that of a key which a group writes
 * twice.
 */
function newestEntries(db: { storedEntries(): Iterable<StoredEntry> }): string[] {
  const newest = new Map<string, string>();
  for (const { key, kind, expiresAt, value = [] } of db.storedEntries()) {
    const name = Buffer.from(key).toString('hex');
    if (!newest.has(name)) newest.set(name, `${name} ${kind} ${expiresAt} ${Buffer.from(value).toString('hex')}`);
  }
  return [...newest.values()];
}

describe('a write without a transaction', () => {
  it('has the same results and leaves the same entries as a transaction', async () => {
    const groups = repetitions(100, 300);
    const run = async (isDirect: boolean) => {
      const [{ env, db }, random] = [await start(), new Prng(7)];
      // oxlint-disable-next-line typescript/no-unsafe-class-instance-assignment -- the backend of every embedded handle
      const { queues } = (db.engine as BackendDb).openCollections;
      // The queue of a cluster client writes each group in a transaction.
      if (!isDirect) for (const id of queues.keys()) queues.set(id, new CollectionWriteQueue());
      const users = await defineUsers(db);
      const before = db.stats().txns_started;
      const results: unknown[] = [];
      const stored: string[] = [];
      for (let i = 0; i < groups; i++) {
        results.push(...(await writeGroup(users, random, env.clock.nowMs())));
        stored.push(newestEntries(db).join('\n'));
        env.clock.advance(random.below(20));
      }
      const transactions = db.stats().txns_started - before;
      await expectIndexesToMatch(users);
      return { transactions, results, stored };
    };
    const [direct, general] = [await run(true), await run(false)];
    expect([direct.transactions, general.transactions >= groups]).toEqual([0, true]);
    expect(new Set(direct.results)).toEqual(new Set([undefined, 'NOKV_DUPLICATE', 'NOKV_CONFLICT']));
    expect(direct.results).toEqual(general.results);
    expect(direct.stored).toEqual(general.stored);
  });

  it('sees a claim that is written but not yet visible', async () => {
    const { db, users } = await start();
    const transaction = db.engine.begin();
    const keys = keysOf(users);
    const write = writeOf(keys, 'a', { email: 'x' }, undefined, WRITE_NAMES.put);
    await new IndexedRowWriter(keys, transaction as never).apply([[write]]);
    const committed = transaction.commit({ durability: 'disk' });
    const put = rejectionOf(users.put('b', { email: 'x' }));
    await committed;
    expect(await put).toMatchObject({ code: 'NOKV_DUPLICATE' });
  });

  it('reads again after a transaction with a reservation has overtaken it', async () => {
    const { env, db, users, byEmail } = await start();
    let attempts = 0;
    let resume: (() => void) | undefined;
    const transaction = users.transaction(
      async (txn) => {
        txn.put('a', { email: 'transaction' });
        await Promise.resolve();
        if (++attempts === 1) return users.put('a', { email: 'first' });
        await new Promise<void>((resolve) => (resume = resolve));
      },
      { retries: 1 },
    );
    while (resume === undefined) await env.clock.nextTurn();
    const put = users.put('a', { email: 'last' });
    await env.clock.nextTurn();
    expect(db.parts.writeQueueOrThrow('test').waiting).toBe(1);
    resume();
    await Promise.all([transaction, put]);
    expect([byEmail.get(['transaction']), (await byEmail.get(['last']))?.key]).toEqual([undefined, 'a']);
    await expectIndexesToMatch(users);
  });

  it('refuses only the calls of a group that write a hot key', async () => {
    const { users } = await start({ hotKeyWriteLimit: 20 });
    await Promise.all(Array.from({ length: 20 }, (_, joined) => users.put('hot', { joined })));
    const results = await Promise.all(
      ['a', 'hot', 'b', 'hot', 'c'].map((key) =>
        users.put(key, { email: key }).catch((error: unknown) => (error as NokvError).code),
      ),
    );
    expect(results).toEqual([undefined, 'NOKV_BUSY', undefined, 'NOKV_BUSY', undefined]);
    await expectIndexesToMatch(users);
  });

  it('lets the event loop run while a program repeats a write that fails', async () => {
    const { env, db, users } = await start();
    await db.clear();
    let hasTurned = false;
    void env.clock.nextTurn().then(() => (hasTurned = true));
    for (let i = 0; i < 100; i++) {
      expect(await rejectionOf(users.put('a', {}))).toMatchObject({ code: 'NOKV_NOT_FOUND' });
    }
    expect(hasTurned).toBe(true);
  });
});

describe('a read without a transaction', () => {
  it('returns the same rows and cursors as a transaction', async () => {
    const { env, db, users, byEmail, byCity } = await start({ valueThreshold: 100 });
    const random = new Prng(11);
    let found = 0;
    const reads = repetitions(50, 150);
    for (let i = 0; i < reads; i++) {
      await writeGroup(users, random, env.clock.nowMs());
      if (i % 40 === 20) await db.flush();
      env.clock.advance(random.below(20));
      const [email, city] = [`${random.below(20)}@x`, `c${random.below(3)}`];
      const range = [{}, { prefix: [city] }, { prefix: [], gt: [city, 1] }, { lte: [city] }][random.below(4)];
      const options = {
        ...(range as object),
        reverse: random.chance(1, 2),
        limit: 1 + random.below(5),
      };
      await users.view(async (txn) => {
        expect(byEmail.get([email])).toEqual(txn.in(byEmail).get([email]));
        expect(byEmail.get([null])).toEqual(txn.in(byEmail).get([null]));
        expect(byCity.get([city, 1])).toEqual(txn.in(byCity).get([city, 1]));
        let cursor: string | undefined;
        do {
          const page = await byCity.page({ ...options, cursor });
          expect(page).toEqual(txn.in(byCity).page({ ...options, cursor }));
          found += page.rows.length;
          cursor = page.cursor;
        } while (cursor !== undefined);
      });
    }
    expect(found).toBeGreaterThan((10 * reads) / 3);
  });

  it('notices in a read-only database that the index has been dropped', async () => {
    const { env, users } = await start();
    await users.put('a', { email: 'x' });
    await using reader = await openDb(env, '/db', { readOnly: true });
    const byEmail = await (await defineUsers(reader)).index('email', EMAIL);
    await users.dropIndex('email');
    expect((await byEmail.get(['x']))?.key).toBe('a');
    reader.refresh();
    expect(() => byEmail.get(['x'])).toThrow(expect.objectContaining({ code: 'NOKV_NOT_FOUND' }));
  });
});

describe('a writer', () => {
  it('needs a second round of reads only if the definition has changed', async () => {
    const { db, users } = await start();
    const keys = keysOf(users);
    const secondRoundsOf = (user: User): Promise<number> =>
      keys.transaction(async (transaction) => {
        let rounds = 0;
        const getMany = transaction.getMany.bind(transaction);
        transaction.getMany = (claims) => (rounds++, getMany(claims));
        const write = writeOf(keys, 'a', user, undefined, WRITE_NAMES.put);
        expect(await new IndexedRowWriter(keys, transaction).apply([[write]])).toEqual([undefined]);
        return rounds;
      });
    expect([await secondRoundsOf({ email: 'x' }), await secondRoundsOf({ email: 'y' })]).toEqual([0, 0]);
    await (await defineUsers(db)).index('joined', { fields: ['joined'], unique: true });
    expect(await secondRoundsOf({ email: 'z', joined: 1 })).toBe(1);
    await expectIndexesToMatch(users);
  });
});
