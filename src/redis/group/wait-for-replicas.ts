/**
 * The wait of WAIT. A write on a cluster is acknowledged only when a majority has synced it, so most waits end at once. To report more
 * replicas than that, the gateway notes the commit index of each leader, and polls the statuses of all nodes until enough followers have
 * reached it (backend/relay/replica-counts.ts).
 */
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
  const endMs = timeoutMs === 0 ? Infinity : clock.monotonicMs() + timeoutMs;
  // The closures of one client run in order, so this one ends after the writes that the client has pipelined.
  await backend.update([], () => undefined, client);
  const count = counts.track();
  for (let pauseMs = PAUSE_MS_FIRST; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
    const { replicas, replicasMax } = await count();
    const leftMs = endMs - clock.monotonicMs();
    const isOver = leftMs <= 0 || client.isEnding || client.isFinishing;
    if (isOver || replicas >= Math.min(wanted, replicasMax)) return replicas;
    await clock.sleep(Math.min(pauseMs, leftMs));
  }
}
