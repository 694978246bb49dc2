/**
 * Compares a cluster's backup and restore with `nokv export` and `nokv import`, in one run.
 *
 *   npm run bench:backup -- --mib 2048
 *
 *   --mib N     the size of the values, which have 1,000 bytes each, default 256
 *   --rounds N  how often the backup and the export alternate, default 3
 *   --stores N  the stores of each cluster, default 3
 *   --port N    the first port that a node may take, default any free one
 *
 * The import fills the first cluster, which is then exported and backed up. The restore fills a second one. Each
 * command starts when the nodes are idle. It prints the time of each command, the CPU time of the command and the nodes
 * together, the peak resident memory of the command and of the largest store, and the latency of one client on the
 * quiet cluster and during further backups.
 *
 * It reads /proc, so it needs Linux. The temporary folder needs about ten times the size of the values.
 */

import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, fsyncSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { register } from 'tsx/esm/api';
import { connect } from '../../dist/client/index.js';
import { cpuOf } from '../lib/cpu.mjs';
import { PROGRAM } from '../lib/nokv.mjs';
import { median } from '../lib/rounds.mjs';
import { flagsOf, integerOf, orUsage } from '../lib/usage.mjs';

const ROW_BYTES = 1000;
const BATCH_ROWS = 1000;
/** Each latency is measured for at least this long. */
const LATENCY_MS = 10_000;
/** The nodes count as idle when together they use less than this share of one core. */
const IDLE_SHARE = 0.15;
const IDLE_WAIT_MS_MAX = 60_000;
/** A store ends its idle workers after 10 s. Each backup must start new ones, as a nightly backup does. */
const WORKERS_END_MS = 11_000;

const flags = flagsOf(import.meta.url, {
  mib: { type: 'string', default: '256' },
  rounds: { type: 'string', default: '3' },
  stores: { type: 'string', default: '3' },
  port: { type: 'string' },
});
const { mib, rounds, ...options } = orUsage(import.meta.url, () => ({
  mib: integerOf(flags, 'mib', 1, 1_000_000),
  rounds: integerOf(flags, 'rounds', 1, 100),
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
process.once('exit', () => remove(''));

console.log(`${rows} rows of ${ROW_BYTES} bytes, ${options.stores} stores`);
writeRows(pathOf('rows.jsonl'));
const imported = await withCluster(options, async (cluster) => {
  const seconds = await measure(cluster, 'import', ['import', pathOf('rows.jsonl')]);
  remove('rows.jsonl');
  const ratios = [];
  while (ratios.length < rounds) ratios.push(await backupOverExport(cluster));
  console.log(`backup / export, median of ${rounds}: ${median(ratios).toFixed(2)}`);
  await measureLatency(cluster);
  return seconds;
});
await withCluster(options, async (cluster) => {
  const args = ['backup', 'restore', '--from', pathOf('backups')];
  const restored = await measure(cluster, 'restore', args);
  console.log(`restore / import: ${(restored / imported).toFixed(2)}`);
});

/**
 * Writes the rows as an export does. The values are text that needs no escapes, which is the best case of export and
 * import.
 */
function writeRows(path) {
  const file = openSync(path, 'w');
  for (let first = 0; first < rows; first += BATCH_ROWS) {
    const text = randomBytes((BATCH_ROWS * ROW_BYTES * 3) / 4).toString('base64url');
    const lines = Array.from({ length: BATCH_ROWS }, (_, i) => {
      const value = text.slice(i * ROW_BYTES, (i + 1) * ROW_BYTES);
      return `{"key":"${keyOf(first + i)}","value":"${value}"}\n`;
    });
    writeFileSync(file, lines.join(''));
  }
  fsyncSync(file);
  closeSync(file);
}

/** Returns the resident memory of a process in MiB, or 0 if it has ended. */
function residentMib(pid) {
  try {
    return Math.round(/^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1] / 1024);
  } catch {
    return 0;
  }
}

function cpuOfNodes(cluster) {
  if (cluster.problem !== undefined) throw new Error(cluster.problem);
  return cluster.nodes.reduce((sum, node) => sum + cpuOf(node.process.pid).own, 0);
}

/** Waits for the compactions, splits and moves that earlier writes have caused. */
async function untilIdle(cluster) {
  for (const endMs = performance.now() + IDLE_WAIT_MS_MAX; performance.now() < endMs;) {
    const before = cpuOfNodes(cluster);
    await sleep(1000);
    if (cpuOfNodes(cluster) - before < IDLE_SHARE) return;
  }
  console.log(`The nodes are still busy after ${IDLE_WAIT_MS_MAX / 1000} s`);
}

async function run(cluster, args, onSample = () => undefined) {
  const command = [PROGRAM, ...args, '--cluster', cluster.addresses.join(','), '--quiet'];
  const child = spawn(process.execPath, command, { stdio: ['ignore', 'ignore', 'inherit'] });
  const sampler = setInterval(() => onSample(child.pid), 100);
  const [status, signal] = await once(child, 'exit');
  clearInterval(sampler);
  if (status !== 0) throw new Error(`nokv ${args.join(' ')} ended with ${status ?? signal}`);
}

/** Runs a command on the idle cluster, prints its measurements, and returns its duration in seconds. */
async function measure(cluster, name, args) {
  await untilIdle(cluster);
  const cpu = () => cpuOfNodes(cluster) + cpuOf(process.pid).children;
  const largestStore = () => Math.max(...cluster.stores.map((store) => residentMib(store.process?.pid)));
  const [startMs, startCpu, startMib] = [performance.now(), cpu(), largestStore()];
  let [commandMib, storeMib] = [0, startMib];
  await run(cluster, args, (pid) => {
    commandMib = Math.max(commandMib, residentMib(pid));
    storeMib = Math.max(storeMib, largestStore());
  });
  const seconds = (performance.now() - startMs) / 1000;
  console.log(
    `${name}: ${seconds.toFixed(1)} s, ${(cpu() - startCpu).toFixed(1)} s of CPU; ` +
      `peak memory ${commandMib} MiB in the command, ${storeMib} MiB in a store (${startMib} MiB before)`,
  );
  return seconds;
}

/** Runs one round, and returns the ratio of the two times. */
async function backupOverExport(cluster) {
  remove('backups');
  // The backup goes first, so that in the first round it cannot profit from caches that the export has filled.
  const backup = await measure(cluster, 'backup', ['backup', 'create', '--to', pathOf('backups')]);
  const exported = await measure(cluster, 'export', ['export', '--out', pathOf('export.jsonl')]);
  remove('export.jsonl');
  await sleep(Math.max(0, WORKERS_END_MS - 1000 * exported));
  return backup / exported;
}

async function measureLatency(cluster) {
  const db = await connect(cluster.addresses);
  try {
    // The first calls open connections, wake regions and compile code.
    await latencyDuring(db, sleep(2000));
    console.log(`client, quiet: ${await latencyDuring(db, sleep(LATENCY_MS))}`);
    console.log(`client, during backups: ${await latencyDuring(db, repeatBackup(cluster))}`);
  } finally {
    await db.close();
  }
}

async function repeatBackup(cluster) {
  for (let i = 0, endMs = performance.now() + LATENCY_MS; performance.now() < endMs; i++) {
    await run(cluster, ['backup', 'create', '--to', pathOf(`more-${i}`)]);
  }
}

/** Reads and writes random rows in turn until `work` ends, and returns the percentiles of both as text. */
async function latencyDuring(db, work) {
  const state = { isOver: false };
  const end = () => (state.isOver = true);
  work.then(end, end);
  const times = { get: [], put: [] };
  for (let i = 0; i < 2 || !state.isOver; i++) {
    const key = keyOf(Math.floor(Math.random() * rows));
    const startMs = performance.now();
    await (i % 2 === 0 ? db.get(key) : db.put(key, key.padEnd(ROW_BYTES, '.')));
    times[i % 2 === 0 ? 'get' : 'put'].push(performance.now() - startMs);
    await sleep(2);
  }
  await work;
  const texts = Object.entries(times).map(([name, own]) => {
    own.sort((a, b) => a - b);
    const at = (share) => own[Math.floor(share * own.length)].toFixed(1);
    return `${name} median ${at(0.5)} ms, p99 ${at(0.99)} ms (${own.length} calls)`;
  });
  return texts.join('; ');
}
