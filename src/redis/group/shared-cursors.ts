/**
 * Lets any gateway of a cluster continue a SCAN. A cursor is too short to contain its key (scan-cursors.ts), so the gateway that
 * sends a cursor to a client stores the key in a shared row. A gateway fetches that row when a client names a cursor that it lacks.
 *
 *   cursors/NUMBER    the row key after which the scan resumes
 */
import type { ScanCursors } from '../scan-cursors.js';
import type { SharedRows } from './cluster-link.js';

const ROWS = 'cursors/';
const TTL_MS = 3_600_000;

export class SharedCursors {
  readonly #rows: SharedRows;
  readonly #cursors: ScanCursors;

  constructor(rows: SharedRows, cursors: ScanCursors) {
    this.#rows = rows;
    this.#cursors = cursors;
  }

  /** Adds a cursor to this gateway's table, if it is stored. Returns undefined if the cursor is not missing. */
  fetch(cursor: number): Promise<void> | undefined {
    if (!(cursor > 0) || this.#cursors.keyOf(cursor) !== undefined) return undefined;
    return this.#rows.get([`${ROWS}${cursor}`]).then(([key]) => {
      if (key !== undefined) this.#cursors.adopt(cursor, key);
    });
  }

  store(cursor: number): Promise<void> | undefined {
    const key = this.#cursors.keyOf(cursor);
    return key && this.#rows.put(`${ROWS}${cursor}`, key, TTL_MS);
  }
}
