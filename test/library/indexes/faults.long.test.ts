/** Tests defined collections under crashes, stalls and splits, and for programs that may only read. */

import { describe, expect, it } from 'vitest';
import { grantPrefix } from '../../../src/base/auth/catalog-edits.js';
import { Prng } from '../../../src/base/prng.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { classifyKey } from '../../../src/library/indexes/tools/tools.js';
import { createDbEnv } from '../../engine/db-fixture.js';
import { SecuredWorld } from '../../server/access/secured-world.js';
import { seeds } from '../../support/depth.js';
import { rejectionOf } from '../../support/outcomes.js';
import { newEnv } from '../embedded/fixture.js';
import {
  CITY,
  cluster,
  defineUsers,
  EMAIL,
  ENCODINGS,
  expectIndexesToMatch,
  putUsers,
  storedKey,
  type User,
  writeAtRandom,
} from './fixture.js';

describe('an embedded database', () => {
  it('resumes an adoption, a backfill and a rebuild after a crash at every step', async () => {
    const env = newEnv();
    const db = await openDb(env, '/db');
    await putUsers(db.collection<string, User>('users', ENCODINGS), 410);
    await db.sync();
    const disks: (typeof env.fs)[] = [];
    const onProgress = (): void =>
      void disks.push(disks.length % 2 ? env.fs.killClone() : env.fs.crashClone({ seed: disks.length }));
    const users = await defineUsers(db, { adopt: true, onProgress });
    await users.index('email', { ...EMAIL, onProgress });
    await users.rebuild({ onProgress });
    expect(disks).toHaveLength(9);
    for (const disk of disks) {
      await using recovered = await openDb(createDbEnv(2, disk), '/db');
      const resumed = await defineUsers(recovered, { adopt: true });
      await expectIndexesToMatch(resumed);
      expect([await resumed.count(), await recovered.count({ keyEncoding: 'stored' })]).toEqual([410, 3 * 410 + 1]);
    }
  });

  it('keeps rows and entries together through a power loss', async () => {
    const [env, random] = [newEnv(), new Prng(3)];
    const users = await defineUsers(await openDb(env, '/db'));
    await expectIndexesToMatch(users);
    for (const seed of seeds(3, 5)) {
      await Promise.all(Array.from({ length: 3 }, () => writeAtRandom(users, random)));
      for (let i = 0; i < 20; i++) await writeAtRandom(users, random);
      await using recovered = await openDb(createDbEnv(2, env.fs.crashClone({ seed })), '/db');
      await expectIndexesToMatch(await defineUsers(recovered));
    }
  });

  it('starts the TTL of a row and its entries when a stalled commit is evaluated', async () => {
    const env = newEnv();
    const db = await openDb(env, '/db');
    const users = await defineUsers(db);
    await users.index('email', EMAIL);
    const end = await db.parts.writeQueueOrThrow('test').hold();
    const put = users.put('a', { email: 'x' }, { ttlMs: 100 });
    await env.clock.run(300);
    end();
    await put;
    expect((await users.getEntry('a'))?.expiresAt).toBe(env.clock.nowMs() + 100);
    expect(await users.check()).toMatchObject({ isConsistent: true, rows: 1 });
  });

  it('reads synchronously, also read-only, and refuses a plain handle', async () => {
    const env = newEnv();
    const db = await openDb(env, '/db', ENCODINGS);
    const created = await db.define<string, User>('users', ENCODINGS);
    await created.index('email', EMAIL);
    await created.put('a', { email: 'x' });
    expect(() => db.collection('users')).toThrow('it is a defined collection');
    await db.close();
    expect(db.collection('other').name).toBe('other');
    await using reader = await openDb(env, '/db', { readOnly: true });
    const users = await reader.define<string, User>('users', ENCODINGS);
    const byEmail = await users.index('email', EMAIL);
    expect([users.get('a')?.email, byEmail.get(['x'])?.key, byEmail.page().rows.length]).toEqual(['x', 'a', 1]);
    expect(await users.check()).toMatchObject({ isConsistent: true });
    for (const write of [
      () => users.put('b', {}),
      () => users.index('city', CITY),
      () => reader.define('new', ENCODINGS),
    ]) {
      expect(await rejectionOf(write())).toMatchObject({ code: 'NOKV_READ_ONLY' });
    }
    const kinds = [...reader.scan({ keyEncoding: 'stored' })].map(({ key }) => classifyKey(key));
    expect(kinds).toMatchObject(['entry', 'row', 'definition'].map((kind) => ({ kind, path: ['users'] })));
    expect(classifyKey(storedKey(['users'], 'a'))).toBeUndefined();
  });
});

describe('a cluster', () => {
  it('keeps indexes equal to a scan through a backfill, splits and a killed store', async () => {
    const { world, db, other } = await cluster();
    const [random, admin] = [new Prng(5), world.admin()];
    const run = async (): Promise<void> => {
      const [users, old] = [await defineUsers(db), await defineUsers(other)];
      await users.index('email', EMAIL);
      const events = [
        () => admin.split(storedKey(['users', '\0r'], 'u0015')),
        () => Promise.all([users.index('city', CITY), admin.split(storedKey(['users', '\0i1']))]),
        () => world.nap(5).then(() => world.kill(world.leader(3))),
        () => users.rebuild(),
      ];
      for (const event of events) {
        const writes = Array.from({ length: 12 }, (_, i) => writeAtRandom(i % 2 ? users : old, random));
        await Promise.all([event(), ...writes]);
      }
      await expectIndexesToMatch(users);
    };
    await world.settled(run());
  });

  it('lets a read-only role define an existing collection', async () => {
    const world = await new SecuredWorld({ stores: [1] }).start();
    await world.addAccounts({ reader: {}, root: { roles: ['admin'] } });
    const plain = storedKey(['users']);
    await world.change((catalog) =>
      [plain, Buffer.concat([plain.subarray(0, -1), Buffer.of(0xfe, 0)])].reduce(
        (next, prefix) => grantPrefix(next, 'reader', { prefix, isWritable: false }),
        catalog,
      ),
    );
    const [root, reader] = [await world.connectAs('root'), await world.connectAs('reader')];
    const run = async (): Promise<void> => {
      const created = await defineUsers(root);
      await putUsers(created, 3);
      await expectIndexesToMatch(created);
      const users = await defineUsers(reader);
      await expectIndexesToMatch(users);
      expect(await rejectionOf(users.put('a', {}))).toMatchObject({ code: 'NOKV_DENIED' });
      const byEmail = await users.index('email', EMAIL);
      const query = { filter: () => true };
      const list = byEmail.live(query);
      expect((await list.next()).value?.rows).toEqual((await byEmail.find(query)).rows);
      await created.del('u0000');
      expect([(await list.next()).value?.rows.length, await byEmail.count(query)]).toEqual([2, 2]);
    };
    await world.settled(run());
  });
});
