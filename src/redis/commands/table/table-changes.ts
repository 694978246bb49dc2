/** What the commands that change hashes and sets share. */

import { arg } from '../../arguments/data-arguments.js';
import { EVENT_GENERIC, EVENT_HASH, EVENT_SET } from '../../keyspace/events.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import type { MemberTable } from '../../types/table/member-table.js';

/** Saves a table that has changed, and sends the keyspace events. */
export function saveTable(keyspace: Keyspace, key: Uint8Array, table: MemberTable, event: string): void {
  table.save();
  keyspace.notify(table.type === 'set' ? EVENT_SET : EVENT_HASH, event, key);
  if (table.size === 0) keyspace.notify(EVENT_GENERIC, 'del', key);
}

/** HDEL and SREM. */
export function deleteMembers(keyspace: Keyspace, args: readonly Buffer[], table: MemberTable): number {
  const deleted = table.delete(args.slice(2));
  if (deleted > 0) saveTable(keyspace, arg(args, 1), table, table.type === 'set' ? 'srem' : 'hdel');
  return deleted;
}
