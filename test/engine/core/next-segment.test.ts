/** The WAL segment of the next memtable is prepared in the background, and a full memtable costs no blocking sync. */

import { describe, expect, it } from 'vitest';
import { createBackup } from '../../../src/backup/create-backup.js';
import { type Db, openDb } from '../../../src/engine/db.js';
import { checkWorkdir } from '../../../src/engine/inspect/check-workdir.js';
import { loadManifest } from '../../../src/engine/manifest/manifest-reader.js';
import type { OpenOptions } from '../../../src/engine/options.js';
import { watch } from '../../../src/engine/watch/watch.js';
import { KEEP_UNSYNCED, LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { createSimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { abandon, namedFiles, openOn, WORKDIR } from '../../crash/simulation.js';
import { truncate } from '../../support/files.js';
import { filesBelow, text } from '../db-fixture.js';

/** Six rows fill a memtable, and the second row starts the preparation. */
const OPTIONS: OpenOptions = {
  durability: 'os',
  memtableBytes: 65_536,
  valueThreshold: 1 << 20,
  compression: 'none',
  autoCompaction: false,
};
const ROWS_PER_MEMTABLE = 6;
const VALUE = Buffer.alloc(10_000, 'v');
const MANIFEST = `${WORKDIR}/MANIFEST-000001`;

const keyOf = (row: number): string => `row${String(row).padStart(3, '0')}`;
const keysUpTo = (count: number): string[] => Array.from({ length: count }, (_, i) => keyOf(i));
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

async function putRows(db: Db, from: number, to: number): Promise<void> {
  for (let row = from; row < to; row++) {
    await db.put(keyOf(row), VALUE);
    await turn();
  }
}

async function keysIn(fs: MemFs): Promise<(string | undefined)[]> {
  const opened = await openOn(fs, OPTIONS);
  const keys = Array.from(opened.db.scan({ keysOnly: true }), ({ key }) => text(key));
  abandon(opened);
  return keys;
}

function unnamedLogs(fs: MemFs): string[] {
  const named = namedFiles(fs);
  return filesBelow(fs, WORKDIR).filter((path) => path.endsWith('.wal') && !named.includes(path));
}

/** Opens a database, and records the syncs that block its thread. */
async function openRecording(fs: MemFs, options: OpenOptions = {}) {
  const blocking: string[] = [];
  fs.onHostSync = (path) => blocking.push(path);
  return { ...(await openOn(fs, { ...OPTIONS, ...options })), blocking };
}

/** Fills the first memtable, and starts the write that rotates it while no asynchronous sync can end. */
async function openInRotation() {
  const fs = new MemFs();
  const opened = await openRecording(fs);
  await putRows(opened.db, 0, ROWS_PER_MEMTABLE);
  fs.syncMode = 'manual';
  const write = opened.db.put(keyOf(ROWS_PER_MEMTABLE), VALUE);
  const finishSyncs = (): void => {
    fs.syncMode = 'microtask';
    fs.completeSyncs();
  };
  return { ...opened, fs, write, finishSyncs };
}

describe('a full memtable', () => {
  it.each(['os', 'disk'] as const)('costs no blocking sync: durability %s', async (durability) => {
    const { db, blocking } = await openRecording(new MemFs(), { durability });
    await putRows(db, 0, 4 * ROWS_PER_MEMTABLE + 1);
    await db.settle();
    expect(db.stats().lsm.levels[0]?.tables).toBe(4);
    expect(blocking).toEqual([]);
    await db.close();
  });

  it('holds writes back until the manifest durably names their segment, and serves reads', async () => {
    const { db, fs, blocking, write, finishSyncs } = await openInRotation();
    const large = db.put('large', Buffer.alloc(20_000), { durability: 'disk' });
    const synced = db.sync();
    await turn();
    const { active } = db.parts.writeQueueOrThrow('test');
    expect(active.wal?.bytes).toBe(128);
    expect(db.get(keyOf(ROWS_PER_MEMTABLE))).toBeUndefined();
    expect(db.get(keyOf(0))).toHaveLength(VALUE.length);
    finishSyncs();
    await synced;
    const keys = ['large', ...keysUpTo(ROWS_PER_MEMTABLE + 1)];
    expect(await keysIn(fs.crashClone(LOSE_UNSYNCED))).toEqual(keys);
    await Promise.all([write, large]);
    expect(blocking).toEqual([]);
    expect(db.stats().write.stall_count).toBe(0);
    await db.close();
  });

  it('lets a flush wait for the name of the segment, and for the writes that wait for it', async () => {
    const { db, blocking, write, finishSyncs } = await openInRotation();
    const flushed = db.flush();
    await turn();
    expect(db.parts.writeQueueOrThrow('test').active.wal?.bytes).toBe(128);
    finishSyncs();
    await Promise.all([write, flushed]);
    expect(db.parts.writeQueueOrThrow('test').active.isEmpty()).toBe(true);
    expect(blocking).toEqual([]);
    await db.close();
  });

  it('gives a new watcher no position in a segment that a power loss could remove', async () => {
    const { db, fs, write, finishSyncs } = await openInRotation();
    const watching = watch(db.parts);
    expect(watching.token).toBeDefined();
    const { version } = loadManifest(fs.crashClone(LOSE_UNSYNCED), WORKDIR, '') ?? {};
    expect(version?.wals.has(db.parts.writeQueueOrThrow('test').active.logNumber)).toBe(true);
    finishSyncs();
    await write;
    expect((await watching.next()).value).toMatchObject({ type: 'put' });
    await db.close();
  });

  it('refuses the waiting writes, with nothing written, if the manifest cannot be synced', async () => {
    const { db, fs, write, finishSyncs } = await openInRotation();
    fs.pendingSyncs.find(({ path }) => path === MANIFEST)?.fail('EIO');
    await expect(write).rejects.toMatchObject({ code: 'NOKV_IO', outcome: 'none' });
    await expect(db.put('later', '1')).rejects.toMatchObject({ code: 'NOKV_READ_ONLY' });
    finishSyncs();
    expect(await keysIn(fs.killClone())).toEqual(keysUpTo(ROWS_PER_MEMTABLE));
  });

  it('finishes the waiting writes before a close', async () => {
    const { db, fs, write, finishSyncs } = await openInRotation();
    const ends = Promise.all([write, db.sync(), db.close()]);
    await turn();
    finishSyncs();
    await ends;
    expect(filesBelow(fs, WORKDIR).sort()).toEqual(namedFiles(fs));
    expect(fs.openFiles).toBe(0);
    expect(await keysIn(fs)).toEqual(keysUpTo(ROWS_PER_MEMTABLE + 1));
  });

  it('loses no acknowledged write in a crash before any operation of the disk', async () => {
    const fs = new MemFs();
    const { db } = await openOn(fs, { ...OPTIONS, durability: 'disk' });
    const crashes: { disk: MemFs; rows: number }[] = [];
    let rows = 0;
    fs.onOperation = (_, when) => {
      if (when === 'after') return;
      const disks = [fs.killClone(), fs.crashClone(LOSE_UNSYNCED), fs.crashClone(KEEP_UNSYNCED)];
      disks.push(fs.imageClone({ seed: crashes.length }));
      for (const disk of disks) crashes.push({ disk, rows });
    };
    for (; rows <= ROWS_PER_MEMTABLE + 1; rows++) await putRows(db, rows, rows + 1);
    fs.onOperation = undefined;
    await db.close();
    for (const crash of crashes) {
      const keys = await keysIn(crash.disk);
      expect(keys).toEqual(keysUpTo(Math.max(keys.length, crash.rows)));
    }
  });
});

describe('a prepared segment', () => {
  it('is no finding for a check, no obstacle for a reader or a backup, and is gone after a crash', async () => {
    const fs = new MemFs();
    const { db, env } = await openOn(fs, OPTIONS);
    await putRows(db, 0, 2);
    const prepared = unnamedLogs(fs);
    expect(prepared).toHaveLength(1);
    expect((await checkWorkdir(env, WORKDIR)).findings).toEqual([]);
    const reader = await openDb(createSimEnv(2, fs), WORKDIR, { readOnly: true });
    await createBackup(reader.parts, () => reader.refresh(), '/backups');
    const killed = fs.killClone();
    await putRows(db, 2, ROWS_PER_MEMTABLE + 1);
    reader.refresh();
    expect(reader.has(keyOf(ROWS_PER_MEMTABLE))).toBe(true);
    expect(namedFiles(fs)).toEqual(expect.arrayContaining(prepared));
    await Promise.all([reader.close(), db.close()]);
    const again = await openOn(killed, OPTIONS);
    expect(unnamedLogs(killed)).toEqual([]);
    await again.db.close();
  });

  it.each([
    { op: 'create', path: '.wal', errno: 'ENOSPC' },
    { op: 'sync', path: '.wal', errno: 'EIO' },
    { op: 'syncdir', errno: 'EIO' },
  ] as const)('is dropped after a failed $op, and no write fails', async (rule) => {
    const fs = new MemFs();
    const { db, env } = await openOn(fs, OPTIONS);
    fs.injectFault(rule);
    await putRows(db, 0, ROWS_PER_MEMTABLE);
    expect(env.log.of('next WAL segment not prepared')).toHaveLength(1);
    expect(unnamedLogs(fs)).toEqual([]);
    await db.put(keyOf(ROWS_PER_MEMTABLE), VALUE, { durability: 'disk' });
    expect(await keysIn(fs.crashClone(LOSE_UNSYNCED))).toEqual(keysUpTo(ROWS_PER_MEMTABLE + 1));
    await db.close();
  });

  it('is not used before its syncs have ended', async () => {
    const fs = new MemFs({ syncMode: 'microtask' });
    const { db } = await openOn(fs, OPTIONS);
    fs.syncMode = 'manual';
    await putRows(db, 0, ROWS_PER_MEMTABLE);
    fs.syncMode = 'microtask';
    const [unfinished] = unnamedLogs(fs);
    const write = db.put(keyOf(ROWS_PER_MEMTABLE), VALUE);
    await turn();
    expect(namedFiles(fs)).not.toContain(unfinished);
    fs.completeSyncs();
    await write;
    expect(namedFiles(fs)).toContain(unfinished);
    expect(db.stats().write.stall_count).toBe(0);
    await db.close();
  });

  it('leaves the old segment in use if the disk has no room for the edit', async () => {
    const fs = new MemFs();
    const { db } = await openOn(fs, OPTIONS);
    await putRows(db, 0, ROWS_PER_MEMTABLE);
    fs.injectFault({ op: 'write', path: MANIFEST, errno: 'ENOSPC' });
    const refused = db.put('refused', VALUE);
    await expect(refused).rejects.toMatchObject({ code: 'NOKV_NO_SPACE', outcome: 'none' });
    expect(unnamedLogs(fs)).toEqual([]);
    await putRows(db, ROWS_PER_MEMTABLE, ROWS_PER_MEMTABLE + 1);
    expect(await keysIn(fs.killClone())).toEqual(keysUpTo(ROWS_PER_MEMTABLE + 1));
    await db.close();
  });

  it('reveals a manifest that has lost its edit, although later numbers are in use', async () => {
    const fs = new MemFs();
    const { db } = await openOn(fs, OPTIONS);
    await putRows(db, 0, 2 * ROWS_PER_MEMTABLE);
    await db.settle();
    const bytes = fs.stat(MANIFEST)?.bytes ?? 0;
    const { nextFileNumber } = db.parts.tree.manifest.version;
    // The flush fails, so that the previous segment stays and only the new one shows the loss.
    fs.injectFault({ op: 'create', path: '.sst', errno: 'EIO', times: Infinity });
    await db.put('late', VALUE);
    expect(db.parts.writeQueueOrThrow('test').active.logNumber).toBeLessThan(nextFileNumber);
    const cut = fs.killClone();
    for (const path of unnamedLogs(cut)) cut.remove(path);
    truncate(cut, MANIFEST, bytes);
    await expect(openOn(cut, OPTIONS)).rejects.toThrow('manifest has lost the edit');
  });
});
