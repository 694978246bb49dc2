/**
 * Compares the CPU time that a busy leader spends on a call with that of another built checkout:
 *
 *   npm run bench:leader-cpu -- --baseline ../before
 *
 * Each build runs three stores and PD, and store 1 leads both regions. The two clusters take turns under the load of 64
 * callers, in slices so short that both meet the same noise. The result is the median of the pairs of slices, for the
 * leader's main thread. Two processes of one build differ too, so repeat the run. It needs Linux.
 *
 *   --operations LIST   of put, get and transfer, a transaction over two regions; default: all
 *   --pairs N           default: 40
 *   --port N            the first port of the clusters; default: free ports
 */

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { register } from 'tsx/esm/api';
import { nokv, ROOT } from '../lib/nokv.mjs';
import { orUsage } from '../lib/usage.mjs';

const CALLERS = 64;
const SLICE_MS = 200;
const WARM_UP_MS = 10_000;
const VALUE = new Uint8Array(100);
const OPERATIONS = {
  put: (db, key) => db.put(`a${key}`, VALUE),
  get: (db, key) => db.get(`a${key}`),
  transfer: (db, key) =>
    db.transaction(async (txn) => {
      await txn.getMany([`a${key}`, `z${key}`]);
      for (const region of 'az') txn.put(region + key, VALUE);
    }),
};

const flags = orUsage(import.meta.url, () => {
  const { values } = parseArgs({
    options: {
      baseline: { type: 'string' },
      operations: { type: 'string', default: Object.keys(OPERATIONS).join(',') },
      pairs: { type: 'string', default: '40' },
      port: { type: 'string' },
    },
  });
  if (values.baseline === undefined) throw new RangeError('--baseline is missing');
  if (!/^[1-9]\d*$/.test(values.pairs)) throw new RangeError('--pairs must be a positive number');
  const unknown = values.operations.split(',').find((one) => !Object.hasOwn(OPERATIONS, one));
  if (unknown !== undefined) throw new RangeError(`there is no operation "${unknown}"`);
  return values;
});
register();
const { Cluster } = await import('../lib/cluster.ts');
const { connect } = await import('../../dist/client/index.js');
const home = mkdtempSync(join(tmpdir(), 'nokv-bench-'));
const clusters = [];

async function start(build, i) {
  const port = flags.port && Number(flags.port) + 100 * i;
  const options = { build, port, splitKeys: ['n'], pdFlags: ['--no-balance'] };
  const cluster = await Cluster.start(join(home, String(i)), options);
  clusters.push(cluster);
  if (cluster.problem !== undefined) throw new Error(cluster.problem);
  for (const region of [1, 2]) {
    await nokv('regions', 'transfer-leader', '--cluster', cluster.addresses.join(), '--region', region, '--store', 1);
  }
  // Separate clients keep the calls from being merged into fewer requests.
  const dbs = await Promise.all(Array.from({ length: CALLERS }, () => connect(cluster.addresses)));
  return { dbs, pid: cluster.stores[0].process.pid };
}

/** Loads a cluster for `ms`, and returns the CPU microseconds of the leader's main thread per call. */
async function load({ dbs, pid }, operation, ms) {
  const cpuNs = () => Number(readFileSync(`/proc/${pid}/schedstat`, 'utf8').split(' ')[0]);
  const [beforeNs, endMs] = [cpuNs(), performance.now() + ms];
  let calls = 0;
  await Promise.all(
    dbs.map(async (db, c) => {
      while (performance.now() < endMs) await operation(db, `${c}.${calls++ % 100}`);
    }),
  );
  return (cpuNs() - beforeNs) / 1000 / calls;
}

const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1];

try {
  const sides = await Promise.all([resolve(flags.baseline), ROOT].map(start));
  for (const name of flags.operations.split(',')) {
    for (const side of sides) await load(side, OPERATIONS[name], WARM_UP_MS);
    const pairs = [];
    for (let i = 0; i < Number(flags.pairs); i++) {
      const pair = [];
      for (const side of i % 2 === 0 ? [0, 1] : [1, 0]) {
        pair[side] = await load(sides[side], OPERATIONS[name], SLICE_MS);
      }
      pairs.push(pair);
    }
    const [before, after] = [0, 1].map((side) => median(pairs.map((pair) => pair[side])).toFixed(2));
    const percent = 100 * (median(pairs.map(([a, b]) => b / a)) - 1);
    console.log(`${name}: baseline ${before} us, this build ${after} us, paired difference ${percent.toFixed(1)} %`);
  }
  await Promise.all(sides.flatMap(({ dbs }) => dbs.map((db) => db.close())));
} finally {
  await Promise.all(clusters.map((cluster) => cluster.stop('SIGKILL')));
  rmSync(home, { recursive: true, force: true });
}
