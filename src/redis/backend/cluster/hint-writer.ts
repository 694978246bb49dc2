/**
 * Writes the due rows and field due rows of local collections (keyspace/parent-rows.ts). They lie in another region
 * than their collection, so a command that wrote them itself would need a two-phase commit. This writer collects them
 * after the commit, and sends a few blind writes a second instead.
 *
 * A hint is lost if its write fails or the gateway dies. That only delays background work until the reaper's next
 * round.
 */

import type { Clock } from '../../../base/env.js';
import { hasCode } from '../../../base/errors.js';
import type { ClusterCalls } from '../../../library/client/cluster-calls.js';
import { type Hint, NO_EXPIRY, watchName } from '../../backend.js';
import { bytesOf, operationOf } from './batch-write.js';

/** This must stay well below the time by which the reaper and the field expirer lag behind the clock. */
const DELAY_MS = 100;
const WRITE_HINTS_MAX = 5000;
/** Bounds the memory while the region of the hints is unavailable. */
const WAITING_HINTS_MAX = 100_000;
const PRESENT = { bytes: new Uint8Array(0), expiresAt: NO_EXPIRY };

export class HintWriter {
  readonly #clock: Clock;
  readonly #calls: ClusterCalls;
  readonly #onNoSpace: () => void;
  /** Whether each row is to exist, by its `watchName`. A name, unlike a key, keeps no response in memory. */
  readonly #waiting = new Map<string, boolean>();
  #running: Promise<void> | undefined;

  /** `onNoSpace` is called when a full disk has refused hints. */
  constructor(clock: Clock, calls: ClusterCalls, onNoSpace: () => void) {
    this.#clock = clock;
    this.#calls = calls;
    this.#onNoSpace = onNoSpace;
  }

  add(hints: readonly Hint[]): void {
    if (hints.length === 0) return;
    for (const [key, isPresent] of hints) {
      if (this.#waiting.size < WAITING_HINTS_MAX) this.#waiting.set(watchName(key), isPresent === 1);
    }
    this.#running ??= this.#run();
  }

  /** Resolves when all hints have been written or given up. */
  async drain(): Promise<void> {
    await this.#running;
  }

  async #run(): Promise<void> {
    do {
      if (this.#waiting.size < WRITE_HINTS_MAX) await this.#clock.sleep(DELAY_MS);
      try {
        await this.#writeSome();
      } catch (error) {
        // The hints that have gathered during an outage are given up too, so that `drain` waits for one timeout at
        // most.
        this.#waiting.clear();
        if (hasCode(error, 'NOKV_NO_SPACE')) this.#onNoSpace();
      }
    } while (this.#waiting.size > 0);
    this.#running = undefined;
  }

  async #writeSome(): Promise<void> {
    const operations = [];
    for (const [name, isPresent] of this.#waiting) {
      this.#waiting.delete(name);
      const change = { key: Buffer.from(name, 'latin1'), value: isPresent ? PRESENT : undefined };
      if (operations.push(operationOf(change)) === WRITE_HINTS_MAX) break;
    }
    const call = { kind: 'write', conditions: [], operations } as const;
    await this.#calls.run('write', call, bytesOf(call));
  }
}
