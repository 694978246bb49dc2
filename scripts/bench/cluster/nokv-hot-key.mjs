/**
 * Increments one counter of a cluster, as etcd-load/hot-key.go does in etcd, and prints one line of JSON. It takes the arguments of
 * nokv-load.mjs, and fails if the counter does not match the acknowledged increments.
 *
 *   counter        each client calls `add` in a loop
 *   counter-txn    each client runs transactions that read the counter and write it
 *   burst          1,000 such transactions start at once
 */
import { connect } from '../../../dist/client/index.js';

const BURST = 1000;
const BURST_MS_MAX = 60_000;
const KEY = 'k0.counter';

const [addresses, operation, clients, seconds, connections] = process.argv.slice(2);
const isBurst = operation === 'burst';
const times = [];
const counts = { conflicts: 0, refused: 0 };
let [acknowledged, unknown] = [0, 0];

function increment(db) {
  if (operation === 'counter') return db.add(KEY, 1);
  let attempts = 0;
  return db.transaction(async (txn) => {
    if (attempts++ > 0) counts.conflicts++;
    txn.put(KEY, ((await txn.get(KEY)) ?? 0) + 1);
  });
}

async function run(db) {
  do {
    const startMs = performance.now();
    try {
      await increment(db);
      acknowledged++;
      const nowMs = performance.now();
      if (nowMs <= endMs) times.push(nowMs - startMs);
      else if (isBurst) counts.refused++;
    } catch (error) {
      if (error.outcome === undefined) throw error;
      if (error.outcome === 'unknown') unknown++;
      counts.refused++;
    }
  } while (!isBurst && performance.now() < endMs);
}

const dbs = await Promise.all(
  Array.from({ length: Number(connections) }, async () => {
    const db = await connect(addresses.split(','), { valueEncoding: 'json' });
    await db.get(KEY);
    return db;
  }),
);
await dbs[0].put(KEY, 0);
const beganMs = performance.now();
const endMs = beganMs + (isBurst ? BURST_MS_MAX : 1000 * Number(seconds));
const length = isBurst ? BURST : Number(clients);
await Promise.all(Array.from({ length }, (_, c) => run(dbs[c % dbs.length])));
const tookMs = Math.min(performance.now(), endMs) - beganMs;
const stored = await dbs[0].get(KEY);
await Promise.all(dbs.map((db) => db.close()));
if (stored < acknowledged || stored > acknowledged + unknown)
  throw new Error(
    `the counter is ${stored} after ${acknowledged} increments and ${unknown} in doubt`,
  );
times.sort((a, b) => a - b);
const at = (share) => +(times[Math.floor(times.length * share)] ?? 0).toFixed(2);
const done = times.length;
const rates = { per_second: Math.round((1000 * done) / tookMs), p50_ms: at(0.5), p99_ms: at(0.99) };
console.log(JSON.stringify({ ...rates, done, ...counts }));
