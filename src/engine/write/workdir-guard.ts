/**
 * Stops the writes of a database whose files were deleted or replaced while it was open, for example by a build or by
 * `git stash`. Such writes would succeed, and no later open would find them.
 *
 * The guard checks the files that take writes: the WAL segment, the value-log segment and the manifest, and CURRENT,
 * which leads to them. It checks before the first write after a pause, and by a timer CHECK_MS after a write, so that a
 * loss is logged even if no further write comes. An idle database has no timer and makes no call.
 *
 * What follows a loss depends on the file:
 *
 *  - Without its manifest or CURRENT, the workdir is no longer this database's, and may hold files that Git has
 *    restored. The tree is frozen: it takes no edit and deletes no file. It also asks for this part of the check before
 *    each edit and each deletion.
 *  - Without its value-log segment, the database only stops taking writes.
 *  - If only the WAL segment is lost, the memtables still hold all its rows, and a flush saves them.
 */

import type { Fs, LostFileProof, Timer } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { ENCRYPTED_CONTENT_AT } from '../../base/record-log/format-version.js';
import { runSoon } from '../../base/time/microtask.js';
import type { Core } from '../core/core.js';
import { CURRENT_NAME } from '../files/file-names.js';
import { lostFileError } from '../files/lost-file.js';
import { readCurrent } from '../manifest/current.js';
import type { WriteQueue } from './write-queue.js';

export const CHECK_MS = 1000;

type GuardedCore = Pick<Core, 'env' | 'workdir' | 'tree' | 'valueLog' | 'lock' | 'discardNextLog'>;
type GuardedQueue = Pick<WriteQueue, 'active' | 'isFailed' | 'fail' | 'failWithoutLog'>;

export class WorkdirGuard {
  readonly #core: GuardedCore;
  readonly #proof: LostFileProof;
  readonly #queue: GuardedQueue;
  readonly #flush: () => Promise<void>;
  #checkedMs: number;
  #wroteMs = 0;
  /** Set while there are writes that no check has followed. */
  #timer: Timer | undefined = undefined;
  #isClosed = false;

  private constructor(core: GuardedCore, proof: LostFileProof, queue: GuardedQueue, flush: () => Promise<void>) {
    this.#core = core;
    this.#proof = proof;
    this.#queue = queue;
    this.#flush = flush;
    this.#checkedMs = core.env.clock.monotonicMs();
    core.tree.checkManifest = () => this.#checkManifest();
  }

  /**
   * `fs` is the file system that the program has given. Returns undefined if it cannot prove a loss, such as one in
   * memory, a simulated one, or the program's own.
   */
  static of(fs: Fs, core: GuardedCore, queue: GuardedQueue, flush: () => Promise<void>): WorkdirGuard | undefined {
    const proof = core.lock?.lostFiles?.(fs);
    if (proof === undefined) return undefined;
    const offset = core.env.encryption === undefined ? 0 : ENCRYPTED_CONTENT_AT;
    const has = (path: string, bytes: number): boolean => proof.has(path, bytes && offset + bytes);
    return new WorkdirGuard(core, { has }, queue, flush);
  }

  /**
   * Call this before a group is written or the logs are synced. It fails the queue if a check is due and finds a loss.
   */
  beforeWrite(): void {
    if (this.#isClosed) return;
    const { clock } = this.#core.env;
    const nowMs = clock.monotonicMs();
    // Under steady writes, the timer makes the checks. It is late if the event loop was blocked, as by a build that
    // runs synchronously.
    const sinceMs = this.#timer === undefined ? this.#checkedMs : this.#wroteMs;
    this.#wroteMs = nowMs;
    if (nowMs - sinceMs >= CHECK_MS) this.check();
    this.#timer ??= clock.setTimer(CHECK_MS, this.#onTimer);
  }

  /** Checks all files now, and fails the queue if one is lost. */
  check(): void {
    const { env, tree, valueLog } = this.#core;
    const queue = this.#queue;
    this.#checkedMs = env.clock.monotonicMs();
    this.#checkManifest();
    if (tree.loss !== undefined) queue.fail(tree.loss);
    if (queue.isFailed) return;
    const values = valueLog.writer;
    const { wal } = queue.active;
    if (values !== undefined && this.#proof.has(values.file.path, values.flushedBytes)) {
      queue.fail(lostFileError(values.file.path));
    } else if (wal !== undefined && this.#proof.has(wal.path, wal.bytes)) {
      this.#onLostLog(wal.path);
    }
  }

  /**
   * Whatever has deleted the WAL segment may have deleted other files too. A flush would then save nothing that an open
   * can read.
   */
  #onLostLog(path: string): void {
    const { tree } = this.#core;
    const { levels, valueLog } = tree.current.version;
    const other = [
      ...levels.flat().map(({ fileNumber }) => tree.tablePath(fileNumber)),
      ...Array.from(valueLog, ([fileNumber, { bucket }]) => tree.segmentPath(fileNumber, bucket)),
    ].find((one) => this.#proof.has(one, 0));
    if (other !== undefined) {
      const loss = lostFileError(other);
      tree.freeze(loss);
      this.#queue.fail(loss);
      return;
    }
    this.#core.discardNextLog();
    this.#queue.failWithoutLog(lostFileError(path));
    // The queue may be in the middle of a step.
    runSoon(() => void this.#saveMemtables());
  }

  /** Ends all checks. Call it before the lock is released. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  readonly #onTimer = (): void => {
    this.#timer = undefined;
    this.check();
  };

  /** If this attempt fails, `flush` and `close` make another. */
  async #saveMemtables(): Promise<void> {
    const { env, workdir } = this.#core;
    try {
      await this.#flush();
      env.log.write('warn', 'rows of the lost WAL segment saved in a table', { workdir });
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      env.log.write('error', 'rows of the lost WAL segment not saved', { message: error.message });
    }
  }

  /** The tree may call this in the middle of a step of the queue, so the queue fails only after that step. */
  #checkManifest(): void {
    const { env, workdir, tree } = this.#core;
    if (this.#isClosed || tree.loss !== undefined) return;
    const { path, bytes } = tree.manifest;
    const current = env.fs.join(workdir, CURRENT_NAME);
    const isManifestLost = this.#proof.has(path, bytes);
    if (!isManifestLost && !this.#proof.has(current, 0) && !this.#isCurrentReverted()) return;
    const loss = lostFileError(isManifestLost ? path : current);
    tree.freeze(loss);
    runSoon(() => this.#queue.fail(loss));
  }

  /** Git reverts CURRENT without touching the newer files, which it does not track. */
  #isCurrentReverted(): boolean {
    const { env, workdir, tree } = this.#core;
    try {
      return (readCurrent(env.fs, workdir) ?? Infinity) < tree.manifest.fileNumber;
    } catch (error) {
      // A failed read proves nothing. It also fails while the workdir is renamed.
      if (!(error instanceof NokvError)) throw error;
      return false;
    }
  }
}
