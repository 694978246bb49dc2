/** The uncommitted changes of one or more command closures, indexed by key name (`watchName`). */

import type { Hint, StoredValue } from '../../backend.js';
import { databaseOf, databasesIn, hasDatabase } from '../../rows/row-keys.js';
import { SortedNames } from '../sorted-names.js';

export interface Change {
  readonly key: Uint8Array;
  /** The new value, or undefined if the key is deleted. */
  readonly value: StoredValue | undefined;
}

export class Changes {
  readonly byName = new Map<string, Change>();
  /** A bit mask of the flushed databases. All their keys are deleted, except those in `byName`. */
  cleared = 0;
  /** The total size of the changed keys and values. */
  bytes = 0;
  /** The shortest relative TTL among the changes, in milliseconds, or Infinity if they have none. */
  ttlMs = Infinity;
  /** See View.hints. They are no part of the write, and `add` leaves them out. */
  readonly hints: Hint[] = [];
  /** The results of `namesIn`, by database. They are kept up to date once a scan has asked for them. */
  #sorted: Map<number, SortedNames> | undefined = undefined;

  get isEmpty(): boolean {
    return this.byName.size === 0 && this.cleared === 0;
  }

  /**
   * Returns the change of a key, which is a delete if its database is flushed. Returns undefined if the key is
   * untouched.
   */
  find(name: string, key: Uint8Array): Change | undefined {
    if (this.isEmpty) return undefined;
    const change = this.byName.get(name);
    if (change !== undefined || !hasDatabase(this.cleared, databaseOf(key))) return change;
    return { key, value: undefined };
  }

  set(name: string, key: Uint8Array, value: StoredValue | undefined): void {
    const before = this.byName.get(name);
    if (before !== undefined) this.bytes -= sizeOf(before);
    const change = { key, value };
    this.byName.set(name, change);
    this.bytes += sizeOf(change);
    if (value !== undefined) this.#sorted?.get(databaseOf(key))?.add(name);
  }

  /** Returns the names of the keys that were written in a database. Some of them may have been deleted since. */
  namesIn(db: number): SortedNames {
    let names = this.#sorted?.get(db);
    if (names !== undefined) return names;
    names = new SortedNames();
    for (const [name, { key, value }] of this.byName) {
      if (value !== undefined && databaseOf(key) === db) names.add(name);
    }
    (this.#sorted ??= new Map()).set(db, names);
    return names;
  }

  /** Deletes all keys of a database. */
  clear(db: number): void {
    for (const [name, change] of this.byName) {
      if (databaseOf(change.key) !== db) continue;
      this.byName.delete(name);
      this.bytes -= sizeOf(change);
    }
    this.cleared |= 1 << db;
    this.#sorted?.delete(db);
  }

  /** Drops all changes. */
  discard(): void {
    this.byName.clear();
    this.hints.length = 0;
    this.#sorted = undefined;
    this.cleared = 0;
    this.bytes = 0;
    this.ttlMs = Infinity;
  }

  /** Applies the `later` changes on top of these. */
  add(later: Changes): void {
    for (const db of databasesIn(later.cleared)) this.clear(db);
    for (const [name, { key, value }] of later.byName) this.set(name, key, value);
    this.ttlMs = Math.min(this.ttlMs, later.ttlMs);
  }
}

function sizeOf({ key, value }: Change): number {
  return key.length + (value?.bytes.length ?? 0);
}
