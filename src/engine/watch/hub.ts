/**
 * Notifies watchers of writes once they are as durable as they have asked to be. In this folder, "visible" means
 * visible to watchers, which ends at the queue's `syncedSeq`. No change and no token therefore names a `disk` write
 * that a power loss can take. A database has one hub, which is hooked into the write queue only while there are
 * watchers.
 *
 * The writer looks up each key once in an index of the watched ranges, and gives each matching watcher the entry's
 * position in the log. No data is copied.
 */

import { assert } from '../../base/assert.js';
import { NokvError } from '../../base/errors.js';
import type { Syncable } from '../../base/files/sync-steps.js';
import type { EncodedRange } from '../../base/key-range.js';
import { RECORD_HEADER_BYTES } from '../../log/record-log.js';
import {
  entryBytes,
  entryKeyLength,
  entryKeyStart,
  entryKind,
  entrySeq,
  entryValueLength,
  entryValueStart,
  KIND_RANGE_DELETE,
} from '../entry.js';
import type { DbParts } from '../parts.js';
import { BATCH_COUNT_BYTES } from '../wal/format.js';
import type { LoggedMemtable } from '../write/logged-memtable.js';
import type { WriteGroup } from '../write/write-group.js';
import type { Audience } from './change-history.js';
import { LogReader, type LogRecord } from './log-reader.js';
import { behind, type Place } from './place.js';
import { meets, RangeIndex } from './range-index.js';

/** A watcher, as the hub sees it. */
export interface Listener extends EncodedRange {
  /**
   * Announces the entry at `at`, which is its offset in both the memtable's arena and the log. It is visible by the end
   * of this turn.
   */
  push(record: LogRecord, at: number): void;
  /** Announces changes that `push` does not cover. The listener must read the log itself from its current position. */
  readOn(): void;
  /** If true, the listener does not make the database keep its change history. */
  readonly isTransient?: boolean;
  /** The oldest WAL segment that the listener still needs. */
  readonly neededLog: number;
  /** Ends the watch. Without an error, the consumer's loop simply finishes. */
  end(error?: unknown): void;
}

/** What a watcher needs from the hub. */
export interface WatchSource extends Pick<WatchHub, 'add' | 'remove' | 'visible'> {
  /** True if `visible` never moves, so that a watcher ends when it has reached that position. */
  readonly isFinal?: boolean;
}

/** Returns the hub of a database, and creates it on first use. */
export function hubOf(parts: DbParts): WatchHub {
  const { history } = parts.core;
  if (history.audience instanceof WatchHub) return history.audience;
  const hub = new WatchHub(parts);
  history.audience = hub;
  return hub;
}

export class WatchHub implements Audience {
  /** Called with the new end of the visible log, whenever that moves. The change log takes its times here. */
  onAdvance: ((visible: Place) => void) | undefined = undefined;
  readonly #parts: DbParts;
  readonly #listeners = new RangeIndex<Listener>();
  readonly #reader: LogReader;
  #queue: ReturnType<DbParts['writeQueueOrThrow']> | undefined = undefined;
  /** The position after the last visible record. Undefined while there are no listeners. */
  #visible: Place | undefined = undefined;
  /** The record and offset of the entry that is being announced. */
  #record: LogRecord | undefined = undefined;
  #at = 0;
  readonly #push: (listener: Listener) => void;

  constructor(parts: DbParts) {
    this.#parts = parts;
    this.#reader = new LogReader(parts);
    this.#push = (listener) => {
      listener.push(this.#record as LogRecord, this.#at);
    };
  }

  /** The end of the visible part of the log. Valid only while there are listeners. */
  get visible(): Place {
    return this.#visible as Place;
  }

  /** Returns undefined if `add` would not block the thread now, and otherwise a promise after which to ask again. */
  untilAddable(): Promise<unknown> | undefined {
    const { core, options } = this.#parts;
    if (this.#visible !== undefined || options.readOnly || this.#parts.state() === undefined) return undefined;
    const { pendingIngest } = core.history;
    const needsSegment = pendingIngest !== undefined && pendingIngest.log === undefined;
    if (!needsSegment && this.#parts.state()?.active.logNumber !== 0) return undefined;
    return this.#rotateLater();
  }

  /** Makes the rotation of `add` off the thread. */
  async #rotateLater(): Promise<void> {
    const queue = this.#parts.writeQueueOrThrow('watch');
    const onRotated = (log: number): void => {
      const { pendingIngest } = this.#parts.core.history;
      if (pendingIngest !== undefined) pendingIngest.log ??= log;
    };
    if (!(await queue.rotateLater({ memtable: queue.active, onRotated }))) await this.#parts.background().flushed();
  }

  /**
   * The listener must give out no token before `history.starting` has ended. @throws ClosedError, ReadOnlyError,
   * IoError; NOKV_BUSY
   */
  add(listener: Listener): void {
    const { core } = this.#parts;
    const queue = this.#parts.writeQueueOrThrow('watch');
    if (this.#visible === undefined) {
      // A database that was opened on a full disk has no WAL segment yet.
      if (queue.active.logNumber === 0) queue.rotate();
      const { pendingIngest } = core.history;
      if (pendingIngest !== undefined) pendingIngest.log ??= newSegment(queue);
      // A token must not refer to a segment that a power loss can remove from the manifest.
      if (!core.tree.hasSyncedNames) core.history.startAfter(namesOf(core.tree));
      this.#visible = visibleEnd(this.#parts, this.#reader);
      this.#queue = queue;
      queue.onSynced = (group) => {
        this.#onSynced(group);
      };
    }
    this.#listeners.add(listener);
    if (listener.isTransient !== true) core.history.watchBegan();
  }

  /** Idempotent. */
  remove(listener: Listener): void {
    const before = this.#listeners.size;
    this.#listeners.delete(listener);
    if (this.#listeners.size === before) return;
    if (listener.isTransient !== true) this.#parts.core.history.watchEnded();
    if (this.#listeners.size > 0) return;
    this.#visible = undefined;
    if (this.#queue !== undefined) this.#queue.onSynced = undefined;
  }

  get neededLog(): number {
    let needed = Number.POSITIVE_INFINITY;
    for (const listener of this.#listeners) needed = Math.min(needed, listener.neededLog);
    return needed;
  }

  endAll(error?: unknown): void {
    for (const listener of [...this.#listeners]) listener.end(error);
  }

  ingested(log: number, ranges: readonly EncodedRange[]): void {
    if (this.#visible === undefined) return;
    for (const listener of this.#listeners) {
      if (ranges.some(({ lower, upper }) => meets(listener, lower, upper))) listener.readOn();
    }
    this.#advance(() => this.#reader.start(log));
  }

  /** A member compares its tokens with the start of the segment, so it would take a position before it for a lag. */
  ingestDropped(): void {
    if (this.#visible?.bytes === 0) this.ingested(this.#visible.log, []);
  }

  /**
   * Idle watchers stand at `visible` and retain nothing, so it must leave a segment that may be dropped before the next
   * write.
   */
  async flushed(log: number): Promise<void> {
    const { tree } = this.#parts.core;
    const isInside = (): boolean => this.#visible !== undefined && this.#visible.log <= log;
    // The next segment must be named durably first. Another rotation may happen during the sync, but a write also ends
    // this loop.
    while (isInside() && !tree.hasSyncedNames) await tree.syncNames();
    if (!isInside()) return;
    if (this.#queue?.isFailed === false) this.#advance(() => visibleEnd(this.#parts, this.#reader));
  }

  #advance(find: () => Place): void {
    try {
      this.#visible = find();
      this.onAdvance?.(this.#visible);
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      this.endAll(error);
    }
  }

  /**
   * Announces a group that has been synced. This runs on the write path, so an error ends the watches instead of
   * failing the write.
   */
  #onSynced(group: WriteGroup): void {
    if (group.entries === 0) return;
    const { view, logNumber: log } = group.memtable;
    const start = group.recordStart;
    try {
      const isSame = this.visible.log === log;
      const before = isSame ? this.visible.chain : this.#reader.start(log).chain;
      const end = start + RECORD_HEADER_BYTES + view.getUint32(start + 4, true);
      const record = { log, start, before, after: view.getUint32(start, true), end };
      this.#notify(group, record);
      this.#visible = behind(record);
      this.onAdvance?.(this.#visible);
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      this.endAll(error);
    }
  }

  #notify({ memtable, firstEntryAt, entries }: WriteGroup, record: LogRecord): void {
    const { data, view } = memtable;
    this.#record = record;
    let at = firstEntryAt;
    for (let i = 0; i < entries; i++) {
      this.#at = at;
      const keyStart = entryKeyStart(view, at);
      const keyLength = entryKeyLength(view, at);
      if (entryKind(view, at) === KIND_RANGE_DELETE) this.#notifyRange(memtable, at);
      else this.#listeners.find(data, keyStart, keyLength, this.#push);
      at += entryBytes(view, at);
    }
  }

  #notifyRange({ data, view }: LoggedMemtable, at: number): void {
    const { lower, upper } = rangeAt(data, view, at);
    for (const listener of this.#listeners) if (meets(listener, lower, upper)) this.#push(listener);
  }
}

/**
 * Returns the sync of the manifest edits that name segments. Its failure latches the manifest, and is reported to the
 * writers.
 */
function namesOf(tree: DbParts['tree']): Syncable {
  const pass = (error: unknown): void => {
    if (!(error instanceof NokvError)) throw error;
  };
  return {
    sync: () => tree.syncNames().catch(pass),
    syncBlocking(): void {
      try {
        tree.names.syncBlocking();
      } catch (error) {
        pass(error);
      }
    },
  };
}

/** The bounds of a range delete. */
export function rangeAt(bytes: Uint8Array, view: DataView, at: number): EncodedRange {
  const keyStart = entryKeyStart(view, at);
  const valueStart = entryValueStart(view, at);
  return {
    lower: bytes.subarray(keyStart, keyStart + entryKeyLength(view, at)),
    upper: bytes.subarray(valueStart, valueStart + entryValueLength(view, at)),
  };
}

/**
 * Begins a segment for an ingest that started before the first watch, and returns its number. @throws NokvError
 * NOKV_BUSY; IoError
 */
function newSegment(queue: ReturnType<DbParts['writeQueueOrThrow']>): number {
  if (queue.rotate()) return queue.active.logNumber;
  throw new NokvError('NOKV_BUSY', 'Cannot watch: an ingest is running, and all memtables are full', {
    hint: 'Try again when the ingest has finished',
    retryable: true,
  });
}

/** Computes the end of the visible part of the log. */
export function visibleEnd(parts: DbParts, reader: LogReader): Place {
  const ingestLog = parts.core.history.pendingIngest?.log;
  if (ingestLog !== undefined) return reader.enter(ingestLog);
  const state = parts.state();
  const memtables = state === undefined ? [] : [...state.sealed].reverse().concat(state.active);
  const logged = memtables.filter(({ logNumber }) => logNumber > 0);
  const unseen = logged.find(({ unsyncedEntries }) => unsyncedEntries > 0);
  const last = unseen ?? logged.at(-1);
  assert(last !== undefined, 'watch: there is a log');
  if (unseen === undefined && last.wal !== undefined) {
    const { fileNumber: log, bytes, chain } = last.wal.position;
    return { log, bytes, chain, skip: 0 };
  }
  return seenPart(last, parts.syncedSeq(), reader);
}

/** Returns the position of a memtable's first record that waits for a sync. */
function seenPart(memtable: LoggedMemtable, syncedSeq: number, reader: LogReader): Place {
  const { view, logNumber } = memtable;
  const end = memtable.wal?.bytes ?? memtable.cursor;
  let place = reader.start(logNumber);
  while (place.bytes < end) {
    const first = place.bytes + RECORD_HEADER_BYTES + BATCH_COUNT_BYTES;
    if (entrySeq(view, first) > syncedSeq) break;
    place = behind(reader.recordAt(place));
  }
  return place;
}
