/**
 * Redis clients in Sentinel mode write to three nodes, each with a gateway, while the nodes are killed with SIGKILL.
 * Every client must go on within the limit, before the node returns, and every acknowledged write must be there in the
 * end. Further clients, which never resend a command, write every type through all gateways and check that no write is
 * lost or applied twice. See docs/guides/redis-sentinel.md.
 *
 *   node scripts/drivers/redis-sentinel.mjs [--kills 6] [--regions 4] [--clients ioredis,jedis] [--limit 5]
 *       [--rest 5] [--bullmq DIR]
 *
 *   --clients   default: those that are installed; a client that is named here must be installed
 *   --limit     the longest pause of a client, in seconds
 *   --rest      seconds between the return of a node and the next kill; Jedis waits 5 before it listens to that node
 *               again
 *   --bullmq    also runs a BullMQ queue, which must lose no job; DIR is a folder in which "npm install bullmq ioredis"
 *               has run
 *
 *   ioredis, node-redis   come with `npm ci`
 *   redis-py              `python3` must be able to import redis
 *   go-redis              GO_REDIS_MODULE names the folder of a Go module that requires github.com/redis/go-redis/v9
 *   jedis                 CLASSPATH has the jars of Jedis and its dependencies
 */

import { integer, list, runDriver, settingsOf, text } from './chaos/flags.mjs';
import { loadBullmq } from './redis-sentinel/jobs.mjs';
import { CLIENTS } from './redis-sentinel/writers.mjs';

const settings = settingsOf(import.meta.url, {
  kills: integer(6, 1, 10_000),
  regions: integer(4, 1, 64),
  clients: { ...list(Object.keys(CLIENTS)), fallback: undefined },
  limit: integer(5, 1, 120),
  rest: integer(5, 0, 3600),
  bullmq: text(undefined, loadBullmq),
});
await runDriver('redis-sentinel/failovers.mjs', settings);
