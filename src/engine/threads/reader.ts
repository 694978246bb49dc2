/**
 * Reads a database that another thread of this process has open. It reads the same memtables and files directly,
 * without exchanging messages, either at the newest state or at a snapshot. Each reader has its own caches. To keep the
 * row cache valid, the writer publishes the hashes of the keys that it writes.
 *
 * Each call reads one consistent state, which it pins until it returns. A scan pins its state until it ends.
 */

import { checkKeys } from '../../base/arguments/checks.js';
import { familyOf } from '../../base/arguments/families.js';
import { checkNames, NAMES } from '../../base/arguments/option-names.js';
import type { Key } from '../../base/arguments/types.js';
import type { Clock, Env, ThreadChannel, Threads } from '../../base/env.js';
import { BusyError, ClosedError, NokvError, TimeoutError, typeError } from '../../base/errors.js';
import { SEQ_MAX } from '../../base/limits.js';
import { isSharedMemory } from '../../base/realms.js';
import { withSentEncryption } from '../encryption/encrypted-fs.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import type { LookupResult } from '../iterators/lookup-result.js';
import { ROW_BALLAST_WORDS, ValueMemory } from '../iterators/value-memory.js';
import { FAMILY_DEFAULT, KeyBuffer } from '../key.js';
import { resolveOptions } from '../options.js';
import { Hold, PointReader, type ReadLimits, type ReadState } from '../read-state/read-view.js';
import { type Snapshot, SnapshotRegistry } from '../read-state/snapshot.js';
import { openFlat, openVisible, rowQueryOf } from '../read/open-visible.js';
import { limitsOf } from '../read/read-limits.js';
import { ReusedRows } from '../read/reused-row.js';
import { Scan, scanPlanOf } from '../read/scan.js';
import type { GetOptions, ReadOptions, ScanOptions } from '../requests.js';
import { type DbHandle, GREETING, DEAD_KEYS, type SeeksMessage, SHARED_FORMAT } from '../shared/messages.js';
import { type ReadPoint, ReadControl } from '../shared/read-control.js';
import { READERS_MAX, SNAPSHOTS_MAX } from '../shared/words.js';
import { tableCacheFor } from '../sst/table-cache.js';
import { StateTailer, type TailerOptions } from './state-tailer.js';

/** How long the thread of the database may take to answer a new reader. */
const ANSWER_MS = 30_000;
/** While a new reader waits for that answer, it handles its own thread's messages at this interval. */
const PAUSE_MS = 10;
/**
 * A reader checks that the writer thread is alive every ALIVE_MS, and reads the clock for that once per ALIVE_CALLS
 * calls.
 */
const ALIVE_MS = 250;
const ALIVE_CALLS = 8;

/** The hold of an open scan. It pins the state of its epoch, unless the database is closed. */
class EpochHold extends Hold {
  readonly epoch: number;
  readonly #control: ReadControl;
  readonly #onRelease: () => void;

  constructor(
    state: ReadState,
    cursor: EntryCursor,
    holds: Set<EpochHold>,
    epoch: number,
    control: ReadControl,
    onRelease: () => void,
  ) {
    super(state, cursor, holds);
    this.epoch = epoch;
    this.#control = control;
    this.#onRelease = onRelease;
  }

  override get isReleased(): boolean {
    return super.isReleased || this.#control.isClosed;
  }

  override reasonOf(call: string, error: unknown): unknown {
    return reasonOf(this.#control, call, error);
  }

  override release(refusal?: (call: string) => Error): void {
    super.release(refusal);
    this.#onRelease();
  }
}

/**
 * The snapshots of a reader. They are registered in shared memory, so that the writer keeps the versions that they see.
 */
class PinnedSnapshots extends SnapshotRegistry {
  readonly #control: ReadControl;
  readonly #places = new Map<Snapshot, number>();

  constructor(control: ReadControl) {
    super();
    this.#control = control;
  }

  /** @throws BusyError */
  pin(nowMs: () => number): Snapshot {
    const point = { seq: 0, createdMs: 0 };
    const place = this.#control.pin(nowMs, point);
    if (place === undefined) {
      throw busy('open snapshot', 'snapshots of other threads', SNAPSHOTS_MAX);
    }
    const snapshot = this.create(point.seq, point.createdMs);
    this.#places.set(snapshot, place);
    return snapshot;
  }

  override remove(snapshot: Snapshot): void {
    super.remove(snapshot);
    const place = this.#places.get(snapshot);
    this.#places.delete(snapshot);
    if (place !== undefined) this.#control.unpin(place);
  }
}

export class Reader {
  readonly workdir: string;
  readonly #env: Env;
  readonly #control: ReadControl;
  readonly #channel: ThreadChannel;
  readonly #tailer: StateTailer;
  readonly #snapshots: PinnedSnapshots;
  readonly #points: PointReader;
  readonly #key = new KeyBuffer();
  /** Allocates the rows that scans return. All scans share it. */
  readonly #rowMemory = new ValueMemory(ROW_BALLAST_WORDS);
  readonly #holds = new Set<EpochHold>();
  /** The read point of the last call. The row cache is valid as of this point. */
  #readPoint: ReadPoint = { seq: 0, writes: 0, clears: 0 };
  #nextReadPoint: ReadPoint = { seq: 0, writes: 0, clears: 0 };
  readonly #forget: (hash: number) => void;
  #calls = 0;
  /** The monotonic time at which the writer thread was last checked. */
  #aliveMs: number;
  #isClosed = false;

  /** Do not call this directly. Use `attach`. */
  constructor(env: Env, control: ReadControl, tailer: StateTailer, channel: ThreadChannel, workdir: string) {
    const { rows } = tailer.blockCache;
    this.workdir = workdir;
    this.#env = env;
    this.#control = control;
    this.#channel = channel;
    this.#tailer = tailer;
    this.#snapshots = new PinnedSnapshots(control);
    this.#points = new PointReader(tailer.tree.valueLog, rows, undefined, () => env.clock.nowMs());
    const { l0Seeks, deadKeyCosts } = tailer.tree.current;
    l0Seeks.listener = (seeks: SeeksMessage): void => {
      l0Seeks.reset();
      channel.post(seeks);
    };
    deadKeyCosts.listener = (): void => {
      channel.post(DEAD_KEYS + JSON.stringify([...deadKeyCosts.seeks]));
      deadKeyCosts.seeks.clear();
    };
    this.#forget = (hash) => rows.remove(hash);
    this.#aliveMs = env.clock.monotonicMs();
    tailer.onReceived = () => this.#refresh();
  }

  /**
   * Returns the newest value of a key, or undefined if the key does not exist. The caller owns the returned bytes,
   * unless `reuse` is set.
   * @throws CorruptionError, ClosedError; TypeError or RangeError for a bad key
   */
  get(key: Key, options?: GetOptions): Uint8Array | undefined {
    const state = this.#begin('get');
    try {
      return this.#get(state, key, options);
    } catch (error) {
      throw reasonOf(this.#control, 'get', error);
    } finally {
      this.#end();
    }
  }

  /** Like `get`, but the value is valid only until the next call of this reader, and must not be modified. @internal */
  borrow(key: Key, options: GetOptions = {}): LookupResult | undefined {
    const state = this.#begin('get');
    try {
      this.#key.encode(familyOf(options, NAMES.get), key);
      // The writer may recycle a memtable as soon as this call ends.
      return this.#points.borrowDetached(state, this.#key, this.#limitsOf(options));
    } catch (error) {
      throw reasonOf(this.#control, 'get', error);
    } finally {
      this.#end();
    }
  }

  /** Returns the values of several keys, in the order of `keys`, all read from the same snapshot. */
  getMany(keys: readonly Key[], options: ReadOptions = {}): (Uint8Array | undefined)[] {
    const state = this.#begin('getMany');
    try {
      const checked = checkKeys(keys);
      if (checked.length === 0) return [];
      const family = familyOf(options, NAMES.read);
      return this.#points.getMany(state, family, checked, this.#limitsOf(options));
    } catch (error) {
      throw reasonOf(this.#control, 'getMany', error);
    } finally {
      this.#end();
    }
  }

  /** Returns true if the key exists. Does not read the value log. */
  has(key: Key, options: ReadOptions = {}): boolean {
    const state = this.#begin('has');
    try {
      this.#key.encode(familyOf(options, NAMES.read), key);
      const { seq, atMs, versionMax } = this.#limitsOf(options);
      return this.#points.has(state, this.#key, seq, versionMax, atMs);
    } catch (error) {
      throw reasonOf(this.#control, 'has', error);
    } finally {
      this.#end();
    }
  }

  /**
   * Returns the rows of a range from a consistent snapshot; see ScanOptions. Close the scan if you do not read it to
   * the end.
   */
  scan(options: ScanOptions = {}): Scan {
    checkNames(options, NAMES.scan);
    const plan = scanPlanOf(options);
    const state = this.#begin('scan');
    try {
      const { seq, atMs } = this.#limitsOf(options);
      const query = rowQueryOf(options, seq, atMs === 0 ? this.#env.clock.nowMs() : atMs);
      const cursor = plan.isReverse ? openVisible(state, query) : openFlat(state, query);
      const { epoch, tree } = this.#tailer;
      const control = this.#control;
      const hold = new EpochHold(state, cursor, this.#holds, epoch, control, () => this.#end());
      const reused = options.reuse === true ? new ReusedRows(this.#rowMemory) : undefined;
      return new Scan(cursor, plan, tree.valueLog, this.#rowMemory, this.#env.clock, hold, reused);
    } catch (error) {
      throw reasonOf(this.#control, 'scan', error);
    } finally {
      this.#end();
    }
  }

  /** Takes a snapshot for use with this reader. @throws BusyError if too many snapshots are open */
  snapshot(): Snapshot {
    this.#begin('snapshot');
    try {
      return this.#snapshots.pin(() => this.#env.clock.nowMs());
    } catch (error) {
      throw reasonOf(this.#control, 'snapshot', error);
    } finally {
      this.#end();
    }
  }

  /** Detaches from the database, which stays open, and closes this reader's scans and snapshots. Idempotent. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const hold of [...this.#holds]) hold.release(readerClosed);
    this.#snapshots.closeAll();
    this.#tailer.close();
    this.#control.leave();
    this.#channel.close();
  }

  /** Calls `close` at the end of a `using` block. */
  [Symbol.dispose](): void {
    this.close();
  }

  /** Installs a state that was posted between reads, so that the files of the previous state can be closed. */
  #refresh(): void {
    try {
      if (!this.#isClosed) this.#begin('refresh');
    } catch {
      // The next read hits the same error, and has a caller to report it to.
    } finally {
      this.#end();
    }
  }

  /** Begins a call: pins the current state and takes a new read point. @throws ClosedError */
  #begin(call: string): ReadState {
    const control = this.#control;
    const tailer = this.#tailer;
    if (++this.#calls % ALIVE_CALLS === 0) this.#checkOtherThreads();
    if (this.#isClosed) throw readerClosed(call);
    if (control.isClosed) throw new ClosedError(call);
    const next = this.#nextReadPoint;
    try {
      do {
        control.hold(this.#lowestEpoch(tailer.epoch));
        if (control.epoch !== tailer.epoch) tailer.takeOver(this.#channel);
        control.look(next);
        // Retry if the state has changed, because it must contain everything that is visible at the read point.
      } while (control.epoch !== tailer.epoch);
    } catch (error) {
      this.#end();
      throw reasonOf(control, call, error);
    }
    const { rows } = tailer.blockCache;
    if (!rows.isEmpty && !control.written(this.#readPoint, next, this.#forget)) rows.clear();
    tailer.refreshRangeTombstones();
    this.#nextReadPoint = this.#readPoint;
    this.#readPoint = next;
    return tailer.state;
  }

  #checkOtherThreads(): void {
    const nowMs = this.#env.clock.monotonicMs();
    if (nowMs - this.#aliveMs < ALIVE_MS) return;
    this.#aliveMs = nowMs;
    this.#control.lookIfClosed();
    this.#tailer.trimFiles();
  }

  #end(): void {
    this.#control.hold(this.#holds.size === 0 ? 0 : this.#lowestEpoch(SEQ_MAX));
  }

  /** Returns the minimum of `epoch` and the epochs of all open scans. */
  #lowestEpoch(epoch: number): number {
    let lowest = epoch;
    for (const hold of this.#holds) lowest = Math.min(lowest, hold.epoch);
    return lowest;
  }

  #get(state: ReadState, key: Key, options?: GetOptions): Uint8Array | undefined {
    if (options === undefined) {
      this.#key.encode(FAMILY_DEFAULT, key);
      return this.#points.get(state, this.#key, this.#readPoint.seq, SEQ_MAX, 0, true);
    }
    this.#key.encode(familyOf(options, NAMES.get), key);
    const at = this.#limitsOf(options);
    if (options.reuse === true) return this.#points.getReused(state, this.#key, at);
    return this.#points.get(state, this.#key, at.seq, at.versionMax, at.atMs, at.isNewest);
  }

  #limitsOf(options: ReadOptions): ReadLimits {
    return limitsOf(options, this.#snapshots, this.#readPoint.seq);
  }
}

const readerClosed = (call: string): Error => new ClosedError(call, 'reader');

/** If the database has been closed, its files may be gone, so report a ClosedError instead of the resulting error. */
function reasonOf(control: ReadControl, call: string, error: unknown): unknown {
  return control.lookIfClosed() ? new ClosedError(call) : error;
}

/** Sizes of a reader's own caches. */
export interface AttachOptions {
  /** Size of the cache of rows and blocks, in bytes. The default is that of `open`. */
  readonly cacheBytes?: number | undefined;
  /** Size of the cache of table indexes and filters, in bytes. The default is that of `open`. */
  readonly indexCacheBytes?: number | undefined;
}

const ATTACH_NAMES: ReadonlySet<string> = new Set(['cacheBytes', 'indexCacheBytes']);

/** Implements `attach` with an environment of the caller's choice. */
export function attachWith(env: Env, handle: DbHandle, options: AttachOptions = {}): Reader {
  const { threads } = env;
  checkHandle(handle);
  const settings = settingsOf(env, handle, options);
  if (threads === undefined) throw invalid('this environment has no threads');
  if (threads.current === handle.thread) {
    throw invalid('this thread has the database open', { hint: 'Read with the database itself' });
  }
  if (threads.canTake?.() === false) {
    throw invalid('this runtime cannot read a BroadcastChannel synchronously', {
      hint: 'Use Node.js, or open the workdir in this thread with readOnly: true',
    });
  }
  const control = new ReadControl(handle.control, () => threads.isAlive(handle.thread));
  if (control.lookIfClosed()) throw new ClosedError('attach');
  if (!control.enter(threads.current)) {
    throw busy('attach', 'threads that read', READERS_MAX);
  }
  const unlocked = handle.encryption === undefined ? env : withSentEncryption(env, handle.encryption);
  const tailer = new StateTailer(unlocked, handle, settings, control);
  const channel = threads.join(handle.channel, (message) => tailer.receive(message));
  try {
    greet(env.clock, threads, control, channel, tailer);
    return new Reader(env, control, tailer, channel, handle.workdir);
  } catch (error) {
    tailer.close();
    control.leave();
    channel.close();
    throw error;
  }
}

/**
 * Requests the current state from the writer, and blocks until it arrives. @throws ClosedError, NokvError NOKV_TIMEOUT
 */
function greet(
  clock: Clock,
  threads: Threads,
  control: ReadControl,
  channel: ThreadChannel,
  tailer: StateTailer,
): void {
  // Pin every state that is posted from now on, until one has been installed.
  control.hold(1);
  let answers = control.answers;
  channel.post(GREETING);
  const deadlineMs = clock.monotonicMs() + ANSWER_MS;
  while (tailer.epoch === 0) {
    control.waitForAnswer(answers, PAUSE_MS);
    if (control.lookIfClosed()) throw new ClosedError('attach');
    // Avoid a deadlock: the other thread may itself be attaching to a database that this thread has open.
    threads.hearAll();
    if (clock.monotonicMs() > deadlineMs) {
      throw new TimeoutError('Cannot attach: the thread of the database does not answer', {
        hint: 'That thread must keep its event loop running while this one attaches',
        outcome: 'none',
      });
    }
    answers = control.answers;
    tailer.takeOver(channel);
  }
  control.hold(0);
}

/** @throws TypeError for an unknown name, NokvError NOKV_INVALID for a bad value */
function settingsOf(env: Env, { workdir }: DbHandle, given: AttachOptions): TailerOptions {
  checkNames(given, ATTACH_NAMES);
  const options = resolveOptions(given, env);
  return {
    cacheBytes: options.cacheBytes,
    tableCache: tableCacheFor(env, workdir, options, given),
  };
}

function checkHandle(handle: DbHandle): void {
  if (!isSharedMemory((handle as DbHandle | null | undefined)?.control)) {
    throw typeError('Cannot attach: the first argument must be db.handle');
  }
  if (handle.nokv !== SHARED_FORMAT) throw invalid('the database was opened by another version of nokv');
}

function invalid(why: string, init: { readonly hint?: string } = {}): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot attach: ${why}`, init);
}

function busy(call: string, what: string, limit: number): BusyError {
  return new BusyError(`Cannot ${call}: there are ${limit} ${what}`, {
    queue: what,
    limit,
    backoffMs: 100,
  });
}
