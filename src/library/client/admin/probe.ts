/**
 * Probes whether the regions of a cluster can be read and written. A status only shows what a store believes, and a
 * leader with a stuck disk or frozen followers may believe that all is well.
 *
 * The read probe is a get without keys, which the leader answers after a ReadIndex. The write probe is a write without
 * operations, which the leader commits and applies as a Raft entry without rows. Every release understands both.
 */

import { NokvError } from '../../../base/errors.js';
import type { Call } from '../../../cluster/rpc/messages/calls.js';
import { FAMILY_DEFAULT } from '../../../engine/key.js';
import type { AdminSession } from './admin-session.js';
import type { ObservedReplica } from './cluster-status.js';

/** The probes in flight at one store. */
const PROBES_PER_STORE = 16;
/** After this many probes in a row without an answer, the other regions of that store fail without being probed. */
const TIMEOUTS_MAX = 2 * PROBES_PER_STORE;

/** A read of no keys. The leader answers it with its current snapshot. */
export const EMPTY_GET: Call = {
  kind: 'get',
  family: FAMILY_DEFAULT,
  keys: [],
  bytesMax: 0,
  at: undefined,
};
const EMPTY_WRITE: Call = { kind: 'write', conditions: [], operations: [] };

export interface ProbeTarget {
  readonly leader: ObservedReplica;
  /** False leaves out the write probe. */
  readonly isWritten: boolean;
}

/** Returns the reason for each region whose probe failed, by region id. */
export async function probeRegions(
  session: AdminSession,
  targets: readonly ProbeTarget[],
): Promise<ReadonlyMap<number, string>> {
  const byNode = Map.groupBy(targets, ({ leader }) => leader.node);
  const failures = new Map<number, string>();
  await Promise.all([...byNode.values()].map((own) => probeStore(session, own, failures)));
  return failures;
}

async function probeStore(session: AdminSession, queue: ProbeTarget[], failures: Map<number, string>): Promise<void> {
  let timeouts = 0;
  const work = async (): Promise<void> => {
    for (let target = queue.pop(); target !== undefined; target = queue.pop()) {
      const { storeId, status } = target.leader;
      if (timeouts >= TIMEOUTS_MAX) {
        failures.set(status.regionId, `was not probed, because store ${storeId} answers no probes`);
        continue;
      }
      const failure = await probeRegion(session, target);
      timeouts = failure?.error.code === 'NOKV_TIMEOUT' ? timeouts + 1 : 0;
      if (failure === undefined) continue;
      failures.set(status.regionId, `cannot be ${failure.step} at store ${storeId}: ${failure.error.message}`);
    }
  };
  await Promise.all(Array.from({ length: PROBES_PER_STORE }, work));
}

async function probeRegion(
  session: AdminSession,
  { leader: { node, status }, isWritten }: ProbeTarget,
): Promise<{ readonly step: string; readonly error: NokvError } | undefined> {
  // The epoch version ties the result to the key range in the status.
  const options = { regionId: status.regionId, rangeVersion: status.rangeVersion };
  let step = 'read';
  try {
    await session.call('get', node, EMPTY_GET, options);
    step = 'written';
    if (isWritten) await session.call('write', node, EMPTY_WRITE, options);
    return undefined;
  } catch (error) {
    if (!(error instanceof NokvError)) throw error;
    return { step, error };
  }
}
