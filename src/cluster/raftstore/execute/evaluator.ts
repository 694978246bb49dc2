/**
 * The interface between a store and the code that runs commands at a region's leader. The node passes its evaluators
 * in, so the store knows nothing of their commands. The store provides the rows, the time, exactly-once execution and
 * replication; followers apply plain row changes. See docs/internals/leader-execution.md.
 */

import type { FoundValue, RowOperation, Unchanged } from '../../rpc/messages/kv.js';

/**
 * The rows of one region, as one call sees them. Each method may throw, and has then had no effect:
 *
 * - NokvError NOKV_KEY_LOCKED if a transaction has locked a row;
 * - RESERVED if another client has the grant to write a row;
 * - UNAVAILABLE if the leader cannot serve the row now, for example because it lies in another region.
 *
 * The evaluator must then give up the command that made the call, and may go on with other commands.
 */
export interface LeaderRows {
  /** The leader's wall time in milliseconds. It is constant during a call, and decides which rows have expired. */
  readonly nowMs: number;
  /** True if the call cannot write. The store then keeps none of its output. */
  readonly isReadOnly: boolean;
  /** The caller must not modify the value. */
  get(family: number, key: Uint8Array): FoundValue | undefined;
  /** True if a row has neither been written nor has expired since it was read. */
  isUnchanged(read: Unchanged & { readonly rows: { readonly key: Uint8Array } }): boolean;
  /**
   * Adds all changes of one command to the call, or none. Later reads see them. The store retains the keys and values.
   */
  write(operations: readonly RowOperation[]): void;
}

/** Shared instances avoid the cost of capturing a stack trace. */
export const UNAVAILABLE = new Error('the leader cannot serve the row');
export const RESERVED = new Error('another client has reserved the row');

export interface Evaluation {
  readonly output: Uint8Array;
  /**
   * The output for a repeated request. It is stored in the log entry, so it should omit what the caller can safely ask
   * for again.
   */
  readonly storedOutput: Uint8Array;
  /**
   * - `decided`: the output depends on rows or on the time, so the response waits for a log entry.
   * - `declined`: no command has run, and the output says only why.
   * - `blocked`: like `declined`, and the only reason was RESERVED. The store evaluates the call again when the
   *   reservation has ended.
   */
  readonly state: 'decided' | 'declined' | 'blocked';
}

export interface Evaluator {
  /**
   * Runs the commands of a call. It shares the thread with Raft, so it must limit its time. It may be called again for
   * the same input if the store has discarded an evaluation, and must have no effect outside `rows`.
   * @throws to refuse the whole call, whose writes are then discarded
   */
  evaluate(input: Uint8Array, rows: LeaderRows): Evaluation;
}

/** The evaluators of a store, by their ids in `ExecuteCall.evaluator`. */
export type Evaluators = ReadonlyMap<number, Evaluator>;
