/** The steps of transactions. A step that names an empty slot does nothing (program.ts). */

import type { Durability } from '../../src/engine/options.js';
import type { Isolation } from '../../src/engine/txn/transaction.js';
import type { ModelFamily } from '../support/model.js';
import type { Move, ScanSpec, WriteSpec } from './program.js';

export type TransactionStep =
  /**
   * Begins after `calls` have been in flight for `turns` turns, and sees only what is visible by then. Rolls back the
   * slot's old transaction.
   */
  | {
      readonly op: 'beginTxn';
      readonly slot: number;
      readonly isolation: Isolation;
      readonly isReadOnly: boolean;
      readonly detectsConflicts: boolean;
      readonly calls: readonly (readonly WriteSpec[])[];
      readonly turns: number;
    }
  | { readonly op: 'writeTxn'; readonly slot: number; readonly write: WriteSpec }
  | {
      readonly op: 'readTxn';
      readonly slot: number;
      readonly way: 'get' | 'has' | 'getMany';
      readonly keys: readonly string[];
      readonly family: ModelFamily;
    }
  /** Uses only the family, bounds, direction and limit of `scan`. */
  | {
      readonly op: 'scanTxn';
      readonly slot: number;
      readonly scan: ScanSpec;
      readonly way: 'take' | 'iterate' | 'async';
    }
  /** Each transaction has one iterator. */
  | { readonly op: 'openTxnIterator'; readonly slot: number; readonly scan: ScanSpec }
  | { readonly op: 'moveTxnIterator'; readonly slot: number; readonly moves: readonly Move[] }
  | { readonly op: 'savepoint' | 'rollbackTxn'; readonly slot: number }
  /** Rolls back to the savepoint `back` positions before the last one, wrapping around if there are fewer. */
  | { readonly op: 'rollbackTo'; readonly slot: number; readonly back: number }
  /** Alternately issues the i-th call and the commit of the i-th slot, without waiting for any. */
  | {
      readonly op: 'commitTxns';
      readonly slots: readonly number[];
      readonly calls: readonly (readonly WriteSpec[])[];
      readonly durability?: Durability;
    };

export type TransactionOp = TransactionStep['op'];

export const TXN_SLOTS = 4;

export function isTransactionStep(step: { readonly op: string }): step is TransactionStep {
  return OPS.has(step.op);
}

const OPS: ReadonlySet<string> = new Set<TransactionOp>([
  'beginTxn',
  'writeTxn',
  'readTxn',
  'scanTxn',
  'openTxnIterator',
  'moveTxnIterator',
  'savepoint',
  'rollbackTxn',
  'rollbackTo',
  'commitTxns',
]);
