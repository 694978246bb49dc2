/** The limits that keep a large transaction from holding up a region or exhausting the memory of its stores. */

import type { Env } from '../../../base/env.js';
import { KIB, MIB } from '../../../base/limits.js';
import { AMPLE_MEMORY } from '../../../base/memory-size.js';
import { CLUSTER_VERSION_OF_PROTOCOL_4 } from '../../rpc/messages/cluster-record.js';
import { WRITE_OPERATIONS_MAX } from '../../rpc/messages/kv.js';
import { STEP_ROWS } from '../../rpc/messages/txn.js';
import type { ClusterState } from '../cluster/cluster-state.js';

/** A region may hold one lock for this many bytes of heap. The lock table takes about a quarter of that. */
const HEAP_BYTES_PER_LOCK = 2 * KIB;

export interface TxnLimits {
  /** The locks that a region may hold. Every replica keeps them in memory, and loads them again at a restart. */
  readonly locks: number;
  /** Returns the locks, and the bytes of their keys and values, that one step resolves. */
  step(): { readonly rows: number; readonly bytes: number };
}

/**
 * Below cluster version 2, a step resolves all locks of its transaction. They fit into an entry, because one prewrite
 * has set them.
 */
const UNLIMITED = { rows: Infinity, bytes: Infinity };

export function txnLimitsOf(
  { host, simulation }: Partial<Pick<Env, 'host' | 'simulation'>>,
  cluster: Pick<ClusterState, 'allows'>,
): TxnLimits {
  const { heapBytes } = host?.memory ?? AMPLE_MEMORY;
  const step = {
    rows: simulation?.knob('transactionStepRows', STEP_ROWS) ?? STEP_ROWS,
    bytes: MIB,
  };
  return {
    locks: Math.max(2 * WRITE_OPERATIONS_MAX, Math.floor(heapBytes / HEAP_BYTES_PER_LOCK)),
    step: () => (cluster.allows(CLUSTER_VERSION_OF_PROTOCOL_4) ? step : UNLIMITED),
  };
}
