/**
 * One watcher. While it keeps up, the hub pushes the log positions of its entries to it. When it falls more than
 * QUEUED_MAX entries behind, or starts from a token, it reads the log itself until it has caught up, and then receives
 * pushes again. Either way, a change event is built only when the consumer asks for it. A slow consumer therefore costs
 * a few offsets in memory, plus the retained segments on disk (change-history.ts).
 */

import type { EncodedRange } from '../../base/key-range.js';
import { KIB } from '../../base/limits.js';
import type { Change, Watch } from '../../base/rows/change.js';
import { Consumer } from '../changes/consumer.js';
import type { KeptIngest } from '../changes/index-file.js';
import { behind, historyGone, isBefore, type Place, tokenOf } from '../changes/place.js';
import type { WatchStart } from '../core/member-link.js';
import {
  entryBytes,
  entryKeyLength,
  entryKeyStart,
  entryKind,
  entryValueLength,
  entryValueStart,
  KIND_RANGE_DELETE,
  KIND_VALUE_POINTER,
} from '../entry.js';
import type { DbParts } from '../parts.js';
import { pointerFileNumber, pointerRawLength } from '../value-pointer.js';
import { changeOf } from './change-of.js';
import { type Listener, rangeAt, type WatchSource } from './hub.js';
import { changesOfIngest } from './ingest-reader.js';
import { endOf, GONE, logAfter, type LogBytes, LogReader, type LogRecord, memtableOf } from './log-reader.js';
import { holds, meets } from './range-index.js';
import { placeAfter } from './resume.js';

/** The maximum number of pushed entries that are queued for one watcher. */
const QUEUED_MAX = 1024;
/** The watcher yields to the event loop after reading this many bytes. */
const TURN_BYTES = 256 * KIB;

/** Entries of one record, by their offsets in the log. */
interface Found {
  readonly record: LogRecord;
  readonly at: number[];
}

/** The next item to deliver is an ingest. */
interface FoundIngest {
  readonly ingest: KeptIngest;
}

/** What a row costs beside its value. */
const ROW_BYTES = 64;

export class Watcher implements Watch, Listener {
  readonly lower: Uint8Array;
  readonly upper: Uint8Array;
  readonly isTransient: boolean;
  /** @internal */
  readonly consumer = new Consumer();
  readonly #parts: DbParts;
  readonly #hub: WatchSource;
  readonly #reader: LogReader;
  readonly #loop: AsyncGenerator<Change, undefined, undefined>;
  readonly #signal: AbortSignal | undefined;
  readonly #onAbort: () => void;
  /**
   * Everything before this position has been delivered or is outside the range. While the watcher is idle,
   * `hub.visible` applies instead.
   */
  #place: Place | undefined = undefined;
  /** True if the hub pushes entries to this watcher, false while it reads the log itself. */
  #receivesPushes: boolean;
  #queue: Found[] = [];
  #queued = 0;
  /** True while entries from the queue or the log are being delivered. */
  #isHanding = false;
  /** The bytes read since the watcher last yielded to the event loop. */
  #readBytes = 0;
  #isEnded = false;
  #error: unknown = undefined;
  /** Wakes the loop when it is waiting for new changes. */
  #wake: () => void = () => undefined;

  /**
   * Starts now, or after the token `after`. A bad token is reported by `next`. @throws ClosedError, ReadOnlyError,
   * IoError
   */
  constructor(
    parts: DbParts,
    hub: WatchSource,
    { lower, upper }: EncodedRange,
    { after, signal, isTransient }: WatchStart,
  ) {
    this.isTransient = isTransient;
    this.lower = lower;
    this.upper = upper;
    this.#parts = parts;
    this.#hub = hub;
    this.#reader = new LogReader(parts);
    this.#signal = signal;
    this.#onAbort = () => {
      this.end(signal?.reason);
    };
    this.#receivesPushes = after === undefined;
    this.#loop = this.#run();
    hub.add(this);
    signal?.addEventListener('abort', this.#onAbort);
    try {
      signal?.throwIfAborted();
      this.#place = after === undefined ? hub.visible : placeAfter(parts, this.#reader, after);
    } catch (error) {
      this.end(error);
    }
  }

  /**
   * A program may store the token at once and then die, so this getter blocks if the start of the watch is not durable
   * yet.
   */
  get token(): string | undefined {
    this.#parts.core.history.finishStart();
    return this.position;
  }

  /** Like `token`, but undefined where that would block. @internal */
  get durableToken(): string | undefined {
    return this.#parts.core.history.starting === undefined ? this.position : undefined;
  }

  /** Like `token`, but it never blocks. It may be given out only after `next` has delivered a change. @internal */
  get position(): string | undefined {
    const place = this.isIdle ? this.#hub.visible : this.#place;
    return place && tokenOf(place);
  }

  /** @internal */
  get isOpen(): boolean {
    return !this.#isEnded;
  }

  get neededLog(): number {
    return this.isIdle ? Number.POSITIVE_INFINITY : (this.#place?.log ?? 0);
  }

  /** True if every visible change in the range has been delivered. @internal */
  get isIdle(): boolean {
    return this.#receivesPushes && !this.#isEnded && this.#queue.length === 0 && !this.#isHanding;
  }

  /** @internal */
  visibleEnd(): Place {
    return this.#hub.visible;
  }

  /** @internal */
  isBehind(place: Place): boolean {
    return !this.isIdle && isBefore(this.#place as Place, place);
  }

  next(): Promise<IteratorResult<Change, undefined>> {
    this.consumer.request();
    return this.#loop.next();
  }

  return(): Promise<IteratorResult<Change, undefined>> {
    this.end();
    return this.#loop.return(undefined);
  }

  [Symbol.asyncIterator](): this {
    this.consumer.isLoop = true;
    return this;
  }

  push(record: LogRecord, at: number): void {
    if (!this.#receivesPushes) return;
    let last = this.#queue.at(-1);
    if (last?.record !== record) {
      if (this.isIdle) this.#place = this.#hub.visible;
      last = { record, at: [] };
      this.#queue.push(last);
    }
    last.at.push(at);
    if (++this.#queued > QUEUED_MAX) this.readOn();
    else this.#wake();
  }

  readOn(): void {
    if (this.isIdle) this.#place = this.#hub.visible;
    this.#receivesPushes = false;
    this.#queue = [];
    this.#queued = 0;
    this.#wake();
  }

  end(error?: unknown): void {
    if (this.#isEnded) return;
    if (this.isIdle && this.#place !== undefined) this.#place = this.#hub.visible;
    this.#isEnded = true;
    this.#error = error;
    this.#queue = [];
    this.#reader.free();
    this.#signal?.removeEventListener('abort', this.#onAbort);
    this.#hub.remove(this);
    this.consumer.onEnd?.();
    this.#wake();
  }

  async *#run(): AsyncGenerator<Change, undefined, undefined> {
    const { history } = this.#parts.core;
    while (!this.#isEnded && history.starting !== undefined) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        void history.starting?.then(resolve);
      });
    }
    while (!this.#isEnded) {
      try {
        const found = this.#next();
        if (found === undefined) await this.#waitForChanges();
        else if ('ingest' in found) yield* this.#handOutIngest(found.ingest);
        else yield* this.#handOut(found);
      } catch (error) {
        this.end(error);
      }
    }
    const error = this.#error;
    this.#error = undefined;
    if (error !== undefined) throw error;
    return undefined;
  }

  #next(): Found | FoundIngest | undefined {
    if (!this.#receivesPushes) return this.#readLog();
    const next = this.#queue.shift();
    if (next !== undefined) this.#queued -= next.at.length;
    return next;
  }

  /** Waits until there may be more changes to deliver. */
  async #waitForChanges(): Promise<void> {
    this.#readBytes = 0;
    if (!this.#receivesPushes) await this.#parts.env.clock.nextTurn();
    else if (this.#hub.isFinal === true) this.end();
    else await new Promise<void>((resolve) => void (this.#wake = resolve));
  }

  async *#handOut({ record, at }: Found): AsyncGenerator<Change, void, undefined> {
    this.#isHanding = true;
    for (const [i, offset] of at.entries()) {
      const isLast = i === at.length - 1;
      const source = this.#reader.entryAt(record.log, offset);
      const start = offset - source.from;
      const skip = offset + entryBytes(source.view, start) - record.start;
      const { log, start: bytes, before: chain } = record;
      const place = isLast ? behind(record) : { log, bytes, chain, skip };
      const change = this.#changeAt(record.log, source, start, tokenOf(place), isLast);
      this.#place = place;
      if (isLast) this.#isHanding = false;
      yield this.#counted(change);
      if (this.#isEnded) return;
      await this.#pause();
    }
  }

  /**
   * Delivers an ingest. All its changes except the last carry the token of its start, so a resume repeats the whole
   * ingest.
   */
  async *#handOutIngest({ log, tables }: KeptIngest): AsyncGenerator<Change, void, undefined> {
    this.#isHanding = true;
    const token = tokenOf(this.#place as Place);
    let last: Change | undefined;
    for (const change of changesOfIngest(this.#parts, tables, this)) {
      if (last !== undefined) yield this.#counted({ ...last, token });
      if (this.#isEnded) return;
      last = change;
      this.#readBytes += change.type === 'put' ? change.value.length + ROW_BYTES : ROW_BYTES;
      await this.#pause();
    }
    this.#place = this.#reader.start(log);
    this.#isHanding = false;
    if (last !== undefined) yield this.#counted({ ...last, token: tokenOf(this.#place), isWhole: true });
  }

  #counted(change: Change): Change {
    this.consumer.received++;
    return change;
  }

  /** Yields to the event loop regularly, however fast the consumer is. */
  async #pause(): Promise<void> {
    if (this.#readBytes <= TURN_BYTES) return;
    this.#readBytes = 0;
    await this.#parts.env.clock.nextTurn();
  }

  #changeAt(log: number, source: LogBytes, at: number, token: string, isWhole: boolean): Change {
    const { bytes, view } = source;
    this.#readBytes += entryBytes(view, at);
    if (entryKind(view, at) === KIND_VALUE_POINTER) {
      const pointerAt = entryValueStart(view, at);
      this.#readBytes += pointerRawLength(bytes, pointerAt, entryValueLength(view, at));
      const isThere = this.#parts.tree.current.version.valueLog.has(pointerFileNumber(bytes, pointerAt));
      // An older build that does not support watches may have deleted the value-log segment.
      if (!isThere && memtableOf(this.#parts, log) === undefined) throw historyGone(this.#place as Place, GONE);
    }
    return changeOf(bytes, view, at, this.#parts.valueLog, token, isWhole);
  }

  /**
   * Reads the log up to the next entries in the range. Returns undefined when it has caught up, or must yield to the
   * event loop.
   */
  #readLog(): Found | FoundIngest | undefined {
    for (let place = this.#place as Place; isBefore(place, this.#hub.visible);) {
      if (this.#readBytes > TURN_BYTES) return undefined;
      const end = endOf(this.#parts, place.log);
      const { history } = this.#parts.core;
      if (end === undefined || !history.covers(place)) throw historyGone(place, GONE);
      if (place.bytes === 0) {
        const ingest = history.ingestAt(place.log);
        if (ingest !== undefined) return { ingest };
        place = this.#place = this.#reader.start(place.log);
        continue;
      }
      if (place.bytes >= end) {
        const next = logAfter(this.#parts, place.log);
        if (next === undefined || !history.connects(place.log, next)) throw historyGone(place, GONE);
        place = this.#place = this.#reader.enter(next);
        continue;
      }
      const record = this.#reader.recordAt(place);
      this.#readBytes += record.end - record.start;
      const at = this.#ownOf(record, place.skip);
      if (at.length > 0) return { record, at };
      place = this.#place = behind(record);
    }
    this.#receivesPushes = true;
    this.#reader.free();
    return undefined;
  }

  /** Returns the offsets of a record's entries that are in the range, omitting the record's first `skip` bytes. */
  #ownOf(record: LogRecord, skip: number): number[] {
    const found: number[] = [];
    this.#reader.entriesOf(record, ({ bytes, view, from }, at) => {
      if (at + from < record.start + skip) return;
      const isOwn =
        entryKind(view, at) === KIND_RANGE_DELETE
          ? this.#meets(rangeAt(bytes, view, at))
          : holds(this, bytes, entryKeyStart(view, at), entryKeyLength(view, at));
      if (isOwn) found.push(at + from);
    });
    return found;
  }

  #meets({ lower, upper }: EncodedRange): boolean {
    return meets(this, lower, upper);
  }
}
