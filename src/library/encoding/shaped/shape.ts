/**
 * A node in the tree of property names that a decoder remembers. Under `json` and `msgpack`, each node adds one name
 * (shapes.ts). A row of `object` stores the names of an object together, so one node has them all
 * (../object/shape-list.ts).
 */

import { VIEW } from './row.js';

/** A shape has at most this many successors. A further one replaces the last of them. */
const SUCCESSORS_MAX = 24;

export type ObjectMaker = (values: unknown[]) => object;

/**
 * Reads the rest of an object, from the field at offset `at` on, and leaves the cursor after it. `values` holds the
 * fields that precede that one. `count` is the number of all fields, or an upper limit if the encoding does not store
 * it.
 */
export type Trace = (at: number, values: unknown[] | undefined, depth: number, count: number) => object | undefined;

/** The names with which an object begins. */
export class Shape {
  readonly parent: Shape | undefined;
  /** The names that follow those of the parent. */
  readonly names: readonly string[];
  readonly fields: number;
  /**
   * The stored bytes of those names, as words of four bytes. `head` is the first word, and `mask` removes its excess if
   * `length` is below 4. `words` has the others. The last word ends with the bytes, so it may overlap the one before.
   */
  readonly length: number;
  readonly mask: number;
  readonly head: number;
  readonly words: number[] = [];
  /** The first successor, and the next successor of the same parent. Frequent ones move to the front. */
  first: Shape | undefined = undefined;
  next: Shape | undefined = undefined;
  /** The empty shape of the objects within the value of the last name. */
  inner: Shape | undefined = undefined;
  /** In an empty shape, the most fields that one of the shapes after it has. */
  expected = 0;
  make: ObjectMaker | undefined = undefined;
  /** The compiled code for the most frequent way in which an object continues after this shape (trace.ts). */
  trace: Trace | undefined = undefined;
  /** The number of objects that have ended with this shape outside of a trace. */
  uses = 0;

  /** The names are stored at [at, at + length) of `view`. */
  constructor(parent?: Shape, names: readonly string[] = [], at = 0, length = 0, view: DataView = VIEW) {
    this.parent = parent;
    this.names = names;
    this.fields = (parent?.fields ?? 0) + names.length;
    this.length = length;
    this.mask = length >= 4 ? -1 : (1 << (8 * length)) - 1;
    this.head = view.getInt32(at, true) & this.mask;
    for (let i = 4; i < length; i += 4) this.words.push(view.getInt32(at + Math.min(i, length - 4), true));
  }

  /** Returns the shapes from the empty one to this one. If each adds one name, its index is its number of fields. */
  path(): Shape[] {
    return [...(this.parent?.path() ?? []), this];
  }

  allNames(): string[] {
    return this.path().flatMap(({ names }) => names);
  }

  /** Returns the successor whose names are stored at this offset of the view. */
  successorAt(view: DataView, at: number): Shape | undefined {
    const head = view.getInt32(at, true);
    let before: Shape | undefined;
    for (let shape = this.first; shape !== undefined; before = shape, shape = shape.next) {
      if ((head & shape.mask) !== shape.head || !shape.#hasWordsAt(view, at)) continue;
      if (before !== undefined && before !== this.first) {
        before.next = shape.next;
        shape.next = this.first;
        this.first = shape;
      }
      return shape;
    }
    return undefined;
  }

  #hasWordsAt(view: DataView, at: number): boolean {
    const { words, length } = this;
    const last = words.length - 1;
    for (let i = 0; i < last; i++) if (view.getInt32(at + 4 + 4 * i, true) !== words[i]) return false;
    return last < 0 || view.getInt32(at + length - 4, true) === words[last];
  }

  /** Adds a successor at the end, where a name that never returns is the next to be replaced. */
  add(successor: Shape): void {
    let last = this.first;
    for (let count = 2; last?.next !== undefined && count < SUCCESSORS_MAX; count++) last = last.next;
    if (last === undefined) this.first = successor;
    else last.next = successor;
  }
}
