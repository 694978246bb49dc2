/**
 * Changes that are decided and not yet committed. Commands run one after another in memory; what they change is seen
 * by the next one at once, through this overlay, and goes to the engine in batches: each is one atomic record of the
 * log, and only one is on its way at any time, so that what fails takes with it everything that was decided on top.
 *
 *   command -> open batch -> (end of the turn, or the batch before it is done) -> engine -> answered
 *
 * Of writes to the same key only the last one of a batch is written.
 *
 * A body's changes are in one batch, and can be taken back until it is over.
 */
import { BATCH_BYTES_MAX, MIB } from '../../../base/limits.js';
import { KIND_DELETE, NO_EXPIRY } from '../../../engine/entry.js';
import type { CommitSignal, CommitWaiter } from '../../backend.js';
import { hasDatabase } from '../../keyspace/row-keys.js';
import { RedisError } from '../../protocol/reply.js';
import { keyHash, keyHashOfPart } from './key-hash.js';
import { LARGE_BYTES_MIN } from './large-values.js';
import { addCount, type Counts, databaseOfStored, EXPIRING, KEYS, noCounts } from './layout.js';
import { NOTHING } from './operations.js';
import { PendingWrite } from './pending-write.js';
import { WriteTable } from './write-table.js';

/** What is committed at once. */
export class PendingBatch implements CommitSignal {
  /** Later batches have greater ones. */
  readonly order: number;
  /** Handed to the engine; takes no more writes. */
  isSent: boolean;
  /** The last write of every key. */
  writes: WriteTable;
  /** Those of them with large values in memory of their own, and some that were replaced. */
  readonly large: PendingWrite[];
  /** The databases whose keys are all deleted first, a bit for each. */
  clearing: number;
  /** It holds nothing but deletes of what is gone already: no answer tells of it. */
  isForgetting: boolean;
  /** Keys and values, about. */
  bytes: number;
  /** What it adds to the counts of keys. */
  readonly added: Counts;
  readonly promise: Promise<void>;
  #resolvePromise!: () => void;
  #rejectPromise!: (error: unknown) => void;
  readonly #waiters: CommitWaiter[];
  #lastResult: unknown;
  #lastAnswer: Promise<unknown> | undefined;

  /** `writes`: about so many will come. */
  constructor(order: number, writes: number) {
    this.order = order;
    this.isSent = false;
    this.writes = new WriteTable(writes);
    this.large = [];
    this.clearing = 0;
    this.isForgetting = true;
    this.bytes = 0;
    this.added = noCounts();
    this.promise = new Promise<void>((resolve, reject) => {
      this.#resolvePromise = resolve;
      this.#rejectPromise = reject;
    });
    this.#waiters = [];
    // Who has asked for an answer learns of the failure by that.
    this.promise.catch(() => undefined);
    this.#lastResult = undefined;
    this.#lastAnswer = undefined;
  }

  get isEmpty(): boolean {
    return this.writes.all.length === 0 && this.clearing === 0;
  }

  notify(waiter: CommitWaiter): void {
    this.#waiters.push(waiter);
  }

  /** It is committed. */
  resolve(): void {
    this.#resolvePromise();
    for (const waiter of this.#waiters) waiter.onCommitted();
  }

  reject(error: unknown): void {
    this.#rejectPromise(error);
    for (const waiter of this.#waiters) waiter.onCommitFailed(error);
  }

  /** `result`, when the batch is committed. Many commands answer the same OK: they share a promise. */
  answer<T>(result: T): Promise<T> {
    if (this.#lastAnswer === undefined || this.#lastResult !== result) {
      this.#lastResult = result;
      this.#lastAnswer = this.promise.then(() => result);
    }
    return this.#lastAnswer as Promise<T>;
  }
}

/** A byte as it was before the current body. */
interface Altered {
  readonly value: Uint8Array;
  readonly at: number;
  readonly byte: number;
}

/** What a batch was before a body cleared a database. */
interface Cleared {
  readonly writes: WriteTable;
  readonly clearing: number;
  readonly undo: PendingWrite[];
}

/** Another batch is begun when one has so much. */
const BATCH_BYTES_FULL = 16 * MIB;
const BATCH_WRITES_FULL = 64 * 1024;
/** What a write takes beside key and value, about. */
const WRITE_BYTES = 64;
/** Somewhat below that of the engine, which counts exactly. */
const BATCH_BYTES_LIMIT = BATCH_BYTES_MAX - 2 * BATCH_BYTES_FULL;

/** What is found of a key whose database is cleared. */
const CLEARED = new PendingWrite(KIND_DELETE, 0, NOTHING, NOTHING, NO_EXPIRY, 0);

export class PendingWrites {
  /** Not committed, oldest first; the first may be on its way. */
  readonly batches: PendingBatch[];
  /** The newest batch that a read of the current body depends on. */
  met: PendingBatch | undefined;
  /** Where the current body writes; undefined before its first change. */
  #current: PendingBatch | undefined;
  /** The writes of the current body. */
  #undo: PendingWrite[];
  #altered: Altered[];
  #cleared: Cleared | undefined;
  /** As of the last body. */
  #counts: Counts;
  /** What the current body has added to them: pairs of a place and a number. */
  readonly #counted: number[];
  #lastOrder: number;
  /** Of the last batch that was sent. */
  #lastWrites: number;
  readonly #seed: number;

  /** `seed`: any number, so that nobody knows which keys have the same hash. */
  constructor(counts: Counts, seed: number) {
    this.#counts = counts.slice();
    this.batches = [];
    this.met = undefined;
    this.#current = undefined;
    this.#undo = [];
    this.#altered = [];
    this.#cleared = undefined;
    this.#counted = [];
    this.#lastOrder = 0;
    this.#lastWrites = 0;
    this.#seed = seed;
  }

  /** Of a key as it is stored. */
  hashOf(key: Uint8Array): number {
    return keyHash(key, this.#seed);
  }

  /** Everything is in the database: a read need not ask here. */
  get isEmpty(): boolean {
    return this.batches.length === 0;
  }

  /** No stored key of this database is seen any more, only what is here. */
  isCleared(db: number): boolean {
    return this.batches.some(({ clearing }) => hasDatabase(clearing, db));
  }

  /** `at`: a place in Counts. */
  count(at: number): number {
    return this.#counts[at] as number;
  }

  /** A change of the current body, which has written something. */
  addCount(at: number, added: number): void {
    addCount(this.#counts, at, added);
    addCount(this.#open().added, at, added);
    this.#counted.push(at, added);
  }

  /** Before each body. */
  begin(): void {
    this.met = undefined;
    this.#current = undefined;
  }

  /** The newest write of a key, or undefined: then the database knows. Notes what was met. */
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

  /** As `find`, for what is no matter of an answer: notes nothing. */
  peek(family: number, key: Uint8Array): PendingWrite | undefined {
    const { met } = this;
    const write = this.find(family, key);
    this.met = met;
    return write;
  }

  /** False: nobody has written the key bytes[start, start + length), or may have deleted it. */
  maybeHas(bytes: Uint8Array, start: number, length: number): boolean {
    const { batches } = this;
    if (batches.length === 0) return false;
    const hash = keyHashOfPart(bytes, start, length, this.#seed);
    for (const batch of batches)
      if (batch.clearing !== 0 || batch.writes.hasHash(hash)) return true;
    return false;
  }

  /** The newest write of every key and index entry of a database, by name. */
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

  /** The current body has looked at every key. */
  meetAll(): void {
    const { batches } = this;
    let last = batches.length - 1;
    while (last >= 0 && (batches[last] as PendingBatch).isForgetting) last--;
    this.met = batches[last];
  }

  /** Keeps key and value, which are the receiver's from now on. @throws RedisError when it is too much at once */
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
    if (
      value.length >= LARGE_BYTES_MIN &&
      ownsMemory(value) &&
      databaseOfStored(family, key) >= 0
    ) {
      batch.large.push(write);
    }
    this.#undo.push(write);
  }

  /** Alters a value where it is. False when it is on its way already, or somebody else has its memory. */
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
    // Copies: a write knows its place in one table, and the old table may be needed again.
    for (const { kind, family, key, value, expiresAt, hash } of writes.all) {
      if (databaseOfStored(family, key) === db) continue;
      batch.writes.add(new PendingWrite(kind, family, key, value, expiresAt, hash));
    }
    batch.clearing |= 1 << db;
    for (const at of [KEYS + db, EXPIRING + db]) this.addCount(at, -this.count(at));
  }

  /** The batch that the current body changed; undefined: it changed nothing. `isForgetting`: no key but expired ones. */
  end(isForgetting: boolean): PendingBatch | undefined {
    const batch = this.#current;
    if (batch === undefined) return undefined;
    if (!isForgetting) batch.isForgetting = false;
    const undo = this.#undo;
    for (let write = undo.pop(); write !== undefined; write = undo.pop()) {
      write.previous = undefined;
    }
    this.#cleared = undefined;
    if (this.#altered.length > 0) this.#altered = [];
    while (this.#counted.length > 0) this.#counted.pop();
    return batch;
  }

  /** Takes back what the current body did; false when it did nothing. */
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
      batch.writes.takeBack(write);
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
    // It was begun for this body, and nobody waits for it.
    if (batch.isEmpty) this.batches.pop();
    return true;
  }

  /** The oldest batch is in the database. */
  committed(): void {
    this.#lastWrites = this.batches.shift()?.writes.all.length ?? 0;
  }

  /** Nothing of what is here will be in the database, which has `counts` of keys. */
  fail(error: unknown, counts: Counts): void {
    for (const batch of this.batches.splice(0)) batch.reject(error);
    this.#counts = counts.slice();
  }

  /** The batch of the current body. */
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

/** One that lies in what a client has sent would keep all of that. */
function ownsMemory(value: Uint8Array): boolean {
  return value.buffer.byteLength === value.length;
}

function isClosed(batch: PendingBatch): boolean {
  return (
    batch.isSent || batch.bytes >= BATCH_BYTES_FULL || batch.writes.all.length >= BATCH_WRITES_FULL
  );
}
