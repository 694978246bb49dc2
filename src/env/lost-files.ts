/**
 * Proves that a file of a locked workdir was deleted or replaced. The system lets a process go on writing to such a
 * file without an error.
 *
 * A path that no longer leads to its file is no proof by itself, because the workdir may have been renamed with all its
 * files. A second fact must agree: either the file or the workdir has no link left, or the workdir is still in its
 * place. A failed call proves nothing.
 */

import { type BigIntStats, fstatSync, statSync } from 'node:fs';
import { join, sep } from 'node:path';
import type { NodeFile } from './node-file.js';
import { isFileAt, OPEN_FILES_HOLD_NAMES } from './platform/files.js';
import { errnoOf } from './system-error.js';

const statAt = (path: string): BigIntStats | undefined => statSync(path, { bigint: true, throwIfNoEntry: false });

export class LostFiles {
  readonly #directory: string;
  /** The prefix of every path in the directory. */
  readonly #prefix: string;
  readonly #descriptor: number | undefined;
  readonly #isLocal: boolean;
  /** False on a file system that reports no links even for what exists, as some FUSE drivers do. */
  readonly #countsLinks: boolean;
  /** The files that were opened for writing, with their descriptors. */
  readonly #files = new Map<NodeFile, number>();

  /**
   * `descriptor` is that of the open directory, if it could be opened. `isLocal` is true if the disk is known to be
   * local. Any other disk may change the inode number of a file, and may report a stale size.
   */
  constructor(directory: string, descriptor: number | undefined, isLocal: boolean) {
    this.#directory = directory;
    this.#prefix = join(directory, sep);
    this.#descriptor = descriptor;
    this.#isLocal = isLocal;
    this.#countsLinks = unlessFailed(() => statSync(directory).nlink > 0);
  }

  /** Call this for each file that is opened for writing. It ignores files in other directories. */
  track(file: NodeFile, descriptor: number): void {
    if (!file.path.startsWith(this.#prefix)) return;
    for (const known of this.#files.keys()) if (known.isClosed) this.#files.delete(known);
    this.#files.set(file, descriptor);
  }

  /** Implements `LostFileProof.has`. */
  has(path: string, bytesMin: number): boolean {
    return unlessFailed(() => {
      const open = this.#statOpen(path);
      const isUnlinked = this.#countsLinks && (open?.nlink === 0n || this.#isDirectoryUnlinked());
      // Windows refuses to look up a deleted file that is still open.
      if (isUnlinked && OPEN_FILES_HOLD_NAMES) return true;
      // The directory may be moved away and back during the lookup, so its place is checked both before and after.
      const wasInPlace = this.#isInPlace();
      const named = statAt(path);
      if (named !== undefined && named.ino === open?.ino) return this.#isLocal && open.size < bytesMin;
      if (isUnlinked) return true;
      const isGone = named === undefined || (open !== undefined && this.#isLocal);
      return isGone && wasInPlace && this.#isInPlace();
    });
  }

  #statOpen(path: string): BigIntStats | undefined {
    for (const [file, descriptor] of this.#files) {
      if (file.path === path && !file.isClosed) return fstatSync(descriptor, { bigint: true });
    }
    return undefined;
  }

  #isDirectoryUnlinked(): boolean {
    return this.#descriptor !== undefined && fstatSync(this.#descriptor).nlink === 0;
  }

  #isInPlace(): boolean {
    if (this.#descriptor !== undefined) return isFileAt(this.#directory, this.#descriptor);
    // Windows does not move a directory with open files, but a network drive may be disconnected.
    return OPEN_FILES_HOLD_NAMES && statAt(this.#directory) !== undefined;
  }
}

function unlessFailed(test: () => boolean): boolean {
  try {
    return test();
  } catch (error) {
    if (errnoOf(error) === undefined) throw error;
    return false;
  }
}
