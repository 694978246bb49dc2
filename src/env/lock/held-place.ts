/**
 * The place of a workdir that is open. Its files are found by their paths. Somebody may move the directory, though, and put
 * another one there: a copy that is restored, for instance. Files that were made, removed or read there from then on would destroy both.
 * So every look-up below asks first whether the path still leads to the directory that was opened. Moved back, it goes on.
 */
import { closeSync, constants, openSync } from 'node:fs';
import { join, sep } from 'node:path';
import { IoError } from '../../base/errors.js';
import { isFileAt } from './lock-file.js';

export class HeldPlace {
  readonly #directory: string;
  /** Of every path in the directory. */
  readonly #prefix: string;
  /** Keeps the directory's number from being given to another one, and from changing where it is made up. */
  readonly #descriptor: number;

  private constructor(directory: string, descriptor: number) {
    this.#directory = directory;
    this.#prefix = join(directory, sep);
    this.#descriptor = descriptor;
  }

  /** undefined on Windows, which does not move a directory with open files, and where a directory cannot be opened. */
  static of(directory: string): HeldPlace | undefined {
    if (process.platform === 'win32') return undefined;
    try {
      return new HeldPlace(directory, openSync(directory, constants.O_RDONLY));
    } catch {
      return undefined;
    }
  }

  /** Before `path` is looked up. @throws IoError ESTALE when it lies in the directory, which is somewhere else now */
  mustLeadTo(path: string, op: string): void {
    if (!path.startsWith(this.#prefix) || isFileAt(this.#directory, this.#descriptor)) return;
    throw new IoError({ op, path, errno: 'ESTALE' });
  }

  /** Once only. */
  close(): void {
    closeSync(this.#descriptor);
  }
}
