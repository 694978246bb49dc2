/** The limits that keep a large transaction from holding up a region or exhausting the memory of its stores. */

import type { Env } from '../../../base/env.js';
import { KIB, MIB } from '../../../base/limits.js';
import { AMPLE_MEMORY } from '../../../base/memory-size.js';
import { WRITE_OPERATIONS_MAX } from '../../rpc/messages/kv.js';
import { STEP_ROWS } from '../../rpc/messages/txn.js';

/** A region may hold one lock for this many bytes of heap. The lock table takes about a quarter of that. */
const HEAP_BYTES_PER_LOCK = 2 * KIB;

export interface TxnLimits {
  /** The locks that a region may hold. Every replica keeps them in memory, and loads them again at a restart. */
  readonly locks: number;
  /** The locks, and the bytes of their keys and values, that one step resolves. */
  readonly step: { readonly rows: number; readonly bytes: number };
}

export function txnLimitsOf({ host, simulation }: Partial<Pick<Env, 'host' | 'simulation'>>): TxnLimits {
  const { heapBytes } = host?.memory ?? AMPLE_MEMORY;
  return {
    locks: Math.max(2 * WRITE_OPERATIONS_MAX, Math.floor(heapBytes / HEAP_BYTES_PER_LOCK)),
    step: { rows: simulation?.knob('transactionStepRows', STEP_ROWS) ?? STEP_ROWS, bytes: MIB },
  };
}
