/**
 * Finds a later snapshot at which the reads of a read-only transaction still hold, with the validation of a two-phase
 * commit.
 */

import type { ReadSnapshot, Unchanged } from '../../../cluster/rpc/messages/kv.js';
import type { CallContext } from '../routing/call-context.js';
import { REFUSING_MS } from '../routing/pd-snapshots.js';
import type { RegionCalls } from '../routing/region-calls.js';
import { resultOf } from '../routing/results.js';
import { noRoute } from '../routing/routes.js';
import { splitWrite } from '../write/split-write.js';

/**
 * Takes a snapshot of the present, and returns it if no row of these reads has changed or expired by then. Otherwise,
 * or if a region can no longer tell, it returns undefined. Unlike a commit, the caller holds no locks, so it can wait
 * for those of others without a deadlock.
 *
 * `context` begins at the first refusal of a read. If the regions still refuse new snapshots some time later, this
 * function also returns undefined. The read then fails with its conflict, after which applications run a view again,
 * and not with a timeout.
 * @throws (rejects) the errors of `ClusterCalls.run`
 */
export function validateAtNewSnapshot(
  regions: RegionCalls,
  context: CallContext,
  reads: readonly Unchanged[],
): Promise<ReadSnapshot | undefined> {
  const { sinceMs, deadlineMs } = context;
  const endMs = sinceMs + Math.min(REFUSING_MS, (deadlineMs - sinceMs) / 2);
  const attempt = async (): Promise<ReadSnapshot | undefined> => {
    if (regions.nowMs() > endMs) return undefined;
    const parts = splitWrite(regions.routes, { conditions: [], unchanged: reads, operations: [] });
    if (parts === undefined) throw noRoute(context.name);
    const at = await regions.snapshots.take(context.deadlineMs);
    const checks = parts.map(async ({ unchanged, route }) => {
      // A region ignores the locks of `startTs`. No transaction has this timestamp, so every lock counts.
      const times = { startTs: at.version, commitTs: at.version };
      const call = { kind: 'validate', unchanged, ...times } as const;
      return resultOf('write', await regions.send(context.step(), call, 0, route)).unmet < 0;
    });
    return (await Promise.all(checks)).every(Boolean) ? at : undefined;
  };
  return regions.retry(context, attempt, true);
}
