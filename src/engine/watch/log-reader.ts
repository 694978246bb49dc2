/**
 * Reads the WAL for one watcher. An unflushed segment is read from its memtable's arena, which holds the same bytes as
 * the file. A flushed segment is read from the file that change-history.ts has retained. The reader holds no resources
 * while it reads only from memory.
 *
 * Records from a file are verified against their checksums. Records in memory are not, because the file was written
 * from them.
 */

import { checksum } from '../../base/bytes/checksum.js';
import { viewOf } from '../../base/bytes/codec.js';
import { CorruptionError } from '../../base/errors.js';
import { KIB } from '../../base/limits.js';
import { recordHeaderCrc } from '../../base/record-log/record-log-crc.js';
import { LOG_HEADER_BYTES, type LogHeader, RECORD_HEADER_BYTES, tagOf } from '../../base/record-log/record-log.js';
import { historyGone, type Place, startOf } from '../changes/place.js';
import { ENTRY_HEADER_BYTES, entryBytes, entryFault } from '../entry.js';
import { walName } from '../files/file-names.js';
import type { LoggedMemtable } from '../memtable/logged-memtable.js';
import type { DbParts } from '../parts.js';
import { BATCH_COUNT_BYTES } from '../wal/format.js';
import { readWalHeader } from '../wal/reader.js';

const WINDOW_BYTES = 256 * KIB;

/** The position of a record in a WAL segment. */
export interface LogRecord {
  readonly log: number;
  readonly start: number;
  /** The values of the checksum chain before and after the record. */
  readonly before: number;
  readonly after: number;
  readonly end: number;
}

/**
 * A window onto a segment: the byte at segment offset `offset` is `bytes[offset - from]`. It is valid until the
 * reader's next call.
 */
export interface LogBytes {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  readonly from: number;
}

export class LogReader {
  readonly #parts: DbParts;
  /** The cached window of a retained file. */
  #window: (LogBytes & { readonly log: number; readonly length: number }) | undefined = undefined;
  #header: LogHeader | undefined = undefined;

  constructor(parts: DbParts) {
    this.#parts = parts;
  }

  /** Drops the cached window. */
  free(): void {
    this.#window = undefined;
  }

  /** Returns the start position of a segment. @throws NokvError NOKV_HISTORY_GONE, CorruptionError, IoError */
  start(log: number): Place {
    const kept = this.#parts.core.history.find(log);
    // The segment has no records. Releases up to 0.7.0 may not have retained its file.
    if (kept?.bytes === LOG_HEADER_BYTES) return startOf(log, kept.chain);
    return startOf(log, this.#headerOf(log).chain);
  }

  /**
   * Returns the position at which a reader enters a segment. It is before the segment's ingest, if there is one. A
   * reader must take this step before it compares its position with the visible end, which stays at this position while
   * the ingest is pending.
   * @throws the errors of `start`
   */
  enter(log: number): Place {
    const start = this.start(log);
    return this.#parts.core.history.startsWithIngest(log) ? { ...start, bytes: 0 } : start;
  }

  /**
   * The record at a place; requires that there is one. @throws NokvError NOKV_HISTORY_GONE, CorruptionError, IoError
   */
  recordAt(place: Place): LogRecord {
    const { log, bytes: start, chain: before } = place;
    const memtable = memtableOf(this.#parts, log);
    const isChecked = memtable === undefined;
    const head = this.bytesAt(log, start, RECORD_HEADER_BYTES);
    const at = start - head.from;
    const after = head.view.getUint32(at, true);
    const length = head.view.getUint32(at + 4, true);
    const end = start + RECORD_HEADER_BYTES + length;
    if (isChecked) this.#check(place, length);
    return { log, start, before, after, end };
  }

  /**
   * True if a retained segment has a record at `place` that continues the place's checksum chain. @throws the errors of
   * `recordAt`
   */
  isRecordAt({ log, bytes: start, chain }: Place): boolean {
    const { view, from } = this.bytesAt(log, start, RECORD_HEADER_BYTES);
    return isHeader(view, start - from, chain, this.#headerOf(log));
  }

  #check({ log, bytes: start, chain }: Place, length: number): void {
    const header = this.#headerOf(log);
    const { bytes, view, from } = this.bytesAt(log, start, RECORD_HEADER_BYTES + length);
    const at = start - from;
    const sum = checksum(header.checksumType, bytes, at + RECORD_HEADER_BYTES, length, chain);
    const isWhole = isHeader(view, at, chain, header) && view.getUint32(at + 16, true) === sum;
    if (!isWhole) throw new CorruptionError('record is corrupt', { file: this.#path(log), offset: start });
  }

  /** Calls `visit` with each entry of a record. */
  entriesOf(record: LogRecord, visit: (source: LogBytes, at: number) => void): void {
    const { log, start, end } = record;
    const source = this.bytesAt(log, start, end - start);
    let at = start + RECORD_HEADER_BYTES + BATCH_COUNT_BYTES - source.from;
    const stop = end - source.from;
    for (; at < stop; at += entryBytes(source.view, at)) {
      const fault = entryFault(source.view, at, stop);
      if (fault !== undefined) throw new CorruptionError(fault, { file: this.#path(log), offset: at + source.from });
      visit(source, at);
    }
  }

  /** Returns a window with at least `length` bytes of a segment from `offset` on. */
  bytesAt(log: number, offset: number, length: number): LogBytes {
    const memtable = memtableOf(this.#parts, log);
    if (memtable !== undefined) return { bytes: memtable.data, view: memtable.view, from: 0 };
    const known = this.#window;
    const isThere = known?.log === log && offset >= known.from && offset + length <= known.from + known.length;
    if (isThere) return known;
    return this.#load(log, offset, length);
  }

  /** Returns a window that contains the whole entry at `offset`. */
  entryAt(log: number, offset: number): LogBytes {
    const head = this.bytesAt(log, offset, ENTRY_HEADER_BYTES);
    return this.bytesAt(log, offset, entryBytes(head.view, offset - head.from));
  }

  #load(log: number, offset: number, length: number): LogBytes {
    const kept = this.#parts.core.history.find(log);
    const isThere = kept !== undefined && this.#parts.env.fs.stat(this.#path(log)) !== undefined;
    if (!isThere) throw historyGone({ log, bytes: offset, chain: 0, skip: 0 }, GONE);
    const bytes = new Uint8Array(Math.max(length, Math.min(WINDOW_BYTES, kept.bytes - offset)));
    const file = this.#parts.env.fs.open(this.#path(log), 'read');
    try {
      const count = file.read(bytes, 0, bytes.length, offset);
      if (count < length) {
        throw new CorruptionError('log ends too early', {
          file: file.path,
          offset: offset + count,
        });
      }
      this.#window = { log, bytes, view: viewOf(bytes), from: offset, length: count };
      return this.#window;
    } finally {
      file.close();
    }
  }

  #headerOf(log: number): LogHeader {
    if (this.#header?.fileNumber === log) return this.#header;
    const { fs } = this.#parts.env;
    const path = this.#path(log);
    if (fs.stat(path) === undefined) throw historyGone(startOf(log, 0), GONE);
    this.#header = readWalHeader(fs, path, log);
    return this.#header;
  }

  #path(log: number): string {
    const { core, env, workdir } = this.#parts;
    if (memtableOf(this.#parts, log) !== undefined) return env.fs.join(workdir, walName(log));
    return core.history.pathOf(walName(log));
  }
}

function isHeader(view: DataView, at: number, chain: number, header: LogHeader): boolean {
  const typeAndTag = view.getUint32(at + 8, true);
  const crc = recordHeaderCrc(
    view.getUint32(at + 4, true),
    typeAndTag,
    view.getUint32(at + 12, true),
    view.getUint32(at + 16, true),
    chain,
  );
  return crc === view.getUint32(at, true) && typeAndTag >>> 8 === tagOf(header.chain);
}

export const GONE = 'some changes since then are no longer retained';

/** Returns the memtable of a WAL segment, or undefined if it has been flushed. */
export function memtableOf({ state }: Pick<DbParts, 'state'>, log: number): LoggedMemtable | undefined {
  const now = state();
  if (now === undefined) return undefined;
  if (now.active.logNumber === log) return now.active;
  return now.sealed.find(({ logNumber }) => logNumber === log);
}

/** Returns the next segment after `log`, or undefined if there is none. */
export function logAfter({ state, core }: Pick<DbParts, 'state' | 'core'>, log: number): number | undefined {
  let next = core.history.after(log) ?? Number.POSITIVE_INFINITY;
  const now = state();
  if (now === undefined) return undefined;
  for (const { logNumber } of [now.active, ...now.sealed]) if (logNumber > log) next = Math.min(next, logNumber);
  return Number.isFinite(next) ? next : undefined;
}

/** Returns the current end offset of a segment, or undefined if the segment is no longer available. */
export function endOf(parts: Pick<DbParts, 'state' | 'core'>, log: number): number | undefined {
  const memtable = memtableOf(parts, log);
  if (memtable !== undefined) return memtable.wal?.bytes ?? memtable.cursor;
  return parts.core.history.find(log)?.bytes;
}
