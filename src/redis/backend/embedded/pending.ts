/**
 * The overlay of changes that commands have made but that are not committed yet. Commands run one after another, and
 * each sees the changes of the earlier ones through this overlay.
 *
 *   command -> open batch -> (end of the turn, or the previous batch is committed) -> engine -> reply
 *
 * Each batch is one atomic WAL record, and keeps only the last write of each key. Only one batch is in flight at a
 * time, so that when it fails, all later batches that were computed from its changes can be failed with it.
 *
 * All changes of a command closure go into one batch, and can be rolled back until the closure has finished.
 */

import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import { BATCH_BYTES_MAX, MIB } from '../../../base/limits.js';
import { KIND_DELETE, NO_EXPIRY } from '../../../engine/entry.js';
import type { CommitSignal, CommitWaiter } from '../../backend.js';
import { RedisError } from '../../protocol/reply.js';
import { hasDatabase } from '../../rows/row-keys.js';
import { LARGE_BYTES_MIN } from './large-values.js';
import { addCount, type Counts, databaseOfStored, EXPIRING, KEYS, noCounts } from './layout.js';
import { PendingWrite } from './pending-write.js';
import { WriteTable } from './write-table.js';

/** The writes that are committed together. */
export class PendingBatch implements CommitSignal {
  /** A sequence number that grows with each batch. */
  readonly order: number;
  /** True once the batch has been passed to the engine. It then accepts no more writes. */
  isSent = false;
  /** The last write of each key. */
  writes: WriteTable;
  /**
   * The writes with large values in their own memory, for the cache of large values. Some may have been replaced since.
   */
  readonly large: PendingWrite[] = [];
  /** A bit mask of the databases that are flushed before the writes are applied. */
  clearing = 0;
  /** True if the batch only deletes data that clients can no longer see, so that no reply depends on it. */
  isCleanup = true;
  /** The approximate size of the keys and values. */
  bytes = 0;
  /** The batch's changes to the key counts. */
  readonly added: Counts = noCounts();
  readonly promise: Promise<void>;
  #resolvePromise!: () => void;
  #rejectPromise!: (error: unknown) => void;
  readonly #waiters: CommitWaiter[] = [];
  #lastResult: unknown = undefined;
  #lastAnswer: Promise<unknown> | undefined = undefined;

  /** `writes` is the expected number of writes. */
  constructor(order: number, writes: number) {
    this.order = order;
    this.writes = new WriteTable(writes);
    this.promise = new Promise<void>((resolve, reject) => {
      this.#resolvePromise = resolve;
      this.#rejectPromise = reject;
    });
    // A failure reaches the commands through `answer` and `notify`, so it must not also be an unhandled rejection.
    this.promise.catch(() => undefined);
  }

  get isEmpty(): boolean {
    return this.writes.all.length === 0 && this.clearing === 0;
  }

  notify(waiter: CommitWaiter): void {
    this.#waiters.push(waiter);
  }

  /** Notifies all waiters that the batch has been committed. */
  resolve(): void {
    this.#resolvePromise();
    for (const waiter of this.#waiters) waiter.onCommitted();
  }

  reject(error: unknown): void {
    this.#rejectPromise(error);
    for (const waiter of this.#waiters) waiter.onCommitFailed(error);
  }

  /**
   * Returns a promise of `result` that resolves when the batch is committed. Consecutive equal results, such as OK,
   * share a promise.
   */
  answer<T>(result: T): Promise<T> {
    if (this.#lastAnswer === undefined || this.#lastResult !== result) {
      this.#lastResult = result;
      this.#lastAnswer = this.promise.then(() => result);
    }
    return this.#lastAnswer as Promise<T>;
  }
}

/** The undo record for a byte that the current closure has modified in place. */
interface Altered {
  readonly value: Uint8Array;
  readonly at: number;
  readonly byte: number;
}

/** The undo record for a flush: the state of the batch before the current closure cleared a database. */
interface Cleared {
  readonly writes: WriteTable;
  readonly clearing: number;
  readonly undo: PendingWrite[];
}

/** A new batch is started when the open one reaches either limit. */
const BATCH_BYTES_FULL = 16 * MIB;
const BATCH_WRITES_FULL = 64 * 1024;
/** The approximate overhead of a write, in addition to its key and value. */
const WRITE_BYTES = 64;
/** The hard limit of a batch. It is somewhat below the engine's limit, because sizes are only estimated here. */
const BATCH_BYTES_LIMIT = BATCH_BYTES_MAX - 2 * BATCH_BYTES_FULL;

/** The write that `find` returns for a key whose database has a pending flush. */
const CLEARED = new PendingWrite(KIND_DELETE, 0, EMPTY_BYTES, EMPTY_BYTES, NO_EXPIRY, 0);

export class PendingWrites {
  /** The uncommitted batches, oldest first. The first one may be in flight. */
  readonly batches: PendingBatch[] = [];
  /** The newest batch on which a read of the current closure depends. */
  met: PendingBatch | undefined = undefined;
  /** The batch that the current closure writes to, or undefined before its first change. */
  #current: PendingBatch | undefined = undefined;
  /** The writes of the current closure, for a rollback. */
  #undo: PendingWrite[] = [];
  #altered: Altered[] = [];
  #cleared: Cleared | undefined = undefined;
  /** The key counts, including all pending changes. */
  #counts: Counts;
  /** The current closure's changes to the counts, as pairs of an index and a delta. */
  readonly #counted: number[] = [];
  #lastOrder = 0;
  /** The number of writes in the previous batch, which sizes the table of the next one. */
  #lastWrites = 0;
  readonly #seed: number;

  /** `seed` randomizes the hash function, so that clients cannot choose keys that collide. */
  constructor(counts: Counts, seed: number) {
    this.#counts = counts.slice();
    this.#seed = seed;
  }

  /** Returns the hash of a key in its stored form. */
  hashOf(key: Uint8Array): number {
    return keyHash(key, this.#seed);
  }

  /** True if all changes are committed, so that reads can skip the overlay. */
  get isEmpty(): boolean {
    return this.batches.length === 0;
  }

  /** The writes of the current closure so far. */
  get closureWrites(): readonly PendingWrite[] {
    return this.#cleared === undefined ? this.#undo : [...this.#cleared.undo, ...this.#undo];
  }

  /** True if the database has a pending flush, which hides all its stored keys. */
  isCleared(db: number): boolean {
    return this.batches.some(({ clearing }) => hasDatabase(clearing, db));
  }

  /** Returns the count at index `at` of Counts. */
  count(at: number): number {
    return this.#counts[at] as number;
  }

  /** Changes a count on behalf of the current closure, which must have written something. */
  addCount(at: number, added: number): void {
    addCount(this.#counts, at, added);
    addCount(this.#open().added, at, added);
    this.#counted.push(at, added);
  }

  /** Must be called before each closure. */
  begin(): void {
    this.met = undefined;
    this.#current = undefined;
  }

  /**
   * Returns the newest pending write of a key, or undefined if the stored row is current. It records the batch in
   * `met`.
   */
  find(family: number, key: Uint8Array, hash = this.hashOf(key)): PendingWrite | undefined {
    const { batches } = this;
    for (let i = batches.length - 1; i >= 0; i--) {
      const batch = batches[i] as PendingBatch;
      const write = batch.writes.find(family, key, hash);
      if (write === undefined && !clears(batch.clearing, family, key)) continue;
      if (this.met === undefined || batch.order > this.met.order) this.met = batch;
      return write ?? CLEARED;
    }
    return undefined;
  }

  /** Like `find`, for lookups that do not affect the reply. It leaves `met` unchanged. */
  peek(family: number, key: Uint8Array): PendingWrite | undefined {
    const { met } = this;
    const write = this.find(family, key);
    this.met = met;
    return write;
  }

  /** Returns false if the key in bytes[start, start + length) certainly has no pending write or flush. */
  maybeHas(bytes: Uint8Array, start: number, length: number): boolean {
    const { batches } = this;
    if (batches.length === 0) return false;
    const hash = keyHashOfPart(bytes, start, length, this.#seed);
    for (const batch of batches) if (batch.clearing !== 0 || batch.writes.hasHash(hash)) return true;
    return false;
  }

  /** Returns the newest pending write of each key and index entry of a database, by name. */
  newest(db: number): ReadonlyMap<string, PendingWrite> {
    const newest = new Map<string, PendingWrite>();
    for (const { clearing, writes } of this.batches) {
      if (hasDatabase(clearing, db)) newest.clear();
      for (const write of writes.all) {
        if (databaseOfStored(write.family, write.key) === db) newest.set(write.name, write);
      }
    }
    return newest;
  }

  /** Records that the current closure depends on all keys, and thus on every pending change that clients can see. */
  meetAll(): void {
    const { batches } = this;
    let last = batches.length - 1;
    while (last >= 0 && (batches[last] as PendingBatch).isCleanup) last--;
    this.met = batches[last];
  }

  /**
   * Adds a write, and takes ownership of its key and value. @throws RedisError if the batch would exceed its hard limit
   */
  write(
    kind: number,
    family: number,
    key: Uint8Array,
    value: Uint8Array,
    expiresAt: number,
    hash = this.hashOf(key),
  ): void {
    const batch = this.#open();
    const bytes = key.length + value.length + WRITE_BYTES;
    if (batch.bytes + bytes > BATCH_BYTES_LIMIT) {
      throw new RedisError('ERR too much is written at once: the limit is 1 GiB');
    }
    const write = new PendingWrite(kind, family, key, value, expiresAt, hash);
    batch.writes.add(write);
    batch.bytes += bytes;
    if (value.length >= LARGE_BYTES_MIN && ownsMemory(value) && databaseOfStored(family, key) >= 0) {
      batch.large.push(write);
    }
    this.#undo.push(write);
  }

  /**
   * Modifies one byte of a pending value in place. Returns false if the write's batch is closed or the value's memory
   * is shared.
   */
  alterByte(write: PendingWrite, at: number, byte: number): boolean {
    const batch = this.batches.at(-1);
    if (!write.isFresh || batch === undefined || isClosed(batch)) return false;
    if (!batch.writes.has(write)) return false;
    this.#current = batch;
    const { value } = write;
    this.#altered.push({ value, at, byte: value[at] as number });
    value[at] = byte;
    return true;
  }

  /** Deletes all keys of a database. */
  clear(db: number): void {
    const batch = this.#open();
    const { writes, clearing } = batch;
    this.#cleared ??= { writes, clearing, undo: this.#undo };
    this.#undo = [];
    batch.writes = new WriteTable(0);
    // The writes are copied, because each records its index in one table, and a rollback needs the old table again.
    for (const { kind, family, key, value, expiresAt, hash } of writes.all) {
      if (databaseOfStored(family, key) === db) continue;
      batch.writes.add(new PendingWrite(kind, family, key, value, expiresAt, hash));
    }
    batch.clearing |= 1 << db;
    for (const at of [KEYS + db, EXPIRING + db]) this.addCount(at, -this.count(at));
  }

  /**
   * Ends the current closure. Returns the batch that it has changed, or undefined if it changed nothing. `isCleanup`
   * says that it deleted only data that clients can no longer see.
   */
  end(isCleanup: boolean): PendingBatch | undefined {
    const batch = this.#current;
    if (batch === undefined) return undefined;
    if (!isCleanup) batch.isCleanup = false;
    const undo = this.#undo;
    for (let write = undo.pop(); write !== undefined; write = undo.pop()) {
      write.previous = undefined;
    }
    this.#cleared = undefined;
    if (this.#altered.length > 0) this.#altered = [];
    while (this.#counted.length > 0) this.#counted.pop();
    return batch;
  }

  /** Undoes the changes of the current closure. Returns false if it made none. */
  rollback(): boolean {
    const batch = this.#current;
    if (batch === undefined) return false;
    const cleared = this.#cleared;
    if (cleared !== undefined) {
      batch.writes = cleared.writes;
      batch.clearing = cleared.clearing;
      this.#undo = cleared.undo;
      this.#cleared = undefined;
    }
    for (let write = this.#undo.pop(); write !== undefined; write = this.#undo.pop()) {
      batch.writes.undo(write);
      batch.bytes -= write.key.length + write.value.length + WRITE_BYTES;
    }
    for (const { value, at, byte } of this.#altered.reverse()) value[at] = byte;
    this.#altered = [];
    while (this.#counted.length > 0) {
      const added = this.#counted.pop() as number;
      const at = this.#counted.pop() as number;
      addCount(this.#counts, at, -added);
      addCount(batch.added, at, -added);
    }
    // An empty batch was opened for this closure, so no other command waits for it.
    if (batch.isEmpty) this.batches.pop();
    return true;
  }

  /** Removes the oldest batch, which has been committed. */
  committed(): void {
    this.#lastWrites = this.batches.shift()?.writes.all.length ?? 0;
  }

  /** Fails and discards all pending batches. `counts` are the committed key counts. */
  fail(error: unknown, counts: Counts): void {
    for (const batch of this.batches.splice(0)) batch.reject(error);
    this.#counts = counts.slice();
  }

  /** Returns the batch that the current closure writes to, and opens one if necessary. */
  #open(): PendingBatch {
    if (this.#current !== undefined) return this.#current;
    let batch = this.batches.at(-1);
    if (batch === undefined || isClosed(batch)) {
      this.#lastWrites = batch?.writes.all.length ?? this.#lastWrites;
      batch = new PendingBatch(++this.#lastOrder, this.#lastWrites);
      this.batches.push(batch);
    }
    this.#current = batch;
    return batch;
  }
}

function clears(clearing: number, family: number, key: Uint8Array): boolean {
  return clearing !== 0 && hasDatabase(clearing, databaseOfStored(family, key));
}

/** True if the value fills its buffer. Caching a slice of a client's input would keep that whole buffer alive. */
function ownsMemory(value: Uint8Array): boolean {
  return value.buffer.byteLength === value.length;
}

function isClosed(batch: PendingBatch): boolean {
  return batch.isSent || batch.bytes >= BATCH_BYTES_FULL || batch.writes.all.length >= BATCH_WRITES_FULL;
}

/** Returns a 32-bit hash of a key, for in-memory hash tables. */
export function keyHash(key: Uint8Array, seed: number): number {
  return keyHashOfPart(key, 0, key.length, seed);
}

/** Returns the hash of the key in bytes[start, start + length). */
function keyHashOfPart(bytes: Uint8Array, start: number, length: number, seed: number): number {
  let hash = seed ^ length;
  for (let i = start; i < start + length; i++) {
    hash = Math.imul(hash ^ (bytes[i] as number), 0x01000193);
  }
  hash = Math.imul(hash ^ (hash >>> 15), 0x85ebca6b);
  return hash ^ (hash >>> 13);
}
