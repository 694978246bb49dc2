/**
 * The mixed batches of a cluster client, each of which is one transaction. A *group* of them has one place in the queue
 * of each of its collections, and starts when it has reached the head of all. It takes these places at one instant, so
 * two groups never wait for each other. The batches of a group share no key, so they commit side by side, unless they
 * share a unique value (claim-order.ts).
 */

import { conditionOf, isAtomic } from '../../../base/arguments/checks.js';
import type { BatchInput } from '../../../base/arguments/types.js';
import { hasCode, typeError } from '../../../base/errors.js';
import { isBytes } from '../../../base/realms.js';
import { unmetCondition } from '../../../engine/shown-key.js';
import { idOf } from '../collection-keys.js';
import type { ByteTransaction } from '../host.js';
import { hasRange } from '../write/range-deletes.js';
import { holds, IndexedRowWriter } from '../write/row-writer.js';
import type { MixedBatch } from '../write/writes.js';
import { ClaimOrder, type MayCommit } from './claim-order.js';

const GROUP_BATCHES_MAX = 64;

/** Maps each stored key to true if all of its operations are additions, whose order does not matter. */
type KeyUses = Map<string, boolean>;

export class BatchGroup {
  readonly queueCount: number;
  readonly #uses: KeyUses = new Map();
  readonly #order = new ClaimOrder();
  readonly #commits: Promise<void>[] = [];
  readonly #started: Promise<void>;
  #start!: () => void;
  #cancel!: (error: unknown) => void;
  #arrivals = 0;
  #isSealed = false;

  constructor(queueCount: number) {
    this.queueCount = queueCount;
    this.#started = new Promise((resolve, reject) => {
      [this.#start, this.#cancel] = [resolve, reject];
    });
  }

  /**
   * Returns the result of the batch, or undefined if the batch needs a new group. An empty group takes any
   * batch. @throws TypeError
   */
  tryAdd(batch: MixedBatch): Promise<void> | undefined {
    const isAlone =
      batch.plain.some(({ type }) => type === 'deleteRange') || batch.defined.some(({ writes }) => hasRange(writes));
    if (this.#isSealed || (isAlone && this.#commits.length > 0)) return undefined;
    const uses = keyUsesOf(batch);
    for (const [id, onlyAdds] of uses) {
      if (this.#uses.has(id) && !(onlyAdds && this.#uses.get(id) === true)) return undefined;
    }
    for (const [id, onlyAdds] of uses) this.#uses.set(id, onlyAdds);
    const committed = this.#started.then(() => this.#order.run((mayCommit) => commit(batch, mayCommit)));
    this.#isSealed = this.#commits.push(committed) === GROUP_BATCHES_MAX || isAlone;
    return committed;
  }

  /**
   * The task of the group in each queue. It rejects after a timeout, so that the queue also fails the calls that have
   * waited as long.
   */
  async arrive(): Promise<void> {
    if (++this.#arrivals === this.queueCount) {
      this.#isSealed = true;
      this.#start();
    }
    await this.#started;
    for (const result of await Promise.allSettled(this.#commits)) {
      if (result.status === 'rejected' && hasCode(result.reason, 'NOKV_TIMEOUT')) throw result.reason as Error;
    }
  }

  /** Fails the batches, unless they have started. */
  cancel(error: unknown): void {
    this.#isSealed = true;
    this.#cancel(error);
  }
}

function keyUsesOf({ defined, plain }: MixedBatch): KeyUses {
  const uses: KeyUses = new Map();
  for (const { writes } of defined) for (const { id } of writes) uses.set(id, false);
  for (const operation of plain) {
    if (operation.type === 'deleteRange') continue;
    const { key, type } = operation;
    if (typeof key !== 'string' && !isBytes(key)) {
      throw typeError('Cannot use key: it must be a string or a Uint8Array');
    }
    const id = idOf(Buffer.from(key));
    uses.set(id, type === 'add' && uses.get(id) !== false);
  }
  return uses;
}

async function commit({ defined, plain, checked }: MixedBatch, mayCommit: MayCommit): Promise<void> {
  if (checked !== undefined) await checked;
  const { keys: first } = defined[0] as MixedBatch['defined'][number];
  return first.transaction(async (transaction) => {
    const parts = defined.map(({ keys, writes }) => ({
      writer: new IndexedRowWriter(keys, transaction),
      writes,
    }));
    const refusals = await Promise.all([
      ...plain.map((operation) => refusalOf(transaction, operation)),
      ...parts.map(async ({ writer, writes }) => (await writer.apply([writes]))[0]),
    ]);
    if (!(await mayCommit(parts.flatMap(({ writer }) => writer.claims)))) return transaction.rollback();
    for (const refusal of refusals) if (refusal !== undefined) throw refusal;
    for (const operation of plain) buffer(transaction, operation);
  });
}

/** Evaluates the condition of a plain operation. The commit validates this read. */
async function refusalOf(transaction: ByteTransaction, operation: BatchInput): Promise<Error | undefined> {
  if (isAtomic(operation) || operation.type === 'deleteRange') return undefined;
  const condition = conditionOf(operation);
  if (condition === undefined) return undefined;
  const { key, columnFamily } = operation;
  const row = await transaction.getEntry(Buffer.from(key), { columnFamily });
  return holds(condition, row ?? { value: undefined, version: 0 }) ? undefined : unmetCondition(key, condition);
}

/** Buffers a plain operation. The leader resolves the atomic ones, so they cause no conflict. */
function buffer(transaction: object, operation: object): void {
  const { type, key, value, start, end, ...rest } = operation as Pick<BatchInput, 'type'> & Record<string, unknown>;
  const { ifAbsent: _absent, ifValue: _value, ifVersion: _version, ...options } = rest;
  const operands = type === 'deleteRange' ? [start, end] : type === 'del' ? [key] : [key, value];
  (transaction as Record<typeof type, (...args: unknown[]) => void>)[type](...operands, options);
}
