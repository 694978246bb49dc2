/**
 * The client's side of atomic operations and `keepExpiry` (base/rows/row-update.ts), which the leader of a region
 * resolves.
 */

import type { AtomicInput, RowEntry } from '../../base/arguments/types.js';
import { TimeoutError } from '../../base/errors.js';
import type { NumberUpdate } from '../../base/rows/row-update.js';
import { decodeNumber } from '../../base/rows/stored-number.js';
import type { FoundValue, PutOperation } from '../../cluster/rpc/messages/kv.js';
import { atomicOperation } from '../../engine/requests.js';
import { ownValue } from './cluster-scan.js';

/** The name of the read that asks the stores for versions. */
export const GET_ENTRY = 'getEntry';

export function entryOf(found: FoundValue | undefined): RowEntry | undefined {
  if (found === undefined) return undefined;
  return { value: ownValue(found.value), version: found.version ?? 0, expiresAt: found.expiresAt };
}

/**
 * Converts an atomic operation to its wire form. `key` is a validated copy of its key. @throws TypeError, RangeError
 */
export function atomicPutOf(given: AtomicInput, key: Uint8Array, nowMs: number): PutOperation {
  const { family, value, update } = atomicOperation(given.type, key, given.value, given, nowMs);
  const { ttlMs = 0, expiresAt = 0 } = given;
  return { type: 'put', family, key, value, ttlMs, expiresAt, update };
}

/**
 * Returns the number that an atomic operation has stored. `value` comes from the response.
 * @throws TimeoutError if the response to a repeated request lacks it
 */
export function resultNumber(name: string, { update }: PutOperation, value: Uint8Array | undefined): number {
  const number = value && decodeNumber(value, (update as NumberUpdate).format);
  if (number !== undefined) return number;
  throw new TimeoutError(`Cannot return the result of ${name}: it was applied, but its response was lost`, {
    outcome: 'unknown',
    hint: 'Read the key, and do not repeat the call',
  });
}
