/**
 * Tests stored paths on the real disk. The working directory changes and symbolic links are retargeted while a
 * database, a table writer, an ingest or a socket uses a path.
 */

import { existsSync, mkdirSync, readdirSync, symlinkSync, unlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { openDb } from '../../../src/engine/db.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import { settledFile } from '../../../src/engine/files/settled-path.js';
import { NodeNet } from '../../../src/env/net/node-net.js';
import { loadOptions } from '../../../src/library/embedded/open-workdir.js';
import { realDisk } from '../../env/real-disk.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { hasPosix } from '../../support/requires.js';
import { rowsOf } from '../db-fixture.js';

/** Creates a directory with the subdirectories `one` and `two`. The working directory is restored after the test. */
function twoPlaces(): { base: string; go: (name: string) => void } {
  const base = temporaryDirectory();
  for (const name of ['one', 'two']) mkdirSync(join(base, name));
  const before = process.cwd();
  onTestFinished(() => {
    process.chdir(before);
  });
  return {
    base,
    go: (name) => {
      process.chdir(join(base, name));
    },
  };
}

describe('a database opened by a relative path', () => {
  it('keeps its directory when the working directory changes', async () => {
    const { base, go } = twoPlaces();
    go('one');
    const one = await openDb(realDisk(), 'data');
    await one.put('owner', 'one');
    const reader = await openDb(realDisk(), './data', { readOnly: true });
    go('two');
    const two = await openDb(realDisk(), 'data');
    await two.put('owner', 'two');
    for (const db of [one, two]) await db.flush();
    await one.put('later', 'x');
    expect(reader.refresh()).toBe(true);
    expect(rowsOf(reader.scan())).toEqual(['later=x', 'owner=one']);
    for (const db of [reader, one, two]) await db.close();
    expect(one.workdir).toBe(join(base, 'one', 'data'));

    const rows = { one: ['later=x', 'owner=one'], two: ['owner=two'] };
    for (const [name, expected] of Object.entries(rows)) {
      const db = await openDb(realDisk(), join(base, name, 'data'));
      expect(rowsOf(db.scan())).toEqual(expected);
      await db.close();
    }
  });
});

describe.runIf(hasPosix('symbolic links'))('a database opened through a link', () => {
  it('keeps its directory when the link is retargeted, also while the link is missing', async () => {
    const { base } = twoPlaces();
    const link = join(base, 'current');
    symlinkSync('one', link);
    // The open creates the directory `data`.
    const one = await openDb(realDisk(), join(link, 'data'));
    const reader = await openDb(realDisk(), join(link, 'data'), { readOnly: true });
    unlinkSync(link);
    symlinkSync('two', link);
    const two = await openDb(realDisk(), join(link, 'data'));
    await two.put('owner', 'two');
    await one.put('owner', 'one');
    for (const db of [one, two]) await db.flush();
    reader.refresh();
    expect(rowsOf(reader.scan())).toEqual(['owner=one']);
    for (const db of [reader, one, two]) await db.close();
    const again = await openDb(realDisk(), join(base, 'one', 'data'));
    expect(rowsOf(again.scan())).toEqual(['owner=one']);
    await again.close();
  });
});

describe('other stored paths', () => {
  it('are resolved at the call for a table writer, an export and an ingest', async () => {
    const { base, go } = twoPlaces();
    go('one');
    const env = realDisk();
    const writer = new TableWriter(env, 'tables');
    go('two');
    writer.put('a', '1');
    const [built] = await writer.finish();
    expect(built?.file).toBe(join(base, 'one', 'tables', 'table-000001.sst'));

    go('one');
    const db = await openDb(env, 'data');
    const ingesting = db.ingest(['tables/table-000001.sst'], { move: true });
    go('two');
    const { tables, leftBehind } = await ingesting;
    expect([tables[0]?.file, leftBehind]).toEqual(['tables/table-000001.sst', []]);

    go('one');
    const exporting = db.exportTables({}, 'out');
    go('two');
    await exporting;
    expect(existsSync(join(base, 'one', 'out', 'default-000001.sst'))).toBe(true);
    expect(readdirSync(join(base, 'two'))).toEqual([]);
    await db.close();
    // Windows may list a deleted name until the file is closed.
    expect(readdirSync(join(base, 'one', 'tables'))).toEqual([]);
  });

  it('are resolved for an options file before its parser is loaded', async () => {
    const { base, go } = twoPlaces();
    writeFileSync(join(base, 'one', 'nokv.toml'), 'cacheBytes = "1MiB"\n');
    go('one');
    const options = loadOptions('nokv.toml');
    go('two');
    expect(await options).toEqual({ cacheBytes: 2 ** 20 });
  });

  it.runIf(hasPosix())('let a listener remove its own socket file, and no other of that name', async () => {
    const { base, go } = twoPlaces();
    const listen = () =>
      new NodeNet().listen({ path: 'redis.sock' }, undefined, () => {
        throw new Error('unexpected connection');
      });
    go('one');
    const one = await listen();
    go('two');
    const two = await listen();
    expect([one.address, two.address]).toEqual(['redis.sock', 'redis.sock']);
    await one.close();
    expect([existsSync(join(base, 'one', 'redis.sock')), existsSync('redis.sock')]).toEqual([false, true]);
    await two.close();
  });
});

describe.runIf(hasPosix('symbolic links'))('settledFile', () => {
  it('keeps the last path component, even a link, and resolves the directories before it', () => {
    const { base, go } = twoPlaces();
    symlinkSync('one', join(base, 'link'));
    symlinkSync('nowhere', join(base, 'one', 'file'));
    const { fs } = realDisk();
    go('two');
    expect(settledFile(fs, '../link/file')).toBe(join(base, 'one', 'file'));
    expect(settledFile(fs, 'new')).toBe(join(base, 'two', 'new'));
    expect(settledFile(fs, '..')).toBe(base);
    expect(settledFile(fs, '/absent/file')).toBe('/absent/file');
    expect(settledFile(fs, '/file')).toBe('/file');
  });
});
