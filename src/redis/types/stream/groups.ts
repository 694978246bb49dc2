/** The consumer groups of a stream. A group is found by the name of its row; a tree of the names lists them. */

import { Group, type GroupData } from './group.js';
import { encodeRecord } from './record.js';
import type { StreamId } from './stream-id.js';
import { GROUP, GROUPS_ROOT, StoredTree, type StreamRows } from './stream-rows.js';

export class Groups {
  readonly #rows: StreamRows;
  readonly #names: StoredTree;
  /** The opened groups by number, so that each group has only one object. */
  #opened: Map<number, Group> | undefined;

  constructor(rows: StreamRows, size: number) {
    this.#rows = rows;
    this.#names = new StoredTree(rows, GROUPS_ROOT, 0, size);
  }

  get size(): number {
    return this.#names.size;
  }

  get(name: Uint8Array): Group | undefined {
    const record = this.#rows.collection.get(GROUP, name);
    return record === undefined ? undefined : this.#open(name, record);
  }

  /** Returns all groups, sorted by name. */
  all(): Group[] {
    const { collection } = this.#rows;
    const names = this.#names.tree.slice(0, this.size).map(({ key }) => key);
    collection.prefetch(GROUP, () => names);
    return names.map((name) => this.#open(name, collection.require(GROUP, name)));
  }

  /** Requires that no group has the name. */
  create(name: Uint8Array, lastId: StreamId, entriesRead: bigint | undefined): Group {
    this.#names.tree.put(name);
    const group = this.#open(name, encodeRecord([this.#rows.trees.next++]));
    group.lastId = lastId;
    group.entriesRead = entriesRead;
    group.save();
    return group;
  }

  /** The reverse of Group.toData. Requires a new name, and consumers of different names. */
  restore({ name, lastId, entriesRead, consumers }: GroupData): void {
    const group = this.create(name, lastId, entriesRead);
    for (const { name, seenAt, activeAt, pending } of consumers) {
      const consumer = group.consumers.create(name, seenAt, activeAt);
      for (const delivery of pending) group.assign(consumer, delivery);
    }
  }

  delete(group: Group): void {
    group.deleteRows();
    this.#names.tree.delete(group.name);
    this.#opened?.delete(group.number);
  }

  save(): void {
    this.#names.save();
    for (const group of this.#opened?.values() ?? []) group.save();
  }

  #open(name: Uint8Array, record: Uint8Array): Group {
    const read = new Group(this.#rows, name, record);
    this.#opened ??= new Map();
    const group = this.#opened.get(read.number) ?? read;
    this.#opened.set(group.number, group);
    return group;
  }
}
