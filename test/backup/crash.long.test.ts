/**
 * Crashes at every file operation of a backup. Earlier backups stay intact, an interrupted one does not count, and the next one succeeds.
 */
import { expect, it } from 'vitest';
import { readDirectoryCatalog } from '../../src/backup/target/backup-directory.js';
import { workdirRecords } from '../../src/backup/catalog.js';
import { verifyWith } from '../../src/backup/verify-backups.js';
import { LOSE_UNSYNCED } from '../../src/sim/env/mem-crash.js';
import type { MemFs } from '../../src/sim/env/mem-fs.js';
import { sampler } from '../crash/sampler.js';
import { fingerprint } from '../crash/simulation.js';
import { stride } from '../depth.js';
import { filesBelow } from '../engine/db-fixture.js';
import { BACKUPS, envOn, openOn, restoredRows, rowsOf } from './backup-fixture.js';

interface Crash {
  readonly what: string;
  readonly op: string;
  readonly disk: MemFs;
  /** Backups that were there for sure. */
  readonly promised: readonly string[][];
}

/** Three backups with writes in between, and the disk as it is before each operation of a backup. */
async function crashes(take: (fs: MemFs) => MemFs): Promise<Crash[]> {
  const { db, env } = await openOn();
  const found: Crash[] = [];
  const promised: string[][] = [];
  const seen = new Set<string>();
  let isBackup = false;
  env.fs.onOperation = (operation, when) => {
    if (when !== 'before' || !isBackup) return;
    const disk = take(env.fs);
    const key = `${promised.length} ${fingerprint(disk)} ${sizesOf(disk)}`;
    if (seen.has(key)) return;
    seen.add(key);
    const what = `${operation.index} ${operation.op} ${operation.path}`;
    found.push({ what, op: operation.op, disk, promised: [...promised] });
  };
  for (let round = 0; round < 3; round++) {
    for (let i = 0; i < 40; i++)
      await db.put(`k${i % 25}`, `${round}.${i}.`.repeat(i % 4 === 0 ? 120 : 3));
    const rows = rowsOf(db);
    isBackup = true;
    await db.backup(BACKUPS);
    isBackup = false;
    promised.push(rows);
  }
  await db.close();
  return found;
}

function sizesOf(disk: MemFs): string {
  if (disk.stat(BACKUPS) === undefined) return '';
  return filesBelow(disk, BACKUPS)
    .map((path) => `${path} ${disk.stat(path)?.bytes}`)
    .join();
}

async function checkCrash({ disk, promised }: Crash): Promise<void> {
  const env = envOn(disk, 7);
  const before =
    disk.stat(`${BACKUPS}/NOKV-BACKUPS`) === undefined ? [] : readDirectoryCatalog(disk, BACKUPS);
  // The last one may have got its name just before the crash.
  expect([promised.length, promised.length + 1]).toContain(before.length);
  for (const { id, kind } of before) {
    expect(kind).toBe('workdir');
    const rows = await restoredRows(disk, id);
    if (id <= promised.length) expect(rows).toEqual(promised[id - 1]);
  }
  const { db } = await openOn(disk, 8);
  const rows = rowsOf(db);
  const { id } = await db.backup(BACKUPS);
  await db.close();
  expect(id).toBe(before.length + 1);
  expect(await restoredRows(disk)).toEqual(rows);
  expect((await verifyWith(env, BACKUPS)).damage).toEqual([]);
  const records = workdirRecords(readDirectoryCatalog(disk, BACKUPS));
  const needed = records.flatMap(({ files }) => [...files.keys()]);
  expect(disk.list(`${BACKUPS}/files`)).toEqual([...new Set(needed)].sort());
  expect(disk.list(BACKUPS).filter((name) => !/^\d+\.backup$/.test(name))).toEqual([
    'NOKV-BACKUPS',
    'files',
  ]);
}

it.each([
  ['a kill', 60, (fs: MemFs) => fs.killClone()],
  ['a power loss', 20, (fs: MemFs) => fs.crashClone(LOSE_UNSYNCED)],
  [
    'a power loss that spares some',
    40,
    (fs: MemFs) => fs.crashClone({ seed: fs.operations().length }),
  ],
] as const)('%s at any operation leaves whole backups', async (_, crashesMin, take) => {
  const found = await crashes(take);
  expect(found.length).toBeGreaterThan(crashesMin);
  const isChosen = sampler(stride(8, 1));
  for (const crash of found) {
    // The first backup has no earlier one to harm, so the later ones get a sample of their own.
    if (!isChosen(`${crash.promised.length > 0} ${crash.op}`)) continue;
    await checkCrash(crash).catch((error: unknown) => {
      throw new Error(`crash before ${crash.what}`, { cause: error });
    });
  }
});
