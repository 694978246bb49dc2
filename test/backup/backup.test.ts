/** A backup is a snapshot of a database, shares files with other backups, and is restored as an ordinary workdir. */

import { describe, expect, it } from 'vitest';
import { checkMarker } from '../../src/backup/format.js';
import { listWith } from '../../src/backup/list-backups.js';
import { pruneWith } from '../../src/backup/prune-backups.js';
import { restoreWith } from '../../src/backup/restore/restore-workdir.js';
import { BackupDirectory } from '../../src/backup/target/backup-directory.js';
import { DirectoryStore } from '../../src/backup/target/directory-store.js';
import { verifyWith } from '../../src/backup/verify-backups.js';
import { IoError, NokvError } from '../../src/base/errors.js';
import { replaceTextSteps } from '../../src/base/files/replace-file.js';
import { runBlocking } from '../../src/base/files/sync-steps.js';
import { Prng } from '../../src/base/prng.js';
import { writeMode } from '../../src/engine/files/mode-file.js';
import { openDb } from '../../src/library/embedded/open.js';
import { randomSteps } from '../../src/tools/sim/env/sim-executor.js';
import { SMALL } from '../crash/simulation.js';
import { flip } from '../engine/db-fixture.js';
import { closingAfterTest } from '../engine/open-for-test.js';
import { seeds } from '../support/depth.js';
import { expectError, rejectionOf } from '../support/outcomes.js';
import { BACKUPS, envOn, openOn, restoredRows, rowsOf } from './backup-fixture.js';

const value = (i: number, bytes: number): string => `${i}.`.repeat(bytes).slice(0, bytes);

const openForTest = closingAfterTest(openOn);

describe('a backup', () => {
  it('has every write that was acknowledged before it, and none after', async () => {
    const { db, env } = await openForTest();
    for (let i = 0; i < 200; i++) await db.put(`k${i % 60}`, value(i, i % 5 === 0 ? 900 : 40));
    await db.deleteRange('k3', 'k4');
    const rows = rowsOf(db);
    const first = await db.backup(BACKUPS);
    for (let i = 0; i < 100; i++) await db.put(`k${i % 70}`, value(i, 500));
    const later = rowsOf(db);
    const second = await db.backup(BACKUPS);
    expect([first.id, second.id]).toEqual([1, 2]);
    expect(await restoredRows(env.fs, 1)).toEqual(rows);
    expect(await restoredRows(env.fs)).toEqual(later);
  });

  it('of an empty database restores an empty database', async () => {
    const { db, env } = await openOn();
    await db.backup(BACKUPS);
    await db.close();
    expect(await restoredRows(env.fs)).toEqual([]);
  });

  it('copies no file that an earlier backup already has', async () => {
    const { db } = await openForTest();
    for (let i = 0; i < 100; i++) await db.put(`k${i}`, value(i, i % 5 === 0 ? 900 : 40));
    const first = await db.backup(BACKUPS);
    expect(first.newFiles).toBe(first.files);
    const same = await db.backup(BACKUPS, { link: false });
    expect(same).toMatchObject({
      files: first.files,
      newFiles: 0,
      copiedBytes: 0,
      linkedBytes: 0,
    });
  });

  it('is not affected by later writes to the database or to a restored one', async () => {
    const { db, env } = await openOn();
    for (let i = 0; i < 150; i++) await db.put(`k${i}`, value(i, 700));
    const rows = rowsOf(db);
    await db.backup(BACKUPS);
    for (let i = 0; i < 300; i++) await db.put(`k${i % 150}`, value(-i, 800));
    await db.collectValueLog({ ratio: 0.1 });
    await db.compact();
    await db.close();
    const again = await openOn(env.fs, 2);
    await again.db.compact();
    await again.db.close();
    expect(await restoredRows(env.fs)).toEqual(rows);
    expect((await verifyWith(env, BACKUPS)).damage).toEqual([]);
    expect(await restoredRows(env.fs)).toEqual(rows);
  });

  it.each(seeds(6, 6))(
    'is consistent while writes, compactions and value-log collections run, seed %i',
    async (seed) => {
      const { db, env } = await openOn(undefined, seed, {}, randomSteps(seed));
      let [written, acknowledged, mustStop] = [0, 0, false];
      // Write n sets two rows to the same number, so a backup between the two would be detected.
      const writeOn = async (): Promise<void> => {
        for (; !mustStop; written++) {
          const text = String(written).padStart(6, '0');
          const filled = text + value(written, written % 3 === 0 ? 600 : 20);
          const rest = written % 40;
          const writes = [
            db.batch([
              { type: 'put', key: `a${rest}`, value: filled },
              { type: 'put', key: 'mark', value: text },
            ]),
          ];
          if (written % 90 === 89) writes.push(db.collectValueLog({ ratio: 0.1 }).then(() => undefined));
          await Promise.all(writes);
          acknowledged = written;
          await env.clock.nextTurn();
        }
      };
      const writer = writeOn();
      while (written < 100) await env.clock.nextTurn();
      for (let id = 1; id <= 5; id++) {
        const low = acknowledged;
        await db.backup(BACKUPS);
        const rows = new Map((await restoredRows(env.fs, id)).map((row) => row.split('=') as [string, string]));
        const last = Number(rows.get('mark')?.split(':')[1]);
        expect(last).toBeGreaterThanOrEqual(low);
        for (let i = 0; i < 40; i++) {
          const newest = last - ((((last - i) % 40) + 40) % 40);
          expect(rows.get(`a${i}`)?.split(':')[1]?.slice(0, 6)).toBe(String(newest).padStart(6, '0'));
        }
      }
      mustStop = true;
      await writer;
      await db.close();
    },
  );
});

describe('beside a writing process', () => {
  it('a reader backs up the current state, and copies only what is new', async () => {
    const { db, env } = await openForTest(undefined, 1, {
      memtableBytes: 1 << 20,
      valueLogFileBytes: 1 << 20,
    });
    for (let i = 0; i < 300; i++) await db.put(`k${i}`, value(i, 900));
    const reader = await openDb(envOn(env.fs, 5), '/db', {
      ...SMALL,
      readOnly: true,
    });
    const first = await reader.backup(BACKUPS);
    expect(first.copiedBytes).toBeGreaterThan(270_000);
    expect(await reader.backup(BACKUPS)).toMatchObject({
      files: first.files,
      newFiles: 0,
    });
    for (let i = 0; i < 20; i++) await db.put(`k${i}`, value(-i, 1000));
    const third = await reader.backup(BACKUPS);
    expect(third.copiedBytes).toBeLessThan(80_000);
    expect(await restoredRows(env.fs)).toEqual(rowsOf(db));
    // The writer may remove files that the reader has open.
    const rows = rowsOf(db);
    const late = reader.backup('/elsewhere', { link: false });
    await db.compact();
    await late;
    expect(await restoredRows(env.fs, undefined, '/elsewhere')).toEqual(rows);
    await reader.close();
  });
});

describe('a directory of backups', () => {
  it('names a corrupt file, and recovers once that file is removed', async () => {
    const { db, env } = await openForTest();
    for (let i = 0; i < 50; i++) await db.put(`k${i}`, value(i, 400));
    await db.backup(BACKUPS);
    await db.backup(BACKUPS, { link: false });
    const [name = ''] = env.fs.list(`${BACKUPS}/files`);
    const file = `${BACKUPS}/files/${name}`;
    flip(env.fs, file, 100, 1);
    const { isSound, damage } = await verifyWith(env, BACKUPS);
    expect(isSound).toBe(false);
    expect(damage).toEqual([{ file, what: 'file is not what was backed up', backups: [1, 2] }]);
    await expect(restoreWith(env, BACKUPS, '/new')).rejects.toMatchObject({
      code: 'NOKV_CORRUPTION',
      file,
    });
    expect(env.fs.list('/new')).toEqual([]);
    env.fs.remove(file);
    await db.backup(BACKUPS);
    expect(await verifyWith(env, BACKUPS)).toMatchObject({
      isSound: true,
      backups: [1, 2, 3],
    });
  });

  it('keeps the newest, and the files that they need', async () => {
    const { db, env } = await openForTest();
    const states: string[][] = [];
    for (let id = 1; id <= 4; id++) {
      for (let i = 0; i < 60; i++) await db.put(`k${i}`, value(id * i, 500));
      await db.compact();
      states.push(rowsOf(db));
      await db.backup(BACKUPS);
    }
    const { removed, removedBytes } = await pruneWith(env, BACKUPS, 2);
    expect(removed).toEqual([1, 2]);
    expect(removedBytes).toBeGreaterThan(30_000);
    expect(listWith(env, BACKUPS).map(({ id }) => id)).toEqual([3, 4]);
    expect(await restoredRows(env.fs, 3)).toEqual(states[2]);
    expect(await restoredRows(env.fs, 4)).toEqual(states[3]);
    expect((await db.backup(BACKUPS)).id).toBe(5);
  });

  it('loses nothing on a full disk, and leaves no unusable files', async () => {
    const { db, env } = await openForTest();
    for (let i = 0; i < 80; i++) await db.put(`k${i}`, value(i, 900));
    const rows = rowsOf(db);
    await db.backup(BACKUPS, { link: false });
    const before = env.fs.list(`${BACKUPS}/files`);
    for (let i = 0; i < 80; i++) await db.put(`k${i}`, value(-i, 950));
    await db.flush();
    await db.settle();
    const free = 1 << 30;
    env.fs.setCapacity(free);
    env.fs.setCapacity(free - (env.fs.freeBytes('/') as number) + 40_000);
    await expect(db.backup(BACKUPS, { link: false })).rejects.toMatchObject({
      code: 'NOKV_NO_SPACE',
    });
    expect(env.fs.list(`${BACKUPS}/files`)).toEqual(before);
    env.fs.setCapacity(undefined);
    expect(await restoredRows(env.fs)).toEqual(rows);
    await db.backup(BACKUPS);
    expect(await restoredRows(env.fs)).toEqual(rowsOf(db));
  });

  it.each([
    ['before the rename of its record removes its files', false],
    ['after the rename of its record keeps its files', true],
  ])('a disk that fills up %s', async (_, isRenamed) => {
    const { db, env } = await openForTest();
    await db.put('k', 'v');
    const record = `${BACKUPS}/000001.backup`;
    let hasDraft = false;
    env.fs.onOperation = ({ op, path }) => {
      hasDraft ||= path === `${record}.tmp`;
      if (hasDraft && op === (isRenamed ? 'syncdir' : 'write')) throw new IoError({ op, path, errno: 'ENOSPC' });
    };
    await expect(db.backup(BACKUPS)).rejects.toMatchObject({ code: 'NOKV_NO_SPACE' });
    env.fs.onOperation = undefined;
    if (isRenamed) expect(await restoredRows(env.fs)).toEqual(rowsOf(db));
    else expect(env.fs.list(`${BACKUPS}/files`)).toEqual([]);
  });

  it('reports progress within a large file, as do its verification and its restore', async () => {
    const { db, env } = await openForTest();
    const large = new Uint8Array(3 << 20);
    new Prng(1).fill(large);
    await db.put('large', large);
    const steps: number[] = [];
    let last = 0;
    const onProgress = (done: number): void => {
      steps.push(Math.max(0, done - last));
      last = done;
    };
    const { bytes } = await db.backup(BACKUPS, { onProgress, link: false });
    await verifyWith(env, BACKUPS, { onProgress });
    await restoreWith(env, BACKUPS, '/restored', { onProgress });
    expect(bytes).toBeGreaterThan(2 << 20);
    expect(Math.max(...steps)).toBe(1 << 20);
  });

  it('reuses the files that an aborted backup has copied', async () => {
    const { db, env } = await openForTest();
    for (let i = 0; i < 200; i++) await db.put(`k${i}`, value(i, 900));
    const controller = new AbortController();
    const reason = new Error('enough');
    let calls = 0;
    const onProgress = (): void => {
      if (++calls === 2) controller.abort(reason);
    };
    const ended = db.backup(BACKUPS, {
      signal: controller.signal,
      onProgress,
      link: false,
    });
    await expect(ended).rejects.toBe(reason);
    expect(listWith(env, BACKUPS)).toEqual([]);
    const { files, newFiles } = await db.backup(BACKUPS, { link: false });
    expect(newFiles).toBe(files - 2);
    expect(await restoredRows(env.fs)).toEqual(rowsOf(db));
  });
});

describe('refused with a reason', () => {
  it.each(['table', 'value'])('a database with a corrupt %s, which is named', async (what) => {
    const { db, env } = await openForTest();
    for (let i = 0; i < 200; i++) await db.put(`k${i}`, value(i, 900));
    await db.put('last', value(1, 900));
    await db.flush();
    await db.settle();
    const directory = what === 'table' ? '/db' : '/db/vlog/bucket-000';
    const name = env.fs.list(directory).find((one) => /\.(sst|vlog)$/.test(one)) ?? '';
    const file = `${directory}/${name}`;
    flip(env.fs, file, 300, 1);
    await expect(db.backup(BACKUPS)).rejects.toMatchObject({ code: 'NOKV_CORRUPTION', file });
    expect(listWith(env, BACKUPS)).toEqual([]);
    flip(env.fs, file, 300, 1);
    await db.backup(BACKUPS);
    expect(await restoredRows(env.fs)).toEqual(rowsOf(db));
  });

  it('a target that is not a backup directory, or is inside the database', async () => {
    const { db, env } = await openOn();
    await db.put('k', 'v');
    const other = await openDb(envOn(env.fs, 2), '/other', SMALL);
    await other.close();
    await expect(db.backup('/other')).rejects.toThrow('Cannot use /other for backups: it is a database');
    await expect(db.backup('/db/backups')).rejects.toThrow('it is in the database itself');
    await expect(db.backup('/db')).rejects.toThrow('it is in the database itself');
    await expect(db.backup('')).rejects.toMatchObject({ code: 'NOKV_INVALID' });
    expect(() => listWith(env, '/db')).toThrow('it is a database');
    expect(() => listWith(env, '/nowhere')).toThrow('it is not there');
    await db.close();
    await expect(db.backup(BACKUPS)).rejects.toMatchObject({
      code: 'NOKV_CLOSED',
    });
  });

  it('the newest of several databases, but not of one that was restored elsewhere', async () => {
    const { db, env } = await openForTest();
    for (let i = 0; i < 100; i++) await db.put(`k${i}`, value(i, 900));
    await db.backup(BACKUPS);
    await restoreWith(env, BACKUPS, '/moved');
    const moved = await openDb(envOn(env.fs, 2), '/moved', SMALL);
    await moved.put('k', 'v');
    await moved.backup(BACKUPS);
    expect(await restoredRows(env.fs)).toEqual(rowsOf(moved));
    await moved.close();
    const other = await openDb(envOn(env.fs, 3), '/other', SMALL);
    await other.put('k', 'v');
    await other.backup(BACKUPS);
    await other.close();
    await expect(restoreWith(env, BACKUPS, '/new')).rejects.toThrow('several histories');
    expect(await restoredRows(env.fs, 1)).toEqual(rowsOf(db));
  });

  it('an open of the directory of backups, which would look like an empty database', async () => {
    const { db, env } = await openForTest();
    await db.backup(BACKUPS);
    const before = env.fs.list(BACKUPS);
    for (const readOnly of [false, true]) {
      await expect(openDb(env, BACKUPS, { readOnly })).rejects.toThrow('it holds backups');
    }
    expect(env.fs.list(BACKUPS)).toEqual(before);
  });

  it('a concurrent second backup, and a restore into a directory that is not empty', async () => {
    const { db, env } = await openForTest();
    await db.put('k', 'v');
    await db.backup(BACKUPS);
    const held = await BackupDirectory.claim(env, new DirectoryStore(env, BACKUPS));
    await expect(db.backup(BACKUPS)).rejects.toMatchObject({
      code: 'NOKV_LOCKED',
    });
    await held.close();
    await expect(restoreWith(env, BACKUPS, '/db')).rejects.toThrow('it is not empty');
    await expect(restoreWith(env, BACKUPS, '/x', { id: 9 })).rejects.toMatchObject({
      code: 'NOKV_NOT_FOUND',
    });
  });

  it('a replica of a cluster, and a record of a later version', async () => {
    const { db, env } = await openOn();
    await db.backup(BACKUPS);
    await db.close();
    writeMode(env.fs, '/db', { mode: 'cluster', storeId: 1 });
    const reader = await openDb(envOn(env.fs, 3), '/db', {
      ...SMALL,
      readOnly: true,
    });
    await expect(reader.backup(BACKUPS)).rejects.toMatchObject({
      code: 'NOKV_MODE',
    });
    await reader.close();
    const marker = env.fs.open(`${BACKUPS}/NOKV-BACKUPS`, 'update');
    const text = Buffer.from('{"format":"nokv-backups","version":2}\n');
    marker.write(text, 0, text.length, 0);
    marker.close();
    await expect(restoreWith(env, BACKUPS, '/new')).rejects.toMatchObject({
      code: 'NOKV_FORMAT',
    });
    runBlocking(replaceTextSteps(env.fs, BACKUPS, 'NOKV-BACKUPS', ''));
    const { code, hint } = expectError(await rejectionOf(restoreWith(env, BACKUPS, '/new')), NokvError);
    expect(code).toBe('NOKV_CORRUPTION');
    runBlocking(replaceTextSteps(env.fs, BACKUPS, 'NOKV-BACKUPS', /\{.*\}/.exec(hint)![0]));
    expect(() => checkMarker(env.fs.readFile(`${BACKUPS}/NOKV-BACKUPS`), '')).not.toThrow();
  });
});
