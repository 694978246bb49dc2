/**
 * Deletes obsolete files off the main thread, because freeing a 64 MiB WAL segment takes tens of milliseconds. It is
 * given only files that the durable manifest no longer names. If a deletion fails, the file is an orphan that the next
 * open deletes.
 */

import type { Fs, Log } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { directorySync } from '../../base/files/sync-steps.js';

export class FileRemover {
  /** Once this is set, no file is deleted. */
  isStopped = false;
  readonly #fs: Fs;
  readonly #log: Log;
  readonly #pending = new Set<Promise<void>>();
  /** The directories in which files have been deleted. */
  readonly #directories = new Set<string>();

  constructor(fs: Fs, log: Log) {
    this.#fs = fs;
    this.#log = log;
  }

  remove(path: string): void {
    if (!this.isStopped) this.include(this.#removeOrLog(path));
  }

  /** Makes `drained` wait for work that may lead to deletions. `work` must not reject. */
  include(work: Promise<void>): void {
    const pending: Promise<void> = work.finally(() => {
      this.#pending.delete(pending);
    });
    this.#pending.add(pending);
  }

  /** Like `remove`, but reports a failure to the caller. @throws (rejects) IoError */
  async mustRemove(path: string): Promise<void> {
    if (this.isStopped) return;
    await this.#fs.removeLater(path);
    this.#directories.add(this.#fs.join(path, '..'));
  }

  /**
   * Makes all deletions durable. A clean close needs this, because the next open sets aside the unnamed files that it
   * finds after one (recovery/orphans.ts). A failure costs only disk space, so it is logged.
   */
  async sync(): Promise<void> {
    await this.drained();
    for (const path of this.#directories) {
      try {
        await directorySync(this.#fs, path).sync();
      } catch (error) {
        if (!(error instanceof NokvError)) throw error;
        this.#log.write('warn', 'deletions not synced', { path, message: error.message });
      }
    }
  }

  /** Resolves when no deletion is in progress. The workdir may then be opened again. */
  async drained(): Promise<void> {
    while (this.#pending.size > 0) await Promise.all(this.#pending);
  }

  async #removeOrLog(path: string): Promise<void> {
    try {
      await this.mustRemove(path);
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      this.#log.write('warn', 'obsolete file not removed', { path, message: error.message });
    }
  }
}
