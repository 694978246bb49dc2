/**
 * The worker's side of the scrub: it verifies one file, or one slice of a value-log segment. A job opens the file
 * itself, so it touches neither the block cache nor the descriptors of the main thread.
 */

import { viewOf } from '../../base/bytes/codec.js';
import type { Fs } from '../../base/env.js';
import { ClosedError, CorruptionError, errorToPlain, IoError, type PlainError } from '../../base/errors.js';
import { KIB, MIB } from '../../base/limits.js';
import {
  decodeLogHeader,
  LOG_HEADER_BYTES,
  type LogMagic,
  RECORD_HEADER_BYTES,
  RecordScanner,
  tagOf,
} from '../../base/record-log/record-log.js';
import type { BlockCache } from '../cache/block-cache.js';
import { withBadSectors } from '../corruption/bad-sectors.js';
import { KIND_VALUE_POINTER } from '../entry.js';
import type { TableMeta } from '../sst/table-meta.js';
import { TableReader } from '../sst/table-reader.js';
import { pointerFileNumber, pointerLength, pointerStart } from '../value-pointer.js';
import { VALUE_LOG_HEADER_BYTES, VALUE_RECORD_HEADER_BYTES } from '../vlog/format.js';
import { checkRecord, readRecord, ValueLogFile } from '../vlog/reader.js';

interface TablePlace {
  readonly path: string;
  readonly meta: TableMeta;
}

interface SegmentPlace {
  readonly path: string;
  readonly fileNumber: number;
  readonly identity: string;
}

export type ScrubTarget =
  | ({ readonly type: 'table' } & TablePlace)
  /** The first `bytes` of a record log, which must end at a record boundary. Undefined means the whole file. */
  | {
      readonly type: 'log';
      readonly path: string;
      readonly magic: LogMagic;
      readonly bytes: number | undefined;
    }
  /**
   * The records of a value-log segment from the offset `from` on. `bytes` is the length of the segment if it is sealed.
   */
  | ({
      readonly type: 'records';
      readonly from: number;
      readonly bytes: number | undefined;
    } & SegmentPlace)
  /** The records at or after `from` to which one table points. */
  | ({
      readonly type: 'pointers';
      readonly from: number;
      readonly table: TablePlace;
    } & SegmentPlace);

export interface ScrubJob {
  readonly kind: 'scrub';
  readonly target: ScrubTarget;
  /** One Int32, which the main thread sets to end the job early. */
  readonly cancel: SharedArrayBuffer;
}

export interface ScrubResult {
  /** The bytes that the job has read. */
  readonly bytes: number;
  readonly errors: readonly PlainError[];
  /**
   * For `records`: the offset of the first record that the job has not verified, or undefined at the end of the
   * segment.
   */
  readonly next: number | undefined;
  /**
   * For `records`: true if the record at `next` is invalid. A crash can leave such a record, so only a pointer to it
   * proves corruption.
   */
  readonly isInvalid: boolean;
}

/** A job ends when it has verified this many bytes of a value-log segment. */
const SLICE_BYTES = 4 * MIB;
/**
 * Logs and segments are read through one reused buffer of this size, which grows only for a longer record. Large
 * temporary buffers would make the whole process grow: after glibc has freed one of up to 32 MiB, it takes all smaller
 * ones from its arenas instead of mapping them, and keeps twice that size free in the arena of each thread.
 */
const WINDOW_BYTES = 256 * KIB;
/** The errors of one job. A file with more is scrubbed again in the next pass. */
const ERRORS_MAX = 1_000;
const ENTRIES_PER_STEP = 1_024;

type Progress = { -readonly [K in keyof ScrubResult]: ScrubResult[K] } & {
  readonly errors: PlainError[];
};

interface Context {
  readonly fs: Fs;
  readonly cache: BlockCache;
  readonly progress: Progress;
  /** @throws ClosedError if the job was cancelled */
  readonly checkCancel: () => void;
}

/** An unreadable sector and a missing file count as corruption. @throws IoError, FormatError, ClosedError */
export function* runScrub({ target, cancel }: ScrubJob, fs: Fs, cache: BlockCache): Generator<void, ScrubResult, void> {
  const progress: Progress = { bytes: 0, errors: [], next: undefined, isInvalid: false };
  const flag = new Int32Array(cancel);
  const checkCancel = (): void => {
    if (Atomics.load(flag, 0) !== 0) throw new ClosedError('scrub');
  };
  const context = { fs: withBadSectors(fs), cache, progress, checkCancel };
  try {
    if (target.type === 'table') verifyTable(context, target);
    else if (target.type === 'log') verifyLog(context, target);
    else if (target.type === 'records') verifyRecords(context, target);
    else yield* verifyPointers(context, target);
  } catch (error) {
    const isMissing = error instanceof IoError && error.errno === 'ENOENT';
    record(progress, isMissing ? new CorruptionError('file is missing', { file: error.path, offset: 0 }) : error);
  }
  return progress;
}

/** Adds a CorruptionError to the result, and throws any other error. */
function record({ errors }: Progress, error: unknown): void {
  if (!(error instanceof CorruptionError)) throw error;
  if (errors.length < ERRORS_MAX) errors.push(errorToPlain(error));
}

function verifyTable({ fs, cache, progress, checkCancel }: Context, { path, meta }: TablePlace): void {
  const reader = TableReader.open(fs, path, meta, cache);
  try {
    progress.bytes = meta.bytes;
    for (const error of reader.verify(checkCancel)) record(progress, error);
  } finally {
    reader.close();
  }
}

function verifyLog(
  { fs, cache, progress }: Context,
  { path, magic, bytes }: Extract<ScrubTarget, { type: 'log' }>,
): void {
  const file = fs.open(path, 'read');
  try {
    const end = bytes ?? file.size();
    const head = new Uint8Array(Math.min(LOG_HEADER_BYTES, end));
    progress.bytes = file.read(head, 0, head.length, 0);
    const header = decodeLogHeader(head, progress.bytes, magic, path);
    const tag = tagOf(header.chain);
    let [at, chain, length] = [LOG_HEADER_BYTES, header.chain, WINDOW_BYTES];
    while (at < end) {
      length = Math.min(length, end - at);
      const window = cache.buffers.scratch(0, length);
      const count = file.read(window, 0, length, at);
      progress.bytes = at + count;
      const scanner = new RecordScanner(window, 0, count, chain, tag, header.checksumType, at);
      while (scanner.next());
      if (scanner.end > 0) {
        [at, chain, length] = [at + scanner.end, scanner.chain, WINDOW_BYTES];
      } else if (scanner.scanEnd === 'incomplete' && count === length && at + length < end) {
        // The record is longer than the window. The checksum of its header has confirmed the length.
        length = RECORD_HEADER_BYTES + scanner.view.getUint32(4, true);
      } else {
        throw new CorruptionError('log record is corrupt or missing', { file: path, offset: at });
      }
    }
  } finally {
    file.close();
  }
}

function verifyRecords({ fs, cache, progress }: Context, target: Extract<ScrubTarget, { type: 'records' }>): void {
  const segment = ValueLogFile.open(fs, target.path, target);
  const from = Math.max(target.from, VALUE_LOG_HEADER_BYTES);
  let at = from;
  try {
    const end = target.bytes ?? segment.file.size();
    for (let wanted = WINDOW_BYTES; at < end && at - from < SLICE_BYTES;) {
      const [start, windowBytes] = [at, Math.min(wanted, end - at)];
      const window = cache.buffers.scratch(0, windowBytes);
      const [count, view] = [segment.file.read(window, 0, windowBytes, start), viewOf(window)];
      let length = 0;
      for (let base = 0; base + VALUE_RECORD_HEADER_BYTES <= count; base = at - start) {
        length =
          VALUE_RECORD_HEADER_BYTES + (view.getUint32(base + 8, true) & 0xff_ffff) + view.getUint32(base + 4, true);
        if (base + length > count) break;
        checkRecord(segment, window, base, at, length);
        at += length;
      }
      // A window without a whole record is read again only if its first record is longer and lies within the segment.
      if (at === start && (length <= windowBytes || at + length > end)) break;
      wanted = at === start ? length : WINDOW_BYTES;
    }
    progress.isInvalid = at === from && at < end;
    progress.next = at < end ? at : undefined;
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
    progress.isInvalid = true;
    progress.next = at;
  } finally {
    progress.bytes = at - from;
    segment.file.close();
  }
}

function* verifyPointers(
  context: Context,
  target: Extract<ScrubTarget, { type: 'pointers' }>,
): Generator<void, void, void> {
  const { fs, cache, progress } = context;
  const reader = TableReader.open(fs, target.table.path, target.table.meta, cache);
  let segment: ValueLogFile | undefined;
  const cursor = reader.newCursor({ fillCache: false, expectedBytes: Infinity });
  try {
    segment = ValueLogFile.open(fs, target.path, target);
    progress.bytes = target.table.meta.bytes;
    let entries = 0;
    for (cursor.first(); cursor.valid; cursor.next()) {
      if (++entries % ENTRIES_PER_STEP === 0) yield;
      context.checkCancel();
      const { kind, valueBytes, valueStart } = cursor;
      if (kind !== KIND_VALUE_POINTER || pointerFileNumber(valueBytes, valueStart) !== target.fileNumber) continue;
      const [start, length] = [pointerStart(valueBytes, valueStart), pointerLength(valueBytes, valueStart)];
      if (start < target.from) continue;
      progress.bytes += length;
      try {
        readRecord(segment, start, length);
      } catch (error) {
        record(progress, error);
      }
    }
  } finally {
    cursor.close();
    reader.close();
    segment?.file.close();
  }
}
