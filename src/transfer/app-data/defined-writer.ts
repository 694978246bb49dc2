/**
 * Writes the rows of a defined collection through the index layer. It takes the stored keys and values that a view has encoded, so a JSON
 * value keeps all digits of its numbers, as in a plain collection.
 */
import { assert } from '../../base/assert.js';
import { NokvError } from '../../base/errors.js';
import { clearRows } from '../../indexes/clear.js';
import type { CollectionKeys } from '../../indexes/collection-keys.js';
import { writesOf } from '../../indexes/collection-writes.js';
import type { ByteTransaction } from '../../indexes/host.js';
import { RowWriter } from '../../indexes/row-writer.js';
import { openDefined } from '../../indexes/tools.js';
import { fixedExpiry, plainWrite, type Write } from '../../indexes/writes.js';
import type { CheckpointAfter } from '../import.js';
import { fieldBytes } from '../lines/row-line.js';
import { placeOf, type RowStore, type RowWrite } from '../rows/row-store.js';
import type { ViewFlags } from './app-view.js';

/** The number of imported rows that share a transaction. */
const STEP_ROWS = 256;
const ROW_FAULTS = ['NOKV_DUPLICATE', 'NOKV_ENCODING', 'NOKV_INVALID', 'NOKV_TXN_TOO_LARGE'];

/** The transactions of both shapes can write to other column families, which the index layer itself never does. */
interface FamilyWrites {
  put(key: Uint8Array | string, value: Uint8Array | string, options: object): void;
}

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
    return writesOf(this.#keys).write(this.#keys, operations.map(writeOf));
  }

  /** Deletes the rows with a stored prefix, in atomic steps. */
  deletePrefix(prefix: Uint8Array): Promise<void> {
    const own = this.#keys.format.prefix;
    assert(Buffer.compare(prefix.subarray(0, own.length), own) === 0, 'delete: a foreign prefix');
    return clearRows(this.#keys, { prefix }, {});
  }

  /**
   * Writes imported rows in order, and returns the errors of the refused ones by position. Unless `isSkipping`, it stops at the first of
   * them. Each transaction also writes its checkpoint, so that a resumed import repeats no row. A repeated row would fail as a duplicate
   * if a later row had taken over its unique value.
   */
  async writeRows(
    rows: readonly RowWrite[],
    isSkipping: boolean,
    checkpointAfter: CheckpointAfter,
  ): Promise<Map<number, NokvError>> {
    const refusals = new Map<number, NokvError>();
    const write = async (from: number, to: number): Promise<void> => {
      if (!isSkipping && refusals.size > 0) return;
      try {
        const errors = await this.#commit(rows.slice(from, to), isSkipping, (refused) =>
          checkpointAfter(to, refusals.size + refused),
        );
        for (const [i, error] of errors.entries()) if (error) refusals.set(from + i, error);
      } catch (error) {
        if (!isFaultOfRows(error)) throw error;
        if (to - from === 1) return void refusals.set(from, error);
        // Halving finds the refused row, or a size that fits into a transaction.
        await write(from, (from + to) >> 1);
        await write((from + to) >> 1, to);
      }
    };
    for (let at = 0; at < rows.length; at += STEP_ROWS)
      await write(at, Math.min(at + STEP_ROWS, rows.length));
    return refusals;
  }

  /** With `isSkipping`, it leaves out the refused rows and returns their errors. Otherwise a refused row fails all of them. */
  #commit(
    rows: readonly RowWrite[],
    isSkipping: boolean,
    checkpointOf: (refused: number) => RowWrite | undefined,
  ): Promise<(NokvError | undefined)[]> {
    const writes = rows.map(writeOf);
    const calls = isSkipping ? writes.map((write) => [write]) : [writes];
    return this.#keys.transaction(async (transaction) => {
      const errors = await new RowWriter(this.#keys, transaction).apply(calls, rows.length > 1);
      if (!isSkipping && errors[0] !== undefined) throw errors[0];
      const checkpoint = checkpointOf(errors.filter(Boolean).length);
      if (checkpoint?.type === 'put') {
        const { key, value, columnFamily } = checkpoint;
        (transaction as unknown as FamilyWrites).put(key, value, { columnFamily });
      }
      return errors as (NokvError | undefined)[];
    });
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
