/**
 * A subdirectory of a workdir with large temporary files, such as the tables of a snapshot transfer. They are deleted
 * off the thread.
 */

import type { Fs } from '../../../base/env.js';
import { IoError } from '../../../base/errors.js';
import { ownFilesIn } from './clear-directory.js';

export class ScratchDirectory {
  readonly path: string;
  readonly #fs: Fs;
  readonly #removals = new Set<Promise<void>>();

  constructor(fs: Fs, path: string) {
    this.#fs = fs;
    this.path = path;
  }

  /** While this is true, the caller must create no file, because a pending deletion may have the same name. */
  get isClearing(): boolean {
    return this.#removals.size > 0;
  }

  /**
   * Starts to delete the files of NoKV that exist now. Ignores I/O errors, because the next call removes what is left.
   */
  clear(): void {
    try {
      for (const path of ownFilesIn(this.#fs, this.path)) {
        const removal: Promise<void> = this.#fs
          .removeLater(path)
          .catch(ignoreIoError)
          .finally(() => this.#removals.delete(removal));
        this.#removals.add(removal);
      }
    } catch (error) {
      ignoreIoError(error);
    }
  }

  /** Resolves when no deletion is pending. */
  async cleared(): Promise<void> {
    while (this.isClearing) await Promise.all(this.#removals);
  }
}

function ignoreIoError(error: unknown): void {
  if (!(error instanceof IoError)) throw error;
}
