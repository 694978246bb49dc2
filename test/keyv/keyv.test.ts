/** What users of keyv rely on, beyond its suite. */
import { expect, it } from 'vitest';
import { KeyvNokv } from '../../src/keyv/index.js';
import { openBytes } from '../api/fixture.js';
import { loadPackage } from './packages.js';

type Cache = Pick<KeyvNokv, 'get' | 'set' | 'clear' | 'iterator'>;
const { Keyv } = await loadPackage<{ Keyv: new (store: KeyvNokv, options?: object) => Cache }>(
  'keyv',
);

it('keeps namespaces apart without key prefixes', async () => {
  const db = await openBytes();
  const cacheOf = (namespace: string): Cache =>
    new Keyv(new KeyvNokv(db), { namespace, useKeyPrefix: false });
  const [users, others] = [cacheOf('users'), cacheOf('users2')];
  await users.set('k', 1);
  await users.set('users:k', 2);
  await others.set('k', 3);
  const rows: [string, unknown][] = [];
  for await (const row of users.iterator()) rows.push(row);
  expect(Object.fromEntries(rows)).toEqual({ k: 1, 'users:k': 2 });
  await users.clear();
  expect([await users.get('k'), await others.get('k')]).toEqual([undefined, 3]);
  await db.close();
});

it('finds its rows after a second Keyv has taken the same adapter', async () => {
  const db = await openBytes();
  const store = new KeyvNokv(db);
  const first = new Keyv(store, { namespace: 'a' });
  await first.set('k', 1);
  await new Keyv(store, { namespace: 'b' }).clear();
  expect(await first.get('k')).toBe(1);
  await db.close();
});

it('deletes a key whose write is still under way', async () => {
  const db = await openBytes();
  const store = new KeyvNokv(db);
  await Promise.all([store.set('k', 'stale'), store.delete('k')]);
  expect(await store.get('k')).toBeUndefined();
  await db.close();
});

it.each([Number.MAX_SAFE_INTEGER, Number.MAX_VALUE, Infinity])('takes a ttl of %d', async (ttl) => {
  const db = await openBytes();
  const store = new KeyvNokv(db);
  await store.set('k', 'v', ttl);
  expect(await store.get('k')).toBe('v');
  await db.close();
});
