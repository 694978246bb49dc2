/**
 * The workloads of `bench:indexes --where`. A baseline needs no `where`: in its place, it calls the index's own `find`,
 * or runs a filter function on `json` rows. SQLite has every tested field in a column of its own.
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { below } from '../app-reads/data-sets.mjs';
import { weigh } from './lists.mjs';
import { PAGE_ROWS, userOf } from './users.mjs';

/** See the workloads of lists.mjs. */
export const WHERE_WORKLOADS = {
  'index, 20 rows': { calls: 3000 },
  'where, 20 rows': { calls: 3000, beside: 'index, 20 rows' },
  'index, 1 row': { calls: 10_000 },
  'where, 1 row': { calls: 10_000, beside: 'index, 1 row' },
  'json filter on a number, per row': { calls: 4 },
  'where on a number, per row': { calls: 4, beside: 'json filter on a number, per row' },
  'json filter on text, per row': { calls: 4 },
  'where on text, per row': { calls: 4, beside: 'json filter on text, per row' },
};

/** No user lives there, but most streets have as many characters. */
const NO_STREET = '999 High St';
const rowsOf = ({ rows }) => weigh(rows);

/** `range` is undefined for a baseline. Each call takes a loaded user. */
export async function whereInNokv(db, range) {
  const indexes = { byCity: { fields: ['address.city', 'joined'] }, byEmail: { fields: ['email'], unique: true } };
  const users = await db.define('users with where', range && { indexes });
  const [byCity, byEmail] = [
    await users.index('byCity', indexes.byCity),
    await users.index('byEmail', indexes.byEmail),
  ];
  const json = await db.define('users in json', { valueEncoding: 'json' });
  const limit = PAGE_ROWS;
  const without = {
    'index, 20 rows': ({ address: { city }, joined }) =>
      byCity.find({ prefix: [city], gte: [city, joined], limit }).then(rowsOf),
    'index, 1 row': ({ email }) => byEmail.find({ prefix: [email], limit }).then(rowsOf),
    'json filter on a number, per row': () => json.find({ filter: (user) => user.visits < 0, limit }).then(rowsOf),
    'json filter on text, per row': () =>
      json.find({ filter: (user) => user.address.street === NO_STREET, limit }).then(rowsOf),
  };
  const withWhere = {
    'where, 20 rows': ({ address: { city }, joined }) =>
      users
        .find({ where: { 'address.city': city, joined: range({ gte: joined }) }, orderBy: 'joined', limit })
        .then(rowsOf),
    'where, 1 row': ({ email }) => users.find({ where: { email }, limit }).then(rowsOf),
    'where on a number, per row': () => users.find({ where: { visits: range({ lt: 0 }) }, limit }).then(rowsOf),
    'where on text, per row': () => users.find({ where: { 'address.street': NO_STREET }, limit }).then(rowsOf),
  };
  return {
    putAll: (rows) => Promise.all(rows.flatMap(([key, value]) => [users.put(key, value), json.put(key, value)])),
    ...(range === undefined ? withStandIns(without) : { ...without, ...withWhere }),
  };
}

export function whereInSqlite(db) {
  db.exec(`
    CREATE TABLE queried (
      key TEXT PRIMARY KEY, email TEXT UNIQUE, city TEXT, street TEXT, joined INTEGER, visits INTEGER, value TEXT
    ) WITHOUT ROWID;
    CREATE INDEX queried_by_city ON queried (city, joined)`);
  const put = db.prepare('INSERT INTO queried VALUES (?, ?, ?, ?, ?, ?, ?)');
  const query = (rest) => {
    const select = db.prepare(`SELECT key, value FROM queried WHERE ${rest} LIMIT ${PAGE_ROWS}`).raw();
    return (...values) => weigh(select.all(...values).map(([key, value]) => ({ key, value: JSON.parse(value) })));
  };
  const [byCity, byEmail] = [query('city = ? AND joined >= ? ORDER BY joined'), query('email = ?')];
  const [byVisits, byStreet] = [query('visits < 0 ORDER BY key'), query('street = ? ORDER BY key')];
  return {
    putAll: db.transaction((rows) => {
      for (const [key, user] of rows) {
        const { email, address, joined, visits } = user;
        put.run(key, email, address.city, address.street, joined, visits, JSON.stringify(user));
      }
    }),
    ...withStandIns({
      'index, 20 rows': ({ address, joined }) => byCity(address.city, joined),
      'index, 1 row': ({ email }) => byEmail(email),
      'json filter on a number, per row': () => byVisits(),
      'json filter on text, per row': () => byStreet(NO_STREET),
    }),
  };
}

/** Lets each reference workload also stand in for the workload with `where` that is compared with it. */
function withStandIns(calls) {
  return Object.fromEntries(Object.entries(WHERE_WORKLOADS).map(([name, { beside = name }]) => [name, calls[beside]]));
}

/** Returns a function that creates one round of a workload for `measure`. */
export function whereRoundsOf(queries, count) {
  const users = Array.from({ length: Math.min(count, 20_000) }, (_, i) => userOf(i));
  return (workload, random) => {
    const calls = Array.from({ length: WHERE_WORKLOADS[workload].calls }, () => users[below(random, users.length)]);
    const run = async () => {
      let sum = 0;
      for (const [i, user] of calls.entries()) {
        sum += await queries[workload](user);
        if (i % 10 === 9) await nextTurn();
      }
      return sum;
    };
    return { run, rows: calls.length * (workload.includes('per row') ? count : 1) };
  };
}
