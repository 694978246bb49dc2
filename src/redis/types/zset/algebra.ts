/**
 * Union, intersection and difference of sorted sets and plain sets. Results have no order. Scores are combined from the
 * smallest source on, as in Redis: a sum of doubles depends on the order.
 */

import { watchName } from '../../backend.js';
import { portionsOf } from '../../keyspace/portions.js';
import { RedisError } from '../../protocol/reply.js';
import { ELEMENT_STEPS, spend } from '../../time-slice.js';
import { NameSet, refOf } from '../table/member-ref.js';
import type { MemberTable } from '../table/member-table.js';
import { slotRange } from '../table/members.js';
import type { ScoredMember } from './score-key.js';
import { compareScored, type SortedSet } from './sorted-set.js';

const PORTION_FIRST = 128;
/** The size limit for a result, which is sorted in memory. */
const RESULT_MEMBERS_MAX = 5_000_000;
const TOO_LARGE = new RedisError(`ERR the result has more than ${RESULT_MEMBERS_MAX} members`);

export type Source = Pick<SortedSet, 'size' | 'isRemote' | 'slice' | 'score' | 'prefetchScores'>;

export interface Operand {
  readonly source: Source;
  readonly weight: number;
}

export type Aggregate = (total: number, score: number) => number;
export type Operation = (operands: readonly Operand[], aggregate: Aggregate) => Iterable<ScoredMember>;

export const AGGREGATES = {
  sum: (total, score) => zeroIfNaN(total + score),
  min: (total, score) => (score < total ? score : total),
  max: (total, score) => (score > total ? score : total),
} satisfies Record<string, Aggregate>;

/** Every member of a plain set has the score 1. */
export function sourceOfSet(set: MemberTable): Source {
  return {
    size: set.size,
    isRemote: set.isRemote,
    slice: (from, to) =>
      Array.from(
        set.namesAt(() => slotRange(from, to)),
        (member) => ({ member, score: 1 }),
      ),
    score: (member) => (set.has(member) ? 1 : undefined),
    prefetchScores: (members) => set.rows?.prefetch(members),
  };
}

/** The members of a union so far, by their refs. */
export type Totals = Map<string, { member: Uint8Array; score: number }>;

/** @throws RedisError when the result is too large */
export function checkResultSize(size: number): void {
  if (size > RESULT_MEMBERS_MAX) throw TOO_LARGE;
}

/** @throws RedisError when the result is too large */
export function union(operands: readonly Operand[], aggregate: Aggregate): Iterable<ScoredMember> {
  for (const { source } of operands) checkResultSize(source.size);
  const totals: Totals = new Map();
  for (const { source, weight } of smallestFirst(operands)) {
    for (const portion of portions(source)) {
      addToTotals(totals, portion, weight, aggregate);
      checkResultSize(totals.size);
    }
  }
  return totals.values();
}

export function addToTotals(
  totals: Totals,
  portion: readonly ScoredMember[],
  weight: number,
  aggregate: Aggregate,
): void {
  for (const { member, score } of portion) {
    const weighted = zeroIfNaN(score * weight);
    const name = watchName(refOf(member));
    const total = totals.get(name);
    if (total === undefined) totals.set(name, { member, score: weighted });
    else total.score = aggregate(total.score, weighted);
  }
}

export function* intersection(operands: readonly Operand[], aggregate: Aggregate): Generator<ScoredMember> {
  const [{ source, weight }, ...others] = smallestFirst(operands) as [Operand, ...Operand[]];
  for (const portion of portions(source)) yield* commonMembers(portion, weight, others, aggregate);
}

/** Returns the members of a portion of the first operand that all other operands have too. */
export function commonMembers(
  portion: readonly ScoredMember[],
  firstWeight: number,
  others: readonly Operand[],
  aggregate: Aggregate,
): ScoredMember[] {
  let common = portion.map(({ member, score }) => ({
    member,
    score: zeroIfNaN(score * firstWeight),
  }));
  for (const { source, weight } of others) {
    prefetch(source, common);
    spend(ELEMENT_STEPS * common.length);
    common = common.flatMap(({ member, score }) => {
      const other = source.score(member);
      return other === undefined ? [] : { member, score: aggregate(score, other * weight) };
    });
  }
  return common;
}

/**
 * Much smaller sources are read once; in the others each member is looked up. The cost is therefore bounded by the
 * input size.
 */
export function* difference(operands: readonly Operand[]): Generator<ScoredMember> {
  const [first, ...others] = operands.map(({ source }) => source) as [Source, ...Source[]];
  const excluded = new NameSet();
  const asked: Source[] = [];
  for (const source of others) {
    if (!isCheaperToList(source, first)) asked.push(source);
    else for (const portion of portions(source)) for (const { member } of portion) excluded.add(member);
  }
  for (const portion of portions(first)) yield* absentFrom(portion, excluded, asked);
}

/** True if reading all of `source` costs less than looking up each member of `first` in it. */
export function isCheaperToList(source: Source, first: Source): boolean {
  return 4 * source.size < first.size;
}

/** Returns the members of a portion that are neither excluded nor in one of the sources. */
export function absentFrom(
  portion: readonly ScoredMember[],
  excluded: NameSet,
  sources: readonly Source[],
): ScoredMember[] {
  let rest = portion.filter(({ member }) => !excluded.has(member));
  for (const source of sources) {
    prefetch(source, rest);
    spend(ELEMENT_STEPS * rest.length);
    rest = rest.filter(({ member }) => source.score(member) === undefined);
  }
  return rest;
}

/** A result in the order of a sorted set. `checkSize` is called as it grows. @throws RedisError when it is too large */
export function sorted(result: Iterable<ScoredMember>, checkSize?: (size: number) => void): ScoredMember[] {
  const entries: ScoredMember[] = [];
  for (const entry of result) {
    if (entries.push(entry) > RESULT_MEMBERS_MAX) throw TOO_LARGE;
    checkSize?.(entries.length);
  }
  return entries.sort(compareScored);
}

function* portions(source: Source): Generator<ScoredMember[]> {
  for (const [from, to] of portionsOf(0, source.size, source.isRemote, PORTION_FIRST)) {
    yield source.slice(from, to);
  }
}

function prefetch(source: Source, entries: readonly ScoredMember[]): void {
  source.prefetchScores(() => entries.map(({ member }) => member));
}

export function smallestFirst(operands: readonly Operand[]): Operand[] {
  return operands.toSorted((a, b) => a.source.size - b.source.size);
}

function zeroIfNaN(value: number): number {
  return Number.isNaN(value) ? 0 : value;
}
