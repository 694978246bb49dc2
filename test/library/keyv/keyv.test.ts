/** Tests behaviour that keyv's users rely on, beyond keyv's own suite. */

import { EventEmitter } from 'node:events';
import { describe, expect, it } from 'vitest';
import { openDb } from '../../../src/library/embedded/open.js';
import { KeyvNokv } from '../../../src/library/keyv/index.js';
import { newEnv, openBytes } from '../embedded/fixture.js';
import { loadPackage } from './packages.js';

type Cache = Omit<KeyvNokv, 'opts'>;
const { Keyv } = await loadPackage<{ Keyv: new (store: KeyvNokv, options?: object) => Cache }>('keyv');

it('keeps namespaces apart without key prefixes', async () => {
  await using db = await openBytes();
  const cacheOf = (namespace: string): Cache => new Keyv(new KeyvNokv(db), { namespace, useKeyPrefix: false });
  const [users, others] = [cacheOf('users'), cacheOf('users2')];
  await users.set('k', 1);
  await users.set('users:k', 2);
  await others.set('k', 3);
  const rows: [string, unknown][] = [];
  for await (const row of users.iterator()) rows.push(row);
  expect(Object.fromEntries(rows)).toEqual({ k: 1, 'users:k': 2 });
  await users.clear();
  expect([await users.get('k'), await others.get('k')]).toEqual([undefined, 3]);
});

it('keeps the rows of both namespaces when a second Keyv takes an adapter that is in use', async () => {
  await using db = await openBytes();
  const store = new KeyvNokv(db);
  const first = new Keyv(store, { namespace: 'a', throwOnErrors: true });
  await first.set('k', 1);
  const second = new Keyv(store, { namespace: 'b' });
  await second.set('k', 2);
  await expect(first.clear()).rejects.toThrow('its own new KeyvNokv');
  expect([await first.get('k'), await second.get('k')]).toEqual([1, 2]);
});

describe.each(['keyv4', 'keyv', 'keyv6'])('with the package %s', async (name) => {
  const { default: AnyKeyv } = await loadPackage<{ default: new (options: object) => Cache }>(name);

  it('refuses a second namespace on one adapter, and keeps serving the first', async () => {
    await using db = await openBytes();
    const store = new KeyvNokv(db);
    const pages = new AnyKeyv({ store, namespace: 'pages' });
    const samePages = new AnyKeyv({ store, namespace: 'pages' });
    expect(() => new AnyKeyv({ store, namespace: 'users' })).toThrow('its own new KeyvNokv');
    const users = new AnyKeyv({ store: new KeyvNokv(db), namespace: 'users' });
    await pages.set('k', 1);
    await users.set('k', 2);
    expect(await samePages.get('k')).toBe(1);
    await pages.clear();
    expect([await pages.get('k'), await users.get('k')]).toEqual([undefined, 2]);
  });

  it('does not mistake listeners that forward errors for further Keyv instances', async () => {
    await using db = await openBytes();
    const [store, application] = [new KeyvNokv(db), new EventEmitter()];
    store.on('error', (error) => application.emit('error', error));
    const cache = new AnyKeyv({ store, namespace: 'before' });
    store.on('error', (error) => application.emit('error', error));
    expect(store.opts.dialect).toBe('sqlite');
    store.namespace = 'after';
    expect(() => new AnyKeyv({ store, namespace: 'other' })).toThrow('its own new KeyvNokv');
    expect(store.namespace).toBe('after');
    await cache.set('k', 1);
    expect(await cache.get('k')).toBe(1);
  });
});

describe('with keyv 6', async () => {
  const { Keyv: Keyv6 } = await loadPackage<{ Keyv: typeof Keyv }>('keyv6');

  it('reports the result of deleteMany for each key', async () => {
    await using db = await openBytes();
    const cache = new Keyv6(new KeyvNokv(db), { namespace: 'n' });
    await cache.setMany(['a', 'b', 'c'].map((key) => ({ key, value: 1 })));
    expect(await cache.deleteMany(['a', 'x', 'b', 'a'])).toEqual([true, false, true, false]);
    expect(await cache.hasMany(['a', 'c'])).toEqual([false, true]);
    expect([await cache.delete('c'), await cache.delete('c')]).toEqual([true, false]);
  });

  it('stores a TTL as a duration', async () => {
    const env = newEnv();
    await using db = await openDb(env, '/db');
    await new Keyv6(new KeyvNokv(db)).set('k', 1, 60_000);
    expect(db.has('k')).toBe(true);
    env.clock.advance(60_001);
    expect(db.has('k')).toBe(false);
  });

  it('iterates only over keys that it can get', async () => {
    await using db = await openBytes();
    const plain = new Keyv6(new KeyvNokv(db));
    await plain.set('own', 1);
    await new Keyv6(new KeyvNokv(db), { namespace: 'n' }).set('other', 2);
    const rows: [string, unknown][] = [];
    for await (const row of plain.iterator()) rows.push(row);
    expect(rows).toEqual([['own', 1]]);
  });
});

it('deletes a key whose write is still in flight', async () => {
  await using db = await openBytes();
  const store = new KeyvNokv(db);
  await Promise.all([store.set('k', 'stale'), store.delete('k')]);
  expect(await store.get('k')).toBeUndefined();
});

it.each([Number.MAX_SAFE_INTEGER, Number.MAX_VALUE, Infinity])('accepts a ttl of %d', async (ttl) => {
  await using db = await openBytes();
  const store = new KeyvNokv(db);
  await store.set('k', 'v', ttl);
  expect(await store.get('k')).toBe('v');
});

it('refuses `has` once its shared handle is closed, although another handle is open', async () => {
  const env = newEnv();
  const closed = await openDb(env, '/db', { shared: true });
  await using other = await openDb(env, '/db', { shared: true });
  const store = new KeyvNokv(closed);
  await other.put('a', '1');
  await closed.close();
  await expect(store.has('a')).rejects.toMatchObject({ code: 'NOKV_CLOSED' });
});

describe.each([true, false])('nested namespaces with useKeyPrefix %s', (useKeyPrefix) => {
  // keyv 5 removes only the first part of such a namespace from the keys that it lists.
  const entriesOf = async (cache: Cache): Promise<unknown[]> => {
    const rows: unknown[] = [];
    for await (const [key, value] of cache.iterator()) rows.push([key.split(':').at(-1), value]);
    return rows;
  };

  it('do not list or clear the rows of a longer one', async () => {
    await using db = await openBytes();
    const caches = ['app', 'app:sessions', 'app:sessions:old'].map(
      (namespace) => new Keyv(new KeyvNokv(db), { namespace, useKeyPrefix }),
    );
    for (const [i, cache] of caches.entries()) await cache.set('k', i);
    for (const [i, cache] of caches.entries()) {
      expect(await entriesOf(cache)).toEqual([['k', i]]);
      await cache.clear();
      expect([await cache.get('k'), await db.count()]).toEqual([undefined, caches.length - i - 1]);
    }
  });

  it('read, replace and delete the rows that have the namespace as plain text', async () => {
    await using db = await openBytes();
    const prefix = useKeyPrefix ? 'app:sessions:' : 'app:sessions:\xff';
    for (const key of 'abcd') await db.put(Buffer.from(prefix + key, 'latin1'), JSON.stringify({ value: 'old' }));
    const cache = new Keyv(new KeyvNokv(db), { namespace: 'app:sessions', useKeyPrefix });
    await cache.set('b', 'new');
    expect([await cache.delete('c'), await cache.has('a'), await cache.get('a')]).toEqual([true, true, 'old']);
    expect(await cache.getMany(['a', 'b', 'c'])).toEqual(['old', 'new', undefined]);
    expect(await entriesOf(cache)).toEqual([
      ['a', 'old'],
      ['b', 'new'],
      ['d', 'old'],
    ]);
    expect(await db.count()).toBe(3);
    await cache.clear();
    expect(await db.count()).toBe(0);
  });
});

it('spares collections when it clears without a namespace', async () => {
  await using db = await openBytes();
  await db.collection('users').put('ada', 'Ada');
  const store = new KeyvNokv(db);
  await store.set('k', 'v');
  await store.clear();
  expect([await store.get('k'), await db.collection('users').count()]).toEqual([undefined, 1]);
});
