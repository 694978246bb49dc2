/**
 * Runs real nodes on this machine under faults, with clients that record every response:
 *
 *   npm run test:cluster -- --seconds 600 --seed 1      nodes are killed, frozen and cut off; the history must be linearizable
 *   npm run test:cluster -- --failovers 100             the leader is killed, over and over: time to the first new acknowledgement
 *   npm run test:cluster -- --redis --regions 4         ioredis and node-redis, while the node that leads most regions is killed: counts
 *                                                       and locks are exact, and no client gets an error that a restart of Redis would not
 *                                                       give it; --kill-every SECONDS, default 5
 *   npm run test:cluster -- --counters --seconds 60     `add`, batches and transactions across regions, while the leaders are killed in
 *                                                       turn: each counter equals its acknowledged increments; also with --kill-every
 *
 * --json prints one line. Exit status 1 on a violation, and when too little happened to prove anything.
 */
import { register } from 'tsx/esm/api';
import { flagsOf } from '../lib/usage.mjs';

const flags = flagsOf(import.meta.url, {
  seconds: { type: 'string', default: '60' },
  failovers: { type: 'string' },
  redis: { type: 'boolean', default: false },
  counters: { type: 'boolean', default: false },
  regions: { type: 'string', default: '1' },
  'kill-every': { type: 'string', default: '5' },
  seed: { type: 'string', default: '1' },
  json: { type: 'boolean', default: false },
});

register();

async function run() {
  const [seconds, seed] = [Number(flags.seconds), Number(flags.seed)];
  if (flags.redis) {
    const { runRedisClients } = await import('./cluster/redis-clients.mjs');
    return runRedisClients(seconds, Number(flags.regions), Number(flags['kill-every']));
  }
  if (flags.counters) {
    const { runCounters } = await import('./cluster/counters.mjs');
    return runCounters(seconds, seed, Number(flags['kill-every']));
  }
  const { runChaos, runFailovers } = await import('./cluster/runs.mjs');
  if (flags.failovers === undefined) return runChaos(seconds, seed);
  return runFailovers(Number(flags.failovers), seed);
}

const report = await run();
console.log(flags.json ? JSON.stringify(report) : report);
process.exitCode = report.problem === undefined ? 0 : 1;
