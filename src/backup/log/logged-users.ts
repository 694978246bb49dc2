/**
 * The users of a workdir or a cluster in the change log. There they are one row of the system family, and each change
 * carries the whole row.
 *
 * A chunk stores these changes in its header, and only their transaction entries in its body. Releases up to 0.9.0
 * apply every change of a body to any destination, and must never replace the users that a cluster has.
 * Those releases ignore the header's field.
 */

import { CATALOG_KEY } from '../../base/rows/catalog-key.js';
import { FAMILY_SYSTEM } from '../../base/rows/family-bytes.js';
import { NO_EXPIRY } from '../../engine/entry.js';
import type { LoggedChange } from './change-source.js';

/** A change of the users, as the header of a chunk has it. */
export interface UsersEntry {
  /** The sequence number of its transaction, which has an entry in the body of the same chunk. */
  readonly sequence: number;
  /** The new row in base64. Absent if the row was deleted. */
  readonly row?: string;
}

export const isOfUsers = ({ family }: LoggedChange): boolean => family === FAMILY_SYSTEM;

export function withoutUsers(changes: readonly LoggedChange[]): LoggedChange[] {
  return changes.filter((change) => !isOfUsers(change));
}

export function usersEntryOf(sequence: number, change: LoggedChange): UsersEntry {
  if (change.type !== 'put') return { sequence };
  return { sequence, row: Buffer.from(change.value).toString('base64') };
}

export function usersChangeOf({ row }: UsersEntry): LoggedChange {
  const [family, key] = [FAMILY_SYSTEM, CATALOG_KEY];
  if (row === undefined) return { type: 'del', family, key };
  return { type: 'put', family, key, value: Buffer.from(row, 'base64'), expiresAt: NO_EXPIRY };
}
