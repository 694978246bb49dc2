/**
 * Writes the rows of a defined collection through the index layer. It takes the stored keys and values that a view has encoded, so a JSON
 * value keeps all digits of its numbers, as in a plain collection.
 */
import { assert } from '../../base/assert.js';
import { NokvError } from '../../base/errors.js';
import { clearRows } from '../../indexes/clear.js';
import type { CollectionKeys } from '../../indexes/collection-keys.js';
import type { ByteTransaction } from '../../indexes/host.js';
import { RowWriter } from '../../indexes/row-writer.js';
import { openDefined } from '../../indexes/tools.js';
import { WriteQueue } from '../../indexes/write-queue.js';
import { fixedExpiry, plainWrite, type Write } from '../../indexes/writes.js';
import { fieldBytes } from '../lines/row-line.js';
import { placeOf, type RowStore, type RowWrite } from '../rows/row-store.js';
import type { ViewFlags } from './app-view.js';

/** The number of imported rows that share a transaction. */
const STEP_ROWS = 256;
const ROW_FAULTS = ['NOKV_DUPLICATE', 'NOKV_ENCODING', 'NOKV_INVALID', 'NOKV_TXN_TOO_LARGE'];

export class DefinedWriter {
  readonly #keys: CollectionKeys;

  private constructor(keys: CollectionKeys) {
    this.#keys = keys;
  }

  /** `flags` have the stored encodings. Resolves to undefined if the definition no longer has them. */
  static async open(store: RowStore, flags: ViewFlags): Promise<DefinedWriter | undefined> {
    const rows = await openDefined(await placeOf(store), flags.collection ?? []);
    if (
      rows === undefined ||
      rows.keyEncoding !== flags['key-encoding'] ||
      rows.valueEncoding !== flags['value-encoding']
    )
      return undefined;
    return new DefinedWriter(rows.keys);
  }

  /** Applies the operations atomically. @throws (rejects) as `DefinedCollection.batch` */
  batch(operations: readonly RowWrite[]): Promise<void> {
    return WriteQueue.of(this.#keys).write(this.#keys, operations.map(writeOf));
  }

  /** Deletes the rows with a stored prefix, in atomic steps. */
  deletePrefix(prefix: Uint8Array): Promise<void> {
    const own = this.#keys.format.prefix;
    assert(Buffer.compare(prefix.subarray(0, own.length), own) === 0, 'delete: a foreign prefix');
    return clearRows(this.#keys, { prefix }, {});
  }

  /** Writes rows in order, and returns the errors of the refused ones by position. Unless `isSkipping`, it stops at the first of them. */
  async writeRows(rows: readonly RowWrite[], isSkipping: boolean): Promise<Map<number, NokvError>> {
    const refusals = new Map<number, NokvError>();
    for (let at = 0; at < rows.length && (isSkipping || refusals.size === 0); at += STEP_ROWS) {
      const step = rows.slice(at, at + STEP_ROWS);
      if (isSkipping) {
        // The queue commits these calls together, and leaves out those that it refuses.
        const errors = await Promise.all(step.map((row) => this.#refusalOf([row])));
        for (const [i, error] of errors.entries()) if (error) refusals.set(at + i, error);
      } else await this.#writeUntilRefused(step, at, refusals);
    }
    return refusals;
  }

  /** Halves a refused batch until it finds the first refused row. `at` is the position of the first of `rows`. */
  async #writeUntilRefused(
    rows: readonly RowWrite[],
    at: number,
    refusals: Map<number, NokvError>,
  ): Promise<void> {
    const error = await this.#refusalOf(rows);
    if (error === undefined) return;
    if (rows.length === 1) {
      refusals.set(at, error);
      return;
    }
    const half = rows.length >> 1;
    await this.#writeUntilRefused(rows.slice(0, half), at, refusals);
    if (refusals.size === 0) await this.#writeUntilRefused(rows.slice(half), at + half, refusals);
  }

  async #refusalOf(rows: readonly RowWrite[]): Promise<NokvError | undefined> {
    try {
      await this.batch(rows);
      return undefined;
    } catch (error) {
      if (isFaultOfRows(error)) return error;
      throw error;
    }
  }

  /**
   * Returns a function that buffers writes in a serializable transaction. It resolves to the error of a refused call, which buffers
   * nothing. Await each call before the next one. After a rejection, the transaction must not commit.
   */
  writerIn(transaction: object): (operations: readonly RowWrite[]) => Promise<Error | undefined> {
    const writer = new RowWriter(this.#keys, transaction as ByteTransaction);
    return async (operations) => (await writer.apply([operations.map(writeOf)]))[0];
  }
}

function writeOf(operation: RowWrite): Write {
  const key = Buffer.from(operation.key);
  if (operation.type === 'del') return plainWrite(key, undefined);
  const { value, ttlMs, expiresAt = 0 } = operation;
  const expiry = ttlMs === undefined ? fixedExpiry(expiresAt) : { ttlMs };
  return { ...plainWrite(key, fieldBytes(value)), expiry };
}

/** An error that names the collection but no index is about the definition, and so would refuse every row. */
function isFaultOfRows(error: unknown): error is NokvError {
  if (!(error instanceof NokvError) || error.outcome === 'unknown') return false;
  const { code, details } = error;
  return ROW_FAULTS.includes(code) && ('index' in details || !('collection' in details));
}
