/**
 * Lets any sync of the application's disk outlast a poll of the follower, which then sees a flush, an ingest or a
 * backup half done.
 */

import { STOP_TIMEOUT_MS } from '../../../../../backup/log/follower.js';
import type { Clock } from '../../../../../base/env.js';
import { hasCode } from '../../../../../base/errors.js';
import type { Prng } from '../../../../../base/prng.js';
import type { SyncStalls } from '../../../env/process-fs.js';
import { pick } from '../../../pick.js';
import type { SimRun } from '../../../run.js';

/** The time between two polls of a follower. */
const POLL_US = 1_000_000;
/** In `during`, one in this many syncs stalls. */
const OFTEN_ONE_IN = 4;

export class SlowSyncs implements SyncStalls {
  readonly #run: SimRun;
  readonly #random: Prng;
  #oneIn: number;
  #stalledUs = 0;
  /** The time of the world at which the last stall ends. */
  #endUs = 0;

  constructor(run: SimRun) {
    this.#run = run;
    this.#random = run.world.random('slow syncs');
    this.#oneIn = pick(this.#random, 100, 1000);
  }

  nextUs(): number {
    const { plan, counts, world } = this.#run;
    if (!plan.faults.includes('slow') || !this.#random.chance(1, this.#oneIn)) return 0;
    const us = POLL_US + this.#random.below(POLL_US / 2);
    world.note(`a sync stalls for ${us} us`);
    counts.slowDisks++;
    this.#stalledUs += us;
    this.#endUs = Math.max(this.#endUs, world.nowUs + us);
    return us;
  }

  block(us: number): void {
    this.#run.world.spin(us);
  }

  /** Resolves when no sync has been stalled for `ms`. */
  async untilCalmFor(clock: Clock, ms: number): Promise<void> {
    do await clock.sleep(ms);
    while (this.#run.world.nowUs - 1000 * ms < this.#endUs);
  }

  /**
   * Runs a call that waits for a follower's last checkpoint. It may time out only if stalls have used up half of its
   * time.
   */
  async excusingTimeout(stop: () => Promise<void>): Promise<void> {
    const beforeUs = this.#stalledUs;
    await stop().catch((error: unknown) => {
      const stalledMs = (this.#stalledUs - beforeUs) / 1000;
      if (!hasCode(error, 'NOKV_TIMEOUT') || stalledMs < STOP_TIMEOUT_MS / 2) throw error;
    });
  }

  /** Runs `work` while many syncs stall. @throws Violation */
  async during(work: () => Promise<unknown>): Promise<void> {
    const usual = this.#oneIn;
    this.#oneIn = OFTEN_ONE_IN;
    await work();
    this.#oneIn = usual;
  }
}
