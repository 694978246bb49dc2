/** A writer that holds the data key of a target puts back its lost key files. */

import { describe, expect, it, vi } from 'vitest';
import { changeKeyWith } from '../../../src/backup/change-key.js';
import { restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { neededKeysOf } from '../../../src/backup/sealed/needed-keys.js';
import { DirectoryStore } from '../../../src/backup/target/directory-store.js';
import { ForwardingStore } from '../../../src/backup/target/forwarding-store.js';
import { claimTarget, openTarget } from '../../../src/backup/target/target.js';
import { KEY_FILES_CHECK_MS } from '../../../src/base/crypto/key-file.js';
import { IoError } from '../../../src/base/errors.js';
import { filesBelow } from '../../engine/db-fixture.js';
import { BACKUPS, envOn, openOn } from '../backup-fixture.js';
import { drive, pass } from '../log/log-fixture.js';

const [A, B] = ['a1'.repeat(32), 'b2'.repeat(32)];
const KEY_FILES = [`${BACKUPS}/NOKV-KEY`, `${BACKUPS}/NOKV-BACKUPS`];
const CHECK_MS = KEY_FILES_CHECK_MS + 2000;

async function followed() {
  const { db, env } = await openOn();
  await db.put('pin', '4711');
  const follower = await drive(env.clock, db.followBackup(BACKUPS, { backupKey: A }));
  await drive(env.clock, follower.checkpoint());
  return {
    ...{ db, env, follower },
    lose: () => KEY_FILES.forEach((path) => env.fs.remove(path)),
    contents: () => KEY_FILES.map((path) => env.fs.stat(path) && env.fs.readFile(path)),
    close: () => drive(env.clock, db.close()),
  };
}

describe('a follower', () => {
  it('puts back the key files of the last change of the key, which it cannot open itself', async () => {
    const { env, lose, contents, close } = await followed();
    const { keyId } = await drive(env.clock, changeKeyWith(env, BACKUPS, { from: A, to: B }));
    await pass(env.clock, CHECK_MS);
    const before = contents();
    lose();
    await pass(env.clock, CHECK_MS);
    expect(contents()).toEqual(before);
    expect(await neededKeysOf(env, BACKUPS)).toEqual({ kind: 'target', keyIds: [keyId] });
    await close();
    const next = envOn(env.fs, 2);
    await drive(next.clock, restoreWith(next, BACKUPS, '/new', { backupKey: B, at: 'latest' }));
  });

  it('checks them once more when it stops', async () => {
    const { lose, contents, close } = await followed();
    const before = contents();
    lose();
    await close();
    expect(contents()).toEqual(before);
  });

  it('checks them when it is stopped in the middle of a round, as is usual with S3', async () => {
    using _paced = vi.spyOn(ForwardingStore.prototype, 'rewriteIntervalMs', 'get').mockReturnValue(1000);
    const { env, follower, lose, contents, close } = await followed();
    const before = contents();
    const waiting = follower.checkpoint();
    await pass(env.clock, 100);
    lose();
    await Promise.all([close(), waiting]);
    expect(contents()).toEqual(before);
  });

  it('goes on if one copy cannot be written, because the other suffices', async () => {
    const { env, follower, close } = await followed();
    env.fs.remove(`${BACKUPS}/NOKV-KEY`);
    const put = Reflect.get(DirectoryStore.prototype, 'put');
    using _denied = vi.spyOn(DirectoryStore.prototype, 'put').mockImplementation(function (
      this: DirectoryStore,
      ...args
    ) {
      if (args[0] !== 'NOKV-KEY') return put.apply(this, args);
      return Promise.reject(new IoError({ op: 'put', path: args[0], errno: 'EACCES' }));
    });
    await pass(env.clock, 2 * CHECK_MS);
    expect(follower.stats().errors).toBe(0);
    await close();
  });

  it('reports no checkpoint while another process has the lock of the target', async () => {
    const { env, follower, lose, contents, close } = await followed();
    const lock = await (await openTarget(env, BACKUPS)).lock('');
    lose();
    await pass(env.clock, CHECK_MS);
    const { checkpointMs, errors } = follower.stats();
    await pass(env.clock, CHECK_MS);
    expect([follower.stats().checkpointMs, errors > 0, contents()]).toEqual([
      checkpointMs,
      true,
      [undefined, undefined],
    ]);
    await lock.release();
    await drive(env.clock, follower.checkpoint());
    expect(contents()).not.toContain(undefined);
    await close();
  });

  it('writes no key file into a target that was emptied', async () => {
    const { env, contents, close } = await followed();
    for (const path of filesBelow(env.fs, BACKUPS)) env.fs.remove(path);
    await pass(env.clock, 2 * CHECK_MS);
    expect(contents()).toEqual([undefined, undefined]);
    await expect(close()).rejects.toMatchObject({ code: 'NOKV_TIMEOUT' });
  });
});

it('the holder of the lock puts them back before it commits', async () => {
  const { env, lose, contents, close } = await followed();
  await close();
  const before = contents();
  const claim = await claimTarget(await openTarget(env, BACKUPS, { backupKey: A }));
  lose();
  await pass(env.clock, CHECK_MS);
  await claim.confirm();
  await claim.release();
  expect(contents()).toEqual(before);
});
