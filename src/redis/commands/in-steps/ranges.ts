/** The stepwise forms of the reads whose length is known in advance. They send each portion as soon as it is read. */

import { arg, positionArg } from '../../arguments/data-arguments.js';
import type { StepwiseRead } from '../../large-reads/large-read.js';
import type { Steps } from '../../large-reads/steps.js';
import { NIL_ARRAY, type Reply, type ReplyHeader } from '../../protocol/reply.js';
import { MemberTable } from '../../types/table/member-table.js';
import { namesIn, slotCount } from '../../types/table/table-slots.js';
import { SortedSet } from '../../types/zset/sorted-set.js';
import { valuesOfFields } from '../hash/hash-commands.js';
import { rangeIn } from '../list/elements.js';
import { openList } from '../list/list-key.js';
import { membershipsOf } from '../set/member-commands.js';
import { selectEntries } from '../stream/entries.js';
import { entryReply } from '../stream/replies.js';
import { stringsOf } from '../strings.js';
import { type Form, selectRange } from '../zset/ranges.js';
import { membersReply, scoreReply } from '../zset/results.js';

export const arrayOf = (length: number): ReplyHeader => ({ type: 'array', length });

/** With scores, RESP2 has two items for each member. */
export function membersHeader({ keyspace }: Steps, count: number, withScores: boolean): ReplyHeader {
  return arrayOf(withScores && keyspace.protocol === 2 ? 2 * count : count);
}

/** Maps the part [from, to) of a reply to ranks within [start, end). A reverse reply begins at the end. */
export function ranksOfPart(
  [start, end]: readonly [number, number],
  isReverse: boolean,
  from: number,
  to: number,
): [from: number, to: number] {
  return isReverse ? [end - to, end - from] : [start + from, start + to];
}

function wholeTable(
  type: MemberTable['type'],
  replyType: ReplyHeader['type'],
  itemsOf: (table: MemberTable, names: Uint8Array[]) => Reply[],
): StepwiseRead {
  return async (steps, args) => {
    const table = await steps.run(() => MemberTable.open(steps.keyspace, arg(args, 1), type));
    await steps.stream({ type: replyType, length: table.size }, slotCount(table), (from, to) =>
      itemsOf(table, namesIn(table, from, to)),
    );
  };
}

export const smembers = wholeTable('set', 'set', (_, names) => names);
export const hkeys = wholeTable('hash', 'array', (_, names) => names);
export const hvals = wholeTable('hash', 'array', (hash, names) =>
  Array.from(
    hash.entriesOf(() => names),
    ([, value]) => value,
  ),
);
export const hgetall = wholeTable('hash', 'map', (hash, names) => {
  const items: Reply[] = [];
  for (const [name, value] of hash.entriesOf(() => names)) items.push(name, value);
  return items;
});

/** Streams one item for each of the arguments from `first` on. */
function streamLookups(
  steps: Steps,
  args: readonly Buffer[],
  first: number,
  lookUp: (names: readonly Buffer[]) => Reply[],
): Promise<void> {
  const count = args.length - first;
  return steps.stream(arrayOf(count), count, (from, to) => lookUp(args.slice(first + from, first + to)));
}

export const mget: StepwiseRead = (steps, args) =>
  streamLookups(steps, args, 1, (keys) => {
    steps.keyspace.prefetch(() => keys);
    return stringsOf(steps.keyspace, keys, 0);
  });

export const hmget: StepwiseRead = async (steps, args) => {
  const hash = await steps.run(() => MemberTable.open(steps.keyspace, arg(args, 1), 'hash'));
  await streamLookups(steps, args, 2, (fields) => valuesOfFields(hash, fields));
};

export const smismember: StepwiseRead = async (steps, args) => {
  const set = await steps.run(() => MemberTable.open(steps.keyspace, arg(args, 1), 'set'));
  await streamLookups(steps, args, 2, (members) => membershipsOf(set, members));
};

export const zmscore: StepwiseRead = async (steps, args) => {
  const set = await steps.run(() => SortedSet.open(steps.keyspace, arg(args, 1)));
  await streamLookups(steps, args, 2, (members) => {
    set.prefetchScores(() => members);
    return members.map((member) => scoreReply(set.score(member)));
  });
};

export const lrange: StepwiseRead = async (steps, args) => {
  const list = await steps.run(() => openList(steps.keyspace, arg(args, 1)));
  if (list === undefined) return steps.answer([]);
  const [start, end] = rangeIn(list, positionArg(args, 2), positionArg(args, 3));
  return steps.stream(arrayOf(end - start), end - start, (from, to) => list.rangeReply(start + from, start + to));
};

/** ZRANGE and its older forms. */
export function zrange(form: Form): StepwiseRead {
  return async (steps, args) => {
    const { keyspace } = steps;
    const { set, ranks, withScores, isReverse } = await steps.run(() => selectRange(keyspace, args, form));
    const count = ranks[1] - ranks[0];
    await steps.stream(membersHeader(steps, count, withScores), count, (from, to) => {
      const entries = set.slice(...ranksOfPart(ranks, isReverse, from, to));
      return membersReply(keyspace, entries, withScores, isReverse);
    });
  };
}

/** XRANGE and XREVRANGE. */
export function xrange(isReverse: boolean): StepwiseRead {
  return async (steps, args) => {
    const selected = await steps.run(() => selectEntries(steps.keyspace, args, isReverse));
    if (selected === undefined || selected === NIL_ARRAY) return steps.answer(selected ?? []);
    const { stream, ranks } = selected;
    const count = Math.max(0, ranks[1] - ranks[0]);
    return steps.stream(arrayOf(count), count, (from, to) => {
      const entries = stream.slice(...ranksOfPart(ranks, isReverse, from, to));
      return (isReverse ? entries.reverse() : entries).map(entryReply);
    });
  };
}
