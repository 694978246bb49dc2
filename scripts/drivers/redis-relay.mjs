/**
 * Two gateways on a cluster of three nodes whose leaders are killed. A client of one gateway publishes numbers, and
 * pushes one element at a time. Clients of the other must get every number once and in order, and must be woken for
 * every element. Prints how long that takes. See docs/guides/redis-pubsub.md.
 *
 *   node scripts/drivers/redis-relay.mjs [--seconds 30] [--regions 1] [--kill-every 5]
 *
 *   --kill-every   seconds between two kills with -9; 0: none
 */

import { integer, runDriver, settingsOf } from './chaos/flags.mjs';

const settings = settingsOf(import.meta.url, {
  seconds: integer(30),
  regions: integer(1, 1),
  killEvery: integer(5),
});
await runDriver('chaos/tests/redis-relay.ts', settings);
