/**
 * The catch-up scan: reads changes that are older than the in-memory cache from the MVCC history in the engine. A store runs one
 * such scan at a time for all its regions. It keeps the last result for a few seconds, because the watcher fetches it in several
 * pages.
 */
import { compareArrays } from '../../base/bytes.js';
import type { Clock, Timer } from '../../base/env.js';
import { MIB } from '../../base/limits.js';
import type { ClusterDb } from '../../engine/region/cluster-db.js';
import type { ChangedRow } from '../../rpc/messages/changes.js';
import type { RowRange } from '../../rpc/messages/kv.js';

/** All changes of a range with versions in (above, upTo], sorted by version and key. */
export interface FoundChanges {
  readonly above: number;
  readonly upTo: number;
  readonly rows: readonly ChangedRow[];
}

/** The approximate limit on the result of one scan. */
const BYTES_MAX = 16 * MIB;
const KEPT_MS = 5_000;

export class StoredChanges {
  readonly #db: ClusterDb;
  readonly #clock: Clock;
  #found: (FoundChanges & { readonly range: RowRange }) | undefined;
  #timer: Timer | undefined;
  #last: Promise<unknown>;

  constructor(db: ClusterDb, clock: Clock) {
    this.#db = db;
    this.#clock = clock;
    this.#found = undefined;
    this.#timer = undefined;
    this.#last = Promise.resolve();
  }

  /** Returns the result of the last scan if it covers this range and the versions just after `above`. It ends at `upTo` or earlier. */
  find(range: RowRange, above: number, upTo: number): FoundChanges | undefined {
    const found = this.#found;
    if (found === undefined || above < found.above || above >= found.upTo) return undefined;
    if (!isSameRange(found.range, range)) return undefined;
    if (found.upTo <= upTo) return found;
    return { above, upTo, rows: found.rows.filter(({ version }) => version <= upTo) };
  }

  /**
   * Scans for the changes in (above, upTo], which `find` then returns. The result holds as many whole versions as fit, and at
   * least one. `isWanted` is called between steps, and the promise resolves to false if it has cancelled the scan.
   * @throws (rejects) as `isWanted`; CorruptionError, IoError, ClosedError
   */
  read(range: RowRange, above: number, upTo: number, isWanted: () => boolean): Promise<boolean> {
    const reading = this.#last.then(() => this.#read(range, above, upTo, isWanted));
    this.#last = reading.catch(() => undefined);
    return reading;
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
    const walk = this.#db.changesSince(family, range, { above, upTo, bytesMax: BYTES_MAX });
    for (let isMore = true; isMore;) {
      if (!isWanted()) return false;
      isMore = walk.step();
      await this.#clock.nextTurn();
    }
    if (!isWanted()) return false;
    const { result: rows } = walk;
    this.#found = { range, above, upTo: walk.upTo, rows };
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
