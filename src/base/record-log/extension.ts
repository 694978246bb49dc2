/**
 * Extends a log with filler ahead of its records. A sync of overwritten bytes is faster than a sync of appended ones,
 * because the file system has no new length or blocks to commit. See "Extension" in
 * docs/internals/formats/record-log.md.
 *
 *   0        128
 *   +--------+----------+-----+----------+-----------+--------------+
 *   | header | record 1 | ... | record n | [trailer] | E5 E5 ... E5 |
 *   +--------+----------+-----+----------+-----------+--------------+
 *
 * Only a log of FORMAT_EXTENDED is extended. The filler is not zero, so that blocks which a disk has lost do not look
 * unused. An encrypted file is extended beneath the cipher, so its filler uses no key stream.
 *
 * A reader first searches backwards for the last byte that is no filler, and only then reads the records. That order
 * makes it safe beside a live writer: the writer had finished every record before the one that holds this byte. In the
 * other order, a reader could see filler and then later records, which is what corruption looks like.
 */

import { readU32, viewOf } from '../bytes/codec.js';
import type { FsFile } from '../env.js';
import { writeWhole } from '../files/write-whole.js';
import { KIB } from '../limits.js';
import { FORMAT_EXTENDED } from './format-version.js';
import { BLOCK_BYTES, FILLER, TAIL_BYTES } from './lost-blocks.js';
import { isRecordHeader, type LogHeader, RECORD_HEADER_BYTES, scanRecordsFrom, tagOf } from './record-log.js';
import { hasSyncTrailer, SYNC_TRAILER_BYTES } from './sync-trailer.js';

const PAGE_BYTES = 4 * KIB;
const AHEAD_BYTES_MAX = 256 * KIB;
/** Larger syncs gain less than it costs to write their bytes twice. */
const SMALL_SYNC_BYTES = 16 * KIB;
/** A log is extended only after this many small syncs in a row, so that rare writes leave it as it is. */
const SMALL_SYNCS_MIN = 16;
const PIECE_BYTES = 64 * KIB;
const FILLER_PIECE = new Uint8Array(PIECE_BYTES).fill(FILLER);

/** Decides when a writer extends its file, and how far. */
export class Extender {
  readonly #lengthMax: number;
  #smallSyncs = 0;

  /** The file is never extended beyond `lengthMax`. */
  constructor(lengthMax: number) {
    this.#lengthMax = lengthMax;
  }

  /**
   * Notes a sync of the last `syncBytes` of a log whose records end at `end`, in a file of at least `length` bytes.
   * Returns the length that the file should get before that sync, or undefined if it should stay as it is. An extension
   * is about as long as the log itself at most, so a small database stays small.
   */
  lengthBeforeSync(end: number, syncBytes: number, length: number): number | undefined {
    this.#smallSyncs = syncBytes <= SMALL_SYNC_BYTES ? this.#smallSyncs + 1 : 0;
    const needed = end + syncBytes + SYNC_TRAILER_BYTES;
    if (this.#smallSyncs < SMALL_SYNCS_MIN || needed <= length) return undefined;
    const wanted = Math.min(roundUp(end + Math.min(end, AHEAD_BYTES_MAX), PAGE_BYTES), this.#lengthMax);
    return wanted >= needed ? wanted : undefined;
  }
}

/** Writes filler to `[start, end)` of a log. @throws IoError */
export function writeFiller(log: FsFile, start: number, end: number): void {
  const { file, offset } = log.stored ?? { file: log, offset: 0 };
  for (let at = start; at < end; at += PIECE_BYTES) {
    writeWhole(file, FILLER_PIECE, 0, Math.min(PIECE_BYTES, end - at), offset + at);
  }
}

/** True if the log has nothing but filler in `[start, end)`, as far as the file reaches. @throws IoError */
function isUnused(log: FsFile, start: number, end: number): boolean {
  const { file, offset } = log.stored ?? { file: log, offset: 0 };
  const bytes = new Uint8Array(end - start);
  const count = file.read(bytes, 0, bytes.length, offset + start);
  return bytes.subarray(0, count).every((byte) => byte === FILLER);
}

/** True if at most a trailer and filler follow the record that ends at `end`. @throws IoError */
export function endsAt(log: FsFile, end: number): boolean {
  return isUnused(log, end + SYNC_TRAILER_BYTES, end + SYNC_TRAILER_BYTES + RECORD_HEADER_BYTES);
}

/**
 * Returns the length of a log file of `size` bytes without the filler at its end. The last record or the trailer may
 * end with bytes that look like filler, and then reaches further. @throws IoError
 */
export function writtenBytes(log: FsFile, size: number): number {
  if (size === 0 || !isUnused(log, size - 1, size)) return size;
  const { file, offset } = log.stored ?? { file: log, offset: 0 };
  const piece = Buffer.allocUnsafe(Math.min(PIECE_BYTES, size));
  for (let end = size; end > 0; end -= piece.length) {
    const start = Math.max(0, end - piece.length);
    let count = file.read(piece, 0, end - start, offset + start);
    while (count >= PAGE_BYTES && piece.compare(FILLER_PIECE, 0, PAGE_BYTES, count - PAGE_BYTES, count) === 0) {
      count -= PAGE_BYTES;
    }
    while (count > 0 && piece[count - 1] === FILLER) count--;
    if (count > 0) return start + count;
  }
  return 0;
}

/** True if the writer of this log may have extended it. */
export function mayBeExtended(header: LogHeader): boolean {
  return header.formatVersion >= FORMAT_EXTENDED;
}

/** A log file that is being read into memory at its file offsets. */
export interface LogInMemory {
  readonly file: FsFile;
  readonly header: LogHeader;
  /** Has room for `size` bytes. */
  readonly bytes: Uint8Array;
  /** The length of the file. */
  readonly size: number;
  /** The result of `writtenBytes`, which was taken before any record was read. */
  readonly written: number;
}

/** Returns how far a reader must have read before it calls `readToEnd`. A trailer may end like filler. */
export function firstReadEnd({ size, written }: Pick<LogInMemory, 'size' | 'written'>): number {
  return Math.min(size, written + SYNC_TRAILER_BYTES);
}

/**
 * Returns the length that the log would have without its extension, and reads what is still missing up to there.
 * `start` is a record boundary with the chain value `chain`, from which the caller has read up to `firstReadEnd`.
 * The end of the log is then judged like that of any other log. @throws IoError
 */
export function readToEnd(log: LogInMemory, start: number, chain: number): number {
  const { file, header, bytes, size, written } = log;
  const loaded = Math.max(start, firstReadEnd(log));
  if (!mayBeExtended(header) || written === size) {
    return loaded < size ? loaded + file.read(bytes, loaded, size - loaded, loaded) : loaded;
  }
  if (written <= start) return start;
  const tag = tagOf(header.chain);
  for (let at = Math.max(start, written - SYNC_TRAILER_BYTES); at < written; at++) {
    if (hasSyncTrailer({ bytes, limit: loaded, tag }, at)) return at + SYNC_TRAILER_BYTES;
  }
  // This walk verifies nothing. A corrupt length leads it astray, and the scan of the caller then stops at that record.
  let at = start;
  while (at + RECORD_HEADER_BYTES <= written) {
    const next = at + RECORD_HEADER_BYTES + readU32(bytes, at + 4);
    if (next > written) return readLastRecord(log, at, next, chain);
    chain = readU32(bytes, at);
    at = next;
  }
  return written;
}

/** Returns the end of a log whose record at `[start, end)` reaches into the filler. */
function readLastRecord(log: LogInMemory, start: number, end: number, chain: number): number {
  const { file, header, bytes, size, written } = log;
  if (end > size || !isRecordHeader(viewOf(bytes), start, chain, tagOf(header.chain))) return written;
  const limit = start + file.read(bytes, start, Math.min(size, end + TAIL_BYTES) - start, start);
  if (scanRecordsFrom(bytes, start, limit, chain, header).next()) return end;
  // A kill or a power loss interrupts a write between two blocks, which leaves an incomplete record. Anything else is a
  // bad record, and the filler after it lets `hasLoss` see that its end may be missing.
  const offset = file.stored?.offset ?? 0;
  return offset + end > roundUp(offset + written, BLOCK_BYTES) ? Math.min(written, limit) : limit;
}

function roundUp(bytes: number, unit: number): number {
  return Math.ceil(bytes / unit) * unit;
}
