/** The forms of database on which defined collections must behave alike, and the data that their tests share. */
import { randomUUID } from 'node:crypto';
import { expect } from 'vitest';
import type { Database, DefinedCollection } from '../../src/api/database.js';
import type { Index } from '../../src/api/defined.js';
import { openDb } from '../../src/api/open.js';
import type { Prng } from '../../src/base/prng.js';
import { hasCode } from '../../src/base/errors.js';
import { collectionPrefix } from '../../src/encoding/collection-prefix.js';
import { newEnv } from '../api/fixture.js';
import { LocalMachine } from '../members/local-machine.js';
import { type SimulatedCluster, startCluster, timesOf } from '../simulated-cluster.js';
import { regionsCutAt } from '../simulated-world.js';

export interface User {
  readonly email?: string | null;
  readonly address?: { readonly city: string };
  readonly joined?: number;
}
export type Users = DefinedCollection<string, User>;

export const ENCODINGS = { keyEncoding: 'utf8', valueEncoding: 'json' } as const;
export const EMAIL = { fields: ['email'], unique: true } as const;
export const CITY = { fields: ['address.city', 'joined'] } as const;

export const defineUsers = (db: Database, options?: object): Promise<Users> =>
  db.define<string, User>('users', { ...ENCODINGS, ...options });

/** Returns the stored key of `own` in the collection at `path`. */
export const storedKey = (path: readonly string[], own = ''): Uint8Array =>
  Buffer.concat([path.reduce(collectionPrefix, new Uint8Array(0)), Buffer.from(own)]);

export interface Form {
  readonly db: Database;
  /** Another program on the same data. Where the form allows it, this one has a write queue of its own. */
  readonly other: Database;
  /** Opens a further handle, which the test may close. An unshared embedded database has none. */
  readonly join?: () => Promise<Database>;
  readonly advance: (ms: number) => Promise<void>;
  readonly settled: <T>(promise: Promise<T>) => Promise<T>;
}

async function embedded(kind: 'alone' | 'shared' | 'multiProcess'): Promise<Form> {
  const machine = new LocalMachine();
  const own = kind === 'multiProcess' ? undefined : newEnv();
  const clock = own?.clock ?? machine.clock;
  const options = kind === 'alone' ? {} : { [kind]: true };
  // Shared databases are registered by their path for the whole process, which runs several test files.
  const path = `/${kind}-${randomUUID()}`;
  const join = (): Promise<Database> => openDb(own ?? machine.start().env, path, options);
  const db = await join();
  return {
    db,
    ...(kind === 'alone' ? { other: db } : { other: await join(), join }),
    advance: (ms) => Promise.resolve(clock.advance(ms)),
    async settled(promise) {
      let isSettled = false;
      const note = (): void => void (isSettled = true);
      promise.then(note, note);
      for (let turns = 1; !isSettled; turns++) {
        await clock.nextTurn();
        if (turns % 10 === 0) clock.advance(1);
      }
      return promise;
    },
  };
}

/** The first index, the other indexes, the rows and the definition of `users` each have a region. */
export async function cluster(): Promise<Form & { readonly world: SimulatedCluster }> {
  const cuts = ['\0i2', '\0r', '\0z'].map((part) => storedKey(['users', part]));
  const world = await startCluster({ regions: regionsCutAt(cuts, [1, 2, 3]), times: timesOf(200) });
  return {
    world,
    db: await world.connect({}, world.addresses),
    other: await world.connect({}, world.addresses),
    join: () => world.connect(),
    advance: (ms) => world.nap(ms),
    settled: (promise) => world.settled(promise),
  };
}

export const FORMS: readonly (readonly [string, () => Promise<Form>])[] = [
  ['an embedded database', () => embedded('alone')],
  ['a shared handle', () => embedded('shared')],
  ['a member of a shared database', () => embedded('multiProcess')],
  ['a cluster', cluster],
];

export const keyAt = (i: number): string => `u${String(i).padStart(4, '0')}`;
export const userAt = (i: number): User => ({
  email: `${i}@x`,
  address: { city: `c${i % 3}` },
  joined: i,
});

export function putUsers(
  rows: { batch(operations: { type: 'put'; key: string; value: User }[]): Promise<void> },
  count: number,
): Promise<void> {
  return rows.batch(
    Array.from({ length: count }, (_, i) => ({ type: 'put', key: keyAt(i), value: userAt(i) })),
  );
}

/** Starts one random write of 30 keys, which compete for 20 addresses. Only a duplicate may fail. */
export function writeAtRandom(users: Users, random: Prng): Promise<void> {
  const key = (): string => keyAt(random.below(30));
  const value = (): User => ({
    ...(random.chance(3, 4) && { email: `${random.below(20)}@x` }),
    ...(random.chance(3, 4) && { address: { city: `c${random.below(3)}` } }),
    joined: random.below(4),
  });
  const [a, b, first, second] = [key(), key(), value(), value()];
  const expiry = [{}, {}, { ttlMs: 1 + random.below(3000) }, { keepExpiry: true }][random.below(4)];
  const writes = [
    () => users.put(a, first, expiry),
    () => users.put(a, first),
    () => users.del(a),
    () =>
      users.batch([
        { type: 'put', key: a, value: first, ...expiry },
        { type: 'put', key: b, value: second },
      ]),
    () =>
      users.transaction(
        (txn) => {
          txn.put(a, first, expiry);
          txn.del(b);
          txn.put(a, { ...first, joined: 9 });
        },
        { retries: 100 },
      ),
  ];
  return (writes[random.below(writes.length)] as () => Promise<void>)().catch((error: unknown) => {
    if (!hasCode(error, 'NOKV_DUPLICATE')) throw error;
  });
}

/** Compares both indexes with a full scan of the same snapshot, and lets `check` compare the stored entries. */
export async function expectIndexesToMatch(users: Users): Promise<void> {
  const byEmail = await users.index('email', EMAIL);
  const byCity = await users.index('city', CITY);
  await users.view(async (txn) => {
    const rows = (await txn.scan().take(10_000)).map(({ key, value }) => ({ key, value }));
    const expectOrder = async <F extends readonly unknown[]>(
      index: Index<string, User, F>,
      sortKeyOf: (user: User) => string,
    ): Promise<void> => {
      const sorted = rows.toSorted((a, b) =>
        Buffer.compare(Buffer.from(sortKeyOf(a.value)), Buffer.from(sortKeyOf(b.value))),
      );
      expect((await txn.in(index).page({ limit: 10_000 })).rows).toEqual(sorted);
    };
    await expectOrder(byEmail, ({ email }) => email ?? '');
    await expectOrder(
      byCity,
      ({ address, joined }) => `${address?.city ?? ''} ${keyAt(joined ?? 0)}`,
    );
    const emails = rows.flatMap(({ value }) => value.email ?? []);
    expect(new Set(emails).size).toBe(emails.length);
  });
  expect(await users.check()).toMatchObject({ isConsistent: true });
}

/** Returns the options of a call that stops after its first step. */
export function stoppingEarly(): { signal: AbortSignal; onProgress: () => void } {
  const controller = new AbortController();
  return { signal: controller.signal, onProgress: () => controller.abort(new Error('stopped')) };
}
