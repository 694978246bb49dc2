/**
 * Rows that belong to no region of the store any more: those of replicas that have left. They take room, so they go. Nothing is written
 * where no region is, and a copy of one that comes waits until the range is clear.
 */
import { compareArrays } from '../../base/bytes.js';
import type { Log } from '../../base/env.js';
import { hasCode } from '../../base/errors.js';
import type { ClusterDb } from '../../engine/region/cluster-db.js';
import { overlaps, type Range } from '../region/contains.js';
import { LATE } from '../region/first-start.js';
import type { Regions } from '../regions.js';

export interface UnownedRowsHost {
  readonly db: ClusterDb;
  readonly log: Log;
  readonly regions: Regions;
  /** Does somebody replace rows? */
  isInstalling(): boolean;
}

/** A store that gives many regions away clears them together. */
const PATIENCE_TICKS = 50;
/** What was in memory then may be on the disk by now. */
const AGAIN_TICKS = 3_000;

export class UnownedRows {
  readonly #host: UnownedRowsHost;
  /** Until somebody looks. */
  #ticksLeft: number;
  /** Since a replica has left: sizes are about right, and may say that there is something still. */
  #cleared: readonly Range[];
  #clearing: Range | undefined;

  constructor(host: UnownedRowsHost) {
    this.#host = host;
    // An earlier process may have left some.
    this.#ticksLeft = PATIENCE_TICKS;
    this.#cleared = [];
    this.#clearing = undefined;
  }

  get isClearing(): boolean {
    return this.#clearing !== undefined;
  }

  /** A replica has left. */
  look(): void {
    this.#cleared = [];
    this.#ticksLeft = PATIENCE_TICKS;
  }

  /** Is the range of this region, or a part of it, being cleared? */
  holds(row: Range): boolean {
    return this.#clearing !== undefined && overlaps(this.#clearing, row);
  }

  tick(): void {
    if (this.isClearing || --this.#ticksLeft > 0) return;
    this.#ticksLeft = AGAIN_TICKS;
    const { regions, isInstalling } = this.#host;
    // A region that begins has no range yet.
    const isBeginning = [...regions.pending.values()].some(({ problem }) => problem !== LATE);
    if (isInstalling() || isBeginning) {
      this.#ticksLeft = PATIENCE_TICKS;
      return;
    }
    const [next] = this.#unowned();
    if (next !== undefined) void this.#clear(next);
  }

  #unowned(): readonly Range[] {
    const { db, regions } = this.#host;
    const live = [...regions.peers.values()].flatMap(({ row }) =>
      row.state === 'live' ? [row] : [],
    );
    const gaps = gapsBetween(live).filter((gap) => !this.#cleared.some((one) => isSame(one, gap)));
    if (gaps.length === 0) return [];
    const sizes = db.sizes();
    return gaps.filter(({ start, end }) => sizes.bytesIn(start, end) > 0);
  }

  async #clear(range: Range): Promise<void> {
    const { db, log } = this.#host;
    this.#clearing = range;
    try {
      await db.installRows(range.start, range.end, [], []);
      log.write('info', 'rows of regions that have left are cleared');
      this.#cleared = [...this.#cleared, range];
      // There may be more.
      this.#ticksLeft = 1;
    } catch (error) {
      if (!hasCode(error, 'NOKV_CLOSED')) {
        log.write('warn', 'rows of regions that have left stay for now', {
          message: String(error),
        });
      }
      this.#ticksLeft = PATIENCE_TICKS;
    } finally {
      this.#clearing = undefined;
    }
  }
}

const isSame = (a: Range, b: Range): boolean =>
  compareArrays(a.start ?? NO_KEY, b.start ?? NO_KEY) === 0 &&
  (a.end === undefined || b.end === undefined
    ? a.end === b.end
    : compareArrays(a.end, b.end) === 0);

const NO_KEY = new Uint8Array(0);

/** Where none of them is. */
export function gapsBetween(ranges: readonly Range[]): readonly Range[] {
  const sorted = [...ranges].sort((a, b) => compareArrays(a.start ?? NO_KEY, b.start ?? NO_KEY));
  const gaps: Range[] = [];
  /** Everything below it has an owner. */
  let from: Uint8Array | undefined = NO_KEY;
  for (const { start = NO_KEY, end } of sorted) {
    if (from === undefined) break;
    if (compareArrays(from, start) < 0) gaps.push({ start: from, end: start });
    from = end === undefined || compareArrays(end, from) > 0 ? end : from;
  }
  if (from !== undefined) gaps.push({ start: from, end: undefined });
  // The first key of all is no bound.
  return gaps.map(({ start, end }) => ({ start: start === NO_KEY ? undefined : start, end }));
}
