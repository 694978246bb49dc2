/**
 * The engines of bench:dead-rows behind one interface, with text keys and binary values. `table` returns plain rows,
 * and `expiring` rows whose `put` takes a TTL. An engine without TTLs gives those a method `sweep`, which deletes the
 * expired rows.
 */

import { createRequire } from 'node:module';
import { join } from 'node:path';
import { sqliteAt } from '../app-reads/engines.mjs';

const EXPIRY_BYTES = 8;

const require = createRequire(import.meta.url);
const putsOf = (rows) => rows.map(([key, value]) => ({ type: 'put', key, value }));
const hasExpired = (stored) => stored.readDoubleLE(0) <= Date.now();

/** Adds TTLs to a table by storing the expiry before each value. */
function withExpiry({ get, put, deleteIf }) {
  return {
    get(key) {
      const stored = get(key);
      return stored === undefined || hasExpired(stored) ? undefined : stored.subarray(EXPIRY_BYTES);
    },
    put(key, value, ttlMs) {
      const stored = Buffer.allocUnsafe(EXPIRY_BYTES + value.length);
      stored.writeDoubleLE(Date.now() + ttlMs);
      stored.set(value, EXPIRY_BYTES);
      return put(key, stored);
    },
    sweep: () => deleteIf(hasExpired),
  };
}

async function openNokv({ directory, checkout }) {
  const db = await require(join(checkout, 'entry/index.cjs')).open(directory, {
    keyEncoding: 'utf8',
    durability: 'os',
  });
  function table(name) {
    const rows = db.collection(name);
    return {
      load: (pairs) => rows.batch(putsOf(pairs)),
      get: (key) => rows.get(key),
      put: (key, value, ttlMs) => rows.put(key, value, ttlMs && { ttlMs }),
      del: (key) => rows.del(key),
      first: () => [...rows.scan({ limit: 1 })][0],
    };
  }
  return {
    table,
    expiring: table,
    compact: () => db.compact(),
    settle: () => db.settle(),
    close: () => db.close(),
  };
}

function openLmdb({ directory }, isSync) {
  const db = require('lmdb').open({
    path: directory,
    noSubdir: false,
    noSync: true,
    overlappingSync: false,
  });
  function table(name) {
    const rows = db.openDB({ name, encoding: 'binary' });
    return {
      load: (pairs) => db.transactionSync(() => pairs.forEach(([key, value]) => rows.putSync(key, value))),
      get: (key) => rows.get(key),
      put: (key, value) => (isSync ? rows.putSync(key, value) : rows.put(key, value)),
      del: (key) => (isSync ? rows.removeSync(key) : rows.remove(key)),
      first: () => [...rows.getRange({ limit: 1 })][0],
      deleteIf(isDue) {
        const keys = [...rows.getKeys()].filter((key) => isDue(rows.getBinaryFast(key)));
        db.transactionSync(() => keys.forEach((key) => rows.removeSync(key)));
      },
    };
  }
  return { table, expiring: (name) => withExpiry(table(name)), close: () => db.close() };
}

async function openLevel({ directory }) {
  const db = new (require('classic-level').ClassicLevel)(directory);
  await db.open();
  async function table(name) {
    const rows = db.sublevel(name, { valueEncoding: 'buffer' });
    await rows.open();
    return {
      load: (pairs) => rows.batch(putsOf(pairs)),
      get: (key) => rows.getSync(key),
      put: (key, value) => rows.put(key, value),
      del: (key) => rows.del(key),
      async first() {
        const [[key, value]] = await rows.iterator({ limit: 1 }).all();
        return { key, value };
      },
      async deleteIf(isDue) {
        const due = (await rows.iterator().all()).filter(([, value]) => isDue(value));
        await rows.batch(due.map(([key]) => ({ type: 'del', key })));
      },
    };
  }
  return {
    table,
    expiring: async (name) => withExpiry(await table(name)),
    compact: () => db.compactRange('\x00', '\x7f'),
    close: () => db.close(),
  };
}

function openSqlite(settings) {
  const db = sqliteAt({ ...settings, cacheMib: 64 });
  function table(name) {
    db.exec(`CREATE TABLE ${name} (key TEXT PRIMARY KEY, value BLOB) WITHOUT ROWID`);
    const put = db.prepare(`REPLACE INTO ${name} VALUES (?, ?)`);
    const del = db.prepare(`DELETE FROM ${name} WHERE key = ?`);
    const first = db.prepare(`SELECT key, value FROM ${name} ORDER BY key LIMIT 1`);
    return {
      load: db.transaction((pairs) => pairs.forEach((pair) => put.run(pair))),
      put: (key, value) => put.run(key, value),
      del: (key) => del.run(key),
      first: () => first.get(),
    };
  }
  function expiring(name) {
    db.exec(`
      CREATE TABLE ${name} (key TEXT PRIMARY KEY, expiry INTEGER, value BLOB);
      CREATE INDEX ${name}_by_expiry ON ${name} (expiry)`);
    const get = db.prepare(`SELECT value FROM ${name} WHERE key = ? AND expiry > ?`).pluck();
    const put = db.prepare(
      `INSERT INTO ${name} VALUES (?, ?, ?) ON CONFLICT (key) DO UPDATE SET expiry = excluded.expiry, value = excluded.value`,
    );
    const sweep = db.prepare(`DELETE FROM ${name} WHERE expiry <= ?`);
    return {
      get: (key) => get.get(key, Date.now()),
      put: (key, value, ttlMs) => put.run(key, Date.now() + ttlMs, value),
      sweep: () => sweep.run(Date.now()),
    };
  }
  return {
    table,
    expiring,
    compact: () => db.pragma('wal_checkpoint(TRUNCATE)'),
    close: () => db.close(),
  };
}

export const ENGINES = {
  NoKV: openNokv,
  lmdb: (settings) => openLmdb(settings, false),
  'lmdb sync': (settings) => openLmdb(settings, true),
  'classic-level': openLevel,
  'better-sqlite3': openSqlite,
};
