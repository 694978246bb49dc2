/** The steps of the tour that use the embedded database. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { pruneBackups, restoreBackup, verifyBackups } from 'nokv';
import { Level } from 'nokv/level';
import { checkRows, ENCODINGS, fill, keyOf, ROWS, valueOf } from './rows.mjs';

const WRITER = join(import.meta.dirname, 'writer.mjs');

const acknowledgedBy = ({ output }) => Number(/.*acknowledged (\d+)\n/s.exec(output)?.[1] ?? 0);

/** Resolves to a writing process, once it has written ROWS rows. */
async function startWriter(start, options = {}) {
  const writer = start(WRITER, JSON.stringify(options));
  await writer.until(() => acknowledgedBy(writer) >= ROWS);
  return writer;
}

async function backUpAndRestore(open, workdir, options) {
  const db = await open(workdir);
  for (let round = 0; round < 2; round++) {
    await fill(db);
    await db.flush();
    await db.backup('backups', options);
  }
  await pruneBackups('backups', 1);
  await verifyBackups('backups');
  await restoreBackup('backups', 'restored');
  checkRows(await open('restored'));
}

/** @type {import('./step.mjs').Step[]} */
export const LIBRARY_STEPS = [
  {
    name: 'library: syncs, compacts, collects the value log and reopens',
    isShort: true,
    async run({ open }) {
      for (let round = 0; round < 2; round++) {
        const db = await open('db');
        await fill(db);
        await db.put('round', round, { durability: 'disk' });
        await db.compact();
        await db.collectValueLog();
        assert.equal(await db.getAsync(keyOf(0)), valueOf(0));
        assert.equal([...db.scan({ prefix: 'row:' })].length, ROWS);
        await db.close();
      }
      // Windows refuses this while any file in the folder is open.
      renameSync('db', 'moved');
      checkRows(await open('moved'));
    },
  },
  {
    name: 'library: refuses a second writer, and recovers after a kill',
    isShort: true,
    async run({ open, start }) {
      const writer = await startWriter(start);
      // The second name exists on a file system that ignores case.
      for (const name of ['db', 'DB'].filter(existsSync)) await assert.rejects(open(name), { code: 'NOKV_LOCKED' });
      await writer.kill();
      checkRows(await open('db'), acknowledgedBy(writer));
    },
  },
  {
    name: 'library: reads beside a writer',
    async run({ open, start }) {
      const writer = await startWriter(start);
      const reader = await open('db', { readOnly: true });
      const goal = acknowledgedBy(writer) + 10 * ROWS;
      await writer.until(() => {
        const last = acknowledgedBy(writer) - 1;
        reader.refresh();
        assert.equal(reader.get(keyOf(last)), valueOf(last));
        return last >= goal;
      });
      await writer.kill();
      checkRows(await open('db'), acknowledgedBy(writer));
    },
  },
  {
    name: 'library: takes over from a killed owner with multiProcess',
    isShort: true,
    async run({ open, start }) {
      const owner = await startWriter(start, { multiProcess: true });
      const db = await open('db', { multiProcess: true });
      await db.put('before', 1);
      await owner.kill();
      await db.put('after', 2);
      assert.deepEqual([db.get('before'), db.get('after')], [1, 2]);
      checkRows(db, acknowledgedBy(owner));
    },
  },
  {
    name: 'library: backs up with reflinks where it can',
    isShort: true,
    run: ({ open }) => backUpAndRestore(open, 'db'),
  },
  {
    name: 'library: backs up with copies',
    run: ({ open }) => backUpAndRestore(open, 'db', { link: false }),
  },
  {
    name: 'library: backs up a database in memory',
    run: ({ open }) => backUpAndRestore(open, ':memory:'),
  },
  {
    name: 'library: restores from a change log',
    async run({ open }) {
      const db = await open('db');
      const follower = await db.followBackup('backups');
      await follower.checkpoint();
      await fill(db);
      await follower.checkpoint();
      await follower.stop();
      await restoreBackup('backups', 'restored', { at: 'latest' });
      checkRows(await open('restored'));
    },
  },
  {
    name: 'library: resumes a watch after a restart',
    async run({ open }) {
      const db = await open('db');
      const watch = db.watch({});
      await db.put('first', 1);
      let after;
      for await (const { token } of watch) {
        after = token;
        break;
      }
      await fill(db);
      await db.close();
      let count = 0;
      for await (const { key } of (await open('db')).watch({ after })) {
        assert.equal(key, keyOf(count));
        if (++count === ROWS) break;
      }
      assert.equal(count, ROWS);
    },
  },
  {
    name: 'library: keeps an index, and commits a transaction',
    async run({ open }) {
      const db = await open('db');
      const users = await db.define('users', ENCODINGS);
      const byName = await users.index('name', { fields: ['name'], unique: true });
      await users.put('42', { name: 'Ada' });
      assert.equal((await byName.get(['Ada'])).key, '42');
      await db.transaction((txn) => txn.put('total', 1));
      assert.equal(db.get('total'), 1);
    },
  },
  {
    name: 'library: reads in an attached thread',
    async run({ open }) {
      const db = await open('db');
      await fill(db);
      const thread = new Worker(join(import.meta.dirname, 'attached-thread.mjs'), {
        workerData: db.handle,
      });
      assert.deepEqual(await once(thread, 'exit'), [0]);
    },
  },
  {
    name: 'library: repairs and destroys through the Level adapter',
    async run() {
      const db = new Level('db');
      await db.put('a', 'b');
      await db.close();
      await Level.repair('db');
      await Level.destroy('db');
      assert(!existsSync('db'));
    },
  },
];
