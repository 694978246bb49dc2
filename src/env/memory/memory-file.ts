/** A file in memory. Its content is divided into pages, so that appending never copies what was written before. */

import type { Clock, FsFile } from '../../base/env.js';
import { IoError } from '../../base/errors.js';
import { KIB } from '../../base/limits.js';

const PAGE_BYTES = 32 * KIB;

/** The content of a file, which its names and its open handles share. */
export interface FileContent {
  /** A missing page reads as zeros. Bytes beyond `size` are always zero. */
  readonly pages: (Uint8Array | undefined)[];
  size: number;
  modifiedMs: number;
}

export class MemoryFile implements FsFile {
  readonly path: string;
  readonly #isWritable: boolean;
  readonly #clock: Clock;
  /** Undefined once the file is closed. */
  #content: FileContent | undefined;

  constructor(path: string, content: FileContent, isWritable: boolean, clock: Clock) {
    this.path = path;
    this.#content = content;
    this.#isWritable = isWritable;
    this.#clock = clock;
  }

  read(target: Uint8Array, start: number, length: number, position: number): number {
    const { pages, size } = this.#readable('read');
    const total = Math.max(0, Math.min(length, size - position));
    for (let done = 0; done < total;) {
      const offset = (position + done) % PAGE_BYTES;
      const count = Math.min(total - done, PAGE_BYTES - offset);
      const page = pages[Math.floor((position + done) / PAGE_BYTES)];
      if (page === undefined) target.fill(0, start + done, start + done + count);
      else target.set(page.subarray(offset, offset + count), start + done);
      done += count;
    }
    return total;
  }

  write(source: Uint8Array, start: number, length: number, position: number): number {
    const content = this.#writable('write');
    for (let done = 0; done < length;) {
      const offset = (position + done) % PAGE_BYTES;
      const count = Math.min(length - done, PAGE_BYTES - offset);
      const page = (content.pages[Math.floor((position + done) / PAGE_BYTES)] ??= this.#newPage());
      page.set(source.subarray(start + done, start + done + count), offset);
      done += count;
      content.size = Math.max(content.size, position + done);
    }
    return length;
  }

  /** Reports a lack of memory as a full disk, after which the engine undoes the write. */
  #newPage(): Uint8Array {
    try {
      return new Uint8Array(PAGE_BYTES);
    } catch (cause) {
      throw new IoError({ op: 'write', path: this.path, errno: 'ENOSPC' }, { cause });
    }
  }

  truncate(size: number): void {
    const content = this.#writable('truncate');
    content.pages.splice(Math.ceil(size / PAGE_BYTES));
    content.pages[Math.floor(size / PAGE_BYTES)]?.fill(0, size % PAGE_BYTES);
    content.size = size;
  }

  size(): number {
    return this.#readable('stat').size;
  }

  sync(): Promise<void> {
    return new Promise((resolve) => resolve(this.syncBlocking()));
  }

  syncBlocking(): void {
    this.#readable('sync');
  }

  close(): void {
    this.#content = undefined;
  }

  #readable(op: string): FileContent {
    if (this.#content === undefined) throw new IoError({ op, path: this.path, errno: 'EBADF' });
    return this.#content;
  }

  /** Returns the content for a change, and updates its modification time. */
  #writable(op: string): FileContent {
    if (!this.#isWritable) throw new IoError({ op, path: this.path, errno: 'EBADF' });
    const content = this.#readable(op);
    content.modifiedMs = this.#clock.nowMs();
    return content;
  }
}
