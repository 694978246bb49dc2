/**
 * Compares a cluster's backup and restore with `nokv export` and `nokv import`, in one run.
 *
 *   npm run bench:backup -- --mib 2048
 *
 *   --mib N         the size of the rows, which have 1,000 bytes each, default 256
 *   --stores N      the stores of each cluster, default 3
 *   --without-json  skips the export and the import
 *   --port N        the first port that a node may take, default any free one
 *
 * It prints the time and the peak resident memory of each command and of the largest store meanwhile, and the latency of one client on
 * the quiet cluster and during a second backup. Memory is read from /proc, so it needs Linux.
 */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { register } from 'tsx/esm/api';
import { connect } from '../../dist/client/index.js';
import { open } from '../../dist/index.js';
import { PROGRAM } from '../lib/nokv.mjs';
import { flagsOf, integerOf, orUsage } from '../lib/usage.mjs';

const ROW_BYTES = 1000;
const BATCH_ROWS = 1000;
const QUIET_MS = 10_000;

const flags = flagsOf(import.meta.url, {
  mib: { type: 'string', default: '256' },
  stores: { type: 'string', default: '3' },
  'without-json': { type: 'boolean', default: false },
  port: { type: 'string' },
});
const { mib, ...options } = orUsage(import.meta.url, () => ({
  mib: integerOf(flags, 'mib', 1, 1_000_000),
  stores: integerOf(flags, 'stores', 1, 9),
  port: flags.port === undefined ? undefined : integerOf(flags, 'port', 1024, 65_000),
}));

register();
const { withCluster } = await import('../lib/cluster.ts');

const rows = Math.ceil((mib * 2 ** 20) / ROW_BYTES / BATCH_ROWS) * BATCH_ROWS;
const keyOf = (row) => `row/${String(row).padStart(12, '0')}`;
const home = mkdtempSync(join(tmpdir(), 'nokv-backup-bench-'));
const pathOf = (name) => join(home, name);
const remove = (name) => rmSync(pathOf(name), { recursive: true, force: true });

try {
  await fillWorkdir();
  await withCluster(options, async (cluster) => {
    await timed('restore of a workdir', cluster, 'backup', 'restore', '--from', pathOf('seed'));
    remove('seed');
    const quiet = await latencyDuring(cluster, sleep(QUIET_MS));
    await timed('backup', cluster, 'backup', 'create', '--to', pathOf('backups'));
    const backup = timed(
      'backup under load',
      cluster,
      'backup',
      'create',
      '--to',
      pathOf('second'),
    );
    console.log(
      `client: quiet ${quiet}; during the backup ${await latencyDuring(cluster, backup)}`,
    );
    remove('second');
    if (!flags['without-json'])
      await timed('export', cluster, 'export', '--out', pathOf('rows.jsonl'));
  });
  await withCluster(options, (cluster) =>
    timed('restore', cluster, 'backup', 'restore', '--from', pathOf('backups')),
  );
  if (!flags['without-json'])
    await withCluster(options, (cluster) =>
      timed('import', cluster, 'import', pathOf('rows.jsonl')),
    );
} finally {
  rmSync(home, { recursive: true, force: true });
}

/** Leaves the rows as the backup `seed` of a workdir. The values are text, which an export does not have to escape. */
async function fillWorkdir() {
  const db = await open(pathOf('workdir'));
  for (let first = 0; first < rows; first += BATCH_ROWS) {
    const text = randomBytes((BATCH_ROWS * ROW_BYTES * 3) / 4).toString('base64url');
    const batch = Array.from({ length: BATCH_ROWS }, (_, i) => ({
      type: 'put',
      key: keyOf(first + i),
      value: text.slice(i * ROW_BYTES, (i + 1) * ROW_BYTES),
    }));
    await db.batch(batch);
  }
  await db.backup(pathOf('seed'));
  await db.close();
  remove('workdir');
}

/** Returns the resident memory of a process in MiB, or 0 if it has ended. */
function residentMib(pid) {
  try {
    return Math.round(
      /^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1] / 1024,
    );
  } catch {
    return 0;
  }
}

async function timed(name, cluster, ...args) {
  const startMs = performance.now();
  const command = [PROGRAM, ...args, '--cluster', cluster.addresses.join(','), '--quiet'];
  const child = spawn(process.execPath, command, { stdio: ['ignore', 'ignore', 'inherit'] });
  let [commandMib, storeMib] = [0, 0];
  const sampler = setInterval(() => {
    commandMib = Math.max(commandMib, residentMib(child.pid));
    storeMib = Math.max(
      storeMib,
      ...cluster.stores.map((store) => residentMib(store.process?.pid)),
    );
  }, 100);
  const [status] = await once(child, 'exit');
  clearInterval(sampler);
  if (status !== 0) throw new Error(`${name} ended with status ${status}`);
  const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
  console.log(`${name}: ${seconds} s; the command took ${commandMib} MiB, a store ${storeMib} MiB`);
}

/** Reads and writes random rows in turn until `work` ends, and returns the percentiles as text. */
async function latencyDuring(cluster, work) {
  const db = await connect(cluster.addresses);
  const state = { isOver: false };
  const ended = work.finally(() => (state.isOver = true));
  const times = [];
  do {
    const key = keyOf(Math.floor(Math.random() * rows));
    const startMs = performance.now();
    await (times.length % 2 === 0 ? db.get(key) : db.put(key, key.padEnd(ROW_BYTES, '.')));
    times.push(performance.now() - startMs);
    await sleep(2);
  } while (!state.isOver);
  await Promise.all([ended, db.close()]);
  times.sort((a, b) => a - b);
  const at = (share) => times[Math.floor(share * times.length)].toFixed(1);
  return `median ${at(0.5)} ms, p99 ${at(0.99)} ms of ${times.length} calls`;
}
