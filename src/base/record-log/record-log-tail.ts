/**
 * Decides whether an invalid end of a record log is a torn write, which is truncated and reported, or corruption, which
 * is an error. See "Recovery rule" in docs/internals/formats/record-log.md.
 *
 * A record's syncedThrough never exceeds its own offset, so only later records, or the trailer after the last one
 * (sync-trailer.ts), can show that a bad record was durable. searchBehind finds those records through the checksum
 * chain. If one says that the bad record had been synced, the log is corrupt.
 */

import { assert } from '../assert.js';
import { viewOf } from '../bytes/codec.js';
import { CorruptionError } from '../errors.js';
import { BLOCK_BYTES, hasLoss, type LogFs, storedPart } from './lost-blocks.js';
import { recordHeaderCrc } from './record-log-crc.js';
import {
  hasLogHeader,
  isRecordHeader,
  LOG_HEADER_BYTES,
  type LogMagic,
  RECORD_HEADER_BYTES,
  RECORD_TYPE_MAX,
  type RecordScanner,
} from './record-log.js';
import { hasSyncTrailer, SYNC_TRAILER_BYTES } from './sync-trailer.js';

/**
 * The kind of crash that may have ended the writer.
 * - 'process': the machine stayed up, so the operating system still has every written byte. The exception is a disk
 *   that was rolled back or reattached, on which unsynced blocks are missing or zeroed (lost-blocks.ts).
 * - 'power': any unsynced data may be lost, in any order.
 * - 'unknown': either of the two. The rules of a power loss apply.
 */
export type Crash = 'process' | 'power' | 'unknown';

/** Infers the kind of crash by comparing the boot id in the file header with the current one. */
export function crashOf(headerBootId: string, bootId: string): Crash {
  if (headerBootId === '' || bootId === '') return 'unknown';
  return headerBootId === bootId ? 'process' : 'power';
}

/** Length and chain value of a whole log. */
export interface LogEnd {
  readonly bytes: number;
  readonly chain: number;
}

export interface TailContext {
  /** Reads `file` again if that is encrypted and has a bad record. */
  readonly fs: LogFs;
  readonly file: string;
  readonly crash: Crash;
  /** The end that the manifest records for a log that was closed or rotated cleanly. */
  readonly sealed?: LogEnd | undefined;
  /** A length that another file proves to be durable. A shorter valid prefix is corruption. */
  readonly syncedAtLeast?: number | undefined;
  /**
   * If true, an unknown crash does not explain a bad record that valid records follow, because it could just as well be
   * bit rot.
   */
  readonly isStrict?: boolean;
  /** True if a lost write may have left filler (extension.ts). */
  readonly mayBeExtended?: boolean;
}

export interface Tail {
  /** Length of the valid part: the file is to be read, or cut, to this. */
  readonly bytes: number;
  readonly chain: number;
  /** The number of torn bytes after the valid part; 0 for a clean end. */
  readonly tornBytes: number;
}

/**
 * Decides on the end of a log. Requires a scanner that has come to its end.
 * @throws CorruptionError when the end is not one that a crash leaves behind.
 */
export function judgeTail(scanner: RecordScanner, context: TailContext): Tail {
  assert(scanner.scanEnd !== undefined, 'record log: scan is finished');
  if (context.sealed !== undefined) return judgeSealed(scanner, context.file, context.sealed);
  const { end, limit } = scanner;
  if (end < (context.syncedAtLeast ?? 0)) {
    throw damage(scanner, context.file, 'log ends before a place that was synced', context.syncedAtLeast);
  }
  if (scanner.scanEnd === 'bad') judgeBad(scanner, context);
  return { bytes: end, chain: scanner.chain, tornBytes: limit - end };
}

function judgeSealed(scanner: RecordScanner, file: string, sealed: LogEnd): Tail {
  if (scanner.scanEnd !== 'clean') throw damage(scanner, file, 'bad record in a sealed log', sealed.bytes);
  if (scanner.end !== sealed.bytes) throw damage(scanner, file, 'length differs from the sealed one', sealed.bytes);
  if (scanner.chain !== sealed.chain) throw damage(scanner, file, 'checksum differs from the sealed one');
  return { bytes: scanner.end, chain: scanner.chain, tornBytes: 0 };
}

function judgeBad(scanner: RecordScanner, context: TailContext): void {
  const isLost = isBadByLoss(scanner, context);
  if (context.crash === 'process' && !isLost) throw damage(scanner, context.file, 'record checksum mismatch');
  const behind = searchBehind(scanner);
  if (behind.syncedThrough > scanner.end) {
    throw damage(scanner, context.file, 'record checksum mismatch before a synced place', behind.syncedThrough);
  }
  if (context.isStrict === true && context.crash === 'unknown' && !isLost && behind.count > 0) {
    throw damage(scanner, context.file, 'record checksum mismatch before whole records');
  }
}

/** Returns true if the bad record that stopped the scan shows signs of lost blocks. */
function isBadByLoss(scanner: RecordScanner, { fs, file, mayBeExtended }: TailContext): boolean {
  const { bytes, view, end: at, chain, tag, limit } = scanner;
  // A lost write leaves what the block held before, which is a trailer if the record was written over one.
  if (hasSyncTrailer(scanner, at)) return true;
  const stored = storedPart(fs, file, { bytes, origin: 0, limit, isEnd: true, mayBeExtended }, at);
  const restOfBlock = BLOCK_BYTES - ((stored.origin + at) % BLOCK_BYTES);
  if (hasSyncTrailer({ ...stored, tag }, at, Math.min(restOfBlock, SYNC_TRAILER_BYTES))) return true;
  const payloadStart = at + RECORD_HEADER_BYTES;
  // The length of the record can be trusted only if its header is valid.
  const isHeaderWhole = isRecordHeader(view, at, chain, tag);
  const end = isHeaderWhole ? payloadStart + view.getUint32(at + 4, true) : payloadStart;
  return hasLoss(stored, at, Math.min(end, limit));
}

function damage(scanner: RecordScanner, file: string, what: string, expected?: number): CorruptionError {
  return new CorruptionError(what, {
    file,
    offset: scanner.end,
    actual: scanner.limit,
    ...(expected === undefined ? {} : { expected }),
  });
}

/** A summary of the records found after a bad record. */
export interface Behind {
  /** The number of record headers that certainly belong to this file. */
  readonly count: number;
  /** The highest syncedThrough among them and the trailer. */
  readonly syncedThrough: number;
}

/**
 * Looks for records of the same file behind the place where a scan met a bad record. Payloads are not
 * checked: a header says what was durable even when its own payload is lost.
 */
export function searchBehind(scanner: RecordScanner): Behind {
  const { view, tag } = scanner;
  const bad = scanner.end;
  const last = scanner.limit - RECORD_HEADER_BYTES;
  let count = 0;
  let syncedThrough = 0;
  // Try both the stored checksum of the bad header and the one computed from its other fields. One of them is the right
  // chain value if only part of the header is corrupt.
  const seeds = [view.getUint32(bad, true), headerCrcAt(view, bad, scanner.chain)];
  let at = bad + 1;
  while (at <= last) {
    if (!looksLikeHeader(scanner, at) || !isProven(scanner, at, seeds)) {
      at++;
      continue;
    }
    let chain: number;
    do {
      count++;
      syncedThrough = Math.max(syncedThrough, view.getUint32(at + 12, true));
      chain = view.getUint32(at, true);
      at += RECORD_HEADER_BYTES + view.getUint32(at + 4, true);
    } while (at <= last && isRecordHeader(view, at, chain, tag));
  }
  // A copy of a live log may have read a trailer, and then the bytes that were appended after its replacement. That is
  // no corruption.
  if (hasSyncTrailer(scanner, bad)) return { count, syncedThrough: bad };
  const trailerAt = scanner.limit - SYNC_TRAILER_BYTES;
  return { count, syncedThrough: hasSyncTrailer(scanner, trailerAt) ? trailerAt : syncedThrough };
}

/**
 * Returns how many bytes were durable according to whatever follows the last valid record. Requires a scanner that has
 * come to its end.
 */
export function syncedBehind(scanner: RecordScanner): number {
  if (scanner.scanEnd === 'bad') return searchBehind(scanner).syncedThrough;
  return hasSyncTrailer(scanner, scanner.end) ? scanner.end : 0;
}

function headerCrcAt(view: DataView, at: number, chain: number): number {
  return recordHeaderCrc(
    view.getUint32(at + 4, true),
    view.getUint32(at + 8, true),
    view.getUint32(at + 12, true),
    view.getUint32(at + 16, true),
    chain,
  );
}

/** The cheap part of isRecordHeader, for every offset of the file. */
function looksLikeHeader(scanner: RecordScanner, at: number): boolean {
  const { bytes, tag } = scanner;
  if (bytes[at + 9] !== (tag & 0xff) || bytes[at + 10] !== ((tag >>> 8) & 0xff)) return false;
  if (bytes[at + 11] !== tag >>> 16) return false;
  const type = bytes[at + 8] as number;
  return type !== 0 && type <= RECORD_TYPE_MAX && scanner.view.getUint32(at + 12, true) <= at;
}

/**
 * Returns true if the header is confirmed by its own checksum, by that of the next record, or by ending exactly at the
 * end of the file.
 */
function isProven(scanner: RecordScanner, at: number, seeds: readonly number[]): boolean {
  const { view, tag, limit } = scanner;
  for (const seed of seeds) if (isRecordHeader(view, at, seed, tag)) return true;
  const next = at + RECORD_HEADER_BYTES + view.getUint32(at + 4, true);
  if (next + RECORD_HEADER_BYTES > limit) return next === limit;
  return isRecordHeader(view, next, view.getUint32(at, true), tag);
}

/** What other sources know about the creation of a file. */
export interface Creation {
  /** True if another durable file proves that this file was created completely and synced. */
  readonly wasSynced: boolean;
  /**
   * True if power was lost since the file was created. Later blocks may then have survived although the header did not.
   */
  readonly isPowerLoss: boolean;
}

/**
 * Returns true if the file was never synced and its creation was torn by a crash. Such a file is shorter than a header,
 * or all zeros, or, after a power loss, has no header and no record that reports a sync.
 */
export function isTornCreation(bytes: Uint8Array, length: number, magic: LogMagic, creation: Creation): boolean {
  if (creation.wasSynced) return false;
  if (length < LOG_HEADER_BYTES || isAllZero(bytes, length)) return true;
  if (!creation.isPowerLoss || hasLogHeader(bytes, length, magic)) return false;
  return !saysSynced(bytes, length);
}

function isAllZero(bytes: Uint8Array, length: number): boolean {
  for (let i = 0; i < length; i++) if (bytes[i] !== 0) return false;
  return true;
}

/**
 * Returns true if any record reports a sync. The first record cannot be verified, because its chain seed was lost with
 * the header.
 */
function saysSynced(bytes: Uint8Array, length: number): boolean {
  const view = viewOf(bytes);
  const last = length - RECORD_HEADER_BYTES;
  let at = LOG_HEADER_BYTES;
  if (at > last) return false;
  const tag = view.getUint32(at + 8, true) >>> 8;
  for (;;) {
    const chain = view.getUint32(at, true);
    at += RECORD_HEADER_BYTES + view.getUint32(at + 4, true);
    if (at > last || !isRecordHeader(view, at, chain, tag)) return false;
    if (view.getUint32(at + 12, true) > 0) return true;
  }
}
