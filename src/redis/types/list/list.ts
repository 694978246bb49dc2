/**
 * A list, valid for one command. Its two ends are packs in the body, so most pushes and pops touch no other row. The
 * items between them are in a ChunkTree. See docs/internals/formats/redis-list.md.
 *
 *   varints: next row number | items, root and height of the middle | left items | right items | left bytes
 *   then the left pack, then the right pack
 *
 * Positions count from 0 at the left. Call `save` after changes.
 */

import { copyBytes } from '../../../base/bytes/bytes.js';
import { putVarint, varintLength, VarintReader } from '../../../base/bytes/codec.js';
import { MIB } from '../../../base/limits.js';
import type { Collection } from '../../keyspace/collection.js';
import { portionsOf } from '../../keyspace/portions.js';
import type { BulkArray } from '../../protocol/reply.js';
import { sampledSize } from '../sampled-size.js';
import { CHUNK_BYTES_MAX, ChunkTree, type PackEdit } from './chunk-tree.js';
import {
  deleteElements,
  ElementSearch,
  type ListRows,
  packedElements,
  longestRow,
  readElements,
  storedBytes,
  storedRows,
  storeElements,
} from './element-rows.js';
import { EMPTY_PACK, joinPacks, Pack } from './pack.js';

export type Side = 'left' | 'right';

/** A list without a middle keeps its items in the body up to this total size. */
export const PACKED_BYTES_MAX = 880;
/**
 * The size limit of an end. It exceeds a chunk, so that alternating pushes and pops do not move one chunk back and
 * forth.
 */
export const END_BYTES_MAX = CHUNK_BYTES_MAX + 64;
/**
 * A trim that removes at least this many elements, and far more than it keeps, copies the kept ones and drops all rows
 * at once.
 */
const REBUILD_REMOVED_MIN = 1024;
const REBUILD_BYTES_MAX = 8 * MIB;
const SAMPLE_COUNT = 64;

export class List {
  readonly #rows: ListRows;
  #left: Pack;
  #middle: ChunkTree;
  #right: Pack;

  constructor(collection: Collection) {
    const { body } = collection;
    // The empty body of a new list reads as zeros.
    const reader = new VarintReader(body, 0, body.length);
    this.#rows = { collection, nextNumber: reader.read() };
    this.#middle = new ChunkTree(this.#rows, reader.read(), reader.read(), reader.read());
    const leftCount = reader.read();
    const rightCount = reader.read();
    const leftSize = reader.read();
    this.#left = Pack.stored(body, reader.at, reader.at + leftSize, leftCount);
    this.#right = Pack.stored(body, reader.at + leftSize, body.length, rightCount);
  }

  get length(): number {
    return this.#left.count + this.#middle.count + this.#right.count;
  }

  /** Stored bytes, estimated from the first elements. */
  estimateBytes(): number {
    const count = Math.min(this.length, SAMPLE_COUNT);
    const sample = this.#read(0, count);
    return sampledSize(storedBytes(sample), longestRow(sample), count, this.length);
  }

  /** The elements [from, to). */
  range(from: number, to: number): Uint8Array[] {
    return readElements(this.#rows.collection, this.#read(from, to));
  }

  /** Like `range`, but for a reply. It allocates no object per element if all elements are short. */
  rangeReply(from: number, to: number): Uint8Array[] | BulkArray {
    const packs = this.#read(from, to);
    return packedElements(packs) ?? readElements(this.#rows.collection, packs);
  }

  /** All elements from the left, some at a time. */
  *portions(): Generator<Uint8Array[]> {
    for (const [from, to] of this.#portionsOf(0, this.length)) yield this.range(from, to);
  }

  *[Symbol.iterator](): Generator<Uint8Array> {
    for (const portion of this.portions()) yield* portion;
  }

  /** Positions of the first `limit` matches seen from `side`, among the `depth` elements nearest to it. */
  find(element: Uint8Array, side: Side, limit: number, depth = Infinity): number[] {
    const search = new ElementSearch(this.#rows.collection, element);
    const positions: number[] = [];
    for (const [near, far] of this.#portionsOf(0, Math.min(depth, this.length))) {
      const from = side === 'left' ? near : this.length - far;
      const packs = this.#read(from, from + far - near);
      for (const index of search.matches(packs, side === 'right', limit - positions.length)) {
        positions.push(from + index);
      }
      if (positions.length === limit) break;
    }
    return positions;
  }

  /**
   * For Collection.expectWrites: the rows that a copy or a delete of the elements [from, to) changes. It stops counting
   * above the limit, and gives 0 for elements that are too few to reach it.
   */
  rowsToWrite(from: number, to: number): number {
    const { collection } = this.#rows;
    if (collection.canWrite(2 * (to - from))) return 0;
    let rows = 0;
    for (const [near, far] of this.#portionsOf(from, to)) {
      rows += storedRows(this.#read(near, far));
      if (!collection.canWrite(rows)) break;
    }
    return rows;
  }

  /** Pushes one after another: the last element becomes the outermost. */
  push(side: Side, elements: readonly Uint8Array[]): void {
    if (side === 'right') {
      this.#right = this.#store(this.#right, elements, EMPTY_PACK);
    } else {
      const inOrder = elements.length === 1 ? elements : [...elements].reverse();
      this.#left = this.#store(EMPTY_PACK, inOrder, this.#left);
    }
    this.#spill();
  }

  /** Removes up to `countMax` elements. Returns them, the outermost first. */
  pop(side: Side, countMax: number): Uint8Array[] {
    const count = Math.min(countMax, this.length);
    if (count > 1 && count < this.length) {
      const from = side === 'left' ? 0 : this.length - count;
      this.#rows.collection.expectWrites(this.rowsToWrite(from, from + count));
    }
    const packs = this.#outerPacks(side, count);
    const elements = readElements(this.#rows.collection, packs);
    this.#removeOuter(side, count, packs);
    return side === 'left' ? elements : elements.reverse();
  }

  /** Keeps the elements [from, to). Requires 0 <= from <= to <= length. */
  trim(from: number, to: number): void {
    const atRight = this.length - to;
    const isMostRemoved = from === to || from + atRight >= Math.max(REBUILD_REMOVED_MIN, 2 * (to - from));
    if (isMostRemoved && this.#maybeRebuild(from, to)) return;
    const { collection } = this.#rows;
    const deletes = this.rowsToWrite(0, from) + this.rowsToWrite(to, this.length);
    // If the deletes do not fit into one write, copying the kept elements is the only option.
    if (!isMostRemoved && !collection.canWrite(deletes) && this.#maybeRebuild(from, to)) return;
    collection.expectWrites(deletes);
    if (from > 0) this.#removeOuter('left', from, this.#outerPacks('left', from));
    if (atRight > 0) this.#removeOuter('right', atRight, this.#outerPacks('right', atRight));
  }

  /** Requires an element at that position. */
  set(position: number, element: Uint8Array): void {
    this.#rewrite(position, position + 1, (pack, start) => {
      const i = position - start;
      deleteElements(this.#rows.collection, pack.slice(i, i + 1));
      return this.#store(pack.slice(0, i), [element], pack.slice(i + 1));
    });
  }

  /** Inserts on one side of the element at that position. */
  insert(position: number, side: Side, element: Uint8Array): void {
    this.#rewrite(position, position + 1, (pack, start) => {
      const i = position - start + (side === 'left' ? 0 : 1);
      return this.#store(pack.slice(0, i), [element], pack.slice(i));
    });
  }

  /** Requires at least one position, in ascending order. */
  remove(positions: readonly number[]): void {
    let next = 0;
    this.#rewrite(positions[0] as number, (positions.at(-1) as number) + 1, (pack, start) => {
      const end = start + pack.count;
      const kept: Pack[] = [];
      let rest = pack;
      while ((positions[next] ?? end) < end) {
        const i = (positions[next++] as number) - (end - rest.count);
        kept.push(rest.slice(0, i));
        deleteElements(this.#rows.collection, rest.slice(i, i + 1));
        rest = rest.slice(i + 1);
      }
      return rest === pack ? pack : joinPacks([...kept, rest]);
    });
  }

  /** Writes the key, or deletes it when the list is empty. */
  save(): void {
    const { collection } = this.#rows;
    if (this.length === 0) {
      collection.remove();
      return;
    }
    this.#spill();
    const left = this.#left;
    const right = this.#right;
    const head = this.#newHead(left, right);
    this.#copyEnds(head, head.length - left.size - right.size);
    collection.saveHead(head);
  }

  /** Allocates a head with the fields filled in, and with room for both ends after them. */
  #newHead(left: Pack, right: Pack): Uint8Array {
    const { count, root, height } = this.#middle;
    const fields = [this.#rows.nextNumber, count, root, height, left.count, right.count, left.size];
    let size = left.size + right.size;
    for (const field of fields) size += varintLength(field);
    const head = this.#rows.collection.allocateHead(size);
    let at = head.length - size;
    for (const field of fields) at = putVarint(head, at, field);
    return head;
  }

  /** Copies both ends, in a single step if they are still adjacent in memory. */
  #copyEnds(target: Uint8Array, at: number): void {
    const left = this.#left;
    const right = this.#right;
    if (left.bytes === right.bytes && left.end === right.start) {
      copyBytes(left.bytes, left.start, target, at, right.end - left.start);
    } else {
      right.copyTo(target, left.copyTo(target, at));
    }
  }

  /** The bytes that the body of a packed list can still take. Negative if the list is not packed. */
  #room(): number {
    return this.#middle.count > 0 ? -1 : PACKED_BYTES_MAX - this.#left.size - this.#right.size;
  }

  #store(before: Pack, elements: readonly Uint8Array[], after: Pack): Pack {
    return storeElements(this.#rows, before, elements, after, this.#room());
  }

  #read(from: number, to: number): Pack[] {
    const middleAt = this.#left.count;
    const rightAt = middleAt + this.#middle.count;
    if (to <= middleAt) return [this.#left.slice(from, to)];
    const right = this.#right.slice(from - rightAt, to - rightAt);
    if (from >= rightAt) return [right];
    return [this.#left.slice(from), ...this.#middle.read(from - middleAt, to - middleAt), right];
  }

  /** Calls `edit`, in order, for each pack that has items in [from, to). Positions are those before the change. */
  #rewrite(from: number, to: number, edit: PackEdit): void {
    const middleAt = this.#left.count;
    const rightAt = middleAt + this.#middle.count;
    if (from < middleAt) this.#left = edit(this.#left, 0);
    this.#middle.rewrite(from - middleAt, to - middleAt, (pack, start) => edit(pack, middleAt + start));
    if (to > rightAt) this.#right = edit(this.#right, rightAt);
  }

  /** The `count` outermost items, which are about to be removed. An empty end takes the next chunk first. */
  #outerPacks(side: Side, count: number): Pack[] {
    if (side === 'left') {
      if (this.#left.count === 0) this.#left = this.#middle.pop(true);
      return this.#read(0, count);
    }
    if (this.#right.count === 0) this.#right = this.#middle.pop(false);
    return this.#read(this.length - count, this.length);
  }

  #removeOuter(side: Side, count: number, packs: readonly Pack[]): void {
    const kept = this.length - count;
    if (kept === 0) {
      this.#clear();
      return;
    }
    for (const pack of packs) deleteElements(this.#rows.collection, pack);
    if (side === 'left') this.#rewrite(0, count, (pack, start) => pack.slice(count - start));
    else this.#rewrite(kept, this.length, (pack, start) => pack.slice(0, kept - start));
  }

  /** Rebuilds the list from the elements [from, to). Returns false, and changes nothing, if they are too many. */
  #maybeRebuild(from: number, to: number): boolean {
    const { collection } = this.#rows;
    if (!collection.canWrite(this.rowsToWrite(from, to))) return false;
    const kept = this.#read(from, to);
    if (storedBytes(kept) > REBUILD_BYTES_MAX) return false;
    const elements = readElements(collection, kept);
    this.#clear();
    this.push('right', elements);
    return true;
  }

  #portionsOf(from: number, to: number): Iterable<[from: number, to: number]> {
    return portionsOf(from, to, this.#rows.collection.isRemote);
  }

  #clear(): void {
    this.#rows.collection.dropRows();
    this.#left = EMPTY_PACK;
    this.#middle = new ChunkTree(this.#rows, 0, 0, 0);
    this.#right = EMPTY_PACK;
  }

  /** Moves the inner items of an end that is too long to the middle. */
  #spill(): void {
    if (this.#room() >= 0) return;
    const left = this.#left;
    if (left.size > END_BYTES_MAX) {
      let kept = left.slice(0, left.countToReach(left.size % CHUNK_BYTES_MAX));
      if (kept.size > END_BYTES_MAX) kept = EMPTY_PACK;
      this.#middle.push(true, left.slice(kept.count));
      this.#left = kept;
    }
    const right = this.#right;
    if (right.size > END_BYTES_MAX) {
      let kept = right.slice(right.countToReach(right.size - (right.size % CHUNK_BYTES_MAX)) - 1);
      if (kept.size > END_BYTES_MAX) kept = EMPTY_PACK;
      this.#middle.push(false, right.slice(0, right.count - kept.count));
      this.#right = kept;
    }
  }
}
