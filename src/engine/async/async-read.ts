/**
 * Runs synchronous read code without blocking on the disk. The code is attempted, the bytes that it misses are fetched,
 * and it is attempted again, until it completes (read-gate.ts). The fetched bytes stay with this object, so the read
 * makes progress even if no cache takes them.
 *
 * Each attempt repeats the work of the previous one, and the fetched bytes take memory. A read that exceeds the limits
 * of its policy therefore completes with blocking reads.
 */

import type { Clock, FsFile } from '../../base/env.js';
import { KIB, MIB } from '../../base/limits.js';
import type { FetchBudget } from './fetch-budget.js';
import { type Fetcher, type FileRange, isSameRange, type Requester } from './fetcher.js';
import { type Attempt, READ_DEFERRED, type ReadGate } from './read-gate.js';

/** What the asynchronous reads of one database share. */
export interface AsyncReadHost {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly gate: ReadGate;
  readonly fetcher: Fetcher;
  readonly budget: FetchBudget;
}

export interface ReadPolicy {
  /** The limit on the rounds of fetches of one run. */
  readonly roundsMax: number;
  /** The limit on the time that the repeated attempts of one run may spend before they are aborted, in milliseconds. */
  readonly repeatedMsMax: number;
  /**
   * True if the object serves many runs over one snapshot. It then reads ahead, and keeps recent bytes for the next
   * run.
   */
  readonly isSequential: boolean;
}

/** For the lookup of one key, which needs a few rounds for each table that it searches. */
export const LOOKUP: ReadPolicy = { roundsMax: 256, repeatedMsMax: Infinity, isSequential: false };
/** For a scan, in which each run advances by at least one key. */
export const SCAN: ReadPolicy = { ...LOOKUP, isSequential: true };
/**
 * For a request to a server. It may read any number of rows, and repeating that could hold the thread longer than the
 * disk would.
 */
export const REQUEST: ReadPolicy = { roundsMax: 32, repeatedMsMax: 20, isSequential: false };

/** The result of an attempt that has missed bytes. */
export const ABORTED = Symbol('aborted');

/** A run fetches no more once it has this many bytes. A single value may be larger. */
const RUN_BYTES_MAX = 16 * MIB;
/**
 * The ranges of one round. Code that catches READ_DEFERRED, goes on to other keys and then rethrows it has them fetched
 * together.
 */
export const ROUND_RANGES_MAX = 256;
const READAHEAD_BYTES = 256 * KIB;
/** A scan joins ranges that lie at most this far apart into one fetch. */
const JOINED_GAP_BYTES = 4 * KIB;
/**
 * What a sequential read keeps between runs. A scan seeks all its sources again after an abort, and finds their blocks
 * here.
 */
const KEPT_BYTES_MAX = 2 * MIB;
const KEPT_EXTENTS_MAX = 128;

interface Extent extends FileRange {
  /** Shorter than `length` if the file ends within the range. */
  readonly bytes: Uint8Array;
  /** The number of the last `copy` that used this extent. */
  usedAt: number;
}

/** An access counts as sequential if it skips at most this many bytes, such as cached blocks or overwritten values. */
const GAP_BYTES_MAX = 16 * KIB;

export class AsyncRead implements Attempt, Requester {
  /**
   * The caller sets this when it no longer wants the result, so that queued fetches are dropped. `work` must then
   * return at once.
   */
  isCancelled = false;
  readonly #host: AsyncReadHost;
  readonly #policy: ReadPolicy;
  /** Created by the first fetch, because most reads need none. */
  #extents: Extents | undefined = undefined;
  /** The ranges that the next round fetches. */
  #missing: FileRange[] = [];
  readonly #failures: { readonly range: FileRange; readonly error: unknown }[] = [];
  /** The bytes that this run has missed so far. */
  #runBytes = 0;
  #mayDefer = true;

  constructor(host: AsyncReadHost, policy: ReadPolicy) {
    this.#host = host;
    this.#policy = policy;
  }

  /**
   * Calls `work` until it completes. The result is a promise only if the first call, which is synchronous, was aborted.
   * `work` must have no effect that matters when it is aborted, and must check that the database is still open. Only
   * one run may be active at a time.
   * @throws (or rejects with) the errors of `work`
   */
  run<T>(work: () => T): T | Promise<T> {
    const result = this.attempt(work);
    return result === ABORTED ? this.#complete(work) : result;
  }

  /** True during `runBlocking`, which is also how a run ends that has exceeded its limits. */
  get isBlocking(): boolean {
    return !this.#mayDefer;
  }

  /** Calls `work` once, without touching the disk. */
  attempt<T>(work: () => T): T | typeof ABORTED {
    try {
      return this.#host.gate.during(this, work);
    } catch (error) {
      if (error === READ_DEFERRED) return ABORTED;
      throw error;
    }
  }

  /** Calls `work` once. It gets the bytes that were fetched, and blocks for any others. */
  runBlocking<T>(work: () => T): T {
    this.#mayDefer = false;
    try {
      return this.#host.gate.during(this, work);
    } finally {
      this.#mayDefer = true;
    }
  }

  /** Implements Attempt. */
  read(file: FsFile, target: Uint8Array, start: number, length: number, position: number): number {
    const done = this.#extents?.copy(file, target, start, length, position) ?? 0;
    if (done === length || this.#extents?.has(file, position + done) === true) return done;
    const range = { file, position: position + done, length: length - done };
    const failure = this.#failures.find((failed) => isSameRange(failed.range, range));
    if (failure !== undefined) throw failure.error;
    if (this.#mayDefer) {
      this.#addMissing(range);
      throw READ_DEFERRED;
    }
    const { monitor } = this.#host.gate;
    return done + monitor.read(file, target, start + done, range.length, range.position);
  }

  #addMissing(range: FileRange): void {
    const missing = this.#missing;
    const isFull = missing.length === ROUND_RANGES_MAX || this.#runBytes >= RUN_BYTES_MAX;
    if (isFull || missing.some((other) => contains(other, range))) return;
    // After a failure the scan reads only what it needs, because the bad sector may lie beyond that.
    const extents = this.#readsAhead ? this.#extents : undefined;
    // The readahead keeps doubling within one run. Otherwise the many versions of one key would be passed again for
    // every fetch.
    const bytesMax = Math.max(READAHEAD_BYTES, this.#runBytes);
    const fetched = extents?.withReadahead(range, bytesMax) ?? range;
    const last = this.#readsAhead ? missing.at(-1) : undefined;
    const joined = last && joinedRange(last, fetched);
    if (joined !== undefined) this.#runBytes -= (missing.pop() as FileRange).length;
    missing.push(joined ?? fetched);
    this.#runBytes += (joined ?? fetched).length;
  }

  get #readsAhead(): boolean {
    return this.#policy.isSequential && this.#failures.length === 0;
  }

  async #complete<T>(work: () => T): Promise<T> {
    const { clock, budget } = this.#host;
    const { roundsMax, repeatedMsMax, isSequential } = this.#policy;
    let repeatedMs = 0;
    try {
      for (let rounds = 1; ; rounds++) {
        await this.#fetchMissing();
        if (rounds >= roundsMax || repeatedMs > repeatedMsMax || this.#runBytes >= RUN_BYTES_MAX) {
          return this.runBlocking(work);
        }
        const startMs = clock.monotonicMs();
        const result = this.attempt(work);
        if (result !== ABORTED) return result;
        repeatedMs += clock.monotonicMs() - startMs;
      }
    } finally {
      budget.release(this);
      this.#runBytes = bytesOf(this.#missing);
      if (isSequential) this.#extents?.trim(KEPT_BYTES_MAX, KEPT_EXTENTS_MAX);
    }
  }

  /** Never rejects. A failure is kept for the attempt that reads the same range. */
  async #fetchMissing(): Promise<void> {
    const ranges = this.#missing;
    this.#missing = [];
    const granted = this.#host.budget.take(this, bytesOf(ranges));
    if (granted !== undefined) await granted;
    await Promise.all(ranges.map((range) => this.#fetch(range)));
  }

  #fetch(range: FileRange): Promise<void> {
    const { fetcher } = this.#host;
    // Readahead may reach records that were not complete when it began. This scan never reads them, but a newer one
    // could.
    const fetched = this.#policy.isSequential ? fetcher.fetch(range, [this]) : fetcher.fetchShared(range, this);
    return fetched.then(
      // A read that has joined a dropped fetch misses the range again in its next attempt.
      (bytes) => bytes && (this.#extents ??= new Extents()).add(range, bytes),
      (error: unknown) => void this.#failures.push({ range, error }),
    );
  }
}

function contains(outer: FileRange, { file, position, length }: FileRange): boolean {
  const isAfterStart = outer.file === file && outer.position <= position;
  return isAfterStart && position + length <= outer.position + outer.length;
}

/** Returns one range that covers both, if they are neighbours. */
function joinedRange(a: FileRange, b: FileRange): FileRange | undefined {
  const position = Math.min(a.position, b.position);
  const length = Math.max(a.position + a.length, b.position + b.length) - position;
  const lengthMax = Math.min(a.length + b.length + JOINED_GAP_BYTES, READAHEAD_BYTES);
  return a.file === b.file && length <= lengthMax ? { file: a.file, position, length } : undefined;
}

function bytesOf(ranges: readonly FileRange[]): number {
  return ranges.reduce((sum, { length }) => sum + length, 0);
}

/** The byte ranges of files that were fetched for one asynchronous read or scan. They have not been verified yet. */
class Extents {
  #all: Extent[] = [];
  #copies = 0;

  add({ file, position, length }: FileRange, bytes: Uint8Array): void {
    this.#all.push({ file, position, length, bytes, usedAt: this.#copies });
  }

  /**
   * Copies the bytes from `position` on, up to the first byte that was not fetched, and returns their number. The bytes
   * may come from several extents.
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
   * Adds readahead to a missing range that continues an extent, forward or backward. The result is twice as long as
   * that extent, up to `bytesMax`. Any other range is returned as it is.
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
      if (extent.file === file && extent.position <= at && at < extent.position + extent.length) return extent;
    }
    return undefined;
  }
}
