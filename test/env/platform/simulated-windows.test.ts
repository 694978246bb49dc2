/** What a database does with its files, under the rules of Windows and beside the files that macOS adds. */

import { describe, expect, it, vi } from 'vitest';
import { IoError } from '../../../src/base/errors.js';
import { runBlocking } from '../../../src/base/files/sync-steps.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import { makeDirectorySteps } from '../../../src/engine/files/durable-directory.js';
import { tableName } from '../../../src/engine/files/file-names.js';
import { checkWorkdir } from '../../../src/engine/inspect/check-workdir.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { BACKUPS, openOn, restoredRows, rowsOf } from '../../backup/backup-fixture.js';
import { type PlatformName, PLATFORMS } from '../../support/platforms.js';

async function openWithTable(platform: PlatformName) {
  const fs = new MemFs(PLATFORMS[platform]);
  const { db, env } = await openOn(fs);
  await db.put('a', '1');
  await db.flush();
  const ingest = async (key: string) => {
    const writer = new TableWriter(env, '/in', {});
    writer.put(key, '1');
    return db.ingest(
      (await writer.finish()).map(({ file }) => file),
      { move: true },
    );
  };
  return { fs, db, env, ingest, [Symbol.asyncDispose]: () => db.close() };
}

describe.each(['Windows', 'Windows without hard links'] as const)('on %s', (platform) => {
  it('a backup goes into a folder that holds only files of the system', async () => {
    await using opened = await openWithTable(platform);
    const { fs, db } = opened;
    fs.makeDirectory(`${BACKUPS}/System Volume Information`);
    for (const name of ['.DS_Store', '._LOCK']) fs.open(`${BACKUPS}/${name}`, 'create').close();
    await db.backup(BACKUPS);
    expect(await restoredRows(fs)).toEqual(rowsOf(db));
  });

  it('a watch gets the rows that were flushed or ingested before it read them', async () => {
    await using opened = await openWithTable(platform);
    const watch = opened.db.watch();
    await opened.db.put('b', '1');
    await opened.db.flush();
    await opened.ingest('c');
    for (const key of 'bc') {
      const change = (await watch.next()).value!;
      expect(change.type === 'put' && Buffer.from(change.key).toString()).toBe(key);
    }
  });
});

it('opens and checks a workdir while a reader holds a table that a compaction has deleted', async () => {
  const { fs, db, env } = await openWithTable('Windows');
  const reader = (await openOn(fs, 2, { readOnly: true })).db;
  await db.put('a', '2');
  await db.flush();
  await db.compact();
  await db.close();
  expect(fs.listAll('/db').length).toBeGreaterThan(fs.list('/db').length);
  expect(await checkWorkdir(env, '/db')).toMatchObject({ findings: [] });
  const next = (await openOn(fs, 3)).db;
  expect([rowsOf(reader), rowsOf(next)]).toEqual([['a=1:1'], ['a=1:2']]);
  await Promise.all([reader.close(), next.close()]);
});

it('does not take an interrupted copy of a WAL segment into the change history', async () => {
  await using opened = await openWithTable('Windows without hard links');
  const after = opened.db.watch().token;
  await opened.db.put('b', '1');
  const disks: MemFs[] = [];
  opened.fs.onOperation = ({ op, path }) => {
    if (op === 'write' && /changes.*\.wal$/.test(path)) disks.push(opened.fs.killClone());
  };
  await opened.db.flush();
  const fs = disks[0]!;
  // The open would otherwise delete the copy.
  fs.injectFault({
    op: ['rename', 'remove'],
    times: 2,
    path: (path) => /changes.*\.wal$/.test(path),
    errno: 'EBUSY',
  });
  await using db = (await openOn(fs, 2)).db;
  await db.flush();
  expect((await db.watch({ after: after }).next()).value).toMatchObject({ type: 'put' });
});

it('refuses to move its own table under a name in another case', async () => {
  await using opened = await openWithTable('Windows');
  const { tables } = await opened.ingest('b');
  const own = `/db/${tableName(tables[0]!.fileNumber)}`.toUpperCase();
  await expect(opened.db.ingest([own], { move: true })).rejects.toThrow('a table of this database');
});

it('fails to create a directory on a drive that is not connected', () => {
  const fs = new MemFs();
  let calls = 0;
  vi.spyOn(fs, 'stat').mockImplementation(() => {
    expect(++calls).toBeLessThan(10);
    return undefined;
  });
  fs.injectFault({ op: 'mkdir', errno: 'ENOENT' });
  expect(() => runBlocking(makeDirectorySteps(fs, '/data/db'))).toThrow(IoError);
});
