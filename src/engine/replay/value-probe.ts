/**
 * Checks whether the values that WAL entries point to survived a loss of unsynced data. Recovery and inspection use it.
 */

import { EMPTY_BYTES, equalBytes } from '../../base/bytes/bytes.js';
import { getU64, viewOf } from '../../base/bytes/codec.js';
import type { Env, Fs } from '../../base/env.js';
import { CorruptionError, IoError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import { type FilePart, hasLoss, storedPart } from '../../base/record-log/lost-blocks.js';
import { entryKeyLength, entryKeyStart, entrySeq, entryValueStart } from '../entry.js';
import { segmentPath } from '../files/file-names.js';
import type { Version } from '../manifest/version.js';
import type { TableMeta } from '../sst/table-meta.js';
import { pointerFileNumber, pointerLength, pointerStart } from '../value-pointer.js';
import { VALUE_LOG_HEADER_BYTES, VALUE_RECORD_HEADER_BYTES } from '../vlog/format.js';
import { checkRecord, ValueLogFile } from '../vlog/reader.js';

/**
 * What a value pointer leads to. `there`: the entry's value. `lost`: a write that never reached the disk. `wrong`:
 * anything else, including corruption.
 */
export type ValueVerdict = 'there' | 'lost' | 'wrong';

/** Pointers arrive in file order, so most are checked against the window that was read for an earlier one. */
const WINDOW_BYTES = MIB;

/** Follows the pointers of logs. Keeps one segment open. */
export class ValueProbe {
  readonly #fs: Fs;
  readonly #workdir: string;
  readonly #version: Pick<Version, 'valueLog'>;
  #fileNumber = 0;
  /** The verdict for every pointer into the current segment if that segment cannot be opened. */
  #verdict: ValueVerdict = 'wrong';
  #segment: ValueLogFile | undefined = undefined;
  /** Bytes [#windowStart, #windowStart + #windowLength) of the segment. */
  #window = EMPTY_BYTES;
  #windowView: DataView;
  #windowStart = 0;
  #windowLength = 0;

  constructor(fs: Fs, workdir: string, version: Pick<Version, 'valueLog'>) {
    this.#fs = fs;
    this.#workdir = workdir;
    this.#version = version;
    this.#windowView = viewOf(this.#window);
  }

  /**
   * Checks the pointer of the entry at `at`. @throws IoError, because a failed read does not show whether the value was
   * lost
   */
  judge(bytes: Uint8Array, view: DataView, at: number): ValueVerdict {
    const pointerAt = entryValueStart(view, at);
    const fileNumber = pointerFileNumber(bytes, pointerAt);
    if (fileNumber !== this.#fileNumber) this.#open(fileNumber);
    const segment = this.#segment;
    if (segment === undefined) return this.#verdict;
    const start = pointerStart(bytes, pointerAt);
    const length = pointerLength(bytes, pointerAt);
    this.#load(segment, start, length);
    const base = start - this.#windowStart;
    const end = base + length;
    if (end > this.#windowLength) return 'lost';
    try {
      checkRecord(segment, this.#window, base, start, length);
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      const stored = storedPart(this.#fs, segment.file.path, this.#windowPart(), base);
      return hasLoss(stored, base, end) ? 'lost' : 'wrong';
    }
    // The record may belong to another entry, whose write was undone so that its offset was reused.
    return this.#isOf(base, bytes, view, at) ? 'there' : 'lost';
  }

  close(): void {
    this.#segment?.file.close();
    this.#segment = undefined;
    this.#fileNumber = 0;
  }

  #windowPart(): FilePart {
    const limit = this.#windowLength;
    const isEnd = limit < this.#window.length;
    return { bytes: this.#window, origin: this.#windowStart, limit, isEnd };
  }

  #isOf(base: number, bytes: Uint8Array, view: DataView, at: number): boolean {
    const keyLength = this.#windowView.getUint32(base + 8, true) & 0xff_ffff;
    const keyStart = base + VALUE_RECORD_HEADER_BYTES;
    return (
      getU64(this.#windowView, base + 12) === entrySeq(view, at) &&
      keyLength === entryKeyLength(view, at) &&
      equalBytes(this.#window, keyStart, bytes, entryKeyStart(view, at), keyLength)
    );
  }

  #open(fileNumber: number): void {
    this.close();
    this.#windowLength = 0;
    this.#verdict = 'wrong';
    const state = this.#version.valueLog.get(fileNumber);
    if (state !== undefined) {
      const path = segmentPath(this.#fs, this.#workdir, fileNumber, state.bucket);
      try {
        this.#segment = ValueLogFile.open(this.#fs, path, { fileNumber, identity: state.identity });
      } catch (error) {
        const isMissing = error instanceof IoError && error.errno === 'ENOENT';
        if (!isMissing && !(error instanceof CorruptionError)) throw error;
        if (!isMissing && lacksHeader(this.#fs, path)) this.#verdict = 'lost';
      }
    }
    this.#fileNumber = fileNumber;
  }

  /** Positions the window so that it contains the record, or as much of it as the file has. */
  #load(segment: ValueLogFile, start: number, length: number): void {
    const isInside = start >= this.#windowStart && start + length <= this.#windowStart + this.#windowLength;
    if (isInside) return;
    const wanted = Math.max(WINDOW_BYTES, length);
    if (this.#window.length < wanted) {
      this.#window = new Uint8Array(wanted);
      this.#windowView = viewOf(this.#window);
    }
    this.#windowStart = start;
    this.#windowLength = segment.file.read(this.#window, 0, this.#window.length, start);
  }
}

function lacksHeader(fs: Fs, path: string): boolean {
  const bytes = new Uint8Array(VALUE_LOG_HEADER_BYTES);
  const file = fs.open(path, 'read');
  try {
    const length = file.read(bytes, 0, bytes.length, 0);
    return length < bytes.length || bytes.every((byte) => byte === 0);
  } finally {
    file.close();
  }
}

/**
 * True if the segment has a valid header. @throws IoError, because a failed read does not show whether the header was
 * lost
 */
export function hasSegmentHeader(env: Env, path: string, fileNumber: number, identity: string): boolean {
  try {
    ValueLogFile.open(env.fs, path, { fileNumber, identity }).file.close();
    return true;
  } catch (error) {
    if (error instanceof CorruptionError) return false;
    throw error;
  }
}

/** True if a power loss may have removed the segment: it is not sealed, and no table points into it. */
export function mayBeLost(version: Version, fileNumber: number): boolean {
  if (version.valueLog.get(fileNumber)?.sealedBytes !== undefined) return false;
  const isNamedBy = (meta: TableMeta): boolean =>
    meta.valueLog.some((reference) => reference.fileNumber === fileNumber);
  return !version.levels.some((tables) => tables.some(isNamedBy));
}
