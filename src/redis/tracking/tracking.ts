/**
 * Client-side caching: notifies clients when keys that they have read change. See docs/guides/redis-pubsub.md.
 *
 * Invariant: every reply that becomes stale is followed by an invalidation. A spurious invalidation does no harm, so
 * the messages do not wait for commits. On a cluster, the writes of other gateways arrive through the relay.
 */

import type { Clock, Timer } from '../../base/env.js';
import { MIB } from '../../base/limits.js';
import type { MemorySize } from '../../base/memory-size.js';
import { runSoon } from '../../base/time/microtask.js';
import { type Backend, type KeyspaceView, type StoredValue, type View, watchName } from '../backend.js';
import { setLongTimer } from '../long-timer.js';
import type { StopListening } from '../relay.js';
import { keyOfRow } from '../rows/row-keys.js';
import { type Fingerprint, fingerprintOf, RecentChanges } from './recent-changes.js';
import { RecordingView } from './recording-view.js';
import type { CachingClient, Tracker } from './tracker.js';

/** A smaller jump of the wall clock only delays the messages about expired keys by as much. */
const CLOCK_JUMP_MS = 1000;

const TABLE_BYTES_MAX = 256 * MIB;
/** The approximate memory for one reader of one row, excluding the name. */
const ITEM_BYTES = 768;
/** A full table is cut to this share, so that the next read does not have to cut again. */
const SHARE_KEPT = 0.99;

export interface TrackingHost {
  readonly backend: Backend;
  readonly clock: Clock;
  readonly clients: ReadonlyMap<number, CachingClient>;
  readonly config: { readonly trackedKeysMax: number; readonly memory: MemorySize };
}

/** The keys that one run of a closure has read and written. */
export type Accesses = Pick<RecordingView, 'writes' | 'reads' | 'hasCleared'>;

export interface TrackedClosure {
  readonly tracksReads: boolean;
  /** Takes the accesses of a run at a leader, in place of `record`. */
  adopt(accesses: Accesses): void;
  /** Wraps the view of each run of the closure. */
  record(view: View): View;
  /** Called when the last run has succeeded or has replied with a Redis error. */
  finish(): void;
}

interface Reading {
  seen: Fingerprint;
  readonly expiry: Timer | undefined;
}

export class Tracking {
  readonly trackers = new Set<Tracker>();
  readonly keys: TrackedKeys;
  readonly #host: TrackingHost;
  /** The trackers in BCAST mode. */
  readonly #listeners = new Set<Tracker>();
  readonly #recent = new RecentChanges();
  /** The names of the keys whose invalidation is still to be sent to each tracker. Null stands for all keys. */
  readonly #unsent = new Map<Tracker, Set<string> | null>();
  #stopChanges: StopListening | undefined;
  #stopExpiry: StopListening | undefined;
  /** Wall time minus monotonic time, a second ago. */
  #clockOffsetMs: number;

  constructor(host: TrackingHost) {
    this.#host = host;
    this.#clockOffsetMs = host.clock.nowMs() - host.clock.monotonicMs();
    this.keys = new TrackedKeys(host.clock, host.config.memory.heapBytes, (tracker, name) =>
      this.#notify(tracker, keyName(name)),
    );
  }

  get prefixCount(): number {
    return new Set([...this.#listeners].flatMap(({ prefixes }) => prefixes)).size;
  }

  start(tracker: Tracker): void {
    tracker.client.tracker = tracker;
    this.trackers.add(tracker);
    if (tracker.mode !== 'bcast') return;
    this.#listeners.add(tracker);
    this.#followCluster();
    this.#stopExpiry ??= this.#host.backend.relay?.watchExpiry((row) => this.onExpired(row));
  }

  stop(client: CachingClient): void {
    const { tracker } = client;
    if (tracker === undefined) return;
    client.tracker = undefined;
    this.keys.removeReader(tracker);
    this.trackers.delete(tracker);
    this.#listeners.delete(tracker);
    if (this.#listeners.size > 0) return;
    this.#stopExpiry?.();
    this.#stopExpiry = undefined;
    if (this.trackers.size > 0) return;
    this.#stopChanges?.();
    this.#stopChanges = undefined;
  }

  /** Called before any client's closure is submitted to the backend. Returns undefined if no client tracks keys. */
  begin(caller: Tracker | undefined): TrackedClosure | undefined {
    return this.trackers.size === 0 ? undefined : this.#track(caller);
  }

  #track(caller: Tracker | undefined): TrackedClosure {
    const reader = caller?.tracksReads === true ? caller : undefined;
    if (reader !== undefined) this.#followCluster();
    const { seq } = this.#recent;
    let last: Accesses | undefined;
    return {
      tracksReads: reader !== undefined,
      adopt: (accesses) => void (last = accesses),
      record: (view) => (last = new RecordingView(view as KeyspaceView, reader !== undefined)),
      finish: () => {
        if (last === undefined) return;
        this.#applyWrites(last, caller);
        if (reader !== undefined && this.trackers.has(reader)) this.#applyReads(last, reader, seq);
      },
    };
  }

  #applyWrites({ writes, hasCleared }: Accesses, caller: Tracker | undefined): void {
    if (hasCleared) this.#invalidateAll();
    const spared = caller?.isNoLoop === true ? caller : undefined;
    for (const [name, wasRead] of writes) {
      if (spared !== undefined) this.keys.remove(name, spared);
      else if (wasRead && caller !== undefined) this.#notify(caller, keyName(name));
      this.keys.invalidate(name);
      if (this.#host.backend.relay === undefined) this.#broadcast(name, spared);
    }
  }

  #applyReads({ reads }: Accesses, reader: Tracker, seq: number): void {
    for (const [name, { seen, ttlMs }] of reads) {
      const isStale = this.#recent.mayBeStale(Buffer.from(name, 'latin1'), seq, seen);
      if (isStale) this.#notify(reader, keyName(name));
      else this.keys.add(name, reader, seen, ttlMs);
    }
    this.keys.trim(this.#host.config.trackedKeysMax);
  }

  /**
   * Notes the keys of a blocking read. It has no slot in the reply queue yet, so invalidations can overtake its reply.
   */
  onBlocked(tracker: Tracker, keys: readonly Uint8Array[]): void {
    for (const key of keys) tracker.awaited.set(watchName(key), false);
  }

  /** Called once the reply is queued. Repeats the invalidations that overtook it. */
  onUnblocked(tracker: Tracker): void {
    for (const [name, isOvertaken] of tracker.awaited) if (isOvertaken) this.#notify(tracker, name);
    tracker.awaited.clear();
  }

  /** When the wall clock jumps ahead, as after a suspend, keys expire before their timers fire. */
  onSecond(): void {
    const { clock } = this.#host;
    const offsetMs = clock.nowMs() - clock.monotonicMs();
    if (offsetMs - this.#clockOffsetMs > CLOCK_JUMP_MS) this.#invalidateAll();
    this.#clockOffsetMs = offsetMs;
  }

  onExpired(row: Uint8Array): void {
    if (this.#listeners.size > 0) this.#broadcast(watchName(row), undefined);
  }

  #followCluster(): void {
    this.#stopChanges ??= this.#host.backend.relay?.watchKeys(
      (row, value) => this.#onClusterWrite(row, value),
      () => {
        this.#recent.addGap();
        this.#invalidateAll();
      },
      true,
    );
  }

  #onClusterWrite(row: Uint8Array, value: StoredValue | undefined): void {
    const name = watchName(row);
    const current = fingerprintOf(row, value);
    this.#recent.add(row, current);
    this.keys.invalidate(name, current);
    this.#broadcast(name, undefined);
  }

  #broadcast(rowName: string, spared: Tracker | undefined): void {
    if (this.#listeners.size === 0) return;
    const name = keyName(rowName);
    for (const tracker of this.#listeners) {
      const isWanted = tracker.prefixes.some((prefix) => name.startsWith(prefix));
      if (isWanted && tracker !== spared) this.#notify(tracker, name);
    }
  }

  #invalidateAll(): void {
    for (const tracker of this.trackers) {
      this.keys.removeReader(tracker);
      this.#notify(tracker, null);
    }
  }

  /** Sends later, because the reply of the running command must go first. */
  #notify(tracker: Tracker, name: string | null): void {
    if (this.#unsent.size === 0) runSoon(() => this.#send());
    const names = this.#unsent.get(tracker);
    if (name === null || names === null) this.#unsent.set(tracker, null);
    else this.#unsent.set(tracker, (names ?? new Set<string>()).add(name));
  }

  #send(): void {
    for (const [tracker, names] of this.#unsent) {
      if (this.trackers.has(tracker)) tracker.send(names, this.#host.clients);
    }
    this.#unsent.clear();
  }
}

function keyName(rowName: string): string {
  return watchName(keyOfRow(Buffer.from(rowName, 'latin1')));
}

/**
 * The rows that clients may have in their caches. A row leaves when it changes or expires, or when the table is full.
 */
class TrackedKeys {
  /** Pairs of row and reader. */
  items = 0;
  readonly #clock: Clock;
  readonly #bytesMax: number;
  readonly #onInvalid: (tracker: Tracker, name: string) => void;
  /** By the name of the row, oldest first. */
  readonly #keys = new Map<string, Map<Tracker, Reading>>();
  #bytes = 0;

  constructor(clock: Clock, heapBytes: number, onInvalid: (tracker: Tracker, name: string) => void) {
    this.#clock = clock;
    this.#bytesMax = Math.min(TABLE_BYTES_MAX, heapBytes / 8);
    this.#onInvalid = onInvalid;
  }

  get size(): number {
    return this.#keys.size;
  }

  add(name: string, tracker: Tracker, seen: Fingerprint, ttlMs: number | undefined): void {
    const readers = this.#keys.get(name) ?? new Map<Tracker, Reading>();
    const earlier = readers.get(tracker);
    if (earlier !== undefined) {
      // The client may now have either value in its cache.
      if (earlier.seen !== seen) earlier.seen = undefined;
      return;
    }
    const expiry = ttlMs === undefined ? undefined : setLongTimer(this.#clock, ttlMs, () => this.invalidate(name));
    this.#keys.set(name, readers.set(tracker, { seen, expiry }));
    tracker.rows.add(name);
    this.items++;
    this.#bytes += ITEM_BYTES + name.length;
  }

  /** Notifies and removes the readers of a row, except those that have already read `current`. */
  invalidate(name: string, current?: Fingerprint): void {
    for (const [tracker, { seen }] of this.#keys.get(name) ?? []) {
      if (current !== undefined && seen === current) continue;
      this.remove(name, tracker);
      this.#onInvalid(tracker, name);
    }
  }

  /** Removes a reader of a row without notifying it. */
  remove(name: string, tracker: Tracker): void {
    const readers = this.#keys.get(name);
    readers?.get(tracker)?.expiry?.cancel();
    if (readers?.delete(tracker) !== true) return;
    tracker.rows.delete(name);
    this.items--;
    this.#bytes -= ITEM_BYTES + name.length;
    if (readers.size === 0) this.#keys.delete(name);
  }

  removeReader(tracker: Tracker): void {
    for (const name of tracker.rows) this.remove(name, tracker);
  }

  /** Invalidates the oldest rows if the table is full. With `keysMax` 0, only the byte limit applies. */
  trim(keysMax: number): void {
    const fits = (share: number): boolean =>
      this.#bytes <= share * this.#bytesMax && (keysMax === 0 || this.size <= Math.ceil(share * keysMax));
    if (fits(1)) return;
    for (const name of this.#keys.keys()) {
      this.invalidate(name);
      if (fits(SHARE_KEPT)) return;
    }
  }
}
