/**
 * A set of rows and key ranges, as the leader's queue compares them. Rows and bounds are `rowName` strings, which sort
 * like their keys.
 */

import { FIRST_KEY, type RowRange } from '../../../base/key-range.js';
import { rowName } from '../../../base/rows/row-name.js';
import type { RowKey } from '../../rpc/messages/txn.js';

/** The names in [start, end). */
export interface Span {
  readonly start: string;
  readonly end: string;
}

export interface RowSet {
  readonly names: Set<string>;
  readonly spans: Span[];
}

export function spanOf({ family, start = FIRST_KEY, end }: RowRange): Span {
  return {
    start: rowName(family, start),
    end: end === undefined ? rowName(family + 1, FIRST_KEY) : rowName(family, end),
  };
}

export function rowSetOf(keys: readonly RowKey[], ranges: readonly RowRange[] = []): RowSet {
  const names = new Set(keys.map(({ family, key }) => rowName(family, key)));
  return { names, spans: ranges.map(spanOf) };
}

export function addAll(set: RowSet, { names, spans }: RowSet): void {
  for (const name of names) set.names.add(name);
  for (const span of spans) if (!set.spans.some((one) => isSameSpan(one, span))) set.spans.push(span);
}

export const isSameSpan = (a: Span, b: Span): boolean => a.start === b.start && a.end === b.end;

/** True if the set has a row or a part of a range within the span. */
export function meetsSpan({ names, spans }: RowSet, { start, end }: Span): boolean {
  if (spans.some((one) => one.start < end && start < one.end)) return true;
  for (const name of names) if (start <= name && name < end) return true;
  return false;
}

/** True if the two sets have a row in common. */
export function meets(a: RowSet, b: RowSet): boolean {
  const [fewer, more] = a.names.size <= b.names.size ? [a.names, b.names] : [b.names, a.names];
  for (const name of fewer) if (more.has(name)) return true;
  return a.spans.some((span) => meetsSpan(b, span)) || b.spans.some((span) => meetsSpan(a, span));
}
