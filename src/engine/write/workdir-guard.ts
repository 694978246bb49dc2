/**
 * Stops the writes of a database whose files were deleted or replaced while it was open, for example by a build or by `git stash`. Such
 * writes would succeed, and no later open would find them.
 *
 * The guard checks the files that take writes: the WAL segment, the value-log segment and the manifest, and CURRENT, which leads to them.
 * It checks before a write if the last check is CHECK_MS old. A timer adds one check after the writes in between, so that their loss is
 * logged even if no further write comes. An idle database has no timer and makes no call.
 */
import type { DirectoryLock, Timer } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import type { Core } from '../core.js';
import { CURRENT_NAME } from '../files/file-names.js';
import { readCurrent } from '../manifest/current.js';
import { lostFileError } from './lost-file.js';
import type { WriteQueue } from './write-queue.js';

export const CHECK_MS = 1000;

type GuardedCore = Pick<Core, 'env' | 'workdir' | 'tree' | 'valueLog'>;
type GuardedQueue = Pick<WriteQueue, 'active' | 'isFailed' | 'fail'>;

export class WorkdirGuard {
  readonly #core: GuardedCore;
  readonly #lock: DirectoryLock;
  readonly #queue: GuardedQueue;
  #checkedMs: number;
  /** The highest manifest number that CURRENT has held. The database never lowers that number. */
  #current: number;
  /** Set while there are writes that no check has followed. */
  #timer: Timer | undefined = undefined;
  #isClosed = false;

  private constructor(core: GuardedCore, lock: DirectoryLock, queue: GuardedQueue) {
    this.#core = core;
    this.#lock = lock;
    this.#queue = queue;
    this.#checkedMs = core.env.clock.monotonicMs();
    this.#current = core.tree.manifest.fileNumber;
  }

  /** Returns undefined if the file system cannot prove a loss, such as one in memory or a simulated one. */
  static of(
    core: GuardedCore,
    lock: DirectoryLock | undefined,
    queue: GuardedQueue,
  ): WorkdirGuard | undefined {
    return lock?.hasLost === undefined ? undefined : new WorkdirGuard(core, lock, queue);
  }

  /** Call this before a group is written or the logs are synced. It fails the queue if a check is due and finds a loss. */
  beforeWrite(): void {
    if (this.#isClosed) return;
    const { clock } = this.#core.env;
    if (clock.monotonicMs() - this.#checkedMs >= CHECK_MS) this.#check();
    this.#timer ??= clock.setTimer(CHECK_MS, this.#onTimer);
  }

  /** Runs the pending check at once, and no further one. */
  close(): void {
    this.#isClosed = true;
    if (this.#timer === undefined) return;
    this.#timer.cancel();
    this.#onTimer();
  }

  readonly #onTimer = (): void => {
    this.#timer = undefined;
    this.#check();
  };

  #check(): void {
    if (this.#queue.isFailed) return;
    const path = this.#lostPath();
    this.#checkedMs = this.#core.env.clock.monotonicMs();
    if (path !== undefined) this.#queue.fail(lostFileError(path));
  }

  #lostPath(): string | undefined {
    const { env, workdir, tree, valueLog } = this.#core;
    const values = valueLog.activeNumber === undefined ? undefined : valueLog.writer;
    const current = env.fs.join(workdir, CURRENT_NAME);
    const files = [
      this.#queue.active.wal,
      tree.manifest,
      values && { path: values.file.path, bytes: values.flushedBytes },
      { path: current, bytes: 0 },
    ];
    const lost = files.find((file) => file && this.#lock.hasLost?.(file.path, file.bytes));
    return lost?.path ?? (this.#isCurrentReverted() ? current : undefined);
  }

  /** Git reverts CURRENT without touching the newer files, which it does not track. */
  #isCurrentReverted(): boolean {
    try {
      const named = readCurrent(this.#core.env.fs, this.#core.workdir) ?? this.#current;
      if (named < this.#current) return true;
      this.#current = named;
    } catch (error) {
      // A failed read proves nothing. It also fails while the workdir is renamed.
      if (!(error instanceof NokvError)) throw error;
    }
    return false;
  }
}
