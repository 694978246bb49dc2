/**
 * Crashes at every file operation of a backup. Earlier backups stay intact, an interrupted one does not count, and the
 * next one succeeds. Also cuts the power at every file operation of a restore. It leaves the whole database, or none
 * and can be repeated.
 */

import { describe, expect, it } from 'vitest';
import { neededNames, readCatalog } from '../../src/backup/catalog.js';
import { recordName } from '../../src/backup/format.js';
import { type RestoreOptions, restoreWith } from '../../src/backup/restore/restore-workdir.js';
import { locationOf, openTarget, type TargetOptions } from '../../src/backup/target/target.js';
import { verifyWith } from '../../src/backup/verify-backups.js';
import { checkWorkdir } from '../../src/engine/inspect/check-workdir.js';
import { openDb } from '../../src/library/embedded/open.js';
import { type CrashPolicy, LOSE_UNSYNCED } from '../../src/tools/sim/env/mem-crash.js';
import type { MemFs } from '../../src/tools/sim/env/mem-fs.js';
import { sampler } from '../crash/sampler.js';
import { fingerprint, SMALL } from '../crash/simulation.js';
import { filesBelow } from '../engine/db-fixture.js';
import { stride } from '../support/depth.js';
import { BACKUPS, envOn, expectSealed, openOn, restoredRows, rowsOf, TARGET_KINDS } from './backup-fixture.js';
import { drive } from './log/log-fixture.js';

interface Crash {
  readonly what: string;
  readonly op: string;
  readonly disk: MemFs;
  /** Backups that were there for sure. */
  readonly promised: readonly string[][];
}

/** Three backups with writes in between, and the disk as it is before each operation of a backup. */
async function crashes(take: (fs: MemFs) => MemFs, keyed: TargetOptions): Promise<Crash[]> {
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
    for (let i = 0; i < 40; i++) await db.put(`k${i % 25}`, `${round}.${i}.`.repeat(i % 4 === 0 ? 120 : 3));
    const rows = rowsOf(db);
    isBackup = true;
    await db.backup(BACKUPS, keyed);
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

async function checkCrash({ disk, promised }: Crash, keyed: TargetOptions): Promise<void> {
  const env = envOn(disk, 7);
  const isSealed = 'backupKey' in keyed;
  if (isSealed) expectSealed(disk, '.0.0.');
  const store = await openTarget(env, BACKUPS, keyed);
  const before = await readCatalog(store);
  // The last one may have got its name just before the crash.
  expect([promised.length, promised.length + 1]).toContain(before.length);
  for (const { id, kind } of before) {
    expect(kind).toBe('workdir');
    const rows = await restoredRows(disk, id, BACKUPS, keyed);
    if (id <= promised.length) expect(rows).toEqual(promised[id - 1]);
  }
  const { db } = await openOn(disk, 8);
  const rows = rowsOf(db);
  const { id } = await db.backup(BACKUPS, keyed);
  await db.close();
  expect(id).toBe(before.length + 1);
  expect(await restoredRows(disk, undefined, BACKUPS, keyed)).toEqual(rows);
  expect((await verifyWith(env, BACKUPS, keyed)).damage).toEqual([]);
  const catalog = await readCatalog(store);
  const objects = [...(neededNames(catalog) ?? []), ...catalog.map((one) => recordName(one.id))];
  const markers = ['NOKV-BACKUPS', ...(isSealed ? ['NOKV-KEY'] : [])].map((name) => `${BACKUPS}/${name}`);
  const expected = [...markers, ...objects.map((name) => locationOf(store, name))];
  expect(filesBelow(disk, BACKUPS).sort()).toEqual(expected.sort());
}

describe.each(TARGET_KINDS)('in a target that is %s,', (_kind, keyed) => {
  it.each([
    ['a kill', 60, (fs: MemFs) => fs.killClone()],
    ['a power loss', 20, (fs: MemFs) => fs.crashClone(LOSE_UNSYNCED)],
    ['a power loss that spares some', 40, (fs: MemFs) => fs.crashClone({ seed: fs.operations().length })],
  ] as const)('%s at any operation leaves whole backups', async (_, crashesMin, take) => {
    const found = await crashes(take, keyed);
    expect(found.length).toBeGreaterThan(crashesMin);
    const isChosen = sampler(stride(8, 1));
    for (const crash of found) {
      // The first backup has no earlier one to harm, so the later ones get a sample of their own.
      if (!isChosen(`${crash.promised.length > 0} ${crash.op}`)) continue;
      await checkCrash(crash, keyed).catch((error: unknown) => {
        throw new Error(`crash before ${crash.what}`, { cause: error });
      });
    }
  });
});

const RESTORED = '/restored';

/**
 * The worst case for the order of a restore: CURRENT reaches the disk at once, and nothing else does without a sync.
 */
const ONLY_CURRENT: CrashPolicy = {
  choose: ({ path, to = '', count }) => (`${path} ${to}`.includes(`${RESTORED}/CURRENT`) ? count - 1 : 0),
};

/** Returns a disk with a full backup and a change log after it, and the rows at the end of each. */
async function followedDatabase(): Promise<{ fs: MemFs; backedUp: string[]; logged: string[] }> {
  const { db, env } = await openOn();
  const write = async (round: number): Promise<string[]> => {
    for (let i = 0; i < 20; i++) await db.put(`k${5 * round + i}`, `${round}.${i}.`.repeat(i % 4 === 0 ? 120 : 3));
    return rowsOf(db);
  };
  const backedUp = await write(0);
  const follower = await db.followBackup(BACKUPS);
  await drive(env.clock, follower.checkpoint());
  const logged = await write(1);
  await drive(env.clock, follower.checkpoint());
  await drive(env.clock, db.close());
  env.fs.syncAll();
  return { fs: env.fs, backedUp, logged };
}

async function restoreOn(disk: MemFs, options: RestoreOptions): Promise<void> {
  const env = envOn(disk, 9);
  await drive(env.clock, restoreWith(env, BACKUPS, RESTORED, options, SMALL));
}

async function expectRestored(disk: MemFs, rows: readonly string[]): Promise<void> {
  const env = envOn(disk, 10);
  expect((await checkWorkdir(env, RESTORED)).is_sound).toBe(true);
  const db = await openDb(env, RESTORED, { ...SMALL, createIfMissing: false });
  expect(rowsOf(db)).toEqual(rows);
  await db.close();
}

async function checkCutRestore(disk: MemFs, options: RestoreOptions, rows: readonly string[]): Promise<void> {
  if (disk.stat(`${RESTORED}/CURRENT`) === undefined) {
    // An open must not create an empty database over the files of the restore.
    if (filesBelow(disk, RESTORED).some((path) => !path.endsWith('/LOCK'))) {
      await expect(openDb(envOn(disk, 11), RESTORED, SMALL)).rejects.toThrow('was interrupted');
    }
    await restoreOn(disk, options);
  }
  await expectRestored(disk, rows);
}

describe.each([
  ['a backup', { id: 1 }, 'backedUp'],
  ['a point in time', { at: 'latest' }, 'logged'],
] as const)('a restore of %s', (_, options, expected) => {
  it.each([
    ['loses all unsynced data', (): CrashPolicy => LOSE_UNSYNCED],
    ['spares some', (seed: number): CrashPolicy => ({ seed, keepPercent: 50 })],
    ['spares only the pointer to the manifest', (): CrashPolicy => ONLY_CURRENT],
  ])('survives a power loss at any operation that %s', async (_name, policyOf) => {
    const { fs, [expected]: rows } = await followedDatabase();
    const cuts = new Map<string, { what: string; disk: MemFs }>();
    fs.onOperation = ({ index, op, path }, when) => {
      if (when !== 'before') return;
      const disk = fs.crashClone(policyOf(index));
      cuts.set(fingerprint(disk, RESTORED), { what: `${index} ${op} ${path}`, disk });
    };
    await restoreOn(fs, options);
    fs.onOperation = undefined;
    await expectRestored(fs.crashClone(policyOf(0)), rows);
    expect(cuts.size).toBeGreaterThan(4);
    for (const { what, disk } of cuts.values()) {
      await checkCutRestore(disk, options, rows).catch((error: unknown) => {
        throw new Error(`power loss before ${what}`, { cause: error });
      });
    }
  });
});
