/**
 * The scan of an index in an embedded database. ../cluster/index-scan.ts states the rules that it shares with the scan
 * of a cluster.
 */

import { checkNumeric } from '../../../base/arguments/early-checks.js';
import { andThen, type Awaitable } from '../../../base/awaitable.js';
import { addIteratorHelpers } from '../../../base/rows/scan-helpers.js';
import type { Core } from '../../../engine/core/core.js';
import type { Row as EngineRow } from '../../../engine/read/row.js';
import { AsyncRowIterator, RowIterator } from '../../../engine/read/scan-iterators.js';
import type { Scan } from '../../../engine/read/scan.js';
import type { ByteRow } from '../../queries/row-source.js';
import type { EntryScan, IndexRow, PinnedReads } from '../host.js';

/** Stands for an entry without a row. */
const SKIPPED = Symbol('skipped');
type Step = IndexRow | undefined | typeof SKIPPED;

/** The iterators of the engine pass rows on without looking at them. */
type IteratedRows = Pick<Scan, 'next' | 'nextAsync' | 'close'>;

export class EmbeddedIndexScan implements Iterable<IndexRow>, AsyncIterable<IndexRow> {
  readonly #source: EntryScan;
  readonly #entries: IteratedRows;
  readonly #reads: PinnedReads;
  readonly #core: Core;
  readonly #snapshot: { close(): void } | undefined;
  #left: number;
  /**
   * The error of a read that has ended the scan. Later calls throw it again, because an end would look like that of the
   * range.
   */
  #failure: { readonly error: unknown } | undefined;

  static {
    addIteratorHelpers(this);
  }

  /** The scan closes `snapshot` when it ends. */
  constructor(core: Core, source: EntryScan, reads: PinnedReads, limit: number, snapshot?: { close(): void }) {
    this.#source = source;
    this.#entries = source.entries as unknown as IteratedRows;
    this.#reads = reads;
    this.#left = limit;
    this.#core = core;
    this.#snapshot = snapshot;
    if (limit === 0) this.close();
  }

  next(): IndexRow | undefined {
    for (;;) {
      const row = this.#step(false) as Step;
      if (row !== SKIPPED) return row;
    }
  }

  /** Like `next`, but waits for the disk in the thread pool. */
  async nextAsync(): Promise<IndexRow | undefined> {
    for (;;) {
      const row = await this.#step(true);
      if (row !== SKIPPED) return row;
    }
  }

  #step(isAsync: boolean): Awaitable<Step> {
    if (this.#failure !== undefined) throw this.#failure.error;
    const [entries, reads] = [this.#entries, this.#reads];
    const found = this.#read(() => (isAsync ? entries.nextAsync() : entries.next()));
    return andThen<EngineRow | undefined, Step>(found, (entry) => {
      if (entry === undefined || this.#left === 0) {
        if (this.#left > 0) void this.#read(() => this.#source.checkEnd());
        this.close();
        return undefined;
      }
      const key = this.#source.keyOf(entry);
      const reading = this.#read(() => (isAsync ? reads.getAsync(key) : reads.get(key)));
      return andThen(reading, (value) => this.#deliver(entry, key, value));
    });
  }

  #deliver(entry: ByteRow, key: Uint8Array, value: Uint8Array | undefined): Step {
    // The caller may have closed the scan during an asynchronous read.
    if (this.#left === 0) return undefined;
    let row: Step;
    try {
      return (row = this.#source.rowOf(entry, key, value) ?? SKIPPED);
    } finally {
      if (row !== SKIPPED && --this.#left === 0) this.close();
    }
  }

  #read<T>(read: () => Awaitable<T>): Awaitable<T> {
    try {
      const result = read();
      return result instanceof Promise ? result.catch(this.#fail) : result;
    } catch (error) {
      return this.#fail(error);
    }
  }

  readonly #fail = (error: unknown): never => {
    this.#failure = { error };
    this.close();
    throw error;
  };

  take(count: number): IndexRow[] {
    checkNumeric(count, 'Cannot take rows: count');
    const rows: IndexRow[] = [];
    while (rows.length < count) {
      const row = this.next();
      if (row === undefined) break;
      rows.push(row);
    }
    return rows;
  }

  [Symbol.iterator](): Iterator<IndexRow, void, void> {
    return new RowIterator(this as IteratedRows);
  }

  [Symbol.asyncIterator](): AsyncIterator<IndexRow, void, void> {
    return new AsyncRowIterator(this as IteratedRows, this.#core.env.clock, this.#core.tree.reads);
  }

  close(): void {
    this.#left = 0;
    this.#entries.close();
    this.#snapshot?.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
