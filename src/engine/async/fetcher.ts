/**
 * Fetches byte ranges of files in the thread pool. The pool also runs the syncs of the logs and the application's own
 * file calls, in the order of arrival. So only a few fetches are submitted at a time, and the others wait here, where
 * they delay nothing else.
 */

import type { FsFile } from '../../base/env.js';
import { Fifo } from '../../base/fifo.js';
import { readAsyncFrom } from '../files/read-async.js';

/** The bytes [position, position + length) of a file. */
export interface FileRange {
  readonly file: FsFile;
  readonly position: number;
  readonly length: number;
}

/** A read that waits for a fetch. */
export interface Requester {
  readonly isCancelled: boolean;
}

interface SharedFetch {
  readonly range: FileRange;
  readonly requesters: Requester[];
  readonly bytes: Promise<Uint8Array | undefined>;
}

/** The second fetch keeps a thread busy while the event loop has not yet seen the end of the first. */
const FETCHES_PER_THREAD = 2;
const THREADS_DEFAULT = 4;

export function isSameRange(a: FileRange, b: FileRange): boolean {
  return a.file === b.file && a.position === b.position && a.length === b.length;
}

export class Fetcher {
  /**
   * The unfinished fetches that other reads may join, by position. Of two ranges at one position, only the first is
   * listed.
   */
  readonly #shared = new Map<number, SharedFetch>();
  readonly #waiting = new Fifo<() => void>();
  /** How many more fetches may be submitted. */
  #free: number;

  /** `threads` is the size of the thread pool. */
  constructor(threads = THREADS_DEFAULT) {
    this.#free = FETCHES_PER_THREAD * threads;
  }

  /**
   * Returns the bytes of a range, which are fewer at the end of the file. Returns undefined, and leaves the disk alone,
   * if all requesters have been cancelled while the fetch was queued. @throws (rejects) IoError
   */
  async fetch(
    { file, position, length }: FileRange,
    requesters: readonly Requester[],
  ): Promise<Uint8Array | undefined> {
    if (this.#free > 0) this.#free--;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      if (requesters.every(({ isCancelled }) => isCancelled)) return undefined;
      const bytes = new Uint8Array(Buffer.allocUnsafeSlow(length).buffer);
      const count = await readAsyncFrom(file, bytes, 0, length, position);
      return count === length ? bytes : bytes.subarray(0, count);
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#free++;
      else next();
    }
  }

  /**
   * Like `fetch`, but joins an unfinished fetch of the same range, such as the index that all first lookups of a table
   * need. The bytes of the range must no longer change in the file, and the caller must not modify the result.
   */
  fetchShared(range: FileRange, requester: Requester): Promise<Uint8Array | undefined> {
    const { position } = range;
    const other = this.#shared.get(position);
    if (other !== undefined && isSameRange(other.range, range)) {
      other.requesters.push(requester);
      return other.bytes;
    }
    const requesters = [requester];
    const bytes = this.fetch(range, requesters);
    if (other !== undefined) return bytes;
    this.#shared.set(position, { range, requesters, bytes });
    const forget = (): void => void this.#shared.delete(position);
    bytes.then(forget, forget);
    return bytes;
  }
}
