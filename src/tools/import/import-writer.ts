/**
 * Writes the rows of an import in serializable transactions. A defined collection needs them for its indexes. A merge
 * needs them because it reads each row that it writes: if another writer changes the row in between, the step conflicts
 * and merges again.
 */

import type { WriteOptions } from '../../base/arguments/types.js';
import { NokvError } from '../../base/errors.js';
import type { CollectionKeys } from '../../library/indexes/collection-keys.js';
import type { ByteTransaction, ReadRow } from '../../library/indexes/host.js';
import { IndexedRowWriter } from '../../library/indexes/write/row-writer.js';
import { fixedExpiry, type Write } from '../../library/indexes/write/writes.js';
import { writeOf } from '../decoded-rows/defined-writer.js';
import type { RowMerger } from '../merge/row-merger.js';
import type { RowWrite } from '../row-store/row-store.js';
import { type CheckpointAfter, stopsImport } from './import.js';

/** The number of imported rows that share a transaction. */
const STEP_ROWS = 256;
const ROW_FAULTS = ['NOKV_DUPLICATE', 'NOKV_ENCODING', 'NOKV_INVALID', 'NOKV_TXN_TOO_LARGE'];

/** The transactions of both shapes can write to other column families, which the index layer itself never does. */
interface FamilyWrites {
  put(key: Uint8Array | string, value: Uint8Array | string, options: object): void;
}

export interface ImportWriterOptions {
  /** If false, the rows belong to a plain collection, and `keys` only provides the transactions. */
  readonly isDefined: boolean;
  /** If set, each row keeps the stored fields that the file lacks, and its expiry time unless the file has one. */
  readonly merger: RowMerger | undefined;
  /** If true, a line without a stored row is refused with NOKV_NOT_FOUND. It needs a `merger`. */
  readonly isUpdateOnly: boolean;
  /** If false, a merge refuses a line whose row has been deleted since the check of that line. */
  readonly createsRows: boolean;
  /** Called after the commit of each row. */
  readonly onWritten: ((isNew: boolean) => void) | undefined;
}

/** `hasExpiry` is true if the line states an expiry time, which may be 0 for none. */
type LineWrite = Write & { readonly hasExpiry: boolean };
type Refusals = (NokvError | undefined)[];

export class ImportWriter {
  readonly #keys: CollectionKeys;
  readonly #options: ImportWriterOptions;
  readonly #readsRows: boolean;

  constructor(keys: CollectionKeys, options: ImportWriterOptions) {
    this.#keys = keys;
    this.#options = options;
    this.#readsRows = options.merger !== undefined || options.onWritten !== undefined;
  }

  /**
   * Writes imported rows in order, and returns the errors of the refused ones by position. It ends at the first of them
   * for which `stopsImport` holds. Each transaction also writes its checkpoint, so that a resumed import repeats no
   * row. A repeated row would fail as a duplicate if a later row had taken over its unique value.
   */
  async writeRows(
    rows: readonly RowWrite[],
    isSkipping: boolean,
    checkpointAfter: CheckpointAfter,
  ): Promise<Map<number, NokvError>> {
    const writes = rows.map((row): LineWrite => ({
      ...writeOf(row),
      hasExpiry: 'expiresAt' in row,
    }));
    const refusals = new Map<number, NokvError>();
    let isStopped = false;
    const write = async (from: number, to: number): Promise<void> => {
      if (isStopped) return;
      try {
        const checkpointOf = (refused: number): RowWrite | undefined => checkpointAfter(to, refusals.size + refused);
        // The sync of the last step covers the earlier ones.
        const options = to < writes.length ? this.#keys.stepOptions() : undefined;
        const errors = await this.#commit(writes.slice(from, to), isSkipping, checkpointOf, options);
        for (const [i, error] of errors.entries()) if (error) refusals.set(from + i, error);
      } catch (error) {
        if (!isFaultOfRows(error)) throw error;
        if (to - from === 1) {
          isStopped = stopsImport(error, isSkipping);
          return void refusals.set(from, error);
        }
        // Halving finds the refused row, or a size that fits into a transaction.
        await write(from, (from + to) >> 1);
        await write((from + to) >> 1, to);
      }
    };
    for (let from = 0; from < writes.length;) {
      const to = this.#stepEnd(writes, from);
      await write(from, to);
      from = to;
    }
    return refusals;
  }

  /** A step reads its rows before it writes any, so it ends before a key that it has already. */
  #stepEnd(writes: readonly Write[], from: number): number {
    const end = Math.min(from + STEP_ROWS, writes.length);
    if (!this.#readsRows) return end;
    const ids = new Set<string>();
    for (const { id } of writes.slice(from, end)) {
      if (ids.has(id)) break;
      ids.add(id);
    }
    return from + ids.size;
  }

  /** Leaves out the refused rows and returns their errors. A refusal that stops the import fails all rows instead. */
  async #commit(
    given: readonly LineWrite[],
    isSkipping: boolean,
    checkpointOf: (refused: number) => RowWrite | undefined,
    options: WriteOptions | undefined,
  ): Promise<Refusals> {
    const { stored, planned, errors } = await this.#keys.transaction(async (transaction) => {
      const stored = this.#readsRows ? await transaction.getEntries(given.map(({ key }) => key)) : [];
      const planned = given.map((write, i) => this.#merged(write, stored[i]));
      const errors = await this.#buffer(transaction, planned, isSkipping);
      const checkpoint = checkpointOf(errors.filter(Boolean).length);
      if (checkpoint?.type === 'put') {
        const { key, value, columnFamily } = checkpoint;
        (transaction as unknown as FamilyWrites).put(key, value, { columnFamily });
      }
      return { stored, planned, errors };
    }, options);
    for (const [i, write] of planned.entries()) {
      if (write instanceof NokvError || errors[i] !== undefined) continue;
      this.#options.onWritten?.(stored[i] === undefined);
    }
    return errors;
  }

  #merged(write: LineWrite, stored: ReadRow | undefined): Write | NokvError {
    const { merger, isUpdateOnly, createsRows } = this.#options;
    if (isUpdateOnly && stored === undefined) return new NokvError('NOKV_NOT_FOUND', 'there is no row with its key');
    if (!createsRows && stored === undefined) return new NokvError('NOKV_INVALID', 'its row has just been deleted');
    const merged = merger?.merge(stored?.value, valueOf(write));
    if (merged === undefined || merged instanceof NokvError) return merged ?? write;
    const { value } = merged;
    if (write.hasExpiry) return { ...write, value };
    // The write names the time that was read, so a row that has expired since then stays expired.
    return { ...write, value, expiry: fixedExpiry(stored?.expiresAt ?? 0) };
  }

  async #buffer(
    transaction: ByteTransaction,
    planned: readonly (Write | NokvError)[],
    isSkipping: boolean,
  ): Promise<Refusals> {
    const unmerged = planned.map((one) => (one instanceof NokvError ? one : undefined));
    const writes = planned.filter((one): one is Write => !(one instanceof NokvError));
    mustAccept(unmerged, isSkipping);
    if (!this.#options.isDefined) {
      for (const write of writes) transaction.put(write.key, valueOf(write), write.expiry);
      return unmerged;
    }
    const calls = isSkipping ? writes.map((write) => [write]) : [writes];
    const refused = (await new IndexedRowWriter(this.#keys, transaction).apply(calls, planned.length > 1)) as Refusals;
    mustAccept(refused, isSkipping);
    let next = 0;
    return unmerged.map((error) => error ?? refused[next++]);
  }
}

/** An import has only puts. */
const valueOf = ({ value }: Write): Uint8Array => value as Uint8Array;

function mustAccept(refusals: Refusals, isSkipping: boolean): void {
  for (const refusal of refusals) if (refusal !== undefined && stopsImport(refusal, isSkipping)) throw refusal;
}

/** An error that names the collection but no index or field is about the definition, and so would refuse every row. */
function isFaultOfRows(error: unknown): error is NokvError {
  if (!(error instanceof NokvError) || error.outcome === 'unknown') return false;
  const { code, details } = error;
  return ROW_FAULTS.includes(code) && ('index' in details || 'field' in details || !('collection' in details));
}
