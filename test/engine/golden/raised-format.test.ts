/** An open for writing raises a workdir of any older format before it takes a write, and loses no row on the way. */

import { describe, expect, it } from 'vitest';
import { restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { FORMAT_VERSION } from '../../../src/base/record-log/format-version.js';
import { CLUSTER, writeMode } from '../../../src/engine/files/mode-file.js';
import { readManifest } from '../../../src/engine/manifest/manifest-reader.js';
import { openClusterDb } from '../../../src/engine/region/cluster-db.js';
import { FOOTER_BYTES } from '../../../src/engine/sst/format.js';
import { openDb } from '../../../src/library/embedded/open.js';
import type { Db } from '../../../src/library/types/embedded.js';
import { KEEP_UNSYNCED, LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { createDbEnv, rowsOf, text, WORKDIR } from '../db-fixture.js';
import { diskOf } from './golden-disk.js';

const formatOf = (fs: MemFs, workdir = WORKDIR): number | undefined => readManifest(fs, workdir).header?.formatVersion;
const contentOf = (fs: MemFs): unknown[] => fs.paths().map((path) => [path, fs.peek(path)]);
const storedRows = (db: Db): string[] => rowsOf(db.scan());

async function rowsIn(fs: MemFs, readOnly: boolean, workdir = WORKDIR): Promise<string[]> {
  await using db = await openDb(createDbEnv(7, fs), workdir, { readOnly });
  return storedRows(db);
}

describe.each([1, 2, 3, 4])('a workdir of format %d', (format) => {
  const golden = () => diskOf(`version-${format}`);

  it('keeps every byte when it is opened read-only', async () => {
    const env = golden();
    const before = contentOf(env.fs);
    await (await openDb(env, WORKDIR, { readOnly: true, upgradeFormat: true })).close();
    expect(contentOf(env.fs)).toEqual(before);
    expect(formatOf(env.fs)).toBe(format);
  });

  it('is durably raised when an open for writing resolves', async () => {
    const env = golden();
    const rows = await rowsIn(env.fs, true);
    await using db = await openDb(env, WORKDIR);
    expect(formatOf(env.fs.crashClone(LOSE_UNSYNCED))).toBe(FORMAT_VERSION);
    expect(db.parts.tree.formatAtOpen).toBe(format);
    expect(storedRows(db)).toEqual(rows);
  });

  it('has all its rows after a kill or a power loss at any step of that open', async () => {
    const env = golden();
    const rows = await rowsIn(env.fs, true);
    const disks: MemFs[] = [];
    env.fs.onOperation = (_operation, when) => {
      if (when !== 'before') return;
      disks.push(env.fs.killClone(), env.fs.crashClone(LOSE_UNSYNCED), env.fs.crashClone(KEEP_UNSYNCED));
    };
    const db = await openDb(env, WORKDIR);
    env.fs.onOperation = undefined;
    await db.close();
    expect(new Set(disks.map((disk) => formatOf(disk)))).toEqual(new Set([format, FORMAT_VERSION]));
    for (const disk of disks) {
      expect(await rowsIn(disk, true)).toEqual(rows);
      expect(await rowsIn(disk, false)).toEqual(rows);
      expect(formatOf(disk)).toBe(FORMAT_VERSION);
    }
  });

  it('opens on a full disk, and is raised before its first write', async () => {
    const env = golden();
    const rows = await rowsIn(env.fs, true);
    env.fs.setCapacity(env.fs.usedBytes);
    await expect(openDb(env, WORKDIR, { upgradeFormat: true })).rejects.toMatchObject({ code: 'NOKV_NO_SPACE' });
    await using db = await openDb(createDbEnv(2, env.fs), WORKDIR);
    await expect(async () => db.put('~', 'v')).rejects.toMatchObject({ code: 'NOKV_NO_SPACE', outcome: 'none' });
    expect([storedRows(db), formatOf(env.fs)]).toEqual([rows, format]);
    env.fs.setCapacity(undefined);
    await db.put('~', 'v');
    const disk = env.fs.crashClone(LOSE_UNSYNCED);
    expect(formatOf(disk)).toBe(FORMAT_VERSION);
    expect(await rowsIn(disk, false)).toEqual([...rows, '~=v']);
  });

  it('is backed up without a change, and restored in the newest format', async () => {
    const env = golden();
    await using db = await openDb(env, WORKDIR, { readOnly: true });
    await db.backup('/backups');
    await restoreWith(env, '/backups', '/restored');
    expect([formatOf(env.fs), formatOf(env.fs, '/restored')]).toEqual([format, FORMAT_VERSION]);
    expect(await rowsIn(env.fs, false, '/restored')).toEqual(storedRows(db));
  });
});

it('fails the open if the manifest cannot be rewritten, and raises the format at the next one', async () => {
  const env = diskOf('version-3');
  const rows = await rowsIn(env.fs, true);
  env.fs.injectFault({ op: 'sync', path: 'CURRENT.tmp', errno: 'EIO' });
  await expect(openDb(env, WORKDIR)).rejects.toMatchObject({ code: 'NOKV_IO' });
  expect(formatOf(env.fs)).toBe(3);
  expect(await rowsIn(env.fs, false)).toEqual(rows);
  expect(formatOf(env.fs)).toBe(FORMAT_VERSION);
});

it('raises the workdir of a cluster node', async () => {
  const env = diskOf('version-4');
  writeMode(env.fs, WORKDIR, { mode: CLUSTER });
  await (await openClusterDb(env, WORKDIR, {})).db.close();
  expect(formatOf(env.fs)).toBe(FORMAT_VERSION);
});

it('compresses the new files of a raised workdir, and reads the old ones beside them', async () => {
  const env = diskOf('version-4');
  await using db = await openDb(env, WORKDIR, { autoCompaction: false });
  await db.put('inline', 'i'.repeat(1000));
  await db.put('separated', 's'.repeat(5000));
  await db.flush();
  const values = ['', 'key-01', 'large', 'large in the log', 'separated'].map((key) => text(db.get(key)));
  expect(values).toEqual(['empty', 'value 1', 'L'.repeat(300), 'M'.repeat(300), 's'.repeat(5000)]);
  const distinctBytes = (ending: string, at: number): unknown[] => {
    const paths = env.fs.paths().filter((path) => path.endsWith(ending));
    return [...new Set(paths.map((path) => env.fs.readFile(path).at(at)))].sort();
  };
  const [segmentVersions, tableCodecs] = [distinctBytes('.vlog', 8), distinctBytes('.sst', 11 - FOOTER_BYTES)];
  expect({ segmentVersions, tableCodecs }).toEqual({ segmentVersions: [2, 3], tableCodecs: [0, 1] });
});
