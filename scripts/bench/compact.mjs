/**
 * Measures `nokv compact --cluster` after half of the rows have been deleted.
 *
 *   npm run bench:compact -- --mib 2048
 *
 *   --mib N          the size of the rows, default 2048
 *   --value-bytes N  the size of a value, default 1000; values of 2,048 bytes or more lie in the value log
 *   --deletes KIND   scattered (every other row, the default), contiguous (the first half, row by row) or range (one
 *                    range delete)
 *   --stores N       the stores of the cluster, default 3
 *   --port N         the first port that a node may take, default any free one
 *
 * It loads incompressible rows, deletes half of them, waits until a history window of one minute has passed, and runs
 * the command beside one client that reads and writes. For each store it prints the size of the workdir, and the share
 * of the deleted bytes that is gone. Whatever the workdir holds beyond the keys and values of the remaining rows counts
 * as not freed. The stores also compact by themselves, so the size before the command shows how much they had left to
 * it.
 *
 * It exits with status 1 if a share is below nine tenths, a call has failed, or a leader has changed during the
 * command. The temporary folder needs about twice the size of the rows for each store.
 */

import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { register } from 'tsx/esm/api';
import { connect } from '../../dist/client/index.js';
import { PROGRAM } from '../lib/nokv.mjs';
import { flagsOf, integerOf, orUsage } from '../lib/usage.mjs';

const MIB = 2 ** 20;
const BATCH_BYTES = MIB / 2;
const BATCH_ROWS_MAX = 1000;
const WRITERS = 4;
const SHARE_MIN = 0.9;
const LATENCY_MS = 10_000;
/** PD releases a safe point to the stores a few seconds after all regions have recorded it. */
const RELEASE_MS = 10_000;
const DELETES = ['scattered', 'contiguous', 'range'];

const flags = flagsOf(import.meta.url, {
  mib: { type: 'string', default: '2048' },
  'value-bytes': { type: 'string', default: '1000' },
  deletes: { type: 'string', default: 'scattered' },
  stores: { type: 'string', default: '3' },
  port: { type: 'string' },
});
const { mib, valueBytes, ...options } = orUsage(import.meta.url, () => {
  if (!DELETES.includes(flags.deletes)) throw new Error(`--deletes takes ${DELETES.join(', ')}`);
  return {
    mib: integerOf(flags, 'mib', 1, 1_000_000),
    valueBytes: integerOf(flags, 'value-bytes', 1, BATCH_BYTES),
    stores: integerOf(flags, 'stores', 1, 9),
    port: flags.port === undefined ? undefined : integerOf(flags, 'port', 1024, 65_000),
  };
});

register();
const { withCluster } = await import('../lib/cluster.ts');
const { wallMsOf } = await import('../../src/base/time/timestamp.ts');

const keyOf = (row) => `row/${String(row).padStart(12, '0')}`;
const rowBytes = keyOf(0).length + valueBytes;
const half = Math.ceil((mib * MIB) / rowBytes / 2);
const deletedRow = (i) => (flags.deletes === 'scattered' ? 2 * i : i);
const keptRow = (i) => (flags.deletes === 'scattered' ? 2 * i + 1 : half + i);

console.log(`${2 * half} rows of ${rowBytes} bytes, ${flags.deletes} deletes, ${options.stores} stores`);
await withCluster(options, async (cluster) => {
  const db = await connect(cluster.addresses);
  try {
    await nokv(cluster, 'cluster', 'history', '1m');
    const loader = await connect(cluster.addresses, { timeoutMs: 60_000 });
    const put = (row) => ({ type: 'put', key: keyOf(row), value: randomBytes(valueBytes) });
    await writeAll(loader, 2 * half, put);
    if (flags.deletes === 'range') await loader.clear({ gte: keyOf(0), lt: keyOf(half) });
    else await writeAll(loader, half, (i) => ({ type: 'del', key: keyOf(deletedRow(i)) }));
    await loader.close();
    const deleted = cluster.workdirs.map(sizeOf);
    await untilSafePointPasses(cluster, Date.now());
    await measure(cluster, db, deleted);
  } finally {
    await db.close();
  }
});

async function writeAll(db, count, operationOf) {
  const step = Math.min(BATCH_ROWS_MAX, Math.ceil(BATCH_BYTES / rowBytes));
  let next = 0;
  const write = async () => {
    while (next < count) {
      const first = next;
      next += step;
      const length = Math.min(step, count - first);
      await db.batch(Array.from({ length }, (_, i) => operationOf(first + i)));
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
}

async function nokv(cluster, ...args) {
  const command = [PROGRAM, ...args, '--cluster', cluster.addresses.join(','), '--quiet'];
  const child = spawn(process.execPath, command, { stdio: ['ignore', 'inherit', 'inherit'] });
  const [status, signal] = await once(child, 'exit');
  if (status !== 0) throw new Error(`nokv ${args.join(' ')} ended with ${status ?? signal}`);
}

/** A file may be deleted during the walk. */
function sizeOf(workdir) {
  return readdirSync(workdir, { recursive: true })
    .map((name) => statSync(join(workdir, name), { throwIfNoEntry: false }))
    .reduce((sum, stat) => sum + (stat?.isFile() ? stat.size : 0), 0);
}

async function leadersOf(cluster) {
  if (cluster.problem !== undefined) throw new Error(cluster.problem);
  const statuses = [...(await cluster.statuses(cluster.stores)).values()];
  return statuses.flatMap((status) => status?.regions ?? []).filter(({ role }) => role === 'leader');
}

async function untilSafePointPasses(cluster, timeMs) {
  for (; ; await sleep(1000)) {
    const leaders = await leadersOf(cluster);
    if (leaders.length > 0 && leaders.every(({ safePoint }) => wallMsOf(safePoint) > timeMs)) return;
  }
}

async function measure(cluster, db, deleted) {
  // The first calls open connections, wake regions and compile code.
  await callsDuring(db, sleep(RELEASE_MS));
  const quiet = await callsDuring(db, sleep(LATENCY_MS));
  const before = cluster.workdirs.map(sizeOf);
  const terms = new Map((await leadersOf(cluster)).map(({ regionId, term }) => [regionId, term]));
  const busy = await callsDuring(db, nokv(cluster, 'compact'));
  const leaders = await leadersOf(cluster);
  const changes = leaders.filter(({ regionId, term }) => term > (terms.get(regionId) ?? term)).length;
  const inMib = (bytes) => `${(bytes / MIB).toFixed(1)} MiB`;
  const shares = cluster.workdirs.map(sizeOf).map((after, i) => {
    const share = 2 - after / (half * rowBytes);
    console.log(
      `${cluster.stores[i].name}: ${inMib(deleted[i])} after the deletes, ${inMib(before[i])} before the command, ` +
        `${inMib(after)} after it; ${(100 * share).toFixed(1)} % of the deleted bytes are gone`,
    );
    return share;
  });
  console.log(`client without the command: ${quiet.text}`);
  console.log(`client with the command: ${busy.text}`);
  console.log(`failed calls: ${busy.failures}; regions with a new leader: ${changes} of ${leaders.length}`);
  if (Math.min(...shares) < SHARE_MIN || busy.failures > 0 || changes > 0) process.exitCode = 1;
}

/**
 * Reads remaining rows and writes small new ones in turn until `work` ends. Returns the failures, and the percentiles
 * as text.
 */
async function callsDuring(db, work) {
  const state = { isOver: false, failures: 0 };
  const end = () => (state.isOver = true);
  work.then(end, end);
  const times = { get: [], put: [] };
  for (let i = 0; i < 2 || !state.isOver; i++) {
    const key = keyOf(keptRow(Math.floor(Math.random() * half)));
    const startMs = performance.now();
    try {
      if (i % 2 === 1) await db.put(`${key}/note`, 'x');
      else if ((await db.get(key))?.length !== valueBytes) throw new Error(`${key} is lost`);
    } catch (error) {
      state.failures++;
      console.error(String(error));
    }
    times[i % 2 === 0 ? 'get' : 'put'].push(performance.now() - startMs);
    await sleep(2);
  }
  await work;
  const texts = Object.entries(times).map(([name, own]) => {
    own.sort((a, b) => a - b);
    const at = (share) => own[Math.floor(share * own.length)].toFixed(1);
    return `${name} median ${at(0.5)} ms, p99 ${at(0.99)} ms (${own.length} calls)`;
  });
  return { failures: state.failures, text: texts.join('; ') };
}
