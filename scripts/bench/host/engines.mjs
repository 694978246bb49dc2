/**
 * The engines of bench:host behind one interface, with text keys and values. Each has its default caches and buffers.
 */

import { randomBytes } from 'node:crypto';
import { createRequire } from 'node:module';
import { join } from 'node:path';

const require = createRequire(import.meta.url);

/** Takes full backups until the process exits. A failure ends the process, as an unhandled rejection. */
async function keepBackingUp(db, target) {
  for (;;) await db.backup(target);
}

async function openNokv({ directory, checkout, isDurable, isEncrypted, beside }) {
  const db = await require(join(checkout, 'entry/index.cjs')).open(directory, {
    keyEncoding: 'utf8',
    valueEncoding: 'utf8',
    durability: isDurable ? 'disk' : 'os',
    ...(isEncrypted && { encryptionKey: randomBytes(32) }),
  });
  if (beside === 'watch') void db.watch({ prefix: 'settings:' }).next();
  if (beside === 'follower') await db.followBackup(`${directory}-backups`);
  if (beside === 'backups') void keepBackingUp(db, `${directory}-backups`);
  return db;
}

function openLmdb({ directory, isDurable }) {
  const db = require('lmdb').open({ path: directory, noSubdir: false, encoding: 'string' });
  return {
    get: (key) => db.get(key),
    put: (key, value) => db.put(key, value).then(() => isDurable && db.flushed),
  };
}

async function openLevel({ directory, isDurable = false }) {
  const db = new (require('classic-level').ClassicLevel)(directory);
  await db.open();
  return {
    get: (key) => db.get(key),
    put: (key, value) => db.put(key, value, { sync: isDurable }),
  };
}

function openSqlite({ directory, sqlite, isDurable }) {
  const db = new (require(sqlite))(`${directory}.db`);
  db.exec(`
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = ${isDurable ? 'FULL' : 'NORMAL'};
    CREATE TABLE rows (key TEXT PRIMARY KEY, value TEXT)`);
  const get = db.prepare('SELECT value FROM rows WHERE key = ?').pluck();
  const put = db.prepare('INSERT INTO rows VALUES (?, ?) ON CONFLICT (key) DO UPDATE SET value = excluded.value');
  return { get: (key) => get.get(key), put: async (key, value) => put.run(key, value) };
}

export const ENGINES = {
  NoKV: openNokv,
  lmdb: openLmdb,
  'classic-level': openLevel,
  'better-sqlite3': openSqlite,
};
