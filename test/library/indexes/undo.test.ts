/** `nokv undo` keeps the indexes of defined collections right. */

import { expect, it } from 'vitest';
import { reachCluster } from '../../../src/library/client/reach-cluster.js';
import { classifyKey, type MarkedIndexes } from '../../../src/library/indexes/tools/tools.js';
import { type LeftKey, type UndoOptions, undoRange } from '../../../src/tools/undo/undo.js';
import { text } from '../../support/utf8.js';
import {
  CITY,
  cluster,
  defineUsers,
  EMAIL,
  ENCODINGS,
  expectIndexesToMatch,
  keyAt,
  putUsers,
  storedKey,
  userAt,
} from './fixture.js';

async function stage() {
  const { world, db, settled } = await cluster();
  const env = world.clientEnv();
  const reached = await settled(reachCluster(env, world.addresses));
  const [left, marked]: [LeftKey[], MarkedIndexes[]] = [[], []];
  return {
    db,
    settled,
    marked,
    left: () =>
      left
        .splice(0)
        .map(({ key, reason }) => `${text(classifyKey(key)?.key ?? key.subarray(-1))} ${reason}`)
        .sort(),
    undo: (options: Partial<UndoOptions>) =>
      undoRange(env, reached, {
        prefix: new Uint8Array(0),
        onLeftAlone: (key) => Promise.resolve(left.push(key)),
        onMarked: (one) => marked.push(one),
        ...options,
      }),
    /** Returns a time that lies after all earlier writes and before all later ones. */
    now: async () => {
      await world.nap(200);
      const nowMs = env.clock.nowMs();
      await world.nap(200);
      return nowMs;
    },
  };
}

const USERS = { path: ['users'], prefixOf: () => Promise.resolve(undefined) };

it.each([
  ['the database', {}],
  ['a collection', { prefix: storedKey(['users']), collection: USERS }],
])('an undo of %s swaps claims back, keeps expiry times and lists duplicates', async (_, selection) => {
  const { db, settled, undo, now, left, marked } = await stage();
  const scenario = async (): Promise<void> => {
    const users = await defineUsers(db);
    await users.index('email', EMAIL);
    await putUsers(users, 8);
    await users.put(keyAt(2), userAt(2), { ttlMs: 3_600_000 });
    const asOf = await now();
    await users.batch([
      { type: 'put', key: keyAt(0), value: userAt(1) },
      { type: 'put', key: keyAt(1), value: userAt(0) },
      ...[2, 3, 4, 5].map((i) => ({ type: 'del' as const, key: keyAt(i) })),
      { type: 'put', key: 'z', value: userAt(3) },
    ]);
    await users.index('city', CITY);
    const until = await now();
    await users.put('later', userAt(4));
    await users.put(keyAt(5), {});
    await users.del(keyAt(5));
    const counts = { restored: 4, deleted: 1, writtenLater: 1, refused: 1, examined: 9 };
    for (const isDryRun of [true, false]) {
      expect(await users.get('z')).toEqual(userAt(3));
      expect(await undo({ ...selection, asOf, until, isDryRun })).toMatchObject(counts);
      expect(left()).toEqual(['u0004 duplicate', 'u0005 written-later']);
    }
    expect(await users.getMany([0, 1, 2, 3].map(keyAt))).toEqual([0, 1, 2, 3].map(userAt));
    expect((await users.getEntry(keyAt(2)))?.expiresAt).toBeGreaterThan(0);
    await expectIndexesToMatch(users);
    expect(marked).toEqual([]);
  };
  await settled(scenario());
});

it('restores a deleted definition and rebuilds its indexes, and leaves an adopted collection alone', async () => {
  const { db, settled, undo, now, left, marked } = await stage();
  const scenario = async (): Promise<void> => {
    const users = await defineUsers(db);
    const byEmail = await users.index('email', EMAIL);
    await putUsers(users, 3);
    await db.collection('old', ENCODINGS).put('k', { n: 1 });
    const asOf = await now();
    await db.clear({ prefix: storedKey(['users']).subarray(0, -1) });
    const adopted = await db.define('old', { ...ENCODINGS, adopt: true });
    expect(await undo({ asOf })).toMatchObject({ restored: 4, deleted: 0, refused: 2 });
    expect(left()).toEqual(['k redefined', 'k redefined']);
    expect(await adopted.check()).toMatchObject({ isConsistent: true, rows: 1 });
    expect(marked).toEqual([]);
    expect((await byEmail.get(['0@x']))?.key).toBe(keyAt(0));
    await expectIndexesToMatch(users);
    expect(await users.count()).toBe(3);
  };
  await settled(scenario());
});

it('keeps the mark of an index whose rebuild meets a duplicate, and undoes a swap under it', async () => {
  const { db, settled, undo, now, left, marked } = await stage();
  const scenario = async (): Promise<void> => {
    const users = await defineUsers(db);
    await expectIndexesToMatch(users);
    await putUsers(users, 3);
    await db.put(storedKey(['users', '\0r'], 'twin'), JSON.stringify(userAt(2)));
    const beforeClear = await now();
    await db.clear({ prefix: storedKey(['users']).subarray(0, -1) });
    await undo({ asOf: beforeClear });
    expect(marked).toEqual([{ path: ['users'], indexes: ['email'] }]);
    expect(await users.indexes()).toMatchObject([{ state: 'stale' }, { state: 'ready' }]);
    const asOf = await now();
    for (const i of [0, 1]) await db.put(storedKey(['users', '\0r'], keyAt(i)), JSON.stringify(userAt(1 - i)));
    for (const isDryRun of [true, false]) expect(await undo({ asOf, isDryRun })).toMatchObject({ restored: 2 });
    expect([left(), await users.get(keyAt(0))]).toEqual([[], userAt(0)]);
  };
  await settled(scenario());
});

it('leaves the collections of the library out of Redis database 0, and reports their keys in that database', async () => {
  const { db, settled, undo, now } = await stage();
  const scenario = async (): Promise<void> => {
    const [users, notes] = [await defineUsers(db), db.collection('notes')];
    await db.put('plain', 'old');
    const asOf = await now();
    await Promise.all([db.del('plain'), putUsers(users, 2), notes.put('n', 'x')]);
    const until = await now();
    expect(await undo({ asOf, database: 0 })).toMatchObject({ restored: 1, deleted: 0, examined: 1 });
    expect([await db.has('plain'), await users.count(), await notes.count()]).toEqual([true, 2, 1]);

    await notes.put('n', 'later');
    const left: LeftKey[] = [];
    const onLeftAlone = (key: LeftKey): Promise<unknown> => Promise.resolve(left.push(key));
    await undo({ asOf, until, prefix: storedKey(['notes']), onLeftAlone });
    expect(left).toMatchObject([{ database: 0, reason: 'written-later' }]);
  };
  await settled(scenario());
});

it('an undo restores the rows and the index entries of a collection with the encoding object', async () => {
  const { db, settled, undo, now } = await stage();
  const scenario = async (): Promise<void> => {
    const users = await db.define('users', { keyEncoding: 'utf8', valueEncoding: 'object' });
    const byBirth = await users.index('born', { fields: ['born'], unique: true });
    const ada = { name: 'Ada', born: new Date(5) };
    await users.put('ada', ada);
    const asOf = await now();
    await users.put('ada', { born: new Date(6) });
    await undo({ asOf });
    expect((await byBirth.get([ada.born]))?.value).toEqual(ada);
    expect(await users.check()).toMatchObject({ isConsistent: true });
  };
  await settled(scenario());
});

it('an undo leaves the rows of an upgraded collection alone, and undoes the writes after the upgrade', async () => {
  const { db, settled, undo, now, left } = await stage();
  const scenario = async (): Promise<void> => {
    await putUsers(await defineUsers(db), 2);
    const beforeUpgrade = await now();
    const users = await defineUsers(db, { version: 2, upgrade: { 2: () => ({ joined: 7 }) } });
    const afterUpgrade = await now();
    await users.del(keyAt(0));
    await undo({ asOf: afterUpgrade });
    expect(left()).toEqual([]);
    await undo({ asOf: beforeUpgrade });
    expect(left()).toEqual(['u0000 redefined', 'u0001 redefined']);
    expect(await users.getMany([keyAt(0), keyAt(1)])).toEqual([{ joined: 7 }, { joined: 7 }]);
  };
  await settled(scenario());
});
