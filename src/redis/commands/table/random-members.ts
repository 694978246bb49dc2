/** Random members for HRANDFIELD, SRANDMEMBER, SPOP and ZRANDMEMBER. Every member has the same chance. */

import { arg, INT64_MAX, integerArg, isWord, negatableArg, STRING_BYTES_MAX } from '../../arguments/data-arguments.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { SYNTAX_ERROR } from '../../protocol/error-text.js';
import { RedisError, type Reply } from '../../protocol/reply.js';
import type { MemberTable } from '../../types/table/member-table.js';
import { allNames, checkReplySize, REPLY_MEMBERS_MAX } from './reply-size.js';

/** With a negative count, a short command can ask for a reply of any size. */
const TOO_MANY = new RedisError(
  `ERR value is out of range: a negative count gives at most ${REPLY_MEMBERS_MAX} members and 512 MiB`,
);

/** The count in `key count [word]`. @throws RedisError */
export function randomCountArg(args: readonly Buffer[], word?: string): number {
  const count = negatableArg(args, 2);
  if (args.length === 3) return count;
  if (args.length > 4 || word === undefined || !isWord(arg(args, 3), word)) throw SYNTAX_ERROR;
  const exact = integerArg(args, 2);
  if (exact > INT64_MAX / 2n || exact < -INT64_MAX / 2n) {
    throw new RedisError('ERR value is out of range');
  }
  return count;
}

export function randomSlot(keyspace: Keyspace, size: number): number {
  return Math.floor(keyspace.random() * size);
}

/** `count` different slots in random order: the first steps of a Fisher-Yates shuffle. Requires count <= size. */
function distinctSlots(keyspace: Keyspace, size: number, count: number): number[] {
  const swapped: Record<number, number> = {};
  const slots: number[] = [];
  for (let i = 0; i < count; i++) {
    const drawn = i + randomSlot(keyspace, size - i);
    slots.push(swapped[drawn] ?? drawn);
    swapped[drawn] = swapped[i] ?? i;
  }
  return slots;
}

/**
 * `count` different members, or with a negative count -count members that may repeat. `read` gives the members in some
 * slots, and gets each slot once. Requires count <= size, and size > 0.
 * @throws RedisError when the reply would be too large
 */
export function randomMembers<T extends Reply>(
  keyspace: Keyspace,
  size: number,
  count: number,
  read: (slots: readonly number[]) => Iterable<T>,
): T[] {
  checkReplySize(count);
  if (count >= 0) return Array.from(read(distinctSlots(keyspace, size, count)));
  if (-count > REPLY_MEMBERS_MAX) throw TOO_MANY;
  const positions = new Map<number, number>();
  const drawn = new Uint32Array(-count).map(() => {
    const slot = randomSlot(keyspace, size);
    if (!positions.has(slot)) positions.set(slot, positions.size);
    return positions.get(slot) as number;
  });
  const members = Array.from(read([...positions.keys()]));
  const lengths = members.map(bytesIn);
  const bytes = drawn.reduce((sum, position) => sum + (lengths[position] as number), 0);
  if (bytes > STRING_BYTES_MAX && drawn.length > members.length) throw TOO_MANY;
  return Array.from(drawn, (position) => members[position] as T);
}

/** The reply of SRANDMEMBER, and of HRANDFIELD without values. */
export function randomNames(keyspace: Keyspace, table: MemberTable, count: number | undefined): Reply {
  const { size } = table;
  if (count === undefined) return size === 0 ? null : table.nameAt(randomSlot(keyspace, size));
  if (size === 0 || count >= size) return allNames(table);
  return randomMembers(keyspace, size, count, (slots) => table.namesAt(() => slots));
}

function bytesIn(reply: Reply): number {
  if (reply instanceof Uint8Array) return reply.length;
  if (!Array.isArray(reply)) return 0;
  return (reply as Reply[]).reduce<number>((sum, part) => sum + bytesIn(part), 0);
}
