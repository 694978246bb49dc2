/**
 * The backend of a Redis gateway on a database in the same process.
 *
 * Each command is a closure that runs to completion on this thread, with synchronous reads, so nothing is locked or
 * retried. Its changes go to an in-memory overlay (pending.ts), which is committed in batches (commit-queue.ts). Only
 * the reply waits: until the batch with the command's changes, or with changes that it has read, has the configured
 * durability. The engine shows a batch before its sync, so the batch stays in the overlay until then. A read that has
 * seen no pending change is answered at once, without a promise. While the disk is slow, a command first has its rows
 * fetched (rehearsal.ts).
 *
 * Other code in the process may read the database at any time. It must not write while the gateway serves it, or the
 * key counts and the cached pages of collections are wrong until the next open. See docs/internals/redis.md.
 */

import { nameOfFamily } from '../../../base/arguments/families.js';
import { assert } from '../../../base/assert.js';
import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import type { Clock, Env } from '../../../base/env.js';
import { hasCode } from '../../../base/errors.js';
import { SerialQueue } from '../../../base/serial-queue.js';
import { ABORTED, REQUEST } from '../../../engine/async/async-read.js';
import type { DiskReads } from '../../../engine/async/disk-reads.js';
import type { Db } from '../../../engine/db.js';
import { KIND_DELETE, KIND_RANGE_DELETE } from '../../../engine/entry.js';
import { encodeKey } from '../../../engine/key.js';
import type { Durability } from '../../../engine/options.js';
import type { EntryReader } from '../../../engine/read/entry-reader.js';
import { AT_END, AT_KEY } from '../../../engine/read/key-walk.js';
import {
  type ALL_KEYS,
  type Backend,
  CHANGED,
  type FoundBytes,
  type KeyspaceView,
  type Lookups,
  NO_EXPIRY,
  type Prefetch,
  type RowPage,
  type Stamp,
  UNSETTLED,
  type View,
  watchName,
} from '../../backend.js';
import type { KeyListener, StopListening } from '../../relay.js';
import { isHead } from '../../rows/head.js';
import { type BoundedSpan, DATABASES, mayBeEscaped, type RowSpan } from '../../rows/row-keys.js';
import { ScanCursors } from '../../scan-cursors.js';
import { familyOfRow, rowOfStored, storedKeyOfRow, storedSpanOf } from '../local-rows.js';
import { CommitQueue } from './commit-queue.js';
import { EmbeddedSnapshot } from './embedded-snapshot.js';
import { EmbeddedView } from './embedded-view.js';
import { ExpiryIndex } from './expiry-index.js';
import { FullDisk } from './full-disk.js';
import { type Counts, familyOfKey, keyOfIndexKey, rangeOfSpan, storedKey } from './layout.js';
import { type KeySource, PASSED_MAX, visitStoredKeys } from './live-keys.js';
import { reportKeyWrites } from './pending-write.js';
import { type PendingBatch, PendingWrites } from './pending.js';
import { Rehearsal } from './rehearsal.js';
import { openCount } from './stored-count.js';
import { WallTime } from './wall-time.js';
import { WatchedKeys } from './watched-keys.js';

/** The number of expired keys that one call of `expireSome` subtracts. */
const EXPIRE_MAX = 1000;

/**
 * Up to this many rows are deleted individually, because a range tombstone for each small collection would slow down
 * all reads.
 */
const ONE_BY_ONE_MAX = 256;

/**
 * Opens a backend on `db`, which the caller remains responsible for closing. It recounts the keys if another program
 * has written.
 */
export async function openEmbeddedBackend(env: Env, db: Db): Promise<EmbeddedBackend> {
  const counts = await openCount(db, db.entryReader(), env.clock);
  const backend = new EmbeddedBackend(env, db, counts);
  try {
    // The keys that have expired since the last run are subtracted in bounded steps.
    while (await backend.expireSome()) continue;
  } catch (error) {
    // On a full disk this work is deferred, so that the gateway can still serve reads.
    if (!hasCode(error, 'NOKV_NO_SPACE')) throw error;
  }
  return backend;
}

export class EmbeddedBackend implements Backend {
  waitsFor: PendingBatch | undefined = undefined;
  onExpired: ((key: Uint8Array) => void) | undefined = undefined;
  readonly #db: Db;
  readonly #reads: DiskReads;
  readonly #pending: PendingWrites;
  readonly #commits: CommitQueue;
  readonly #disk: FullDisk;
  /** The expiry index of each database. */
  readonly #expiry: readonly ExpiryIndex[];
  /** The index entries that the current closure has removed as expired. */
  #popped: Uint8Array[] = [];
  readonly #watched: WatchedKeys;
  readonly #time: WallTime;
  readonly #clock: Clock;
  readonly #source: KeySource;
  readonly #view: EmbeddedView;
  #isRunning = false;
  /** The end of the engine's write stall, which all waiting commands share. */
  #stall: Promise<void> | undefined = undefined;
  readonly #visits = new SerialQueue();

  /** Called by `openEmbeddedBackend`. `counts` are the key counts of `db`. */
  constructor(env: Env, db: Db, counts: Counts) {
    this.#db = db;
    this.#reads = db.parts.tree.reads;
    this.#time = new WallTime(env.clock);
    const pending = new PendingWrites(counts, env.random.u32());
    const reader = db.entryReader();
    const onPop = (key: Uint8Array): void => void this.#popped.push(key);
    const expiry = Array.from({ length: DATABASES }, (_, i) => new ExpiryIndex(i, reader, pending, onPop));
    const watched = new WatchedKeys();
    const nowMs = (): number => this.#time.nowMs();
    this.#pending = pending;
    this.#expiry = expiry;
    this.#watched = watched;
    const onFailure = (): void => {
      for (const index of expiry) index.reset();
      watched.forget();
      this.#view.forget();
    };
    this.#disk = new FullDisk(env, db, reader);
    this.#commits = new CommitQueue(
      { db, clock: env.clock, pending, disk: this.#disk, counts, nowMs },
      onFailure,
      (write) => this.#view.keepLarge(write, nowMs()),
    );
    const cursors = new ScanCursors(env.random.u32() / 2 ** 32);
    this.#source = { reader, pending };
    this.#clock = env.clock;
    this.#view = new EmbeddedView({
      db,
      reader,
      pending,
      expiry,
      watched,
      cursors,
      random: env.random,
      snapshot: () => new EmbeddedSnapshot({ db, reader, pending, nowMs }),
    });
  }

  update<T>(keys: readonly Uint8Array[], closure: (view: View) => T): T | Promise<T>;
  update<T>(keys: typeof ALL_KEYS, closure: (view: KeyspaceView) => T): T | Promise<T>;
  update<T>(_keys: unknown, closure: (view: KeyspaceView) => T): T | Promise<T> {
    let result: T;
    try {
      result = this.#run(closure, this.#time.nowMs());
    } catch (error) {
      if (this.waitsFor === undefined) throw error;
      return this.waitsFor.promise.then(() => {
        throw error;
      });
    }
    return this.waitsFor === undefined ? result : this.waitsFor.answer(result);
  }

  updateAtOnce<T>(closure: (view: KeyspaceView) => T, wallMs: number): T {
    return this.#run(closure, this.#time.of(wallMs));
  }

  find(bytes: Uint8Array, start: number, length: number, wallMs: number): FoundBytes | typeof UNSETTLED | undefined {
    if (mayBeEscaped(bytes, start, length)) return UNSETTLED;
    if (this.#pending.maybeHas(bytes, start, length)) return UNSETTLED;
    const nowMs = this.#time.of(wallMs);
    if (this.#reads.isSlow) return this.#findInMemory(bytes, start, length, nowMs);
    return this.#view.find(bytes, start, length, nowMs);
  }

  #findInMemory(
    bytes: Uint8Array,
    start: number,
    length: number,
    nowMs: number,
  ): FoundBytes | typeof UNSETTLED | undefined {
    const found = this.#reads.tryInMemory(() => this.#view.find(bytes, start, length, nowMs));
    return found === ABORTED ? UNSETTLED : found;
  }

  put(key: Uint8Array, value: Uint8Array, wallMs: number): PendingBatch | undefined {
    if (this.#reads.isSlow || this.#disk.isChecking) return undefined;
    // A stream of plain SETs must not start one stall after another ahead of the commands that wait.
    if (this.untilUnstalled() !== undefined) return undefined;
    // Such keys and values have to be escaped.
    if (mayBeEscaped(key, 0, key.length) || isHead(value)) return undefined;
    this.#begin(this.#time.of(wallMs));
    try {
      this.#view.set(key, value, NO_EXPIRY);
    } catch {
      // The lookup of the key has failed. The normal path repeats it, and reports the error.
      this.#rollBack();
      return undefined;
    }
    return this.#end(false);
  }

  untilUnstalled(): Promise<void> | undefined {
    this.#stall ??= this.#db.parts.untilUnstalled()?.then(() => (this.#stall = undefined));
    return this.#stall;
  }

  get isDiskSlow(): boolean {
    return this.#reads.isSlow;
  }

  prefetch(closures: () => readonly ((view: View) => unknown)[]): Prefetch | undefined {
    const read = this.#reads.newRead(REQUEST);
    const ready = read.run(() => {
      // The read has exceeded its limits. The command itself will block for the remaining rows.
      if (read.isBlocking) return;
      this.#begin(this.#time.nowMs());
      try {
        new Rehearsal(this.#view, this.#pending).run(closures());
      } finally {
        this.#isRunning = false;
      }
    });
    return ready instanceof Promise ? { ready, use: (work) => read.runBlocking(work) } : undefined;
  }

  /**
   * Runs a closure and sets `waitsFor` to the batch that its reply must wait for. `isCleanup` says that the closure
   * deletes only data that clients can no longer see.
   */
  #run<T>(closure: (view: KeyspaceView) => T, nowMs: number, isCleanup = false): T {
    const pending = this.#pending;
    this.#begin(nowMs);
    let result: T;
    try {
      result = closure(this.#view);
      if (this.#disk.isChecking) this.#disk.admit(pending);
    } catch (error) {
      this.#rollBack();
      throw error;
    }
    this.waitsFor = this.#end(isCleanup) ?? pending.met;
    return result;
  }

  updateUnchanged<T>(
    watched: ReadonlyMap<string, Stamp>,
    closure: (view: KeyspaceView) => T,
  ): T | typeof CHANGED | Promise<T | typeof CHANGED> {
    if (this.#watched.isUnchanged(watched, this.#time.nowMs())) return this.update([], closure as (view: View) => T);
    const keys = Array.from(watched.keys(), (name) => Buffer.from(name, 'latin1'));
    return this.commitOf(keys)?.answer(CHANGED) ?? CHANGED;
  }

  commitOf(keys: readonly Uint8Array[]): PendingBatch | undefined {
    const pending = this.#pending;
    assert(!this.#isRunning, 'embedded backend: a command closure must not call the backend');
    pending.begin();
    for (const key of keys) pending.find(familyOfKey(key), storedKey(key));
    return pending.met;
  }

  stamp(key: Uint8Array): Stamp {
    this.#begin(this.#time.nowMs());
    try {
      return this.#watched.stamp(watchName(key), this.#view.expiryOf(key), this.#view.nowMs);
    } finally {
      this.#isRunning = false;
    }
  }

  visitKeys(db: number, visit: (key: Uint8Array) => boolean): Promise<void> {
    // Visits run one at a time, because the keys that many of them collect could exhaust the memory.
    return this.#visits.run(() => this.#visitKeys(db, visit));
  }

  async #visitKeys(db: number, visit: (key: Uint8Array) => boolean): Promise<void> {
    // The visit must see the changes made before this call. It need not see later ones.
    await this.#commits.settled();
    const inFlight = this.#pending.batches[0]?.promise;
    await visitStoredKeys(this.#source, db, this.#clock, this.#time.nowMs(), visit);
    // The engine shows a batch before its sync, and the visit opens each span of the database only when it gets there.
    await Promise.all([inFlight, this.#pending.batches[0]?.promise]);
  }

  listRows(span: RowSpan, max: number): Promise<RowPage> {
    return Promise.resolve(listStoredRows(this.#source.reader, span, max));
  }

  async dropRows(spans: readonly BoundedSpan[]): Promise<void> {
    await this.#commits.settled();
    const drop = (): void => spans.forEach((span) => dropStoredRows(this.#source, span));
    this.#run(drop, this.#time.nowMs(), true);
    await this.waitsFor?.promise;
  }

  watchCommits(onWrite: KeyListener, onCleared: (databases: number) => void): StopListening {
    this.#commits.listener = ({ clearing, writes }) => {
      if (clearing !== 0) onCleared(clearing);
      reportKeyWrites(writes.all, onWrite);
    };
    return () => (this.#commits.listener = undefined);
  }

  get clears(): number {
    return this.#view.clears;
  }

  get hasFailed(): boolean {
    return this.#commits.hasFailed;
  }

  get lookups(): Lookups {
    return this.#view.lookups;
  }

  get expiredKeys(): number {
    return this.#expiry.reduce((sum, index) => sum + index.expiredKeys, 0);
  }

  sync(): Promise<void> {
    return this.#db.sync();
  }

  /** Sets the durability that replies wait for, from the next batch on. */
  setDurability(durability: Durability): void {
    this.#commits.durability = durability;
  }

  expireSome(): boolean | Promise<boolean> {
    this.#time.sample();
    const nowMs = this.#time.nowMs();
    const due = this.#expiry.filter((index) => index.isDue(nowMs));
    if (due.length === 0) return false;
    const popped: Uint8Array[] = (this.#popped = []);
    const max = Math.ceil(EXPIRE_MAX / due.length);
    const forget = (): boolean => due.map((index) => index.popDue(nowMs, max)).includes(true);
    const isMore = this.#run(forget, nowMs, true);
    if (this.waitsFor === undefined) return isMore;
    return this.waitsFor.promise.then(() => {
      for (const key of popped.map(keyOfIndexKey)) if (key !== undefined) this.onExpired?.(key);
      return isMore;
    });
  }

  close(): Promise<void> {
    this.#disk.close();
    return this.#commits.settled();
  }

  #begin(nowMs: number): void {
    assert(!this.#isRunning, 'embedded backend: a command closure must not call the backend');
    this.#isRunning = true;
    this.waitsFor = undefined;
    this.#view.begin(nowMs);
    this.#pending.begin();
  }

  /** Ends a closure that has succeeded. Returns the batch that it has changed, if any, and schedules its commit. */
  #end(isCleanup: boolean): PendingBatch | undefined {
    this.#isRunning = false;
    const changed = this.#pending.end(isCleanup);
    if (changed !== undefined) this.#commits.schedule();
    return changed;
  }

  /**
   * Undoes the changes of a closure that has thrown. Its error may reveal pending data, so the reply may still have to
   * wait.
   */
  #rollBack(): void {
    const pending = this.#pending;
    this.#isRunning = false;
    if (pending.rollback()) {
      for (const index of this.#expiry) index.reset();
      this.#view.forget();
    }
    const { met, batches } = pending;
    // The rollback may have removed the batch that the closure had read from, if that batch held only its own changes.
    this.waitsFor = met === undefined || batches.includes(met) ? met : batches.at(-1);
  }
}

/** Lists a span of internal rows, such as the elements of a collection. */
function listStoredRows(reader: EntryReader, span: RowSpan, max: number): RowPage {
  const keys: Uint8Array[] = [];
  const expiries: number[] = [];
  const { family, ...stored } = storedSpanOf(span);
  const walk = reader.walk({ ...rangeOfSpan(stored), columnFamily: nameOfFamily(family) });
  try {
    let step = walk.step(PASSED_MAX);
    for (; step === AT_KEY && keys.length < max; step = walk.step(PASSED_MAX)) {
      keys.push(rowOfStored(family, walk.key));
      expiries.push(walk.expiresAt);
    }
    return { keys, expiries, next: step === AT_END ? undefined : rowOfStored(family, walk.key) };
  } finally {
    walk.close();
  }
}

/** Deletes a span as part of the current closure. The span must have no pending writes. */
function dropStoredRows({ reader, pending }: KeySource, span: BoundedSpan): void {
  const { keys, next } = listStoredRows(reader, span, ONE_BY_ONE_MAX);
  const family = familyOfRow(span.start);
  if (next === undefined) {
    for (const key of keys) pending.write(KIND_DELETE, family, storedKeyOfRow(key), EMPTY_BYTES, NO_EXPIRY);
    return;
  }
  const upper = encodeKey(family, storedKeyOfRow(span.end));
  pending.write(KIND_RANGE_DELETE, family, storedKeyOfRow(span.start), upper, NO_EXPIRY);
}
