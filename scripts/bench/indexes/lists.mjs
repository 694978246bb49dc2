/**
 * The workloads of `bench:indexes --lists`. They read a table of users with an index on the city alone, so a fifth of
 * the rows are ties. SQLite evaluates each filter in SQL, on a column of its own. It runs the same statement for `find`
 * as for `page` or `scan`. `measureLists` runs in the parent process, and everything else in the process of an engine.
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { takeTurns } from '../../lib/children.mjs';
import { median } from '../../lib/rounds.mjs';
import { below } from '../app-reads/data-sets.mjs';
import { CITIES, keyOf, PAGE_ROWS } from './users.mjs';

/**
 * Each workload has a number of calls in a round, and may name the workload that NoKV's time is compared with. A round
 * of pages lasts long enough that one garbage collection or compilation does not decide its time.
 */
const WORKLOADS = {
  page: { calls: 3000 },
  find: { calls: 3000, beside: 'page' },
  'page by key': { calls: 3000 },
  'find by key': { calls: 3000, beside: 'page by key' },
  'late find': { calls: 3000, beside: 'find' },
  'find 1 in 20': { calls: 40 },
  'scan, per row': { calls: 5 },
  'async scan, per row': { calls: 5 },
  'find, per row': { calls: 5, beside: 'scan, per row' },
  'count, per row': { calls: 5, beside: 'scan, per row' },
  'scan by key, per row': { calls: 2 },
  'async scan by key, per row': { calls: 2 },
  'find by key, per row': { calls: 2, beside: 'scan by key, per row' },
};

export const weigh = (rows) => rows.reduce((sum, { key, value }) => sum + key.length + value.visits, 0);
/** The visits of a user are uniform below 500. */
const isRare = (user) => user.visits < 25;
const isNever = (user) => user.visits < 0;

/**
 * The calls take a city, or the lowest key. `prepare` finds the position of each city's last page, and counts its rows.
 */
export async function listsInNokv(db) {
  const users = await db.define('listed');
  const byCity = await users.index('city', { fields: ['address.city'] });
  const [limit, late] = [PAGE_ROWS, new Map()];
  const rowsOf = ({ rows }) => weigh(rows);
  const scan = (source, range) => {
    let matches = 0;
    for (const { value } of source.scan(range)) if (isNever(value)) matches++;
    return matches;
  };
  const scanAsync = async (source, range) => {
    let matches = 0;
    for await (const { value } of source.scan(range)) if (isNever(value)) matches++;
    return matches;
  };
  return {
    putAll: (rows) => Promise.all(rows.map(([key, value]) => users.put(key, value))),
    async prepare(city) {
      const size = await byCity.count({ prefix: [city] });
      for (let left = size - limit; left > 0; left -= 1000) {
        late.set(city, byCity.page({ prefix: [city], limit: Math.min(left, 1000), cursor: late.get(city) }).cursor);
      }
      return size;
    },
    page: (city) => rowsOf(byCity.page({ prefix: [city], limit })),
    find: (city) => byCity.find({ prefix: [city], limit }).then(rowsOf),
    'page by key': (_, gte) => rowsOf(users.page({ gte, limit })),
    'find by key': (_, gte) => users.find({ gte, limit }).then(rowsOf),
    'late find': (city) => byCity.find({ prefix: [city], limit, cursor: late.get(city) }).then(rowsOf),
    'find 1 in 20': (city) => byCity.find({ prefix: [city], filter: isRare, limit }).then(rowsOf),
    'scan, per row': (city) => scan(byCity, { prefix: [city] }),
    'async scan, per row': (city) => scanAsync(byCity, { prefix: [city] }),
    'find, per row': (city) => byCity.find({ prefix: [city], filter: isNever, limit }).then(rowsOf),
    'count, per row': (city) => byCity.count({ prefix: [city], filter: isRare }),
    'scan by key, per row': () => scan(users, {}),
    'async scan by key, per row': () => scanAsync(users, {}),
    'find by key, per row': () => users.find({ filter: isNever, limit }).then(rowsOf),
  };
}

export function listsInSqlite(db) {
  db.exec(`
    CREATE TABLE listed (key TEXT PRIMARY KEY, city TEXT, visits INTEGER, value TEXT) WITHOUT ROWID;
    CREATE INDEX listed_by_city ON listed (city)`);
  const put = db.prepare('INSERT INTO listed VALUES (?, ?, ?, ?)');
  const query = (where) => {
    const select = db.prepare(`SELECT key, value FROM listed WHERE ${where} ORDER BY key LIMIT ${PAGE_ROWS}`).raw();
    return (...values) => weigh(select.all(...values).map(([key, value]) => ({ key, value: JSON.parse(value) })));
  };
  const single = (sql) => db.prepare(sql).pluck();
  const size = single('SELECT count(*) FROM listed WHERE city = ?');
  const count = single('SELECT count(*) FROM listed WHERE city = ? AND visits < 25');
  const beforeLast = single(`SELECT key FROM listed WHERE city = ? ORDER BY key DESC LIMIT 1 OFFSET ${PAGE_ROWS}`);
  const [first, from, after] = ['city = ?', 'key >= ?', 'city = ? AND key > ?'].map(query);
  const [rare, never, neverByKey] = ['city = ? AND visits < 25', 'city = ? AND visits < 0', 'visits < 0'].map(query);
  const late = new Map();
  return {
    putAll: db.transaction((rows) => {
      for (const [key, user] of rows) put.run(key, user.address.city, user.visits, JSON.stringify(user));
    }),
    prepare(city) {
      late.set(city, beforeLast.get(city) ?? '');
      return size.get(city);
    },
    page: (city) => first(city),
    find: (city) => first(city),
    'page by key': (_, key) => from(key),
    'find by key': (_, key) => from(key),
    'late find': (city) => after(city, late.get(city)),
    'find 1 in 20': (city) => rare(city),
    'scan, per row': (city) => never(city),
    'async scan, per row': (city) => never(city),
    'find, per row': (city) => never(city),
    'count, per row': (city) => count.get(city),
    'scan by key, per row': () => neverByKey(),
    'async scan by key, per row': () => neverByKey(),
    'find by key, per row': () => neverByKey(),
  };
}

/**
 * Returns a function that creates one round of a workload for `measure`. Call it when `lists` holds the `count` rows.
 */
export async function roundsOf(lists, count) {
  const sizes = new Map();
  for (const city of CITIES) sizes.set(city, await lists.prepare(city));
  return (workload, random) => {
    const calls = Array.from({ length: WORKLOADS[workload].calls }, (_, i) => [
      CITIES[i % CITIES.length],
      keyOf(below(random, count)),
    ]);
    const rowsOf = ([city]) =>
      !workload.includes('per row') ? 1 : workload.includes('by key') ? count : sizes.get(city);
    const run = async () => {
      let sum = 0;
      for (const [i, [city, key]] of calls.entries()) {
        sum += await lists[workload](city, key);
        if (i % 10 === 9) await nextTurn();
      }
      return sum;
    };
    return { run, rows: calls.reduce((sum, call) => sum + rowsOf(call), 0) };
  };
}

/** Every round runs all workloads, so that each ratio pairs two times that were measured close together. */
export async function measureLists(processes, warmRounds, rounds, workloads = WORKLOADS) {
  const measured = [];
  for (let round = -warmRounds; round < rounds; round++) {
    const times = new Map();
    const engines = round % 2 === 0 ? [...processes] : [...processes].reverse();
    for (const workload of Object.keys(workloads)) times.set(workload, await takeTurns(engines, workload, 0, 1));
    if (round >= 0) measured.push((workload, name = 'NoKV') => times.get(workload).get(name)[0]);
  }
  const table = {};
  for (const [workload, { beside }] of Object.entries(workloads)) {
    const row = (table[workload] = {});
    for (const [name] of processes) {
      row[name] = median(measured.map((us) => us(workload, name)));
      if (name !== 'NoKV') row[`NoKV / ${name}`] = median(measured.map((us) => us(workload) / us(workload, name)));
    }
    if (beside === undefined) continue;
    row['NoKV / reference'] = median(measured.map((us) => us(workload) / us(beside)));
  }
  return table;
}
