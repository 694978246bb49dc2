/**
 * Runs transaction steps on the model. It predicts which transactions commit, and accepts the database's result where
 * both outcomes are allowed.
 */

import type { Model, ModelSnapshot, ModelWrite } from '../support/model.js';
import { type Answer, differenceOf } from './answers.js';
import { type Forecast, ModelTransaction, ModelTransactionIterator } from './model-transaction.js';
import type { WriteSpec } from './program.js';
import type { TransactionStep } from './transaction-steps.js';

type StepOf<Op extends TransactionStep['op']> = Extract<TransactionStep, { op: Op }>;

/** The services that the model of the whole run provides to transactions. */
export interface TransactionsHost {
  readonly model: Model;
  modelWrite(write: WriteSpec): ModelWrite;
  /** Applies the writes of one call, and returns the sequence number of the last one. */
  write(writes: readonly ModelWrite[]): number;
  /** True if `seq` belongs to the last write of a call. */
  isEnd(seq: number): boolean;
}

export class ModelTransactions {
  readonly #host: TransactionsHost;
  readonly #open: Map<number, ModelTransaction>;

  constructor(host: TransactionsHost) {
    this.#host = host;
    this.#open = new Map();
  }

  /** Ends all transactions, as a close or a crash does. */
  clear(): void {
    this.#open.clear();
  }

  /** Returns the snapshots of the open transactions. */
  snapshots(): ModelSnapshot[] {
    return [...this.#open.values()].map((one) => one.snapshot);
  }

  /** Predicts the outcome of a commit now. Returns undefined if there is no such transaction. */
  forecast(slot: number): Forecast | undefined {
    return this.#open.get(slot)?.forecast();
  }

  /**
   * Applies a commit that was in flight during a crash, so its result was never seen. `order` is the order in which the
   * database wrote the batch.
   */
  commitBlindly(slot: number, order: string): string | undefined {
    const transaction = this.#open.get(slot) as ModelTransaction;
    if (transaction.forecast() !== 'commit') return undefined;
    const batch = inOrder(transaction.batch(), order);
    if (typeof batch === 'string') return batch;
    if (batch.length > 0) this.#host.write(batch);
    return undefined;
  }

  /** Applies the step. Returns what is wrong with the result, or undefined if it is correct. */
  judge(step: TransactionStep, answer: Answer): string | undefined {
    if (step.op === 'beginTxn') return this.#begin(step, answer);
    if (step.op === 'commitTxns') return this.#commit(step, answer);
    const transaction = this.#open.get(step.slot);
    const expected = transaction === undefined ? undefined : this.#answer(step, transaction);
    return differenceOf(answer, expected);
  }

  #answer(step: Exclude<TransactionStep, { op: 'beginTxn' | 'commitTxns' }>, transaction: ModelTransaction): Answer {
    switch (step.op) {
      case 'writeTxn':
        if (transaction.options.isReadOnly) return ['NOKV_READ_ONLY'];
        transaction.write(this.#host.modelWrite(step.write));
        return undefined;
      case 'readTxn': {
        const values = step.keys.map((key) => transaction.get(step.family, key) ?? null);
        return step.way === 'has' ? values.map((value) => String(value !== null)) : values;
      }
      case 'scanTxn': {
        const { family, range, reverse, limit, keysOnly } = step.scan;
        const rows = transaction.scan(family, range, reverse, limit);
        return rows.flatMap(({ key, value }) => [key, keysOnly ? '' : value]);
      }
      case 'openTxnIterator':
        transaction.iterator?.noteReads();
        transaction.iterator = new ModelTransactionIterator(transaction, step.scan.family, step.scan.range);
        return undefined;
      case 'moveTxnIterator': {
        const { iterator } = transaction;
        return iterator && step.moves.flatMap((move) => iterator.move(move));
      }
      case 'savepoint':
        transaction.savepoint();
        return undefined;
      case 'rollbackTo': {
        const last = transaction.savepoints - 1;
        if (last >= 0) transaction.rollbackTo(step.back > last ? last : last - step.back);
        return undefined;
      }
      case 'rollbackTxn':
        this.#open.delete(step.slot);
        return undefined;
    }
  }

  /**
   * The result consists of the number of calls that were acknowledged at begin, and the transaction's read sequence
   * number.
   */
  #begin(step: StepOf<'beginTxn'>, answer: Answer): string | undefined {
    const { model } = this.#host;
    const [acknowledged, seq] = (answer ?? []).map(Number) as [number, number];
    let low = model.seq;
    step.calls.forEach((writes, i) => {
      this.#write(writes);
      if (i < acknowledged) low = model.seq;
    });
    const snapshot = { seq, createdMs: model.nowMs };
    this.#open.set(step.slot, new ModelTransaction(model, snapshot, step));
    if (seq < low) return `it reads at ${seq}, ${low} is acknowledged`;
    if (seq > model.seq) return `it reads at ${seq}, there are ${model.seq} writes`;
    return this.#host.isEnd(seq) ? undefined : `it reads at ${seq}, not the end of a call`;
  }

  /**
   * For each slot, the result has the transaction's outcome, the last sequence number of its writes, and its batch in
   * write order. A slot without a transaction has three nulls.
   */
  #commit(step: StepOf<'commitTxns'>, answer: Answer = []): string | undefined {
    for (let i = 0; i < Math.max(step.calls.length, step.slots.length); i++) {
      this.#write(step.calls[i]);
      const slot = step.slots[i];
      if (slot === undefined) continue;
      const [end = null, seq, order = null] = answer.slice(3 * i, 3 * i + 3);
      const transaction = this.#open.get(slot);
      this.#open.delete(slot);
      const wrong = transaction
        ? this.#end(transaction, end, Number(seq), order ?? '')
        : end === null
          ? undefined
          : 'there is no such transaction';
      if (wrong !== undefined) return `the commit of slot ${slot}, ${String(end)}: ${wrong}`;
    }
    return undefined;
  }

  #end(transaction: ModelTransaction, end: string | null, seq: number, order: string): string | undefined {
    const forecast = transaction.forecast();
    if (end !== 'committed') {
      if (end !== 'conflict' && end !== 'history') return 'neither committed nor in conflict';
      return end === 'conflict' && forecast === 'commit' ? 'no write conflicted with it' : undefined;
    }
    if (forecast === 'conflict') return `a conflicting write came after ${transaction.snapshot.seq}`;
    const batch = inOrder(transaction.batch(), order);
    if (typeof batch === 'string') return batch;
    if (batch.length === 0) return seq === 0 ? undefined : `its number is ${seq} without a write`;
    const expected = this.#host.write(batch);
    return seq === expected ? undefined : `its number is ${seq}, expected ${expected}`;
  }

  #write(writes: readonly WriteSpec[] | undefined): void {
    if (writes !== undefined) this.#host.write(writes.map((one) => this.#host.modelWrite(one)));
  }
}

/** Returns the name that identifies a write in an order. */
export function nameInOrder(type: string, family: string, key: string): string {
  return JSON.stringify([type, family, key]);
}

/** Sorts the writes by `order`, a JSON list of names. Returns an error message if the names do not match the writes. */
function inOrder(writes: readonly ModelWrite[], order: string): ModelWrite[] | string {
  const names = JSON.parse(order) as string[];
  const left = writes.map((write) => {
    const key = write.type === 'deleteRange' ? write.start : write.key;
    return { name: nameInOrder(write.type, write.family, key), write };
  });
  const ordered: ModelWrite[] = [];
  for (const name of names) {
    const at = left.findIndex((one) => one.name === name);
    if (at < 0) return `it writes ${name}, which it should not`;
    ordered.push((left.splice(at, 1)[0] as { write: ModelWrite }).write);
  }
  const [missing] = left;
  return missing === undefined ? ordered : `it does not write ${missing.name}`;
}
