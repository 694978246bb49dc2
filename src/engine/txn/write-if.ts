/**
 * Conditional writes. Each runs as a transaction that reads the keys of the conditions and writes if they all hold. After a write
 * conflict the transaction is retried, so the result always reflects the conditions and not a race.
 */
import { compareArrays, detach } from '../../base/bytes.js';
import type { Env } from '../../base/env.js';
import { type BatchInput, conditionOf, NAMES, type Value, valueBytes } from '../requests.js';
import type { Durability } from '../options.js';
import { unmetCondition } from '../shown-key.js';
import type { Oracle } from './oracle.js';
import { runTransaction } from './run.js';
import type { Transaction, TxnPutOptions } from './transaction.js';

/** The limit can be high because every conflict means that another writer made progress. */
const RETRIES = 1000;

/** Applies validated operations atomically. @throws (rejects) ConflictError with reason `condition` if a condition fails */
export async function writeIf(
  oracle: Oracle,
  env: Pick<Env, 'clock' | 'random'>,
  given: readonly BatchInput[],
  durability: Durability,
): Promise<void> {
  const operations = given.map(detached);
  // Wait for earlier writes, so that the conditions see them.
  await oracle.untilVisible();
  const run = (transaction: Transaction): void => {
    for (const operation of operations) check(transaction, operation);
    for (const operation of operations) write(transaction, operation);
  };
  await runTransaction(oracle, env, run, { durability, retries: RETRIES, timeoutMs: 0 });
}

/** Copies the key and values of an operation, because the caller may reuse its buffers. */
function detached(operation: BatchInput): BatchInput {
  const copy = <T extends Value>(bytes: T): T =>
    typeof bytes === 'string' ? bytes : (detach(bytes, 0, bytes.length) as T);
  if (operation.type === 'deleteRange')
    return { ...operation, start: copy(operation.start), end: copy(operation.end) };
  const key = copy(operation.key);
  const { ifValue } = operation;
  if (ifValue !== undefined) valueBytes(ifValue);
  const condition = ifValue === undefined ? {} : { ifValue: copy(ifValue) };
  if (operation.type === 'del') return { ...operation, ...condition, key };
  return { ...operation, ...condition, key, value: copy(operation.value) };
}

function check(transaction: Transaction, operation: BatchInput): void {
  if (operation.type === 'deleteRange') return;
  const condition = conditionOf(operation);
  if (condition === undefined) return;
  const { key, columnFamily } = operation;
  const found = transaction.get(key, columnFamily === undefined ? {} : { columnFamily });
  const { value } = condition;
  const holds =
    value === undefined || found === undefined
      ? value === found
      : compareArrays(value, found) === 0;
  if (!holds) throw unmetCondition(key);
}

function write(transaction: Transaction, operation: BatchInput): void {
  switch (operation.type) {
    case 'put':
      transaction.put(operation.key, operation.value, optionsOf(operation, NAMES.laterPut));
      return;
    case 'del':
      transaction.del(operation.key, optionsOf(operation, NAMES.laterDelete));
      return;
    case 'deleteRange': {
      const { start, end } = operation;
      transaction.deleteRange(start, end, optionsOf(operation, NAMES.laterDelete));
    }
  }
}

function optionsOf(operation: BatchInput, names: ReadonlySet<string>): TxnPutOptions {
  return Object.fromEntries(Object.entries(operation).filter(([name]) => names.has(name)));
}
