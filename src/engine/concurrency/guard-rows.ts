/**
 * Guard rows are the internal rows that unrelated transactions all read, only to notice a rare change: the definition
 * of a collection, and the holder row of a lock (locks/lock-rows.ts). No retry queues for them, or those transactions
 * would take turns.
 */

import { looksLikeDefinitionKey } from '../../base/rows/definition-key.js';
import { FAMILY_LOCK, userKeyOf } from '../key.js';

/** The last two bytes of the key of a holder row. */
const HOLDER_SUFFIX = [0xff, 0x68] as const;

/**
 * True if a stored key looks like that of a guard row. A key of the application can look alike, so the result is only a
 * hint.
 */
export function looksLikeGuardRow(family: number, key: Uint8Array): boolean {
  if (family !== FAMILY_LOCK) return looksLikeDefinitionKey(key);
  return key.at(-2) === HOLDER_SUFFIX[0] && key.at(-1) === HOLDER_SUFFIX[1];
}

/** The same for an encoded key as a latin-1 string. */
export function isGuardText(text: string): boolean {
  return looksLikeGuardRow(text.charCodeAt(0), userKeyOf(Buffer.from(text, 'latin1')));
}
