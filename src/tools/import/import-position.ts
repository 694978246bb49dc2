/**
 * The checkpoint of an import, which is stored in the target database. Every batch contains the source position after
 * its rows, so an interrupted import resumes exactly where the database says it stopped. On a cluster the position is a
 * write of its own, which follows the rows. A batch counts as committed once its position is, and the rows of later
 * batches are written again.
 *
 * Several batches are in flight at once, and a later one may succeed although an earlier one fails. So there are
 * POSITION_SLOTS checkpoint keys, and batch n writes to key n mod POSITION_SLOTS. The import resumes correctly for
 * these reasons:
 *
 * 1. A run starts at a position b that is known to be in the database, and writes b to every key.
 * 2. A batch n > b is submitted only after batch n - POSITION_SLOTS has been committed, if that one is above b.
 * 3. So a key that holds n proves that the batches n, n - POSITION_SLOTS, and so on down to b have been committed.
 * 4. Let m be the lowest position in any key. Every key holds m or more, so by step 3 no batch up to m is missing.
 * 5. The import resumes after the last ordinal that follows m without a gap.
 *
 * Earlier releases wrote b only to its own key and deleted the others. If all keys exist anyway, each holds b or was
 * written by a batch, and the proof holds. If a key is missing, none of its batches has been committed, and the lowest
 * position found may lie beyond such a batch, because b may have been overwritten by b + POSITION_SLOTS. Only position
 * 0 is certain to be a b. Without it, the import restarts at the first byte, which writes some rows twice but omits
 * none.
 *
 * On a cluster or in a shared database, another process may import a source of the same name concurrently. Positions
 * from different runs cannot be combined, so such an import also restarts at the first byte.
 *
 * The positions are stored as JSON in the system family, or in the internal family on a cluster. Only a cluster and a
 * member store "run":
 *
 *   import/COLUMN FAMILY/SLOT/SOURCE
 *       {"format":1,"ordinal":7,"offset":..,"line":..,"rows":..,"bad":..,"expired":..,"crc":..,"run":..}
 *
 * The checksum of all bytes before the offset identifies the source. A file that was moved or comes through a pipe
 * still matches, and one that was changed before the offset does not.
 */

import { hasCode, NokvError } from '../../base/errors.js';
import type { FamilyName } from '../../engine/options.js';
import type { ImportNotes, RowStore, RowWrite } from '../row-store/row-store.js';

/** The number of checkpoint keys, which is also the maximum number of batches in flight. */
export const POSITION_SLOTS = 4;
const FORMAT = 1;
/** The prefix of all checkpoint keys. */
export const IMPORT_PREFIX = 'import/';

export interface ImportPosition {
  /** The number of the batch that wrote this position, counted from 0. */
  readonly ordinal: number;
  /** The number of source bytes that have been imported. */
  readonly offset: number;
  /** The number of lines in those bytes. */
  readonly line: number;
  /** The number of rows written, over all runs of this import. */
  readonly rows: number;
  /** The number of invalid lines skipped, over all runs of this import. */
  readonly bad: number;
  /** The number of expired rows skipped, over all runs of this import. */
  readonly expired: number;
  /** CRC-32 of the bytes before `offset`. */
  readonly crc: number;
}

export const START: ImportPosition = {
  ordinal: 0,
  offset: 0,
  line: 0,
  rows: 0,
  bad: 0,
  expired: 0,
  crc: 0,
};

/**
 * False if the user of a cluster lacks the grant of all keys that a checkpoint needs. The probe deletes a key that
 * never exists, because a role may have the right to read the checkpoints but not to write them.
 */
export async function mayKeepCheckpoint(store: Pick<RowStore, 'batch' | 'notes'>): Promise<boolean> {
  if (store.notes === undefined) return false;
  try {
    await store.batch([{ type: 'del', key: IMPORT_PREFIX, columnFamily: store.notes.columnFamily }]);
    return true;
  } catch (error) {
    if (hasCode(error, 'NOKV_DENIED')) return false;
    throw error;
  }
}

/** The positions of one source in one column family. */
export class ImportPositionStore {
  /**
   * What the import derives new collection ids from (stored-collections.ts). It is stored with each position, and
   * `load` restores it.
   */
  salt = 0;
  readonly #notes: ImportNotes;
  readonly #keys: readonly string[];

  constructor(notes: ImportNotes, source: string, columnFamily: FamilyName) {
    this.#notes = notes;
    this.#keys = Array.from(
      { length: POSITION_SLOTS },
      (_, slot) => `${IMPORT_PREFIX}${columnFamily}/${slot}/${source}`,
    );
  }

  /**
   * Returns the position at which to resume, or undefined if no import of this source was interrupted. @throws
   * NokvError NOKV_FORMAT
   */
  async load(): Promise<ImportPosition | undefined> {
    const notes = (await this.#notes.read(this.#keys)).map(decodeNote);
    const found = notes.map(({ position }) => position).sort((a, b) => a.ordinal - b.ordinal);
    let last = found[0];
    if (last === undefined) return undefined;
    if (new Set(notes.map(({ run }) => run)).size > 1) return START;
    if (found.length < POSITION_SLOTS && last.ordinal > START.ordinal) return START;
    this.salt = notes[0]?.salt ?? this.salt;
    for (const position of found) {
      if (position.ordinal === last.ordinal + 1) last = position;
    }
    return last;
  }

  /** Flushes the memtables, so that the next open need not replay the imported rows from the WAL. */
  flush(): Promise<void> {
    return this.#notes.flush();
  }

  /** Returns the operation with which a batch records its position. */
  put(position: ImportPosition): RowWrite {
    return this.#putAt(this.#keys[position.ordinal % POSITION_SLOTS] as string, position);
  }

  /** Returns the operations that write this position to every slot, at the start of a run. */
  reset(position: ImportPosition): RowWrite[] {
    return this.#keys.map((key) => this.#putAt(key, position));
  }

  /** Returns the operations that delete the checkpoint. */
  clear(): RowWrite[] {
    const { columnFamily } = this.#notes;
    return this.#keys.map((key) => ({ type: 'del', key, columnFamily }));
  }

  #putAt(key: string, position: ImportPosition): RowWrite {
    const { columnFamily, run } = this.#notes;
    const value = JSON.stringify({
      format: FORMAT,
      ...position,
      run: run || undefined,
      salt: this.salt || undefined,
    });
    return { type: 'put', key, value, columnFamily };
  }
}

function decodeNote(value: Uint8Array): {
  position: ImportPosition;
  run: number;
  salt: number | undefined;
} {
  const fields = JSON.parse(new TextDecoder().decode(value)) as Record<string, unknown>;
  if (fields['format'] !== FORMAT) {
    throw new NokvError('NOKV_FORMAT', 'Cannot continue import: its position has another format', {
      hint: 'Use the version of nokv that began it, or begin again with --restart',
      details: { found: String(fields['format']), supported: FORMAT },
    });
  }
  const count = (name: string): number => {
    const number = fields[name];
    if (Number.isSafeInteger(number) && (number as number) >= 0) return number as number;
    throw new NokvError('NOKV_FORMAT', 'Cannot continue import: its position is malformed', {
      hint: 'Begin again with --restart',
      details: { field: name },
    });
  };
  const position = {
    ordinal: count('ordinal'),
    offset: count('offset'),
    line: count('line'),
    rows: count('rows'),
    bad: count('bad'),
    // Earlier releases did not skip expired rows, and did not write this field.
    expired: fields['expired'] === undefined ? 0 : count('expired'),
    crc: count('crc'),
  };
  const salt = fields['salt'] === undefined ? undefined : count('salt');
  return { position, salt, run: fields['run'] === undefined ? 0 : count('run') };
}
