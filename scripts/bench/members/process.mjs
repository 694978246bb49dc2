/** One process of bench:members. It executes the commands that its parent sends, and responds to each. */

import { randomBytes } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { balanceOf, ENGINES } from './engines.mjs';
import { serve } from './http.mjs';

const ROWS = 100_000;
const HOT_KEY = 'hot';
const [engineName, directory, sqlite, index] = process.argv.slice(2);
const KEYS = Array.from({ length: ROWS }, (_, i) => `user:${String(i).padStart(8, '0')}`);
const VALUE = Buffer.concat([Buffer.alloc(8), randomBytes(92)]);

let state = 2_463_534_242 + Number(index);
let db;

function randomKey() {
  state ^= state << 13;
  state ^= state >>> 17;
  state ^= state << 5;
  return KEYS[(state >>> 0) % ROWS];
}

function getMany(count) {
  for (let i = 0; i < count; i++) {
    if (db.get(randomKey()).length !== VALUE.length) throw new Error('A row has another value');
  }
}

/** Each workload is a step, and the number of operations in it. */
const WORKLOADS = {
  get: [() => (getMany(1000), nextTurn()), 1000],
  '5% puts': [() => (getMany(19), db.put(randomKey(), VALUE)), 20],
  put: [() => db.put(randomKey(), VALUE), 1],
  '32 puts': [() => db.putMany(Array.from({ length: 32 }, randomKey), VALUE), 32],
  transfer: [
    () =>
      db.change([
        [randomKey(), -1],
        [randomKey(), 1],
      ]),
    1,
  ],
  'hot key': [() => db.change([[HOT_KEY, 1]]), 1],
};

async function run([step, size], ms) {
  let [operations, longestMs] = [0, 0];
  let nowMs = performance.now();
  for (const endMs = nowMs + ms; nowMs < endMs; operations += size) {
    const beforeMs = nowMs;
    await step();
    nowMs = performance.now();
    longestMs = Math.max(longestMs, nowMs - beforeMs);
  }
  return { operations, longestMs };
}

async function open(isLoading) {
  db = await ENGINES[engineName](directory, sqlite);
  if (!isLoading) return {};
  for (let at = 0; at < ROWS; at += 1000) await db.putMany(KEYS.slice(at, at + 1000), VALUE);
  await db.put(HOT_KEY, VALUE);
  return {};
}

async function execute(command) {
  if (command.open) return open(command.load);
  if (command.run) return run(WORKLOADS[command.run], command.ms);
  if (command.serve) return { port: await serve(() => (getMany(1), db.put(randomKey(), VALUE))) };
  if (command.count) return (db.refresh(), { count: balanceOf(db.get(HOT_KEY)) });
  const { user, system } = process.cpuUsage();
  return { us: user + system };
}

process.on('message', async (command) => process.send(await execute(command)));
