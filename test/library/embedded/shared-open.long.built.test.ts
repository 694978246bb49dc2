/** Opening a workdir that is open already: the options `shared` and `lockTimeoutMs`. */

import { cpSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { CLUSTER } from '../../../src/engine/files/mode-file.js';
import { open } from '../../../src/index.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { KeyvNokv } from '../../../src/library/keyv/keyv-nokv.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { newEnv } from './fixture.js';

describe('the option shared', () => {
  it('gives each call its own encodings, and closes the database with the last handle', async () => {
    const workdir = temporaryDirectory();
    const [bytes, json] = await Promise.all([
      open(workdir, { shared: true }),
      open(`${workdir}/.`, { shared: true, keyEncoding: 'utf8', valueEncoding: 'json' }),
    ]);
    await json.transaction((txn) => txn.put('key', [1]));
    expect(Buffer.from(bytes.get('key')!).toString()).toBe('[1]');
    void json.put('unawaited', 2);
    await json.close();
    await json.close();
    expect(bytes.has('unawaited')).toBe(true);
    await bytes.close();
    expect(bytes.isClosed).toBe(true);
    await (await open(workdir)).close();
  });

  it('refuses a write through another handle inside the function of a transaction', async () => {
    const workdir = temporaryDirectory();
    await using db = await open(workdir, { shared: true });
    await using other = await open(workdir, { shared: true });
    const defined = await other.define('defined');
    for (const place of [other, other.collection('plain'), defined]) {
      await expect(db.transaction(() => void place.put('key', 'value'))).rejects.toThrow('txn.in');
      expect(place.has('key')).toBe(false);
    }
  });

  it.each(['settle', 'close'] as const)('lets the watches of a handle deliver at %s', async (call) => {
    const workdir = temporaryDirectory();
    const options = { shared: true, keyEncoding: 'utf8', valueEncoding: 'json' } as const;
    await using other = await open(workdir, options);
    await using db = await open(workdir, options);
    const keys: string[] = [];
    void (async () => {
      for await (const change of db.watch()) if (change.type === 'put') keys.push(change.key);
    })();
    await Promise.all([other.put('a', 1), other.put('b', 2)]);
    await db[call]();
    expect(keys).toEqual(['a', 'b']);
  });

  it('refuses other options, and keeps no reference for a refused call', async () => {
    const workdir = temporaryDirectory();
    const db = await open(workdir, { shared: true });
    await expect(open(workdir, { shared: true, durability: 'os' })).rejects.toMatchObject({
      code: 'NOKV_INVALID',
      details: { option: 'durability' },
    });
    await expect(open(workdir, { shared: true, errorIfExists: true })).rejects.toThrow('already');
    await (await open(workdir, { shared: true, durability: 'disk', lockTimeoutMs: 5 })).close();
    await db.close();
    expect(db.isClosed).toBe(true);
  });

  it('opens again after a failure, and while the last handle closes', async () => {
    const workdir = `${temporaryDirectory()}/db`;
    await expect(open(workdir, { shared: true, createIfMissing: false })).rejects.toThrow('no database');
    const closing = (await open(workdir, { shared: true })).close();
    const db = await open(workdir, { shared: true });
    await closing;
    await db.put('key', 'value');
    await db.close();
  });

  const empty = (workdir: string): void => {
    for (const name of readdirSync(workdir)) rmSync(`${workdir}/${name}`, { recursive: true });
  };
  it.each<[string, (workdir: string, other: string) => void]>([
    ['deleted', (workdir) => rmSync(workdir, { recursive: true })],
    ['emptied', empty],
    [
      'replaced',
      (workdir, other) => {
        renameSync(workdir, `${workdir}.old`);
        renameSync(other, workdir);
      },
    ],
    [
      'filled with other files',
      (workdir, other) => {
        empty(workdir);
        cpSync(other, workdir, { recursive: true });
      },
    ],
  ])('refuses to join a database whose workdir was %s', async (_, change) => {
    const [workdir, other] = [`${temporaryDirectory()}/db`, `${temporaryDirectory()}/other`];
    await (await open(other)).close();
    const db = await open(workdir, { shared: true });
    await db.put('old', '');
    change(workdir, other);
    await expect(open(workdir, { shared: true })).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
    await db.close().catch(() => undefined);
    const reopened = await open(workdir, { shared: true });
    expect(reopened.has('old')).toBe(false);
    await reopened.close();
  });

  it('refuses the calls of a closed handle and of its collections, as a closed database does', async () => {
    const other = await open(':memory:', { shared: true });
    const [handle, unshared] = [await open(':memory:', { shared: true }), await open(':memory:')];
    const outcomes = async (db: typeof handle): Promise<string[]> => {
      const calls = [db, db.collection('users')].flatMap((rows): (() => unknown)[] => [
        ...[() => rows.get('a'), () => rows.getMany(['a']), () => rows.getAsync('a')],
        ...[() => rows.getEntry('a'), () => rows.has('a'), () => rows.versions('a')],
        ...[() => rows.put('a', ''), () => rows.add('a', 1), () => rows.del('a')],
        ...[() => rows.deleteRange('a', 'b'), () => rows.clear(), () => rows.count()],
        ...[() => rows.estimate(), () => rows.scan(), () => rows.iterator(), () => rows.watch()],
        ...[() => rows.snapshot(), () => rows.begin(), () => rows.collections()],
        ...[() => rows.transaction(() => 1), () => rows.update(() => 1), () => rows.view(() => 1)],
        ...[() => rows.lock('a'), () => rows.tryLock('a'), () => rows.election('a').leader()],
        () => rows.batch([{ type: 'del', key: 'a', in: rows.collection('inner') }]),
      ]);
      calls.push(...[() => db.sync(), () => db.flush(), () => db.stats(), () => db.handle]);
      await db.close();
      expect(db.isClosed).toBe(true);
      const codeOf = (error: unknown): string => (error as { code: string }).code;
      return Promise.all(
        calls.map(async (call) => {
          try {
            const rejected = (error: unknown): string => `rejects ${codeOf(error)}`;
            return await Promise.resolve(call()).then(String, rejected);
          } catch (error) {
            return `throws ${codeOf(error)}`;
          }
        }),
      );
    };
    const found = await outcomes(handle);
    expect(found).toEqual(await outcomes(unshared));
    expect(new Set(found)).toEqual(new Set(['throws NOKV_CLOSED', 'rejects NOKV_CLOSED']));
    await expect(other.update((txn) => txn.in(handle.collection('users')))).rejects.toMatchObject({
      code: 'NOKV_CLOSED',
    });
    await other.put('a', '');
    await other.close();
  });

  it('ends what the closed handle has left open, and nothing else', async () => {
    const workdir = temporaryDirectory();
    const opened = async () => {
      const db = await open(workdir, { shared: true });
      const rows = db.collection('users');
      await rows.put('a', '');
      const held = { scan: rows.scan(), snapshot: rows.snapshot(), txn: rows.begin() };
      const change = rows.watch({ prefix: 'b' }).next();
      for (let i = 0; i < 200; i++) rows.snapshot().close();
      return { db, rows, change, ...held };
    };
    const [old, fresh] = [await opened(), await opened()];
    await old.db.followBackup(temporaryDirectory());
    const running = old.rows.transaction(async (txn) => {
      txn.put('lost', '');
      await old.db.close();
    });
    await expect(running).rejects.toThrow('closed');
    expect(await old.change).toMatchObject({ done: true });
    expect(() => old.scan.next()).toThrow('the database is closed');
    expect([old.snapshot.isOpen, old.txn.isOpen]).toEqual([false, false]);
    expect([fresh.snapshot.isOpen, fresh.txn.isOpen]).toEqual([true, true]);
    expect(fresh.scan.next()).toBeDefined();
    expect(fresh.rows.has('lost')).toBe(false);
    await fresh.rows.put('b', '');
    expect(await fresh.change).toMatchObject({ done: false });
    await fresh.db.followBackup(temporaryDirectory());
    await fresh.db.close();
  });

  it('ends the locks, waiters and observers of the closed handle', async () => {
    const env = newEnv();
    const old = await openDb(env, '/shared-locks', { shared: true });
    const fresh = await openDb(env, '/shared-locks', { shared: true });
    const leadership = await old.election('leader').campaign('old', { ttlMs: 300 });
    const kept = await fresh.lock('kept');
    const waiter = old.lock('kept').catch((error: unknown) => error);
    const observer = old.election('leader').observe();
    await observer.next();
    const observed = observer.next();
    const campaign = fresh.election('leader').campaign('new');
    await env.clock.run(10);
    await old.close();
    expect([leadership.isHeld, kept.isHeld]).toEqual([false, true]);
    await env.clock.run(2000);
    expect(await waiter).toMatchObject({ code: 'NOKV_CLOSED' });
    expect(await observed).toMatchObject({ done: true });
    expect((await campaign).token).toBeGreaterThan(leadership.token);

    // The clock stands still, so only the release can wake the waiter of another handle.
    const third = await openDb(env, '/shared-locks', { shared: true });
    const next = third.lock('kept');
    await env.clock.run(10);
    await kept.unlock();
    expect((await next).isHeld).toBe(true);
    await Promise.all([fresh.close(), third.close()]);
  });

  it('gives a handle that the Keyv adapter accepts', async () => {
    const db = await open(temporaryDirectory(), { shared: true });
    const store = new KeyvNokv(db);
    await store.set('key', 'value');
    expect(await store.get('key')).toBe('value');
    await db.close();
  });

  it('is suggested to a second open in the same process', async () => {
    const workdir = temporaryDirectory();
    const db = await open(workdir);
    await expect(open(workdir)).rejects.toMatchObject({
      code: 'NOKV_LOCKED',
      hint: expect.stringMatching(/^This process .* shared: true/),
    });
    await db.close();
  });
});

describe('the option lockTimeoutMs', () => {
  it('waits until the holder has closed the database', async () => {
    const env = newEnv();
    const holder = await openDb(env, '/db');
    const opening = openDb({ ...env, executor: newEnv().executor }, '/db', { lockTimeoutMs: 5000 });
    await env.clock.run(4000);
    await holder.put('last', 'write');
    await holder.close();
    await env.clock.run(100);
    expect((await opening).has('last')).toBe(true);
    expect(env.log.of('waiting for the workdir lock')).toHaveLength(1);
  });

  it('fails when the time is over, and not before', async () => {
    const env = newEnv();
    await openDb(env, '/db');
    let failure: unknown;
    openDb(env, '/db', { lockTimeoutMs: 1010 }).catch((error: unknown) => (failure = error));
    await env.clock.run(1009);
    expect(failure).toBeUndefined();
    await env.clock.run(2);
    await expect.poll(() => failure).toMatchObject({ code: 'NOKV_LOCKED' });
  });

  it('refuses a workdir that the holder has given to a cluster', async () => {
    const env = newEnv();
    const holder = await openDb(env, '/db');
    const opening = openDb(env, '/db', { lockTimeoutMs: 5000 }).catch((error: unknown) => error);
    await env.clock.run(100);
    const mode = Buffer.from(JSON.stringify({ mode: CLUSTER }));
    env.fs.open('/db/MODE.json', 'create').write(mode, 0, mode.length, 0);
    await holder.close();
    await env.clock.run(100);
    expect(await opening).toMatchObject({ code: 'NOKV_MODE' });
    env.fs.lockDirectory('/db').release();
  });
});
