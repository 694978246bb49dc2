/**
 * Measures the cost of a migration:
 *
 *   npm run bench:migrate -- --mib 1024
 *   npm run bench:migrate -- --mib 10240 --init-only
 *
 * It fills a workdir through the library with rows of 1,000 bytes in three column families. One row in forty has 8,000
 * bytes in the value log. Some rows expire, some have explicit versions, and some are deleted by ranges.
 *
 * It prints the time of an open, of `migrate init`, and of the whole migration to three nodes, compared with `export`
 * and `import` into three others. It also measures a client's puts on an idle node, and while the other nodes receive
 * their snapshots. Everything runs once, on this machine.
 */

import { spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { connect } from '../../dist/client/index.js';
import { open } from '../../dist/index.js';
import { flagsOf } from '../lib/usage.mjs';

const flags = flagsOf(import.meta.url, {
  mib: { type: 'string', default: '256' },
  'init-only': { type: 'boolean', default: false },
  json: { type: 'boolean', default: false },
});
const program = fileURLToPath(new URL('../../bin/run.js', import.meta.url));
const base = mkdtempSync(join(tmpdir(), 'nokv-migrate-bench-'));
const workdir = join(base, 'data');
const report = { mib: Number(flags.mib), directory_mib: 0 };

try {
  await fill(report.mib);
  report.directory_mib = Math.round(bytesOf(workdir) / 2 ** 20);
  report.open_ms = await opening();
  if (flags['init-only']) report.init_ms = run('migrate', 'init', '--workdir', workdir);
  else await wholePath();
} finally {
  rmSync(base, { recursive: true, force: true });
}
console.log(flags.json ? JSON.stringify(report) : report);

async function wholePath() {
  const exported = join(base, 'rows.jsonl');
  report.export_ms = run('export', '--out', exported, '--workdir', workdir);
  const fresh = join(base, 'fresh');
  run('cluster', 'up', '--detach', '--home', fresh);
  report.import_ms = run('import', exported, '--cluster', addressIn(fresh));
  run('cluster', 'down', '--yes', '--home', fresh);
  rmSync(exported);
  report.init_ms = run('migrate', 'init', '--workdir', workdir);
  const home = join(base, 'home');
  run('migrate', 'run', '--workdir', workdir, '--home', home, '--replicas', '1', '--detach');
  report.quiet = await putsDuring(home, () => new Promise((done) => setTimeout(done, 5000)));
  run('cluster', 'stop', '--home', home);
  rmSync(home, { recursive: true });
  const startMs = performance.now();
  const three = ['migrate', 'run', '--workdir', workdir, '--home', home, '--detach', '--json'];
  report.busy = await putsDuring(home, () => inBackground(three));
  report.run_ms = Math.round(performance.now() - startMs);
  run('cluster', 'down', '--yes', '--home', home);
}

async function fill(mib) {
  // The filler would compress to almost nothing, and the size of the workdir is what is measured.
  const db = await open(workdir, { compression: 'none', durability: 'os' });
  const value = Buffer.alloc(8000);
  let bytes = 0;
  for (let i = 0; bytes < mib * 2 ** 20; i++) {
    value.writeUInt32LE(Math.imul(i, 2654435761) >>> 0, (i * 4) % 996);
    const length = i % 40 === 0 ? 8000 : 1000;
    const columnFamily = i % 10 === 1 ? 'write' : i % 10 === 2 ? 'lock' : 'default';
    const expiry = i % 20 === 3 ? { ttlMs: 9 * 86_400_000 } : {};
    const version = i % 500 === 4 ? { version: 2 ** 40 + i } : {};
    const key = `row-${String(i).padStart(9, '0')}`;
    const own = { columnFamily, ...expiry, ...version };
    const written = db.put(key, value.subarray(0, length), own);
    if (i % 500 === 0) await written;
    if (i % 100_000 === 99_999) await db.deleteRange(`row-${i - 999}`, `row-${i - 900}`);
    bytes += length;
  }
  await db.close();
}

async function opening() {
  const startMs = performance.now();
  const db = await open(workdir);
  await db.close();
  return Math.round(performance.now() - startMs);
}

/** Runs a command, and returns its duration in milliseconds. */
function run(...args) {
  const startMs = performance.now();
  const { status, stderr } = spawnSync(process.execPath, [program, ...args, '--quiet'], {
    encoding: 'utf8',
  });
  if (status !== 0) throw new Error(`${args.join(' ')}: ${stderr}`);
  return Math.round(performance.now() - startMs);
}

function inBackground(args) {
  const child = spawn(process.execPath, [program, ...args], { stdio: 'ignore' });
  return new Promise((resolve, reject) => {
    child.on('close', (status) => (status === 0 ? resolve() : reject(new Error(`${status}`))));
  });
}

function addressIn(home) {
  const args = [program, 'cluster', 'ps', '--home', home, '--json'];
  const { stdout } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  return JSON.parse(stdout).data?.nodes[0]?.address;
}

/** Issues puts one at a time on the first node, from its first response until `work` is done. */
async function putsDuring(home, work) {
  let isDone = false;
  const done = work().finally(() => {
    isDone = true;
  });
  let client;
  while (client === undefined && !isDone) {
    const address = addressIn(home);
    client = address && (await connect(address, { timeoutMs: 30_000 }).catch(() => undefined));
  }
  const times = [];
  while (!isDone) {
    const startMs = performance.now();
    await client.put(`new-${times.length % 1000}`, 'x'.repeat(1000));
    times.push(performance.now() - startMs);
  }
  await done;
  await client.close();
  times.sort((a, b) => a - b);
  const at = (share) => Math.round(10 * times[Math.floor(share * (times.length - 1))]) / 10;
  return { puts: times.length, p50_ms: at(0.5), p99_ms: at(0.99), max_ms: at(1) };
}

function bytesOf(directory) {
  return readdirSync(directory, { recursive: true })
    .map((name) => statSync(join(directory, name)))
    .reduce((sum, stat) => sum + (stat.isFile() ? stat.size : 0), 0);
}
