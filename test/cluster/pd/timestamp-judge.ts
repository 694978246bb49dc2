/**
 * Checks the guarantees of timestamps: none is issued twice, and each is greater than all that clients had received
 * before it was requested. The check is incremental, and keeps only the timestamps that a pending response could
 * repeat.
 */

/** A pending request. */
export interface Asked {
  /** The greatest timestamp that any client had received when the request was sent. */
  readonly floor: number;
  readonly above: number;
}

interface Range {
  readonly first: number;
  readonly last: number;
}

export class TimestampJudge {
  #told = 0;
  readonly #open = new Set<Asked>();
  #kept: Range[] = [];
  count = 0;
  keptMax = 0;
  /** The first violation, or '' if there was none. */
  problem = '';

  ask(above = 0): Asked {
    const asked = { floor: this.#told, above };
    this.#open.add(asked);
    return asked;
  }

  /** Records that a request failed and will never receive a timestamp. */
  lost(asked: Asked): void {
    this.#open.delete(asked);
  }

  told(asked: Asked, first: number, count: number): void {
    const range = { first, last: first + count - 1 };
    const twice = this.#kept.find((one) => one.first <= range.last && first <= one.last);
    if (first <= asked.floor) this.#complain(`a step back, to ${first} after ${asked.floor}`);
    if (first <= asked.above) this.#complain(`${first} is not above ${asked.above}`);
    if (twice !== undefined) this.#complain(`given twice: ${JSON.stringify([twice, range])}`);
    this.#open.delete(asked);
    this.#told = Math.max(this.#told, range.last);
    this.count += count;
    this.#kept.push(range);
    this.keptMax = Math.max(this.keptMax, this.#kept.length);
    // Any later response at or below this floor is reported as a step back, so older ranges can be dropped.
    let floor = this.#told;
    for (const one of this.#open) floor = Math.min(floor, one.floor);
    this.#kept = this.#kept.filter(({ last }) => last > floor);
  }

  #complain(problem: string): void {
    this.problem ||= problem;
  }
}
