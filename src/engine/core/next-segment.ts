/**
 * Provides the empty, durable WAL segment of the next memtable. The segment is prepared ahead of time, with its file
 * and its directory synced off the thread, so that a rotation rarely has to wait. Page: docs/internals/formats/wal.md.
 *
 * The manifest does not name a prepared segment. After a crash it is an orphan without records, which every release
 * removes.
 */

import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { directorySync, SyncRun, type SyncSteps, together } from '../../base/files/sync-steps.js';
import { walName } from '../files/file-names.js';
import { manifestInit } from '../manifest/manifest-log.js';
import type { Tree } from '../tree/tree.js';
import { WalWriter } from '../wal/writer.js';

interface Prepared {
  readonly wal: WalWriter;
  readonly run: SyncRun;
}

export class NextSegment {
  readonly #env: Env;
  readonly #tree: Tree;
  readonly #extendsUpTo: number | undefined;
  #prepared: Prepared | undefined = undefined;
  /**
   * True if `prepare` has been called since the last `take`. A failed preparation is not repeated for the same
   * memtable.
   */
  #wasAttempted = false;
  /** Resolves when the syncs of all preparations are over. Never rejects. */
  #syncing: Promise<void> = Promise.resolve();

  /** @see WalWriter.create for `extendsUpTo` */
  constructor(env: Env, tree: Tree, extendsUpTo?: number) {
    this.#extendsUpTo = extendsUpTo;
    this.#env = env;
    this.#tree = tree;
  }

  /**
   * Starts to prepare the next segment, and only logs a failure. Further calls do nothing until that segment has been
   * taken.
   */
  prepare(): void {
    if (this.#wasAttempted || this.#tree.manifest.failure !== undefined) return;
    try {
      this.untilReady()?.catch((error: unknown) => this.#logFailure(error));
    } catch (error) {
      this.#logFailure(error);
    }
  }

  /**
   * Returns undefined if `take` would not block now, and otherwise a promise after which to ask again. @throws (or
   * rejects) IoError
   */
  untilReady(): Promise<void> | undefined {
    const { run } = this.#current();
    return run.isRunning ? run.done : undefined;
  }

  /**
   * Returns an empty segment whose header and directory entry are durable, and which the caller owns. Blocks the thread
   * for two syncs unless the segment is ready. @throws IoError
   */
  take(): WalWriter {
    const { wal, run } = this.#current();
    run.finishBlocking();
    this.#prepared = undefined;
    this.#wasAttempted = false;
    return wal;
  }

  /** Deletes the prepared segment, and waits for the syncs in flight. */
  async close(): Promise<void> {
    this.discard();
    await this.#syncing;
  }

  /** Returns the segment that is ready or being synced, and first creates one if there is none. @throws IoError */
  #current(): Prepared {
    if (this.#prepared !== undefined) return this.#prepared;
    this.#wasAttempted = true;
    const wal = this.#create();
    const run = new SyncRun(this.#syncSteps(wal));
    this.#syncing = Promise.allSettled([this.#syncing, run.done]).then(() => undefined);
    return (this.#prepared = { wal, run });
  }

  #create(): WalWriter {
    const [env, tree] = [this.#env, this.#tree];
    const fileNumber = tree.nextFileNumber();
    const header = { ...manifestInit(env, fileNumber), continues: tree.manifest.syncedPosition() };
    return WalWriter.create(env.fs, env.fs.join(tree.workdir, walName(fileNumber)), header, this.#extendsUpTo);
  }

  /** The two syncs may end in either order, because nothing refers to the segment before both have succeeded. */
  *#syncSteps(wal: WalWriter): SyncSteps {
    try {
      yield together([wal, directorySync(this.#env.fs, this.#tree.workdir)]);
    } catch (error) {
      if (this.#prepared?.wal !== wal) return;
      this.discard();
      throw error;
    }
  }

  /** Deletes the prepared segment, if there is one. */
  discard(): void {
    const wal = this.#prepared?.wal;
    if (wal === undefined) return;
    this.#prepared = undefined;
    try {
      wal.close();
    } catch (error) {
      this.#logFailure(error);
    }
    this.#tree.remover.remove(wal.path);
  }

  #logFailure(error: unknown): void {
    if (!(error instanceof NokvError)) throw error;
    this.#env.log.write('warn', 'next WAL segment not prepared', { message: error.message });
  }
}
