/** Opening a workdir that is open already: the options `shared` and `lockTimeoutMs`. */
import { rmSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { openDb } from '../../src/api/open.js';
import { CLUSTER } from '../../src/engine/files/mode-file.js';
import { open } from '../../src/index.js';
import { KeyvNokv } from '../../src/keyv/keyv-nokv.js';
import { temporaryDirectory } from '../env/temp-directory.js';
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

  it('refuses other options, and keeps no reference for a refused call', async () => {
    const workdir = temporaryDirectory();
    const db = await open(workdir, { shared: true });
    await expect(open(workdir, { shared: true, durability: 'disk' })).rejects.toMatchObject({
      code: 'NOKV_INVALID',
      details: { option: 'durability' },
    });
    await expect(open(workdir, { shared: true, errorIfExists: true })).rejects.toThrow('already');
    await (await open(workdir, { shared: true, durability: 'os', lockTimeoutMs: 5 })).close();
    await db.close();
    expect(db.isClosed).toBe(true);
  });

  it('opens again after a failure, and while the last handle closes', async () => {
    const workdir = `${temporaryDirectory()}/db`;
    await expect(open(workdir, { shared: true, createIfMissing: false })).rejects.toThrow(
      'no database',
    );
    const closing = (await open(workdir, { shared: true })).close();
    const db = await open(workdir, { shared: true });
    await closing;
    await db.put('key', 'value');
    await db.close();
  });

  it('refuses to join a database whose workdir was deleted', async () => {
    const workdir = `${temporaryDirectory()}/db`;
    const db = await open(workdir, { shared: true });
    rmSync(workdir, { recursive: true });
    await expect(open(workdir, { shared: true })).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
    await db.close().catch(() => undefined);
    await (await open(workdir, { shared: true })).close();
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
