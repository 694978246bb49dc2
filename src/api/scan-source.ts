/**
 * The rows of a list in an embedded database. They are read one by one, so nothing is read in vain. The source yields to the event loop
 * after a chunk of rows, after a chunk of deleted keys, and whenever the disk or the filter has taken a few milliseconds.
 */
import { SCAN_PAUSED } from '../engine/async/async-steps.js';
import type { Scan } from '../engine/read/scan.js';
import {
  CHUNK_ROWS_MAX,
  type ListedRow,
  PENDING,
  type RowSource,
  type SKIPPED,
} from '../lists/row-source.js';
import type { PagePlan } from '../paging/page-plan.js';

const TURN_MS = 4;
/** The source looks at the clock after this many rows. */
const CLOCK_ROWS = 16;

export class ScanSource<R extends ListedRow> implements RowSource<R> {
  readonly plan: PagePlan;
  readonly #scan: Scan;
  readonly #pace: Scan['pace'];
  #turnEndMs: number;

  /** The caller must have told the scan how to make rows of the type `R`, or SKIPPED. */
  constructor(scan: Scan, plan: PagePlan) {
    this.plan = plan;
    this.#scan = scan;
    this.#pace = scan.pace;
    this.#turnEndMs = this.#pace.clock.monotonicMs() + TURN_MS;
    scan.pauseAtDeadEntries();
  }

  get expiresAt(): number {
    return this.#scan.expiresAt;
  }

  next(): R | undefined | typeof SKIPPED | typeof PENDING {
    // All scans of a database share this count, so a loop over short pages yields too.
    const rows = ++this.#pace.count.rowsSinceTurn;
    if (rows > CHUNK_ROWS_MAX) return PENDING;
    if (rows % CLOCK_ROWS === 0 && this.#pace.clock.monotonicMs() > this.#turnEndMs) return PENDING;
    try {
      return this.#scan.next() as R | undefined | typeof SKIPPED;
    } catch (error) {
      if (error === SCAN_PAUSED) return PENDING;
      throw error;
    }
  }

  async wait(): Promise<void> {
    const { clock, count } = this.#pace;
    await clock.nextTurn();
    count.rowsSinceTurn = 0;
    this.#turnEndMs = clock.monotonicMs() + TURN_MS;
  }

  position(): Uint8Array | undefined {
    return this.#scan.lastKeyUnlessFinished();
  }

  close(): void {
    this.#scan.close();
  }
}
