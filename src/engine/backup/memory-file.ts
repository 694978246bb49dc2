/** A file in memory, for a table that is built for an upload or has been downloaded. Its content outlives `close`. */
import type { FsFile } from '../../base/env.js';

export class MemoryFile implements FsFile {
  readonly path: string;
  #buffer: Uint8Array;
  #size: number;

  /** `path` names the file in errors. The file takes over `content`. */
  constructor(path: string, content: Uint8Array = new Uint8Array(0)) {
    this.path = path;
    this.#buffer = content;
    this.#size = content.length;
  }

  /** A view that is valid until the next write. */
  get content(): Uint8Array {
    return this.#buffer.subarray(0, this.#size);
  }

  read(target: Uint8Array, start: number, length: number, position: number): number {
    const piece = this.content.subarray(position, position + length);
    target.set(piece, start);
    return piece.length;
  }

  write(source: Uint8Array, start: number, length: number, position: number): number {
    if (position + length > this.#size) this.truncate(position + length);
    this.#buffer.set(source.subarray(start, start + length), position);
    return length;
  }

  truncate(size: number): void {
    if (size > this.#buffer.length) {
      const larger = new Uint8Array(Math.max(size, 2 * this.#buffer.length));
      larger.set(this.content);
      this.#buffer = larger;
    }
    this.#buffer.fill(0, size, this.#size);
    this.#size = size;
  }

  size(): number {
    return this.#size;
  }

  sync(): Promise<void> {
    return Promise.resolve();
  }

  syncBlocking(): void {
    // There is no disk.
  }

  close(): void {
    // There is no descriptor.
  }
}
