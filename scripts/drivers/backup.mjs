/**
 * Backs up a database under a load of half reads and half writes, most of them to a few hot rows. Every other backup is
 * made by the process itself, the others by "nokv backup create" beside it. Each is restored, and compared row by row
 * with what the database held at the time of the backup.
 *
 *   npm run test:backup -- --minutes 30 --every 20
 *
 *   --minutes N     default 2
 *   --every N       seconds from one backup to the next, default 10
 *   --rows N        default 100000
 *   --rate N        writes a second, default 4000
 *   --keep N        backups that stay; older ones are pruned, default 5
 *   --to DIR        where the backups go, default beside the database; another disk makes copies of all files
 *   --json          one line, and no progress
 *
 * Exit status 1 when a backup differs, lacks a write that was acknowledged before it, or is corrupt. The directory is
 * kept and named.
 */

import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { open } from '../../dist/index.js';
import { PROGRAM } from '../lib/nokv.mjs';
import { flagsOf } from '../lib/usage.mjs';
import { batchOf, keyOf, operation } from './backup/operations.mjs';

const flags = flagsOf(import.meta.url, {
  minutes: { type: 'string', default: '2' },
  every: { type: 'string', default: '10' },
  rows: { type: 'string', default: '100000' },
  rate: { type: 'string', default: '4000' },
  keep: { type: 'string', default: '5' },
  to: { type: 'string' },
  json: { type: 'boolean', default: false },
});
const numberOf = (name) => {
  const value = Number(flags[name]);
  if (value > 0 && (name === 'minutes' || Number.isInteger(value))) return value;
  console.error(`Cannot run: --${name} is a number above 0`);
  process.exit(2);
};
const [minutes, every, rows, rate, keep] = ['minutes', 'every', 'rows', 'rate', 'keep'].map(numberOf);

/** The number of writes that are in flight together. */
const GROUP = 32;
const home = mkdtempSync(join(tmpdir(), 'nokv-backup-'));
const workdir = join(home, 'data');
const backups = flags.to === undefined ? join(home, 'backups') : mkdtempSync(join(flags.to, 'nokv-backups-'));
const run = promisify(execFile);
const here = import.meta.dirname;
const nokv = async (...args) => {
  const { stdout } = await run(process.execPath, [PROGRAM, ...args, '--json', '--quiet']);
  return JSON.parse(stdout).data;
};

// These sizes are small enough that flushes, compactions and value-log collections run all the time.
const options = {
  memtableBytes: 8 << 20,
  tableBytes: 4 << 20,
  valueLogFileBytes: 16 << 20,
  baseLevelBytes: 16 << 20,
  durability: 'os',
};
const db = await open(workdir, options);
const report = {
  writes: 0,
  reads: 0,
  own_backups: 0,
  backups_beside: 0,
  copied_mb: 0,
  linked_mb: 0,
  slowest_write_ms: 0,
};
let issued = 0;
let acknowledged = 0;
let mustStop = false;

async function write() {
  const group = [];
  const started = performance.now();
  for (let i = 0; i < GROUP; i++) {
    group.push(db.batch(batchOf(issued, rows)));
    if (issued >= rows) db.get(keyOf(operation(issued * 7, rows).row));
    issued++;
  }
  await Promise.all(group);
  acknowledged = issued;
  if (issued > 2 * rows) {
    report.slowest_write_ms = Math.max(report.slowest_write_ms, Math.round(performance.now() - started));
  }
}

async function writeOn() {
  const [start, before] = [performance.now(), issued];
  while (!mustStop) {
    await write();
    const aheadMs = ((issued - before) / rate) * 1000 - (performance.now() - start);
    await new Promise((resolve) => (aheadMs > 1 ? setTimeout(resolve, aheadMs) : setImmediate(resolve)));
  }
}

/** Makes a backup, restores it and compares it. Returns the problem, if there is one. */
async function backUp(isOwn) {
  const low = acknowledged;
  const started = performance.now();
  const made = isOwn ? await db.backup(backups) : await nokv('backup', 'create', '--workdir', workdir, '--to', backups);
  const tookMs = Math.round(performance.now() - started);
  const high = issued;
  const [copied, linked] = isOwn ? [made.copiedBytes, made.linkedBytes] : [made.copied_bytes, made.linked_bytes];
  report.copied_mb += copied / 1e6;
  report.linked_mb += linked / 1e6;
  report[isOwn ? 'own_backups' : 'backups_beside']++;
  const restored = join(home, `restored-${made.id}`);
  await nokv('backup', 'restore', '--from', backups, '--id', String(made.id), '--to', restored);
  const { stdout } = await run(process.execPath, [join(here, 'backup', 'check.mjs'), restored, String(rows)]);
  const { last, openMs, problem } = JSON.parse(stdout);
  if (!flags.json) {
    const way = isOwn ? 'own   ' : 'beside';
    const size = `${(copied / 1e6).toFixed(1)} MB copied, ${(linked / 1e6).toFixed(1)} MB linked`;
    console.error(`backup ${made.id} ${way} ${tookMs} ms, ${size}; write ${last}, opens in ${openMs} ms`);
  }
  if (problem !== undefined) return `backup ${made.id}: ${problem}`;
  if (last + 1 < low) return `backup ${made.id} ends with write ${last}, but ${low} were acknowledged before it`;
  if (last >= high) return `backup ${made.id} ends with write ${last}, which was not issued yet`;
  rmSync(restored, { recursive: true });
  return undefined;
}

let problem;
while (issued < rows) await write();
const writer = writeOn();
const end = performance.now() + minutes * 60_000;
// Even the shortest run makes one backup of each kind.
for (let round = 0; problem === undefined && (round < 2 || performance.now() < end); round++) {
  const next = performance.now() + every * 1000;
  problem = await backUp(round % 2 === 0);
  if (round % keep === keep - 1) await nokv('backup', 'prune', '--from', backups, '--keep', String(keep));
  await new Promise((resolve) => setTimeout(resolve, Math.min(next, end) - performance.now()));
}
mustStop = true;
await writer;
await db.close();
const { is_sound: isSound } = await nokv('backup', 'verify', '--from', backups).catch(() => ({
  is_sound: false,
}));
if (!isSound) problem ??= 'a file of the backups is damaged';
Object.assign(report, {
  writes: issued,
  copied_mb: Math.round(report.copied_mb),
  linked_mb: Math.round(report.linked_mb),
});
report.reads = issued - rows;
if (flags.json) console.log(JSON.stringify({ ...report, problem }));
else for (const [name, value] of Object.entries(report)) console.log(`${name.padEnd(18)} ${value}`);
if (problem === undefined) {
  rmSync(home, { recursive: true });
  if (flags.to !== undefined) rmSync(backups, { recursive: true });
} else {
  console.error(`${problem}\nkept: ${home}${flags.to === undefined ? '' : ` and ${backups}`}`);
  process.exitCode = 1;
}
