/** A reply must fit in memory as a whole, so one with too many members is refused. */

import { RedisError } from '../../protocol/reply.js';
import type { Entry, MemberTable } from '../../types/table/member-table.js';

export const REPLY_MEMBERS_MAX = 10_000_000;

/** A field with its value counts as two. @throws RedisError */
export function checkReplySize(members: number): void {
  if (members <= REPLY_MEMBERS_MAX) return;
  throw new RedisError(`ERR a reply has at most ${REPLY_MEMBERS_MAX} members: scan the key in steps`);
}

export function allNames(table: MemberTable): Uint8Array[] {
  checkReplySize(table.size);
  return Array.from(table.names());
}

export function allValues(table: MemberTable): Uint8Array[] {
  checkReplySize(table.size);
  return Array.from(table.entries(), (entry) => entry[1]);
}

export function allEntries(table: MemberTable): Entry[] {
  checkReplySize(2 * table.size);
  return Array.from(table.entries());
}

/** For members whose number is not known beforehand. */
export function collectNames(names: Iterable<Uint8Array>): Uint8Array[] {
  const all: Uint8Array[] = [];
  for (const name of names) checkReplySize(all.push(name));
  return all;
}
