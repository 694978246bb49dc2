/**
 * The stepwise forms of union, intersection and difference, for sets and sorted sets alike. A reply begins with its
 * length, so the result is first collected in memory.
 */

import type { StepwiseRead } from '../../large-reads/large-read.js';
import { sortInSteps } from '../../large-reads/merge-sort.js';
import type { Steps } from '../../large-reads/steps.js';
import { ReplySet } from '../../protocol/reply.js';
import { NameSet } from '../../types/table/member-ref.js';
import { COMPACT_MEMBERS_MAX, inIntsetOrder, type MemberTable } from '../../types/table/member-table.js';
import {
  absentFrom,
  addToTotals,
  type Aggregate,
  AGGREGATES,
  checkResultSize,
  commonMembers,
  isCheaperToList,
  type Operand,
  smallestFirst,
  type Source,
  sourceOfSet,
  type Totals,
} from '../../types/zset/algebra.js';
import type { ScoredMember } from '../../types/zset/score-key.js';
import { compareScored } from '../../types/zset/sorted-set.js';
import { intersectionCountOf, setsOf } from '../set/algebra-commands.js';
import { checkReplySize } from '../table/reply-size.js';
import { combinationOf, type Name, requestOf } from '../zset/combinations.js';
import { membersReply } from '../zset/results.js';
import { membersHeader } from './ranges.js';

/** Yields the result in portions. `checkSize` is called with the number of members that the operation itself holds. */
type Operation = (
  steps: Steps,
  operands: readonly Operand[],
  aggregate: Aggregate,
  checkSize: (size: number) => void,
) => AsyncIterable<readonly ScoredMember[]>;

const union: Operation = async function* (steps, operands, aggregate, checkSize) {
  const totals: Totals = new Map();
  for (const { source, weight } of smallestFirst(operands)) {
    await steps.each(source.size, (from, to) => {
      addToTotals(totals, source.slice(from, to), weight, aggregate);
      checkSize(totals.size);
    });
  }
  const members = totals.values();
  yield* steps.portions(totals.size, (from, to) =>
    Array.from({ length: to - from }, () => members.next().value as ScoredMember),
  );
};

function intersection(steps: Steps, operands: readonly Operand[], aggregate: Aggregate) {
  const [{ source, weight }, ...others] = smallestFirst(operands) as [Operand, ...Operand[]];
  return steps.portions(source.size, (from, to) => commonMembers(source.slice(from, to), weight, others, aggregate));
}

const difference: Operation = async function* (steps, operands) {
  const [first, ...others] = operands.map(({ source }) => source) as [Source, ...Source[]];
  const excluded = new NameSet();
  for (const source of others.filter((other) => isCheaperToList(other, first))) {
    await steps.each(source.size, (from, to) => {
      for (const { member } of source.slice(from, to)) excluded.add(member);
    });
  }
  const asked = others.filter((other) => !isCheaperToList(other, first));
  yield* steps.portions(first.size, (from, to) => absentFrom(first.slice(from, to), excluded, asked));
};

const OPERATIONS: Readonly<Record<Name, Operation>> = {
  zunion: union,
  zinter: intersection,
  zdiff: difference,
};

function operandsOf(sets: readonly MemberTable[]): Operand[] {
  return sets.map((set) => ({ source: sourceOfSet(set), weight: 1 }));
}

/** Counts a long member in memory towards the size of its step. */
function charged(steps: Steps, entries: ScoredMember[]): ScoredMember[] {
  for (const { member } of entries) steps.keyspace.onRow(member.length);
  return entries;
}

async function resultOf(
  name: Name,
  ...[steps, operands, aggregate, checkSize]: Parameters<Operation>
): Promise<ScoredMember[]> {
  const result: ScoredMember[] = [];
  for await (const portion of OPERATIONS[name](steps, operands, aggregate, checkSize)) {
    for (const entry of portion) result.push(entry);
    checkSize(result.length);
  }
  return result;
}

/** SUNION, SINTER and SDIFF. */
export function combineSets(name: Name): StepwiseRead {
  return async (steps, args) => {
    const operands = await steps.run(() => operandsOf(setsOf(steps.keyspace, args.slice(1))));
    const result = await resultOf(name, steps, operands, AGGREGATES.sum, checkReplySize);
    const { length } = result;
    const members = (from: number, to: number): Uint8Array[] =>
      charged(steps, result.slice(from, to)).map(({ member }) => member);
    if (length <= COMPACT_MEMBERS_MAX) return steps.answer(new ReplySet(inIntsetOrder(members(0, length))));
    return steps.stream({ type: 'set', length }, length, members);
  };
}

/** ZUNION, ZINTER and ZDIFF. */
export function combineSortedSets(name: Name): StepwiseRead {
  return async (steps, args) => {
    const { keyspace } = steps;
    const { operands, aggregate, withScores } = await steps.run(() => combinationOf(keyspace, args, name));
    const result = await resultOf(name, steps, operands, aggregate, checkResultSize);
    const sorted = await sortInSteps(steps, result, compareScored);
    await steps.stream(membersHeader(steps, sorted.length, withScores), sorted.length, (from, to) =>
      membersReply(keyspace, charged(steps, sorted.slice(from, to)), withScores),
    );
  };
}

/** A limit of 0 means none. */
async function countCommon(steps: Steps, operands: readonly Operand[], limit: number): Promise<void> {
  const countMax = limit === 0 ? Infinity : limit;
  let count = 0;
  for await (const { length } of intersection(steps, operands, AGGREGATES.sum)) {
    count += length;
    if (count >= countMax) break;
  }
  await steps.answer(Math.min(count, countMax));
}

export const sintercard: StepwiseRead = async (steps, args) => {
  const { keys, limit } = intersectionCountOf(args);
  await countCommon(steps, await steps.run(() => operandsOf(setsOf(steps.keyspace, keys))), limit);
};

export const zintercard: StepwiseRead = async (steps, args) => {
  const { operands, limit } = await steps.run(() => requestOf(steps.keyspace, args, 1, 'zintercard', ['limit']));
  await countCommon(steps, operands, limit);
};
