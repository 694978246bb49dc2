/**
 * A view that finds out which rows command closures will read, without changing anything. It runs as an attempt of an
 * asynchronous read (engine/async/read-gate.ts), so the rows that are not in memory are fetched afterwards.
 *
 * A key that has to be fetched looks absent for now, so that a command goes on to its other keys, and all of them are
 * fetched together. A missing row of a collection would look like corruption, so it stops the closure instead. Writes
 * are dropped. A rehearsal that goes astray is harmless: the real run then blocks for the rows that were not fetched.
 */

import { MIB } from '../../../base/limits.js';
import { READ_DEFERRED } from '../../../engine/async/read-gate.js';
import { COUNT_NONE, type Counting, type StoredValue, type View } from '../../backend.js';
import { familyOfKey, storedKey } from './layout.js';
import type { PendingWrites } from './pending.js';

/** A rehearsal ends after this many calls or bytes, because it repeats the work of the command. */
const CALLS_MAX = 4096;
const BYTES_MAX = 16 * MIB;
const STOP = Symbol('end of the rehearsal');

export class Rehearsal implements View {
  readonly nowMs: number;
  counting: Counting = COUNT_NONE;
  readonly isExclusive = true;
  readonly #view: View;
  readonly #pending: PendingWrites;
  #calls = 0;
  #bytes = 0;
  #isDeferred = false;
  /** True if the closure has written a row. It would not find that write, so it reads no further rows. */
  #hasWrittenRow = false;

  /** `view` must be ready for a closure. The rehearsal only reads from it. */
  constructor(view: View, pending: PendingWrites) {
    this.nowMs = view.nowMs;
    this.#view = view;
    this.#pending = pending;
    view.counting = COUNT_NONE;
  }

  /** @throws READ_DEFERRED if a row has to be fetched */
  run(closures: readonly ((view: View) => unknown)[]): void {
    for (const closure of closures) {
      this.#hasWrittenRow = false;
      try {
        closure(this);
      } catch (error) {
        // Any other error either occurs again in the real run, or comes from the rehearsal's own answers.
        if (error === READ_DEFERRED) this.#isDeferred = true;
      }
    }
    if (this.#isDeferred) throw READ_DEFERRED;
  }

  get(key: Uint8Array): StoredValue | undefined {
    const value = this.#unlessDeferred(() => this.#view.get(key));
    this.#bytes += value?.bytes.length ?? 0;
    return value;
  }

  peek(key: Uint8Array): StoredValue | undefined {
    return this.#unlessDeferred(() => this.#view.peek(key));
  }

  has(key: Uint8Array): boolean {
    return this.#unlessDeferred(() => this.#view.has(key)) === true;
  }

  /** A real write looks up its key, to maintain the key count. */
  set(key: Uint8Array): void {
    this.has(key);
  }

  delete(key: Uint8Array): boolean {
    return this.has(key);
  }

  /**
   * Reports success for a fresh pending value. Otherwise the command would read it, and the real run could no longer
   * alter it in place.
   */
  alterByte(key: Uint8Array): number | undefined {
    return this.#pending.peek(familyOfKey(key), storedKey(key))?.isFresh === true ? 0 : undefined;
  }

  getRow(key: Uint8Array): Uint8Array | undefined {
    if (this.#hasWrittenRow) throw STOP;
    this.#count();
    const row = this.#view.getRow(key);
    this.#bytes += row?.length ?? 0;
    return row;
  }

  putRow(): void {
    this.#count();
    this.#hasWrittenRow = true;
  }

  deleteRow(): void {
    this.putRow();
  }

  prefetch(keys: readonly Uint8Array[]): void {
    for (const key of keys) {
      if (key.length === 0) continue;
      this.#bytes += this.#unlessDeferred(() => this.#view.getRow(key))?.length ?? 0;
    }
  }

  onAssembled(bytes: number): void {
    if (bytes > BYTES_MAX) throw STOP;
  }

  random(): number {
    this.#count();
    return this.#view.random();
  }

  #unlessDeferred<T>(read: () => T): T | undefined {
    this.#count();
    try {
      return read();
    } catch (error) {
      if (error !== READ_DEFERRED) throw error;
      this.#isDeferred = true;
      return undefined;
    }
  }

  #count(): void {
    if (++this.#calls > CALLS_MAX || this.#bytes > BYTES_MAX) throw STOP;
  }
}
