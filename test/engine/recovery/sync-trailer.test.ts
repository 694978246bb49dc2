/**
 * The trailer of the WAL proves the last sync, so that recovery does not mistake corruption of synced writes for a torn
 * tail.
 */

import { describe, expect, it, vi } from 'vitest';
import { LOG_HEADER_BYTES } from '../../../src/base/record-log/record-log.js';
import { encodeSyncTrailer, SYNC_TRAILER_BYTES } from '../../../src/base/record-log/sync-trailer.js';
import { checkWorkdir } from '../../../src/engine/inspect/check-workdir.js';
import { checkWalFile } from '../../../src/engine/inspect/wal-report.js';
import { loadManifest } from '../../../src/engine/manifest/manifest-reader.js';
import { KEEP_UNSYNCED, LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { readContent } from '../../crash/history.js';
import { type Opened, openOn, SMALL, WORKDIR } from '../../crash/simulation.js';
import { overwrite } from '../../support/files.js';
import { RUN_MANUALLY } from '../../support/step-policy.js';
import { createDbEnv, filesBelow, flip } from '../db-fixture.js';

const CORRUPT = { code: 'NOKV_CORRUPTION' };

const firstFile = (fs: MemFs, part: string): string =>
  filesBelow(fs, WORKDIR).find((path) => path.includes(part)) ?? '';

/** Writes the rows `a` and `x`, whose value is separated, and syncs them. Flushes do not run. */
async function syncedWriter(hasBootId = true): Promise<Opened & { fs: MemFs; wal: string }> {
  const opened = await openOn(new MemFs({ hasBootId }), SMALL, 1, RUN_MANUALLY);
  const { db, env } = opened;
  await db.put('a', 'inline');
  await db.put('x', 'separated '.repeat(40));
  await db.sync();
  return { ...opened, fs: env.fs, wal: firstFile(env.fs, '.wal') };
}

/** Returns the disk after a reboot, with one flipped bit in the last occurrence of `text` in a file. */
function rotten(fs: MemFs, file: string, text: string): MemFs {
  const disk = fs.crashClone(KEEP_UNSYNCED);
  const path = firstFile(disk, file);
  flip(disk, path, Buffer.from(disk.readFile(path)).lastIndexOf(text));
  return disk;
}

async function keysOn(fs: MemFs): Promise<string[]> {
  const { db } = await openOn(fs, SMALL);
  const keys = [...readContent(db).keys()];
  await db.close();
  return keys;
}

it('encodes the magic, the offset and their checksum', () => {
  expect(Buffer.from(encodeSyncTrailer(201, 0x45f917)).toString('hex')).toBe('53594e43c9000000c6b38ff1');
});

describe.each([true, false])('after the last sync and a reboot, with a boot id: %s', (hasBootId) => {
  it.each([
    ['.wal', 'inline'],
    ['.vlog', 'separated'],
    ['MANIFEST', 'addValueLog'],
    ['MANIFEST', 'addWal'],
  ])('a flipped bit in %s, in "%s", fails the open and the check', async (file, text) => {
    const disk = rotten((await syncedWriter(hasBootId)).fs, file, text);
    expect((await checkWorkdir(createDbEnv(2, disk), WORKDIR)).is_sound).toBe(false);
    await expect(keysOn(disk)).rejects.toMatchObject(CORRUPT);
  });

  it('a flipped bit in the WAL fails the open, unless it is in the trailer', async () => {
    const { fs, wal } = await syncedWriter(hasBootId);
    const { length } = fs.readFile(wal);
    for (let at = 128; at < length; at += 3) {
      const disk = fs.crashClone(KEEP_UNSYNCED);
      flip(disk, wal, at);
      if (at < length - SYNC_TRAILER_BYTES) await expect(keysOn(disk)).rejects.toMatchObject(CORRUPT);
      else expect(await keysOn(disk)).toEqual(['a', 'x']);
    }
  });
});

describe('the trailer', () => {
  it('is written once, after the syncs, and is not synced', async () => {
    const { db, fs, wal } = await syncedWriter();
    for (const key of ['y', 'z']) await db.put(key, 'separated '.repeat(40));
    const start = fs.operations().length;
    await db.sync();
    await db.sync();
    const calls = fs.operations().slice(start);
    expect(calls.map(({ op, path }) => `${op} ${path}`)).toEqual([
      `sync ${firstFile(fs, '.vlog')}`,
      `sync ${wal}`,
      `write ${wal}`,
    ]);
  });

  it('follows only the last write of a loop of synced writes', async () => {
    const { db, env, fs, wal } = await syncedWriter();
    const start = fs.operations().length;
    for (let i = 0; i < 5; i++) await db.put('y', `round ${i}`, { durability: 'disk' });
    await env.clock.nextTurn();
    const calls = fs.operations().slice(start);
    expect(calls.filter(({ op, path }) => op === 'write' && path === wal)).toHaveLength(6);
    await expect(keysOn(rotten(fs, '.wal', 'round 4'))).rejects.toMatchObject(CORRUPT);
  });

  it('is not reported as a torn tail', async () => {
    const { fs, wal } = await syncedWriter();
    const disk = fs.killClone();
    expect(checkWalFile(createDbEnv(2, disk), wal)).toMatchObject({
      findings: [],
      segments: [{ torn_bytes: 0, entries: 2 }],
    });
    const { db, env } = await openOn(disk, SMALL);
    expect(db.recovery.walTornBytes).toBe(0);
    expect(env.log.lines).toEqual([]);
  });

  it.each([
    ['a write has failed', 10, true],
    ['the next segment has begun', 65_500, false],
  ])('still counts after %s', async (_, valueBytes, fails) => {
    const { db, fs } = await syncedWriter();
    if (fails) fs.injectFault({ op: 'write', path: '.wal', errno: 'ENOSPC', shortBytes: 5 });
    const [result] = await Promise.allSettled([db.put('b', Buffer.alloc(valueBytes))]);
    expect(result.status).toBe(fails ? 'rejected' : 'fulfilled');
    expect(loadManifest(fs, WORKDIR, '')?.version.wals.size).toBe(fails ? 1 : 2);
    await expect(keysOn(rotten(fs, '.wal', 'inline'))).rejects.toMatchObject(CORRUPT);
  });

  it('does not make a reader load a segment again when the next one begins', async () => {
    const { db, fs, wal } = await syncedWriter();
    const { db: reader } = await openOn(fs, { ...SMALL, readOnly: true }, 2);
    for (const key of ['y', 'z']) await db.put(key, '1');
    await db.sync();
    await db.put('b', Buffer.alloc(65_500));
    const open = fs.open.bind(fs);
    const positions: number[] = [];
    vi.spyOn(fs, 'open').mockImplementation((path, ...rest) => {
      const file = open(path, ...rest);
      if (path !== wal) return file;
      const read = file.read.bind(file);
      vi.spyOn(file, 'read').mockImplementation((...args) => {
        positions.push(args[3]);
        return read(...args);
      });
      return file;
    });
    reader.refresh();
    expect([...readContent(reader).keys()]).toEqual(['a', 'b', 'x', 'y', 'z']);
    expect(positions).not.toEqual([]);
    // A load of the whole segment would begin with its header.
    expect(Math.min(...positions)).toBeGreaterThanOrEqual(LOG_HEADER_BYTES);
  });

  it('is durably removed before its segment is sealed', async () => {
    const { db, fs } = await syncedWriter();
    fs.syncAll();
    await db.put('b', Buffer.alloc(65_500), { durability: 'disk' });
    expect(loadManifest(fs, WORKDIR, '')?.version.sealedWals.size).toBe(1);
    expect(await keysOn(fs.crashClone(LOSE_UNSYNCED))).toEqual(['a', 'b', 'x']);
  });

  it.each([
    { op: 'write', nth: 2 },
    { op: 'write', nth: 2, shortBytes: 5 },
    { op: 'write', nth: 2, applied: true },
    { op: 'truncate', times: Infinity },
  ] as const)('fails no call after the fault %o', async (rule) => {
    const { db, env } = await openOn(new MemFs(), SMALL);
    const fault = env.fs.injectFault({ ...rule, path: '.wal', errno: 'EIO' });
    await db.put('a', '1', { durability: 'disk' });
    await env.clock.nextTurn();
    await db.close();
    expect(fault.hits).toBeGreaterThan(0);
    fault.cancel();
    expect(await keysOn(env.fs.crashClone(LOSE_UNSYNCED))).toEqual(['a']);
    expect(await keysOn(env.fs)).toEqual(['a']);
  });

  it('ends the log in a copy that has read it before it was overwritten', async () => {
    const { db, env, fs, wal } = await syncedWriter();
    const before = fs.readFile(wal);
    for (const key of ['y', 'z']) await db.put(key, '1', { durability: 'disk' });
    await env.clock.nextTurn();
    const copy = fs.killClone();
    overwrite(copy, wal, 0, before);
    expect(await keysOn(copy)).toEqual(['a', 'x']);
    expect(firstFile(copy, '.set-aside')).toContain(wal);
  });

  it.each([0, 1])('is no corruption if it crosses a block, and part %i misses the next write', async (part) => {
    const { db, env } = await openOn(new MemFs(), SMALL);
    const wal = firstFile(env.fs, '.wal');
    await db.put('b', '', { durability: 'disk' });
    const recordBytes = db.parts.core.active.usedBytes;
    await db.put('b', Buffer.alloc(512 - 5 - 128 - 2 * recordBytes), { durability: 'disk' });
    await env.clock.nextTurn();
    const blocks = Buffer.alloc(1024);
    blocks.set(env.fs.readFile(wal));
    expect(blocks.indexOf('SYNC')).toBe(512 - 5);
    await db.put('b2', Buffer.alloc(900, 1));
    const disk = env.fs.killClone();
    overwrite(disk, wal, 512 * part, blocks.subarray(512 * part, 512 * (part + 1)));
    expect(await keysOn(disk)).toEqual(['b']);
  });
});
