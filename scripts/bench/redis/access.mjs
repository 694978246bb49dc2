/**
 * The `--access` form of scripts/bench/redis.mjs: the cost of access checks, for Redis and for the RPC protocol, in
 * paired rounds.
 */

import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { nokv, PROGRAM } from '../../lib/nokv.mjs';
import { freePort, startNokv, untilReady } from '../../lib/redis-servers.mjs';
import { mapValues, outputOf, printTable } from '../../lib/rounds.mjs';
import { cpuSecondsWhenIdle, summaryOf } from './workdir.mjs';

const [USER, PASSWORD, SECRET] = ['bench', 'the password of the benchmark', 'the secret of the benchmark'];
/** The keys of all loads begin with the last of these prefixes. */
const PREFIXES = ['a:', 'b:', 'c:', 'k'];
const RPC_LOAD = fileURLToPath(new URL('../cluster/nokv-load.mjs', import.meta.url));
const KEY = 'k:__rand_int__';
const VALUE = 'v'.repeat(100);
const FIRST_REQUESTS = 2000;
/** Syncs would hide the cost of the checks. */
const GATEWAY_FLAGS = ['--appendfsync', 'everysec', '--log-level', 'error'];

async function addUser(home, ...target) {
  const file = join(home, 'password');
  writeFileSync(file, PASSWORD);
  await nokv('role', 'add', USER, ...target);
  for (const prefix of PREFIXES) await nokv('role', 'grant', USER, prefix, '--access', 'read-write', ...target);
  await nokv('user', 'add', USER, '--role', USER, '--new-password-file', file, ...target);
}

/** Starts a cluster of one store with a gateway, whose INFO reports the CPU time of the process. */
async function startStore(servers, workdir, ...flags) {
  const [address, port] = [`127.0.0.1:${await freePort()}`, await freePort()];
  const args = [
    'serve',
    '--init',
    '-w',
    workdir,
    '--store',
    '1',
    '--addr',
    address,
    '--redis-addr',
    `127.0.0.1:${port}`,
  ];
  const server = spawn(process.execPath, [PROGRAM, ...args, '--log-level', 'error', ...flags], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  servers[workdir] = { server };
  await untilReady(server, /serves at/);
  return { address, port };
}

/** `load` resolves to its rate and its number of requests. */
async function measure({ port, defaultLogin }, load) {
  const login = defaultLogin && [...defaultLogin, '--no-auth-warning'];
  const before = await cpuSecondsWhenIdle(port, undefined, login);
  const { rate, count } = await load();
  return { rate, cpu: (1e6 * ((await cpuSecondsWhenIdle(port, undefined, login)) - before)) / count };
}

/**
 * Both identities use the same gateway, because the default user takes the same path as a client of a gateway without
 * users.
 */
function redisLoad(gateway, seconds, pipeline, ...command) {
  let count = FIRST_REQUESTS * pipeline;
  return (isChecked, isWarmUp) =>
    measure(gateway, async () => {
      const login = isChecked ? ['--user', USER, '-a', PASSWORD] : (gateway.defaultLogin ?? []);
      const args = [
        '-p',
        gateway.port,
        '-c',
        50,
        '-r',
        10_000,
        '-P',
        pipeline,
        '-n',
        count,
        '--csv',
        ...login,
        ...command,
      ];
      const line = (await outputOf('redis-benchmark', args)).trim().split('\n').at(-1);
      // The name in the first column may contain quotes.
      const result = { rate: Number(line.split('","')[1]), count };
      if (isWarmUp) count = Math.max(50 * pipeline, Math.round(result.rate * seconds));
      return result;
    });
}

function rpcLoad({ open, secured }, seconds, operation) {
  return (isChecked) => {
    const store = isChecked ? secured : open;
    return measure(store, async () => {
      const args = [RPC_LOAD, store.address, operation, 64, seconds, 2, 1, ...(isChecked ? [USER, PASSWORD] : [])];
      const { per_second: rate } = JSON.parse(await outputOf(process.execPath, args));
      return { rate, count: rate * seconds };
    });
  };
}

async function startLoads(home, servers, seconds) {
  const workdir = join(home, 'workdir');
  await nokv('put', 'k', 'v', '--create', '-w', workdir);
  await addUser(home, '-w', workdir);
  const gateway = (servers.gateway = await startNokv('--workdir', workdir, ...GATEWAY_FLAGS));
  const open = await startStore(servers, join(home, 'open'));
  // On a store with a secret, the default user needs a password.
  const store = await startStore(servers, join(home, 'secured'), '--secret', SECRET, '--requirepass', PASSWORD);
  const secured = { ...store, defaultLogin: ['-a', PASSWORD] };
  await addUser(home, '--cluster', secured.address, '--secret', SECRET);
  return {
    set: ['Redis SET, -P 16', redisLoad(gateway, seconds, 16, 'SET', KEY, VALUE)],
    get: ['Redis GET, -P 16', redisLoad(gateway, seconds, 16, 'GET', KEY)],
    hset: ['Redis HSET, -P 16', redisLoad(gateway, seconds, 16, 'HSET', `kh${KEY}`, 'field', VALUE)],
    eval: ['Redis EVAL, cluster', redisLoad(secured, seconds, 1, 'EVAL', "return redis.call('incr', KEYS[1])", 1, KEY)],
    'rpc-put': ['RPC put', rpcLoad({ open, secured }, seconds, 'put')],
    'rpc-get': ['RPC get', rpcLoad({ open, secured }, seconds, 'get')],
  };
}

/**
 * Adds the processes that it starts to `servers`. Round 0 is not counted: it creates the keys, and finds the number of
 * requests.
 */
export async function compareAccess(home, servers, { seconds, rounds, tests }) {
  const loads = await startLoads(home, servers, seconds);
  const unknown = tests?.find((test) => !Object.hasOwn(loads, test));
  if (unknown !== undefined) throw new Error(`There is no test named ${unknown}`);
  const rows = {};
  for (let round = 0; round <= rounds; round++) {
    for (const [name, run] of (tests ?? Object.keys(loads)).map((test) => loads[test])) {
      const results = {};
      for (const side of round % 2 === 0 ? ['open', 'user'] : ['user', 'open']) {
        results[side] = await run(side === 'user', round === 0);
      }
      const { open, user } = results;
      const ratio = user.rate / open.rate;
      console.error(`Round ${round}, ${name}: ratio ${ratio.toFixed(2)}`);
      const rates = { 'unchecked, k/s': open.rate / 1000, 'user, k/s': user.rate / 1000, ratio };
      if (round > 0) {
        (rows[name] ??= []).push({
          ...rates,
          'unchecked CPU, µs': open.cpu,
          'user CPU, µs': user.cpu,
        });
      }
    }
  }
  printTable(
    `Medians of ${rounds} rounds; the workdir has appendfsync everysec, and the store syncs every write`,
    mapValues(rows, summaryOf),
  );
}
