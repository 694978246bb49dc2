/**
 * Lets a waiter or an observer sleep until a lock changes. It listens for the writes of this process, and if other
 * processes write too, it also watches one row. The caller polls as well, because expiry produces no change. Polling
 * covers a watch that fails, so its errors are ignored.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import type { Watch } from '../../base/rows/change.js';
import { CLOSING } from './local-events.js';
import type { LockRows } from './lock-rows.js';

/** The longest interval between two reads of a waiter or an observer. */
export const POLL_MS_MAX = 1000;
/** A sleep keeps the process alive and cannot be cancelled, so a long wait consists of short sleeps. */
const SLEEP_MS_MAX = 250;

interface Watched {
  readonly key: Uint8Array;
  watch?: Watch | undefined;
  hasEnded?: boolean;
}

export class Wakeup {
  readonly #rows: LockRows;
  readonly #removeListeners: readonly (() => void)[];
  #watched: Watched | undefined;
  /** True if `wake` has been called since `wait` last returned. */
  #isWoken = false;
  #endSleep: (() => void) | undefined;

  /** Ends the current `wait`, or else the next one. */
  readonly wake = (): void => {
    this.#isWoken = true;
    this.#endSleep?.();
  };

  /** The caller must call `close`. */
  constructor(rows: LockRows) {
    this.#rows = rows;
    const { events, id } = rows;
    this.#removeListeners = [events.on(id, this.wake), events.on(CLOSING, this.wake)];
  }

  /**
   * Watches this row instead of the previous one. Returns true if the watch is new: the caller must then read again
   * before it waits.
   */
  watch(key: Uint8Array): boolean {
    if (this.#rows.host.watch === undefined) return false;
    if (this.#watched !== undefined && compareArrays(key, this.#watched.key) === 0) return false;
    void this.#watched?.watch?.return();
    this.#watched = { key };
    void this.#follow(this.#watched);
    return true;
  }

  async #follow(watched: Watched): Promise<void> {
    try {
      const watch = (watched.watch = this.#rows.watch(watched.key));
      while ((await watch?.next())?.done === false) this.wake();
    } catch {
      // The next poll opens another watch.
    }
    watched.hasEnded = true;
  }

  /** Resolves when the lock has changed or the database is closing, and at the latest after `ms`. */
  async wait(ms: number): Promise<void> {
    const { clock } = this.#rows.host.env;
    const endMs = clock.monotonicMs() + ms;
    for (let leftMs = ms; leftMs > 0 && !this.#isWoken; leftMs = endMs - clock.monotonicMs()) {
      await new Promise<void>((resolve) => {
        this.#endSleep = resolve;
        void clock.sleep(Math.ceil(Math.min(leftMs, SLEEP_MS_MAX))).then(resolve);
      });
    }
    this.#isWoken = false;
    if (this.#watched?.hasEnded === true) this.#watched = undefined;
  }

  close(): void {
    for (const remove of this.#removeListeners) remove();
    void this.#watched?.watch?.return();
    this.wake();
  }
}
