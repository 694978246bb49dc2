/**
 * The gate through which a database reads its tables and value-log segments. It is all that the read path needs in
 * order to run asynchronously: there is no second, asynchronous version of a lookup or a cursor.
 *
 * An asynchronous read (async-read.ts) runs the ordinary synchronous code as an "attempt". During an attempt,
 * `FsFile.read` does not touch the disk. It copies bytes that were fetched for this read, or else it throws
 * READ_DEFERRED. The missing bytes are then fetched in the thread pool, and the code runs again from its beginning.
 * Checksums are verified by that code, as for any other read. An I/O error of the fetch is thrown by the `read` call
 * that repeats the request.
 *
 * Code that reads a table or a segment on behalf of a lookup or a scan must therefore guarantee the following:
 *
 * 1. It survives an exception from any `read`, as it must survive an IoError. It gives back cache slots, windows and
 *    references, and marks nothing as loaded or verified before the read has returned. After the exception, the target
 *    holds arbitrary bytes.
 * 2. It lets READ_DEFERRED pass unchanged, and does not remember it as a failure. The exception is not a NokvError, so
 *    a handler that checks for IoError or CorruptionError is safe. A cursor may be invalid afterwards, but a seek must
 *    make it work again.
 * 3. It reads only bytes that no longer change. In the active value-log segment, those end with the newest visible
 *    record.
 * 4. It neither starts background work nor calls the application synchronously, because their reads would be deferred
 *    too. Such a call goes into a microtask or a timer, or through `ReadGate.blocking`.
 * 5. It reads through the file that the tree has opened, and does not open and close a file within one lookup.
 *
 * The sizes and offsets of the reads may differ from one attempt to the next, for example because a cache has changed.
 */

import type { Fs, FsFile } from '../../base/env.js';
import type { DiskMonitor } from './disk-monitor.js';

/** Aborts an attempt. It is a single object, because capturing a stack trace would cost more than the lookup. */
export const READ_DEFERRED: Error = Object.freeze(new Error('the read continues asynchronously'));

/** Serves the file reads of an attempt. */
export interface Attempt {
  /** Like `FsFile.read`, for the file behind the gate. @throws READ_DEFERRED, IoError */
  read(file: FsFile, target: Uint8Array, start: number, length: number, position: number): number;
}

export class ReadGate {
  /** The attempt that is running. Undefined while reads go straight to the disk. */
  attempt: Attempt | undefined = undefined;
  readonly monitor: DiskMonitor;

  constructor(monitor: DiskMonitor) {
    this.monitor = monitor;
  }

  /** Returns a file system whose files are read through this gate. */
  over(fs: Pick<Fs, 'open'>): Pick<Fs, 'open'> {
    return { open: (path, mode) => new GatedFile(fs.open(path, mode), this) };
  }

  /** Runs `work` with blocking reads, even during an attempt. */
  blocking<T>(work: () => T): T {
    return this.during(undefined, work);
  }

  /** Lets the rest of the running attempt block. Code calls this before an effect that must not be repeated. */
  endAttempt(): void {
    this.attempt = undefined;
  }

  /** Runs `work`, and passes its file reads to `attempt`. */
  during<T>(attempt: Attempt | undefined, work: () => T): T {
    const outer = this.attempt;
    this.attempt = attempt;
    try {
      return work();
    } finally {
      this.attempt = outer;
    }
  }
}

/** True if a read of this file would now go through the thread pool. */
export function isInAttempt(file: FsFile): boolean {
  return file instanceof GatedFile && file.isInAttempt;
}

class GatedFile implements FsFile {
  readonly path: string;
  readonly #file: FsFile;
  readonly #gate: ReadGate;

  constructor(file: FsFile, gate: ReadGate) {
    this.path = file.path;
    this.#file = file;
    this.#gate = gate;
  }

  get isInAttempt(): boolean {
    return this.#gate.attempt !== undefined;
  }

  read(target: Uint8Array, start: number, length: number, position: number): number {
    const { attempt, monitor } = this.#gate;
    return (attempt ?? monitor).read(this.#file, target, start, length, position);
  }

  write(source: Uint8Array, start: number, length: number, position: number): number {
    return this.#file.write(source, start, length, position);
  }

  truncate(size: number): void {
    this.#file.truncate(size);
  }

  size(): number {
    return this.#file.size();
  }

  sync(): Promise<void> {
    return this.#file.sync();
  }

  syncBlocking(): void {
    this.#file.syncBlocking();
  }

  close(): void {
    this.#file.close();
  }
}
