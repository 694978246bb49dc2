/**
 * Records which version was a region's newest at past times, so that a watch can begin at the time of its client's
 * call. The record is bounded: older marks are thinned out, and a lookup then returns an earlier version, which is
 * safe.
 */

/** The region's newest version from the monotonic time `ms` until the next mark. */
interface Mark {
  readonly ms: number;
  readonly version: number;
  /**
   * The same as `version`, unless regions have been merged since. It is then the lowest of their versions at that time.
   */
  readonly least: number;
  /** The lowest startTs of the locks that the region had until the next mark; Infinity if it had none. */
  readonly oldestLock: number;
  /** The lowest version of the rows that were written until the next mark; Infinity if there were none. */
  readonly oldestChange: number;
}

/** The starting point of a watcher that wants every change after a given time. */
export interface PastVersion {
  /**
   * Every write that began after the moment has a later version. A transaction that had its commitTs before may lie
   * below it, although its locks are resolved later. That can take seconds, and a new watcher must not receive the
   * other writes of that time.
   */
  readonly version: number;
  /**
   * A version before every change and lock that the region has had since the moment, or Infinity. The other regions of
   * the watcher must begin no later, because they may hold the other part of such a transaction.
   */
  readonly limit: number;
}

const MARKS_MAX = 256;

/**
 * RPC messages round times down to a microsecond on each hop, so a mark is dated slightly earlier. Nothing is written
 * in so short a time.
 */
const floorOf = (ms: number): number => ms - 0.003;

const markOf = (ms: number, version: number, oldestLock: number): Mark => {
  return {
    ms: floorOf(ms),
    version,
    least: version,
    oldestLock: oldestLock || Infinity,
    oldestChange: Infinity,
  };
};

/** Returns `mark` with the locks and changes of both marks. */
function joined(mark: Mark, other: Mark): Mark {
  const oldestLock = Math.min(mark.oldestLock, other.oldestLock);
  return { ...mark, oldestLock, oldestChange: Math.min(mark.oldestChange, other.oldestChange) };
}

export class VersionHistory {
  /** Oldest first. */
  #marks: Mark[];

  constructor(ms: number, version: number, oldestLock = 0) {
    this.#marks = [markOf(ms, version, oldestLock)];
  }

  /** Copies the history for the new region of a split. */
  copy(): VersionHistory {
    const copy = new VersionHistory(0, 0);
    copy.#marks = [...this.#marks];
    return copy;
  }

  /**
   * Records that `version` is the newest one from `ms` on. `oldestLock` is the lowest startTs of the region's locks,
   * or 0.
   */
  note(ms: number, version: number, oldestLock: number): void {
    if (version <= (this.#marks.at(-1) as Mark).version) return;
    this.#marks.push(markOf(ms, version, oldestLock));
    if (this.#marks.length <= MARKS_MAX) return;
    this.#marks = this.#marks.flatMap((mark, i, marks) => {
      if (i >= MARKS_MAX / 2) return [mark];
      return i % 2 === 1 ? [] : [joined(mark, marks[i + 1] as Mark)];
    });
  }

  /**
   * A row was written at this version. The locks alone do not show that: a replica that catches up never holds them
   * between marks.
   */
  noteChange(version: number): void {
    const last = this.#marks.at(-1) as Mark;
    if (version < last.oldestChange) this.#marks[this.#marks.length - 1] = { ...last, oldestChange: version };
  }

  /** Adds the marks of a region that is merged into this one. Only moments that both regions know remain. */
  absorb(source: VersionHistory): void {
    const times = [...this.#marks, ...source.#marks].map(({ ms }) => ms).sort((a, b) => a - b);
    this.#marks = [...new Set(times)].flatMap((ms) => {
      const [own, other] = [this.#marks[this.#indexAt(ms)], source.#marks[source.#indexAt(ms)]];
      if (own === undefined || other === undefined) return [];
      const [version, least] = [Math.max(own.version, other.version), Math.min(own.least, other.least)];
      return [{ ...joined(own, other), ms, version, least }];
    });
  }

  /** Returns undefined for a moment before the first mark. */
  at(ms: number): PastVersion | undefined {
    const index = this.#indexAt(ms);
    if (index < 0) return undefined;
    const { version, least, oldestLock, oldestChange } = this.#marks.slice(index).reduce(joined);
    return {
      version: Math.max(least, Math.min(version, oldestChange - 1)),
      limit: Math.min(oldestLock, oldestChange) - 1,
    };
  }

  /**
   * True if the marks prove that no row has a version in (above, upTo]. False if one has, or if the marks do not reach
   * back that far.
   */
  isUnchanged(above: number, upTo: number): boolean {
    const index = this.#marks.findLastIndex(({ version }) => version <= above);
    return index >= 0 && this.#marks.slice(index).every(({ oldestChange }) => oldestChange > upTo);
  }

  #indexAt(ms: number): number {
    return this.#marks.findLastIndex((mark) => mark.ms <= ms);
  }
}
