/**
 * The net effect of a change log on the rows of its full backup, in bounded memory. An overlay covers a window of row
 * names (`rowName`), which ends where its memory is used up. The next window reads the log again. Values are kept only
 * as checksums.
 */

import { crc32Of } from '../../base/bytes/crc32.js';
import { MIB } from '../../base/limits.js';
import { lowerBound } from '../../base/lower-bound.js';
import { rowName } from '../../base/rows/row-name.js';
import type { LoggedChange } from '../log/change-source.js';

/** Sorts after all row names. */
export const END_OF_ROWS = '\u0100';
const OVERLAY_BYTES = 128 * MIB;
/** The memory of an entry beside its name. */
const ENTRY_BYTES = 128;

export interface ExpectedRow {
  readonly name: string;
  /** CRC-32 of the value. */
  readonly sum: number;
  /** Wall time in milliseconds, or NO_EXPIRY. */
  readonly expiresAt: number;
}

/** `order` is the position of a change in the log. */
type Ordered<T> = T & { readonly order: number };
type DeletedRange = Ordered<{ readonly start: string; readonly end: string }>;

export class LogOverlay {
  /** The exclusive end of the window. */
  end = END_OF_ROWS;
  /** The last change of each row. Undefined stands for a delete. */
  readonly #rows = new Map<string, Ordered<ExpectedRow> | undefined>();
  #bytes = 0;
  /** The range deletes that `hides` has not reached, in descending order, and the highest end of the others. */
  #ranges: DeletedRange[] = [];
  #deletedUntil = '';

  /** Returns the window that begins at `start`. @throws (rejects) the errors of `pages` */
  static async read(
    pages: AsyncIterable<readonly LoggedChange[]> | Iterable<readonly LoggedChange[]>,
    start: string,
    bytesMax = OVERLAY_BYTES,
  ): Promise<LogOverlay> {
    const overlay = new LogOverlay();
    const ranges = new Map<string, DeletedRange>();
    let order = 0;
    for await (const page of pages) {
      for (const change of page) {
        order++;
        if (change.type === 'deleteRange') {
          const range = deletedRangeOf(change, order);
          ranges.set(JSON.stringify([range.start, range.end]), range);
          continue;
        }
        const name = rowName(change.family, change.key);
        if (name < start || name >= overlay.end) continue;
        if (!overlay.#rows.has(name)) overlay.#bytes += ENTRY_BYTES + name.length;
        const row =
          change.type === 'put' ? { name, sum: crc32Of(change.value), expiresAt: change.expiresAt, order } : undefined;
        overlay.#rows.set(name, row);
        if (overlay.#bytes > bytesMax) overlay.#halve();
      }
    }
    overlay.#applyRanges([...ranges.values()]);
    return overlay;
  }

  #halve(): void {
    const upper = [...this.#rows.keys()].sort().slice(Math.ceil(this.#rows.size / 2));
    this.end = upper[0] ?? this.end;
    for (const name of upper) {
      this.#rows.delete(name);
      this.#bytes -= ENTRY_BYTES + name.length;
    }
  }

  #applyRanges(ranges: readonly DeletedRange[]): void {
    if (ranges.length === 0) return;
    this.#ranges = ranges.toSorted((a, b) => (a.start < b.start ? 1 : -1));
    const names = [...this.#rows.keys()].sort();
    const indexOf = (bound: string): number => lowerBound(names, (name) => name < bound);
    for (const { start, end, order } of ranges) {
      for (const name of names.slice(indexOf(start), indexOf(end))) {
        if ((this.#rows.get(name)?.order ?? 0) < order) this.#rows.set(name, undefined);
      }
    }
  }

  /** True if the log replaces or deletes a row of the backup. Requires ascending names within the window. */
  hides(name: string): boolean {
    while ((this.#ranges.at(-1)?.start ?? END_OF_ROWS) <= name) {
      const { end } = this.#ranges.pop() as DeletedRange;
      if (end > this.#deletedUntil) this.#deletedUntil = end;
    }
    return name < this.#deletedUntil || this.#rows.has(name);
  }

  /** Yields the rows that the log leaves in the window, in any order, and then releases their memory. */
  *takeRows(): Generator<ExpectedRow, void, void> {
    for (const row of this.#rows.values()) if (row !== undefined) yield row;
    this.#rows.clear();
  }
}

function deletedRangeOf(
  { family, start, end }: Extract<LoggedChange, { readonly type: 'deleteRange' }>,
  order: number,
): DeletedRange {
  const upper = end === undefined ? String.fromCharCode(family + 1) : rowName(family, end);
  return { start: rowName(family, start), end: upper, order };
}
