/**
 * Which version was the newest of a region at moments of the past: whoever wants to know what was written since then goes on behind it.
 * The further back, the fewer moments: then it is that of an earlier one.
 */

/** By the monotonic clock. */
interface Mark {
  readonly ms: number;
  readonly version: number;
  /** The lowest startTs of the locks that the region had until the next mark; Infinity if it had none. */
  readonly oldestLock: number;
  /** The lowest version of the rows that were written until the next mark; Infinity if there were none. */
  readonly oldestChange: number;
}

/** Where a watcher begins that wants every change after some moment. */
export interface PastVersion {
  /** Every row that was written after the moment has a later version. */
  readonly version: number;
  /**
   * A version before every change and lock that the region has had since the moment, or Infinity. The other regions of the watcher must
   * begin no later, because they may hold the other part of such a transaction.
   */
  readonly limit: number;
}

const MARKS_MAX = 256;

/** Clocks travel in thousandths, and are rounded down on each way. Nothing is written within so short a time. */
const floorOf = (ms: number): number => ms - 0.003;

const markOf = (ms: number, version: number, oldestLock: number): Mark => {
  return { ms: floorOf(ms), version, oldestLock: oldestLock || Infinity, oldestChange: Infinity };
};

/** Returns `mark` with the locks and changes of both marks. */
function joined(mark: Mark, other: Mark): Mark {
  const oldestLock = Math.min(mark.oldestLock, other.oldestLock);
  return { ...mark, oldestLock, oldestChange: Math.min(mark.oldestChange, other.oldestChange) };
}

export class PastVersions {
  /** Oldest first. */
  #marks: Mark[];

  constructor(ms: number, version: number, oldestLock = 0) {
    this.#marks = [markOf(ms, version, oldestLock)];
  }

  /** For a region that is split off. */
  copy(): PastVersions {
    const copy = new PastVersions(0, 0);
    copy.#marks = [...this.#marks];
    return copy;
  }

  /** From now on this version is the newest one. `oldestLock`: the lowest startTs of the region's locks, or 0. */
  note(ms: number, version: number, oldestLock: number): void {
    if (version <= (this.#marks.at(-1) as Mark).version) return;
    this.#marks.push(markOf(ms, version, oldestLock));
    if (this.#marks.length <= MARKS_MAX) return;
    this.#marks = this.#marks.flatMap((mark, i, marks) => {
      if (i >= MARKS_MAX / 2) return [mark];
      return i % 2 === 1 ? [] : [joined(mark, marks[i + 1] as Mark)];
    });
  }

  /** A row was written at this version. The locks alone do not show that: a replica that catches up never holds them between marks. */
  noteChange(version: number): void {
    const last = this.#marks.at(-1) as Mark;
    if (version < last.oldestChange)
      this.#marks[this.#marks.length - 1] = { ...last, oldestChange: version };
  }

  /** Adds the marks of a region that is merged into this one. Only moments that both regions know remain. */
  takeIn(source: PastVersions): void {
    const times = [...this.#marks, ...source.#marks].map(({ ms }) => ms).sort((a, b) => a - b);
    this.#marks = [...new Set(times)].flatMap((ms) => {
      const [own, other] = [this.#marks[this.#indexAt(ms)], source.#marks[source.#indexAt(ms)]];
      if (own === undefined || other === undefined) return [];
      return [{ ...joined(own, other), ms, version: Math.max(own.version, other.version) }];
    });
  }

  /** Returns undefined for a moment before the first mark. */
  at(ms: number): PastVersion | undefined {
    const index = this.#indexAt(ms);
    if (index < 0) return undefined;
    const { version, oldestLock, oldestChange } = this.#marks.slice(index).reduce(joined);
    return {
      version: Math.min(version, oldestChange - 1),
      limit: Math.min(oldestLock, oldestChange) - 1,
    };
  }

  #indexAt(ms: number): number {
    return this.#marks.findLastIndex((mark) => mark.ms <= ms);
  }
}
