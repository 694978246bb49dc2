/**
 * Asynchronous point reads. A read sees the database as of its call, whenever it completes: it keeps the sequence
 * number and the time of the call, and retains the memtables, tables and value-log segments while it waits for the
 * disk. Later writes, compactions and the closing of its snapshot therefore do not affect it.
 *
 * The methods return a promise only if the read has to wait for the disk.
 */

import { checkKeys } from '../../base/arguments/checks.js';
import { familyOf } from '../../base/arguments/families.js';
import { NAMES } from '../../base/arguments/option-names.js';
import type { Key } from '../../base/arguments/types.js';
import { detach } from '../../base/bytes/bytes.js';
import type { Clock } from '../../base/env.js';
import { ClosedError } from '../../base/errors.js';
import { SEQ_MAX } from '../../base/limits.js';
import { ABORTED, LOOKUP } from '../async/async-read.js';
import type { DiskReads } from '../async/disk-reads.js';
import { KeyBuffer } from '../key.js';
import type { PointReader, ReadState } from '../read-state/read-view.js';
import type { SnapshotRegistry } from '../read-state/snapshot.js';
import type { ReadOptions } from '../requests.js';
import { limitsOf } from './read-limits.js';

export interface AsyncPointReaderHost {
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly reads: DiskReads;
  readonly reader: PointReader;
  readonly snapshots: SnapshotRegistry;
  /** Undefined once the database is closed. */
  state(): ReadState | undefined;
  /** Like `state`, at the start of a read. A member of a shared database first follows the owner. */
  newestState(options: ReadOptions): ReadState | undefined;
  visibleSeq(): number;
}

/** What one call sees. */
interface View {
  readonly family: number;
  readonly state: ReadState;
  readonly seq: number;
  readonly versionMax: number;
  /** The wall time at which expiry is evaluated. */
  readonly createdMs: number;
  /** True if the call has named neither a snapshot nor a version. */
  readonly isNewest: boolean;
}

type Lookup<T> = (view: View, key: Key) => T;
type Value = Uint8Array | undefined;

/** The keys of one call that wait for the disk at the same time. */
const CONCURRENT_KEYS_MAX = 64;

export class AsyncPointReader {
  readonly #host: AsyncPointReaderHost;
  readonly #key = new KeyBuffer();
  /** The calls that wait for the disk. */
  #waiting = 0;
  /** Set by `drain`. */
  #onDrained: (() => void) | undefined = undefined;

  constructor(host: AsyncPointReaderHost) {
    this.#host = host;
  }

  /** True if recent reads were so slow that a caller who can wait should use this reader instead of blocking. */
  get isDiskSlow(): boolean {
    return this.#host.reads.isSlow;
  }

  /** @throws (or rejects with) the errors of `Db.get` */
  get(key: Key, options: ReadOptions = {}): Value | Promise<Value> {
    const view = this.#viewOf('get', options);
    if (this.#onDrained !== undefined) return this.#get(view, key);
    let own = key;
    const value = this.#host.reads.newRead(LOOKUP).run(() => this.#get(view, own));
    if (!(value instanceof Promise)) return value;
    own = copyOf(key);
    return this.#retainUntil(value, view.state);
  }

  /** @throws (or rejects with) the errors of `Db.getMany` */
  getMany(keys: readonly Key[], options: ReadOptions = {}): Value[] | Promise<Value[]> {
    return this.#readEach('get', keys, options, this.#get);
  }

  /** Returns for each key whether it exists. @throws (or rejects with) the errors of `Db.has` */
  hasMany(keys: readonly Key[], options: ReadOptions = {}): boolean[] | Promise<boolean[]> {
    return this.#readEach('has', keys, options, this.#has);
  }

  /**
   * Resolves when no call waits for the disk. Later calls block, so that they cannot hold off the closing of the
   * database.
   */
  drain(): Promise<void> {
    return new Promise((resolve) => {
      this.#onDrained = resolve;
      if (this.#waiting === 0) resolve();
    });
  }

  #viewOf(call: string, options: ReadOptions): View {
    const host = this.#host;
    const state = host.newestState(options);
    if (state === undefined) throw new ClosedError(call);
    const family = familyOf(options, NAMES.read);
    const at = limitsOf(options, host.snapshots, host.visibleSeq());
    const { seq, versionMax, isNewest } = at;
    const createdMs = at.atMs || host.clock.nowMs();
    return { family, state: at.pinned?.state ?? state, seq, versionMax, createdMs, isNewest };
  }

  #readEach<T>(call: string, given: readonly Key[], options: ReadOptions, lookUp: Lookup<T>): T[] | Promise<T[]> {
    const keys = checkKeys(given);
    if (keys.length === 0) return [];
    const view = this.#viewOf(call, options);
    if (this.#onDrained !== undefined) return keys.map((key) => lookUp(view, key));
    const probe = this.#host.reads.newRead(LOOKUP);
    const results: T[] = [];
    for (const key of keys) {
      const result = probe.attempt(() => lookUp(view, key));
      if (result === ABORTED) break;
      results.push(result);
    }
    if (results.length === keys.length) return results;
    const rest = keys.slice(results.length).map((key) => {
      // A bad key must fail the call now, and must not be copied.
      this.#key.encode(view.family, key);
      return copyOf(key);
    });
    const all = this.#readConcurrently(view, rest, lookUp).then((more) => results.concat(more));
    return this.#retainUntil(all, view.state);
  }

  /** Each key gets a read of its own, so that its fetched bytes are dropped as soon as its result is known. */
  async #readConcurrently<T>(view: View, keys: readonly Key[], lookUp: Lookup<T>): Promise<T[]> {
    const results = new Array<T>(keys.length);
    const errors: unknown[] = [];
    let next = 0;
    const work = async (): Promise<void> => {
      try {
        while (next < keys.length && errors.length === 0) {
          const index = next++;
          const result = this.#host.reads.newRead(LOOKUP).run(() => lookUp(view, keys[index] as Key));
          results[index] = result instanceof Promise ? await result : result;
        }
      } catch (error) {
        errors.push(error);
      }
    };
    // After an error too, every lookup must end before the caller releases the state.
    await Promise.all(Array.from({ length: Math.min(keys.length, CONCURRENT_KEYS_MAX) }, work));
    if (errors.length > 0) throw errors[0];
    return results;
  }

  async #retainUntil<T>(result: Promise<T>, state: ReadState): Promise<T> {
    state.retain();
    this.#waiting++;
    try {
      return await result;
    } finally {
      if (--this.#waiting === 0) this.#onDrained?.();
      state.release();
    }
  }

  /** The row cache belongs to the current state, so a view of another state bypasses it. */
  readonly #get: Lookup<Value> = (view, key) => {
    const { reader } = this.#host;
    const { state, seq, versionMax, createdMs } = view;
    this.#key.encode(view.family, key);
    if (state !== this.#host.state()) return reader.getPinned(view, this.#key, versionMax);
    const isNewest = view.isNewest && this.#isUnchanged(view, this.#key);
    return reader.get(state, this.#key, seq, versionMax, createdMs, isNewest);
  };

  readonly #has: Lookup<boolean> = ({ family, state, seq, versionMax, createdMs }, key) => {
    this.#key.encode(family, key);
    const pinned = state === this.#host.state() ? undefined : state;
    return this.#host.reader.has(state, this.#key, seq, versionMax, createdMs, pinned);
  };

  /**
   * True if the key has not been written since the call, so that its value may enter the row cache. The state must be
   * current.
   */
  #isUnchanged({ state, seq }: View, key: KeyBuffer): boolean {
    const visibleSeq = this.#host.visibleSeq();
    if (visibleSeq === seq) return true;
    // An ingest adds its tables to the state before their rows become visible, so the call may have begun in between.
    if (state.tree.version.lastSeq > seq) return false;
    return [state.active, ...state.sealed].every(
      ({ memtable }) =>
        memtable.rangeTombstones.length === 0 &&
        memtable.findVisible(key, visibleSeq, SEQ_MAX) === memtable.findVisible(key, seq, SEQ_MAX),
    );
  }
}

/** The caller may modify its key once the call has returned. */
function copyOf(key: Key): Key {
  return typeof key === 'string' ? key : detach(key, 0, key.length);
}
