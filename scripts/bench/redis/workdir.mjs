/**
 * The first form of scripts/bench/redis.mjs: redis-benchmark against a gateway on a workdir, in paired rounds with
 * redis-server or Kvrocks.
 *
 * The servers take turns to go first. An extra first round creates the keys and lets V8 compile the gateway's code. A
 * run starts when the previous server is idle, so that its flush or AOF rewrite does not slow down the other one. CPU
 * time comes from INFO, and includes all threads and child processes, and the background work that follows the run.
 * Each GET run follows a SET run, so the first read of a key misses NoKV's row cache, and shorter runs give lower
 * ratios.
 */

import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { mapValues, median, outputOf, printTable } from '../../lib/rounds.mjs';
import { jobRate } from './loads.mjs';

const LOAD = ['-c', 50, '-d', 100, '--csv'];
/** A server is idle when it uses less than IDLE_SHARE of a core for POLL_MS. */
const POLL_MS = 50;
const IDLE_SHARE = 0.2;

/**
 * Returns the CPU time of a server in seconds, with that of the children that have rewritten Redis' append-only file.
 */
function cpuSecondsOf(info) {
  const times = info.matchAll(/^used_cpu_(?:sys|user)(?:_children)?:([\d.]+)/gm);
  return Array.from(times).reduce((sum, [, seconds]) => sum + Number(seconds), 0);
}

/** Reads the CPU time from /proc, in ticks of 10 ms. Kvrocks needs this, because its INFO has only whole seconds. */
function cpuSecondsOfProcess(pid) {
  const fields = readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ')[1].split(' ');
  return (Number(fields[11]) + Number(fields[12])) / 100;
}

/**
 * Waits for the server's background work, so that it cannot slow down the other server's run. Returns the CPU time so
 * far, which is that of the process `pid` if it is given.
 */
export async function cpuSecondsWhenIdle(port, pid, login = []) {
  for (let before = -Infinity; ; await pause(POLL_MS)) {
    const info = await outputOf('redis-cli', ['-p', port, ...login, 'info', 'cpu', 'persistence']);
    const seconds = pid === undefined ? cpuSecondsOf(info) : cpuSecondsOfProcess(pid);
    const isQuiet = seconds - before < (IDLE_SHARE * POLL_MS) / 1000;
    if (isQuiet && !info.includes('aof_rewrite_in_progress:1')) return seconds;
    before = seconds;
  }
}

/**
 * Runs one test. If the test prints several lines, as `lrange_100` does after filling its list, the rate is that of the
 * last line.
 */
async function measure({ port, meteredPid }, test, pipeline, { requests, keys }) {
  const count = requests * Math.ceil(Math.sqrt(pipeline));
  const args = ['-p', port, '-t', test, '-P', pipeline, '-n', count, '-r', keys, ...LOAD];
  const before = await cpuSecondsWhenIdle(port, meteredPid);
  const lines = (await outputOf('redis-benchmark', args)).trim().split('\n').slice(1);
  if (lines.length === 0) throw new Error(`redis-benchmark has no test named ${test}`);
  const seconds = (await cpuSecondsWhenIdle(port, meteredPid)) - before;
  const [, rate] = JSON.parse(`[${lines.at(-1)}]`);
  return { rate: Number(rate), cpu: (1e6 * seconds) / (count * lines.length) };
}

/** Runs BullMQ. The CPU time is that of one job. */
async function measureJobs({ port, meteredPid }, round, options) {
  const before = await cpuSecondsWhenIdle(port, meteredPid);
  const rate = await jobRate({ ports: [Number(port)] }, `queue${round}`, options);
  const seconds = (await cpuSecondsWhenIdle(port, meteredPid)) - before;
  return { rate, cpu: (1e6 * seconds) / (rate * options.seconds) };
}

/**
 * Measures both servers back to back. They take turns to go first, so that a drift in the machine's speed favours
 * neither.
 */
async function pair(servers, rival, round, run) {
  const results = {};
  for (const name of round % 2 === 0 ? ['nokv', rival] : [rival, 'nokv']) results[name] = await run(servers[name]);
  const { nokv, [rival]: other } = results;
  return {
    'nokv, k/s': nokv.rate / 1000,
    [`${rival}, k/s`]: other.rate / 1000,
    ratio: nokv.rate / other.rate,
    'nokv CPU, µs': nokv.cpu,
    [`${rival} CPU, µs`]: other.cpu,
  };
}

export function summaryOf(pairs) {
  const ratios = pairs.map(({ ratio }) => ratio);
  return {
    ...mapValues(pairs[0], (_, figure) => median(pairs.map((one) => one[figure]))),
    'lowest ratio': Math.min(...ratios),
    'highest ratio': Math.max(...ratios),
  };
}

/**
 * Prints one row for each test and pipeline depth. Round 0 is not counted: it creates the keys and lets V8 compile the
 * gateway's code.
 */
export async function compareSpeed(servers, options) {
  const rows = {};
  for (let round = 0; round <= options.rounds; round++) {
    for (const pipeline of options.pipelines) {
      for (const test of options.tests) {
        const isJobs = test === 'bullmq';
        if (isJobs && pipeline !== options.pipelines[0]) continue;
        const name = isJobs ? 'BullMQ' : `${test.toUpperCase()}, -P ${pipeline}`;
        const run = (server) =>
          isJobs ? measureJobs(server, round, options) : measure(server, test, pipeline, options);
        const figures = await pair(servers, options.rival, round, run);
        console.error(`Round ${round}, ${name}: ratio ${figures.ratio.toFixed(2)}`);
        if (round > 0) (rows[name] ??= []).push(figures);
      }
    }
  }
  printTable(`Medians of ${options.rounds} rounds`, mapValues(rows, summaryOf));
}
