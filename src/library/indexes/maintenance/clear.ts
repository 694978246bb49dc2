/**
 * Deletes any number of keys of a defined collection in atomic steps, for `clear`, `drop` and the entries of a dropped
 * index.
 *
 * Each step is a transaction that reads the definition. The collection may be dropped and defined again between two
 * steps, with the same key prefixes and index ids. The steps then end, because everything that they had to delete is
 * gone.
 *
 * The steps of a call share one sync at its end. A power loss before that leaves a prefix of them, like any other
 * interruption.
 */

import { OWN_SYNC } from '../../../base/arguments/checks.js';
import type { Durability, WriteOptions } from '../../../base/arguments/types.js';
import type { Awaitable } from '../../../base/awaitable.js';
import { NokvError } from '../../../base/errors.js';
import { type CollectionKeys, idOf } from '../collection-keys.js';
import { decodeDefinition, type Definition, encodeDefinition } from '../format/definition.js';
import { internalPrefixOf } from '../format/layout.js';
import type { ByteRange, ByteReads, ByteTransaction } from '../host.js';
import { entryBytesIn } from '../write/array-load.js';
import { IndexedRowWriter } from '../write/row-writer.js';
import { plainWrite } from '../write/writes.js';
import { hasRows, readStep, type Step } from './steps.js';

/** The number of keys in a step that decodes no rows. */
export const STEP_KEYS = 5000;

class Steps {
  readonly keys: CollectionKeys;
  /** The definition that the first step has read. */
  #first: Definition | undefined;
  #hasCommitted = false;
  readonly #options: WriteOptions;

  constructor(keys: CollectionKeys, first?: Definition, durability?: Durability) {
    this.keys = keys;
    this.#options = keys.stepOptions(durability);
    this.#first = first;
  }

  /** Runs a step. Returns undefined without running it if the collection has been dropped since the first step. */
  async run<T>(
    step: (transaction: ByteTransaction, bytes: Uint8Array) => Awaitable<T>,
    options = this.#options,
  ): Promise<T | undefined> {
    const { keys } = this;
    if (this.#hasCommitted) await keys.host.env.clock.nextTurn();
    const result = await keys.transaction(async (transaction) => {
      const bytes = await transaction.get(keys.definitionKey);
      const { generation } = (this.#first ??= keys.definitionOf(bytes));
      if (bytes === undefined || decodeDefinition(bytes, keys.name).generation !== generation) return undefined;
      return step(transaction, bytes);
    }, options);
    this.#hasCommitted = true;
    return result;
  }

  /** Awaits the steps of a call. After the first step, an error has the outcome `unknown`, and this hint. */
  async report(running: Promise<void>, hint: string): Promise<void> {
    await running.catch((cause: unknown) => {
      if (!this.#hasCommitted || !(cause instanceof NokvError)) throw cause;
      const { code, message, details, retryable } = cause;
      throw new NokvError(code, message, { details, retryable, hint, outcome: 'unknown', cause });
    });
  }
}

/** Implements `clear`. `range` has stored keys as its bounds. */
export function clearRows(keys: CollectionKeys, range: ByteRange, options: WriteOptions): Promise<void> {
  const steps = new Steps(keys, undefined, options.durability);
  const deleteAll = async (): Promise<void> => {
    await deleteRows(steps, range);
    if ((options.durability ?? keys.host.durability) === 'disk') await keys.syncCommits();
  };
  return steps.report(deleteAll(), 'A part of the range has been deleted; call clear again');
}

/** The entries of every row must be found, so the rows are deleted one by one. */
async function deleteRows(steps: Steps, range: ByteRange): Promise<void> {
  const { keys } = steps;
  let after: Uint8Array | undefined;
  do {
    after = await steps.run(async (transaction, definition) => {
      const indexes = keys.maintainedOf(definition);
      const extraBytes = entryBytesIn(keys, indexes);
      const { rows, last } = await readStep(transaction, range, after, { extraBytes });
      const deletes = rows.map(({ key }) => plainWrite(Buffer.from(key), undefined));
      await new IndexedRowWriter(keys, transaction, indexes).apply([deletes]);
      return last;
    });
  } while (after !== undefined);
}

/** Implements `drop`. Until its last step, the collection is intact apart from the rows that it has lost. */
export async function dropCollection(keys: CollectionKeys): Promise<void> {
  // An empty transaction syncs too, which a call needs that repeats a drop with an unknown outcome.
  const bytes = await keys.transaction((reads) => reads.get(keys.definitionKey), OWN_SYNC);
  if (bytes === undefined) return;
  const steps = new Steps(keys, keys.definitionOf(bytes));
  const deleteAll = async (): Promise<void> => {
    do await deleteRows(steps, { prefix: keys.format.prefix });
    while (await steps.run((transaction) => deleteRest(keys, transaction)));
    await keys.syncCommits();
  };
  await steps.report(deleteAll(), 'A part of the collection has been deleted; call drop again');
}

/**
 * Deletes the definition with all other keys, if they fit into this step. That includes the rows which writers have
 * added meanwhile, so these writers cannot keep a drop from ending. Returns true if keys remain.
 */
async function deleteRest(keys: CollectionKeys, transaction: ByteTransaction): Promise<boolean> {
  const prefix = internalPrefixOf(keys.plainPrefix);
  const { rows, last } = await readKeys(transaction, prefix, undefined);
  // Without rows, no index needs any of its entries.
  if (last !== undefined && (await hasRows(transaction, keys.format.prefix))) return true;
  // A range delete also covers the expired keys, which would reappear if the clock of an embedded database were set
  // back.
  if (last === undefined && keys.host.isEmbedded) transaction.clear({ prefix });
  const spared = last && idOf(keys.definitionKey);
  for (const { key } of rows) if (idOf(key) !== spared) transaction.del(key);
  return last !== undefined;
}

/**
 * Deletes the entries of the ids that a definition lists as garbage. No transaction that writes to them can commit any
 * more.
 */
export async function sweep(keys: CollectionKeys, definition: Definition): Promise<void> {
  const { garbage: ids } = definition;
  if (ids.length === 0) return;
  const steps = new Steps(keys, definition);
  for (const id of ids) await deleteEntries(steps, id);
  await steps.run((transaction, bytes) => {
    const now = keys.definitionOf(bytes);
    const garbage = now.garbage.filter((id) => !ids.includes(id));
    for (const id of now.garbage) if (ids.includes(id)) transaction.del(keys.positionKey(id));
    transaction.put(keys.definitionKey, encodeDefinition({ ...now, garbage }));
  }, OWN_SYNC);
}

async function deleteEntries(steps: Steps, id: number): Promise<void> {
  const { keys } = steps;
  const { isEmbedded, store } = keys.host;
  const prefix = keys.entriesPrefix(id);
  let after: Uint8Array | undefined;
  do {
    // Every key under the prefix is garbage, so the commit need not validate this read.
    const step = isEmbedded ? undefined : await readKeys(store, prefix, after);
    after = await steps.run((transaction, bytes) => {
      // An import or an undo brings back an earlier definition of the same generation, in which the id may be in use.
      if (!keys.definitionOf(bytes).garbage.includes(id)) return undefined;
      if (step === undefined) transaction.clear({ prefix });
      else for (const { key } of step.rows) transaction.del(key);
      return step?.last;
    });
  } while (after !== undefined);
}

function readKeys(reads: ByteReads, prefix: Uint8Array, after: Uint8Array | undefined): Promise<Step> {
  const range = { prefix, keysOnly: true };
  return readStep(reads, range, after, { limit: STEP_KEYS });
}
