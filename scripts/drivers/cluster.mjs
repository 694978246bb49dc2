/**
 * Runs real nodes on this machine under faults, with clients that record every response:
 *
 *   npm run test:cluster -- --seconds 600 --seed 1      nodes are killed, frozen and cut off; the history must be
 *                                                       linearizable
 *   npm run test:cluster -- --failovers 100             the leader is killed, over and over: time to the first new
 *                                                       acknowledgement
 *   npm run test:cluster -- --redis --regions 4         ioredis and node-redis, while the node that leads most regions
 *                                                       is killed: counts and locks are exact, and no client gets an
 *                                                       error that a restart of Redis would not give it; --kill-every
 *                                                       SECONDS, default 5
 *   npm run test:cluster -- --counters --seconds 60     `add`, batches and transactions across regions, while the
 *                                                       leaders are killed in turn: each counter equals its
 *                                                       acknowledged increments; also with --kill-every
 */

import { integer, runDriver, settingsOf, toggle } from './chaos/flags.mjs';

const settings = settingsOf(import.meta.url, {
  seconds: integer(60),
  failovers: integer(undefined, 1),
  redis: toggle(),
  counters: toggle(),
  regions: integer(1, 1),
  killEvery: integer(5),
});
let test = settings.failovers === undefined ? 'linearizable' : 'failovers';
if (settings.counters) test = 'atomic-counters';
if (settings.redis) test = 'redis-clients';
await runDriver(`chaos/tests/${test}.ts`, settings);
