/**
 * Loads a cluster as etcd-load loads etcd: a given number of clients and connections work on 1 KiB values. Prints one
 * line of JSON.
 *
 *   put, get                    a row
 *   transfer-0, transfer-100    a transaction that reads two rows and writes them: both in one region, or in two
 *
 * The clients first warm up for WARM_SECONDS, which counts only in `done`.
 * Keys are kREGION.CLIENT.N: the regions are split at k1, k2 and so on. A user and its password may follow the other
 * arguments.
 */

import { connect } from '../../../dist/client/index.js';

const [addresses, operation, clients, seconds, connections, regions, user, password] = process.argv.slice(2);
const value = new Uint8Array(1024).fill(120);
const times = [];
let [conflicts, done] = [0, 0];

async function transact(db, keys) {
  let attempts = 0;
  await db.transaction(async (txn) => {
    if (attempts++ > 0) conflicts++;
    await txn.getMany(keys);
    for (const key of keys) txn.put(key, value);
  });
}

async function run(db, c) {
  for (let i = 0; performance.now() < endMs; i++) {
    const key = (region) => `k${region % Number(regions)}.${c}.${i % 1000}`;
    const startMs = performance.now();
    if (operation === 'put') await db.put(key(c + i), value);
    else if (operation === 'get') await db.get(key(c + i));
    else if (operation === 'transfer-0') await transact(db, [key(c + i), `${key(c + i)}+`]);
    else await transact(db, [key(c + i), `${key(c + i + 1)}+`]);
    // An operation that completes after the end of the run is not counted.
    const nowMs = performance.now();
    done++;
    if (nowMs > beginMs && nowMs <= endMs) times.push(nowMs - startMs);
  }
}

const dbs = await Promise.all(
  Array.from({ length: Number(connections) }, async () => {
    const db = await connect(addresses.split(','), { user, password });
    await db.get('k');
    return db;
  }),
);
const beginMs = performance.now() + 1000 * Number(process.env.WARM_SECONDS ?? 0);
const endMs = beginMs + 1000 * Number(seconds);
await Promise.all(Array.from({ length: Number(clients) }, (_, c) => run(dbs[c % dbs.length], c)));
await Promise.all(dbs.map((db) => db.close()));
times.sort((a, b) => a - b);
const at = (share) => +(times[Math.floor(times.length * share)] ?? 0).toFixed(2);
const perSecond = Math.round(times.length / Number(seconds));
const found = { per_second: perSecond, p50_ms: at(0.5), p99_ms: at(0.99), done };
console.log(JSON.stringify(operation.startsWith('transfer') ? { ...found, conflicts } : found));
