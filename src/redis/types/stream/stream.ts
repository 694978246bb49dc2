/**
 * A stream, valid for one command. Each entry is a row, and EntryIndex keeps their order. Call `save` after any
 * change, also of a group. See docs/internals/formats/redis-stream.md.
 *
 * Redis packs entries into nodes, and a trim with `~` removes whole nodes only. Here a node is just a number that
 * neighbouring entries share, so that such trims come in the same steps.
 */

import { assert } from '../../../base/assert.js';
import { KIB, MIB } from '../../../base/limits.js';
import type { Collection } from '../../keyspace/collection.js';
import { portionsOf } from '../../keyspace/portions.js';
import { DEFAULT_SETTINGS } from '../../keyspace/settings.js';
import { type TreeEntry, TreeRows } from '../tree/tree-rows.js';
import { decodeFields, encodeFields } from './entry-fields.js';
import { EntryIndex } from './entry-index.js';
import { Groups } from './groups.js';
import { encodeRecord, idOfKey, keyOfId, numberIn, RecordReader } from './record.js';
import type { StreamId } from './stream-id.js';
import { ENTRY, type StreamRows } from './stream-rows.js';

const NODE_BYTES_MAX = 4 * KIB;
/**
 * A trim that removes at least this many entries, and far more than it keeps, copies the kept ones and drops all rows
 * at once.
 */
const REBUILD_REMOVED_MIN = 1024;
const REBUILD_BYTES_MAX = 8 * MIB;
/** An estimated upper bound for the rows per entry: its own row plus its share of the index pages. */
const ROWS_PER_ENTRY = 1.1;

export interface StreamEntry {
  readonly id: StreamId;
  /** Names and values in turn. */
  readonly fields: readonly Uint8Array[];
}

export class Stream {
  /** The highest id so far. The next entry must have a higher one. */
  lastId: StreamId;
  /** The highest id that XDEL has removed, or 0. */
  maxDeletedId: StreamId;
  /** The number of entries that were ever added. */
  entriesAdded: bigint;
  readonly #rows: StreamRows;
  #firstId: StreamId;
  #firstNode: number;
  #lastNode: number;
  /** The entries and bytes that were added to the last node. With no entries, the next entry begins a new node. */
  #nodeEntries: number;
  #nodeBytes: number;
  #groups: Groups;
  #index: EntryIndex;

  constructor(collection: Collection) {
    const reader = new RecordReader(collection.body);
    this.#rows = { collection, trees: new TreeRows(collection, reader.read()) };
    this.lastId = reader.wide();
    this.maxDeletedId = reader.wide();
    this.entriesAdded = reader.wide();
    this.#firstId = reader.wide();
    this.#firstNode = reader.read();
    this.#lastNode = reader.read();
    this.#nodeEntries = reader.read();
    this.#nodeBytes = reader.read();
    this.#groups = new Groups(this.#rows, reader.read());
    this.#index = new EntryIndex(this.#rows, reader.read(), reader.rest());
  }

  /** Writes the key, and what has changed of groups. An empty stream stays. */
  save(): void {
    const { collection, trees } = this.#rows;
    const { older, recent } = this.#index;
    this.#groups.save();
    older.save();
    const fields = [
      trees.next,
      this.lastId,
      this.maxDeletedId,
      this.entriesAdded,
      this.#firstId,
      this.#firstNode,
      this.#lastNode,
      this.#nodeEntries,
      this.#nodeBytes,
      this.#groups.size,
      older.size,
    ];
    collection.save(encodeRecord(fields, recent.root));
  }

  get length(): number {
    return this.#index.size;
  }

  /** The id of the first entry, or 0 if the stream is empty. */
  get firstId(): StreamId {
    return this.#firstId;
  }

  get groups(): Groups {
    return this.#groups;
  }

  /** An upper bound: nodes that XDEL has emptied may still count. */
  get nodeCount(): number {
    return Math.min(this.length, this.#lastNode - this.#firstNode + 1);
  }

  /** How many entries have a lower id. That is the rank of the first entry from this id on. */
  countBelow(id: StreamId): number {
    if (id <= this.#firstId) return 0;
    return id > this.lastId ? this.length : this.#index.rankAfter(keyOfId(id - 1n));
  }

  /** The entries of the ranks [from, to). */
  slice(from: number, to: number): StreamEntry[] {
    return this.#readEntries(this.#index.slice(from, to).map(({ key }) => key));
  }

  *[Symbol.iterator](): Generator<StreamEntry> {
    for (const [{ key }, row] of this.#storedEntries(0)) yield { id: idOfKey(key), fields: decodeFields(row) };
  }

  /** Those of the ids that have an entry. Reads no entry. */
  existing(ids: readonly StreamId[]): Set<StreamId> {
    const keys = ids.map(keyOfId);
    this.#index.prefetch(keys, false);
    return new Set(ids.filter((_, i) => this.#index.has(keys[i] as Uint8Array)));
  }

  /** Requires that all of them exist. */
  entriesOf(ids: readonly StreamId[]): StreamEntry[] {
    return this.#readEntries(ids.map(keyOfId));
  }

  /** Appends an entry, whose id must be above `lastId`. With `nodeEntriesMax` 0, nodes are limited by size only. */
  add(id: StreamId, fields: readonly Uint8Array[], nodeEntriesMax = DEFAULT_SETTINGS.streamNodeEntries): void {
    assert(id > this.lastId, 'stream: ids must ascend');
    const row = encodeFields(fields);
    const isFull = nodeEntriesMax > 0 && this.#nodeEntries >= nodeEntriesMax;
    if (isFull || this.#nodeEntries === 0 || this.#nodeBytes + row.length >= NODE_BYTES_MAX) {
      this.#lastNode++;
      this.#nodeEntries = 0;
      this.#nodeBytes = 0;
    }
    this.#nodeEntries++;
    this.#nodeBytes += row.length;
    this.#append({ key: keyOfId(id), value: encodeRecord([this.#lastNode]) }, row);
    this.lastId = id;
    this.entriesAdded++;
    if (this.#firstId === 0n) this.#noteFirst();
  }

  /** Gives a new stream the entries, nodes and counters of another. */
  copyEntries(source: Stream): void {
    this.#rows.collection.expectWrites(source.length);
    for (const [indexed, row] of source.#storedEntries(0)) this.#append(indexed, row);
    this.lastId = source.lastId;
    this.maxDeletedId = source.maxDeletedId;
    this.entriesAdded = source.entriesAdded;
    this.#lastNode = source.#lastNode;
    this.#nodeEntries = source.#nodeEntries;
    this.#nodeBytes = source.#nodeBytes;
    this.#noteFirst();
  }

  /** Deletes entries, and returns how many of them existed. */
  delete(ids: readonly StreamId[]): number {
    const before = this.length;
    const keys = ids.map(keyOfId);
    this.#index.prefetch(keys, true);
    for (const key of keys) {
      if (!this.#index.delete(key)) continue;
      this.#rows.collection.delete(ENTRY, key);
      const id = idOfKey(key);
      if (id > this.maxDeletedId) this.maxDeletedId = id;
    }
    const { length } = this;
    if (ids.includes(this.#firstId)) this.#noteFirst();
    if (length > 0 && this.#nodeAt(length - 1) !== this.#lastNode) this.#nodeEntries = 0;
    return before - length;
  }

  /** How many of the first `count` entries make up whole nodes. */
  countInWholeNodes(count: number): number {
    if (count === 0 || count === this.length) return count;
    const node = this.#nodeAt(count);
    if (node === this.#firstNode) return 0;
    // Every entry takes a byte or more of its node.
    let low = Math.max(0, count - NODE_BYTES_MAX);
    let high = count;
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (this.#nodeAt(middle) < node) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Removes the first `count` entries. Group objects from before must not be used afterwards. */
  trim(count: number): void {
    if (count < REBUILD_REMOVED_MIN || !this.#maybeRebuildFrom(count)) {
      this.#rows.collection.expectWrites(count);
      for (const { key } of this.#index.slice(0, count)) this.#rows.collection.delete(ENTRY, key);
      this.#index.deleteFirst(count);
    }
    this.#noteFirst();
  }

  /**
   * Rebuilds the stream from the entries at `rank` and later. Returns false, and changes nothing, if too much would be
   * copied.
   */
  #maybeRebuildFrom(rank: number): boolean {
    const { collection } = this.#rows;
    // If the deletes do not fit into one write, copying the kept entries is the only option.
    const copiedMax = collection.canWrite(ROWS_PER_ENTRY * rank) ? rank / 4 : rank;
    let budget = copiedMax - (this.length - rank) - this.#groups.size;
    if (budget < 0 || !collection.canWrite(this.length - rank)) return false;
    const groups = this.#groups.all();
    for (const group of groups) budget -= group.pendingCount + group.consumers.size;
    if (budget < 0) return false;
    const kept: [TreeEntry, Uint8Array][] = [];
    let bytes = 0;
    for (const stored of this.#storedEntries(rank)) {
      bytes += stored[1].length;
      if (bytes > REBUILD_BYTES_MAX) return false;
      kept.push(stored);
    }
    const groupData = groups.map((group) => group.toData());
    collection.dropRows();
    this.#index = new EntryIndex(this.#rows);
    this.#groups = new Groups(this.#rows, 0);
    for (const [indexed, row] of kept) this.#append(indexed, row);
    for (const data of groupData) this.#groups.restore(data);
    return true;
  }

  #append({ key, value }: TreeEntry, row: Uint8Array): void {
    this.#index.append(key, value);
    this.#rows.collection.put(ENTRY, key, row);
  }

  /** Yields the entries from a rank on, reading them in growing portions. */
  *#storedEntries(rank: number): Generator<[indexed: TreeEntry, row: Uint8Array]> {
    const { collection } = this.#rows;
    for (const [from, to] of portionsOf(rank, this.length, collection.isRemote)) {
      const portion = this.#index.slice(from, to);
      collection.prefetch(ENTRY, () => portion.map(({ key }) => key));
      for (const indexed of portion) yield [indexed, collection.require(ENTRY, indexed.key)];
    }
  }

  #readEntries(keys: readonly Uint8Array[]): StreamEntry[] {
    const { collection } = this.#rows;
    collection.prefetch(ENTRY, () => keys);
    return keys.map((key) => ({
      id: idOfKey(key),
      fields: decodeFields(collection.require(ENTRY, key)),
    }));
  }

  #nodeAt(rank: number): number {
    return numberIn(this.#index.at(rank).value);
  }

  #noteFirst(): void {
    if (this.length === 0) {
      this.#firstId = 0n;
      this.#nodeEntries = 0;
      return;
    }
    const { key, value } = this.#index.at(0);
    this.#firstId = idOfKey(key);
    this.#firstNode = numberIn(value);
  }
}
