/** The byte ranges of files that were fetched for one asynchronous read or scan. They have not been verified yet. */
import type { FsFile } from '../../base/env.js';
import { KIB } from '../../base/limits.js';
import type { FileRange } from './fetcher.js';

interface Extent extends FileRange {
  /** Shorter than `length` if the file ends within the range. */
  readonly bytes: Uint8Array;
  /** The number of the last `copy` that used this extent. */
  usedAt: number;
}

/** An access counts as sequential if it skips at most this many bytes, such as cached blocks or overwritten values. */
const GAP_BYTES_MAX = 16 * KIB;

export class Extents {
  #all: Extent[] = [];
  #copies = 0;

  add({ file, position, length }: FileRange, bytes: Uint8Array): void {
    this.#all.push({ file, position, length, bytes, usedAt: this.#copies });
  }

  /**
   * Copies the bytes from `position` on, up to the first byte that was not fetched, and returns their number. The bytes may come from
   * several extents.
   */
  copy(file: FsFile, target: Uint8Array, start: number, length: number, position: number): number {
    this.#copies++;
    let done = 0;
    while (done < length) {
      const extent = this.#find(file, position + done);
      if (extent === undefined) break;
      const from = position + done - extent.position;
      const part = extent.bytes.subarray(from, from + length - done);
      if (part.length === 0) break;
      target.set(part, start + done);
      extent.usedAt = this.#copies;
      done += part.length;
    }
    return done;
  }

  /** True if a fetch has covered this position. If `copy` stops there all the same, the file has ended. */
  has(file: FsFile, position: number): boolean {
    return this.#find(file, position) !== undefined;
  }

  /**
   * Adds readahead to a missing range that continues an extent, forward or backward. The result is twice as long as that extent, up
   * to `bytesMax`. Any other range is returned as it is.
   */
  withReadahead(range: FileRange, bytesMax: number): FileRange {
    const { file, position } = range;
    const end = position + range.length;
    for (let i = this.#all.length - 1; i >= 0; i--) {
      const extent = this.#all[i] as Extent;
      if (extent.file !== file) continue;
      const length = Math.max(range.length, Math.min(2 * extent.length, bytesMax));
      const gap = position - (extent.position + extent.length);
      if (gap >= 0 && gap <= GAP_BYTES_MAX) return { file, position, length };
      if (position < extent.position && extent.position - end <= GAP_BYTES_MAX) {
        const until = Math.min(end, extent.position);
        const from = Math.max(0, Math.min(position, until - length));
        return { file, position: from, length: until - from };
      }
    }
    return range;
  }

  /** Keeps the most recently used extents that fit into both limits. */
  trim(bytesMax: number, countMax: number): void {
    const newestFirst = this.#all.sort((a, b) => b.usedAt - a.usedAt);
    const kept: Extent[] = [];
    let bytes = 0;
    for (const extent of newestFirst) {
      if (kept.length === countMax || bytes + extent.length > bytesMax) continue;
      kept.push(extent);
      bytes += extent.length;
    }
    this.#all = kept.reverse();
  }

  #find(file: FsFile, at: number): Extent | undefined {
    for (let i = this.#all.length - 1; i >= 0; i--) {
      const extent = this.#all[i] as Extent;
      if (extent.file === file && extent.position <= at && at < extent.position + extent.length)
        return extent;
    }
    return undefined;
  }
}
