/** Opens hashes for commands, and deletes their expired fields. See docs/internals/redis.md. */

import type { Keyspace } from '../../keyspace/keyspace.js';
import { MemberTable } from '../../types/table/member-table.js';
import { saveTable } from '../table/table-changes.js';

/** The most expired fields that one command deletes. The command hides any further ones. */
const LAZY_FIELDS_MAX = 16;

/** Opens a hash for a command that may change it. A key that does not exist gives an empty hash. @throws WRONG_TYPE */
export function hashToChange(keyspace: Keyspace, key: Uint8Array): MemberTable {
  const hash = MemberTable.open(keyspace, key, 'hash');
  if (hash.expiredCount === 0) return hash;
  keyspace.view.onExpiredFields?.();
  // These deletes are not part of the command, so an error of the command must not abort its transaction.
  const { writes } = keyspace;
  deleteExpiredFields(keyspace, key, hash, LAZY_FIELDS_MAX);
  keyspace.writes = writes;
  return MemberTable.open(keyspace, key, 'hash');
}

/**
 * Like `hashToChange`, for a read. An embedded read writes nothing, so it works on a full disk. On a cluster, a read
 * that finds expired fields writes the key. An HPERSIST that has seen the field alive then conflicts, instead of making
 * it reappear.
 */
export function hashToRead(keyspace: Keyspace, key: Uint8Array): MemberTable {
  if (keyspace.view.isExclusive === true) return MemberTable.open(keyspace, key, 'hash');
  return hashToChange(keyspace, key);
}

/** Deletes up to `max` expired fields, saves the hash, and sends the keyspace events. Requires an expired field. */
export function deleteExpiredFields(keyspace: Keyspace, key: Uint8Array, hash: MemberTable, max: number): void {
  hash.deleteExpired(max);
  saveTable(keyspace, key, hash, 'hexpired');
}
