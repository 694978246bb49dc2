/**
 * The rows of a list on a cluster. The first chunk has the size of the page, so a list without a filter sends the same
 * requests as `page`. Each further chunk is twice as large, which bounds both the round trips and the rows that are
 * fetched in vain. Large rows make the chunks smaller, because a whole chunk is in memory at once.
 */

import { MIB } from '../../base/limits.js';
import type { PagePlan } from './page-plan.js';
import { type ByteRow, CHUNK_ROWS_MAX, type ListedRow, PENDING, type RowSource, type SKIPPED } from './row-source.js';

export interface ChunkedScan {
  take(count: number): ByteRow[] | Promise<ByteRow[]>;
  /** See `ClusterScan.setPageRows`. */
  setPageRows?(count: number): void;
  close(): void;
}

type RowAt<R> = (at: number) => R | typeof SKIPPED;
/** Returns a function that decodes the rows of a chunk. It passes any values that it fetches for them to `weigh`. */
type Prepare<R> = (
  chunk: readonly ByteRow[],
  weigh: (value: Uint8Array | undefined) => void,
) => RowAt<R> | Promise<RowAt<R>>;

/** The size of a chunk's values at which its growth stops. It is estimated from the previous chunk. */
const CHUNK_BYTES = 4 * MIB;

export class ChunkSource<R extends ListedRow> implements RowSource<R> {
  readonly plan: PagePlan;
  readonly #scan: ChunkedScan;
  readonly #prepare: Prepare<R>;
  #chunkRows: number;
  /** The number of rows that the caller may still examine. */
  #left: number;
  #chunk: ByteRow[] = [];
  #at = 0;
  #rowAt: RowAt<R> | undefined;
  /** The row behind the chunk, which shows that the range continues. */
  #ahead: ByteRow[] = [];
  #isLastChunk = false;

  /** `prepare` must leave the stored keys of the rows unchanged. */
  constructor(scan: ChunkedScan, plan: PagePlan, maxRead: number, prepare: Prepare<R>) {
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
    let bytes = chunk.reduce((sum, { value }) => sum + value.length, 1);
    this.#rowAt = await this.#prepare(chunk, (value) => void (bytes += value?.length ?? 0));
    this.#chunk = chunk;
    this.#at = 0;
    this.#isLastChunk = this.#ahead.length === 0;
    this.#chunkRows = Math.max(1, Math.floor(size * Math.min(2, CHUNK_BYTES / bytes)));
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
