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
}

const MARKS_MAX = 256;

/** Clocks travel in thousandths, and are rounded down on each way. Nothing is written within so short a time. */
const floorOf = (ms: number): number => ms - 0.003;

export class PastVersions {
  /** Oldest first. */
  #marks: Mark[];

  constructor(ms: number, version: number, oldestLock = 0) {
    this.#marks = [{ ms: floorOf(ms), version, oldestLock: oldestLock || Infinity }];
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
    this.#marks.push({ ms: floorOf(ms), version, oldestLock: oldestLock || Infinity });
    if (this.#marks.length <= MARKS_MAX) return;
    this.#marks = this.#marks.flatMap((mark, i, marks) => {
      if (i >= MARKS_MAX / 2) return [mark];
      if (i % 2 === 1) return [];
      return [
        { ...mark, oldestLock: Math.min(mark.oldestLock, (marks[i + 1] as Mark).oldestLock) },
      ];
    });
  }

  /** The lowest startTs of all locks that the region has had since it was at `version`; Infinity if there were none. */
  oldestLockSince(version: number): number {
    const marks = this.#marks.filter((mark) => mark.version >= version);
    return Math.min(...marks.map(({ oldestLock }) => oldestLock));
  }

  /** undefined: nobody knows it here. */
  at(ms: number): number | undefined {
    return this.#marks.findLast((mark) => mark.ms <= ms)?.version;
  }
}
