/**
 * One input of the flat cursor (flat-cursor.ts): a memtable, or a sorted run of tables. Both kinds are one class, so
 * that the merge sees a single object shape and decodes a table's entries without passing through another cursor.
 *
 * A source moves forward over all entries in internal order. Its key is always keyBytes[0, keyLength), in memory of its
 * own. The value is borrowed until the next move. After a move has thrown, only `seek` and `close` may be called.
 */

import { copyBytes } from '../../base/bytes/bytes.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { BlockCursor } from '../sst/block-cursor.js';
import type { BlockFeed, PinnedTable } from '../sst/block-feed.js';
import type { BlockIndex } from '../sst/block-index.js';
import { findRestart } from '../sst/block-search.js';
import { BlockSummaries } from '../sst/block-summaries.js';
import { RESTART_BYTES, RESTART_INTERVAL } from '../sst/format.js';
import type { Level, OpenTable } from './tree-version.js';

export class FlatSource extends BlockCursor {
  /** The rank breaks ties: if two sources hold the identical entry, the merge takes the lower rank first. */
  readonly rank: number;
  readonly #memtable: EntryCursor | undefined;
  readonly #sortedRun: Level | undefined;
  readonly #feed: BlockFeed | undefined;
  /** The table that the feed has open, and its index in the sorted run. */
  #table: PinnedTable | undefined = undefined;
  #tableAt = -1;
  #block = 0;

  private constructor(
    rank: number,
    memtable: EntryCursor | undefined,
    sortedRun: Level | undefined,
    feed: BlockFeed | undefined,
  ) {
    super();
    this.rank = rank;
    this.#memtable = memtable;
    this.#sortedRun = sortedRun;
    this.#feed = feed;
  }

  /** The source closes `cursor`. */
  static ofMemtable(rank: number, cursor: EntryCursor): FlatSource {
    return new FlatSource(rank, cursor, undefined, undefined);
  }

  /** The source closes `feed`. It opens a table only when it reaches it. The tables must outlive the source. */
  static ofSortedRun(rank: number, sortedRun: Level, feed: BlockFeed): FlatSource {
    return new FlatSource(rank, undefined, sortedRun, feed);
  }

  /** Returns a sentinel that sorts before every entry whose key is at least `key`. It must never be moved. */
  static sentinel(key: Uint8Array): FlatSource {
    const source = new FlatSource(-1, undefined, undefined, undefined);
    source.valid = true;
    if (key.length > source.keyBytes.length) source.growKey(key.length, 0);
    copyBytes(key, 0, source.keyBytes, 0, key.length);
    source.keyLength = key.length;
    source.version = Number.POSITIVE_INFINITY;
    return source;
  }

  /** Moves to the first entry whose encoded key is at least the target. */
  seek(key: Uint8Array, start: number, length: number): void {
    const memtable = this.#memtable;
    if (memtable !== undefined) {
      memtable.seek(key, start, length);
      this.#show(memtable);
      return;
    }
    const sortedRun = this.#sortedRun as Level;
    const tableAt = sortedRun.indexFor(key, start, length);
    this.valid = false;
    if (tableAt === sortedRun.tables.length) return;
    (this.#feed as BlockFeed).restart();
    const index = this.#open(tableAt);
    this.#block = index.find(key, start, length);
    if (this.#block < index.count) {
      this.#enterBlock();
      this.valid = this.seekInBlock(key, start, length);
    }
    if (!this.valid) this.#nextBlock();
  }

  /** Moves to the next entry, which may be an older version of the same key. Requires `valid`. */
  next(): void {
    const memtable = this.#memtable;
    if (memtable !== undefined) {
      memtable.next();
      this.#show(memtable);
    } else if (!this.parseEntry()) {
      this.#nextBlock();
    }
  }

  /** Moves to the newest entry of the next key. Requires `valid`. */
  nextKey(): void {
    const memtable = this.#memtable;
    if (memtable !== undefined) {
      memtable.nextKey();
      this.#show(memtable);
    } else if (!this.nextKeyInBlock()) {
      this.#nextKeyAfterBlock();
    }
  }

  /**
   * Moves ahead within the block, to a row whose key is below that of `bound`, and returns the number of rows that it
   * has advanced. It moves only between restart points, and only if every entry of the block is a live row for the
   * reader. Requires `valid`.
   */
  skipRows(bound: FlatSource, highest: number, nowMs: number): number {
    const from = this.#memtable === undefined ? this.currentRestart() : -1;
    if (from < 0) return 0;
    const { blocks } = (this.#table as PinnedTable).index;
    const block = this.#block;
    if (blocks.summaries?.has(block) === true && !blocks.summaries.isLive(block, highest, nowMs)) return 0;
    const { valueBytes, blockStart, blockLength } = this;
    const to = findRestart(valueBytes, blockStart, blockLength, bound.keyBytes, 0, bound.keyLength);
    if (to <= from) return 0;
    const summaries = (blocks.summaries ??= new BlockSummaries(blocks.count));
    if (!summaries.has(block)) summaries.set(block, this.summarize(), nowMs);
    const isLive = summaries.isLive(block, highest, nowMs);
    this.toRestartEntry(isLive ? to : from);
    return isLive ? ((to - from) / RESTART_BYTES) * RESTART_INTERVAL : 0;
  }

  /** Idempotent. */
  close(): void {
    this.valid = false;
    this.#memtable?.close();
    this.#feed?.close();
  }

  protected damaged(what: string): never {
    const { file, index } = this.#table as PinnedTable;
    this.valid = false;
    throw file.corruption(what, index.blocks.offsets[this.#block] ?? 0);
  }

  #show(memtable: EntryCursor): void {
    this.valid = memtable.valid;
    if (!memtable.valid) return;
    const { keyLength } = memtable;
    if (keyLength > this.keyBytes.length) this.growKey(keyLength, 0);
    copyBytes(memtable.keyBytes, memtable.keyStart, this.keyBytes, 0, keyLength);
    this.keyLength = keyLength;
    this.version = memtable.version;
    this.seq = memtable.seq;
    this.kind = memtable.kind;
    this.expiresAt = memtable.expiresAt;
    this.valueBytes = memtable.valueBytes;
    this.valueStart = memtable.valueStart;
    this.valueLength = memtable.valueLength;
  }

  /**
   * Makes a table of the sorted run current, and returns its index. If this throws, the previous table stays current.
   */
  #open(tableAt: number): BlockIndex {
    if (tableAt !== this.#tableAt) {
      const { reader, meta } = (this.#sortedRun as Level).tables[tableAt] as OpenTable;
      const table = reader.pin();
      (this.#feed as BlockFeed).open(table);
      this.#table = table;
      this.#tableAt = tableAt;
      this.seqBase = meta.seqBase ?? 0;
    }
    return (this.#table as PinnedTable).index.blocks;
  }

  #enterBlock(): void {
    const feed = this.#feed as BlockFeed;
    feed.load(this.#block);
    this.openBlock(feed.bytes, feed.start, feed.length);
  }

  /** Moves to the first entry after the current block. A table that has only range tombstones has no blocks. */
  #nextBlock(): void {
    this.valid = false;
    let index = (this.#table as PinnedTable).index.blocks;
    this.#block++;
    while (this.#block >= index.count) {
      if (this.#tableAt + 1 === (this.#sortedRun as Level).tables.length) return;
      index = this.#open(this.#tableAt + 1);
      this.#block = 0;
    }
    this.#enterBlock();
    if (!this.parseEntry()) this.damaged('data block is empty');
    this.valid = true;
  }

  /**
   * Moves from the end of a block to the next key. Blocks that hold only older versions of the current key are not
   * read. The versions of a key never straddle two tables.
   */
  #nextKeyAfterBlock(): void {
    const index = (this.#table as PinnedTable).index.blocks;
    while (index.continues[this.#block] === 1) {
      while (this.#block + 1 < index.count && index.isSeparator(this.#block + 1, this.keyBytes, 0, this.keyLength)) {
        this.#block++;
      }
      if (index.continues[this.#block] !== 1) break;
      this.#nextBlock();
      if (!this.valid || this.nextKeyInBlock()) return;
    }
    this.#nextBlock();
  }
}
