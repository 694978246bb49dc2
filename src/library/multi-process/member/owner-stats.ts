/**
 * Adds the owner's metrics to those of a member. `stats` must not wait for another process, so it uses the last metrics
 * that have arrived. The member starts to poll for them with the first call.
 */

import type { Clock, Timer } from '../../../base/env.js';
import type { Stats } from '../../../engine/stats.js';
import type { RequestWriter } from './request-writer.js';

const POLL_MS = 1000;

export class OwnerStats {
  readonly #clock: Clock;
  readonly #writer: RequestWriter;
  #latest: Stats | undefined = undefined;
  #timer: Timer | undefined = undefined;
  #isAsking = false;

  constructor(clock: Clock, writer: RequestWriter) {
    this.#clock = clock;
    this.#writer = writer;
  }

  /** Returns `own` with the owner's metrics of writes and background work. */
  addTo(own: Stats): Stats {
    if (this.#timer === undefined) this.#poll();
    if (this.#latest === undefined) return own;
    const { write, flush, compaction, wal, value_log, lsm, hot } = structuredClone(this.#latest);
    const { reads, read_bytes } = own.value_log;
    return {
      ...own,
      write,
      flush,
      compaction,
      wal,
      value_log: { ...value_log, reads, read_bytes },
      lsm: { ...lsm, range_filter: own.lsm.range_filter },
      hot: { ...own.hot, write_keys: hot.write_keys, write_ring: hot.write_ring },
    };
  }

  readonly #poll = (): void => {
    // The member has left the database, or cannot reach it any more.
    if (this.#writer.failure !== undefined) return;
    this.#timer = this.#clock.setTimer(POLL_MS, this.#poll);
    if (this.#isAsking) return;
    this.#isAsking = true;
    void this.#writer
      .call('stats', undefined, 'background')
      .then((stats) => (this.#latest = stats))
      .catch(() => undefined)
      .finally(() => (this.#isAsking = false));
  };
}
