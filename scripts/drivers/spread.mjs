/**
 * Fills a new cluster of five nodes that starts with one region on three of them. The cluster must split and rebalance
 * automatically, while other clients read and write:
 *
 *   npm run test:spread -- --mib 2048 --region-size 20MiB
 *   npm run test:spread -- --mib 10240 --region-size 96MiB
 *
 * No call may fail. In the end the stores differ by at most 10 % in size and leaders, or by one leader. The same
 * clients' latencies are reported for three phases: filling, rebalancing, and the balanced cluster afterwards.
 *
 *   --nodes N       the number of nodes, default 5
 *   --writers N     clients that fill the cluster with batches of 32 rows of 1 KiB, default 16
 *   --rate N        calls a second of the other clients, half puts and half gets, default 200
 *   --still N       seconds of the last phase, default 60
 *   --kill          kills one node permanently at the end, and waits until each region has three replicas again
 */

import { integer, runDriver, settingsOf, text, toggle } from './chaos/flags.mjs';

const settings = settingsOf(import.meta.url, {
  mib: integer(256, 1),
  regionSize: text('20MiB'),
  nodes: integer(5, 1),
  writers: integer(16, 1),
  rate: integer(200, 1),
  still: integer(60),
  kill: toggle(),
});
await runDriver('chaos/tests/spread.ts', settings);
