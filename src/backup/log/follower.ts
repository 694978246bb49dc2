/**
 * The loop that copies the changes of a database or a cluster to the change log in a backup target. The target may be
 * slow or down, the outcome of a failed put is unknown, and the source keeps its history only for a limited time. The
 * log must nevertheless never claim a state that it cannot restore. See docs/internals/backups.md.
 *
 *   start      +---------+  resume the newest chain, or begin a new one  +-----------+  about once a second,
 *   ---------->| opening |---------------------------------------------->| following |  store the new changes
 *              +---------+                                               +-----------+  as a chunk
 *                ^  ^  | error         +-------------+            error     |     |
 *                |  |  +-------------->| backing off |<---------------------+     | the source has lost
 *                |  +------------------+-------------+                            | the next change
 *                +---------- pause ----------- gap: the chain is ended <----------+
 *
 *   In any state, `stop`, the signal or an error that is not a NokvError ends the follower.
 *
 * A *chain* is a sequence of chunks without a gap, and its *base* is a full backup from which those chunks continue. A
 * second loop takes a base whenever the chain has none (base-keeper.ts). The log is correct for these reasons:
 *
 * - Only the holder of the target's lock writes, and each chunk is stored before the next one begins (chain-writer.ts).
 * - After an error, the follower trusts nothing that it remembers of its position. It drops its writer, reads the tip
 *   of the chain from the target, and resumes the source there. A put in doubt thus neither loses nor repeats a change.
 * - The source learns that a position is stored only after the target has confirmed it.
 * - If the source cannot resume at the tip, or the tip is corrupt, the chain ends. A new chain needs a base of its own,
 *   so a restore never replays across a gap.
 * - `checkpoint` resolves only when the current chain has a base and covers the time of the call (`#publish`).
 */

import { setMaxListeners } from 'node:events';
import type { Env, Timer } from '../../base/env.js';
import { ClosedError, CorruptionError, hasCode, IoError, NokvError } from '../../base/errors.js';
import type { ObjectStore, TargetLock, TargetSealing } from '../../base/object-store.js';
import { ThrottledLog } from '../../base/throttled-log.js';
import { unlessAborted } from '../../base/time/aborted.js';
import { backoffMs } from '../../base/time/backoff.js';
import { RateLimiter } from '../../base/time/rate-limiter.js';
import type { FollowerStats } from '../../engine/core/backup-log-stats.js';
import { originOfChain } from '../history/chain-origin.js';
import { restoredPointOf } from '../history/continuation.js';
import { isOfRestore } from '../history/fork-point.js';
import { mustNotEndEarly } from '../history/old-releases/early-ingests.js';
import type { OriginNote } from '../history/origin.js';
import { gapByOtherCopy } from '../history/other-copy.js';
import { admitFollower } from '../history/restored-follower.js';
import { ensureTarget } from '../target/target.js';
import { BaseKeeper } from './base-keeper.js';
import { backupsOf, isSameSource, readFullBackups } from './bases.js';
import { ChainWriter, CHUNK_BYTES_MAX, endChain, markUnproven, type WriterParts } from './chain-writer.js';
import { Chain, chainIds } from './chain.js';
import { BATCH_BYTES, type ChangeSource } from './change-source.js';
import { NO_RUN } from './chunk.js';
import { FollowedTarget } from './followed-target.js';
import { counterOf, LOG_FOLDER } from './layout.js';
import { Pause } from './pause.js';

/**
 * An embedded database yields small batches. They fill a chunk to this size, so that the follower keeps up on a slow
 * disk.
 */
const FULL_CHUNK_BYTES = (7 * CHUNK_BYTES_MAX) / 8;

const CHUNK_EVERY_MS = 1000;
/** While nothing changes, the head is replaced at this interval. */
const IDLE_EVERY_MS = 3000;
const RETRY_FIRST_MS = 250;
const RETRY_MAX_MS = 4000;
/**
 * Each gap costs a full backup, so gaps that follow each other within this time are answered with growing pauses, up to
 * this time.
 */
const GAP_PAUSE_MAX_MS = 600_000;
const START_WAIT_MS = 3000;
export const STOP_TIMEOUT_MS = 10_000;
const ALIVE_SLEEP_MS = 100;

export interface FollowerOptions {
  /** Takes a full backup whenever the newest one is this old. Default: only when the log needs one. */
  readonly fullBackupEveryMs?: number | undefined;
  /** Limits the rate at which chunks are written. */
  readonly bytesPerSecond?: number | undefined;
  /** Ends the follower at once, without a last chunk. */
  readonly signal?: AbortSignal | undefined;
  /** If false, the follower keeps the process alive only while a caller waits for it. Default true. */
  readonly keepsAlive?: boolean | undefined;
  /**
   * If true, the follower also starts while the target is down, full or slow, for a server that must not depend on its
   * backups.
   */
  readonly outlastsOutage?: boolean | undefined;
  /** The start fails with NOKV_TIMEOUT unless it has opened the log within this time. Default: no limit. */
  readonly openTimeoutMs?: number | undefined;
  /** If true, the start lasts until the first checkpoint, and fails with the first error before it. */
  readonly awaitsCheckpoint?: boolean | undefined;
  /**
   * Writes the users of a workdir again, so that the log records them. The follower calls it before it continues a
   * chain whose last chunk does not report the users (logged-users.ts). If it rejects, the chain is not continued.
   */
  readonly rewriteUsers?: (() => Promise<void>) | undefined;
  /** The origin file in the workdir of a database (origin.ts). Undefined for a cluster. */
  readonly originNote?: OriginNote | undefined;
  /**
   * Called with the wall time of the newest state that the target can restore, whenever the follower has confirmed one.
   */
  readonly onRestorable?: ((checkpointMs: number) => void) | undefined;
}

export interface LogFollower {
  /**
   * Resolves when the follower has ended and released its lock. It rejects only after an error that is not a NokvError.
   */
  readonly done: Promise<void>;
  /** Returns the lag and the counters of the follower. */
  stats(): FollowerStats;
  /**
   * Waits until the target can restore everything that was written before the call. It resolves to a time for the
   * option `at` of `restoreBackup` that has this state. It waits for the first full backup, and through outages of the
   * target.
   * @throws NOKV_CLOSED if the follower ends first.
   */
  checkpoint(options?: {
    /** Ends the wait, which then rejects with the signal's reason. */
    readonly signal?: AbortSignal | undefined;
  }): Promise<number>;
  /**
   * Waits for a checkpoint for up to 10 seconds, and then ends the follower. Idempotent.
   * @throws (rejects) NokvError NOKV_TIMEOUT if the target lacks the last changes. The follower has ended nevertheless.
   */
  stop(): Promise<void>;
}

/**
 * Locks the log of a target, and continues its newest chain or begins one. Later errors are logged and retried until
 * the follower is stopped. The caller closes the store and the source after `done`.
 * @throws (rejects) LockedError if another follower is running; NokvError NOKV_REFUSED for a restored database that
 * lacks logged changes; the errors of the store and the source
 */
export async function startFollower(
  env: Env,
  store: ObjectStore,
  source: ChangeSource,
  options: FollowerOptions = {},
): Promise<LogFollower> {
  const follower = new Follower(env, FollowedTarget.of(store), source, options);
  await follower.start();
  return follower;
}

interface Waiter {
  timeMs: number;
  /** If false, the waiter needs only the log, and no full backup. */
  readonly needsBase: boolean;
  readonly resolve: (timeMs: number) => void;
}

class Follower implements LogFollower {
  done: Promise<void> = Promise.resolve();
  readonly #env: Env;
  readonly #store: FollowedTarget;
  readonly #source: ChangeSource;
  readonly #options: FollowerOptions;
  readonly #abort = new AbortController();
  readonly #limiter: RateLimiter;
  readonly #warnings: ThrottledLog;
  readonly #pause: Pause;
  readonly #keeper: BaseKeeper;
  readonly #waiters = new Set<Waiter>();
  readonly #counts = { chunks: 0, bytes: 0, fullBackups: 0, gaps: 0, errors: 0 };
  readonly #startMs: number;
  #lock: TargetLock | undefined;
  /** Undefined after an error, until the chain has been opened again. */
  #writer: ChainWriter | undefined;
  /** Undefined after a gap, until the next chain has begun. */
  #chain: string | undefined;
  /** The newest time that the target covers in `#chain`. */
  #storedMs = 0;
  /** The last value of `#storedMs` in a chain that had a base. */
  #restorableMs: number | undefined;
  /** The monotonic times of the last flush, and of the beginning of the last new chain. */
  #flushedMs = -Infinity;
  #chainBeganMs = -Infinity;
  /** The failed rounds in a row, the gaps in quick succession, and the rounds since a waiter came. */
  #failures = 0;
  #quickGaps = 0;
  #polls = 0;
  #lastError: string | undefined;
  #isKeptAlive = false;
  #isStarting = false;
  #stopping: Promise<void> | undefined;

  constructor(env: Env, store: FollowedTarget, source: ChangeSource, options: FollowerOptions) {
    // Every running request listens to this signal, and the records of the backups are read in parallel.
    setMaxListeners(0, this.#abort.signal);
    this.#env = env;
    this.#store = store;
    this.#source = source;
    this.#options = options;
    this.#limiter = new RateLimiter(env.clock, options.bytesPerSecond);
    this.#warnings = new ThrottledLog(env.log, env.clock, 4);
    this.#pause = new Pause(env.clock);
    this.#startMs = env.clock.nowMs();
    this.#keeper = new BaseKeeper({
      env,
      store,
      signal: this.#abort.signal,
      fullBackupEveryMs: options.fullBackupEveryMs ?? Infinity,
      originNote: options.originNote,
      chain: () => this.#chain,
      fullBackup: (verifiedId) => this.#fullBackup(verifiedId),
      onChecked: () => this.#publish(),
      reopen: () => void (this.#writer = undefined),
      onError: (error) => this.#warn('full backup failed; will retry', error),
    });
  }

  /**
   * Opens the log and starts the loops. The process stays alive meanwhile, because `#open` may wait only on an
   * unreferenced timer.
   */
  async start(): Promise<void> {
    this.#isStarting = true;
    void this.#keepAlive();
    try {
      await this.#start();
      if (this.#options.awaitsCheckpoint === true) await this.checkpoint();
    } catch (error) {
      this.#end(error);
      await this.done.catch(() => undefined);
      throw error;
    } finally {
      this.#isStarting = false;
    }
  }

  async #start(): Promise<void> {
    const { signal } = this.#options;
    signal?.throwIfAborted();
    const onAbort = (): void => this.#end(signal?.reason);
    signal?.addEventListener('abort', onAbort);
    const release = async (): Promise<void> => {
      signal?.removeEventListener('abort', onAbort);
      await this.#lock?.release();
    };
    const timer = this.#limitOpening();
    const opening = this.#open().finally(() => timer?.cancel());
    try {
      await (this.#options.outlastsOutage === true ? this.#unlessOutage(opening) : opening);
    } catch (error) {
      await release();
      throw error;
    }
    // If the first attempt fails later, the loop meets the error again and reports it.
    const run = (): Promise<void> => this.#runLoops();
    this.done = opening.then(run, run).finally(release);
    this.done.catch(() => undefined);
  }

  #limitOpening(): Timer | undefined {
    const { openTimeoutMs } = this.#options;
    if (openTimeoutMs === undefined) return undefined;
    const message = `Cannot open the change log in ${this.#store.location} within ${openTimeoutMs / 1000} seconds`;
    const hint = 'Check that the disk of the target answers';
    return this.#env.clock.setTimer(openTimeoutMs, () => this.#end(new NokvError('NOKV_TIMEOUT', message, { hint })));
  }

  /** Rejects only if `opening` fails soon, with an error that no retry can cure. */
  #unlessOutage(opening: Promise<unknown>): Promise<void> {
    return new Promise((resolve, reject) => {
      const timer = this.#env.clock.setTimer(START_WAIT_MS, resolve);
      const fail = (error: Error): void => (error instanceof NokvError && error.retryable ? resolve() : reject(error));
      void opening.finally(() => timer.cancel()).then(() => resolve(), fail);
    });
  }

  stats(): FollowerStats {
    const checkpointMs = this.#restorableMs;
    const lagMs = Math.max(0, this.#env.clock.nowMs() - (checkpointMs ?? this.#startMs));
    return { lagMs, checkpointMs, ...this.#counts, lastError: this.#lastError };
  }

  checkpoint({ signal }: { readonly signal?: AbortSignal | undefined } = {}): Promise<number> {
    return this.#waitForLog(true, signal);
  }

  stop(): Promise<void> {
    return (this.#stopping ??= this.#stop());
  }

  async #stop(): Promise<void> {
    const timer = this.#env.clock.setTimer(STOP_TIMEOUT_MS, () => this.#end(this.#timeout()));
    let noting: Promise<void> | undefined;
    try {
      if (this.#abort.signal.aborted) return;
      await this.checkpoint();
      // The origin file records the last logged sequence number, so a copy of this workdir can detect later writes of
      // the original. The follower ends before the file is durable, or it would log later changes meanwhile.
      if (this.#writer !== undefined) {
        noting = this.#options.originNote?.advance({
          kind: 'stopped',
          chain: this.#writer.chain,
          sequence: this.#writer.stored.sequence,
        });
      }
    } finally {
      timer.cancel();
      this.#end();
      await Promise.all([this.done, noting]);
    }
  }

  #timeout(): NokvError {
    const hasBase = this.#chain !== undefined && this.#keeper.basedChain === this.#chain;
    const why = this.#lastError ?? (hasBase ? 'it is behind' : 'its full backup is unfinished');
    const message = `Cannot complete the change log in ${this.#store.location}: ${why}`;
    const hint = 'The source is not harmed; follow it again to complete the log';
    return new NokvError('NOKV_TIMEOUT', message, { hint });
  }

  #end(reason: unknown = new ClosedError('wait for a checkpoint', 'follower')): void {
    this.#abort.abort(reason);
    this.#pause.wake();
    this.#keeper.wake();
  }

  async #runLoops(): Promise<void> {
    const loops = [this.#follow(), this.#keeper.run()];
    try {
      await Promise.all(loops);
    } catch (error) {
      this.#lastError = String(error);
      this.#env.log.write('error', 'change log stopped', { message: this.#lastError });
      this.#end(error);
      await Promise.allSettled(loops);
      throw error;
    }
  }

  async #keepAlive(): Promise<void> {
    if (this.#isKeptAlive) return;
    this.#isKeptAlive = true;
    const isWanted = (): boolean =>
      this.#isStarting || this.#options.keepsAlive !== false || [...this.#waiters].some((one) => one.needsBase);
    while (!this.#abort.signal.aborted && isWanted()) await this.#env.clock.sleep(ALIVE_SLEEP_MS);
    this.#isKeptAlive = false;
  }

  async #follow(): Promise<void> {
    while (!this.#abort.signal.aborted) await this.#pause.wait(await this.#tryRound());
  }

  /** Returns the pause before the next round. */
  async #tryRound(): Promise<number> {
    const { clock } = this.#env;
    const startMs = clock.monotonicMs();
    try {
      if (this.#store.sealing !== undefined) await this.#keepKeyFiles(this.#store.sealing);
      if (!(await this.#round(this.#writer ?? (await this.#open())))) {
        return backoffMs(this.#quickGaps - 1, CHUNK_EVERY_MS, GAP_PAUSE_MAX_MS);
      }
      if (this.#failures > 0) this.#env.log.write('info', 'change log is written again', {});
      this.#failures = 0;
      if (this.#isAwaited()) return backoffMs(++this.#polls, 1, RETRY_FIRST_MS);
      return Math.max(0, startMs + CHUNK_EVERY_MS - clock.monotonicMs());
    } catch (error) {
      if (this.#abort.signal.aborted) return 0;
      if (!(error instanceof NokvError)) throw error;
      this.#writer = undefined;
      this.#warn('change log not written; will retry', error);
      // ESTALE means that the locked directory was removed or replaced. Every call in it fails until the lock is
      // released. The open lock file of a target that has disappeared would keep its disk busy.
      const isLost = hasCode(error, 'NOKV_LOCKED') || hasCode(error, 'NOKV_NOT_FOUND');
      if (isLost || (error instanceof IoError && error.errno === 'ESTALE')) {
        await this.#lock?.release();
        this.#lock = undefined;
      }
      return backoffMs(++this.#failures, RETRY_FIRST_MS, RETRY_MAX_MS);
    }
  }

  /** Stores changes until the source has no more. Returns false after a gap. */
  async #round(writer: ChainWriter): Promise<boolean> {
    const { clock } = this.#env;
    // The target may limit how often the chain's head is replaced. That wait comes before the source is read, so that
    // the next head also serves the waiters that arrive meanwhile.
    await writer.waitUntilHeadIsDue();
    // A checkpoint excludes the current millisecond. Without this pause, a waiter from that millisecond would need a
    // second head.
    const isPaced = (this.#store.rewriteIntervalMs ?? 0) > 0;
    if (isPaced && [...this.#waiters].some(({ timeMs }) => timeMs === clock.nowMs())) await clock.sleep(2);
    const fullBytes = this.#source.identity.kind === 'database' ? FULL_CHUNK_BYTES : BATCH_BYTES;
    for (let hasMore = true; hasMore;) {
      let batch;
      try {
        batch = await this.#source.next(this.#abort.signal);
      } catch (error) {
        if (!hasCode(error, 'NOKV_HISTORY_GONE')) throw error;
        await writer.waitUntilHeadIsDue();
        await this.#flush(writer);
        await this.#gap(writer.chain, error as NokvError);
        return false;
      }
      await writer.add(batch);
      ({ hasMore } = batch);
      const ageMs = clock.monotonicMs() - this.#flushedMs;
      const isDue = writer.isIdle
        ? ageMs >= IDLE_EVERY_MS - CHUNK_EVERY_MS / 2
        : !hasMore || ageMs >= CHUNK_EVERY_MS || writer.pendingBytes >= fullBytes;
      if (isDue || this.#isAwaited(writer.checkpointMs)) await this.#flush(writer);
      if (hasMore) await clock.nextTurn();
      this.#abort.signal.throwIfAborted();
    }
    return true;
  }

  async #flush(writer: ChainWriter): Promise<void> {
    const before = writer.stored;
    await writer.flush();
    if (writer.stored === before) return;
    this.#flushedMs = this.#env.clock.monotonicMs();
    this.#source.stored(writer.stored);
    // A round may last long, and a stop may begin in the middle of it, so the check also precedes each new checkpoint.
    if (this.#store.sealing !== undefined) await this.#keepKeyFiles(this.#store.sealing);
    this.#storedMs = writer.coveredMs;
    this.#publish();
  }

  #keepKeyFiles(sealing: TargetSealing): Promise<void> {
    const isForced = this.#stopping !== undefined || this.#failures > 0;
    return sealing.keepKeyFiles(isForced, this.#abort.signal);
  }

  /**
   * Continues the newest chain if it belongs to the source and the source still has its changes. Otherwise it begins a
   * chain.
   */
  async #open(): Promise<ChainWriter> {
    const { signal } = this.#abort;
    await this.#store.mustBeSame(signal);
    await ensureTarget(this.#store, signal);
    this.#lock ??= await this.#lockLog();
    const earlier = await chainIds(this.#store, signal);
    if (this.#store.chain === undefined) {
      const starting = { store: this.#store, signal, source: this.#source.identity, earlier };
      await admitFollower(starting, this.#options.originNote?.read());
    }
    const newest = earlier.at(-1);
    const resumed = newest === undefined ? undefined : await this.#resume(newest, earlier);
    const writer = resumed ?? (await this.#begin(earlier));
    const opened = { run: this.#source.run ?? NO_RUN, sequence: writer.stored.sequence };
    await this.#options.originNote?.advance(
      { kind: 'following', chain: writer.chain, opened },
      earlier,
      this.#store.locations,
    );
    const isNew = writer.chain !== this.#chain;
    this.#writer = writer;
    this.#chain = writer.chain;
    this.#store.chain = writer.chain;
    this.#storedMs = writer.coveredMs;
    this.#publish();
    if (isNew) this.#keeper.wake();
    return writer;
  }

  /**
   * Locks the log. A restored database gets another hint than to wait for the lock, because the holder may be its
   * original, which has gone on writing.
   */
  async #lockLog(): Promise<TargetLock> {
    try {
      return await this.#store.lock(LOG_FOLDER, this.#abort.signal);
    } catch (error) {
      const isLocked = hasCode(error, 'NOKV_LOCKED');
      if (!isLocked || !this.#isRestored()) throw error;
      const hint =
        'This database was restored, and lacks what that process has written since. If that process is a drill, stop it, and ' +
        'keep this workdir. If it has the right data and this database is to replace it, stop it, then delete this workdir and ' +
        'restore again. If this database has writes of its own, move the workdir aside instead';
      throw Object.assign(error as NokvError, { hint });
    }
  }

  /** `earlier` are the ids of the chains in the target, oldest first. */
  async #begin(earlier: readonly string[]): Promise<ChainWriter> {
    const { signal } = this.#abort;
    const start = await this.#source.begin(signal);
    const counter = counterOf(earlier.at(-1) ?? '0') + 1;
    const [store, source] = [this.#store, this.#source.identity];
    const note = this.#options.originNote?.read();
    const origin = await originOfChain({ store, signal, source, earlier, counter, start, note });
    const writer = await ChainWriter.begin(this.#writerParts(), counter, source, start, origin);
    this.#chainBeganMs = this.#env.clock.monotonicMs();
    // The base of this chain will have all earlier writes, and the clock may have been set back since a waiter came.
    for (const waiter of this.#waiters) waiter.timeMs = start.checkpointMs + 1;
    return writer;
  }

  async #resume(id: string, earlier: readonly string[]): Promise<ChainWriter | undefined> {
    const { signal } = this.#abort;
    let writer: ChainWriter;
    let chain: Chain | undefined;
    try {
      chain = await Chain.open(this.#store, id, signal);
      if (chain?.tip === undefined || chain.endReason !== undefined) return undefined;
      if (!isSameSource(chain.source, this.#source.identity)) return undefined;
      await mustNotEndEarly(chain, chain.tip);
      const { rewriteUsers } = this.#options;
      if (rewriteUsers !== undefined && (await chain.read(chain.tip)).header.reportsUsers !== true) {
        await rewriteUsers();
      }
      writer = await ChainWriter.resume(this.#writerParts(), chain, chain.tip);
    } catch (error) {
      if (!(error instanceof CorruptionError) && !hasCode(error, 'NOKV_HISTORY_GONE')) throw error;
      await this.#gap(id, error as NokvError);
      return undefined;
    }
    try {
      await this.#resumeSource(chain, writer);
      await this.#excludeUnproven(chain, writer.stored.sequence);
      return writer;
    } catch (error) {
      if (!hasCode(error, 'NOKV_HISTORY_GONE')) throw error;
      const byCopy = gapByOtherCopy(chain, earlier, this.#options.originNote?.read());
      await this.#gap(id, byCopy ?? (error as NokvError), byCopy?.hint);
      return undefined;
    }
  }

  /** A restored database has a WAL of its own, so it resumes at the position that its restore has noted. */
  async #resumeSource(chain: Chain, writer: ChainWriter): Promise<void> {
    const { signal } = this.#abort;
    const [store, source, tip] = [this.#store, this.#source.identity, writer.stored];
    const note = this.#options.originNote?.read();
    const restored = await restoredPointOf({ store, signal, source, chain, tip }, note);
    await this.#source.resume(restored ?? tip, signal);
    if (restored === undefined) return;
    // The original may have had later writes that were never logged, so the log must not claim a state for the time in
    // between.
    const unknown = { afterMs: tip.checkpointMs, beforeMs: this.#env.clock.nowMs() };
    await writer.add({ transactions: [], point: undefined, hasMore: true, unknown });
    const fields = { target: store.location };
    this.#env.log.write('info', 'restored database continues the change log', fields);
  }

  /**
   * Marks the full backups beyond the end of the log that may not be part of the source's history. The source may have
   * been rolled back to a state between that end and such a backup, which the log cannot notice.
   */
  async #excludeUnproven(chain: Chain, position: number): Promise<void> {
    if (this.#source.mayHaveLost === undefined) return;
    const { backups } = await readFullBackups(this.#store, this.#abort.signal);
    // Backups with the same sequence number share one mark, which the store may refuse to write twice in a row.
    const sequences = new Set<number>();
    for (const { sequence, createdMs } of backupsOf(chain, backups)) {
      if (sequence > position && this.#source.mayHaveLost(createdMs)) sequences.add(sequence);
    }
    for (const sequence of sequences) await markUnproven(this.#writerParts(), chain.id, sequence);
  }

  /** `hint` is the step that the operator must take, if the new chain alone does not end the trouble. */
  async #gap(chain: string, { message }: NokvError, hint?: string): Promise<void> {
    await endChain(this.#writerParts(), chain, message);
    const isQuick = this.#env.clock.monotonicMs() - this.#chainBeganMs < GAP_PAUSE_MAX_MS;
    this.#quickGaps = isQuick ? this.#quickGaps + 1 : 1;
    this.#writer = undefined;
    this.#chain = undefined;
    this.#counts.gaps++;
    this.#lastError = message;
    const fields = { target: this.#store.location, message, ...(hint === undefined ? {} : { hint }) };
    if (!this.#isRestored()) {
      this.#env.log.write('warn', 'change log has a gap; a new full backup follows', fields);
    } else {
      this.#env.log.write('info', 'restored database begins a new change log', {
        target: fields.target,
      });
    }
  }

  #isRestored(): boolean {
    return isOfRestore(this.#options.originNote?.read()?.forkPoint);
  }

  #writerParts(): WriterParts {
    return {
      env: this.#env,
      store: this.#store,
      lock: this.#lock as TargetLock,
      run: this.#source.run ?? NO_RUN,
      limiter: this.#limiter,
      signal: this.#abort.signal,
      workdirFormat: () => this.#source.workdirFormat,
      reportsNonces: this.#source.reportsNonces,
      onChunk: (bytes) => {
        this.#counts.chunks++;
        this.#counts.bytes += bytes;
      },
    };
  }

  async #fullBackup(verifiedId: number | undefined): Promise<void> {
    await this.#source.fullBackup(this.#abort.signal, verifiedId);
    this.#counts.fullBackups++;
    this.#env.log.write('debug', 'full backup for the change log taken', {
      target: this.#store.location,
    });
    await this.#waitForLog(false, undefined);
  }

  async #waitForLog(needsBase: boolean, signal: AbortSignal | undefined): Promise<number> {
    // After the clock was set back, recent writes carry a time just above the checkpoint, or the latest one so far.
    const checkpointMs = this.#writer?.checkpointMs ?? this.#storedMs;
    const timeMs = Math.max(this.#env.clock.nowMs(), checkpointMs + 1, this.#source.latestMs ?? 0);
    let waiter: Waiter | undefined;
    const reached = new Promise<number>((resolve) => {
      this.#waiters.add((waiter = { timeMs, needsBase, resolve }));
    });
    const over = new AbortController();
    if (this.#source.fetchLatestMs !== undefined) void this.#raiseToLatest(waiter as Waiter, over.signal);
    this.#polls = 0;
    this.#pause.wake();
    void this.#keepAlive();
    try {
      const wait = unlessAborted(reached, this.#abort.signal);
      return await (signal === undefined ? wait : unlessAborted(wait, signal));
    } finally {
      over.abort();
      this.#waiters.delete(waiter as Waiter);
      // Settling the promise removes the abort listeners.
      waiter?.resolve(timeMs);
    }
  }

  /** Holds a waiter back until the source has reported its latest time. A new chain sets the waiter's time itself. */
  async #raiseToLatest(waiter: Waiter, signal: AbortSignal): Promise<void> {
    const { timeMs } = waiter;
    waiter.timeMs = Infinity;
    // The follow loop meets the same error, and reports it.
    const latestMs = await this.#source.fetchLatestMs?.(signal).catch(() => undefined);
    if (waiter.timeMs === Infinity) waiter.timeMs = Math.max(timeMs, latestMs ?? 0);
    this.#publish();
  }

  /** True if a waiter needs a checkpoint that the target lacks, and that is at most `checkpointMs`. */
  #isAwaited(checkpointMs = Infinity): boolean {
    return [...this.#waiters].some(({ timeMs }) => timeMs > this.#storedMs && timeMs <= checkpointMs);
  }

  /** Updates the lag, and resolves the waiters that the target now satisfies. */
  #publish(): void {
    if (this.#chain === undefined) return;
    const hasBase = this.#keeper.basedChain === this.#chain;
    if (hasBase) {
      this.#restorableMs = this.#storedMs;
      this.#options.onRestorable?.(this.#storedMs);
    }
    if (hasBase && this.#writer !== undefined && this.#failures === 0) this.#lastError = undefined;
    for (const { timeMs, needsBase, resolve } of this.#waiters) {
      if (timeMs <= this.#storedMs && (hasBase || !needsBase)) resolve(this.#storedMs);
    }
  }

  #warn(event: string, error: NokvError): void {
    if (this.#isStarting && this.#options.awaitsCheckpoint === true) return this.#end(error);
    const { code, message } = error;
    this.#counts.errors++;
    this.#lastError = message;
    const fields = { target: this.#store.location, lagMs: this.stats().lagMs, message };
    this.#warnings.write(event + code, 'warn', event, fields);
  }
}
