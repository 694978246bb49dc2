/**
 * The times at which stream consumers have last asked for entries and got none. They are kept in the memory of the
 * process that has run the command, so that polling writes nothing: a write would fail on a full disk, and abort the
 * transactions that watch the stream.
 */

import { keyId } from '../rows/key-id.js';

/** At least this many of the most recent consumers are remembered. */
const CONSUMERS_MAX = 64 * 1024;

export class ConsumerAttempts {
  /** Wall-clock milliseconds, in two generations. An attempt enters the newer one. */
  #newer = new Map<string, number>();
  #older = new Map<string, number>();

  /** `consumer` is the number of the consumer within the stream at the row key `row`. */
  note(row: Uint8Array, consumer: number, nowMs: number): void {
    if (this.#newer.size >= CONSUMERS_MAX) [this.#older, this.#newer] = [this.#newer, new Map<string, number>()];
    this.#newer.set(nameOf(row, consumer), nowMs);
  }

  /** Returns 0 if no attempt is known. */
  lastMs(row: Uint8Array, consumer: number): number {
    const name = nameOf(row, consumer);
    return this.#newer.get(name) ?? this.#older.get(name) ?? 0;
  }
}

function nameOf(row: Uint8Array, consumer: number): string {
  return `${keyId(row)} ${consumer}`;
}
