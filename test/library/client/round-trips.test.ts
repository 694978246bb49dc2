/** Counts the sequential round trips of the common calls, and compares them with the table in the manual. */

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { startJob } from '../../../src/engine/jobs.js';
import { connectWithEnv } from '../../../src/library/client/index.js';
import type { Database } from '../../../src/library/types/database.js';
import { ENCODINGS, storedKey } from '../../conformance/forms.js';
import { SimulatedCluster, timesOf } from '../../support/simulated-cluster.js';

const TRIP_MS = 20;
/** A call may have to wait for a periodic request between the nodes, so the fastest of several calls counts. */
const REPEATS = 5;
const INSTANT_SYNCS = { startJob, syncUs: 0, syncSpreadUs: 0 };

const partsOf = (name: string): Uint8Array[] => ['\0i', '\0r', '\0z'].map((part) => storedKey([name, part]));

/** The split keys for each column of the table. */
const COLUMNS = [
  ['One region', []],
  ['Several regions', ['m']],
  ['Grown collection', ['m', ...partsOf('people'), ...partsOf('sessions')]],
] as const;

function documented(column: string): Record<string, number> {
  const page = readFileSync(new URL('../../../docs/reference/open-and-connect.md', import.meta.url), 'utf8');
  const section = page.split('\n## ').find((one) => one.startsWith('Round trips'))!;
  const [head, , ...rows] = section
    .split('\n')
    .filter((line) => line.startsWith('|'))
    .map((line) => line.split('|').map((cell) => cell.trim()));
  return Object.fromEntries(rows.map((row) => [row[1]!, Number(row[head!.indexOf(column)])]));
}

async function callsOf(db: Database<string, number>): Promise<Record<string, () => unknown>> {
  const people = await db.define<string, { email: string; visits?: number }>('people', ENCODINGS);
  const sessions = await db.define<string, number>('sessions', ENCODINGS);
  const byEmail = await people.index('email', { fields: ['email'], unique: true });
  await Promise.all([people.put('ada', { email: 'ada' }), sessions.put('s', 0), db.put('a', 0)]);
  let n = 0;
  const transact = (isParallel: boolean): Promise<void> =>
    db.transaction(async (txn) => {
      if (isParallel) await Promise.all([txn.get('a'), txn.get('b')]);
      else for (const key of ['a', 'b']) await txn.get(key);
      for (const key of ['a', 'b']) txn.put(key, ++n);
    });
  return {
    '`get`': () => db.get('a'),
    '`put`': () => db.put('a', ++n),
    '`modify`': () => db.modify('a', () => ++n),
    'A transaction with two `get` calls in turn, and two puts': () => transact(false),
    'The same with both `get` calls in `Promise.all`': () => transact(true),
    '`put` of a defined collection with a unique index': () => people.put(`p${++n}`, { email: `e${n}` }),
    '`modify` of a defined collection': () => people.modify('ada', (ada) => ({ ...ada, visits: ++n })),
    'The same with `ttlMs`, if the collection has no index': () =>
      sessions.modify('s', () => ++n, { ttlMs: 3_600_000 }),
    '`get` of a defined collection': () => people.get('ada'),
    '`page` of a defined collection': () => people.page({ limit: 20 }),
    '`get` of a unique index': () => byEmail.get(['ada']),
    '`page` of an index': () => byEmail.page({ limit: 20 }),
    '`find` of an index, if its first rows match': () => byEmail.find({ limit: 2, filter: () => true }),
    'The first rows of a `scan` of an index': () => byEmail.scan({ limit: 2 }).take(2),
    '`count` of a small range of an index': () => byEmail.count(),
    // The renewals of the locks would disturb any later call.
    '`lock`': () => db.lock(`l${++n}`),
  };
}

it.each(COLUMNS)('takes the round trips that the manual lists: %s', async (column, cuts) => {
  const times = timesOf(10 * TRIP_MS);
  const world = new SimulatedCluster({
    cuts,
    pdSize: 3,
    times,
    pd: { times, schedule: { isBalancing: false } },
  });
  const client = world.machineAt('10.0.3.1');
  const hosts = [
    client.address,
    ...world.storeIds.map((id) => world.host(id)),
    ...world.pdIds.map((id) => world.pdHost(id)),
  ];
  for (const host of hosts) world.machineAt(host, INSTANT_SYNCS);
  for (const from of hosts) {
    for (const to of hosts.filter((host) => host !== from)) {
      const link = world.net.link(from, to);
      link.options = { ...link.options, delayUs: 500 * TRIP_MS, jitterUs: 0, isSteady: true };
    }
  }
  await world.start();
  const db = await world.settled(connectWithEnv(client.start().env, world.addresses, ENCODINGS));
  const calls = await world.settled(callsOf(db as unknown as Database<string, number>));
  const trips: Record<string, number> = {};
  for (const [name, call] of Object.entries(calls)) {
    for (let i = 0; i < REPEATS; i++) {
      // The background work of the last call ends meanwhile.
      await world.pass(7 * TRIP_MS);
      const fromUs = world.world.nowUs;
      await world.settled(Promise.resolve(call()));
      const count = Math.round((world.world.nowUs - fromUs) / 1000 / TRIP_MS);
      trips[name] = Math.min(trips[name] ?? Infinity, count);
    }
  }
  expect(trips).toEqual(documented(column));
});
