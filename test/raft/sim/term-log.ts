/**
 * The checker's record of the term of every entry that a node was asked to write. It is never compacted, so old indexes
 * can still be looked up. A snapshot resets it.
 */

import type { Entry } from '../../../src/raft/core/index.js';

export class TermLog {
  /** The index before the first known entry. Its term is known too. */
  #offset: number;
  /** terms[i] is the term of entry offset + i. */
  #terms: number[];

  constructor(offset = 0, terms: number[] = [0]) {
    this.#offset = offset;
    this.#terms = terms;
  }

  static of(entries: readonly Entry[]): TermLog {
    return new TermLog(
      (entries[0] as Entry).index,
      entries.map(({ term }) => term),
    );
  }

  get offset(): number {
    return this.#offset;
  }

  get lastIndex(): number {
    return this.#offset + this.#terms.length - 1;
  }

  /** Returns the term of an entry, or -1 if it is unknown. */
  term(index: number): number {
    return this.#terms[index - this.#offset] ?? -1;
  }

  put(index: number, term: number): void {
    this.#terms.length = index - this.#offset;
    this.#terms.push(term);
  }

  restore(index: number, term: number): void {
    this.#offset = index;
    this.#terms = [term];
  }

  copy(): TermLog {
    return new TermLog(this.#offset, this.#terms.slice());
  }
}
