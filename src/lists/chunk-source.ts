/**
 * The rows of a list on a cluster. The first chunk has the size of the page, so a list without a filter sends the same requests as `page`.
 * Each further chunk is twice as large, which bounds both the round trips and the rows that are fetched in vain.
 */
import type { PagePlan } from '../paging/page-plan.js';
import {
  CHUNK_ROWS_MAX,
  type ListedRow,
  PENDING,
  type RowSource,
  type SKIPPED,
} from './row-source.js';

export interface StoredRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly expiresAt?: number;
}

export interface ChunkedScan {
  take(count: number): StoredRow[] | Promise<StoredRow[]>;
  /** See `ClusterScan.setPageRows`. */
  setPageRows?(count: number): void;
  close(): void;
}

type RowAt<R> = (at: number) => R | typeof SKIPPED;

export class ChunkSource<R extends ListedRow> implements RowSource<R> {
  readonly plan: PagePlan;
  readonly #scan: ChunkedScan;
  readonly #prepare: (chunk: readonly StoredRow[]) => RowAt<R> | Promise<RowAt<R>>;
  #chunkRows: number;
  /** The number of rows that the caller may still examine. */
  #left: number;
  #chunk: StoredRow[] = [];
  #at = 0;
  #rowAt: RowAt<R> | undefined;
  /** The row behind the chunk, which shows that the range continues. */
  #ahead: StoredRow[] = [];
  #isLastChunk = false;

  /** `prepare` returns a function that decodes the rows of a chunk, and must leave their stored keys unchanged. */
  constructor(
    scan: ChunkedScan,
    plan: PagePlan,
    maxRead: number,
    prepare: (chunk: readonly StoredRow[]) => RowAt<R> | Promise<RowAt<R>>,
  ) {
    this.plan = plan;
    this.#scan = scan;
    this.#prepare = prepare;
    this.#chunkRows = plan.limit;
    this.#left = maxRead;
  }

  get expiresAt(): number {
    return this.#chunk[this.#at - 1]?.expiresAt ?? 0;
  }

  next(): R | undefined | typeof SKIPPED | typeof PENDING {
    if (this.#at < this.#chunk.length) return (this.#rowAt as RowAt<R>)(this.#at++);
    return this.#isLastChunk ? undefined : PENDING;
  }

  async wait(): Promise<void> {
    const size = Math.min(this.#chunkRows, this.#left, CHUNK_ROWS_MAX);
    const wanted = size + 1 - this.#ahead.length;
    this.#scan.setPageRows?.(wanted);
    const chunk = this.#ahead.concat(await this.#scan.take(wanted));
    this.#ahead = chunk.splice(size);
    this.#rowAt = await this.#prepare(chunk);
    this.#chunk = chunk;
    this.#at = 0;
    this.#isLastChunk = this.#ahead.length === 0;
    this.#chunkRows = 2 * size;
    this.#left -= size;
  }

  position(): Uint8Array | undefined {
    const isAtEnd = this.#isLastChunk && this.#at === this.#chunk.length;
    return isAtEnd ? undefined : this.#chunk[this.#at - 1]?.key;
  }

  close(): void {
    this.#scan.close();
  }
}
