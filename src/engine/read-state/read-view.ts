/**
 * The point read path. The newest entry of a key is determined by (version, sequence number), never by the source that
 * holds it. A source is therefore skipped only if nothing in it can be newer than the best entry found so far.
 *
 * The lookup does not allocate. `get` copies the value once, into memory that the caller owns, and `borrow` leaves it
 * in place.
 */

import { copyBytes } from '../../base/bytes/bytes.js';
import { POOLED_BYTES_MAX, pooledArray } from '../../base/bytes/pooled-bytes.js';
import { ClosedError } from '../../base/errors.js';
import { SEQ_MAX } from '../../base/limits.js';
import { RowAdmission } from '../cache/row-admission.js';
import type { RowCache, RowKey, RowStamp } from '../cache/row-cache.js';
import {
  entryExpiresAt,
  entryKind,
  entrySeq,
  entryValueLength,
  entryValueStart,
  entryVersion,
  KIND_DELETE,
  KIND_VALUE_POINTER,
  NO_EXPIRY,
} from '../entry.js';
import type { HotRing } from '../hot/hot-ring.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { LookupResult } from '../iterators/lookup-result.js';
import { ValueMemory } from '../iterators/value-memory.js';
import { KeyBuffer } from '../key.js';
import type { LoggedMemtable } from '../memtable/logged-memtable.js';
import type { TombstoneSet } from '../range-tombstones.js';
import type { LevelTombstones } from '../tree/level-tombstones.js';
import type { Level, OpenTable, TreeVersion } from '../tree/tree-version.js';
import { pointerFileNumber, pointerLength, pointerRawLength, pointerStart } from '../value-pointer.js';
import { VALUE_RECORD_HEADER_BYTES } from '../vlog/format.js';
import type { RecordPlace } from '../vlog/joined-reads.js';
import type { ValueLogReader } from '../vlog/reader.js';
import { DeadRanges, type DeadRangeSettings } from './dead-ranges.js';
import type { LocksInDoubt } from './locks-in-doubt.js';
import { ValueScratch } from './value-scratch.js';

/**
 * The sources of reads, newest first, like RocksDB's SuperVersion. It is immutable, and is replaced whenever the set
 * changes.
 */
export class ReadState {
  readonly active: LoggedMemtable;
  /** Sealed memtables, newest first. */
  readonly sealed: readonly LoggedMemtable[];
  readonly tree: TreeVersion;
  /** The keys that reads must refuse. Only the read-only database of a store's workdir can have any. */
  readonly inDoubt: LocksInDoubt | undefined;
  /** What scans have learned about these sources. */
  readonly deadRanges: DeadRanges;
  readonly #sources: readonly (LoggedMemtable | TreeVersion)[];

  constructor(
    active: LoggedMemtable,
    sealed: readonly LoggedMemtable[],
    tree: TreeVersion,
    inDoubt?: LocksInDoubt,
    origin?: DeadRanges | DeadRangeSettings,
  ) {
    this.active = active;
    this.sealed = sealed;
    this.tree = tree;
    this.inDoubt = inDoubt;
    const memtables = [active, ...sealed].map(({ memtable }) => memtable);
    this.deadRanges = new DeadRanges(memtables, tree, origin);
    this.#sources = [active, ...sealed, tree];
  }

  /**
   * Returns the range tombstones of each source that has any. The sets are not merged, because the active memtable can
   * gain more between any two reads.
   */
  rangeTombstones(): TombstoneSet[] {
    const lists: TombstoneSet[] = [];
    if (this.active.memtable.rangeTombstones.length > 0) lists.push(this.active.rangeTombstones());
    for (const table of this.sealed) {
      if (table.memtable.rangeTombstones.length > 0) lists.push(table.rangeTombstones());
    }
    for (const ofLevel of this.tree.tombstones) lists.push(ofLevel);
    return lists;
  }

  /** Lowest value-log file that an entry in memory may point into. */
  minValueLogInMemory(): number {
    const { separatedBytes, minValueLog } = this.active;
    return this.sealed.reduce(
      (min, memtable) => Math.min(min, memtable.minValueLog),
      separatedBytes === 0 ? Number.POSITIVE_INFINITY : minValueLog,
    );
  }

  /** Returns an upper bound on the versions of all entries and range tombstones. */
  maxVersion(): number {
    let max = Math.max(this.tree.maxVersion, this.active.memtable.maxVersion());
    for (const { memtable } of this.sealed) max = Math.max(max, memtable.maxVersion());
    return max;
  }

  /** Returns the lowest sequence number in the memtables, or SEQ_MAX if they are empty. */
  minSeqInMemory(): number {
    const memtables = [this.active, ...this.sealed];
    return Math.min(...memtables.map(({ memtable }) => memtable.metrics().minSeq));
  }

  /** Pins all sources until `release` is called. If one of them has already been freed, it throws and pins none. */
  retain(): void {
    const sources = this.#sources;
    let count = 0;
    try {
      for (; count < sources.length; count++) sources[count]?.retain();
    } catch (error) {
      for (const retained of sources.slice(0, count)) retained.release();
      throw error;
    }
  }

  release(): void {
    this.active.release();
    for (const memtable of this.sealed) memtable.release();
    this.tree.release();
  }
}

/** The fields of a snapshot that a point read needs. */
export interface Pinned {
  readonly seq: number;
  readonly createdMs: number;
  readonly state: ReadState | undefined;
}

/** What a point read may see; `PointReader.get` explains the fields. */
export interface ReadLimits {
  readonly seq: number;
  readonly versionMax: number;
  readonly atMs: number;
  readonly isNewest: boolean;
  /** The snapshot, if it has a state of its own. */
  readonly pinned: Pinned | undefined;
}

/**
 * Pins the sources of an open cursor. The cursor's owner releases it, unless the database or transaction ends first and
 * does so.
 */
export class Hold {
  readonly #state: ReadState;
  readonly #cursor: EntryCursor;
  readonly #holds: Set<Hold>;
  #isReleased = false;
  /** Creates the error for a call that is made after the release. */
  #refusal: (call: string) => Error = databaseClosed;

  /** Retains `state`. */
  constructor(state: ReadState, cursor: EntryCursor, holds: Set<Hold>) {
    state.retain();
    holds.add(this);
    this.#state = state;
    this.#cursor = cursor;
    this.#holds = holds;
  }

  /** True once the cursor can no longer be used. */
  get isReleased(): boolean {
    return this.#isReleased;
  }

  /** Returns the error to throw for a call that is made after the release. */
  refusal(call: string): Error {
    return this.#refusal(call);
  }

  /** Returns the error to throw when the cursor fails. A subclass can translate it. */
  reasonOf(_call: string, error: unknown): unknown {
    return error;
  }

  /**
   * Closes the cursor and releases its sources. Idempotent. `refusal` creates the error of later calls; the default
   * says that the database is closed.
   */
  release(refusal: (call: string) => Error = databaseClosed): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.#refusal = refusal;
    this.#holds.delete(this);
    this.#cursor.close();
    this.#state.release();
  }
}

const databaseClosed = (call: string): Error => new ClosedError(call);

/**
 * Runs a generator to its first `yield`, which must yield a dummy value. A generator that has not started skips its
 * `finally` block on `return()`. Generators that release a hold there use this, so that the hold is released even if
 * the caller reads nothing.
 */
export function begun<T>(generator: Generator<T | undefined, void, void>): Generator<T, void, void> {
  generator.next();
  return generator as Generator<T, void, void>;
}

/** A value that `getMany` has yet to read from the value log. */
interface PendingValue extends RecordPlace, RowStamp {
  /** Its position in the result. */
  readonly index: number;
  /** The key under which the value enters the row cache, or undefined if it must not be cached. */
  readonly key: RowKey | undefined;
}

export class PointReader {
  readonly #valueLog: ValueLogReader;
  readonly #rows: RowCache;
  readonly #admission = new RowAdmission();
  /** Samples reads for hot-key tracking. Undefined if that is disabled. */
  readonly #hot: HotRing | undefined;
  readonly #nowMs: () => number;
  readonly #memory = new ValueMemory();
  /** Holds a value whose block may be evicted before the caller has read the value. */
  readonly #scratch = new ValueScratch();
  /** Holds the result of `getReused`. No other call overwrites it, so the caller can pass that result to a write. */
  readonly #reused = new ValueScratch();
  /** The key buffer of `getMany`, created on first use. */
  #key: KeyBuffer | undefined = undefined;
  /** The newest entry found so far. */
  #best = new LookupResult();
  #candidate = new LookupResult();
  /** #best lies in a cached block, which the next read of a table may evict. */
  #isBorrowed = false;
  /** True if the entry that was just found should enter the row cache. */
  #isCacheable = false;

  constructor(valueLog: ValueLogReader, rows: RowCache, hot: HotRing | undefined, nowMs: () => number) {
    this.#valueLog = valueLog;
    this.#rows = rows;
    this.#hot = hot;
    this.#nowMs = nowMs;
  }

  /** Drops the results of the last lookup, which may keep the arena of a flushed memtable from being freed. */
  forgetResults(): void {
    this.#best = new LookupResult();
    this.#candidate = new LookupResult();
  }

  /**
   * Returns the value that is visible at (seqMax, versionMax), which the caller owns, or undefined. Expiry is evaluated
   * at `atMs`, where 0 means now. `isNewest` promises that the limits hide no visible entry, so the result may enter
   * the row cache.
   * @throws CorruptionError
   */
  get(
    state: ReadState,
    key: KeyBuffer,
    seqMax: number,
    versionMax: number,
    atMs: number,
    isNewest: boolean,
  ): Uint8Array | undefined {
    const found = this.#lookUp(state, key, seqMax, versionMax, atMs, isNewest);
    return found === undefined ? undefined : this.#own(key, found);
  }

  /**
   * Like `get`, but a small value that is stored with its key is copied into the pool. The caller must not keep it for
   * long.
   */
  getPooled(
    state: ReadState,
    key: KeyBuffer,
    seqMax: number,
    versionMax: number,
    atMs: number,
    isNewest: boolean,
  ): Uint8Array | undefined {
    const found = this.#lookUp(state, key, seqMax, versionMax, atMs, isNewest);
    if (found === undefined) return undefined;
    const { kind, bytes, start, length } = found;
    if (kind === KIND_VALUE_POINTER || length > POOLED_BYTES_MAX) return this.#own(key, found);
    const value = pooledArray(length);
    copyBytes(bytes, start, value, 0, length);
    if (this.#isCacheable) this.#rows.put(key, found, value, 0, length);
    return value;
  }

  /** Like `get`, but the result is valid only until the next call of this method. The caller may modify it. */
  getReused(state: ReadState, key: KeyBuffer, limits: ReadLimits): Uint8Array | undefined {
    const found = this.borrowAt(state, key, limits);
    return found === undefined ? undefined : this.#reused.arrayOf(found);
  }

  /**
   * Like `get` for each key, with expiry evaluated at the same time for all. It looks up all keys first, so that
   * neighbouring values in the value log can be fetched with one read. @throws CorruptionError, TypeError or RangeError
   * for a bad key
   */
  getMany(
    state: ReadState,
    family: number,
    keys: readonly (string | Uint8Array)[],
    { seq, versionMax, atMs, isNewest, pinned }: ReadLimits,
  ): (Uint8Array | undefined)[] {
    const key = (this.#key ??= new KeyBuffer());
    const expiryAtMs = atMs || this.#nowMs();
    const pending: PendingValue[] = [];
    const values = keys.map((given, index) => {
      key.encode(family, given);
      if (pinned !== undefined) return this.getPinned(pinned, key, versionMax);
      const found = this.#lookUp(state, key, seq, versionMax, expiryAtMs, isNewest);
      if (found === undefined) return undefined;
      if (found.kind !== KIND_VALUE_POINTER) return this.#own(key, found);
      pending.push(pendingValue(index, found, this.#isCacheable ? key : undefined));
      return undefined;
    });
    if (pending.length === 0) return values;
    this.#valueLog.readMany(pending, (entry, value) => {
      values[entry.index] = value;
      if (entry.key !== undefined) this.#rows.put(entry.key, entry, value, 0, value.length);
    });
    return values;
  }

  /**
   * Like `get`, but does not copy the value. The caller must not modify it, and it is valid only until the next call
   * into the database.
   */
  borrow(
    state: ReadState,
    key: KeyBuffer,
    seqMax: number,
    versionMax: number,
    atMs: number,
    isNewest: boolean,
  ): LookupResult | undefined {
    const found = this.#lookUp(state, key, seqMax, versionMax, atMs, isNewest);
    return found === undefined ? undefined : this.#lend(key, found);
  }

  /** Like `borrow`, for a read that may have a snapshot with its own state (see `getPinned`). */
  borrowAt(state: ReadState, key: KeyBuffer, limits: ReadLimits): LookupResult | undefined {
    const { seq, versionMax, atMs, isNewest, pinned } = limits;
    if (pinned === undefined) return this.borrow(state, key, seq, versionMax, atMs, isNewest);
    const found = this.#lookUpPinned(pinned, key, versionMax);
    return found === undefined ? undefined : this.#lend(key, found);
  }

  /** Like `borrowAt`, but the result stays valid when `state` is released and its memtables are recycled. */
  borrowDetached(state: ReadState, key: KeyBuffer, limits: ReadLimits): LookupResult | undefined {
    const found = this.borrowAt(state, key, limits);
    if (found !== undefined) this.#scratch.hold(found);
    return found;
  }

  /**
   * Like `get`, for a snapshot of a read-only database, which has its own state. This bypasses the row cache. The cache
   * belongs to the current state, where the same sequence numbers may mean other writes if the workdir has been
   * recreated.
   */
  getPinned(pinned: Pinned, key: KeyBuffer, versionMax: number): Uint8Array | undefined {
    const found = this.#lookUpPinned(pinned, key, versionMax);
    return found === undefined ? undefined : this.#own(key, found);
  }

  /** Finds the visible entry of a key in the row cache or the sources. It does not follow a value pointer. */
  #lookUp(
    state: ReadState,
    key: KeyBuffer,
    seqMax: number,
    versionMax: number,
    atMs: number,
    isNewest: boolean,
  ): LookupResult | undefined {
    if (this.#hot !== undefined) this.#hot.touch(key);
    const row = this.#best;
    // The row cache holds the newest entry of a key. If that entry is within this read's limits, it is the result.
    if (this.#rows.get(key, row) && row.seq <= seqMax && row.version <= versionMax) {
      this.#isCacheable = false;
      return this.#isExpired(row, atMs) ? undefined : row;
    }
    const entry = this.#search(state, key, seqMax, versionMax, atMs);
    this.#isCacheable = isNewest && entry !== undefined && this.#isWorthCaching(entry);
    return entry;
  }

  /** A value from a table is always cached, because its block usually is not. */
  #isWorthCaching({ kind, bytes, start, length }: LookupResult): boolean {
    if (kind === KIND_VALUE_POINTER) {
      return this.#admission.admits(pointerRawLength(bytes, start, length), this.#rows.hasRoom);
    }
    return this.#isBorrowed || this.#admission.admits(length, this.#rows.hasRoom);
  }

  #lookUpPinned({ state, seq, createdMs }: Pinned, key: KeyBuffer, versionMax: number): LookupResult | undefined {
    if (this.#hot !== undefined) this.#hot.touch(key);
    this.#isCacheable = false;
    return this.#search(state as ReadState, key, seq, versionMax, createdMs);
  }

  /** Returns the value of the entry that was just found, owned by the caller, and caches its row. */
  #own(key: KeyBuffer, entry: LookupResult): Uint8Array {
    const value =
      entry.kind === KIND_VALUE_POINTER
        ? this.#valueLog.read(entry.bytes, entry.start)
        : this.#memory.copyOf(entry.bytes, entry.start, entry.length);
    if (this.#isCacheable) this.#rows.put(key, entry, value, 0, value.length);
    return value;
  }

  /** Points the entry that was just found at its value, and caches its row. */
  #lend(key: KeyBuffer, entry: LookupResult): LookupResult {
    entry.isOwned = false;
    if (entry.kind === KIND_VALUE_POINTER) this.#valueLog.borrow(entry.bytes, entry.start, entry);
    // Adding a row to the cache may evict blocks, so a value in a cached block must be copied first. Only such a block
    // has a view.
    else if (this.#isCacheable && this.#isBorrowed && entry.view !== undefined) this.#scratch.hold(entry);
    if (this.#isCacheable) this.#rows.put(key, entry, entry.bytes, entry.start, entry.length);
    return entry;
  }

  /**
   * Finds the newest visible entry without the row cache. Returns undefined if it is a delete, expired or
   * range-deleted.
   */
  #search(
    state: ReadState,
    key: KeyBuffer,
    seqMax: number,
    versionMax: number,
    atMs: number,
  ): LookupResult | undefined {
    state.inDoubt?.checkKey(key);
    if (!this.#find(state, key, seqMax, versionMax)) return undefined;
    const entry = this.#best;
    if (entry.kind === KIND_DELETE || this.#isExpired(entry, atMs)) return undefined;
    return isCovered(state, key, entry, seqMax, versionMax) ? undefined : entry;
  }

  /**
   * Returns true if `get` would find a value. It neither reads the value log nor fills the row cache. `pinned` is the
   * snapshot's own state, if it has one (see `getPinned`). @throws CorruptionError
   */
  has(state: ReadState, key: KeyBuffer, seqMax: number, versionMax: number, atMs: number, pinned?: ReadState): boolean {
    if (pinned === undefined && this.#rows.get(key, this.#best)) {
      const row = this.#best;
      if (row.seq <= seqMax && row.version <= versionMax) return !this.#isExpired(row, atMs);
    }
    return this.#search(pinned ?? state, key, seqMax, versionMax, atMs) !== undefined;
  }

  /** Returns the version of a key's newest entry, including deletes, or 0 if it has none. */
  newestVersion(state: ReadState, key: KeyBuffer, seqMax: number): number {
    return this.#find(state, key, seqMax, SEQ_MAX) ? this.#best.version : 0;
  }

  /**
   * The expiry time (wall-clock milliseconds, or NO_EXPIRY) of the entry that the last `get` or `has` found, if it
   * found one.
   */
  get foundExpiresAt(): number {
    return this.#best.expiresAt;
  }

  /** The sequence number of the entry that the last `get` or `has` found, if it found one. */
  get foundSeq(): number {
    return this.#best.seq;
  }

  /** The version of the entry that the last `get` or `has` found, if it found one. */
  get foundVersion(): number {
    return this.#best.version;
  }

  /** Returns the value length of the entry that `has` just found. */
  foundValueBytes(key: KeyBuffer): number {
    const { kind, bytes, start, length } = this.#best;
    if (kind !== KIND_VALUE_POINTER) return length;
    return pointerRawLength(bytes, start, length) - VALUE_RECORD_HEADER_BYTES - key.length;
  }

  #isExpired(entry: LookupResult, atMs: number): boolean {
    const { expiresAt } = entry;
    return expiresAt !== NO_EXPIRY && expiresAt <= (atMs || this.#nowMs());
  }

  /** Sets #best to the newest entry of the key; false when there is none. */
  #find(state: ReadState, key: KeyBuffer, seqMax: number, versionMax: number): boolean {
    let found = this.#findInMemtable(state.active, key, seqMax, versionMax, false);
    for (const memtable of state.sealed) {
      found = this.#findInMemtable(memtable, key, seqMax, versionMax, found);
    }
    const tree = state.tree;
    if (found && tree.maxVersion < this.#best.version) return true;
    const l0 = tree.l0;
    for (let i = 0; i < l0.length; i++) {
      const table = l0[i] as OpenTable;
      if (found && table.meta.maxVersion < this.#best.version) continue;
      found = this.#findInTable(table, key, seqMax, versionMax, found);
    }
    const levels = tree.levels;
    for (let i = 0; i < levels.length; i++) {
      const level = levels[i] as Level;
      if (found && level.maxVersion < this.#best.version) continue;
      const table = level.tableFor(key);
      if (table !== undefined) found = this.#findInTable(table, key, seqMax, versionMax, found);
    }
    return found;
  }

  #findInTable(table: OpenTable, key: KeyBuffer, seqMax: number, versionMax: number, found: boolean): boolean {
    if (found && this.#isBorrowed) {
      // The next table read may evict the block that holds the best entry, so copy it. This is rare: only managed
      // versions make it necessary to search an older table after a hit in a newer one.
      this.#scratch.hold(this.#best);
      this.#isBorrowed = false;
    }
    const candidate = this.#candidate;
    if (!table.reader.get(key, seqMax, versionMax, candidate)) return found;
    this.#keepNewer(found, true);
    return true;
  }

  #findInMemtable(table: LoggedMemtable, key: KeyBuffer, seqMax: number, versionMax: number, found: boolean): boolean {
    const memtable = table.memtable;
    if (found && memtable.maxVersion() < this.#best.version) return true;
    const at = memtable.findVisible(key, seqMax, versionMax);
    if (at === 0) return found;
    const view = table.view;
    const candidate = this.#candidate;
    candidate.kind = entryKind(view, at);
    candidate.version = entryVersion(view, at);
    candidate.seq = entrySeq(view, at);
    candidate.expiresAt = entryExpiresAt(view, at);
    candidate.bytes = table.data;
    candidate.view = view;
    candidate.start = entryValueStart(view, at);
    candidate.length = entryValueLength(view, at);
    this.#keepNewer(found, false);
    return true;
  }

  /** Makes the candidate the best one when it is newer. */
  #keepNewer(found: boolean, isBorrowed: boolean): void {
    const candidate = this.#candidate;
    const best = this.#best;
    if (found) {
      const isNewer =
        candidate.version > best.version || (candidate.version === best.version && candidate.seq > best.seq);
      if (!isNewer) return;
    }
    this.#best = candidate;
    this.#candidate = best;
    this.#isBorrowed = isBorrowed;
  }
}

/** Copies what the next lookup overwrites. */
function pendingValue(index: number, entry: LookupResult, key: KeyBuffer | undefined): PendingValue {
  const { bytes, start, seq, version, expiresAt } = entry;
  return {
    index,
    key: key && { bytes: key.copy(), length: key.length, hash: key.hash },
    fileNumber: pointerFileNumber(bytes, start),
    start: pointerStart(bytes, start),
    length: pointerLength(bytes, start),
    seq,
    version,
    expiresAt,
  };
}

/** True if a range tombstone that is visible to the read deletes this entry. */
function isCovered(state: ReadState, key: KeyBuffer, entry: LookupResult, seqMax: number, versionMax: number): boolean {
  if (isCoveredIn(state.active, key, entry, seqMax, versionMax)) return true;
  for (const memtable of state.sealed) {
    if (isCoveredIn(memtable, key, entry, seqMax, versionMax)) return true;
  }
  const { tombstones } = state.tree;
  const { version, seq } = entry;
  for (let i = 0; i < tombstones.length; i++) {
    const ofLevel = tombstones[i] as LevelTombstones;
    if (ofLevel.covers(key.bytes, 0, key.length, version, seq, seqMax, versionMax)) return true;
  }
  return false;
}

function isCoveredIn(
  table: LoggedMemtable,
  key: KeyBuffer,
  entry: LookupResult,
  seqMax: number,
  versionMax: number,
): boolean {
  if (table.memtable.rangeTombstones.length === 0) return false;
  const tombstones = table.rangeTombstones();
  return tombstones.covers(key.bytes, 0, key.length, entry.version, entry.seq, seqMax, versionMax);
}
