/**
 * One engine of bench:indexes. It loads the rows, and then executes the commands that its parent sends, and responds to
 * each.
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { measure } from '../../lib/children.mjs';
import { below, randomOf } from '../app-reads/data-sets.mjs';
import { ENGINES } from './engines.mjs';
import { roundsOf } from './lists.mjs';
import { keyOf, taggedOf, userOf } from './users.mjs';
import { whereRoundsOf } from './where.mjs';

const CONCURRENT_PUTS = 64;
const FILL_ROWS = 1000;
const ROWS_PER_TURN = 256;

const settings = JSON.parse(process.argv[2]);
const { count } = settings;
const db = await ENGINES[settings.engine](settings);
/** The number of the next new value. The loaded rows have the numbers below `count`. */
let serial = count;
/** The table with tags. It is loaded last, so that it does not affect the other workloads. */
let tagged;

const listOf = (length, make) => Array.from({ length: Math.ceil(length) }, make);
const weigh = ({ key, value }) => key.length + value.visits;

/**
 * Writes the first `rows` rows of a scattered order, with the values that they are loaded with, plus `offset`. The
 * stride is a prime.
 */
async function fill(table, rows, offset = 0, valueOf = userOf) {
  for (let at = 0; at < rows; at += FILL_ROWS) {
    const numbers = listOf(Math.min(FILL_ROWS, rows - at), (_, i) => ((at + i) * 100_000_007) % count);
    await table.putAll(numbers.map((i) => [keyOf(i), valueOf(offset + i)]));
  }
}

/**
 * Calls `read` with the fields of loaded rows, so the reads must precede all writes. `read` returns a sum over what it
 * has found.
 */
function reads(random, calls, callsPerTurn, read, valueOf = userOf) {
  const users = listOf(calls, () => valueOf(below(random, count)));
  const run = async () => {
    let sum = 0;
    for (let i = 0; i < users.length; i++) {
      const found = read(users[i]);
      sum += typeof found === 'number' ? found : await found;
      if ((i + 1) % callsPerTurn === 0) await nextTurn();
    }
    return sum;
  };
  return { run, rows: users.length };
}

function puts(random, table, atOnce) {
  const groups = listOf(count / 25 / atOnce, () =>
    listOf(atOnce, () => [keyOf(below(random, count)), userOf(serial++)]),
  );
  const run = async () => {
    for (let i = 0; i < groups.length; i++) {
      const rows = groups[i];
      await (atOnce === 1 ? table.put(rows[0][0], rows[0][1]) : table.putAll(rows));
      if (((i + 1) * atOnce) % ROWS_PER_TURN === 0) await nextTurn();
    }
  };
  const readBack = () => groups.reduce((sum, [[key]]) => sum + table.get(key).visits, 0);
  return { run, rows: groups.length * atOnce, readBack };
}

const visited = (user) => ({ ...user, visits: user.visits + 1 });

/** Calls `change` with random keys of the plain table. */
function changes(random, change) {
  const keys = listOf(count / 10, () => keyOf(below(random, count)));
  const run = async () => {
    for (let i = 0; i < keys.length; i++) {
      await change(keys[i]);
      if ((i + 1) % ROWS_PER_TURN === 0) await nextTurn();
    }
  };
  const readBack = () => keys.reduce((sum, key) => sum + db.plain.get(key).visits, 0);
  return { run, rows: keys.length, readBack };
}

const weighTagPage = ({ tags, joined }) => tagged.page(tags[0], joined).reduce((sum, row) => sum + weigh(row), 0);

const WORKLOADS = {
  lookup: (random) => reads(random, count / 2, 200, ({ email }) => weigh(db.lookup(email))),
  page: (random) =>
    reads(random, count / 25, 10, ({ address, joined }) =>
      db.page(address.city, joined).reduce((sum, row) => sum + weigh(row), 0),
    ),
  put: (random) => puts(random, db.indexed, 1),
  'put 64': (random) => puts(random, db.indexed, CONCURRENT_PUTS),
  'plain put': (random) => puts(random, db.plain, 1),
  'plain put 64': (random) => puts(random, db.plain, CONCURRENT_PUTS),
  'get and put': (random) => changes(random, (key) => db.plain.put(key, visited(db.plain.get(key)))),
  modify: (random) => changes(random, (key) => db.plain.modify(key, visited)),
  'tag count': (random) => reads(random, count / 25, 10, ({ tags }) => tagged.count(tags[0]), taggedOf),
  'tag page': (random) => reads(random, count / 25, 10, weighTagPage, taggedOf),
  'updated count': (random) => WORKLOADS['tag count'](random),
};

/** Measures a flush, per row. The values have negative numbers, which no workload uses. */
async function measureFlush(table, round) {
  const rows = Math.ceil(count / 5);
  await fill(table, rows, -round * count);
  const result = await measure({ run: db.flush, rows });
  await db.settle();
  return result;
}

async function execute({ flush, loadTags, updateTags, reload, workload, round }) {
  if (loadTags) {
    await fill((tagged = await db.openTagged()), count, 0, taggedOf);
    await db.compact?.();
    return {};
  }
  if (updateTags) return fill(tagged, count / 10, count, taggedOf).then(() => ({}));
  if (reload) return fill(db.plain, count).then(() => ({}));
  if (flush) return measureFlush(db[flush], round);
  const seed = 1_000_000 * Object.keys(WORKLOADS).indexOf(workload) + round;
  return measure(WORKLOADS[workload](randomOf(seed)));
}

/** Loads the table of `--lists` or `--where`, and returns the function that executes its commands. */
async function loadLists() {
  const lists = await (settings.where ? db.openWhere() : db.openLists());
  await fill(lists, count);
  await db.compact?.();
  const roundOf = await (settings.where ? whereRoundsOf : roundsOf)(lists, count);
  // All engines get the same commands, so they draw the same keys.
  const random = randomOf(1);
  return ({ workload }) => measure(roundOf(workload, random));
}

async function loadUsers() {
  await fill(db.indexed, count);
  await fill(db.plain, count);
  await db.compact?.();
  return execute;
}

const respond = await (settings.lists || settings.where ? loadLists() : loadUsers());
process.on('message', async (command) => process.send(await respond(command)));
process.send({});
