/**
 * Checks that the target of a resumed import still has the rows of the earlier runs. The checkpoint proves only that
 * they were written:
 * an undo, a delete or a client may have removed or replaced them since.
 *
 * A source may have several lines of one key, and an interrupted run may have written lines beyond its checkpoint. So a
 * row that differs is only a suspect until the end of the source, and any later line of its key takes its place.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import { NokvError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import { rowName } from '../../base/rows/row-name.js';
import { formatCountOf } from '../../base/text/units.js';
import type { FamilyName } from '../../engine/options.js';
import { REDIS_EMPTY_KEY } from '../../engine/read/empty-key.js';
import { databaseOf, NO_DATABASE } from '../../redis/rows/row-keys.js';
import { fieldBytes, type ParsedRow } from '../json-lines/row-line.js';
import type { ImportNotes } from '../row-store/row-store.js';

/** The memory for suspects. While it is used up, further ones are not recorded, and the error reports a lower bound. */
const SUSPECT_BYTES_MAX = 32 * MIB;
const BYTES_PER_SUSPECT = 64;
/** A row that expires this soon is not compared, because the clock of a cluster may be ahead. */
const CLOCK_SKEW_MS = 5_000;

interface Line {
  readonly row: ParsedRow;
  readonly line: number;
  /** False if the import has held the row back. */
  readonly isWritten: boolean;
}

export type ValueTest = (stored: Uint8Array, imported: Uint8Array) => boolean;

const isEqual: ValueTest = (stored, imported) => compareArrays(stored, imported) === 0;

const nameOf = ({ key, isRedis }: ParsedRow): string => rowName(isRedis === true ? 1 : 0, fieldBytes(key));

export class ImportedRows {
  readonly #notes: ImportNotes;
  readonly #columnFamily: FamilyName;
  readonly #nowMs: () => number;
  readonly #isImported: ValueTest;
  /** The lines that have not been compared yet. */
  #lines: Line[] = [];
  /** The line numbers of the rows that the target lacks, by `nameOf`. */
  readonly #suspects = new Map<string, number>();
  #suspectBytes = 0;
  #isIncomplete = false;

  constructor(notes: ImportNotes, columnFamily: FamilyName, nowMs: () => number, isImported = isEqual) {
    this.#isImported = isImported;
    this.#notes = notes;
    this.#columnFamily = columnFamily;
    this.#nowMs = nowMs;
  }

  /**
   * Adds a line from before the checkpoint. The internal rows of Redis are left to stored-collections.ts, because
   * gateways change them.
   */
  add(row: ParsedRow, line: number, isWritten: boolean): void {
    const { key } = row;
    const isInternal = this.#columnFamily === 'default' && typeof key !== 'string' && databaseOf(key) === NO_DATABASE;
    if (!isInternal) this.#lines.push({ row, line, isWritten });
  }

  /** Compares the added lines with the target. @throws (rejects) the errors of the store's reads */
  async compare(): Promise<void> {
    const [lines, notes] = [this.#lines, this.#notes];
    if (lines.length === 0) return;
    this.#lines = [];
    const keys = lines.filter(({ row }) => row.isRedis !== true).map(({ row }) => fieldBytes(row.key));
    const stored = await notes.rowsOf(keys, this.#columnFamily);
    const [ofEmptyKey] = keys.length < lines.length ? await notes.rowsOf([REDIS_EMPTY_KEY], notes.columnFamily) : [];
    const expiredMs = this.#nowMs() + CLOCK_SKEW_MS;
    let next = 0;
    for (const { row, line, isWritten } of lines) {
      const found = row.isRedis === true ? ofEmptyKey : stored[next++];
      this.supersede(row);
      if (!isWritten || (row.expiresAt > 0 && row.expiresAt <= expiredMs)) continue;
      const isImported = found !== undefined && this.#isImported(found.value, fieldBytes(row.value));
      if (!isImported) this.#suspect(nameOf(row), line);
    }
  }

  /** Forgets the earlier lines of a row's key. */
  supersede(row: ParsedRow): void {
    if (this.#suspects.size === 0) return;
    const name = nameOf(row);
    if (this.#suspects.delete(name)) this.#suspectBytes -= name.length + BYTES_PER_SUSPECT;
  }

  /**
   * Call this at the end of the source. @throws NokvError NOKV_CONFLICT if the target lacks more than `excused` rows
   */
  checkComplete(source: string, excused = 0): void {
    const [line] = this.#suspects.values();
    const rows = this.#suspects.size - excused;
    if (line === undefined || rows <= 0) return;
    const count = `${this.#isIncomplete ? 'at least ' : ''}${formatCountOf(rows, 'row')}`;
    throw new NokvError(
      'NOKV_CONFLICT',
      `Cannot complete import of ${source}: the target has since deleted or changed ${count} of the interrupted run, first line ${line}`,
      {
        hint: 'All other lines are imported. To write these rows again, as after an undo, give --restart. To keep the changes, do nothing',
        details: { source, line, rows },
      },
    );
  }

  #suspect(name: string, line: number): void {
    if (this.#suspectBytes >= SUSPECT_BYTES_MAX) {
      this.#isIncomplete = true;
      return;
    }
    this.#suspects.set(name, line);
    this.#suspectBytes += name.length + BYTES_PER_SUSPECT;
  }
}
