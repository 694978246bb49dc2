/**
 * The wait of WAIT. A write on a cluster is acknowledged only when a majority has synced it, so most waits end at once. To report more
 * replicas than that, the gateway notes the commit index of each leader, and polls the statuses of all nodes until enough followers have
 * reached it (backend/relay/gateway-link.ts).
 */
import { backoffMs } from '../../base/time/backoff.js';
import { Poller } from '../../base/time/poll.js';
import type { Client } from '../session/client.js';
import type { ReplicaCounts } from './cluster-link.js';

const PAUSE_MS_FIRST = 2;
const PAUSE_MS_MAX = 250;

/**
 * Returns the number of replicas that have synced the client's earlier writes, as soon as it reaches `wanted` or cannot grow, and at
 * the latest after `timeoutMs`, where 0 means no limit. Within EXEC it does not wait. On a workdir it is 0.
 */
export function waitForReplicas(
  client: Client,
  wanted: number,
  timeoutMs: number,
): number | Promise<number> {
  const counts = client.server.group?.replicas;
  if (counts === undefined) return 0;
  const isBlocking = client.lastCommand !== 'exec';
  const finish = (known: number): number | Promise<number> =>
    known >= wanted || !isBlocking ? known : poll(client, counts, wanted, timeoutMs);
  const guaranteed = counts.guaranteed();
  return guaranteed instanceof Promise ? guaranteed.then(finish) : finish(guaranteed);
}

async function poll(
  client: Client,
  counts: ReplicaCounts,
  wanted: number,
  timeoutMs: number,
): Promise<number> {
  const { backend, clock } = client.server;
  const poller = new Poller(clock, {
    timeoutMs: timeoutMs === 0 ? Infinity : timeoutMs,
    delayMs: (polls, leftMs) => Math.min(backoffMs(polls, PAUSE_MS_FIRST, PAUSE_MS_MAX), leftMs),
  });
  // The closures of one client run in order, so this one ends after the writes that the client has pipelined.
  await backend.update([], () => undefined, client);
  const count = counts.track();
  for (; ; await poller.sleep()) {
    const { replicas, replicasMax } = await count();
    const isOver = poller.isOver || client.isEnding || client.isFinishing;
    if (isOver || replicas >= Math.min(wanted, replicasMax)) return replicas;
  }
}
