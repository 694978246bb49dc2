/**
 * Remembers when a database's writes became visible, until the change log has them. The WAL has no times, so the follower keeps one mark
 * for each millisecond with writes. A database without a follower pays nothing for this.
 */
import { isBefore, type Place } from '../../engine/watch/place.js';

/** With writes in every millisecond, this bridges an outage of the target of eight minutes. It costs about 50 MiB. */
const MARKS_MAX = 500_000;

/** The writes after the previous mark, up to `place`. */
export interface TimeMark {
  place: Place;
  timeMs: number;
  /** Set if the writes happened at unknown times after this one, and no later than `timeMs`. */
  unknownAfterMs: number | undefined;
}

export class WriteTimes {
  /** In the order of the WAL. The first one stands for all writes whose marks never existed or were dropped. */
  readonly #marks: TimeMark[];
  readonly #marksMax: number;
  /** The result of the last search. */
  #index = 0;

  /** The writes before `place` have unknown times. */
  constructor(place: Place, nowMs: number, marksMax = MARKS_MAX) {
    this.#marks = [{ place, timeMs: nowMs, unknownAfterMs: 0 }];
    this.#marksMax = marksMax;
  }

  /** Records that the writes up to `place` are visible now. */
  note(place: Place, nowMs: number): void {
    const marks = this.#marks;
    const last = marks[marks.length - 1] as TimeMark;
    const isLater = nowMs > last.timeMs;
    if (marks.length === 1 || (isLater && marks.length < this.#marksMax)) {
      marks.push({ place, timeMs: Math.max(nowMs, last.timeMs), unknownAfterMs: undefined });
      return;
    }
    last.place = place;
    if (!isLater) return;
    last.unknownAfterMs ??= last.timeMs - 1;
    last.timeMs = nowMs;
  }

  /** Returns the mark of the first write after `place`, or undefined if there is no such write. */
  after(place: Place): TimeMark | undefined {
    return this.#marks[this.#search(place)];
  }

  /** Drops the marks of the writes before `place`. */
  forget(place: Place): void {
    const count = this.#search(place);
    if (count <= 1) return;
    this.#marks.splice(0, count - 1);
    (this.#marks[0] as TimeMark).unknownAfterMs = 0;
    this.#index = 0;
  }

  #search(place: Place): number {
    const isAfter = (index: number): boolean =>
      isBefore(place, (this.#marks[index] as TimeMark).place);
    while (this.#index > 0 && isAfter(this.#index - 1)) this.#index--;
    while (this.#index < this.#marks.length && !isAfter(this.#index)) this.#index++;
    return this.#index;
  }
}
