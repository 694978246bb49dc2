/** Formats keys for error messages. */

import type { RowCondition } from '../base/arguments/types.js';
import { type ConflictDetails, ConflictError, noteExistingKey } from '../base/errors.js';
import { SHOWN_KEY_LENGTH_MAX } from '../base/limits.js';
import { isInternalName, splitCollectionKey } from '../base/rows/collection-key.js';
import { asciiOrHex, hexOf, printableText } from '../base/text/escaped-text.js';
import { userKeyOf } from './key.js';

export interface ConditionalWrite {
  readonly key: Uint8Array | string;
  readonly condition?: RowCondition | undefined;
}

/**
 * Formats an internal key for an error: as text if it is printable ASCII, otherwise in hexadecimal after `0x`. A long
 * key is cut.
 */
export function shownKey(encoded: Uint8Array): string {
  return asciiOrHex(userKeyOf(encoded));
}

/** Returns the error for a conflict on a key, which includes the prefix of its collection, or on an unknown key. */
export function conflictOn(
  key: Uint8Array | string | undefined,
  { reason, ...rest }: Omit<ConflictDetails, 'key'>,
): ConflictError {
  if (key === undefined) return new ConflictError({ reason, key: null, ...rest });
  const stored = Buffer.from(key);
  const split = splitCollectionKey(stored);
  const own = split?.key ?? stored;
  const userKey = printableText(own)?.slice(0, SHOWN_KEY_LENGTH_MAX) ?? hexOf(own);
  const names = split?.names.filter((name, depth) => depth === 0 || !isInternalName(name));
  return new ConflictError(
    { reason, key: asciiOrHex(stored), ...rest },
    { stored, userKey, collection: names?.join('/') },
  );
}

/** Returns the error for a conditional write. `key` is the first key whose condition failed. */
export function unmetCondition(key: Uint8Array | string, condition: RowCondition): ConflictError {
  const error = conflictOn(key, { reason: 'condition', startTs: 0, conflictTs: 0 });
  if (requiresAbsence(condition)) noteExistingKey(error);
  return error;
}

/**
 * The owner of a shared database reports only the key of a failed condition. A member finds the condition among the
 * writes of its call.
 */
export function explainCondition(error: unknown, writes: readonly ConditionalWrite[]): void {
  if (!(error instanceof ConflictError) || error.details['reason'] !== 'condition') return;
  const { storedKey } = error;
  const conditions = writes.flatMap(({ key, condition }) =>
    condition !== undefined && storedKey !== undefined && Buffer.from(key).equals(storedKey) ? [condition] : [],
  );
  if (conditions.length > 0 && conditions.every(requiresAbsence)) noteExistingKey(error);
}

function requiresAbsence({ value, version }: RowCondition): boolean {
  return value === undefined && version === undefined;
}

/**
 * A region's refusal of a write that needs a reserved key and must not wait for it. Its client rolls back, and then
 * joins the queue.
 */
export function reservedConflict(key: Uint8Array, startTs: number): ConflictError {
  const reservedKey = Buffer.from(key).toString('hex');
  return conflictOn(key, { reservedKey, reason: 'write', startTs, conflictTs: 0 });
}
