/**
 * A counted B-tree that holds the middle of a long list and finds items by position. Both ends of the list are stored
 * with its key (list.ts). See docs/internals/formats/redis-list.md.
 *
 * Each node is one row of the list's collection, that is, one key-value pair, addressed by a tag and a row number. A
 * leaf is a *chunk* and holds one pack (consecutive encoded items, pack.ts). An inner node is a *page* and holds two
 * varints for each child:
 * its row number and the number of items under it.
 *
 * All chunks have the same depth. A node is split when it is full and deleted when it is empty. Neighbours are not
 * merged, so a change writes one path.
 */

import { putVarint, varintLength, VarintReader } from '../../../base/bytes/codec.js';
import { pooledBytes } from '../../../base/bytes/pooled-bytes.js';
import type { ListRows } from './element-rows.js';
import { EMPTY_PACK, Pack } from './pack.js';

const CHUNK = 0x63; // 'c', on disk, frozen
const PAGE = 0x70; // 'p', on disk, frozen
export const CHUNK_BYTES_MAX = 320;
const PAGE_CHILDREN_MAX = 64;

interface Node {
  readonly number: number;
  /** The number of items in or under this node. */
  readonly count: number;
}

/**
 * Returns the replacement for a pack whose first item is at position `start`, or the same pack to leave it unchanged.
 */
export type PackEdit = (pack: Pack, start: number) => Pack;

/** Returns the nodes that take the place of a chunk. */
type ChunkEdit = (chunk: Node, start: number) => Node[];

export class ChunkTree {
  readonly #rows: ListRows;

  /**
   * `height` is the number of page levels; with 0 the root is a chunk. A tree without items has no root. Edits update
   * `count`, `root` and `height`, and the caller must store them in the list's body.
   */
  constructor(
    rows: ListRows,
    public count: number,
    public root: number,
    public height: number,
  ) {
    this.#rows = rows;
  }

  /**
   * Reads the items [from, to); either bound may be out of range. It prefetches each level, so on a cluster the rows of
   * a level are fetched together instead of with one request each.
   */
  read(from: number, to: number): Pack[] {
    if (!this.#overlaps(from, to)) return [];
    let nodes: Node[] = [{ number: this.root, count: this.count }];
    let start = 0;
    for (let level = this.height; level > 0; level--) {
      const children: Node[] = [];
      let end = start;
      for (const page of nodes) {
        for (const reader = this.#pageReader(page); reader.at < reader.end && end < to;) {
          const number = reader.read();
          const count = reader.read();
          end += count;
          if (end <= from) start = end;
          else children.push({ number, count });
        }
      }
      this.#rows.collection.prefetch(level > 1 ? PAGE : CHUNK, () => children.map(({ number }) => number));
      nodes = children;
    }
    return nodes.map((chunk) => {
      const pack = this.#readChunk(chunk).slice(from - start, to - start);
      start += chunk.count;
      return pack;
    });
  }

  /** Calls `edit`, in order, for each whole chunk that has items in [from, to). */
  rewrite(from: number, to: number, edit: PackEdit): void {
    if (!this.#overlaps(from, to)) return;
    this.#edit(from, to, (chunk, start) => {
      const before = this.#readChunk(chunk);
      const after = edit(before, start);
      return after === before ? [chunk] : this.#writeChunks(after, chunk);
    });
  }

  /** Adds items at one end, as new chunks. */
  push(isLeft: boolean, pack: Pack): void {
    const chunks = this.#writeChunks(pack);
    if (this.count === 0) this.#setRoot(chunks);
    else if (isLeft) this.#edit(0, 1, (first) => [...chunks, first]);
    else this.#edit(this.count - 1, this.count, (last) => [last, ...chunks]);
  }

  /** Removes the chunk at one end, and returns its items. */
  pop(isLeft: boolean): Pack {
    const at = isLeft ? 0 : this.count - 1;
    let taken = EMPTY_PACK;
    this.rewrite(at, at + 1, (pack) => {
      taken = pack;
      return EMPTY_PACK;
    });
    return taken;
  }

  #overlaps(from: number, to: number): boolean {
    return Math.max(from, 0) < Math.min(to, this.count);
  }

  #edit(from: number, to: number, edit: ChunkEdit): void {
    const visit = (node: Node, level: number, start: number): Node[] => {
      if (level === 0) return edit(node, start);
      const before = this.#readPage(node);
      const after: Node[] = [];
      let at = start;
      for (const child of before) {
        if (at >= to || at + child.count <= from) after.push(child);
        else for (const edited of visit(child, level - 1, at)) after.push(edited);
        at += child.count;
      }
      const isSame = after.length === before.length && after.every((child, i) => child === before[i]);
      if (isSame) return [node];
      if (level < this.height || after.length > 1) return this.#writePages(after, node);
      // A root with one child is not needed.
      this.#rows.collection.delete(PAGE, node.number);
      this.height--;
      return after;
    };
    this.#setRoot(visit({ number: this.root, count: this.count }, this.height, 0));
  }

  #setRoot(topLevel: Node[]): void {
    let nodes = topLevel;
    for (; nodes.length > 1; this.height++) nodes = this.#writePages(nodes);
    this.root = nodes[0]?.number ?? 0;
    this.count = nodes[0]?.count ?? 0;
    if (this.count === 0) this.height = 0;
  }

  #readChunk({ number, count }: Node): Pack {
    const bytes = this.#rows.collection.require(CHUNK, number);
    return Pack.stored(bytes, 0, bytes.length, count);
  }

  #pageReader({ number }: Node): VarintReader {
    const bytes = this.#rows.collection.require(PAGE, number);
    return new VarintReader(bytes, 0, bytes.length);
  }

  #readPage(page: Node): Node[] {
    const reader = this.#pageReader(page);
    const children: Node[] = [];
    while (reader.at < reader.end) children.push({ number: reader.read(), count: reader.read() });
    return children;
  }

  #writeChunks(pack: Pack, old?: Node): Node[] {
    const contents = pack
      .split(CHUNK_BYTES_MAX)
      .map(({ bytes, start, end, count }) => ({ bytes: bytes.subarray(start, end), count }));
    return this.#write(CHUNK, contents, old);
  }

  #writePages(children: readonly Node[], old?: Node): Node[] {
    const each = Math.ceil(children.length / Math.ceil(children.length / PAGE_CHILDREN_MAX));
    const contents: Content[] = [];
    for (let i = 0; i < children.length; i += each) contents.push(encodePage(children.slice(i, i + each)));
    return this.#write(PAGE, contents, old);
  }

  /**
   * Writes one node for each of `contents`. The first reuses the row of `old`, which is deleted if there are no
   * contents. If the first node has as many items as `old`, the object `old` itself is returned for it, so that `#edit`
   * can leave the parent as it is.
   */
  #write(tag: number, contents: readonly Content[], old: Node | undefined): Node[] {
    const { collection } = this.#rows;
    if (old !== undefined && contents.length === 0) collection.delete(tag, old.number);
    return contents.map(({ bytes, count }, i) => {
      const replaced = i === 0 ? old : undefined;
      const number = replaced?.number ?? this.#rows.nextNumber++;
      collection.put(tag, number, bytes);
      return replaced?.count === count ? replaced : { number, count };
    });
  }
}

interface Content {
  readonly bytes: Uint8Array;
  readonly count: number;
}

function encodePage(children: readonly Node[]): Content {
  let size = 0;
  let count = 0;
  for (const child of children) {
    size += varintLength(child.number) + varintLength(child.count);
    count += child.count;
  }
  const bytes = pooledBytes(size);
  let at = 0;
  for (const child of children) at = putVarint(bytes, putVarint(bytes, at, child.number), child.count);
  return { bytes, count };
}
