/**
 * Detects that an open workdir was moved. The engine finds its files by path, so if the directory were replaced, for example by a
 * restored backup, further file operations would corrupt both. Each lookup under the workdir therefore first checks that the path
 * still leads to the directory that was opened. Operations resume if the directory is moved back.
 */
import { closeSync, constants, openSync } from 'node:fs';
import { join, sep } from 'node:path';
import { IoError } from '../../base/errors.js';
import { isFileAt } from './lock-file.js';

export class HeldPlace {
  readonly #directory: string;
  /** The prefix of every path in the directory. */
  readonly #prefix: string;
  /** The open descriptor keeps the inode number from being reused, or from changing on file systems that synthesize it. */
  readonly #descriptor: number;

  private constructor(directory: string, descriptor: number) {
    this.#directory = directory;
    this.#prefix = join(directory, sep);
    this.#descriptor = descriptor;
  }

  /** Returns undefined if the directory cannot be opened, and on Windows, which does not move a directory with open files. */
  static of(directory: string): HeldPlace | undefined {
    if (process.platform === 'win32') return undefined;
    try {
      return new HeldPlace(directory, openSync(directory, constants.O_RDONLY));
    } catch {
      return undefined;
    }
  }

  /** Call this before looking up `path`. @throws IoError ESTALE if `path` is in the directory and the directory has moved */
  mustLeadTo(path: string, op: string): void {
    if (!path.startsWith(this.#prefix) || isFileAt(this.#directory, this.#descriptor)) return;
    throw new IoError({ op, path, errno: 'ESTALE' });
  }

  /** Call this only once. */
  close(): void {
    closeSync(this.#descriptor);
  }
}
