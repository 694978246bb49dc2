/**
 * The catch-up scan: reads changes that are older than the in-memory cache from the MVCC history in the engine. A store
 * runs one such scan at a time for all its regions. It keeps the last result for a few seconds, because the watcher
 * fetches it in several pages. One pass collects a bounded amount of changes, so a watcher that is far behind in a
 * large region causes several passes.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import type { Clock, Timer } from '../../../base/env.js';
import type { RowRange } from '../../../base/key-range.js';
import { MIB } from '../../../base/limits.js';
import { SerialQueue } from '../../../base/serial-queue.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import type { ChangedRow } from '../../rpc/messages/changes.js';

/** All changes of a range with versions in (above, upTo], sorted by version and key. */
export interface FoundChanges {
  readonly above: number;
  readonly upTo: number;
  readonly rows: readonly ChangedRow[];
  /** If set, `rows` has only the keys of the range that are before this one. */
  readonly cutAt?: Uint8Array | undefined;
}

/** The approximate limit on the result of one scan. */
const BYTES_MAX = 16 * MIB;
const KEPT_MS = 5_000;

export class StoredChanges {
  readonly #db: ClusterDb;
  readonly #clock: Clock;
  readonly #mayCutRange: boolean;
  #found: (FoundChanges & { readonly range: RowRange }) | undefined = undefined;
  #timer: Timer | undefined = undefined;
  readonly #reads = new SerialQueue();

  /**
   * With `mayCutRange`, a result that would be too large has all versions of the first keys, instead of the first
   * versions of all keys.
   */
  constructor(db: ClusterDb, clock: Clock, mayCutRange = false) {
    this.#mayCutRange = mayCutRange;
    this.#db = db;
    this.#clock = clock;
  }

  /**
   * Returns the result of the last scan if it covers this range and the versions just after `above`. It ends at `upTo`
   * or earlier.
   */
  find(range: RowRange, above: number, upTo: number): FoundChanges | undefined {
    const found = this.#found;
    if (found === undefined || above < found.above || above >= found.upTo) return undefined;
    const isUpToCut = found.cutAt !== undefined && isSameRange({ ...found.range, end: found.cutAt }, range);
    if (!isUpToCut && !isSameRange(found.range, range)) return undefined;
    const cutAt = isUpToCut ? undefined : found.cutAt;
    if (found.upTo <= upTo) return { ...found, cutAt };
    return { above, upTo, rows: found.rows.filter(({ version }) => version <= upTo), cutAt };
  }

  /**
   * Scans for the changes in (above, upTo], which `find` then returns. The result holds as many whole versions as fit,
   * and at least one. `isWanted` is called between steps, and the promise resolves to false if it has cancelled the
   * scan.
   * @throws (rejects) as `isWanted`; CorruptionError, IoError, ClosedError
   */
  read(range: RowRange, above: number, upTo: number, isWanted: () => boolean): Promise<boolean> {
    return this.#reads.run(() => this.#read(range, above, upTo, isWanted));
  }

  async #read(
    { family, start, end }: RowRange,
    above: number,
    upTo: number,
    isWanted: () => boolean,
  ): Promise<boolean> {
    const range = { family, start: start?.slice(), end: end?.slice() };
    // An earlier scan in the queue may have produced the same result.
    if (this.find(range, above, upTo) !== undefined) return isWanted();
    const plan = { above, upTo, bytesMax: BYTES_MAX, mayCutRange: this.#mayCutRange };
    const walk = this.#db.changesSince(family, range, plan);
    for (let isMore = true; isMore;) {
      if (!isWanted()) return false;
      isMore = walk.step();
      await this.#clock.nextTurn();
    }
    if (!isWanted()) return false;
    const { result: rows } = walk;
    this.#found = { range, above, upTo: walk.upTo, rows, cutAt: walk.cutAt };
    this.#timer?.cancel();
    this.#timer = this.#clock.setTimer(KEPT_MS, () => {
      this.#found = undefined;
    });
    return true;
  }
}

function isSameRange(a: RowRange, b: RowRange): boolean {
  const isSame = (one: Uint8Array | undefined, other: Uint8Array | undefined): boolean =>
    one === undefined || other === undefined ? one === other : compareArrays(one, other) === 0;
  return a.family === b.family && isSame(a.start, b.start) && isSame(a.end, b.end);
}
