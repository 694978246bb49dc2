/** The uncommitted changes of one or more command closures, indexed by key name (`watchName`). */
import type { StoredValue } from '../../backend.js';
import { databaseOf, databasesIn } from '../../keyspace/row-keys.js';

export interface Change {
  readonly key: Uint8Array;
  /** The new value, or undefined if the key is deleted. */
  readonly value: StoredValue | undefined;
}

export class Changes {
  readonly byName: Map<string, Change>;
  /** A bit mask of the flushed databases. All their keys are deleted, except those in `byName`. */
  cleared: number;
  /** The total size of the changed keys and values. */
  bytes: number;

  constructor() {
    this.byName = new Map();
    this.cleared = 0;
    this.bytes = 0;
  }

  get isEmpty(): boolean {
    return this.byName.size === 0 && this.cleared === 0;
  }

  set(name: string, key: Uint8Array, value: StoredValue | undefined): void {
    const before = this.byName.get(name);
    if (before !== undefined) this.bytes -= sizeOf(before);
    const change = { key, value };
    this.byName.set(name, change);
    this.bytes += sizeOf(change);
  }

  /** Deletes all keys of a database. */
  clear(db: number): void {
    for (const [name, change] of this.byName) {
      if (databaseOf(change.key) !== db) continue;
      this.byName.delete(name);
      this.bytes -= sizeOf(change);
    }
    this.cleared |= 1 << db;
  }

  /** Drops all changes. */
  discard(): void {
    this.byName.clear();
    this.cleared = 0;
    this.bytes = 0;
  }

  /** Applies the `later` changes on top of these. */
  add(later: Changes): void {
    for (const db of databasesIn(later.cleared)) this.clear(db);
    for (const [name, { key, value }] of later.byName) this.set(name, key, value);
  }
}

function sizeOf({ key, value }: Change): number {
  return key.length + (value?.bytes.length ?? 0);
}
