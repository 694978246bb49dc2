/**
 * Tells watchers of what becomes visible. There is one for a database while somebody watches; otherwise the write queue has nobody to
 * tell.
 *
 * The writer looks each key up once, and notes for each watcher whose range has it where the entry lies in the log: nothing is copied.
 */
import { assert } from '../../base/assert.js';
import { NokvError } from '../../base/errors.js';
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
import type { LoggedMemtable } from '../write/logged-memtable.js';
import type { DbParts } from '../parts.js';
import { BATCH_COUNT_BYTES } from '../wal/format.js';
import type { WriteGroup } from '../write/write-group.js';
import type { Audience } from './change-history.js';
import { LogReader, type LogRecord } from './log-reader.js';
import { behind, type Place } from './place.js';
import { meets, type Ranged, RangeIndex } from './range-index.js';

/** Who is told. */
export interface Listener extends Ranged {
  /** The entry at `at` of a memtable's arena, which is also its offset in the log, is visible as soon as this turn is over. */
  push(record: LogRecord, at: number): void;
  /** More has come than `push` tells of: it has to read the log by itself from where it stands. */
  readOn(): void;
  /** The lowest log that it still reads. */
  readonly neededLog: number;
  /** Without an error the loop over it just ends. */
  end(error?: unknown): void;
}

/** The one of a database. */
export function hubOf(parts: DbParts): WatchHub {
  const { history } = parts.core;
  if (history.audience instanceof WatchHub) return history.audience;
  const hub = new WatchHub(parts);
  history.audience = hub;
  return hub;
}

export class WatchHub implements Audience {
  readonly #parts: DbParts;
  readonly #listeners: RangeIndex<Listener>;
  readonly #reader: LogReader;
  #queue: ReturnType<DbParts['mustWrite']> | undefined;
  /** Behind the last record that is visible; undefined while nobody listens. */
  #visible: Place | undefined;
  /** Of the entry being told of. */
  #record: LogRecord | undefined;
  #at: number;
  readonly #push: (listener: Listener) => void;

  constructor(parts: DbParts) {
    this.#parts = parts;
    this.#listeners = new RangeIndex();
    this.#reader = new LogReader(parts);
    this.#queue = undefined;
    this.#visible = undefined;
    this.#record = undefined;
    this.#at = 0;
    this.#push = (listener) => {
      listener.push(this.#record as LogRecord, this.#at);
    };
  }

  /** Everything before it is visible, and nothing behind it. Requires that somebody listens. */
  get visible(): Place {
    return this.#visible as Place;
  }

  /** @throws ClosedError, ReadOnlyError, IoError */
  add(listener: Listener): void {
    const { core } = this.#parts;
    const queue = this.#parts.mustWrite('watch');
    if (this.#visible === undefined) {
      // Of a database that was opened on a full disk.
      if (queue.active.logNumber === 0) queue.rotate();
      this.#visible = visibleEnd(this.#parts, this.#reader);
      this.#queue = queue;
      queue.onVisible = (group) => {
        this.#shown(group);
      };
    }
    this.#listeners.add(listener);
    core.history.watchBegan();
  }

  /** Idempotent. */
  remove(listener: Listener): void {
    const before = this.#listeners.size;
    this.#listeners.delete(listener);
    if (this.#listeners.size === before) return;
    this.#parts.core.history.watchEnded();
    if (this.#listeners.size > 0) return;
    this.#visible = undefined;
    if (this.#queue !== undefined) this.#queue.onVisible = undefined;
  }

  get neededLog(): number {
    let needed = Number.POSITIVE_INFINITY;
    for (const listener of this.#listeners) needed = Math.min(needed, listener.neededLog);
    return needed;
  }

  endAll(error?: unknown): void {
    for (const listener of [...this.#listeners]) listener.end(error);
  }

  ingested(log: number, ranges: readonly Ranged[]): void {
    if (this.#visible === undefined) return;
    for (const listener of this.#listeners)
      if (ranges.some(({ lower, upper }) => meets(listener, lower, upper))) listener.readOn();
    try {
      this.#visible = this.#reader.start(log);
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      this.endAll(error);
    }
  }

  /** In the path of the writer: what goes wrong here is for the watchers. */
  #shown(group: WriteGroup): void {
    if (group.entries === 0) return;
    const { view, logNumber: log } = group.memtable;
    const start = group.recordStart;
    try {
      const isSame = this.visible.log === log;
      const before = isSame ? this.visible.chain : this.#reader.start(log).chain;
      const end = start + RECORD_HEADER_BYTES + view.getUint32(start + 4, true);
      const record = { log, start, before, after: view.getUint32(start, true), end };
      this.#tell(group, record);
      this.#visible = behind(record);
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      this.endAll(error);
    }
  }

  #tell({ memtable, firstEntryAt, entries }: WriteGroup, record: LogRecord): void {
    const { data, view } = memtable;
    this.#record = record;
    let at = firstEntryAt;
    for (let i = 0; i < entries; i++) {
      this.#at = at;
      const keyStart = entryKeyStart(view, at);
      const keyLength = entryKeyLength(view, at);
      if (entryKind(view, at) === KIND_RANGE_DELETE) this.#tellOfRange(memtable, at);
      else this.#listeners.find(data, keyStart, keyLength, this.#push);
      at += entryBytes(view, at);
    }
  }

  #tellOfRange({ data, view }: LoggedMemtable, at: number): void {
    const { lower, upper } = rangeAt(data, view, at);
    for (const listener of this.#listeners) if (meets(listener, lower, upper)) this.#push(listener);
  }
}

/** The bounds of a range delete. */
export function rangeAt(bytes: Uint8Array, view: DataView, at: number): Ranged {
  const keyStart = entryKeyStart(view, at);
  const valueStart = entryValueStart(view, at);
  return {
    lower: bytes.subarray(keyStart, keyStart + entryKeyLength(view, at)),
    upper: bytes.subarray(valueStart, valueStart + entryValueLength(view, at)),
  };
}

/** Where the visible part of the log ends, when nobody has kept count. */
function visibleEnd(parts: DbParts, reader: LogReader): Place {
  const state = parts.state();
  const memtables = state === undefined ? [] : [...state.sealed].reverse().concat(state.active);
  const logged = memtables.filter(({ logNumber }) => logNumber > 0);
  const unseen = logged.find(({ pendingEntries }) => pendingEntries > 0);
  const last = unseen ?? logged.at(-1);
  assert(last !== undefined, 'watch: there is a log');
  if (unseen === undefined && last.wal !== undefined) {
    const { fileNumber: log, bytes, chain } = last.wal.position;
    return { log, bytes, chain, skip: 0 };
  }
  return seenPart(last, parts.visibleSeq(), reader);
}

/** Up to the first record that nobody sees. */
function seenPart(memtable: LoggedMemtable, visibleSeq: number, reader: LogReader): Place {
  const { view, logNumber } = memtable;
  const end = memtable.wal?.bytes ?? memtable.cursor;
  let place = reader.start(logNumber);
  while (place.bytes < end) {
    const first = place.bytes + RECORD_HEADER_BYTES + BATCH_COUNT_BYTES;
    if (entrySeq(view, first) > visibleSeq) break;
    place = behind(reader.recordAt(place));
  }
  return place;
}
