/**
 * Moves numbered jobs through lists, sorted sets, streams, scripts and renamed hashes, on three gateways of a cluster
 * whose leaders are killed with -9. No acknowledged job may be lost, and none may come twice.
 *
 *   node scripts/drivers/redis-queues.mjs [--seconds 60] [--regions 4] [--kill-every 8]
 */

import { integer, runDriver, settingsOf } from './chaos/flags.mjs';

const settings = settingsOf(import.meta.url, {
  seconds: integer(60),
  regions: integer(4, 1),
  killEvery: integer(8),
});
await runDriver('chaos/tests/redis-queues.ts', settings);
