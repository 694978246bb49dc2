/**
 * The view through which one run of a command closure reads and writes. It shows the fetched rows of one snapshot,
 * overlaid with the changes of the batch's earlier commands and of this one, and it records the closure's read set.
 *
 * Closures are synchronous, so a view cannot wait for the network. When a closure needs something that has not been
 * fetched, the view adds it to `wants` and throws MISSING. That run is discarded, and the closure runs again after the
 * fetch.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import { KEY_BYTES_MAX } from '../../../base/limits.js';
import { lowerBound } from '../../../base/lower-bound.js';
import {
  COUNT_NONE,
  type Counting,
  type CursorStore,
  type KeyCounts,
  type Hint,
  type KeyspaceView,
  NO_EXPIRY,
  type Snapshot,
  type StoredValue,
  watchName,
} from '../../backend.js';
import { OVERSIZED } from '../../oversized.js';
import { idOfElementRow } from '../../rows/element-keys.js';
import { type BoundedSpan, checkRowKey, databaseOf, hasDatabase } from '../../rows/row-keys.js';
import { SLICE_MS, spendOnRow } from '../../time-slice.js';
import { nameAfter } from '../sorted-names.js';
import { countCheck, countRead, valueToStore } from '../view-rules.js';
import { type Change, Changes } from './changes.js';
import { checkChanges, ONE_ENTRY, type WriteLimits } from './command-limits.js';
import { KeySets } from './key-sets.js';
import { MISSING, type SnapshotReads, type Wants } from './snapshot-reads.js';

const EMPTY_KEY = new Uint8Array(0);

/** The read set of a closure or a batch: the rows on which its result depends. */
export class Dependencies {
  readonly rows = new Map<string, Uint8Array>();
  /** Undefined unless keys were listed or counted, which few closures do. */
  keySets: KeySets | undefined = undefined;

  add({ rows, keySets }: Dependencies): void {
    for (const [name, key] of rows) this.rows.set(name, key);
    if (keySets !== undefined) (this.keySets ??= new KeySets()).add(keySets);
  }
}

export interface ViewParts {
  readonly reads: SnapshotReads;
  readonly wants: Wants;
  /** The changes of the earlier commands in the batch. */
  readonly before: Changes;
  readonly cursors: CursorStore;
  readonly random: () => number;
  /**
   * The number of missing rows that are reported as absent instead of throwing MISSING. The closure continues and
   * reveals which other rows it needs, and its run is then discarded. A script that reads a thousand keys in a loop
   * thus runs a few times instead of a thousand times.
   */
  readonly guesses: number;
  readonly writeLimits?: WriteLimits;
  /**
   * If set, the run throws OVERSIZED beyond this many row accesses, when it announces more bytes than fit into one log
   * entry, or when a script exceeds SLICE_MS.
   */
  readonly stepsMax?: number | undefined;
  readonly snapshot?: () => Snapshot;
}

export class ClusterView implements KeyspaceView {
  counting: Counting = COUNT_NONE;
  readonly writeRowsMax: number;
  readonly sliceMs: number | undefined;
  /** The number of row accesses so far, as a measure of what this run has cost. */
  steps = 0;
  /** The first row that this run has read although it was not fetched. */
  firstMissed: Uint8Array | undefined = undefined;
  readonly #stepsMax: number;
  readonly #limits: WriteLimits;
  readonly cursors: CursorStore;
  readonly snapshot?: () => Snapshot;
  readonly #reads: SnapshotReads;
  readonly #wants: Wants;
  readonly #before: Changes;
  /** The changes that this run has made. */
  readonly changes = new Changes();
  readonly dependencies = new Dependencies();
  hits = 0;
  misses = 0;
  /** The total length of the values that this run has assembled. */
  assembledBytes = 0;
  readonly random: () => number;
  /** True if this run has read a row that was not fetched, which makes its result invalid. */
  hasMissed = false;
  /** The rows that this run has added to `wants`. */
  readonly wanted: Uint8Array[] = [];
  #guesses: number;

  /** Each run of a closure gets a new view. */
  constructor(parts: ViewParts) {
    const { reads, wants, before, cursors, random, guesses } = parts;
    if (parts.snapshot !== undefined) this.snapshot = parts.snapshot;
    this.#limits = parts.writeLimits ?? ONE_ENTRY;
    this.writeRowsMax = this.#limits.rows;
    this.#stepsMax = parts.stepsMax ?? Infinity;
    this.sliceMs = parts.stepsMax === undefined ? undefined : SLICE_MS;
    this.cursors = cursors;
    this.#reads = reads;
    this.#wants = wants;
    this.#before = before;
    this.random = random;
    this.#guesses = guesses;
  }

  get hints(): Hint[] {
    return this.changes.hints;
  }

  get nowMs(): number {
    if (this.#reads.nowMs > 0) return this.#reads.nowMs;
    this.#wants.hasTime = true;
    throw MISSING;
  }

  get(key: Uint8Array): StoredValue | undefined {
    const value = this.#find(key);
    spendOnRow(value?.bytes.length);
    countRead(this, this.counting, value !== undefined);
    return value;
  }

  peek(key: Uint8Array): StoredValue | undefined {
    const value = this.#find(key);
    countCheck(this, this.counting, value !== undefined);
    return value;
  }

  has(key: Uint8Array): boolean {
    return this.peek(key) !== undefined;
  }

  getRow(key: Uint8Array): Uint8Array | undefined {
    this.#step(1);
    const name = watchName(key);
    const change = this.changes.byName.get(name) ?? this.#before.byName.get(name);
    return (change === undefined ? this.#fetched(name, key) : change.value)?.bytes;
  }

  putRow(key: Uint8Array, bytes: Uint8Array): void {
    this.changes.set(watchName(key), key, { bytes, expiresAt: NO_EXPIRY });
    this.#onChange();
  }

  deleteRow(key: Uint8Array): void {
    this.changes.set(watchName(key), key, undefined);
    this.#onChange();
  }

  #onChange(): void {
    this.#step(1);
    checkChanges(this.changes, this.#limits);
  }

  #step(count: number): void {
    this.steps += count;
    if (this.steps > this.#stepsMax) throw OVERSIZED;
  }

  /** Adds keys to the next fetch, which happens only if something is missing. */
  prefetch(keys: readonly Uint8Array[]): void {
    this.#step(keys.length);
    this.fetchLater(keys);
  }

  /** Like `prefetch`, for a run that has ended. */
  fetchLater(keys: readonly Uint8Array[]): void {
    for (const key of keys) {
      if (key.length > KEY_BYTES_MAX || this.#reads.declared?.find(key) !== undefined) continue;
      const name = watchName(key);
      if (!this.#isKnown(name, key) && !this.#reads.takeFromAhead(name, key)) this.#want(name, key);
    }
  }

  markUnused({ start }: BoundedSpan): void {
    this.#reads.unused.add(watchName(idOfElementRow(start) as Uint8Array));
  }

  onExpiredFields(): void {
    this.#reads.hasExpiredFields = true;
  }

  onRelativeTtl(ttlMs: number): void {
    this.changes.ttlMs = Math.min(this.changes.ttlMs, ttlMs);
  }

  onAssembled(bytes: number): void {
    this.assembledBytes += bytes;
  }

  expectBytes(bytes: number): void {
    if (bytes > this.#limits.bytes) throw this.#limits.tooManyBytes;
    if (bytes > ONE_ENTRY.bytes && this.#stepsMax !== Infinity) throw OVERSIZED;
  }

  #want(name: string, key: Uint8Array): void {
    this.#wants.keys.set(name, key);
    this.wanted.push(key);
  }

  #isKnown(name: string, key: Uint8Array): boolean {
    const { rows, unused } = this.#reads;
    if (rows.has(name)) return true;
    const id = unused.size > 0 ? idOfElementRow(key) : undefined;
    return id !== undefined && unused.has(watchName(id));
  }

  #find(key: Uint8Array): StoredValue | undefined {
    checkRowKey(key);
    this.#step(1);
    // A batch of read groups commits nothing, so it has no earlier changes and needs no read set.
    const declared = this.changes.isEmpty ? this.#reads.declared?.find(key) : undefined;
    if (declared !== undefined) return declared ?? undefined;
    const name = watchName(key);
    const change = this.changes.find(name, key) ?? this.#before.find(name, key);
    return change === undefined ? this.#stored(name, key) : change.value;
  }

  #stored(name: string, key: Uint8Array): StoredValue | undefined {
    this.dependencies.rows.set(name, key);
    return this.#fetched(name, key);
  }

  #fetched(name: string, key: Uint8Array): StoredValue | undefined {
    const value = this.#reads.rows.get(name);
    if (value !== undefined || this.#isKnown(name, key)) return value;
    if (this.#reads.takeFromAhead(name, key)) return this.#reads.rows.get(name);
    this.#want(name, key);
    this.hasMissed = true;
    this.firstMissed ??= key;
    if (this.#guesses-- > 0) return undefined;
    throw MISSING;
  }

  set(key: Uint8Array, value: Uint8Array, expiresAt: number): void {
    checkRowKey(key);
    this.changes.set(watchName(key), key, valueToStore(this, value, expiresAt));
    this.#onChange();
  }

  delete(key: Uint8Array): boolean {
    if (this.#find(key) === undefined) return false;
    this.changes.set(watchName(key), key, undefined);
    return true;
  }

  size(db: number): number {
    return this.#counts(db).keys;
  }

  expiring(db: number): number {
    (this.dependencies.keySets ??= new KeySets()).hasExpiries = true;
    return this.#counts(db).expiring;
  }

  /** Returns the stored counts, adjusted for the uncommitted changes. */
  #counts(db: number): KeyCounts {
    const { isCleared, byName } = this.#allChanges(db);
    let { keys, expiring } = isCleared ? { keys: 0, expiring: 0 } : this.#storedCounts(db);
    if (!isCleared) this.prefetch(Array.from(byName.values(), ({ key }) => key));
    for (const [name, { key, value }] of byName) {
      const before = isCleared ? undefined : this.#stored(name, key);
      keys += countOf(value) - countOf(before);
      expiring += countOfExpiring(value) - countOfExpiring(before);
    }
    return { keys, expiring };
  }

  #storedCounts(db: number): KeyCounts {
    const keySets = (this.dependencies.keySets ??= new KeySets());
    const counts = this.#reads.counts.get(db);
    if (counts === undefined) {
      this.#wants.counts.add(db);
      throw MISSING;
    }
    keySets.counted |= 1 << db;
    // The count includes the empty key, which is stored outside the ranges of its database.
    if (db === 0) this.#stored('', EMPTY_KEY);
    return counts;
  }

  #allChanges(db: number): { isCleared: boolean; byName: Map<string, Change> } {
    const all = new Changes();
    all.add(this.#before);
    all.add(this.changes);
    const byName = new Map([...all.byName].filter(([, { key }]) => databaseOf(key) === db));
    return { isCleared: hasDatabase(all.cleared, db), byName };
  }

  *keysAfter(db: number, after: Uint8Array | undefined): Iterable<Uint8Array> {
    const layers = hasDatabase(this.changes.cleared, db) ? [this.changes] : [this.changes, this.#before];
    const names = layers.map((changes) => changes.namesIn(db));
    const changeOf = (name: string): Change | undefined => this.changes.byName.get(name) ?? layers[1]?.byName.get(name);
    let next = nameAfter(names, after && watchName(after));
    /** Yields the remaining written keys that sort before `end`, or all of them if it is undefined. */
    function* writtenBefore(end: string | undefined): Iterable<Uint8Array> {
      for (; next !== undefined && (end === undefined || next < end); next = nameAfter(names, next)) {
        const change = changeOf(next);
        if (change?.value !== undefined) yield change.key;
      }
    }
    if (!layers.some(({ cleared }) => hasDatabase(cleared, db))) {
      for (const key of this.#storedAfter(db, after)) {
        const name = watchName(key);
        if (next !== undefined && next < name) yield* writtenBefore(name);
        if (changeOf(name) === undefined) yield key;
      }
    }
    yield* writtenBefore(undefined);
  }

  *#storedAfter(db: number, after: Uint8Array | undefined): Iterable<Uint8Array> {
    const keySets = (this.dependencies.keySets ??= new KeySets());
    if (db === 0 && after === undefined && this.#stored('', EMPTY_KEY) !== undefined) yield EMPTY_KEY;
    const listing = this.#reads.listingAfter(db, after);
    const { keys } = listing;
    const first = lowerBound(keys, (key) => after !== undefined && compareArrays(key, after) <= 0);
    for (let i = first; i < keys.length; i++) {
      keySets.addListing(listing, i + 1);
      yield keys[i] as Uint8Array;
    }
    if (!listing.isEnd) {
      this.#wants.listings.add(listing);
      throw MISSING;
    }
    keySets.addListing(listing, Infinity);
  }

  randomKey(db: number, random: () => number): Uint8Array | undefined {
    if (!hasDatabase(this.changes.cleared | this.#before.cleared, db)) {
      const { drawn } = this.#reads;
      if (!drawn.has(db)) {
        this.#wants.draws.set(db, random);
        throw MISSING;
      }
      const key = drawn.get(db);
      if (key !== undefined && this.#find(key) !== undefined) return key;
    }
    for (const key of this.keysAfter(db, undefined)) return key;
    return undefined;
  }

  clear(db: number): void {
    this.changes.clear(db);
  }
}

function countOf(value: StoredValue | undefined): number {
  return value === undefined ? 0 : 1;
}

function countOfExpiring(value: StoredValue | undefined): number {
  return value === undefined || value.expiresAt === NO_EXPIRY ? 0 : 1;
}
