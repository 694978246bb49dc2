/**
 * Reads values through pointers. Files stay open for as long as a version names them; every record
 * is verified whole, so that a wrong value is never returned: it is right, or it is an error that
 * names file and offset.
 */

import { checksum, checksumOfParts } from '../../base/bytes/checksum.js';
import { getU64, readU32, viewOf } from '../../base/bytes/codec.js';
import type { Fs, FsFile } from '../../base/env.js';
import { CorruptionError, IoError } from '../../base/errors.js';
import { KIB, MIB } from '../../base/limits.js';
import type { RowCache } from '../cache/row-cache.js';
import { CODEC_LZ4, CODEC_NONE } from '../compression/codec.js';
import { LookupResult } from '../iterators/lookup-result.js';
import { ValueMemory } from '../iterators/value-memory.js';
import { pointerFileNumber, pointerLength, pointerStart } from '../value-pointer.js';
import { CachedValues } from './cached-values.js';
import { compressedValueLength, decompressValue } from './compressed-value.js';
import {
  decodeValueLogHeader,
  RECORD_CODEC_AT,
  recordSeed,
  VALUE_LOG_HEADER_BYTES,
  VALUE_RECORD_HEADER_BYTES,
  type ValueLogHeader,
} from './format.js';
import { type JoinedRead, joinReads, type RecordPlace } from './joined-reads.js';

/** One open segment. */
export class ValueLogFile {
  readonly header: ValueLogHeader;
  readonly file: FsFile;
  /** Low half of the record seed; the record's offset is mixed in per read. */
  readonly seed: number;

  constructor(header: ValueLogHeader, file: FsFile) {
    this.header = header;
    this.file = file;
    this.seed = recordSeed(header.identity, 0);
  }

  /**
   * Opens a segment and checks that its header is the one the manifest means. @throws CorruptionError, FormatError,
   * IoError
   */
  static open(
    fs: Pick<Fs, 'open'>,
    path: string,
    expected: { readonly fileNumber: number; readonly identity: string },
  ): ValueLogFile {
    const file = fs.open(path, 'read');
    try {
      const bytes = new Uint8Array(VALUE_LOG_HEADER_BYTES);
      const count = file.read(bytes, 0, bytes.length, 0);
      const header = decodeValueLogHeader(bytes.subarray(0, count), path);
      if (header.fileNumber !== expected.fileNumber || header.identity !== expected.identity) {
        throw new CorruptionError('value-log segment has another identity', {
          file: path,
          offset: 0,
          expected: expected.identity,
          actual: header.identity,
        });
      }
      return new ValueLogFile(header, file);
    } catch (error) {
      file.close();
      throw error;
    }
  }
}

/** Records up to this size are read into memory that is used again. */
const SCRATCH_BYTES_MAX = MIB;
const SCRATCH_BYTES_MIN = 16 * KIB;
/** From this record size on, a second read call costs less than a copy of the value. */
const DIRECT_BYTES_MIN = 256 * KIB;
/** The first of these two calls reads the header and the key, if they fit into this size. */
const HEAD_BYTES = KIB;

/** Whether a read only looks for its value in the cache (cached-values.ts), or also adds it. */
export type CacheUse = 'read' | 'fill';

/** All segments a database may be asked for, by file number; opened at the first read. */
export class ValueLogReader {
  readonly #open: (fileNumber: number) => ValueLogFile;
  readonly #files = new Map<number, ValueLogFile>();
  readonly #cached: CachedValues | undefined;
  readonly #memory = new ValueMemory();
  readonly #found = new LookupResult();
  #scratch: Uint8Array = new Uint8Array(0);
  /** Holds the last compressed value that was borrowed. It is allocated for the first one. */
  #restored: Uint8Array | undefined = undefined;
  /** Values read so far and their bytes, for stats. */
  reads = 0;
  readBytes = 0;

  /** `open` finds and opens a segment; it throws CorruptionError when the manifest does not know it. */
  constructor(open: (fileNumber: number) => ValueLogFile, rows?: RowCache) {
    this.#cached = rows && new CachedValues(rows);
    this.#open = open;
  }

  /**
   * The value that the pointer at `pointer[at]` leads to; owned by the caller.
   * @throws CorruptionError when the record is corrupt or lies behind the end of its file.
   */
  read(pointer: Uint8Array, at: number, use?: CacheUse): Uint8Array {
    this.borrow(pointer, at, this.#found, use);
    return this.#takeFound();
  }

  /**
   * Like `read`, but points `out` at the value without copying it. Unless `out.isOwned` is set, the next read
   * overwrites it.
   */
  borrow(pointer: Uint8Array, at: number, out: LookupResult, use?: CacheUse): void {
    const segment = this.#segment(pointerFileNumber(pointer, at));
    if (use !== undefined && this.#cached?.find(pointer, at, segment.seed, out) === true) return;
    this.#readOne(segment, pointerStart(pointer, at), pointerLength(pointer, at), out);
    if (use === 'fill') this.#cached?.add(out);
  }

  /** Reads a value unless it is cached, and discards it. @throws the errors of `read` */
  probe(pointer: Uint8Array, at: number): void {
    this.borrow(pointer, at, new LookupResult(), 'read');
  }

  /**
   * Returns memory that begins with the verified record of a pointer, as it is stored. The memory is borrowed until the
   * next read.
   * @throws the errors of `read`
   */
  readStored(pointer: Uint8Array, at: number): Uint8Array {
    const segment = this.#segment(pointerFileNumber(pointer, at));
    const start = pointerStart(pointer, at);
    const length = pointerLength(pointer, at);
    const bytes = this.#scratchFor(length);
    const count = segment.file.read(bytes, 0, length, start);
    if (count < length) throw pastEnd(segment, start, length, count);
    checkRecord(segment, bytes, 0, start, length);
    return bytes;
  }

  /**
   * Reads many values in file order, with one read call for records that lie close together. It sorts `records`. `take`
   * must not use this reader.
   */
  readMany<T extends RecordPlace>(records: T[], take: (record: T, value: Uint8Array) => void): void {
    for (const read of joinReads(records)) {
      const segment = this.#segment(read.fileNumber);
      const bytes = read.records.length > 1 ? this.#readJoined(segment, read) : undefined;
      for (const record of read.records) {
        const { start, length } = record;
        if (bytes === undefined) this.#readOne(segment, start, length, this.#found);
        else this.#findValue(segment, bytes, start - read.start, start, length, this.#found);
        take(record, this.#takeFound());
      }
    }
  }

  /**
   * Returns undefined when the range cannot be read whole. The fault may lie between the records, so each gets its own
   * try.
   */
  #readJoined(segment: ValueLogFile, read: JoinedRead<RecordPlace>): Uint8Array | undefined {
    const { start, length, records } = read;
    const bytes = this.#scratchFor(length);
    try {
      if (segment.file.read(bytes, 0, length, start) < length) return undefined;
    } catch (error) {
      if (error instanceof IoError) return undefined;
      throw error;
    }
    this.reads += records.length;
    for (const record of records) this.readBytes += record.length;
    return bytes;
  }

  #readOne(segment: ValueLogFile, start: number, length: number, out: LookupResult): void {
    this.reads++;
    this.readBytes += length;
    const value = length >= DIRECT_BYTES_MIN ? this.#readDirect(segment, start, length) : undefined;
    if (value !== undefined) {
      out.setValue(value, 0, value.length, true);
      return;
    }
    const bytes = this.#scratchFor(length);
    const count = segment.file.read(bytes, 0, length, start);
    if (count < length) throw pastEnd(segment, start, length, count);
    this.#findValue(segment, bytes, 0, start, length, out);
  }

  /** Verifies a record as `checkRecord` does, and points `out` at its value, which it decompresses if necessary. */
  #findValue(
    segment: ValueLogFile,
    bytes: Uint8Array,
    base: number,
    start: number,
    length: number,
    out: LookupResult,
  ): void {
    checkRecord(segment, bytes, base, start, length);
    const valueLength = recordValueLength(bytes, base);
    if (!isCompressedRecord(bytes, base)) {
      out.setValue(bytes, base + length - valueLength, valueLength, false);
      return;
    }
    // A value in #found goes to a caller who owns it, so it is decoded straight into memory of its own.
    const isOwned = out === this.#found || valueLength > DIRECT_BYTES_MIN;
    const target = isOwned
      ? this.#memory.uninitialized(valueLength)
      : (this.#restored ??= new Uint8Array(DIRECT_BYTES_MIN));
    decompressRecord(segment, bytes, base, start, target);
    out.setValue(target, 0, valueLength, isOwned);
  }

  /**
   * Returns the value in #found, owned by the caller. It clears #found, which would otherwise keep a large value alive.
   */
  #takeFound(): Uint8Array {
    const { bytes, start, length, isOwned } = this.#found;
    this.#found.bytes = this.#scratch;
    return isOwned ? bytes : this.#memory.copyOf(bytes, start, length);
  }

  /**
   * Reads a value straight into the memory that the caller gets, and verifies the record. Returns undefined when the
   * key is long, or the record is compressed or corrupt. The caller then reads the whole record, and reports what is
   * wrong with it.
   */
  #readDirect(segment: ValueLogFile, start: number, length: number): Uint8Array | undefined {
    const { file, header, seed } = segment;
    const head = this.#scratchFor(HEAD_BYTES);
    if (file.read(head, 0, HEAD_BYTES, start) < HEAD_BYTES) return undefined;
    if (isCompressedRecord(head, 0)) return undefined;
    const valueStart = valueStartOf(head, 0);
    const valueLength = readU32(head, 4);
    if (valueStart > HEAD_BYTES || valueStart + valueLength !== length) return undefined;
    const value = this.#memory.uninitialized(valueLength);
    if (file.read(value, 0, valueLength, start + valueStart) < valueLength) return undefined;
    const covered = head.subarray(4, valueStart);
    const actual = checksumOfParts(header.checksumType, covered, value, (seed ^ start) >>> 0);
    return actual === readU32(head, 0) ? value : undefined;
  }

  /** Room for a record, until the next one is read. */
  #scratchFor(length: number): Uint8Array {
    if (length <= this.#scratch.length) return this.#scratch;
    const bytes = new Uint8Array(Math.max(length, SCRATCH_BYTES_MIN));
    if (length <= SCRATCH_BYTES_MAX) this.#scratch = bytes;
    return bytes;
  }

  /**
   * Returns the open file of a segment, for a caller that copies it but must not close it. @throws CorruptionError,
   * IoError
   */
  fileOf(fileNumber: number): FsFile {
    return this.#segment(fileNumber).file;
  }

  /** Makes a segment known that is open already. */
  add(segment: ValueLogFile): void {
    this.#files.set(segment.header.fileNumber, segment);
  }

  /** Closes one segment: no version names it any more. */
  drop(fileNumber: number): void {
    this.#files.get(fileNumber)?.file.close();
    this.#files.delete(fileNumber);
  }

  close(): void {
    for (const segment of this.#files.values()) segment.file.close();
    this.#files.clear();
  }

  #segment(fileNumber: number): ValueLogFile {
    const known = this.#files.get(fileNumber);
    if (known !== undefined) return known;
    const opened = this.#open(fileNumber);
    this.#files.set(fileNumber, opened);
    return opened;
  }
}

/**
 * Verifies the record at `bytes[base, base + length)`, read from offset `start`. The record ends with its value, which
 * may be compressed (`isCompressedRecord`). @throws CorruptionError
 */
export function checkRecord(
  segment: ValueLogFile,
  bytes: Uint8Array,
  base: number,
  start: number,
  length: number,
): void {
  const file = segment.file.path;
  if (length < VALUE_RECORD_HEADER_BYTES) {
    throw new CorruptionError('value pointer is shorter than a record', { file, offset: start });
  }
  const { checksumType } = segment.header;
  const actual = checksum(checksumType, bytes, base + 4, length - 4, (segment.seed ^ start) >>> 0);
  const expected = readU32(bytes, base);
  if (actual !== expected) {
    throw new CorruptionError('value record checksum mismatch', {
      file,
      offset: start,
      expected,
      actual,
    });
  }
  if (valueStartOf(bytes, base) + readU32(bytes, base + 4) !== length) {
    throw new CorruptionError('value pointer does not fit its record', { file, offset: start });
  }
  if (!isCompressedRecord(bytes, base)) return;
  const isKnown = bytes[base + RECORD_CODEC_AT] === CODEC_LZ4 && segment.header.allowsCompression;
  if (!isKnown || recordValueLength(bytes, base) < 0) throw malformedValue(segment, start);
}

export function isCompressedRecord(bytes: Uint8Array, base: number): boolean {
  return bytes[base + RECORD_CODEC_AT] !== CODEC_NONE;
}

/** The length of the value of a verified record, after decompression. */
export function recordValueLength(bytes: Uint8Array, base: number): number {
  const storedLength = readU32(bytes, base + 4);
  if (!isCompressedRecord(bytes, base)) return storedLength;
  return compressedValueLength(bytes, base + valueStartOf(bytes, base), storedLength);
}

/**
 * Restores the value of a verified, compressed record to the start of `target`, which must have room for
 * `recordValueLength` bytes.
 * @throws CorruptionError
 */
export function decompressRecord(
  segment: ValueLogFile,
  bytes: Uint8Array,
  base: number,
  start: number,
  target: Uint8Array,
): void {
  const storedLength = readU32(bytes, base + 4);
  if (decompressValue(bytes, base + valueStartOf(bytes, base), storedLength, target)) return;
  throw malformedValue(segment, start);
}

function malformedValue(segment: ValueLogFile, start: number): CorruptionError {
  return new CorruptionError('compressed value is malformed', {
    file: segment.file.path,
    offset: start,
  });
}

/** Bytes of header and key of the record at `base`. */
function valueStartOf(bytes: Uint8Array, base: number): number {
  return VALUE_RECORD_HEADER_BYTES + (readU32(bytes, base + 8) & 0xff_ffff);
}

function pastEnd(segment: ValueLogFile, start: number, length: number, count: number): CorruptionError {
  return new CorruptionError('value pointer leads past the end of its segment', {
    file: segment.file.path,
    offset: start,
    expected: length,
    actual: count,
  });
}

/** One record met by `readRecords`. */
export interface ValueLogRecord {
  readonly start: number;
  readonly length: number;
  readonly seq: number;
  readonly version: number;
  /** Encoded key, owned. */
  readonly key: Uint8Array;
  /** The length after decompression. */
  readonly valueLength: number;
}

/**
 * Walks a segment from its first record: for inspection. Ends at the end of the file or by throwing
 * CorruptionError at the first record that does not verify.
 */
export function* readRecords(segment: ValueLogFile, endAt: number): Generator<ValueLogRecord, void, void> {
  let start = VALUE_LOG_HEADER_BYTES;
  const header = new Uint8Array(VALUE_RECORD_HEADER_BYTES);
  const headerView = viewOf(header);
  while (start < endAt) {
    const got = segment.file.read(header, 0, header.length, start);
    const valueLength = headerView.getUint32(4, true);
    const keyLength = headerView.getUint32(8, true) & 0xff_ffff;
    const length = VALUE_RECORD_HEADER_BYTES + keyLength + valueLength;
    if (got < header.length || start + length > endAt) {
      throw new CorruptionError('value record is incomplete', {
        file: segment.file.path,
        offset: start,
      });
    }
    yield readRecord(segment, start, length);
    start += length;
  }
}

/** The record at [start, start + length). @throws CorruptionError when it does not verify, IoError */
export function readRecord(segment: ValueLogFile, start: number, length: number): ValueLogRecord {
  const bytes = new Uint8Array(length);
  const count = segment.file.read(bytes, 0, length, start);
  if (count < length) throw pastEnd(segment, start, length, count);
  checkRecord(segment, bytes, 0, start, length);
  const view = viewOf(bytes);
  return {
    start,
    length,
    seq: getU64(view, 12),
    version: getU64(view, 20),
    key: bytes.slice(VALUE_RECORD_HEADER_BYTES, valueStartOf(bytes, 0)),
    valueLength: recordValueLength(bytes, 0),
  };
}
