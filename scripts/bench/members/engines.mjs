/**
 * The engines of bench:members behind one interface. Values are bytes, and an account's balance is a float in its first
 * eight bytes.
 */

import { mkdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { ROOT } from '../../lib/nokv.mjs';

const require = createRequire(import.meta.url);

export const balanceOf = (value) => new DataView(value.buffer, value.byteOffset).getFloat64(0);

/** Adds each amount to the balance of its key. `rows` has synchronous `get` and `put`. */
function change(rows, amounts) {
  for (const [key, amount] of amounts) {
    const value = Buffer.from(rows.get(key));
    value.writeDoubleBE(value.readDoubleBE(0) + amount, 0);
    rows.put(key, value);
  }
}

async function openNokv(directory) {
  const db = await require(ROOT).open(directory, { multiProcess: true, durability: 'os' });
  return {
    get: (key) => db.get(key),
    put: (key, value) => db.put(key, value),
    putMany: (keys, value) => Promise.all(keys.map((key) => db.put(key, value))),
    change: (amounts) => db.transaction((txn) => change(txn, amounts)),
    refresh: () => undefined,
  };
}

function openLmdb(directory) {
  const db = require('lmdb').open({
    path: directory,
    encoding: 'binary',
    noSync: true,
    overlappingSync: false,
  });
  return {
    get: (key) => db.get(key),
    put: (key, value) => db.put(key, value),
    putMany: (keys, value) => Promise.all(keys.map((key) => db.put(key, value))),
    change: (amounts) => db.transaction(() => change(db, amounts)),
    refresh: () => db.resetReadTxn(),
  };
}

function openSqlite(directory, path) {
  mkdirSync(directory, { recursive: true });
  const db = new (require(path))(join(directory, 'rows.db'), { timeout: 60_000 });
  db.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF');
  db.exec('CREATE TABLE IF NOT EXISTS kv (key TEXT PRIMARY KEY, value BLOB) WITHOUT ROWID');
  const select = db.prepare('SELECT value FROM kv WHERE key = ?').pluck();
  const upsert = db.prepare('INSERT OR REPLACE INTO kv VALUES (?, ?)');
  const rows = { get: (key) => select.get(key), put: (key, value) => upsert.run(key, value) };
  return {
    ...rows,
    putMany: db.transaction((keys, value) => keys.forEach((key) => rows.put(key, value))).immediate,
    change: db.transaction((amounts) => change(rows, amounts)).immediate,
    refresh: () => undefined,
  };
}

export const ENGINES = { NoKV: openNokv, lmdb: openLmdb, 'better-sqlite3': openSqlite };
