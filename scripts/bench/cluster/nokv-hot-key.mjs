/**
 * Increments one counter of a cluster, as etcd-load/hot-key.go does in etcd, and prints one line of JSON. It takes the
 * arguments of nokv-load.mjs, and fails if the counter does not match the acknowledged increments.
 *
 *   counter        each client calls `add` in a loop
 *   counter-txn    each client runs transactions that read the counter and write it
 *   burst          1,000 such transactions start at once
 *   burst-2        the same, and each transaction also increments a counter in another region
 *   queue          each client takes the first of 5,000 jobs in a transaction that scans and deletes it, until none is
 *                  left
 */

import { connect } from '../../../dist/client/index.js';

const BURST = 1000;
const BURST_MS_MAX = 60_000;
const JOBS = 5000;
const JOB_PREFIX = 'k0.job.';

const [addresses, operation, clients, seconds, connections] = process.argv.slice(2);
const isBurst = operation.startsWith('burst');
const isQueue = operation === 'queue';
const counters = operation === 'burst-2' ? ['k0.counter', 'k1.counter'] : ['k0.counter'];
const [KEY] = counters;
const times = [];
const counts = { conflicts: 0, refused: 0 };
let [acknowledged, unknown] = [0, 0];

/** Resolves to false if the queue is empty. */
function increment(db) {
  if (operation === 'counter') return db.add(KEY, 1);
  let attempts = 0;
  return db.transaction(async (txn) => {
    if (attempts++ > 0) counts.conflicts++;
    if (isQueue) {
      const [job] = await txn.scan({ prefix: JOB_PREFIX, limit: 1 }).take(1);
      if (job !== undefined) txn.del(job.key);
      return job !== undefined;
    }
    for (const key of counters) txn.put(key, ((await txn.get(key)) ?? 0) + 1);
    return true;
  });
}

async function run(db) {
  do {
    const startMs = performance.now();
    try {
      if ((await increment(db)) === false) return;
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
for (const key of counters) await dbs[0].put(key, 0);
const jobOf = (_, i) => ({ type: 'put', key: JOB_PREFIX + String(i).padStart(4, '0'), value: i });
if (isQueue) await dbs[0].batch(Array.from({ length: JOBS }, jobOf));
const beganMs = performance.now();
const endMs = isQueue ? Infinity : beganMs + (isBurst ? BURST_MS_MAX : 1000 * Number(seconds));
const length = isBurst ? BURST : Number(clients);
await Promise.all(Array.from({ length }, (_, c) => run(dbs[c % dbs.length])));
const tookMs = Math.min(performance.now(), endMs) - beganMs;
const counted = isQueue ? [JOBS - (await dbs[0].count({ prefix: JOB_PREFIX }))] : await dbs[0].getMany(counters);
await Promise.all(dbs.map((db) => db.close()));
if (counted.some((stored) => stored < acknowledged || stored > acknowledged + unknown)) {
  throw new Error(`the counter is ${counted.join(' and ')} after ${acknowledged} increments and ${unknown} in doubt`);
}
times.sort((a, b) => a - b);
const at = (share) => +(times[Math.floor(times.length * share)] ?? 0).toFixed(2);
const done = times.length;
const rates = { per_second: Math.round((1000 * done) / tookMs), p50_ms: at(0.5), p99_ms: at(0.99) };
console.log(JSON.stringify({ ...rates, done, ...counts }));
