/**
 * The rows of a list in an embedded database. They are read one by one, so nothing is read in vain. The source yields
 * to the event loop after a chunk of rows, after a chunk of deleted keys, and whenever the disk or the filter has taken
 * a few milliseconds.
 *
 * The sources of a database share that budget. One write may make a thousand live lists read, and if each of them
 * resumed with a budget of its own, one turn of the event loop would last a thousand times as long.
 */

import { SCAN_PAUSED } from '../../engine/read/async-steps.js';
import type { RowBytes, RowMaker } from '../../engine/read/row.js';
import type { Scan } from '../../engine/read/scan.js';
import type { PagePlan, StoredTest } from '../queries/page-plan.js';
import { CHUNK_ROWS_MAX, type ListedRow, PENDING, type RowSource, SKIPPED } from '../queries/row-source.js';

const TURN_MS = 4;
/** The source looks at the clock after this many rows. */
const CLOCK_ROWS = 16;

/**
 * The sources of one database that have yielded. They resume in the order of their arrival, for as long as a turn has
 * budget left.
 */
class TurnQueue {
  static readonly #ofDatabase = new WeakMap<object, TurnQueue>();
  readonly #pace: Scan['pace'];
  readonly #waiters: ((turnEndMs: number) => void)[] = [];
  #isScheduled = false;
  #turnEndMs = 0;

  private constructor(pace: Scan['pace']) {
    this.#pace = pace;
  }

  static of(pace: Scan['pace']): TurnQueue {
    return TurnQueue.#ofDatabase.getOrInsertComputed(pace.count, () => new TurnQueue(pace));
  }

  /** Resolves to the time at which the caller must yield again. */
  wait(): Promise<number> {
    if (!this.#isScheduled) void this.#run();
    return new Promise((resolve) => this.#waiters.push(resolve));
  }

  /** Gives the rest of this turn to the next source. */
  passOn(): void {
    const { clock, count } = this.#pace;
    if (count.rowsSinceTurn < CHUNK_ROWS_MAX && clock.monotonicMs() < this.#turnEndMs) {
      this.#waiters.shift()?.(this.#turnEndMs);
    }
  }

  async #run(): Promise<void> {
    const { clock, count } = this.#pace;
    this.#isScheduled = true;
    do {
      await clock.nextTurn();
      count.rowsSinceTurn = 0;
      this.#turnEndMs = clock.monotonicMs() + TURN_MS;
      this.#waiters.shift()?.(this.#turnEndMs);
    } while (this.#waiters.length > 0);
    this.#isScheduled = false;
  }
}

/** Makes SKIPPED of each row whose stored value fails a test, so that neither its key nor its value is decoded. */
export class TestedRows implements RowMaker<object> {
  readonly #maker: RowMaker<object>;
  readonly #mayMatch: StoredTest;

  constructor(maker: RowMaker<object>, mayMatch: StoredTest) {
    this.#maker = maker;
    this.#mayMatch = mayMatch;
  }

  rowOf(bytes: RowBytes, separate: Uint8Array | undefined): object {
    const isKept =
      separate === undefined
        ? this.#mayMatch(bytes.valueBytes, bytes.valueStart, bytes.valueLength)
        : this.#mayMatch(separate, 0, separate.length);
    return isKept ? this.#maker.rowOf(bytes, separate) : (SKIPPED as unknown as object);
  }
}

export class ScanSource<R extends ListedRow> implements RowSource<R> {
  readonly plan: PagePlan;
  readonly #scan: Scan;
  readonly #pace: Scan['pace'];
  #turnEndMs: number;
  /** Set once the source has yielded. */
  #queue: TurnQueue | undefined;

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
    this.#queue ??= TurnQueue.of(this.#pace);
    this.#turnEndMs = await this.#queue.wait();
  }

  position(): Uint8Array | undefined {
    return this.#scan.lastKeyUnlessFinished();
  }

  close(): void {
    this.#scan.close();
    this.#queue?.passOn();
    this.#queue = undefined;
  }
}
