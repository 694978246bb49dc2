/**
 * Appends records to one log file (record-log.ts), for the write-ahead log and the manifest. A writer has one owner and
 * one thread; only sync() runs off that thread.
 *
 * A failed or short write is durably truncated back to the last good record, so a later append may succeed. If the
 * truncation or a sync fails, the content on disk is unknown. The writer then latches: it permanently rejects every
 * further append and sync.
 *
 * An encrypted file takes no other bytes in place of a failed write. The writer is then *spent*: it still syncs, but
 * only `repeat` writes.
 *
 * Invariants: syncedBytes <= bytes; bytes is the offset after the last complete record, and `chain` is that record's
 * headerCrc (initially the checksum of the file header). Only a sync trailer (sync-trailer.ts) and filler
 * (extension.ts) may lie after `bytes`.
 */

import { assert } from '../assert.js';
import { checksum, newChecksumType } from '../bytes/checksum.js';
import { readU32 } from '../bytes/codec.js';
import { crc32 } from '../bytes/crc32.js';
import type { Fs, FsFile } from '../env.js';
import { ClosedError, IoError, NokvError, type Outcome, ReadOnlyError } from '../errors.js';
import { writeWhole } from '../files/write-whole.js';
import { type Extender, writeFiller } from './extension.js';
import { recordHeaderCrc } from './record-log-crc.js';
import {
  encodeLogHeader,
  LOG_BYTES_MAX,
  LOG_HEADER_BYTES,
  type LogHeaderInit,
  type LogMagic,
  type LogPosition,
  RECORD_HEADER_BYTES,
  RECORD_TYPE_MAX,
  tagOf,
} from './record-log.js';
import { encodeSyncTrailer, SYNC_TRAILER_BYTES } from './sync-trailer.js';

/** An open file and where its next record goes. */
export interface LogFile {
  readonly file: FsFile;
  readonly fileNumber: number;
  /** The checksum type of the payloads (base/bytes/checksum.ts). */
  readonly checksumType: number;
  /** Checksum of the file header. */
  readonly headerChain: number;
  readonly bytes: number;
  readonly chain: number;
  /** Bytes known to be durable. */
  readonly syncedBytes: number;
}

/**
 * Creates the file and writes its header. The caller must sync the file and then its directory before anything depends
 * on it.
 * @throws IoError; an existing file of that name is left alone, and a partly created file is removed
 */
export function createLogFile(fs: Fs, path: string, magic: LogMagic, init: LogHeaderInit): LogFile {
  const checksumType = newChecksumType();
  const header = encodeLogHeader(magic, init, checksumType);
  const file = fs.open(path, 'create');
  try {
    writeWhole(file, header, 0, header.length, 0);
  } catch (error) {
    abandonFile(fs, file);
    throw error;
  }
  const chain = crc32(header, 0, LOG_HEADER_BYTES - 4);
  return {
    file,
    fileNumber: init.fileNumber,
    checksumType,
    headerChain: chain,
    bytes: LOG_HEADER_BYTES,
    chain,
    syncedBytes: 0,
  };
}

/**
 * Closes and removes an unreferenced file, ignoring I/O errors of the removal, because the caller is already handling
 * another error.
 */
export function abandonFile(fs: Fs, file: FsFile): void {
  file.close();
  try {
    fs.remove(file.path);
  } catch (error) {
    // What stays behind is an orphan that the next open removes.
    if (!(error instanceof IoError)) throw error;
  }
}

export class RecordLogWriter {
  readonly #file: FsFile;
  readonly #fileNumber: number;
  readonly #checksumType: number;
  /** The tag, shifted to where it stands beside the type. */
  readonly #tagBits: number;
  #bytes: number;
  #chain: number;
  #syncedBytes: number;
  #syncedChain: number;
  /** What the file holds after the last record. 'partial' is any part of a trailer whose write has failed. */
  #trailer: 'none' | 'partial' | 'whole' = 'none';
  #takesTrailers = true;
  /** Undefined if the file is not, or no longer, to be extended. */
  #extender: Extender | undefined;
  /** The length to which the file has been extended, or 0. Records may have passed it since. */
  #extendedTo = 0;
  #isProvenToLastRecord = false;
  /** The length that `syncAhead` has made durable, but that no record may declare synced yet. */
  #aheadBytes = 0;
  /** The number of truncations of trailers and failed records, and how many of them are synced. */
  #cuts = 0;
  #cutsSynced = 0;
  #syncsRunning = 0;
  #isClosed = false;
  #failure: IoError | undefined = undefined;
  /** The error of the write that has spent the file. */
  #spentBy: unknown = undefined;

  /** `extender` requires a file of FORMAT_EXTENDED. */
  constructor(log: LogFile, extender?: Extender) {
    assert(log.syncedBytes <= log.bytes, 'record log: synced part within the file');
    this.#file = log.file;
    this.#extender = extender;
    this.#fileNumber = log.fileNumber;
    this.#checksumType = log.checksumType;
    this.#tagBits = (tagOf(log.headerChain) << 8) >>> 0;
    this.#bytes = log.bytes;
    this.#chain = log.chain;
    this.#syncedBytes = log.syncedBytes;
    this.#syncedChain = log.syncedBytes === log.bytes ? log.chain : log.headerChain;
  }

  get path(): string {
    return this.#file.path;
  }

  get fileNumber(): number {
    return this.#fileNumber;
  }

  /** Length of the file: header and whole records. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Chain value after the last record, unsigned. */
  get chain(): number {
    return this.#chain;
  }

  /** Bytes known to be durable; goes into the records appended from now on. */
  get syncedBytes(): number {
    return this.#syncedBytes;
  }

  /** All that was appended is durable, and so is every truncation. */
  get isSynced(): boolean {
    return this.#syncedBytes === this.#bytes && !this.hasUnsyncedCut;
  }

  get hasUnsyncedCut(): boolean {
    return this.#cutsSynced < this.#cuts;
  }

  /**
   * True if the last record says that all records before it are durable, so that a trailer would prove only that
   * record.
   */
  get isProvenToLastRecord(): boolean {
    return this.#isProvenToLastRecord;
  }

  /** True if the file may be longer than `bytes`. */
  get needsTrim(): boolean {
    return this.#trailer !== 'none' || this.#extendedTo > this.#bytes;
  }

  /** The failure that latched the writer. */
  get failure(): IoError | undefined {
    return this.#failure;
  }

  /** True if the file is encrypted and a write has failed. Every later append throws the error of that write. */
  get isSpent(): boolean {
    return this.#spentBy !== undefined;
  }

  /** The place after the last record that is durable (the header before the first sync). */
  syncedPosition(): LogPosition {
    return {
      fileNumber: this.#fileNumber,
      bytes: Math.max(this.#syncedBytes, LOG_HEADER_BYTES),
      chain: this.#syncedChain,
    };
  }

  /**
   * Appends one record whose payload is at `buffer[start + 20, ...)`. It fills in the 20-byte header and writes both in
   * one call. `view` covers the same memory as `buffer`. Requires 1 <= type <= 15, and that the file stays within
   * LOG_BYTES_MAX.
   * @throws IoError if the write failed. The outcome is 'none', which holds after a power loss only once `syncCut` has
   * resolved. It is 'unknown' if the truncation failed too, which latches the writer.
   * @throws ReadOnlyError if the writer is latched
   */
  append(buffer: Uint8Array, view: DataView, start: number, payloadLength: number, type: number): void {
    if (this.#failure !== undefined || this.#isClosed) throw this.#refusal('append');
    if (this.#spentBy !== undefined) throw this.#spentBy;
    const position = this.#bytes;
    const chain = this.#chain;
    const length = RECORD_HEADER_BYTES + payloadLength;
    assert(type >= 1, 'record log: type starts at 1');
    assert(type <= RECORD_TYPE_MAX, 'record log: type is at most 15');
    assert(position + length <= LOG_BYTES_MAX, 'record log: offsets fit u32');
    const typeAndTag = (type | this.#tagBits) >>> 0;
    const synced = this.#syncedBytes;
    const payloadStart = start + RECORD_HEADER_BYTES;
    const payloadSum = checksum(this.#checksumType, buffer, payloadStart, payloadLength, chain, view);
    const headerCrc = recordHeaderCrc(payloadLength, typeAndTag, synced, payloadSum, chain);
    view.setUint32(start, headerCrc, true);
    view.setUint32(start + 4, payloadLength, true);
    view.setUint32(start + 8, typeAndTag, true);
    view.setUint32(start + 12, synced, true);
    view.setUint32(start + 16, payloadSum, true);
    try {
      writeWhole(this.#file, buffer, start, length, position);
    } catch (error) {
      throw this.#cutBack(error);
    }
    this.#chain = headerCrc;
    this.#bytes = position + length;
    this.#isProvenToLastRecord = synced === position;
    this.#trailer = 'none';
  }

  /**
   * Writes the record that has spent the file, with the header that `append` gave it. @throws the errors of `append`
   */
  repeat(record: Uint8Array): void {
    if (this.#failure !== undefined || this.#isClosed) throw this.#refusal('append');
    try {
      writeWhole(this.#file, record, 0, record.length, this.#bytes);
    } catch (error) {
      throw this.#cutBack(error);
    }
    this.#spentBy = undefined;
    this.#chain = readU32(record, 0);
    this.#bytes += record.length;
    this.#isProvenToLastRecord = false;
    this.#trailer = 'none';
  }

  /**
   * Writes a sync trailer if all records are durable. The trailer is not synced, and its failure is ignored, because it
   * only helps recovery to recognize corruption.
   */
  writeTrailer(): void {
    if (!this.#takesTrailers || this.#failure !== undefined || this.#isClosed) return;
    if (this.#trailer === 'whole' || !this.isSynced || this.#bytes === LOG_HEADER_BYTES) return;
    const trailer = encodeSyncTrailer(this.#bytes, this.#tagBits >>> 8);
    this.#trailer = 'partial';
    try {
      const { file, offset } = this.#file.stored ?? { file: this.#file, offset: 0 };
      writeWhole(file, trailer, 0, trailer.length, offset + this.#bytes);
      this.#trailer = 'whole';
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
    }
  }

  /**
   * Truncates the trailer and the filler, and writes neither again, so that the next sync makes the length final. On
   * failure, `needsTrim` stays true.
   */
  trim(): void {
    this.#takesTrailers = false;
    this.#extender = undefined;
    if (!this.needsTrim || this.#failure !== undefined || this.#isClosed) return;
    try {
      this.#file.truncate(this.#bytes);
      this.#trailer = 'none';
      this.#extendedTo = 0;
      this.#cuts++;
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
    }
  }

  get #trailerEnd(): number {
    return this.#bytes + (this.#trailer === 'none' ? 0 : SYNC_TRAILER_BYTES);
  }

  /**
   * Extends the file if that makes the following syncs faster. The next sync makes the extension durable. After a
   * failure, such as on a full disk, records overwrite whatever filler was written, and are then appended.
   */
  #extend(): void {
    const syncBytes = this.#bytes - Math.max(this.#syncedBytes, this.#aheadBytes);
    const length = this.#extender?.lengthBeforeSync(this.#bytes, syncBytes, this.#extendedTo);
    if (length === undefined) return;
    const start = Math.max(this.#extendedTo, this.#trailerEnd);
    this.#extendedTo = length;
    try {
      writeFiller(this.#file, start, length);
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      this.#extender = undefined;
    }
  }

  /** Truncates a failed write, and returns the error to throw. */
  #cutBack(error: unknown): unknown {
    if (this.#file.stored !== undefined) this.#spentBy = error;
    // The disk may be full, and then has no room for filler.
    this.#extender = undefined;
    try {
      // A write that left no byte needs no sync, which on a full disk would be slow and might fail.
      // The length of an extended file does not show that, so it counts as having such bytes.
      const hasLeftBytes = this.#file.size() > this.#trailerEnd;
      this.#file.truncate(this.#bytes);
      this.#extendedTo = 0;
      if (hasLeftBytes) this.#cuts++;
      if (this.#trailer !== 'none') {
        this.#trailer = 'partial';
        this.writeTrailer();
      }
      return error;
    } catch (cutError) {
      if (cutError instanceof IoError) this.#failure = cutError;
      return inDoubt(error, cutError);
    }
  }

  /**
   * Makes the truncation of a failed record durable, because a power loss could otherwise bring the record back. Await
   * it before reporting that nothing was written, and before deleting a file that the record names. It does not advance
   * `syncedBytes`, because the values that earlier WAL records point to may not be durable.
   *
   * Resolves to the error to report: `error` itself, or one with the outcome 'unknown' if the sync has failed and
   * latched the writer.
   */
  async syncCut(error: unknown): Promise<unknown> {
    try {
      if (this.hasUnsyncedCut) await this.sync({ ...this.syncedPosition(), bytes: this.#syncedBytes });
      return error;
    } catch (cutError) {
      return inDoubt(error, this.#failure ?? cutError);
    }
  }

  /**
   * Makes everything appended before the call durable, off the thread; appends may go on meanwhile. With `mark`, an
   * earlier end of this log, no more than what lies before it is called durable.
   * @throws IoError when the sync failed (latched from then on); ReadOnlyError when latched before or meanwhile.
   */
  async sync(mark?: LogPosition): Promise<void> {
    if (this.#failure !== undefined || this.#isClosed) throw this.#refusal('sync');
    const bytes = mark?.bytes ?? this.#bytes;
    const chain = mark?.chain ?? this.#chain;
    const cuts = this.#cuts;
    if (this.#syncedBytes >= bytes && !this.hasUnsyncedCut) return;
    if (this.#aheadBytes < bytes || this.hasUnsyncedCut) await this.#syncFile();
    this.#setSynced(bytes, chain, cuts);
  }

  /**
   * Syncs the file without advancing `syncedBytes`, so that it may run beside the sync of the values that its records
   * point to. A later `sync` of these records needs no system call. @throws the errors of `sync`
   */
  async syncAhead(): Promise<void> {
    if (this.#failure !== undefined || this.#isClosed) throw this.#refusal('sync');
    const bytes = this.#bytes;
    if (bytes <= Math.max(this.#syncedBytes, this.#aheadBytes)) return;
    await this.#syncFile();
    this.#aheadBytes = Math.max(this.#aheadBytes, bytes);
  }

  async #syncFile(): Promise<void> {
    this.#extend();
    this.#syncsRunning++;
    try {
      await this.#file.sync();
    } catch (error) {
      throw this.#latch(error);
    } finally {
      this.#syncsRunning--;
      if (this.#isClosed && this.#syncsRunning === 0) this.#file.close();
    }
  }

  /** Like `sync`, but blocks the thread. */
  syncBlocking(): void {
    if (this.#failure !== undefined || this.#isClosed) throw this.#refusal('sync');
    if (this.isSynced) return;
    try {
      this.#file.syncBlocking();
    } catch (error) {
      throw this.#latch(error);
    }
    this.#setSynced(this.#bytes, this.#chain, this.#cuts);
  }

  #setSynced(bytes: number, chain: number, cuts: number): void {
    // Two syncs in flight: the failure of one may have dropped the pages that the other reports as
    // written, so its success means nothing: what was appended may be there or not.
    if (this.#failure !== undefined) throw this.#refusal('sync', 'unknown');
    this.#cutsSynced = Math.max(this.#cutsSynced, cuts);
    if (bytes <= this.#syncedBytes) return;
    this.#syncedBytes = bytes;
    this.#syncedChain = chain;
  }

  /** Latches the writer because of a failure that occurred elsewhere. */
  latch(failure: IoError): void {
    this.#failure ??= failure;
  }

  /** The first failed sync is the one that counts; returns the error to throw. */
  #latch(error: unknown): unknown {
    if (!(error instanceof IoError)) return error;
    this.#failure ??= error;
    return new IoError(
      { op: error.op, path: error.path, errno: error.errno },
      { outcome: 'unknown', retryable: false, cause: error },
    );
  }

  #refusal(call: string, outcome: Outcome = 'none'): Error {
    if (this.#failure === undefined) return new ClosedError(call);
    return new ReadOnlyError(`Cannot ${call} ${this.#file.path}: an earlier write or sync failed`, {
      cause: this.#failure,
      outcome,
    });
  }

  /** Closes the file, after the syncs in flight have ended. Idempotent; does not sync. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (this.#syncsRunning === 0) this.#file.close();
  }
}

/** Returns the error of a write whose record could not be removed durably. */
function inDoubt(error: unknown, cutError: unknown): unknown {
  if (!(error instanceof IoError) || !(cutError instanceof IoError)) return cutError;
  return new IoError(
    { op: error.op, path: error.path, errno: error.errno },
    { outcome: 'unknown', retryable: false, cause: cutError },
  );
}
