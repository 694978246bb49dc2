/**
 * Checks mutual exclusion of one lock by its fencing tokens. The check uses no clock of a simulated machine. If all
 * clocks are true, a second check requires that the previous holder has given up its lease before the next holder
 * starts.
 *
 * Each contender has a row, to which its guarded transactions write increasing write ids. After an acquisition, the new
 * holder reads all these rows. Every committed write with a lower token must be there by then, or two holders have
 * overlapped.
 */

import type { Lock } from '../../../../library/locks/types.js';
import { Violation } from '../../violation.js';

interface GuardedWrite {
  readonly token: number;
  readonly contender: number;
  /** True if the commit was acknowledged, or if a read has shown the write. */
  isCommitted: boolean;
}

export class FencingHistory {
  readonly #name: string;
  readonly #hasTrueClocks: boolean;
  readonly #tokens = new Set<number>();
  /** The acquisition with the highest token. */
  #newest: Lock | undefined;
  /** The id of a write is its index plus 1. */
  readonly #writes: GuardedWrite[] = [];
  readonly #reads: { readonly token: number; readonly ids: readonly number[] }[] = [];

  constructor(name: string, hasTrueClocks: boolean) {
    this.#name = name;
    this.#hasTrueClocks = hasTrueClocks;
  }

  /** The highest token that any call has returned so far. */
  get highestToken(): number {
    return this.#newest?.token ?? 0;
  }

  /** Records an acquisition. `highestBefore` is the value of `highestToken` when its call began. @throws Violation */
  acquired(lock: Lock, highestBefore: number): void {
    const { token } = lock;
    if (this.#tokens.has(token)) throw this.#violation(`token ${token} was issued twice`);
    if (token <= highestBefore) throw this.#violation(`token ${token} follows token ${highestBefore}`);
    this.#tokens.add(token);
    if (this.#hasTrueClocks && this.#newest?.isHeld === true) {
      throw this.#violation(`tokens ${this.highestToken} and ${token} are held at the same time`);
    }
    if (token > this.highestToken) this.#newest = lock;
  }

  /** Records an attempt to write, and returns its id. */
  beginWrite(token: number, contender: number): number {
    return this.#writes.push({ token, contender, isCommitted: false });
  }

  committed(id: number): void {
    const write = this.#writes[id - 1];
    if (write !== undefined) write.isCommitted = true;
  }

  /** Records the write id in each contender's row, or 0, as the holder of `token` has read it. */
  read(token: number, ids: readonly number[]): void {
    this.#reads.push({ token, ids });
    for (const id of ids) this.committed(id);
  }

  /** @throws Violation */
  check(): void {
    for (const [index, { token, contender, isCommitted }] of this.#writes.entries()) {
      if (!isCommitted) continue;
      const missed = this.#reads.find((read) => read.token > token && (read.ids[contender] ?? 0) <= index);
      if (missed === undefined) continue;
      throw this.#violation(`a write with token ${token} committed after token ${missed.token} was issued`);
    }
  }

  #violation(what: string): Violation {
    return new Violation('mutual-exclusion', `lock ${this.#name}: ${what}`);
  }
}
