/** The forms of database on which defined collections must behave alike, and the data that their tests share. */

import { expect } from 'vitest';
import { hasCode } from '../../../src/base/errors.js';
import type { Prng } from '../../../src/base/prng.js';
import type { Database, DefinedCollection } from '../../../src/library/types/database.js';
import type { Index } from '../../../src/library/types/defined.js';
import {
  type ClusterForm,
  ENCODINGS,
  type Form,
  startClusterForm,
  startEmbedded,
  storedKey,
} from '../../conformance/forms.js';

export { ENCODINGS, type Form, storedKey };

export interface User {
  readonly email?: string | null;
  readonly address?: { readonly city: string };
  readonly joined?: number;
  readonly aliases?: readonly string[];
}
export type Users = DefinedCollection<string, User>;

export const EMAIL = { fields: ['email'], unique: true } as const;
export const CITY = { fields: ['address.city', 'joined'] } as const;
export const ALIASES = {
  fields: ['aliases'],
  each: 'aliases',
  ignoreCase: ['aliases'],
  sparse: true,
  unique: true,
} as const;

export const defineUsers = (db: Database, options?: object): Promise<Users> =>
  db.define<string, User>('users', { ...ENCODINGS, ...options });

/** The first index, the other indexes, the rows and the definition of `users` each have a region. */
export const cluster = (): Promise<ClusterForm> =>
  startClusterForm({ isStored: true, cuts: ['\0i2', '\0r', '\0z'].map((part) => storedKey(['users', part])) });

export const FORMS: readonly (readonly [string, () => Promise<Form>])[] = [
  ['an embedded database', () => startEmbedded('one process', { isStored: true })],
  ['a shared handle', () => startEmbedded('a shared handle', { isStored: true })],
  ['a member of a shared database', () => startEmbedded('another member', { isStored: true })],
  ['a cluster', cluster],
];

export const keyAt = (i: number): string => `u${String(i).padStart(4, '0')}`;
export const userAt = (i: number): User => ({
  email: `${i}@x`,
  address: { city: `c${i % 3}` },
  joined: i,
});

/** Every second user has two entries in the index `ALIASES`, and the others have none. */
export const aliasedUserAt = (i: number): User => ({
  ...userAt(i),
  ...(i % 2 === 0 && { aliases: [`A${i}`, `a${i}`, `B${i}`] }),
});

export function putUsers(
  rows: { batch(operations: { type: 'put'; key: string; value: User }[]): Promise<void> },
  count: number,
  valueAt = userAt,
): Promise<void> {
  return rows.batch(Array.from({ length: count }, (_, i) => ({ type: 'put', key: keyAt(i), value: valueAt(i) })));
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
    await expectOrder(byCity, ({ address, joined }) => `${address?.city ?? ''} ${keyAt(joined ?? 0)}`);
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
