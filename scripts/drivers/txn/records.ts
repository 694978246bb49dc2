/**
 * Records the transactions of one client process in a file that outlives it. A transaction gets one line when its
 * commit begins, and another when it ends. If both exist, the later one counts.
 */

import { closeSync, openSync, readdirSync, readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import type { NokvError } from '../../../src/base/errors.js';
import { RecordedTransaction } from '../../../src/tools/sim/check/transaction-history.js';
import type { KnownTransaction } from '../../../src/tools/sim/check/transaction-history.js';
import type { Op } from '../../../src/tools/sim/check/transactions.js';

export interface SavedTransaction extends KnownTransaction {
  /** False if the client died before the transaction ended. */
  readonly isOver: boolean;
  /** The reason why the transaction failed. */
  readonly reason: string | undefined;
}

/** The number of transaction ids per process. Its ids start at LIFE_IDS times the process number. */
const LIFE_IDS = 10_000_000;

/** Returns nanoseconds from a clock that all processes of a machine share. */
const now = (): number => Number(process.hrtime.bigint());

export class Records {
  readonly #file: number;
  #lastId: number;

  /** `life` is the number of the process, starting at 1. */
  constructor(directory: string, life: number) {
    this.#file = openSync(join(directory, `${life}.jsonl`), 'a');
    this.#lastId = life * LIFE_IDS;
  }

  begin(client: string, isPast = false): RecordedTransaction {
    return new RecordedTransaction(++this.#lastId, client, now, isPast);
  }

  /** Writes the record to the file before it returns. */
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

/** Reads the files of all processes, in the order in which the processes started. */
export function readRecords(directory: string): SavedTransaction[] {
  const names = readdirSync(directory).sort((a, b) => parseInt(a) - parseInt(b));
  return names.flatMap((name) => readFile(join(directory, name)));
}

function readFile(path: string): SavedTransaction[] {
  const found = new Map<number, SavedTransaction>();
  const lines = readFileSync(path, 'utf8').split('\n');
  // The text after the last line break is empty, or a partial line of a killed process.
  lines.pop();
  for (const line of lines) {
    const saved = JSON.parse(line) as SavedTransaction & { readonly ops: readonly PlainOp[] };
    const ops = saved.ops.map((op) => (op.type === 'range' ? { ...op, rows: new Map(op.rows) } : op));
    found.set(saved.id, { ...saved, ended: saved.ended, reason: saved.reason, ops });
  }
  return [...found.values()];
}
