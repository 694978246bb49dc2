/**
 * The file operations in the directory `changes`. change-history.ts decides which files it holds, and runs one sequence
 * at a time.
 */

import type { Env } from '../../base/env.js';
import { IoError } from '../../base/errors.js';
import { linkOrCopySteps } from '../../base/files/hard-links.js';
import { replaceTextSteps } from '../../base/files/replace-file.js';
import { directorySync, type Syncable, type SyncSteps } from '../../base/files/sync-steps.js';
import {
  CHANGES_DIRECTORY,
  isOwnFileName,
  LAST_BACKUP_NAME,
  LAST_CHECKPOINT_NAME,
  ORIGIN_NAME,
} from '../files/file-names.js';
import { INDEX_NAME } from './index-file.js';
import { RETENTION_NAME } from './retention-file.js';

/** The files in the directory of the history that do not belong to it. */
const LASTING_NAMES: readonly string[] = [RETENTION_NAME, ORIGIN_NAME, LAST_BACKUP_NAME, LAST_CHECKPOINT_NAME];
/** The names of segments and ingested tables, whose deletion may take long. */
const LARGE_NAME = /\.(?:wal|sst)$/;

export class HistoryDirectory {
  readonly #env: Env;
  readonly #path: string;
  /**
   * The running deletions by file name. A name has at most one, so a file that is created under it afterwards is safe.
   */
  readonly #removals = new Map<string, Promise<void>>();

  constructor(env: Env, workdir: string) {
    this.#env = env;
    this.#path = env.fs.join(workdir, CHANGES_DIRECTORY);
  }

  /** @throws IoError */
  exists(): boolean {
    return this.#env.fs.stat(this.#path) !== undefined;
  }

  pathOf(name: string): string {
    return this.#env.fs.join(this.#path, name);
  }

  /** Returns undefined if the file does not exist. @throws IoError */
  read<T>(name: string, decode: (bytes: Uint8Array) => T): T | undefined {
    return this.#has(name) ? decode(this.#env.fs.readFile(this.pathOf(name))) : undefined;
  }

  /**
   * Replaces a file atomically and durably. The files that were retained before are then durable too. @throws IoError
   */
  *replaceSteps(name: string, text: string): SyncSteps {
    this.#env.fs.makeDirectory(this.#path);
    yield* replaceTextSteps(this.#env.fs, this.#path, name, text);
  }

  /**
   * Links or copies a synced file under a name that the history does not list. Returns the number of copied
   * bytes. @throws IoError
   */
  *retainSteps(from: string, name: string, copyBytesMax: () => number): SyncSteps<number> {
    const { fs, clock } = this.#env;
    fs.makeDirectory(this.#path);
    // An existing file may be an interrupted copy.
    if (this.#has(name)) yield* this.removeSteps([name]);
    const pause = waitFor(() => clock.nextTurn());
    return yield* linkOrCopySteps(fs, from, this.pathOf(name), copyBytesMax, pause);
  }

  /** Deletes the index durably, if it exists. @throws IoError */
  *removeIndexSteps(): SyncSteps {
    if (!this.#has(INDEX_NAME)) return;
    this.#env.fs.remove(this.pathOf(INDEX_NAME));
    yield directorySync(this.#env.fs, this.#path);
  }

  /** Deletes the files of the history other than `known`. @throws IoError if the directory cannot be listed */
  *removeOthersSteps(known: readonly string[]): SyncSteps {
    const spared = new Set([...LASTING_NAMES, ...known]);
    yield* this.removeSteps(this.#env.fs.list(this.#path).filter((name) => !spared.has(name)));
  }

  /** Deletes files that no durable index lists. A file that stays is an orphan, which the next open deletes. */
  *removeSteps(names: readonly string[]): SyncSteps {
    for (const name of names) {
      if (!isOwnFileName(CHANGES_DIRECTORY, name) || this.#removals.has(name)) continue;
      const removal = this.#remove(name);
      if (!LARGE_NAME.test(name)) continue;
      this.#removals.set(
        name,
        removal.finally(() => this.#removals.delete(name)),
      );
    }
    if (this.#removals.size > 0) yield waitFor(() => this.drained());
  }

  /** Resolves when no deletion is running. */
  async drained(): Promise<void> {
    await Promise.all(this.#removals.values());
  }

  /** Deletes a small file before it returns, because the next save may use its name again. */
  async #remove(name: string): Promise<void> {
    const { fs, log } = this.#env;
    const path = this.pathOf(name);
    try {
      if (!this.#has(name)) return;
      if (LARGE_NAME.test(name)) await fs.removeLater(path);
      else fs.remove(path);
    } catch (error) {
      const message = error instanceof IoError ? error.message : String(error);
      log.write('warn', 'obsolete file not removed', { path, message });
    }
  }

  #has(name: string): boolean {
    return this.#env.fs.stat(this.pathOf(name)) !== undefined;
  }
}

/** Returns a step that makes nothing durable, so a blocking run skips it. */
function waitFor(wait: () => Promise<void>): Syncable {
  return { sync: wait, syncBlocking: () => undefined };
}
