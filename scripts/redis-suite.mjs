/**
 * Runs Redis' own test suite against `nokv redis`, in its external mode, on a fresh workdir, and says whether
 * everything passes that must. docs/redis-storage.md, "Tests".
 *
 *   npm run test:redis-suite -- --suite DIR [--cluster [--regions N] [--kill-every SECONDS]] [--unit NAME ...] [--without NAME ...]
 *                               [--appendfsync always|everysec|no] [--all] [--keep]
 *
 *   --suite        the sources of Redis 7.0.15 (also REDIS_SUITE); below is said how to get them
 *   --cluster      serves a cluster of three nodes, in the place of a workdir
 *   --regions      of the cluster, default 1
 *   --kill-every   kills the node that leads most regions with -9, again and again, and starts it; with --without unit/expire, whose tests
 *                  want answers within milliseconds
 *   --unit         other units than those that must pass; no list is compared then
 *   --without      leaves a unit out, also of the list
 *   --all          skips nothing
 *   --keep         keeps the workdir
 *
 * test/gateway/redis-suite-names.tsv lists what must pass, redis-suite-skips.txt what is left out and why. Exit status 1
 * when a test fails, or one that must pass was not run.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { Playground } from './cluster/playground.mjs';
import { placeOf, startNokv, stopServer } from './redis/servers.mjs';
import { copySuite } from './redis-suite/copy.mjs';
import { flagsOf } from './usage.mjs';

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const NAMES = join(root, 'test', 'gateway', 'redis-suite-names.tsv');
const SKIPS = join(root, 'test', 'gateway', 'redis-suite-skips.txt');

const UNITS = [
  'unit/scripting',
  ...['unit/type/string', 'unit/type/incr', 'unit/expire', 'unit/keyspace', 'unit/scan'],
  ...['unit/type/hash', 'unit/type/set', 'unit/type/zset'],
  ...['unit/sort', 'unit/dump'],
  ...['unit/pubsub'],
  ...['unit/protocol', 'unit/quit', 'unit/other', 'unit/bitops', 'unit/bitfield', 'unit/multi'],
  ...['unit/type/list', 'unit/type/list-2', 'unit/type/list-3'],
  ...['unit/type/stream', 'unit/type/stream-cgroups'],
];

const HOW_TO_GET = `The suite is in the sources of Redis 7.0.15, and needs tclsh (Debian: apt-get install tcl). Either of:
  apt-get source redis              Debian 12 with deb-src: with the tests of its security fixes, as the list wants them
  https://download.redis.io/releases/redis-7.0.15.tar.gz
Then: npm run test:redis-suite -- --suite DIR`;

const values = flagsOf(import.meta.url, {
  suite: { type: 'string', default: process.env['REDIS_SUITE'] ?? '' },
  cluster: { type: 'boolean', default: false },
  regions: { type: 'string', default: '1' },
  'kill-every': { type: 'string', default: '0' },
  unit: { type: 'string', multiple: true },
  without: { type: 'string', multiple: true, default: [] },
  appendfsync: { type: 'string', default: 'everysec' },
  all: { type: 'boolean', default: false },
  keep: { type: 'boolean', default: false },
});

/** Lines that are neither empty nor comments. */
const linesOf = (file) =>
  readFileSync(file, 'utf8')
    .split('\n')
    .filter((line) => line !== '' && !line.startsWith('#'));

/** Runs the suite; what became of every test, by `unit<TAB>name`. */
async function runSuite(suite, port, skipFile, units) {
  const flags = ['--singledb', '--durable', '--ignore-encoding', '--ignore-digest', '--no-latency'];
  const args = ['--host', '127.0.0.1', '--port', port, ...flags];
  // The suite listens just below this port. With its default, two runs on one machine collide.
  args.push('--baseport', String(22_000 + (Number(port) % 8000)));
  if (!values.all) args.push('--skipfile', skipFile);
  for (const unit of units) args.push('--single', unit);
  const tests = spawn('./runtest', args, { cwd: suite, stdio: ['ignore', 'pipe', 'inherit'] });
  const outcomes = { ok: [], err: [], skip: [], ignore: [] };
  let unit = '';
  let isInError = false;
  for await (const coloured of createInterface({ input: tests.stdout })) {
    const line = coloured.replace(/\x1b\[[\d;]*m/g, '');
    unit = /^Testing (\S+)/.exec(line)?.[1] ?? unit;
    const [, outcome, text] = /^\[(ok|err|skip|ignore|exception)\]: (.*)$/.exec(line) ?? [];
    if (outcome !== undefined) {
      isInError = outcome === 'err' || outcome === 'exception';
      const name = text.replace(/ \(\d+ ms\)$/, '');
      outcomes[outcome === 'exception' ? 'err' : outcome].push(`${unit}\t${name}`);
    } else if (/^(Testing|\[)/.test(line)) isInError = false;
    if (isInError) console.log(line);
  }
  if (tests.exitCode === null) await once(tests, 'exit');
  if (unit === '') throw new Error('The suite has ended before its first unit');
  return outcomes;
}

/** `name`: of a unit, or a line of the list. */
const isWanted = (name) => !values.without.includes(name.split('\t')[0]);

/** Those of `wanted` that are not in `had`, each as often as it is missing. */
function missingOf(wanted, had) {
  const counts = new Map();
  for (const name of had) counts.set(name, (counts.get(name) ?? 0) + 1);
  return wanted.filter((name) => {
    const count = counts.get(name) ?? 0;
    counts.set(name, count - 1);
    return count <= 0;
  });
}

async function main() {
  const suite = resolve(values.suite);
  if (values.suite === '' || !existsSync(join(suite, 'runtest'))) {
    console.error(HOW_TO_GET);
    return 2;
  }
  if (spawnSync('npm', ['run', '-s', 'build'], { cwd: root, stdio: 'inherit' }).status !== 0)
    return 2;
  const workdir = mkdtempSync(join(tmpdir(), 'nokv-redis-suite-'));
  const copy = `${workdir}.suite`;
  copySuite(suite, copy);
  const skipFile = `${workdir}.skips`;
  writeFileSync(skipFile, `${linesOf(SKIPS).join('\n')}\n`);
  const cluster = values.cluster ? new Playground(workdir) : undefined;
  const place = await placeOf(workdir, cluster, values.regions);
  const { server, port } = await startNokv(...place, '--appendfsync', values.appendfsync);
  const killSeconds = Number(values['kill-every']);
  if (killSeconds > 0) cluster?.startKilling(killSeconds);
  let outcomes;
  let status;
  try {
    outcomes = await runSuite(copy, port, skipFile, (values.unit ?? UNITS).filter(isWanted));
  } finally {
    status = await stopServer(server);
    await cluster?.end();
    rmSync(copy, { recursive: true, force: true });
    rmSync(skipFile, { force: true });
    if (!values.keep) rmSync(workdir, { recursive: true, force: true });
  }
  const { ok, err, skip, ignore } = outcomes;
  const must = values.unit === undefined ? linesOf(NAMES).filter(isWanted) : [];
  const missing = missingOf(must, ok);
  console.log(
    `${ok.length} passed, ${err.length} failed, ${skip.length} skipped, ${ignore.length} not for external servers`,
  );
  if (must.length > 0)
    console.log(`${must.length - missing.length} of the ${must.length} that must pass have passed`);
  for (const name of missing) console.log(`missing: ${name.replace('\t', ': ')}`);
  if (killSeconds > 0) console.log(`${cluster?.kills} kills`);
  if (status !== 0) console.log(`nokv redis ended with status ${status}`);
  if (values.keep) console.log(`workdir: ${workdir}`);
  return err.length > 0 || missing.length > 0 || status !== 0 ? 1 : 0;
}

process.exitCode = await main();
