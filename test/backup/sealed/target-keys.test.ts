/** The keys of a backup target: wrong ones, changed ones, and key files that are lost, delayed or foreign. */

import { describe, expect, it } from 'vitest';
import { changeKeyWith } from '../../../src/backup/change-key.js';
import { describeWith, listWith } from '../../../src/backup/list-backups.js';
import { chainIds } from '../../../src/backup/log/chain.js';
import { chainFolder, chainName, chunkFolder, headName } from '../../../src/backup/log/layout.js';
import { pruneWith } from '../../../src/backup/prune-backups.js';
import { type RestoreOptions, restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { ForwardingStore } from '../../../src/backup/target/forwarding-store.js';
import { claimTarget, locationOf, openTarget } from '../../../src/backup/target/target.js';
import { verifyWith } from '../../../src/backup/verify-backups.js';
import { NokvError } from '../../../src/base/errors.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { SMALL } from '../../crash/simulation.js';
import { filesBelow, flip } from '../../engine/db-fixture.js';
import { createFile, replaceFile } from '../../support/files.js';
import { BACKUPS, envOn, expectSealed, openOn, rowsOf } from '../backup-fixture.js';
import { drive } from '../log/log-fixture.js';

const keyOf = (seed: number): Uint8Array => Uint8Array.from({ length: 32 }, (_, i) => 200 - i + seed);
const [A, B, C] = [keyOf(0), keyOf(1), keyOf(2)];
const [MARKER, KEY_FILE] = [`${BACKUPS}/NOKV-BACKUPS`, `${BACKUPS}/NOKV-KEY`];
const PLAIN_MARKER = '{"format":"nokv-backups","version":1}';
const SECRET = 'top secret';

const denied = (reason: string): object => ({ code: 'NOKV_DENIED', details: { reason } });
const stateOf = (fs: MemFs): string[] =>
  filesBelow(fs, BACKUPS).map((path) => `${path} ${Buffer.from(fs.readFile(path)).toString('hex')}`);

/** Returns an open database with one backup. */
async function backedUp(backupKey: Uint8Array | false = A, seed = 1) {
  const { db, env } = await openOn(undefined, seed, { compression: 'none' });
  await db.put(SECRET, SECRET.repeat(200));
  await db.backup(BACKUPS, { backupKey });
  return { db, env, fs: env.fs, rows: rowsOf(db) };
}

async function restored(fs: MemFs, options: RestoreOptions): Promise<string[]> {
  const env = envOn(fs.killClone(), 99);
  await drive(env.clock, restoreWith(env, BACKUPS, '/new', options, SMALL));
  const { encryptionKey = false } = options;
  const db = await openDb(env, '/new', { ...SMALL, encryptionKey });
  return Promise.resolve(rowsOf(db)).finally(() => db.close());
}

describe('a key that does not fit', () => {
  it.each([
    ['key-wrong', A, { backupKey: B }],
    ['key-missing', A, {}],
    ['key-missing', A, { backupKey: false }],
    ['not-encrypted', false, { backupKey: A }],
  ] as const)('gives %s, and writes nothing', async (reason, key, options) => {
    const { db, env, fs } = await backedUp(key);
    const before = fs.operations().length;
    for (const call of [
      () => db.backup(BACKUPS, options),
      () => db.followBackup(BACKUPS, options),
      () => describeWith(env, BACKUPS, options),
      () => verifyWith(env, BACKUPS, options),
      () => pruneWith(env, BACKUPS, 1, options),
      () => restoreWith(env, BACKUPS, '/new', options),
    ]) {
      await expect(call()).rejects.toMatchObject(denied(reason));
    }
    const ofChange = denied(key === false ? 'not-encrypted' : 'key-wrong');
    await expect(changeKeyWith(env, BACKUPS, { from: B, to: C })).rejects.toMatchObject(ofChange);
    const operations = fs.operations().slice(before);
    expect(operations.filter(({ op, path }) => !path.startsWith('/db') && !/^(read|open|stat|list)/.test(op))).toEqual(
      [],
    );
    await db.close();
  });

  it('makes listBackups point to describeBackups', async () => {
    const { db, env } = await backedUp();
    const hint = expect.stringContaining('describeBackups') as string;
    expect(() => listWith(env, BACKUPS)).toThrow(expect.objectContaining({ code: 'NOKV_DENIED', hint }) as Error);
    await db.close();
  });
});

describe('a plain target', () => {
  it('is created only with an explicit false while NOKV_BACKUP_KEY is set', async () => {
    const env = { ...envOn(), keyVariables: { backupKey: 'NOKV_BACKUP_KEY' } };
    const db = await openDb(env, '/db', SMALL);
    await expect(db.backup(BACKUPS)).rejects.toThrow('NOKV_BACKUP_KEY is set');
    await expect(db.followBackup(BACKUPS)).rejects.toThrow('NOKV_BACKUP_KEY is set');
    expect(env.fs.stat(BACKUPS)).toBeUndefined();
    await db.backup(BACKUPS, { backupKey: false });
    expect(await db.backup(BACKUPS)).toMatchObject({ id: 2 });
    await db.close();
  });

  it('restores a backup by its id without the permission to list', async () => {
    const { db, env } = await backedUp(false);
    const refuse = (): Promise<never> => Promise.reject(new NokvError('NOKV_REFUSED', 'Cannot list'));
    const store = Object.assign(new ForwardingStore(await openTarget(env, BACKUPS)), {
      list: refuse,
      listDirect: refuse,
    });
    const reader = { ...envOn(env.fs, 2), openS3: () => Promise.resolve(store) };
    expect(await restoreWith(reader, 's3://bucket/shop', '/new', { id: 1 })).toMatchObject({
      id: 1,
    });
    await expect(claimTarget(store)).rejects.toThrow('Cannot list');
    await db.close();
  });

  it('stays plain beside an encrypted file of its user', async () => {
    const { db, fs, rows } = await backedUp(false);
    for (const digits of [40, 64, 128]) createFile(fs, `${BACKUPS}/${'a'.repeat(digits)}.enc`, 'x');
    expect(await db.backup(BACKUPS)).toMatchObject({ id: 2 });
    expect(await restored(fs, {})).toEqual(rows);
    await expect(db.backup(BACKUPS, { backupKey: A })).rejects.toMatchObject(denied('not-encrypted'));
    await db.close();
  });

  it('keeps its backups if the marker of an encrypted target lands on it', async () => {
    const [{ db, fs, env, rows }, other] = [await backedUp(false), await backedUp(A, 2)];
    replaceFile(fs, MARKER, other.fs.readFile(MARKER));
    await expect(db.backup(BACKUPS, { backupKey: A })).rejects.toMatchObject(denied('not-encrypted'));
    await expect(pruneWith(env, BACKUPS, 1)).rejects.toMatchObject({
      hint: expect.stringContaining(PLAIN_MARKER),
    });
    replaceFile(fs, MARKER, PLAIN_MARKER);
    expect(await restored(fs, {})).toEqual(rows);
    for (const one of [db, other.db]) await one.close();
  });
});

describe('a claim', () => {
  it.each([
    ['adopts the key of', A, A, undefined],
    ['refuses the encryption of', A, false, 'key-missing'],
    ['refuses the other key of', A, B, 'key-wrong'],
    ['refuses the plain backups of', false, A, 'not-encrypted'],
  ] as const)('%s a creator that got the lock first', async (_, theirs, backupKey, reason) => {
    const first = await backedUp(theirs, 2);
    const { db, env } = await openOn();
    const lock = env.fs.lockDirectory.bind(env.fs);
    env.fs.lockDirectory = (path) => {
      env.fs.lockDirectory = lock;
      env.fs.makeDirectory(`${BACKUPS}/files`);
      for (const file of filesBelow(first.fs, BACKUPS)) createFile(env.fs, file, first.fs.readFile(file));
      return lock(path);
    };
    const backup = db.backup(BACKUPS, { backupKey });
    if (reason === undefined) expect(await backup).toMatchObject({ id: 2 });
    else await expect(backup).rejects.toMatchObject(denied(reason));
    expect(stateOf(env.fs)).toEqual(expect.arrayContaining(stateOf(first.fs)));
    expect(await restored(env.fs, { backupKey: theirs, id: 1 })).toEqual(first.rows);
    for (const one of [db, first.db]) await one.close();
  });
});

describe.each([MARKER, KEY_FILE])('the key file %s', (path) => {
  const ofOther = async (key: Uint8Array): Promise<Uint8Array> => {
    const { db, fs } = await backedUp(key, 2);
    await db.close();
    return fs.readFile(path);
  };

  it.each([
    ['missing', () => undefined],
    ['damaged', () => 'damaged'],
    ['a plain marker', () => PLAIN_MARKER],
    ['of another target with the same key', () => ofOther(A)],
    ['of another target with another key', () => ofOther(C)],
  ])('loses nothing if it is %s, and is repaired', async (_, contentOf) => {
    const { db, env, fs, rows } = await backedUp();
    const [good, content] = [fs.readFile(path), await contentOf()];
    if (content === undefined) fs.remove(path);
    else replaceFile(fs, path, content);
    await expect(db.backup(BACKUPS)).rejects.toMatchObject(denied('key-missing'));
    await expect(db.backup(BACKUPS, { backupKey: C })).rejects.toMatchObject(denied('key-wrong'));
    const report = await verifyWith(env, BACKUPS, { backupKey: A });
    expect(report).toMatchObject({ isSound: false, damage: [{ file: path, backups: [] }] });
    expect(await restored(fs, { backupKey: [C, A] })).toEqual(rows);

    const changed = envOn(fs.killClone(), 3);
    await changeKeyWith(changed, BACKUPS, { from: [C, A], to: B });
    expect(await verifyWith(changed, BACKUPS, { backupKey: B })).toMatchObject({
      isSound: true,
      backups: [1],
    });

    await db.backup(BACKUPS, { backupKey: A });
    expect(fs.readFile(path)).toEqual(good);
    await db.close();
  });
});

describe('an encrypted target', () => {
  it.each(['missing', 'foreign'])('is left alone if both key files are %s', async (harm) => {
    const [{ db, env, fs }, other] = [await backedUp(), await backedUp(A, 2)];
    for (const path of [MARKER, KEY_FILE]) {
      if (harm === 'missing') fs.remove(path);
      else replaceFile(fs, path, other.fs.readFile(path));
    }
    const [before, corrupt] = [stateOf(fs), { code: 'NOKV_CORRUPTION' }];
    await expect(db.backup(BACKUPS, { backupKey: A })).rejects.toMatchObject(corrupt);
    await expect(pruneWith(env, BACKUPS, 1, { backupKey: A })).rejects.toMatchObject(corrupt);
    await expect(changeKeyWith(env, BACKUPS, { from: A, to: B })).rejects.toMatchObject(corrupt);
    expect(stateOf(fs)).toEqual(before);
    for (const one of [db, other.db]) await one.close();
  });

  it('takes no plain backup if only its records show that it is encrypted', async () => {
    const { db, fs } = await backedUp();
    fs.remove(KEY_FILE);
    replaceFile(fs, MARKER, PLAIN_MARKER);
    await expect(db.backup(BACKUPS)).rejects.toMatchObject(denied('key-missing'));
    await db.close();
  });

  it('keeps both key files if each belongs to some of its objects', async () => {
    const [{ db, env, fs }, other] = [await backedUp(), await backedUp(A, 2)];
    for (const path of filesBelow(other.fs, BACKUPS)) {
      if (path === KEY_FILE) replaceFile(fs, path, other.fs.readFile(path));
      else if (path !== MARKER) createFile(fs, path, other.fs.readFile(path));
    }
    const [before, corrupt] = [stateOf(fs), { code: 'NOKV_CORRUPTION' }];
    await expect(db.backup(BACKUPS, { backupKey: A })).rejects.toMatchObject(corrupt);
    await expect(changeKeyWith(env, BACKUPS, { from: A, to: B })).rejects.toMatchObject(corrupt);
    expect(stateOf(fs)).toEqual(before);
    for (const one of [db, other.db]) await one.close();
  });

  it('is not pruned while a record has an invalid name, and restores by id', async () => {
    const { db, env, fs, rows } = await backedUp();
    const names = fs.list(BACKUPS);
    await db.backup(BACKUPS, { backupKey: A });
    const second = fs.list(BACKUPS).find((name) => !names.includes(name));
    fs.rename(`${BACKUPS}/${second}`, `${BACKUPS}/00${second}`);
    const before = stateOf(fs);
    await expect(pruneWith(env, BACKUPS, 1, { backupKey: A })).rejects.toMatchObject({
      file: `${BACKUPS}/00${second}`,
    });
    expect(stateOf(fs)).toEqual(before);
    expect(await restored(fs, { backupKey: A, id: 1 })).toEqual(rows);
    await db.close();
  });

  it.each([
    ['marks', chainFolder],
    ['chunks', (chain: string) => chunkFolder(chain, 0)],
  ])('is not pruned while one of the %s of its log has an invalid name', async (_, folderOf) => {
    const { db, env, fs } = await backedUp();
    const follower = await db.followBackup(BACKUPS, { backupKey: A });
    await drive(env.clock, follower.checkpoint());
    await drive(env.clock, follower.stop());
    await db.put('later', SECRET);
    await db.backup(BACKUPS, { backupKey: A });
    const [chain = ''] = await chainIds(await openTarget(env, BACKUPS, { backupKey: A }));
    const file = `${BACKUPS}/${folderOf(chain)}${'ab'.repeat(30)}.enc`;
    createFile(fs, file, '');
    const before = stateOf(fs);
    await expect(pruneWith(env, BACKUPS, 1, { backupKey: A })).rejects.toMatchObject({ file });
    expect(stateOf(fs)).toEqual(before);
    fs.remove(file);
    expect((await pruneWith(env, BACKUPS, 1, { backupKey: A })).keptForLog).toHaveLength(1);
    await db.close();
  });

  it('is not pruned while the record of its log is corrupt', async () => {
    const { db, env, fs } = await backedUp();
    const follower = await db.followBackup(BACKUPS, { backupKey: A });
    await drive(env.clock, follower.checkpoint());
    await drive(env.clock, follower.stop());
    await db.backup(BACKUPS, { backupKey: A });
    const record = `${BACKUPS}/log/${fs.list(`${BACKUPS}/log`).find((name) => name.endsWith('.enc'))}`;
    const { length } = fs.readFile(record);
    fs.remove(record);
    createFile(fs, record, 'x'.repeat(length));
    const before = stateOf(fs);
    await expect(pruneWith(env, BACKUPS, 1, { backupKey: A })).rejects.toMatchObject({
      code: expect.stringMatching(/CORRUPTION|FORMAT/),
      hint: expect.stringContaining('move it out'),
    });
    expect(stateOf(fs)).toEqual(before);
    fs.remove(record);
    await expect(pruneWith(env, BACKUPS, 1, { backupKey: A })).rejects.toThrow('the file is missing');
    for (const path of filesBelow(fs, `${BACKUPS}/log`)) fs.remove(path);
    expect((await pruneWith(env, BACKUPS, 1, { backupKey: A })).removed).toEqual([1, 2]);
    await db.close();
  });

  it('reports a plain backup, and never restores it', async () => {
    const [{ db, env, fs, rows }, plain] = [await backedUp(), await backedUp(false, 2)];
    const file = `${BACKUPS}/000002.backup`;
    createFile(fs, file, plain.fs.readFile(`${BACKUPS}/000001.backup`));
    expect(await verifyWith(env, BACKUPS, { backupKey: A })).toMatchObject({
      isSound: false,
      backups: [1],
      damage: [{ file }],
    });
    expect(await restored(fs, { backupKey: A })).toEqual(rows);
    for (const one of [db, plain.db]) await one.close();
  });

  it('goes on logging if the record of its chain is corrupt, and restores without a corrupt head', async () => {
    const { db, env, fs } = await backedUp();
    const follower = await db.followBackup(BACKUPS, { backupKey: A });
    await drive(env.clock, follower.checkpoint());
    const store = await openTarget(env, BACKUPS, { backupKey: A });
    const [chain = ''] = await chainIds(store);
    flip(fs, locationOf(store, chainName(chain)), 50);
    await db.put('later', SECRET);
    await drive(env.clock, follower.stop());
    flip(fs, locationOf(store, chainName(chain)), 50);
    flip(fs, locationOf(store, headName(chain)), 50);
    expect((await verifyWith(env, BACKUPS, { backupKey: A })).log?.problems).toHaveLength(1);
    await expect(restored(fs, { backupKey: A })).rejects.toMatchObject({ code: 'NOKV_CORRUPTION' });
    expect(await restored(fs, { backupKey: A, id: 2, at: 'latest' })).toEqual(rowsOf(db));
    expectSealed(fs, SECRET);
    await db.close();
  });

  it('opens with one of the keys after a power loss at any step of a change', async () => {
    const { db, env, fs, rows } = await backedUp();
    await db.close();
    fs.syncAll();
    const disks: MemFs[] = [];
    fs.onOperation = ({ op, index }, when) => {
      if (when === 'before' && /write|rename|sync/.test(op)) {
        disks.push(fs.crashClone(LOSE_UNSYNCED), fs.crashClone({ seed: index }));
      }
    };
    await changeKeyWith(env, BACKUPS, { from: A, to: B });
    fs.onOperation = undefined;
    expect(disks.length).toBeGreaterThan(10);
    for (const disk of disks) {
      expect(await restored(disk, { backupKey: [B, A] })).toEqual(rows);
      const again = envOn(disk, 3);
      await changeKeyWith(again, BACKUPS, { from: A, to: B });
      await expect(describeWith(again, BACKUPS, { backupKey: A })).rejects.toMatchObject(denied('key-wrong'));
      expect(await verifyWith(again, BACKUPS, { backupKey: B })).toMatchObject({ isSound: true });
    }
  });
});

describe('an encrypted database', () => {
  it('refuses a plain target, and is restored without a key only on request', async () => {
    const { db, env } = await openOn(undefined, 1, { encryptionKey: A });
    await db.put('k', 'v');
    await expect(db.backup(BACKUPS, { backupKey: false })).rejects.toThrow('it is encrypted');
    await expect(db.followBackup(BACKUPS, { backupKey: false })).rejects.toThrow('it is encrypted');
    await db.backup(BACKUPS);
    await expect(restored(env.fs, { backupKey: A })).rejects.toThrow('the database was encrypted');
    expect(await restored(env.fs, { backupKey: A, encryptionKey: false })).toEqual(rowsOf(db));
    expect(await restored(env.fs, { encryptionKey: A })).toEqual(rowsOf(db));
    await db.close();
  });

  it('is not mistaken for a target, and neither is a file', async () => {
    const { db, env } = await openOn();
    const other = await openDb(envOn(env.fs, 2), '/vault', { ...SMALL, encryptionKey: A });
    createFile(env.fs, '/file', 'text');
    for (const backupKey of [A, false] as const) {
      for (const [place, what] of [
        ['/vault', 'a database'],
        ['/file', 'a file'],
      ] as const) {
        await expect(db.backup(place, { backupKey })).rejects.toThrow(`it is ${what}`);
        await expect(describeWith(env, place, { backupKey })).rejects.toThrow(`it is ${what}`);
      }
    }
    for (const one of [db, other]) await one.close();
  });

  it('gives a new target only a key that still opens the workdir', async () => {
    const { db, env } = await openOn(undefined, 1, { encryptionKey: [A, B] });
    await changeKeyWith(env, '/db', { from: A, to: B });
    await db.backup(BACKUPS);
    expect((await describeWith(env, BACKUPS, { backupKey: B })).backups).toHaveLength(1);
    await changeKeyWith(env, '/db', { from: B, to: C });
    await expect(db.backup('/other')).rejects.toMatchObject(denied('key-wrong'));
    expect(env.fs.stat('/other')).toBeUndefined();
    expect(await db.backup(BACKUPS)).toMatchObject({ id: 2 });
    await db.close();
  });
});

it('replays the log of an encrypted target without writing a plain row', async () => {
  const { db, env, fs } = await backedUp();
  const follower = await db.followBackup(BACKUPS, { backupKey: A });
  await drive(env.clock, follower.checkpoint());
  await db.put('later', SECRET);
  await db.backup(BACKUPS, { backupKey: A });
  await drive(env.clock, follower.stop());
  await db.close();
  fs.makeDirectory('/temp');
  let searches = 0;
  fs.onOperation = ({ op, path }, when) => {
    if (when !== 'before' || op !== 'remove' || !path.startsWith('/temp/')) return;
    searches++;
    expectSealed(fs, SECRET, '/temp');
  };
  const options = { backupKey: A, replay: true, tempDirectory: '/temp' };
  const other = envOn(fs, 2);
  expect(await drive(other.clock, verifyWith(other, BACKUPS, options, SMALL))).toMatchObject({
    isSound: true,
  });
  expect(searches).toBeGreaterThan(0);
});
