/**
 * What the clients of one process write down, line by line, in a file that outlives it: a transaction when its commit begins, and again when
 * it is over. Of those that have both, the later one counts.
 */
import { closeSync, openSync, readFileSync, writeSync } from 'node:fs';
import type { NokvError } from '../../../src/base/errors.js';
import { RecordedTransaction } from '../../../src/sim/check/transaction-history.js';
import type { KnownTransaction } from '../../../src/sim/check/transaction-history.js';
import type { Op } from '../../../src/sim/check/transactions.js';

export interface SavedTransaction extends KnownTransaction {
  /** False: its client has died meanwhile. */
  readonly isOver: boolean;
  /** Why it did not go well. */
  readonly reason: string | undefined;
}

/** Of one process: they are numbered from LIFE_IDS times the number of the process. */
const LIFE_IDS = 10_000_000;

/** Nanoseconds of a clock that all processes of a machine share. */
const now = (): number => Number(process.hrtime.bigint());

export class Records {
  readonly #file: number;
  #lastId: number;

  /** `life`: number of the process, from 1. */
  constructor(path: string, life: number) {
    this.#file = openSync(path, 'a');
    this.#lastId = life * LIFE_IDS;
  }

  begin(client: string, isPast = false): RecordedTransaction {
    return new RecordedTransaction(++this.#lastId, client, now, isPast);
  }

  /** In the file before it returns. */
  save(txn: KnownTransaction, isOver: boolean, error?: NokvError): void {
    const { id, client, ops, began, ended, end } = txn;
    const reason = error?.details['reason'] ?? error?.code;
    const plain = ops.map((op) => (op.type === 'range' ? { ...op, rows: [...op.rows] } : op));
    const saved = { id, client, ops: plain, began, ended, end, isOver, reason };
    writeSync(this.#file, `${JSON.stringify(saved)}\n`);
  }

  close(): void {
    closeSync(this.#file);
  }
}

type PlainOp = Op | { readonly type: 'range'; readonly rows: readonly [string, never][] };

export function readRecords(path: string): readonly SavedTransaction[] {
  const found = new Map<number, SavedTransaction>();
  const lines = readFileSync(path, 'utf8').split('\n');
  // Behind the last line break: nothing, or what a process was writing when it was killed.
  lines.pop();
  for (const line of lines) {
    const saved = JSON.parse(line) as SavedTransaction & { readonly ops: readonly PlainOp[] };
    const ops = saved.ops.map((op) =>
      op.type === 'range' ? { ...op, rows: new Map(op.rows) } : op,
    );
    found.set(saved.id, { ...saved, ended: saved.ended, reason: saved.reason, ops });
  }
  return [...found.values()];
}
