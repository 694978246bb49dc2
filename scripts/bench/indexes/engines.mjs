/**
 * The engines of bench:indexes behind one interface. The tables `indexed` and `plain` have `get`, `put`, `modify` and
 * `putAll`, which takes pairs of a key and a value. `lookup` returns a row with its key and decoded value, and `page`
 * returns a list of such rows. `openTagged` creates the table with tags, which has `putAll`, `count` and `page`.
 */

import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { MIB, sqliteAt } from '../app-reads/engines.mjs';
import { listsInNokv, listsInSqlite } from './lists.mjs';
import { collectionsOf, PAGE_ROWS } from './users.mjs';
import { whereInNokv, whereInSqlite } from './where.mjs';

const CACHE_MIB = 64;

async function openNokv({ engine, directory, checkout }) {
  const { open, range } = await import(pathToFileURL(join(checkout, 'dist/index.js')).href);
  const db = await open(directory, { cacheBytes: CACHE_MIB * MIB, durability: 'os' });
  const { indexed, plain, byEmail, byCity } = await collectionsOf(db);
  const tableOf = (collection) => ({
    get: (key) => collection.get(key),
    put: (key, value) => collection.put(key, value),
    modify: (key, fn) => collection.modify(key, fn),
    putAll: (rows) => Promise.all(rows.map(([key, value]) => collection.put(key, value))),
  });
  return {
    indexed: tableOf(indexed),
    plain: tableOf(plain),
    lookup: (email) => byEmail.get([email]),
    page: (city, from) => byCity.page({ gte: [city, from], lte: [city], limit: PAGE_ROWS }).rows,
    async openTagged() {
      const tagged = await db.define('tagged');
      const byTag = await tagged.index('tag', { fields: ['tags', 'joined'], each: 'tags' });
      return {
        ...tableOf(tagged),
        count: (tag) => byTag.count({ prefix: [tag] }),
        page: (tag, from) => byTag.page({ gte: [tag, from], lte: [tag], limit: PAGE_ROWS }).rows,
      };
    },
    openLists: () => listsInNokv(db),
    openWhere: () => whereInNokv(db, engine === 'baseline' ? undefined : range),
    flush: () => db.flush(),
    settle: () => db.settle(),
    compact: () => db.compact(),
  };
}

const rowOf = (row) => ({ key: row[0], value: JSON.parse(row[1]) });

function taggedInSqlite(db) {
  db.exec(`
    CREATE TABLE tagged (id INTEGER PRIMARY KEY, key TEXT UNIQUE, value TEXT);
    CREATE TABLE tags (tag TEXT, joined INTEGER, id INTEGER, PRIMARY KEY (tag, joined, id)) WITHOUT ROWID`);
  const putRow = db.prepare('INSERT INTO tagged (key, value) VALUES (?, ?)');
  const takeRow = db.prepare('DELETE FROM tagged WHERE key = ? RETURNING id, value');
  const deleteTag = db.prepare('DELETE FROM tags WHERE tag = ? AND joined = ? AND id = ?');
  const putTag = db.prepare('INSERT INTO tags VALUES (?, ?, ?)');
  const count = db.prepare('SELECT count(*) FROM tags WHERE tag = ?').pluck();
  const where = `tag = ? AND joined >= ? ORDER BY joined LIMIT ${PAGE_ROWS}`;
  const page = db.prepare(`SELECT key, value FROM tags JOIN tagged USING (id) WHERE ${where}`).raw();
  return {
    putAll: db.transaction((rows) => {
      for (const [key, user] of rows) {
        const old = takeRow.get(key);
        const { tags = [], joined } = JSON.parse(old?.value ?? '{}');
        for (const tag of tags) deleteTag.run(tag, joined, old.id);
        const id = putRow.run(key, JSON.stringify(user)).lastInsertRowid;
        for (const tag of user.tags) putTag.run(tag, user.joined, id);
      }
    }),
    count: (tag) => count.get(tag),
    page: (tag, from) => page.all(tag, from).map(rowOf),
  };
}

function openSqlite(settings) {
  const db = sqliteAt({ ...settings, cacheMib: CACHE_MIB });
  db.exec(`
    CREATE TABLE plain (key TEXT PRIMARY KEY, value TEXT);
    CREATE TABLE users (key TEXT PRIMARY KEY, value TEXT, email TEXT, city TEXT, joined INTEGER);
    CREATE UNIQUE INDEX by_email ON users (email);
    CREATE INDEX by_city ON users (city, joined)`);
  const putPlain = db.prepare('INSERT INTO plain VALUES (?, ?) ON CONFLICT (key) DO UPDATE SET value = excluded.value');
  const putUser = db.prepare(`
    INSERT INTO users VALUES (?, ?, ?, ?, ?) ON CONFLICT (key) DO UPDATE
    SET value = excluded.value, email = excluded.email, city = excluded.city, joined = excluded.joined`);
  function tableOf(name, put) {
    const select = db.prepare(`SELECT value FROM ${name} WHERE key = ?`).pluck();
    const putAll = db.transaction((rows) => rows.forEach(([key, value]) => put(key, value)));
    const get = (key) => JSON.parse(select.get(key));
    return { get, put, putAll, modify: db.transaction((key, fn) => put(key, fn(get(key)))) };
  }
  const query = (rest) => db.prepare(`SELECT key, value FROM users WHERE ${rest}`).raw();
  const byEmail = query('email = ?');
  const byCity = query(`city = ? AND joined >= ? ORDER BY joined LIMIT ${PAGE_ROWS}`);
  return {
    indexed: tableOf('users', (key, user) =>
      putUser.run(key, JSON.stringify(user), user.email, user.address.city, user.joined),
    ),
    plain: tableOf('plain', (key, user) => putPlain.run(key, JSON.stringify(user))),
    lookup: (email) => rowOf(byEmail.get(email)),
    page: (city, from) => byCity.all(city, from).map(rowOf),
    openTagged: () => taggedInSqlite(db),
    openLists: () => listsInSqlite(db),
    openWhere: () => whereInSqlite(db),
  };
}

export const ENGINES = { NoKV: openNokv, baseline: openNokv, 'better-sqlite3': openSqlite };
