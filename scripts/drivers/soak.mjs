/**
 * Overwrites every row repeatedly while snapshots are held and other processes follow read-only, and then reports
 * the disk space and memory that were used.
 *
 *   node scripts/drivers/soak.mjs [--records 1000000] [--rounds 10] [--value-bytes 1000] [--value-log]
 *                         [--followers 2] [--durability os|disk] [--file-mib N] [--workdir DIR] [--json]
 *
 * --file-mib sets the size of memtables, tables and value-log segments. A small run needs it, because the garbage in
 * one file of the default size would exceed the space bound.
 *
 * It checks that no snapshot changes; a tailer (--followers) never sees a row go back in time or another row's
 * bytes; no process grows beyond its budget; when all is quiet the directory holds at most 1.5 times the live
 * bytes; the last values are all there, also after reopening. Exit status 1 otherwise.
 */

import { fork } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { open } from '../../dist/index.js';
import { flagsOf, integerOf, orUsage } from '../lib/usage.mjs';
import { indexCacheBytes } from './soak/memory.mjs';
import { checkRow, keyOf, makeRow, shuffled } from './soak/rows.mjs';

const MIB = 1024 * 1024;
const SPACE_RATIO_MAX = 1.5;
/** What a process may use beside its two caches and its memtables: V8, code, I/O buffers and workers. */
const RSS_BESIDE_BYTES = 150 * MIB;
const WRITERS = 16;
const SAMPLE_MS = 100;
const SNAPSHOT_SAMPLES = 2000;

const flags = flagsOf(import.meta.url, {
  records: { type: 'string', default: '1000000' },
  rounds: { type: 'string', default: '10' },
  'value-bytes': { type: 'string', default: '1000' },
  'value-log': { type: 'boolean', default: false },
  followers: { type: 'string', default: '2' },
  durability: { type: 'string', default: 'os' },
  'file-mib': { type: 'string' },
  workdir: { type: 'string' },
  json: { type: 'boolean', default: false },
});
const [records, rounds, valueBytes, followerCount] = ['records', 'rounds', 'value-bytes', 'followers'].map((name) => {
  const value = Number(flags[name]);
  if (Number.isInteger(value) && value >= (name === 'followers' ? 0 : 1)) return value;
  console.error(`Cannot run: --${name} is a whole number`);
  process.exit(2);
});
if (valueBytes < 16) {
  console.error('Cannot run: --value-bytes is at least 16');
  process.exit(2);
}

const fileBytes =
  flags['file-mib'] === undefined
    ? undefined
    : orUsage(import.meta.url, () => integerOf(flags, 'file-mib', 1, 1024)) * MIB;

const workdir = flags.workdir ?? mkdtempSync(join(tmpdir(), 'nokv-soak-'));
const options = {
  durability: flags.durability,
  valueThreshold: flags['value-log'] ? 16 : 512 * MIB + 1,
  ...(fileBytes !== undefined && {
    memtableBytes: fileBytes,
    tableBytes: fileBytes,
    valueLogFileBytes: fileBytes,
  }),
};
const violations = [];
const note = (text) => {
  if (!flags.json) console.log(text);
};

/** Returns the size of all files. A file that is deleted meanwhile counts as empty. */
function directoryBytes(directory) {
  let bytes = 0;
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    try {
      bytes += entry.isDirectory() ? directoryBytes(path) : statSync(path).size;
    } catch (error) {
      if (error.code !== 'ENOENT') throw error;
    }
  }
  return bytes;
}

/** Starts a tailer process. On request it exits and reports what it has seen. */
function startFollower() {
  const child = fork(join(dirname(fileURLToPath(import.meta.url)), 'soak', 'follower.mjs'), [
    JSON.stringify({ workdir, records, valueBytes }),
  ]);
  const ended = new Promise((resolve) => {
    let report = { violation: 'the tailer sent no report' };
    child.on('message', (message) => (report = message));
    child.on('exit', () => resolve(report));
  });
  return {
    stop: () => {
      child.send('stop');
      return ended;
    },
  };
}

/** Overwrites all rows once, in a different order each round, with WRITERS writes in flight. */
async function overwrite(db, round) {
  const order = shuffled(records, round);
  // All writers share this buffer, because a put copies its value before it returns.
  const row = Buffer.alloc(valueBytes);
  let next = 0;
  const write = async () => {
    while (next < records) {
      const i = order(next++);
      makeRow(row, i, round);
      await db.put(keyOf(i), row);
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
}

/** Checks that a sample of the rows, as `reads` sees them, belongs to `round`. */
function checkSamples(db, reads, round, what) {
  const step = Math.max(1, Math.floor(records / SNAPSHOT_SAMPLES));
  for (let i = 0; i < records; i += step) {
    const found = checkRow(db.get(keyOf(i), reads), i, valueBytes);
    if (found !== round) violations.push(`${what}: row ${i} is of round ${found}, not ${round}`);
  }
}

const startedMs = performance.now();
let db = await open(workdir, options);
const fixedBytes = db.options.cacheBytes + db.options.memtableBytes * db.options.memtableCount + RSS_BESIDE_BYTES;
const peak = { rss: 0, disk: 0, index: 0 };
const sampler = setInterval(() => {
  peak.rss = Math.max(peak.rss, process.memoryUsage.rss());
  peak.index = Math.max(peak.index, indexCacheBytes(db));
  peak.disk = Math.max(peak.disk, directoryBytes(workdir));
}, SAMPLE_MS);

await overwrite(db, 0);
const followers = Array.from({ length: followerCount }, startFollower);
for (let round = 1; round <= rounds; round++) {
  const roundMs = performance.now();
  const snapshot = db.snapshot();
  await overwrite(db, round);
  checkSamples(db, { snapshot }, round - 1, 'snapshot');
  checkSamples(db, {}, round, 'now');
  snapshot.close();
  const seconds = (performance.now() - roundMs) / 1000;
  note(
    `round ${round}: ${Math.round(records / seconds)} writes/s, ${Math.round(directoryBytes(workdir) / MIB)} MiB on disk, RSS ${Math.round(process.memoryUsage.rss() / MIB)} MiB`,
  );
}
await db.settle();
const reports = await Promise.all(followers.map((follower) => follower.stop()));
await db.settle();
clearInterval(sampler);
const diskBytes = directoryBytes(workdir);
const liveBytes = records * (keyOf(0).length + valueBytes);
await db.close();
db = await open(workdir, options);
for (let i = 0; i < records; i++) {
  const found = checkRow(db.get(keyOf(i)), i, valueBytes);
  if (found !== rounds) violations.push(`after reopening: row ${i} is of round ${found}, not ${rounds}`);
}
await db.close();

for (const { violation } of reports) if (violation !== undefined) violations.push(violation);
const followerRss = Math.max(0, ...reports.map((report) => report.rssPeak ?? 0));
// The budgets count what the index cache has really held, which is less than the option indexCacheBytes allows.
const rssMax = fixedBytes + peak.index;
const followerIndex = Math.max(0, ...reports.map((report) => report.indexPeak ?? 0));
// A tailer reads a new WAL segment before it releases the one that the new segment replaces.
const followerRssMax = fixedBytes + followerIndex + db.options.memtableBytes;
const spaceRatio = diskBytes / liveBytes;
if (spaceRatio > SPACE_RATIO_MAX) violations.push(`space: ${spaceRatio.toFixed(2)} of ${SPACE_RATIO_MAX}`);
if (peak.rss > rssMax) violations.push(`memory of the writer: ${peak.rss} of ${rssMax} bytes`);
if (followerRss > followerRssMax) violations.push(`memory of a tailer: ${followerRss} of ${followerRssMax} bytes`);
const result = {
  ok: violations.length === 0,
  records,
  rounds,
  value_bytes: valueBytes,
  value_log: flags['value-log'],
  seconds: Math.round((performance.now() - startedMs) / 100) / 10,
  live_bytes: liveBytes,
  disk_bytes: diskBytes,
  disk_peak_bytes: peak.disk,
  space_ratio: Math.round(spaceRatio * 1000) / 1000,
  rss_peak_bytes: peak.rss,
  rss_max_bytes: rssMax,
  follower_rss_peak_bytes: followerRss,
  follower_rss_max_bytes: followerRssMax,
  follower_reads: reports.reduce((sum, report) => sum + (report.reads ?? 0), 0),
  follower_refreshes: reports.reduce((sum, report) => sum + (report.refreshes ?? 0), 0),
  violations: violations.slice(0, 20),
};
if (flags.json) {
  console.log(JSON.stringify(result));
} else {
  for (const [name, value] of Object.entries(result)) {
    if (name !== 'violations') console.log(`${name.padEnd(24)} ${String(value)}`);
  }
  for (const violation of result.violations) console.log(`VIOLATION ${violation}`);
}
if (result.ok && flags.workdir === undefined) rmSync(workdir, { recursive: true, force: true });
else if (!result.ok) console.error(`kept: ${workdir}`);
process.exitCode = result.ok ? 0 : 1;
