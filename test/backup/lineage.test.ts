/** Pruning and restoring in a directory that holds the backups of several databases. */

import { describe, expect, it } from 'vitest';
import { workdirRecords } from '../../src/backup/catalog.js';
import { listWith } from '../../src/backup/list-backups.js';
import { pruneWith } from '../../src/backup/prune-backups.js';
import { restoreWith } from '../../src/backup/restore/restore-workdir.js';
import { BackupDirectory, readDirectoryCatalog } from '../../src/backup/target/backup-directory.js';
import { DirectoryStore } from '../../src/backup/target/directory-store.js';
import { snapshotEdit } from '../../src/engine/manifest/version.js';
import { openDb } from '../../src/library/embedded/open.js';
import { createDbEnv } from '../engine/db-fixture.js';
import { BACKUPS, envOn, restoredRows } from './backup-fixture.js';

class Host {
  readonly env = envOn();
  #seed = 1;

  /**
   * Runs one process for each entry of `writes`. It writes that many rows, and makes a backup that shares no file with
   * earlier ones.
   */
  async backUp(workdir: string, ...writes: number[]): Promise<void> {
    const { fs, clock } = this.env;
    for (const count of writes) {
      clock.advance(1000);
      const env = createDbEnv(++this.#seed, fs, { clock });
      await using db = await openDb(env, workdir, { manifestRewriteBytes: 4096 });
      for (let i = 0; i < count; i++) await db.put('row', workdir);
      await db.compact();
      await db.backup(BACKUPS);
    }
  }

  loseVolume(workdir: string): void {
    const { fs } = this.env;
    for (const path of fs.list(workdir).map((name) => `${workdir}/${name}`)) {
      if (fs.stat(path)?.isDirectory === true) {
        this.loseVolume(path);
        fs.removeDirectory(path);
      } else {
        fs.remove(path);
      }
    }
  }

  /**
   * Turns the records into those of an older build, or gives them the identity from before an older build changed it.
   */
  async forgetIdentities(database?: string): Promise<void> {
    const backups = await BackupDirectory.claim(this.env, new DirectoryStore(this.env, BACKUPS));
    const unknown = { database, databaseCreatedMs: undefined, workdirFormat: undefined };
    for (const { version, ...head } of workdirRecords(readDirectoryCatalog(this.env.fs, BACKUPS))) {
      await backups.add({ ...head, ...unknown }, snapshotEdit(version, head.createdMs, 'backup'));
    }
    await backups.finish();
    await backups.close();
  }

  /** Removes a file of a backup, or cuts it to length 0. */
  damage(id: number, how: 'missing' | 'empty'): void {
    const { fs } = this.env;
    const [name = ''] = workdirRecords(readDirectoryCatalog(fs, BACKUPS))
      .find((one) => one.id === id)!
      .files.keys();
    const path = `${BACKUPS}/files/${name}`;
    fs.remove(path);
    if (how === 'empty') fs.open(path, 'create').close();
  }

  databases(): unknown[] {
    return listWith(this.env, BACKUPS).map((one) => ('error' in one ? one.error : one.database));
  }

  async prune(keep: number, acrossDatabases = false): Promise<readonly number[]> {
    return (await pruneWith(this.env, BACKUPS, keep, { acrossDatabases })).kept;
  }
}

describe('prune', () => {
  it('counts the backups of each workdir separately, unless it is told otherwise', async () => {
    const host = new Host();
    await host.backUp('/orders', 1);
    await host.backUp('/sessions', 1, 1, 1);
    expect(await host.prune(2)).toEqual([1, 3, 4]);
    expect(await restoredRows(host.env.fs, 1)).toEqual(['row=7:/orders']);
    expect(await host.prune(2, true)).toEqual([3, 4]);
  });

  it('keeps the real backups when a service starts on an empty volume', async () => {
    const host = new Host();
    await host.backUp('/db', 1, 1, 1);
    host.loseVolume('/db');
    await host.backUp('/db', 50, 1, 1);
    expect(await host.prune(2)).toEqual([2, 3, 5, 6]);
    await expect(restoreWith(host.env, BACKUPS, '/new')).rejects.toThrow('several histories');
  });

  it('follows one database through rewrites of its manifest and a restore to its place', async () => {
    const host = new Host();
    await host.backUp('/db', 1, 1, 1, 1, 1, 1);
    expect(host.env.fs.list('/db')).not.toContain('MANIFEST-000001');
    host.loseVolume('/db');
    await restoreWith(host.env, BACKUPS, '/db', { id: 2 });
    await host.backUp('/db', 1);
    expect(await host.prune(2)).toEqual([6, 7]);
  });

  it('keeps both series, and restores the newest, when an older build has changed the identity', async () => {
    const host = new Host();
    await host.backUp('/db', 1, 1);
    await host.forgetIdentities('0123456789abcdef');
    await host.backUp('/db', 1, 1);
    expect(await host.prune(1)).toEqual([2, 4]);
    expect((await restoreWith(host.env, BACKUPS, '/new')).id).toBe(4);
  });

  it('does not let a restored copy push out the backups of its original', async () => {
    const host = new Host();
    await host.backUp('/db', 1);
    await restoreWith(host.env, BACKUPS, '/copy');
    await host.backUp('/copy', 1, 1);
    expect(await host.prune(1)).toEqual([1, 3]);
    expect(await restoredRows(host.env.fs)).toEqual(['row=5:/copy']);
  });
});

describe('prune of corrupt backups', () => {
  it.each(['missing', 'empty'] as const)('keeps an intact backup if a file is %s', async (how) => {
    const host = new Host();
    await host.backUp('/db', 1, 1, 1);
    host.damage(3, how);
    expect(await pruneWith(host.env, BACKUPS, 1)).toMatchObject({ kept: [2, 3], damaged: [3] });
    expect(await host.prune(1, true)).toEqual([2, 3]);
    expect(await restoredRows(host.env.fs, 2)).toEqual(['row=3:/db']);
  });

  it('removes them once enough newer backups of their database exist', async () => {
    const host = new Host();
    await host.backUp('/db', 1, 1, 1, 1);
    await host.backUp('/other', 1, 1);
    host.damage(4, 'missing');
    expect(await host.prune(2)).toEqual([2, 3, 4, 5, 6]);
    await host.backUp('/db', 1);
    expect(await host.prune(2)).toEqual([3, 4, 5, 6, 7]);
    await host.backUp('/db', 1);
    expect(await host.prune(2)).toEqual([5, 6, 7, 8]);
  });
});

it('list tells apart the databases at one path, also without identities', async () => {
  const host = new Host();
  await host.backUp('/db', 5, 5);
  host.loseVolume('/db');
  await host.backUp('/db', 1, 1);
  expect(host.databases()).toEqual([1, 1, 2, 2]);
  await host.forgetIdentities();
  expect(host.databases()).toEqual([1, 1, 2, 2]);
});

describe('prune of records without an identity', () => {
  it('removes them if their database has newer backups', async () => {
    const host = new Host();
    await host.backUp('/db', 1, 1);
    await host.forgetIdentities();
    await host.backUp('/db', 1);
    expect(await host.prune(1)).toEqual([3]);
  });

  it('keeps them from a database that was created later', async () => {
    const host = new Host();
    await host.backUp('/db', 1);
    await host.forgetIdentities();
    host.loseVolume('/db');
    await host.backUp('/db', 50);
    expect(await host.prune(1)).toEqual([1, 2]);
  });

  it('keeps them, in later prunes too, from a new database that has overtaken theirs', async () => {
    const host = new Host();
    await host.backUp('/db', 5, 5);
    host.loseVolume('/db');
    await host.backUp('/db', 0, 50, 50, 50);
    await host.forgetIdentities();
    expect(await host.prune(1)).toEqual([2, 3, 6]);
    expect(await host.prune(1)).toEqual([2, 3, 6]);
  });
});
