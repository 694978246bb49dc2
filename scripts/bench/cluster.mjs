/**
 * Measures puts, gets and transactions of 1 KiB values on three local nodes, which sync every write on a majority. Runs
 * alternate with three members of etcd, which its own Go client loads in the same way:
 *
 *   npm run bench:cluster -- --clients 1,32,256 --seconds 10 --rounds 3
 *
 *   put, get         a row
 *   transfer-0       a transaction that reads two rows of one region and writes them
 *   transfer-100     the same with rows of two regions. etcd has no regions: it repeats the same transaction
 *
 * These work on one hot key, and run only if --operations names them. etcd has no atomic add: it compares and swaps
 * until that succeeds.
 *
 *   counter          `add` on one counter. A run fails unless the counter is exact afterwards
 *   counter-txn      the same with a transaction that reads the counter and writes it
 *   burst            1,000 such transactions at once, over --clients connections. One that is not done after 60 s
 *                    counts as refused
 *   burst-2          the same with two counters in two regions. It needs --without-etcd, like the next one
 *   queue            --clients consumers take 5,000 jobs, each with a transaction that scans the first row and deletes
 *                    it
 *
 * These need --without-etcd too. --clients callers share one connection, and --latency-ms N delays its responses. With
 * --baseline DIR, the built client of another checkout takes turns with this one.
 *
 *   pipeline-put, pipeline-add   all callers write one key
 *   pipeline-keys                each caller puts a key of its own
 *
 * Needs `go`, and `etcd` on the PATH or where --etcd says. It is available as etcd-server in Debian, as etcd in
 * conda-forge, and from https://github.com/etcd-io/etcd/releases; --without-etcd measures nokv alone.
 * The CPU time per operation is given for all servers, the control plane included, and for their busiest thread, which
 * limits a cluster whose nodes have machines of their own.
 *
 *   --operations LIST   a list of the operations above; default: the first four
 *   --regions N         default: 3. With 1, there is no control plane and no transfer-100
 *   --spread            all nodes lead equally many regions; otherwise one leads all, as one member of etcd does
 *   --connections LIST  the numbers of connections that all clients share, for both stores. 1 is a program that
 *                       connects once, and the default, 0, gives each client its own
 *   --warm-up-seconds N how long 64 clients load the servers before each of the first four operations is measured. A
 *                       lone client would otherwise measure code that V8 has not optimized yet; default: 10
 *   --warm-seconds N    how long the clients of the first four operations run before each measurement; default: 3
 *   --json              prints one line per measurement
 *
 * With --overload FACTOR, it measures the capacity for puts and then offers that many times as much, without etcd. If
 * `taskset` is installed, the load generator gets one core to itself:
 *
 *   npm run bench:cluster -- --overload 10 --value-bytes 65536 --seconds 20
 *
 *   --overload-keys 500  the number of keys that the puts share, or "distinct" for a new key in each put
 *   --overload-control   a second cluster shares the cores of the first, and shows the capacity during the overload
 */

import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { register } from 'tsx/esm/api';
import { meterOf } from '../lib/cpu.mjs';
import { nokv } from '../lib/nokv.mjs';
import { orUsage } from '../lib/usage.mjs';

const OPERATIONS = ['put', 'get', 'transfer-0', 'transfer-100'];
const HOT_OPERATIONS = ['counter', 'counter-txn', 'burst', 'burst-2', 'queue'];
const PIPELINES = ['pipeline-put', 'pipeline-add', 'pipeline-keys'];
const WARM_UP_CLIENTS = 64;

const flags = orUsage(import.meta.url, () => {
  const { values } = parseArgs({
    options: {
      clients: { type: 'string', default: '1,32,256' },
      operations: { type: 'string', default: OPERATIONS.join(',') },
      regions: { type: 'string', default: '3' },
      spread: { type: 'boolean', default: false },
      connections: { type: 'string', default: '0' },
      seconds: { type: 'string', default: '10' },
      'warm-up-seconds': { type: 'string', default: '10' },
      'warm-seconds': { type: 'string', default: '3' },
      rounds: { type: 'string', default: '3' },
      etcd: { type: 'string', default: 'etcd' },
      'without-etcd': { type: 'boolean', default: false },
      'latency-ms': { type: 'string', default: '0' },
      baseline: { type: 'string' },
      overload: { type: 'string' },
      'overload-keys': { type: 'string', default: '500' },
      'overload-control': { type: 'boolean', default: false },
      'value-bytes': { type: 'string', default: '65536' },
      json: { type: 'boolean', default: false },
    },
  });
  const unknown = values.operations
    .split(',')
    .find((one) => ![...OPERATIONS, ...HOT_OPERATIONS, ...PIPELINES].includes(one));
  if (unknown !== undefined) throw new RangeError(`there is no operation "${unknown}"`);
  if (/burst-2|queue|pipeline/.test(values.operations) && !values['without-etcd']) {
    throw new RangeError('burst-2, queue and the pipelines need --without-etcd');
  }
  const isPipelined = values.operations.split(',').every((one) => PIPELINES.includes(one));
  if (!isPipelined && (values.baseline !== undefined || values['latency-ms'] !== '0')) {
    throw new RangeError('--baseline and --latency-ms apply only to the pipelines');
  }
  if (!/^\d+(,\d+)*$/.test(values.connections)) throw new RangeError('--connections must be a list of whole numbers');
  if (!/^\d+$/.test(values['warm-up-seconds'])) throw new RangeError('--warm-up-seconds must be a whole number');
  if (!/^([1-9]\d*|distinct)$/.test(values['overload-keys'])) {
    throw new RangeError('--overload-keys must be a positive number or "distinct"');
  }
  return values.overload === undefined ? values : { ...values, operations: 'put', 'without-etcd': true };
});
const operations = flags.operations.split(',').filter((one) => one !== 'transfer-100' || flags.regions !== '1');
mustBeThere();
register();
const { Cluster } = await import('../lib/cluster.ts');
const { freePorts } = await import('../../test/support/port-blocks.ts');
const HERE = fileURLToPath(new URL('.', import.meta.url));
const IDS = [1, 2, 3];
const base = mkdtempSync(join(tmpdir(), 'nokv-bench-'));
const regions = Number(flags.regions);
const seconds = Number(flags.seconds);
const pause = (ms) => new Promise((done) => setTimeout(done, ms));
const children = [];
const clusters = [];

function start(program, args) {
  const child = spawn(program, args.map(String), { stdio: 'ignore', cwd: base });
  children.push(child);
  return child.pid;
}

/** Runs a program and returns its output. @throws Error with the end of its stderr */
function run(program, args) {
  const { status, stdout, stderr } = spawnSync(program, args, { cwd: base, encoding: 'utf8' });
  if (status === 0) return stdout;
  throw new Error(`${program} ${args.join(' ')} failed:\n${stderr.slice(-500)}`);
}

/** Starts a cluster whose regions are split at k1, k2 and so on. */
async function startNokv(directory = 'nokv') {
  const cluster = await Cluster.start(join(base, directory), {
    splitKeys: Array.from({ length: regions - 1 }, (_, i) => `k${i + 1}`),
    pdMembers: regions > 1 ? 1 : 0,
    pdFlags: ['--no-balance'],
  });
  clusters.push(cluster);
  if (cluster.problem !== undefined) throw new Error(cluster.problem);
  const pids = cluster.nodes.map((node) => node.process.pid);
  const addresses = cluster.addresses.join(',');
  const load = (operation, { clients, connections }, seconds, ...checkout) => {
    const other = HOT_OPERATIONS.includes(operation) ? 'nokv-hot-key' : 'nokv-load';
    const script = PIPELINES.includes(operation) ? 'nokv-pipeline' : other;
    const args = [addresses, operation, clients, seconds, connections, regions].map(String);
    if (script === 'nokv-pipeline') args.push(flags['latency-ms'], ...checkout);
    return run(process.execPath, [join(HERE, `cluster/${script}.mjs`), ...args]);
  };
  await untilReady(load);
  for (let region = 1; region <= regions; region++) {
    const to = flags.spread ? IDS[(region - 1) % IDS.length] : 1;
    await nokv('regions', 'transfer-leader', '--cluster', addresses, '--region', region, '--store', to);
  }
  return { name: 'nokv', pids, addresses: cluster.addresses, load };
}

async function startEtcd() {
  const program = join(base, 'etcdload');
  execFileSync('go', ['build', '-o', program, '.'], { cwd: join(HERE, 'cluster/etcd-load') });
  const [ports, peerPorts] = [await freePorts(IDS.length), await freePorts(IDS.length)];
  const url = (port) => `http://127.0.0.1:${port}`;
  const members = IDS.map((id, i) => `m${id}=${url(peerPorts[i])}`).join(',');
  const pids = IDS.map((id, i) => {
    const [client, peer] = [url(ports[i]), url(peerPorts[i])];
    const args = ['--name', `m${id}`, '--data-dir', `etcd${id}`, '--log-level', 'error'];
    args.push('--listen-client-urls', client, '--advertise-client-urls', client);
    args.push('--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer);
    return start(flags.etcd, [...args, '--initial-cluster', members]);
  });
  const endpoints = ports.map((port) => `127.0.0.1:${port}`).join(',');
  const load = (operation, { clients, connections }, seconds) => {
    const own = operation.startsWith('transfer') ? 'transfer' : operation;
    return run(program, [endpoints, own, clients, seconds, connections].map(String));
  };
  await untilReady(load);
  return { name: 'etcd', pids, load };
}

/** Returns each distinct way in which --connections connects this many clients. */
function callersOf(clients) {
  const counts = flags.connections.split(',').map((one) => Math.min(clients, Number(one) || clients));
  return [...new Set(counts)].map((connections) => ({ clients, connections }));
}

/** Waits until a short run of each operation succeeds. */
async function untilReady(load) {
  for (let attempt = 1; ; attempt++) {
    try {
      for (const operation of operations) {
        load(/^(burst|queue)/.test(operation) ? 'counter-txn' : operation, callersOf(4)[0], 1);
      }
      return;
    } catch (error) {
      if (attempt === 20) throw error;
      await pause(500);
    }
  }
}

/** Puts each server under heavy load, so that the measurements do not depend on their order. */
function warmUp(servers, operation) {
  const warmUpSeconds = Number(flags['warm-up-seconds']);
  if (warmUpSeconds === 0 || !OPERATIONS.includes(operation)) return;
  process.env.WARM_SECONDS = '0';
  const callers = { clients: WARM_UP_CLIENTS, connections: WARM_UP_CLIENTS };
  for (const { load } of servers) load(operation, callers, warmUpSeconds);
}

/** Measures an operation on each server, and reports the median round. */
function measure(servers, operation, callers) {
  process.env.WARM_SECONDS = flags['warm-seconds'];
  const found = new Map(servers.map(({ name }) => [name, []]));
  for (let round = 0; round < Number(flags.rounds); round++) {
    for (const { name, pids, load } of servers) {
      const used = meterOf(pids);
      const result = JSON.parse(load(operation, callers, seconds));
      const { total, busiest } = used();
      const each = (cpu) => Math.round((1e6 * cpu) / (result.done ?? result.per_second * seconds));
      found.get(name).push({ ...result, cpu_us: each(total), thread_us: each(busiest) });
    }
  }
  const row = { operation, ...callers };
  for (const [name, results] of found) {
    results.sort((a, b) => a.per_second - b.per_second);
    row[name] = results[Math.floor(results.length / 2)];
  }
  if (row.etcd !== undefined) row.ratio = +(row.nokv.per_second / row.etcd.per_second).toFixed(2);
  return row;
}

/** Returns the version of a required program, or undefined if it is not installed. */
function versionOf(program, ...args) {
  try {
    return execFileSync(program, args, { encoding: 'utf8' }).split('\n')[0];
  } catch {
    return undefined;
  }
}

const COLUMNS = [
  'operation',
  'clients',
  'connections',
  'store',
  'a second',
  'p50 ms',
  'p99 ms',
  'cpu us',
  'thread us',
  'conflicts',
  'refused',
];

function print(cells) {
  const line = cells.map((cell, i) => {
    const text = String(cell ?? '');
    const width = Math.max(COLUMNS[i].length, i === 0 ? 12 : 0);
    return i === 0 || i === 3 ? text.padEnd(width) : text.padStart(width);
  });
  console.log(line.join('  ').trimEnd());
}

function show(row) {
  if (flags.json) {
    console.log(JSON.stringify(row));
    return;
  }
  for (const name of ['nokv', 'etcd', 'base']) {
    if (row[name] === undefined) continue;
    const { per_second, p50_ms, p99_ms, cpu_us, thread_us, conflicts, refused } = row[name];
    print([
      row.operation,
      row.clients,
      row.connections,
      name,
      per_second,
      p50_ms,
      p99_ms,
      cpu_us,
      thread_us,
      conflicts,
      refused,
    ]);
  }
}

function mustBeThere() {
  const problems = [];
  if (!flags['without-etcd']) {
    if (versionOf(flags.etcd, '--version') === undefined) problems.push(flags.etcd);
    if (versionOf('go', 'version') === undefined) problems.push('go');
  }
  if (problems.length === 0) return;
  console.error(`Cannot run: there is no ${problems.join(' and no ')}. See --help, or give --without-etcd`);
  process.exit(2);
}

async function showOverload(server) {
  const { measureOverload } = await import('./cluster/overload.mjs');
  const load = {
    factor: Number(flags.overload),
    keys: flags['overload-keys'] === 'distinct' ? Infinity : Number(flags['overload-keys']),
    valueBytes: Number(flags['value-bytes']),
    seconds,
  };
  const control = flags['overload-control'] ? await startNokv('control') : undefined;
  const row = await measureOverload(server, load, control);
  if (flags.json) console.log(JSON.stringify(row));
  else for (const [name, value] of Object.entries(row)) console.log(`${name.padEnd(20)}${String(value).padStart(10)}`);
}

async function compare(servers) {
  if (!flags['without-etcd']) servers.push(await startEtcd());
  if (flags.baseline !== undefined) {
    const [{ pids, load }] = servers;
    servers.push({ name: 'base', pids, load: (...args) => load(...args, resolve(flags.baseline)) });
  }
  if (!flags.json) {
    console.log('Durability disk: every write is synced on a majority.');
    if (!flags['without-etcd']) console.log(`${versionOf(flags.etcd, '--version')}\n`);
    if (regions > 1) {
      console.log(`${flags.spread ? 'All nodes lead' : 'One node leads'} the ${regions} regions of nokv.\n`);
    }
    print(COLUMNS);
  }
  for (const operation of operations) {
    warmUp(servers, operation);
    for (const callers of flags.clients.split(',').map(Number).flatMap(callersOf)) {
      show(measure(servers, operation, callers));
    }
  }
}

try {
  const server = await startNokv();
  await (flags.overload === undefined ? compare([server]) : showOverload(server));
} finally {
  for (const cluster of clusters) cluster.kill();
  for (const child of children) child.kill('SIGKILL');
  await pause(300);
  rmSync(base, { recursive: true, force: true });
}
