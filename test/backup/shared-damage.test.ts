/** A new backup does not inherit the corruption of an earlier one. */

import { expect, it, vi } from 'vitest';
import { verifyWith } from '../../src/backup/verify-backups.js';
import { IoError } from '../../src/base/errors.js';
import { KEEP_UNSYNCED } from '../../src/tools/sim/env/mem-crash.js';
import { flip } from '../engine/db-fixture.js';
import { createFile, overwrite } from '../support/files.js';
import { BACKUPS, openOn, restoredRows, rowsOf } from './backup-fixture.js';

const LARGE = { memtableBytes: 1 << 20, valueLogFileBytes: 65_536 };

/** A database with one backup, and the path of a file in that backup. */
async function backedUp(kind: string, { readOnly = false, inMemory = false } = {}) {
  const writer = await openOn(undefined, 1, LARGE);
  for (let i = 0; i < 90; i++) await writer.db.put(`k${i}`, `${i}.`.repeat(400));
  if (!inMemory) await writer.db.compact();
  const { db, env } = readOnly ? await openOn(writer.env.fs, 2, { ...LARGE, readOnly }) : writer;
  await db.backup(BACKUPS);
  const name = env.fs.list(`${BACKUPS}/files`).find((one) => one.endsWith(kind));
  return { db, env, file: `${BACKUPS}/files/${String(name)}` };
}

it.each([
  ['sst', false],
  ['vlog', false],
  ['part', false],
  ['vlog', true],
  ['part', true],
])('replaces a corrupt .%s file, for earlier backups too (reader: %s)', async (kind, readOnly) => {
  const { db, env, file } = await backedUp(kind, { readOnly });
  flip(env.fs, file, 100, 1);
  expect(await db.backup(BACKUPS)).toMatchObject({ newFiles: 1, replacedFiles: 1, linkedBytes: 0 });
  expect(await verifyWith(env, BACKUPS)).toMatchObject({ isSound: true });
  expect(await restoredRows(env.fs)).toEqual(rowsOf(db));
  expect(await db.backup(BACKUPS)).toMatchObject({ newFiles: 0, replacedFiles: 0 });
});

it('writes the table of a memtable again, and never reuses the corrupt one', async () => {
  const { db, env, file } = await backedUp('sst', { readOnly: true, inMemory: true });
  flip(env.fs, file, 100, 1);
  // With another time of creation, the table has another checksum and name.
  env.clock.advance(1000);
  expect(await db.backup(BACKUPS)).toMatchObject({ newFiles: 1, replacedFiles: 1 });
  for (const quick of [false, true]) {
    expect(await db.backup(BACKUPS, { quick })).toMatchObject({ newFiles: 0, replacedFiles: 0 });
  }
  expect((await verifyWith(env, BACKUPS)).damage).toMatchObject([{ file, backups: [1] }]);
  expect(await restoredRows(env.fs)).toEqual(rowsOf(db));
});

it('replaces a file that cannot be read', async () => {
  const { db, env, file } = await backedUp('sst');
  const open = env.fs.open.bind(env.fs);
  vi.spyOn(env.fs, 'open').mockImplementation((path, mode) => {
    if (path === file) throw new IoError({ op: 'open', path, errno: 'EIO' });
    return open(path, mode);
  });
  expect(await db.backup(BACKUPS)).toMatchObject({ replacedFiles: 1 });
  await db.put('still', 'writable');
});

it('does not read shared files with quick', async () => {
  const { db, env, file } = await backedUp('sst');
  flip(env.fs, file, 100, 1);
  expect(await db.backup(BACKUPS, { quick: true })).toMatchObject({ newFiles: 0 });
});

it.each([false, true])(
  'does not share the torn segment of a copy, which has the same name and length (quick: %s)',
  async (quick) => {
    const { db, env } = await openOn(undefined, 1, LARGE);
    for (let i = 0; i < 30; i++) await db.put(`k${i}`, `${i}.`.repeat(400));
    // A snapshot of the disk has the length of the segment, but lacks one of its unsynced blocks.
    const image = env.fs.crashClone(KEEP_UNSYNCED);
    const folder = `/db/vlog/${String(image.list('/db/vlog')[0])}`;
    const segment = `${folder}/${String(image.list(folder)[0])}`;
    overwrite(image, segment, 28_672, new Uint8Array(4096));
    const copy = await openOn(image, 2, { ...LARGE, valueLogGcRatio: 0.9 });
    await copy.db.backup(BACKUPS);
    expect(await copy.db.backup(BACKUPS)).toMatchObject({ newFiles: 0 });
    for (const directory of [BACKUPS, `${BACKUPS}/files`]) {
      env.fs.makeDirectory(directory);
      for (const name of image.list(directory).filter((one) => one !== 'files')) {
        createFile(env.fs, `${directory}/${name}`, image.readFile(`${directory}/${name}`));
      }
    }
    await db.close();
    const original = await openOn(env.fs, 3, LARGE);
    await original.db.backup(BACKUPS, { quick });
    expect(await restoredRows(env.fs, 3)).toEqual(rowsOf(original.db));
    expect(await restoredRows(env.fs, 2)).toEqual(rowsOf(copy.db));
    expect(rowsOf(copy.db).length).toBeLessThan(30);
  },
);
