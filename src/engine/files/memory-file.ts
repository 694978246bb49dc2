/** A file in memory, through which a table is read from a buffer or built into one. */

import { copyBulk } from '../../base/bytes/bytes.js';
import type { FsFile } from '../../base/env.js';

export class MemoryFile implements FsFile {
  readonly path: string;
  #buffer: Uint8Array;
  #size: number;

  /**
   * The first `size` bytes of `buffer` are the content. A write goes into `buffer` as long as it fits. The rest of
   * `buffer` must be zero, unless the caller only appends.
   */
  constructor(path: string, buffer: Uint8Array, size = buffer.length) {
    this.path = path;
    this.#buffer = buffer;
    this.#size = size;
  }

  /** A view of the content. */
  get bytes(): Uint8Array {
    return this.#buffer.subarray(0, this.#size);
  }

  read(target: Uint8Array, start: number, length: number, position: number): number {
    const part = this.bytes.subarray(position, position + length);
    copyBulk(part, target, start);
    return part.length;
  }

  write(source: Uint8Array, start: number, length: number, position: number): number {
    if (position + length > this.#size) this.truncate(position + length);
    this.#buffer.set(source.subarray(start, start + length), position);
    return length;
  }

  truncate(size: number): void {
    if (size > this.#buffer.length) {
      const grown = new Uint8Array(Math.max(size, 2 * this.#buffer.length));
      grown.set(this.bytes);
      this.#buffer = grown;
    } else {
      this.#buffer.fill(0, size, this.#size);
    }
    this.#size = size;
  }

  size(): number {
    return this.#size;
  }

  sync(): Promise<void> {
    return Promise.resolve();
  }

  syncBlocking(): void {}

  close(): void {}
}
