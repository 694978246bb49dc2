/**
 * The gateway's store on a database in the same process. Commands run one after another in this thread, each to its
 * end; what they read and change is in memory or read at once, so that nothing is locked and nothing retried. Only the
 * answer waits: until the batch with its changes, or with changes it has seen, is as durable as configured. A read that
 * has seen nothing pending is answered at once, without a promise.
 *
 * The database may be read by others in the process at any time. Nobody else may write to it while it is served: the
 * count of keys would be wrong until it is opened again. Page: docs/internals/redis-storage.md.
 */
import { assert } from '../../../base/assert.js';
import type { Clock, Env } from '../../../base/env.js';
import { hasCode } from '../../../base/errors.js';
import type { Db } from '../../../engine/db.js';
import type { Durability } from '../../../engine/options.js';
import {
  type ALL_KEYS,
  type Backend,
  CHANGED,
  type FoundBytes,
  type KeyspaceView,
  type Lookups,
  type RowPage,
  type Stamp,
  UNSETTLED,
  type View,
  watchName,
} from '../../backend.js';
import { type BoundedSpan, DATABASES, hasReservedPrefix } from '../../keyspace/row-keys.js';
import { ScanCursors } from '../../scan-cursors.js';
import { CommitLine } from './commit-line.js';
import { EmbeddedView } from './embedded-view.js';
import { ExpiryIndex } from './expiry-index.js';
import { type Counts, keyOfIndexKey } from './layout.js';
import { type KeySource, visitStoredKeys } from './live-keys.js';
import { type PendingBatch, PendingWrites } from './pending.js';
import { dropStoredRows, listStoredRows } from './plain-rows.js';
import { openCount } from './stored-count.js';
import { WallTime } from './wall-time.js';
import { WatchedKeys } from './watched-keys.js';

/** Expired keys counted out at once. */
const EXPIRE_MAX = 1000;

/** Serves `db`, which stays the caller's. Counts its keys first when somebody else has written to it since. */
export async function openEmbeddedBackend(env: Env, db: Db): Promise<EmbeddedBackend> {
  const counts = await openCount(db, db.entryReader(), env.clock);
  const backend = new EmbeddedBackend(env, db, counts);
  try {
    // What has expired since the last time, in bounded pieces.
    while (await backend.expireSome()) continue;
  } catch (error) {
    // It can wait: reads are served on a full disk.
    if (!hasCode(error, 'NOKV_NO_SPACE')) throw error;
  }
  return backend;
}

export class EmbeddedBackend implements Backend {
  waitsFor: PendingBatch | undefined;
  onExpired: ((key: Uint8Array) => void) | undefined;
  readonly #db: Db;
  readonly #pending: PendingWrites;
  readonly #line: CommitLine;
  /** By database. */
  readonly #expiry: readonly ExpiryIndex[];
  /** Entries of the index that the current body has counted out. */
  #popped: Uint8Array[];
  readonly #watched: WatchedKeys;
  readonly #time: WallTime;
  readonly #clock: Clock;
  readonly #source: KeySource;
  readonly #view: EmbeddedView;
  #isRunning: boolean;
  /** Resolves when the last call of visitKeys is over. */
  #visiting: Promise<void>;

  /** Use `openEmbeddedBackend`. `counts`: of the keys of `db`. */
  constructor(env: Env, db: Db, counts: Counts) {
    this.#db = db;
    this.#time = new WallTime(env.clock);
    const pending = new PendingWrites(counts, env.random.u32());
    const reader = db.entryReader();
    const onPop = (key: Uint8Array): void => void this.#popped.push(key);
    const expiry = Array.from(
      { length: DATABASES },
      (_, i) => new ExpiryIndex(i, reader, pending, onPop),
    );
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
    this.#line = new CommitLine(
      { db, clock: env.clock, pending, counts, nowMs },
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
    });
    this.#isRunning = false;
    this.#visiting = Promise.resolve();
    this.waitsFor = undefined;
    this.onExpired = undefined;
    this.#popped = [];
  }

  update<T>(keys: readonly Uint8Array[], body: (view: View) => T): T | Promise<T>;
  update<T>(keys: typeof ALL_KEYS, body: (view: KeyspaceView) => T): T | Promise<T>;
  update<T>(_keys: unknown, body: (view: KeyspaceView) => T): T | Promise<T> {
    let result: T;
    try {
      result = this.#run(body, this.#time.nowMs());
    } catch (error) {
      if (this.waitsFor === undefined) throw error;
      return this.waitsFor.promise.then(() => {
        throw error;
      });
    }
    return this.waitsFor === undefined ? result : this.waitsFor.answer(result);
  }

  updateAtOnce<T>(body: (view: KeyspaceView) => T, wallMs: number): T {
    return this.#run(body, this.#time.of(wallMs));
  }

  find(
    bytes: Uint8Array,
    start: number,
    length: number,
    wallMs: number,
  ): FoundBytes | typeof UNSETTLED | undefined {
    if (hasReservedPrefix(bytes, start, length)) return UNSETTLED;
    if (this.#pending.maybeHas(bytes, start, length)) return UNSETTLED;
    return this.#view.find(bytes, start, length, this.#time.of(wallMs));
  }

  /** `isForgetting`: the body changes no key but expired ones. */
  #run<T>(body: (view: KeyspaceView) => T, nowMs: number, isForgetting = false): T {
    const pending = this.#pending;
    this.#begin(nowMs);
    let result: T;
    try {
      result = body(this.#view);
    } catch (error) {
      this.#takeBack();
      throw error;
    }
    this.#isRunning = false;
    const changed = pending.end(isForgetting);
    if (changed !== undefined) this.#line.schedule();
    this.waitsFor = changed ?? pending.met;
    return result;
  }

  updateUnchanged<T>(
    watched: ReadonlyMap<string, Stamp>,
    body: (view: KeyspaceView) => T,
  ): T | typeof CHANGED | Promise<T | typeof CHANGED> {
    if (!this.#watched.isUnchanged(watched, this.#time.nowMs())) return CHANGED;
    return this.update([], body as (view: View) => T);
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
    // One after another: the keys of many at once would fill the memory.
    const visited = this.#visiting.then(() => this.#visitKeys(db, visit));
    this.#visiting = visited.catch(() => undefined);
    return visited;
  }

  async #visitKeys(db: number, visit: (key: Uint8Array) => boolean): Promise<void> {
    // What was decided before the call is to be seen; what comes later need not be.
    await this.#line.settled();
    const underWay = this.#pending.batches[0]?.promise;
    await visitStoredKeys(this.#source, db, this.#clock, this.#time.nowMs(), visit);
    await underWay;
  }

  listRows(span: BoundedSpan, max: number): Promise<RowPage> {
    return Promise.resolve(listStoredRows(this.#source.reader, span, max));
  }

  async dropRows(spans: readonly BoundedSpan[]): Promise<void> {
    await this.#line.settled();
    const drop = (): void => spans.forEach((span) => dropStoredRows(this.#source, span));
    this.#run(drop, this.#time.nowMs(), true);
    await this.waitsFor?.promise;
  }

  get clears(): number {
    return this.#view.clears;
  }

  get hasFailed(): boolean {
    return this.#line.hasFailed;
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

  /** What an answer waits for from the next batch on. */
  setDurability(durability: Durability): void {
    this.#line.durability = durability;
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
    return this.#line.settled();
  }

  #begin(nowMs: number): void {
    assert(!this.#isRunning, 'embedded backend: a body calls the backend');
    this.#isRunning = true;
    this.waitsFor = undefined;
    this.#view.begin(nowMs);
    this.#pending.begin();
  }

  /** Nothing was changed; what was thrown may tell of something pending. */
  #takeBack(): void {
    const pending = this.#pending;
    this.#isRunning = false;
    if (pending.rollback()) {
      for (const index of this.#expiry) index.reset();
      this.#view.forget();
    }
    const { met, batches } = pending;
    // The batch of its own changes may be no more.
    this.waitsFor = met === undefined || batches.includes(met) ? met : batches.at(-1);
  }
}
