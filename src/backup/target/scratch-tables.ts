/**
 * Holds the tables that a backup builds from memtables. They are built on the main thread, which must not wait for the
 * target.
 */

import { MemoryFile } from '../../engine/files/memory-file.js';

export class ScratchTables {
  readonly #files = new Map<string, MemoryFile>();

  open(path: string): MemoryFile {
    const file = new MemoryFile(path, new Uint8Array(0));
    this.#files.set(path, file);
    return file;
  }

  get(path: string): MemoryFile | undefined {
    return this.#files.get(path);
  }

  remove(path: string): void {
    this.#files.delete(path);
  }
}
