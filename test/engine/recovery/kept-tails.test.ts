/**
 * Recovery cannot always tell a power loss from corruption. It then opens the database, and keeps whatever it drops.
 */

import { describe, expect, it } from 'vitest';
import { openDb } from '../../../src/engine/db.js';
import { checkWorkdir } from '../../../src/engine/inspect/check-workdir.js';
import { openInspection } from '../../../src/engine/inspect/open-inspection.js';
import { Salvage } from '../../../src/engine/inspect/salvage.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { type LoadedManifest, loadManifest } from '../../../src/engine/manifest/manifest-reader.js';
import { rangeOf } from '../../../src/engine/requests.js';
import { LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { readContent } from '../../crash/history.js';
import { fingerprint, openOn, SMALL, WORKDIR } from '../../crash/simulation.js';
import { overwrite, truncate } from '../../support/files.js';
import { createDbEnv, filesBelow, flip } from '../db-fixture.js';

const OLD_BYTES = Buffer.from('old bytes');
const READ_ONLY = { ...SMALL, readOnly: true };

const filesOf = (fs: MemFs, ending: string): string[] =>
  filesBelow(fs, WORKDIR).filter((path) => path.endsWith(ending));
const contentOf = (fs: MemFs, path: string, start = 0): string => Buffer.from(fs.readFile(path)).toString('hex', start);
const keptOn = (fs: MemFs): string[] =>
  filesOf(fs, '.set-aside')
    .map((path) => contentOf(fs, path))
    .sort();
const manifestOf = (fs: MemFs): LoadedManifest => loadManifest(fs, WORKDIR, '') as LoadedManifest;

/** Returns a disk with the synced row `a` and three unsynced rows, which begin at `end` in the WAL. */
async function killedWriter(hasBootId = false, value = 'small'): Promise<{ fs: MemFs; wal: string; end: number }> {
  const { db, env } = await openOn(new MemFs({ hasBootId }), SMALL);
  await db.put('a', 'synced', { durability: 'disk' });
  const [wal = ''] = filesOf(env.fs, '.wal');
  const end = db.parts.core.active.cursor;
  for (const key of ['x', 'y', 'z']) await db.put(key, value);
  return { fs: env.fs.killClone(), wal, end };
}

/**
 * Interrupts the open before each of its steps. Later opens must always end with the row `a`, and with exactly these
 * bytes set aside.
 */
async function expectKept(fs: MemFs, kept: readonly string[]): Promise<void> {
  fs.syncAll();
  const disks = new Map<string, MemFs>();
  fs.onOperation = () => {
    for (const disk of [fs.killClone(), fs.crashClone(LOSE_UNSYNCED)]) disks.set(fingerprint(disk), disk);
  };
  await (await openOn(fs, SMALL)).db.close();
  for (const disk of disks.values()) {
    const { db } = await openOn(disk, SMALL);
    expect([...readContent(db).keys()]).toEqual(['a']);
    await db.close();
    expect(keptOn(disk)).toEqual([...kept].sort());
  }
}

describe('a bad record in the WAL', () => {
  it('is kept with all that follows it, wherever the open is interrupted', async () => {
    const { fs, wal, end } = await killedWriter();
    overwrite(fs, wal, end + 22, OLD_BYTES);
    await expectKept(fs, [contentOf(fs, wal, end)]);
  });

  it.each([true, false])('is kept and reported if only one side has a boot id, the writer: %s', async (hasBootId) => {
    const { fs, wal, end } = await killedWriter(hasBootId);
    overwrite(fs, wal, end + 22, OLD_BYTES);
    const env = {
      ...createDbEnv(1, fs),
      host: { bootId: hasBootId ? '' : 'boot', pid: 1, name: 'other' },
    };
    await (await openDb(env, WORKDIR, SMALL)).close();
    const [copy] = filesOf(fs, '.set-aside');
    expect(env.log.lines.filter(({ level }) => level === 'warn')).toMatchObject([
      { fields: { file: wal, offset: end, copy } },
    ]);
    expect(JSON.stringify((await checkWorkdir(env, WORKDIR)).findings)).toContain('the end of a log');
  });

  it.each([
    ['a later record says that it was synced', false, -10],
    ['the machine is known to have stayed up', true, 22],
  ])('is corruption if %s', async (_, hasBootId, distance) => {
    const { fs, wal, end } = await killedWriter(hasBootId);
    overwrite(fs, wal, end + distance, OLD_BYTES);
    await expect(openOn(fs, SMALL)).rejects.toMatchObject({ code: 'NOKV_CORRUPTION' });
    expect(keptOn(fs)).toEqual([]);
  });

  it('stays in place while the disk is too full for its copy', async () => {
    const { fs, wal, end } = await killedWriter();
    overwrite(fs, wal, end + 22, OLD_BYTES);
    const before = fingerprint(fs);
    fs.setCapacity(fs.usedBytes);
    await expect(openOn(fs, SMALL)).rejects.toMatchObject({
      code: 'NOKV_NO_SPACE',
      hint: expect.stringContaining('readOnly') as string,
    });
    expect(fingerprint(fs)).toBe(before);
    const { db, env } = await openOn(fs, READ_ONLY);
    expect([...readContent(db).keys()]).toEqual(['a']);
    expect(env.log.lines).toMatchObject([{ level: 'warn', fields: { file: wal } }]);
    fs.setCapacity(undefined);
    await (await openOn(fs, SMALL)).db.close();
    expect(keptOn(fs)).toHaveLength(1);
  });
});

describe('after a known reboot', () => {
  /** Returns a disk with one flipped bit in the first unsynced row, or in its separated value. */
  async function rebooted(ending = '.wal'): Promise<{ fs: MemFs; wal: string; end: number }> {
    const { fs, wal, end } = await killedWriter(true, 'v'.repeat(ending === '.wal' ? 20 : 400));
    const [path = ''] = filesOf(fs, ending);
    flip(fs, path, Buffer.from(fs.readFile(path)).indexOf('vvvv'));
    fs.syncAll();
    return { fs: fs.crashClone(LOSE_UNSYNCED), wal, end };
  }

  it.each(['.wal', '.vlog'])('the records after a bad bit in a %s file are kept', async (ending) => {
    const { fs, wal, end } = await rebooted(ending);
    const { env: reader } = await openOn(fs.clone(), READ_ONLY);
    expect(reader.log.lines).toMatchObject([{ level: 'warn', fields: { file: wal } }]);
    const { env: writer } = await openOn(fs.clone(), SMALL);
    expect(writer.log.lines).toMatchObject([{ level: 'warn', fields: { file: wal, offset: end } }]);
    await expectKept(fs, [contentOf(fs, wal, end)]);
  });

  it('a copy that does not fit is skipped with a warning', async () => {
    const { fs, wal, end } = await rebooted();
    fs.setCapacity(fs.usedBytes);
    const { db, env } = await openOn(fs, SMALL);
    expect([...readContent(db).keys()]).toEqual(['a']);
    expect(env.log.lines[0]).toMatchObject({ level: 'warn', fields: { file: wal, offset: end } });
    expect(keptOn(fs)).toEqual([]);
  });
});

it('keeps nothing of the incomplete record that a kill leaves, and so opens on a full disk', async () => {
  const { fs, wal, end } = await killedWriter();
  truncate(fs, wal, end + 25);
  fs.setCapacity(fs.usedBytes);
  const { db } = await openOn(fs, SMALL);
  expect(db.recovery.walTornBytes).toBe(25);
  expect(keptOn(fs)).toEqual([]);
});

it('keeps a value-log segment with a bad header, and the records that point into it', async () => {
  const { fs, wal, end } = await killedWriter(false, 'v'.repeat(400));
  const [values = ''] = filesOf(fs, '.vlog');
  overwrite(fs, values, 0, OLD_BYTES);
  await expectKept(fs, [contentOf(fs, wal, end), contentOf(fs, values)]);
});

describe('a manifest that loses the edit of a WAL segment', () => {
  it('is corrupt if a record says that the segment was synced, and a repair finds its rows', async () => {
    const { fs } = await killedWriter();
    const { path, lastRecordAt } = manifestOf(fs);
    overwrite(fs, path, lastRecordAt + 22, OLD_BYTES);
    const inspection = openInspection(createDbEnv(1, fs), WORKDIR, {});
    const salvage = new Salvage(inspection, false);
    expect.soft([...salvage.read(rangeOf(FAMILY_DEFAULT, {}))]).toHaveLength(4);
    salvage.close();
    inspection.close();
    const before = fingerprint(fs);
    for (const options of [READ_ONLY, SMALL]) {
      await expect(openOn(fs, options).then(() => 'opened')).rejects.toMatchObject({
        code: 'NOKV_CORRUPTION',
      });
    }
    expect(fingerprint(fs)).toBe(before);
  });

  it('keeps a synced segment after a known power loss too', async () => {
    const { fs, wal, end } = await killedWriter(true);
    // No later record says that the first one was synced.
    truncate(fs, wal, end);
    const { path, lastRecordAt } = manifestOf(fs);
    overwrite(fs, path, lastRecordAt + 22, OLD_BYTES);
    fs.syncAll();
    const rebooted = fs.crashClone(LOSE_UNSYNCED);
    await (await openOn(rebooted, SMALL)).db.close();
    expect(keptOn(rebooted)).toEqual([contentOf(fs, wal), contentOf(fs, path, lastRecordAt)].sort());
  });

  it.each(['torn', 'cut'])('keeps that segment if the edit is %s', async (how) => {
    const { db, env } = await openOn(new MemFs({ hasBootId: false }), SMALL);
    await db.put('a', 'synced');
    await db.flush();
    await db.close();
    await (await openOn(env.fs, SMALL)).db.put('x', 'late');
    const fs = env.fs.killClone();
    const { path, lastRecordAt } = manifestOf(fs);
    const kept = [contentOf(fs, filesOf(fs, '.wal').at(-1) ?? '')];
    if (how === 'cut') truncate(fs, path, lastRecordAt);
    else overwrite(fs, path, lastRecordAt + 22, OLD_BYTES);
    await expectKept(fs, how === 'cut' ? kept : [...kept, contentOf(fs, path, lastRecordAt)]);
  });
});

it('keeps the table that a torn edit names, although the WAL has its rows', async () => {
  const { db, env } = await openOn(new MemFs({ hasBootId: false }), SMALL);
  await db.put('a', 'synced');
  const disks: MemFs[] = [];
  env.fs.onOperation = () => void disks.push(env.fs.killClone());
  await db.flush();
  const fs = disks.find((disk) => manifestOf(disk).version.levels.flat().length > 0) as MemFs;
  const { path, lastRecordAt } = manifestOf(fs);
  overwrite(fs, path, lastRecordAt + 22, OLD_BYTES);
  await expectKept(fs, [
    contentOf(fs, path, lastRecordAt),
    ...filesOf(fs, '.sst').map((table) => contentOf(fs, table)),
  ]);
});

describe('a reader beside a writer', () => {
  it('does not read the old records again', async () => {
    const { db, env } = await openOn(new MemFs({ hasBootId: false }), SMALL);
    for (const key of ['a', 'b']) await db.put(key, 'synced', { durability: 'disk' });
    const { db: reader } = await openOn(env.fs, READ_ONLY);
    // A refresh that read these bytes would fail.
    for (const path of [manifestOf(env.fs).path, ...filesOf(env.fs, '.wal')]) overwrite(env.fs, path, 150, OLD_BYTES);
    await db.put('c', 'new');
    reader.refresh();
    expect([...readContent(reader).keys()]).toEqual(['a', 'b', 'c']);
  });

  it('finds the values in a segment that was added after it read the manifest', async () => {
    const { db, env } = await openOn(new MemFs({ hasBootId: false }), SMALL);
    await db.put('a', 'small');
    const { path } = manifestOf(env.fs);
    const earlier = [env.fs.readFile(path)];
    await db.put('x', 'v'.repeat(400));
    const readFile = env.fs.readFile.bind(env.fs);
    env.fs.readFile = (file) => (file === path ? earlier.pop() : undefined) ?? readFile(file);
    const { db: reader } = await openOn(env.fs, READ_ONLY);
    expect(earlier).toEqual([]);
    expect([...readContent(reader).keys()]).toEqual(['a', 'x']);
  });
});
