/** XACK and XPENDING: entries that were delivered to a consumer and wait for its acknowledgement. */

import { arg, isWord, positionArg } from '../../arguments/data-arguments.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { SYNTAX_ERROR } from '../../protocol/error-text.js';
import { NIL_ARRAY, type Reply } from '../../protocol/reply.js';
import type { Group, PendingEntry } from '../../types/stream/group.js';
import { idText } from '../../types/stream/stream-id.js';
import { firstIdOf, idOf, lastIdOf } from './id-arguments.js';
import { counterReply } from './replies.js';
import { groupOfCommand, openGroup } from './stream-key.js';

const PORTION_MAX = 65_536;

export function xack(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const opened = openGroup(keyspace, arg(args, 1), arg(args, 2));
  if (opened === undefined) return 0;
  const ids = args.slice(3).map((bytes) => idOf(bytes));
  opened.group.prefetch(ids);
  let count = 0;
  for (const id of ids) if (opened.group.acknowledge(id)) count++;
  if (count > 0) opened.stream.save();
  return count;
}

/** Milliseconds since a time; 0 when the clock has gone back. */
export function idleMs({ nowMs }: Keyspace, since: number): number {
  return Math.max(nowMs - since, 0);
}

/** Formats each pending entry as id, consumer, time and delivery count. */
export function pendingReply(
  group: Group,
  pending: readonly PendingEntry[],
  timeOf: (deliveredAt: number) => number,
): Reply {
  const names = group.consumers.namesOf(pending.map(({ owner }) => owner));
  return pending.map(({ id, deliveredAt, deliveries }, i) => [
    idText(id),
    names[i] as Uint8Array,
    timeOf(deliveredAt),
    counterReply(deliveries),
  ]);
}

function summary(group: Group): Reply {
  const count = group.pendingCount;
  if (count === 0) return [0, null, null, NIL_ARRAY];
  const owners = group.consumers.all().filter(([, { pendingIds }]) => pendingIds.size > 0);
  return [
    count,
    idText(group.pendingIdAt(0)),
    idText(group.pendingIdAt(count - 1)),
    owners.map(([name, { pendingIds }]) => [name, String(pendingIds.size)]),
  ];
}

/** XPENDING key group [[IDLE ms] first last count [consumer]] */
export function xpending(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  if (args.length === 3) return summary(groupOfCommand(keyspace, args).group);
  if (args.length < 6 || args.length > 9) throw SYNTAX_ERROR;
  const hasIdle = isWord(arg(args, 3), 'idle');
  const idleMsMin = hasIdle ? positionArg(args, 4) : 0;
  const at = hasIdle ? 5 : 3;
  if (args.length < at + 3) throw SYNTAX_ERROR;
  const count = positionArg(args, at + 2);
  let first = firstIdOf(arg(args, at));
  const last = lastIdOf(arg(args, at + 1));
  const name = args[at + 3];

  const { group } = groupOfCommand(keyspace, args);
  const consumer = name === undefined ? undefined : group.consumers.get(name);
  if (name !== undefined && consumer === undefined) return [];
  const found: PendingEntry[] = [];
  for (let size = count; found.length < count; size = Math.min(4 * size, PORTION_MAX)) {
    const portion = group.pendingRange(first, last, size, consumer);
    for (const entry of portion) {
      if (found.length < count && idleMs(keyspace, entry.deliveredAt) >= idleMsMin) found.push(entry);
      first = entry.id + 1n;
    }
    if (portion.length < size) break;
  }
  return pendingReply(group, found, (deliveredAt) => idleMs(keyspace, deliveredAt));
}
