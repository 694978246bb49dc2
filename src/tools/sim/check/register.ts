/** The sequential model of a single row: a register with get, set and compare-and-swap. */

import type { Model, Operation } from './linearizable.js';

/** `undefined`: there is no row. */
export type Value = string | undefined;

export type RegisterCall =
  | { readonly kind: 'get'; readonly found: Value }
  | { readonly kind: 'set'; readonly value: Value }
  /** Compare-and-swap. `isDone` is undefined if the outcome is unknown. */
  | {
      readonly kind: 'swap';
      readonly expected: Value;
      readonly value: Value;
      readonly isDone: boolean | undefined;
    };

/** A state is "=value", or "" without a row. */
const stateOf = (value: Value): string => (value === undefined ? '' : `=${value}`);

export const REGISTER: Model<RegisterCall> = {
  initial: '',
  step: (state, call) => {
    if (call.kind === 'get') return stateOf(call.found) === state ? state : undefined;
    if (call.kind === 'set') return stateOf(call.value);
    const isDone = stateOf(call.expected) === state;
    if (call.isDone !== undefined && call.isDone !== isDone) return undefined;
    return isDone ? stateOf(call.value) : state;
  },
};

/** Stands for any write whose value no client read. */
const UNSEEN: RegisterCall = { kind: 'set', value: '?' };

/**
 * Drops the calls of unknown outcome that cannot affect the verdict: reads, and writes whose value no client observed.
 * An order without them is equally valid. A failed swap may have seen any value, so if the history has one, all such
 * writes stay and share one call object.
 */
export function withoutIdle(operations: readonly Operation<RegisterCall>[]): Operation<RegisterCall>[] {
  const isRefusal = ({ call }: Operation<RegisterCall>): boolean => call.kind === 'swap' && call.isDone === false;
  const hasRefusal = operations.some(isRefusal);
  const seen = new Set<string>();
  const left = new Set<Operation<RegisterCall>>();
  for (const operation of operations) {
    const { call, end } = operation;
    if (end === undefined) {
      if (call.kind !== 'get') left.add(operation);
    } else if (call.kind !== 'set') {
      seen.add(stateOf(call.kind === 'get' ? call.found : call.expected));
    }
  }
  const kept = new Set<Operation<RegisterCall>>();
  // A swap that is kept has itself observed a value, so repeat until the set stops growing.
  for (let size = -1; size !== kept.size;) {
    size = kept.size;
    for (const operation of left) {
      const { call } = operation;
      if (call.kind === 'get' || kept.has(operation) || !seen.has(stateOf(call.value))) continue;
      kept.add(operation);
      if (call.kind === 'swap') seen.add(stateOf(call.expected));
    }
  }
  return operations
    .filter((operation) => operation.end !== undefined || (hasRefusal ? left : kept).has(operation))
    .map((operation) => {
      const { begin, end, call } = operation;
      const isUnseen = end === undefined && call.kind === 'set' && !seen.has(stateOf(call.value));
      return isUnseen ? { begin, end, call: UNSEEN } : operation;
    });
}
