/**
 * Runs Redis' own test suite against `nokv redis`, in its external mode, on a fresh workdir, and says whether
 * everything passes that must. The units acl and acl-v2 need a workdir and leave users behind, so name them last. The
 * unit tracking needs a workdir too, because a cluster may send extra invalidations.
 *
 *   npm run test:redis-suite -- --suite DIR [--cluster [--regions N] [--kill-every SECONDS]]
 *       [--unit NAME ...] [--without NAME ...]
 *                               [--appendfsync always|everysec|no] [--all | --quick] [--keep] [--verbose]
 *
 *   --suite        the sources of Redis 7.4.1 or 7.0.15 (also REDIS_SUITE); without them, the driver says how to get
 *                  them
 *   --cluster      serves a cluster of three nodes, instead of a workdir
 *   --regions      the number of regions in the cluster, default 1
 *   --kill-every   kills the node that leads most regions with -9 and restarts it, repeatedly; add --without
 *                  unit/expire, whose tests want answers within milliseconds
 *   --unit         runs only this unit; it may be one that is not listed
 *   --without      omits a unit, even a listed one
 *   --all          skips nothing
 *   --quick        also skips the stress tests, which send thousands of commands one by one, and sorts fewer elements
 *   --keep         keeps the workdir; not with --cluster
 *   --verbose      prints the outcome of every test
 *
 * In test/redis, redis-suite-counts.tsv lists the units and how many tests of each must pass, redis-suite-names.tsv
 * names tests of 7.0 that must be among them, and redis-suite-skips.txt says what is left out and why. Exit status 1
 * when a test fails, or one that must pass was not run.
 */

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { devNull, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import { ROOT } from '../lib/nokv.mjs';
import { startNokv, stopServer, withBackend } from '../lib/redis-servers.mjs';
import { flagsOf } from '../lib/usage.mjs';
import { copySuite, versionOf, VERSIONS } from './redis-suite/suite-copy.mjs';

const NAMES = join(ROOT, 'test', 'redis', 'redis-suite-names.tsv');
const SKIPS = join(ROOT, 'test', 'redis', 'redis-suite-skips.txt');
const COUNTS = join(ROOT, 'test', 'redis', 'redis-suite-counts.tsv');

/** Names of the tests that --quick skips. Tcl reads this expression, too. */
const STRESS = new RegExp(
  [
    '[Ff]uzz|FUZZ|[Ss]tress(?! command)|#4906|ziplist implementation|order consistency',
    'Very big payload random access|SET 10000 numeric keys|DBSIZE should be 10000|SETNX against expired volatile key',
    'Check consistency of different data types|Same dataset digest|EVAL does not leak in the Lua stack',
  ].join('|'),
);

const HOW_TO_GET = `The suite is in the sources of Redis, and needs tclsh (Debian: apt-get install tcl). Either of:
  git clone --depth 1 --branch 7.4.1 https://github.com/redis/redis
  apt-get source redis              Debian 12 with deb-src: 7.0.15 with the tests of its security fixes, as the list wants them
Then: npm run test:redis-suite -- --suite DIR`;

const values = flagsOf(import.meta.url, {
  suite: { type: 'string', default: process.env['REDIS_SUITE'] ?? '' },
  cluster: { type: 'boolean', default: false },
  regions: { type: 'string', default: '1' },
  'kill-every': { type: 'string', default: '0' },
  unit: { type: 'string', multiple: true },
  without: { type: 'string', multiple: true, default: [] },
  appendfsync: { type: 'string', default: 'always' },
  all: { type: 'boolean', default: false },
  verbose: { type: 'boolean', default: false },
  quick: { type: 'boolean', default: false },
  keep: { type: 'boolean', default: false },
});

const version = values.suite === '' ? undefined : versionOf(values.suite);

/** Returns the lines that are neither empty nor comments. */
const linesOf = (file) =>
  readFileSync(file, 'utf8')
    .split('\n')
    .filter((line) => line !== '' && !line.startsWith('#'));

/** The lines of the skip list below the heading `[name]`. The lines before the first heading have the name `all`. */
function skipsOf(name) {
  let section = 'all';
  return linesOf(SKIPS).filter((line) => {
    const [, heading] = /^\[(\S+)\]$/.exec(line) ?? [];
    section = heading ?? section;
    return heading === undefined && section === name;
  });
}

/**
 * The tests that count in redis-suite-counts.tsv, but that this run skips. A line that starts with a slash is a regular
 * expression.
 */
const SPARED = [...(values.quick ? [`/${STRESS.source}`] : []), ...(values.cluster ? skipsOf('cluster') : [])];
const isSpared = (name) =>
  SPARED.some((line) => (line.startsWith('/') ? new RegExp(line.slice(1)).test(name) : line === name));

/** Runs one unit, and returns the names of its tests by outcome. */
async function runUnit(suite, port, skipFile, unit) {
  const flags = ['--durable', '--ignore-encoding', '--ignore-digest', '--no-latency'];
  const args = ['--host', '127.0.0.1', '--port', port, '--single', unit, ...flags];
  // The suite listens just below this port. With its default, two runs on one machine collide.
  args.push('--baseport', String(22_000 + (Number(port) % 8000)));
  if (!values.all) args.push('--skipfile', skipFile);
  const tests = spawn('./runtest', args, { cwd: suite, stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = once(tests, 'exit');
  const outcomes = { ok: [], err: [], skip: [], ignore: [] };
  let isInError = false;
  for await (const coloured of createInterface({ input: tests.stdout })) {
    const line = coloured.replace(/\x1b\[[\d;]*m/g, '');
    const [, outcome, text] = /^\[(ok|err|skip|ignore|exception)\]: (.*)$/.exec(line) ?? [];
    if (outcome !== undefined) {
      isInError = outcome === 'err' || outcome === 'exception';
      const name = text.replace(/ \(\d+ ms\)$/, '');
      outcomes[outcome === 'exception' ? 'err' : outcome].push(name);
    } else if (/^(Testing|\[)/.test(line)) {
      isInError = false;
    }
    if (isInError || (values.verbose && outcome !== undefined)) console.log(line);
  }
  const [status] = await ended;
  if (status !== 0 && outcomes.err.length === 0) outcomes.err.push(`runtest ended with status ${status}`);
  return outcomes;
}

const rowsOf = (file) => linesOf(file).map((line) => line.split('\t'));

/** Returns the elements of `wanted` that are not in `had`, each as often as it is missing. */
function missingOf(wanted, had) {
  const counts = new Map();
  for (const name of had) counts.set(name, (counts.get(name) ?? 0) + 1);
  return wanted.filter((name) => {
    const count = counts.get(name) ?? 0;
    counts.set(name, count - 1);
    return count <= 0;
  });
}

/** Returns the problems in the outcomes of a unit, of which `expected` tests must pass. */
function faultsOf(unit, { ok, err, skip }, expected = 1) {
  const spared = skip.filter(isSpared);
  const due = expected - spared.length;
  const names = (version === '7.0' ? rowsOf(NAMES) : []).flatMap(([owner, name]) => (owner === unit ? [name] : []));
  const faults = [
    ...err.map((name) => `failed: ${name}`),
    ...missingOf(names, [...ok, ...spared]).map((name) => `missing: ${name}`),
  ];
  if (ok.length < due) faults.push(`${ok.length} passed, expected ${due}`);
  return faults.map((fault) => `${unit}: ${fault}`);
}

function printRow(name, cells) {
  console.log(name.padEnd(28) + cells.map((cell) => String(cell).padStart(9)).join(''));
}

/** Prints a row as each unit ends, and returns the faults. */
async function runUnits(suite, port, skipFile) {
  const counts = rowsOf(COUNTS).map(([unit, ...all]) => [unit, all[VERSIONS.indexOf(version)]]);
  const expected = new Map(counts.flatMap(([unit, count]) => (count === '-' ? [] : [[unit, Number(count)]])));
  const faults = [];
  let totals = [0, 0, 0, 0, 0];
  printRow('unit', ['passed', 'failed', 'skipped', 'ignored', 'seconds']);
  for (const unit of values.unit ?? expected.keys()) {
    if (values.without.includes(unit)) continue;
    const start = performance.now();
    const outcomes = await runUnit(suite, port, skipFile, unit);
    const seconds = Math.round((performance.now() - start) / 1000);
    const { ok, err, skip, ignore } = outcomes;
    const cells = [ok.length, err.length, skip.length, ignore.length, seconds];
    printRow(unit, cells);
    totals = totals.map((total, index) => total + cells[index]);
    faults.push(...faultsOf(unit, outcomes, expected.get(unit)));
  }
  printRow('total', totals);
  return faults;
}

/** Kills and restarts the store that leads most regions at this interval, until `work` has ended. */
async function killLeaders(cluster, seconds, work) {
  const ended = Promise.allSettled([work]);
  let kills = 0;
  for (; await Promise.race([ended.then(() => false), pause(1000 * seconds, true)]); kills++) {
    const leader = await cluster.busiest(cluster.stores);
    await cluster.end(leader, 'SIGKILL');
    cluster.run(leader);
    await cluster.untilReady();
  }
  console.log(`${kills} kills`);
}

async function main() {
  const suite = resolve(values.suite);
  if (!VERSIONS.includes(version)) {
    console.error(HOW_TO_GET);
    return 2;
  }
  const build = [join(ROOT, 'scripts', 'build.mjs'), '--if-stale'];
  if (spawnSync(process.execPath, build, { cwd: ROOT, stdio: 'inherit' }).status !== 0) return 2;
  const workdir = mkdtempSync(join(tmpdir(), 'nokv-redis-suite-'));
  const copy = `${workdir}.suite`;
  copySuite(suite, version, values.quick, copy);
  const skipFile = `${workdir}.skips`;
  const skips = [...skipsOf('all'), ...skipsOf(version), ...SPARED];
  writeFileSync(skipFile, `${skips.join('\n')}\n`);
  const killSeconds = Number(values['kill-every']);
  let faults;
  let status;
  const use = async (place, cluster) => {
    // The ACL units provoke many denials, whose lines would bury the results.
    const flags = ['--appendfsync', values.appendfsync, '--audit-log', devNull];
    const { server, port } = await startNokv(...place, ...flags);
    try {
      const units = runUnits(copy, port, skipFile);
      if (cluster !== undefined && killSeconds > 0) await killLeaders(cluster, killSeconds, units);
      faults = await units;
    } finally {
      status = await stopServer(server);
    }
  };
  try {
    await withBackend(workdir, values.cluster ? values.regions : undefined, use);
  } finally {
    rmSync(copy, { recursive: true, force: true });
    rmSync(skipFile, { force: true });
    if (!values.keep) rmSync(workdir, { recursive: true, force: true });
  }
  for (const fault of faults) console.log(fault);
  if (status !== 0) console.log(`nokv redis ended with status ${status}`);
  if (values.keep) console.log(`workdir: ${workdir}`);
  return faults.length > 0 || status !== 0 ? 1 : 0;
}

process.exitCode = await main();
