/**
 * Guard rows are the internal rows that unrelated transactions all read, only to notice a rare change: the definition of a collection, and
 * the holder row of a lock (locks/lock-rows.ts). A queue without a shared mode must leave them out, or those transactions would take turns.
 */
import { FAMILY_LOCK } from '../engine/key.js';
import { looksLikeDefinitionKey } from './layout.js';

/** The last two bytes of the key of a holder row. */
const HOLDER_SUFFIX = [0xff, 0x68] as const;

/** True if a stored key looks like that of a guard row. A key of the application can look alike, so the result is only a hint. */
export function looksLikeGuardRow(family: number, key: Uint8Array): boolean {
  if (family !== FAMILY_LOCK) return looksLikeDefinitionKey(key);
  return key.at(-2) === HOLDER_SUFFIX[0] && key.at(-1) === HOLDER_SUFFIX[1];
}
