/**
 * Chooses the key or the index that a query reads. The library and the filters of the commands share this rule:
 *
 * Of the access paths that give the requested order, take the one with the most leading fields that the conditions fix.
 * A range on the next field breaks a tie, and then the key or the earlier index wins.
 */

import type { IndexShape, RowForm } from '../format/definition.js';

/** The key of a collection, or one of its indexes. */
export interface AccessPath<I> {
  /** Undefined for the key. */
  readonly index: I | undefined;
  /** The fields whose values can bound a read. */
  readonly fields: readonly string[];
  /** The fields by which the path sorts its rows. An index sorts by the key after its own fields. */
  readonly order: readonly string[];
  /** The fields with `ignoreCase`. They give neither an order nor a range, and an equality on them must be tested. */
  readonly folded: readonly string[];
  readonly isSparse: boolean;
  /** True if no two rows have the same values in the fields of `order`. */
  readonly isTotal: boolean;
}

/** What the planner needs to know of a condition. Only the kind `null` matches a missing field. */
export interface Constraint {
  readonly kind: 'equal' | 'null' | 'range';
  readonly field: string;
}

export interface Plan<I, C> {
  readonly path: AccessPath<I>;
  /** The conditions that fix the leading fields of the path, in the order of those fields. */
  readonly fixed: readonly C[];
  /** The range on the next field, if the path can serve it. */
  readonly ranged: C | undefined;
}

/** Returns the key and the usable indexes, in the order in which they win a tie. */
export function accessPathsOf<I extends IndexShape>({ key = [] }: RowForm, indexes: readonly I[]): AccessPath<I>[] {
  const keyFields = [key].flat();
  const isTotal = keyFields.length > 0;
  // An index with `each` repeats some rows and omits others.
  const ofIndexes = indexes
    .filter(({ each }) => each === undefined)
    .map((index) => {
      // The arrays of an index are frozen, and V8 iterates faster over plain copies.
      const [fields, folded, isSparse] = [[...index.fields], [...(index.ignoreCase ?? [])], index.sparse ?? false];
      return { index, fields, order: [...new Set([...fields, ...keyFields])], folded, isSparse, isTotal };
    });
  return [
    { index: undefined, fields: keyFields, order: keyFields, folded: [], isSparse: false, isTotal },
    ...ofIndexes,
  ];
}

/** Returns undefined if no path gives the order. If a field has several conditions, only the first one counts. */
export function planOf<I, C extends Constraint>(
  paths: readonly AccessPath<I>[],
  conditions: readonly C[],
  orderBy: readonly string[],
): Plan<I, C> | undefined {
  const wanted = orderBy.length === 0 ? orderBy : freeFields(orderBy, conditions);
  let best: Plan<I, C> | undefined;
  let bestScore = -1;
  for (const path of paths) {
    if (path.isSparse && !path.fields.every((field) => excludesNull(conditionOn(field, conditions)))) continue;
    if (wanted.length > 0 && !givesOrder(path, wanted, conditions)) continue;
    const fixed: C[] = [];
    let ranged: C | undefined;
    for (const field of path.fields) {
      const condition = conditionOn(field, conditions);
      if (!isFixing(condition)) {
        if (!path.folded.includes(field)) ranged = condition;
        break;
      }
      fixed.push(condition as C);
    }
    const score = 2 * fixed.length + Number(ranged !== undefined);
    if (score <= bestScore) continue;
    best = { path, fixed, ranged };
    bestScore = score;
  }
  return best;
}

/** Returns the fields of an index that would serve a query in this order. */
export function fieldsToDeclare(conditions: readonly Constraint[], orderBy: readonly string[]): string[] {
  return [...conditions.filter(isFixing).map(({ field }) => field), ...freeFields(orderBy, conditions)];
}

/** A field with a fixed value does not affect an order, and neither does one that follows a total order. */
function givesOrder(path: AccessPath<unknown>, wanted: readonly string[], conditions: readonly Constraint[]): boolean {
  const free = freeFields(path.order, conditions);
  return wanted.every((field, at) =>
    at < free.length ? field === free[at] && !path.folded.includes(field) : path.isTotal,
  );
}

function freeFields(fields: readonly string[], conditions: readonly Constraint[]): readonly string[] {
  return fields.filter((field) => !isFixing(conditionOn(field, conditions)));
}

function conditionOn<C extends Constraint>(field: string, conditions: readonly C[]): C | undefined {
  for (const condition of conditions) if (condition.field === field) return condition;
  return undefined;
}

const isFixing = (condition: Constraint | undefined): boolean => condition !== undefined && condition.kind !== 'range';

const excludesNull = (condition: Constraint | undefined): boolean =>
  condition !== undefined && condition.kind !== 'null';
