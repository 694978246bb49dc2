/**
 * A database that another thread of this process has open, read from this one: without a message, from the same memtables and
 * files, at the newest moment or that of a snapshot. Caches are this reader's own: rows are what the keys held when they were
 * read, and the writer tells which keys it has written since.
 *
 * Each call is one moment: it takes the state that is current then, and holds it until it is over. So does a scan until it ends.
 */
import type { Clock, Env, ThreadChannel, Threads } from '../../base/env.js';
import { BusyError, ClosedError, NokvError, TimeoutError } from '../../base/errors.js';
import { SEQ_MAX } from '../../base/limits.js';
import { isSharedMemory } from '../../base/realms.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { FAMILY_DEFAULT, KeyBuffer } from '../key.js';
import { resolveOptions } from '../options.js';
import { openVisible } from '../read/open-visible.js';
import { limitsOf } from '../read/read-limits.js';
import { Hold, PointReader, type ReadLimits, type ReadState } from '../read/read-view.js';
import {
  checkKeys,
  checkNames,
  familyOf,
  type Key,
  NAMES,
  type ReadOptions,
  type ScanOptions,
} from '../requests.js';
import { Scan, scanPlanOf } from '../read/scan.js';
import { type Snapshot, SnapshotRegistry } from '../read/snapshot.js';
import { ReusedMemory, ROW_BALLAST_WORDS, ValueMemory } from '../read/value-memory.js';
import { StateFollower, type FollowerOptions } from './follower.js';
import { type DbHandle, GREETING, SHARED_FORMAT } from './messages.js';
import { type Moment, ReadControl } from './read-control.js';
import { READERS_MAX, SNAPSHOTS_MAX } from './words.js';

/** How long the thread of the database may take to answer a new reader. */
const ANSWER_MS = 30_000;
/** Meanwhile: between two looks at what others want of this thread. */
const PAUSE_MS = 10;
/** Between two looks at whether the thread of the database is still there, and calls between two looks at the clock. */
const ALIVE_MS = 250;
const ALIVE_CALLS = 8;

/** What is open keeps the state of its epoch, until the database is closed. */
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

/** Snapshots of a reader: the writer keeps what they see. */
class PinnedSnapshots extends SnapshotRegistry {
  readonly #control: ReadControl;
  readonly #places: Map<Snapshot, number>;

  constructor(control: ReadControl) {
    super();
    this.#control = control;
    this.#places = new Map();
  }

  /** @throws BusyError */
  pin(nowMs: () => number): Snapshot {
    const moment = { seq: 0, createdMs: 0 };
    const place = this.#control.pin(nowMs, moment);
    if (place === undefined) {
      throw busy('open snapshot', 'snapshots of other threads', SNAPSHOTS_MAX);
    }
    const snapshot = this.create(moment.seq, moment.createdMs);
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
  readonly #follower: StateFollower;
  readonly #snapshots: PinnedSnapshots;
  readonly #points: PointReader;
  readonly #key: KeyBuffer;
  /** Rows of all scans. */
  readonly #rowMemory: ValueMemory;
  readonly #holds: Set<EpochHold>;
  /** Of the last read: the rows in the cache are of then. */
  #moment: Moment;
  #nextMoment: Moment;
  readonly #forget: (hash: number) => void;
  #calls: number;
  /** When the thread of the database was last seen; monotonic. */
  #aliveMs: number;
  #isClosed: boolean;

  /** Use `attach`. */
  constructor(
    env: Env,
    control: ReadControl,
    follower: StateFollower,
    channel: ThreadChannel,
    workdir: string,
  ) {
    const { rows } = follower.blockCache;
    this.workdir = workdir;
    this.#env = env;
    this.#control = control;
    this.#channel = channel;
    this.#follower = follower;
    this.#snapshots = new PinnedSnapshots(control);
    this.#points = new PointReader(follower.tree.valueLog, rows, undefined, () =>
      env.clock.nowMs(),
    );
    this.#key = new KeyBuffer();
    this.#rowMemory = new ValueMemory(ROW_BALLAST_WORDS);
    this.#holds = new Set();
    this.#moment = { seq: 0, writes: 0, clears: 0 };
    this.#nextMoment = { seq: 0, writes: 0, clears: 0 };
    this.#forget = (hash) => rows.remove(hash);
    this.#calls = 0;
    this.#aliveMs = env.clock.monotonicMs();
    this.#isClosed = false;
    follower.onHeard = () => this.#refresh();
  }

  /**
   * The newest value of a key, bytes of the caller's own, or undefined.
   * @throws CorruptionError, ClosedError, TypeError or RangeError for a bad key
   */
  get(key: Key, options?: ReadOptions): Uint8Array | undefined {
    const state = this.#begin('get');
    try {
      return this.#get(state, key, options);
    } catch (error) {
      throw reasonOf(this.#control, 'get', error);
    } finally {
      this.#end();
    }
  }

  /** The values of several keys as of one moment, in their order. */
  getMany(keys: readonly Key[], options: ReadOptions = {}): (Uint8Array | undefined)[] {
    const state = this.#begin('getMany');
    try {
      const checked = checkKeys(keys);
      if (checked.length === 0) return [];
      const family = familyOf(options, NAMES.read);
      return this.#points.getMany(state, family, checked, this.#momentOf(options));
    } catch (error) {
      throw reasonOf(this.#control, 'getMany', error);
    } finally {
      this.#end();
    }
  }

  /** Is there a value? Reads no value-log file. */
  has(key: Key, options: ReadOptions = {}): boolean {
    const state = this.#begin('has');
    try {
      this.#key.encode(familyOf(options, NAMES.read), key);
      const { seq, atMs, versionMax } = this.#momentOf(options);
      return this.#points.has(state, this.#key, seq, versionMax, atMs);
    } catch (error) {
      throw reasonOf(this.#control, 'has', error);
    } finally {
      this.#end();
    }
  }

  /** Rows of a range as of one moment; see ScanOptions. Close it when it is not read to its end. */
  scan(options: ScanOptions = {}): Scan {
    checkNames(options, NAMES.scan);
    const plan = scanPlanOf(options);
    const state = this.#begin('scan');
    try {
      const { seq, atMs } = this.#momentOf(options);
      const cursor = openVisible(state, options, seq, atMs === 0 ? this.#env.clock.nowMs() : atMs);
      const { epoch, tree } = this.#follower;
      const control = this.#control;
      const hold = new EpochHold(state, cursor, this.#holds, epoch, control, () => this.#end());
      const { buffers } = this.#follower.blockCache;
      const memory = options.reuse === true ? new ReusedMemory(buffers) : this.#rowMemory;
      return new Scan(cursor, plan, tree.valueLog, memory, this.#env.clock, hold);
    } catch (error) {
      throw reasonOf(this.#control, 'scan', error);
    } finally {
      this.#end();
    }
  }

  /** Pins the present: reads of this reader with it repeat until it is closed. @throws BusyError when there are too many */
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

  /** Lets go of the database, which stays open. Ends what is open here. Idempotent. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const hold of [...this.#holds]) hold.release(readerClosed);
    this.#snapshots.closeAll();
    this.#follower.close();
    this.#control.leave();
    this.#channel.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /** A state was posted while nothing is read here: what the one before had open can go. */
  #refresh(): void {
    try {
      if (!this.#isClosed) this.#begin('hear');
    } catch {
      // The next call meets it, and somebody who is told.
    } finally {
      this.#end();
    }
  }

  /** Begins a call: makes the present the moment that it reads at. @throws ClosedError */
  #begin(call: string): ReadState {
    const control = this.#control;
    const follower = this.#follower;
    if (++this.#calls % ALIVE_CALLS === 0) this.#checkOtherThreads();
    if (this.#isClosed) throw readerClosed(call);
    if (control.isClosed) throw new ClosedError(call);
    const next = this.#nextMoment;
    try {
      do {
        control.hold(this.#lowestEpoch(follower.epoch));
        if (control.epoch !== follower.epoch) follower.takeOver(this.#channel);
        control.look(next);
        // What is visible by now must be in this state.
      } while (control.epoch !== follower.epoch);
    } catch (error) {
      this.#end();
      throw reasonOf(control, call, error);
    }
    const { rows } = follower.blockCache;
    if (!rows.isEmpty && !control.written(this.#moment, next, this.#forget)) rows.clear();
    follower.refreshRangeTombstones();
    this.#nextMoment = this.#moment;
    this.#moment = next;
    return follower.state;
  }

  #checkOtherThreads(): void {
    const nowMs = this.#env.clock.monotonicMs();
    if (nowMs - this.#aliveMs < ALIVE_MS) return;
    this.#aliveMs = nowMs;
    this.#control.lookIfClosed();
    this.#follower.trimFiles();
  }

  #end(): void {
    this.#control.hold(this.#holds.size === 0 ? 0 : this.#lowestEpoch(SEQ_MAX));
  }

  /** Of what is open, and of `epoch`. */
  #lowestEpoch(epoch: number): number {
    let lowest = epoch;
    for (const hold of this.#holds) lowest = Math.min(lowest, hold.epoch);
    return lowest;
  }

  #get(state: ReadState, key: Key, options?: ReadOptions): Uint8Array | undefined {
    if (options === undefined) {
      this.#key.encode(FAMILY_DEFAULT, key);
      return this.#points.get(state, this.#key, this.#moment.seq, SEQ_MAX, 0, true);
    }
    this.#key.encode(familyOf(options, NAMES.read), key);
    const { seq, atMs, versionMax, isNewest } = this.#momentOf(options);
    return this.#points.get(state, this.#key, seq, versionMax, atMs, isNewest);
  }

  #momentOf(options: ReadOptions): ReadLimits {
    return limitsOf(options, this.#snapshots, this.#moment.seq);
  }
}

const readerClosed = (call: string): Error => new ClosedError(call, 'reader');

/** Files of a database that was closed meanwhile may be gone. */
function reasonOf(control: ReadControl, call: string, error: unknown): unknown {
  return control.lookIfClosed() ? new ClosedError(call) : error;
}

/** Sizes of a reader's own caches. */
export interface AttachOptions {
  /** Rows and blocks, bytes. Default 64 MiB. */
  readonly cacheBytes?: number;
  /** Indexes and filters of tables, bytes. Default 64 MiB. */
  readonly indexCacheBytes?: number;
}

const ATTACH_NAMES: ReadonlySet<string> = new Set(['cacheBytes', 'indexCacheBytes']);

/** As `attach` of the library, with an environment of the caller's. */
export function attachWith(env: Env, handle: DbHandle, options: AttachOptions = {}): Reader {
  const { threads } = env;
  checkHandle(handle);
  const settings = settingsOf(options);
  if (threads === undefined) throw invalid('this environment has no threads');
  if (threads.current === handle.thread) {
    throw invalid('this thread has the database open', { hint: 'Read with the database itself' });
  }
  const control = new ReadControl(handle.control, () => threads.isAlive(handle.thread));
  if (control.lookIfClosed()) throw new ClosedError('attach');
  if (!control.enter(threads.current)) {
    throw busy('attach', 'threads that read', READERS_MAX);
  }
  const follower = new StateFollower(env, handle, settings, control);
  const channel = threads.join(handle.channel, (message) => follower.hear(message));
  try {
    greet(env.clock, threads, control, channel, follower);
    return new Reader(env, control, follower, channel, handle.workdir);
  } catch (error) {
    follower.close();
    control.leave();
    channel.close();
    throw error;
  }
}

/** Asks for the state of now, and waits for it. @throws ClosedError, NokvError NOKV_TIMEOUT */
function greet(
  clock: Clock,
  threads: Threads,
  control: ReadControl,
  channel: ThreadChannel,
  follower: StateFollower,
): void {
  // Everything that is posted from here on stays until it is taken over.
  control.hold(1);
  let answers = control.answers;
  channel.post(GREETING);
  const deadlineMs = clock.monotonicMs() + ANSWER_MS;
  while (follower.epoch === 0) {
    control.waitForAnswer(answers, PAUSE_MS);
    if (control.lookIfClosed()) throw new ClosedError('attach');
    // The other thread may be waiting for an answer of a database that this one has open.
    threads.hearAll();
    if (clock.monotonicMs() > deadlineMs) {
      throw new TimeoutError('Cannot attach: the thread of the database does not answer', {
        hint: 'It must not wait for this thread without turns of its event loop',
        outcome: 'none',
      });
    }
    answers = control.answers;
    follower.takeOver(channel);
  }
  control.hold(0);
}

/** @throws TypeError for an unknown name, NokvError NOKV_INVALID for a bad value */
function settingsOf(options: AttachOptions): FollowerOptions {
  checkNames(options, ATTACH_NAMES);
  return resolveOptions(options);
}

function checkHandle(handle: DbHandle): void {
  if (!isSharedMemory((handle as DbHandle | null | undefined)?.control)) {
    throw new TypeError('Cannot attach: the handle of a database is needed, db.handle');
  }
  if (handle.nokv !== SHARED_FORMAT)
    throw invalid('the database was opened by another version of nokv');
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
