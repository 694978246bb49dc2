/**
 * The indexes of the tables that a worker's last jobs have read. A cluster's backup or a Raft snapshot runs one job for
 * every few MiB, and each job would otherwise decode the whole index of every table that it touches.
 */

import { MIB } from '../../base/limits.js';
import type { LoadedIndex } from './loaded-index.js';
import type { TableReader } from './table-reader.js';

/** The limit on the kept indexes. The most recent one is kept whatever its size. */
const BYTES_MAX = 8 * MIB;

export class RecentIndexes {
  /**
   * By path and identity, with the least recently used first. Tables are immutable, so an entry never becomes stale.
   */
  readonly #indexes = new Map<string, LoadedIndex>();
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax = BYTES_MAX) {
    this.#bytesMax = bytesMax;
  }

  /**
   * Loads the index of a reader that has just been opened, or gives it the index of an earlier reader. @throws as
   * `TableReader.get`
   */
  load(reader: TableReader): void {
    const name = `${reader.meta.identity} ${reader.path}`;
    const known = this.#indexes.get(name);
    if (known === undefined) {
      const index = reader.holdIndex();
      this.#bytes += index.bytes;
      this.#makeRoom();
      this.#indexes.set(name, index);
      return;
    }
    reader.adoptIndex(known);
    this.#indexes.delete(name);
    this.#indexes.set(name, known);
  }

  #makeRoom(): void {
    for (const [name, index] of this.#indexes) {
      if (this.#bytes <= this.#bytesMax) return;
      this.#indexes.delete(name);
      this.#bytes -= index.bytes;
      index.release();
    }
  }
}
