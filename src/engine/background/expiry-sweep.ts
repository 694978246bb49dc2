/**
 * Frees expired rows for a write that a full disk would refuse, while the clock is not trusted yet after an open
 * (trusted-clock.ts). A program that never runs for that long could otherwise not free the rows of its last run.
 *
 * A sweep picks the earliest time that makes room (compaction/sweep-job.ts), and then removes *every* entry that has
 * expired by that time. If the clock turns out to be wrong, a row and its index entries are thus either both gone or
 * both present. For the same reason:
 *
 * - The trusted time does not move. Ordinary compactions would go on from there, and they drop entries only in some of
 *   the tables.
 * - The time of a sweep stays fixed if the clock is corrected meanwhile, even for a snapshot that is taken after that.
 * - All writes wait until the sweep has ended. No new row can fall under its time, and `close`, which waits for them,
 *   cannot cut it short.
 */

import { NokvError } from '../../base/errors.js';
import { Poller } from '../../base/time/poll.js';
import { hasExpired } from '../compaction/garbage.js';
import type { SweepPlan, SweepStep } from '../compaction/sweep-job.js';
import type { Core } from '../core/core.js';
import { freeBytes } from '../files/free-bytes.js';
import type { MemtableMetrics } from '../memtable/memtable.js';
import { passFullDisk } from '../write/disk-room.js';
import type { CompactionPlan, CompactionRunner } from './compaction-runner.js';

/** A sweep waits this long for readers to let go of obsolete files. */
const RELEASE_WAIT = { delayMs: 20, timeoutMs: 3000 };
/** A sweep should not stop halfway, so its steps wait this long in total for the scans that have begun during it. */
const SCAN_WAIT_MS = 30_000;
/**
 * After a sweep that has not helped, writes are refused at once for this many times as long as it took, and at least
 * for the minimum.
 */
const PAUSE_FACTOR = 4;
const PAUSE_MS_MIN = 1000;

export interface SweepHost {
  /** Describes the memtables that are not flushed yet. */
  memtables(): MemtableMetrics[];
  /**
   * Flushes the memtables and seals the active value-log segment, ahead of the waiting writes. A flush that has failed
   * is repeated at once. @throws NokvError, RangeError
   */
  flush(): Promise<void>;
  /** @see Background.compactAll */
  compactAll(pick: () => CompactionPlan | undefined): Promise<void>;
  /** @see Background.betweenCompactions */
  betweenCompactions(work: () => Promise<boolean>): Promise<boolean>;
  /** Retries the waiting writes. */
  onEnd(): void;
}

export class ExpirySweep {
  /** Drops the change history that only a watch about to start could need. The owner of a shared database sets it. */
  dropShortHistory: () => Promise<void> = () => Promise.resolve();
  readonly #core: Core;
  readonly #runner: CompactionRunner;
  readonly #host: SweepHost;
  #running: Promise<void> | undefined = undefined;
  /** Until this monotonic time, a write of at least `bytes` starts no sweep. */
  #pause = { bytes: 0, untilMs: Number.NEGATIVE_INFINITY };
  /** The part of `SCAN_WAIT_MS` that the current sweep has not used. */
  #scanWaitLeftMs = 0;

  constructor(core: Core, runner: CompactionRunner, host: SweepHost) {
    this.#core = core;
    this.#runner = runner;
    this.#host = host;
  }

  /** Resolves when the current sweep has ended. Undefined if there is none. */
  get running(): Promise<void> | undefined {
    return this.#running;
  }

  /**
   * Starts a sweep for a write that needs `bytes`, unless it could not help. Returns true if the write must wait for
   * it. `missingBytes` returns how much space that write lacks at the time of its call. If another job has made room
   * meanwhile, the sweep removes nothing, and the write is retried after it.
   */
  begin(bytes: number, missingBytes: () => number): boolean {
    if (this.#running !== undefined) return true;
    const isPaused = bytes >= this.#pause.bytes && this.#core.env.clock.monotonicMs() < this.#pause.untilMs;
    if (isPaused || !this.isPossible()) return false;
    this.#running = this.#run(bytes, missingBytes);
    return true;
  }

  /** True if the database has expired entries that a sweep may remove. */
  isPossible(): boolean {
    const { options, tree } = this.#core;
    const limitMs = options.autoCompaction ? this.#runner.sweepLimitMs() : undefined;
    if (limitMs === undefined) return false;
    const sources = [...tree.current.version.levels.flat(), ...this.#host.memtables()];
    return sources.some((source) => hasExpired(source, limitMs));
  }

  async #run(bytes: number, missingBytes: () => number): Promise<void> {
    const { clock, log } = this.#core.env;
    const startMs = clock.monotonicMs();
    let hasHelped = false;
    try {
      // The write that has called `begin` is still being placed.
      await Promise.resolve();
      hasHelped = await this.#host.betweenCompactions(() => this.#sweep(missingBytes));
    } catch (error) {
      // A RangeError means that the next arena could not be allocated.
      if (!(error instanceof NokvError || error instanceof RangeError)) throw error;
      log.write('warn', 'expired data not freed', { message: error.message });
    } finally {
      const endMs = clock.monotonicMs();
      const pauseMs = hasHelped ? 0 : Math.max(PAUSE_MS_MIN, PAUSE_FACTOR * (endMs - startMs));
      this.#pause = { bytes, untilMs: endMs + pauseMs };
      this.#running = undefined;
      this.#host.onEnd();
    }
  }

  /** Returns true if the write has room now, or if rows were removed and that has freed space. */
  async #sweep(missingBytes: () => number): Promise<boolean> {
    const { env, tree, workdir } = this.#core;
    await this.#host.flush();
    await this.dropShortHistory();
    await this.#runner.dropEmptySegments();
    // A scan keeps the files that it began with, so removing rows would free nothing.
    const isReleased = await this.#until(() => !tree.hasOlderVersions);
    const missing = missingBytes();
    if (missing <= 0) return true;
    const plan = isReleased ? await this.#runner.planSweep(missing) : undefined;
    // The clock may have been corrected while the job has read the tables.
    if (plan === undefined || plan.expiredByMs > (this.#runner.sweepLimitMs() ?? this.#runner.time.nowMs())) {
      return false;
    }
    if (plan.expiredByMs > this.#runner.time.nowMs()) {
      env.log.write('warn', 'disk is full, so expired rows are removed before the clock is trusted', {
        workdir,
        expiredByMs: plan.expiredByMs,
        missingBytes: Math.ceil(missing),
      });
    }
    await this.#carryOut(plan);
    return (await this.#until(() => missingBytes() <= 0)) || (plan.tables.length > 0 && missingBytes() < missing);
  }

  async #carryOut({ expiredByMs, tables, segments }: SweepPlan): Promise<void> {
    const runner = this.#runner;
    this.#scanWaitLeftMs = SCAN_WAIT_MS;
    for (const step of tables) await this.#tryStep(step, () => runner.pickExpired(expiredByMs, step.fileNumber));
    for (const step of segments) await this.#tryStep(step, () => runner.pickEmptying(new Set([step.fileNumber])));
    // This takes the tables that have lacked room so far, and those that a manual compaction has written meanwhile.
    await this.#host.compactAll(() => runner.pickExpired(expiredByMs));
  }

  async #tryStep({ roomBytes }: SweepStep, pick: () => CompactionPlan | undefined): Promise<void> {
    const { env, tree, workdir } = this.#core;
    const fits = (): boolean => freeBytes(env, workdir) >= roomBytes;
    const startMs = env.clock.monotonicMs();
    const isReady = await this.#until(() => fits() || !tree.hasOlderVersions, this.#scanWaitLeftMs);
    this.#scanWaitLeftMs -= env.clock.monotonicMs() - startMs;
    if (isReady) await this.#until(fits);
    await this.#host.compactAll(pick).catch(passFullDisk);
  }

  /**
   * Waits for the deletion of obsolete files, and briefly for the readers that still hold some. Returns the last result
   * of `isDone`.
   */
  #until(isDone: () => boolean, timeoutMs = RELEASE_WAIT.timeoutMs): Promise<boolean> {
    const { env, tree } = this.#core;
    const probe = (): Promise<boolean> => tree.remover.drained().then(isDone);
    return new Poller(env.clock, { ...RELEASE_WAIT, timeoutMs }).until(probe, (result) => result);
  }
}
