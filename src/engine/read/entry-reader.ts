/**
 * Reads for layers of ours over a database (the gateway): walks over keys, and point reads that tell what is stored
 * beside a value: when it expires, its sequence number. Point reads judge expiry at a moment of the caller's, so that all
 * of one command agree.
 * Always of the newest visible entry.
 *
 * Owned by the thread of the database; shares its reader.
 */
import { ClosedError } from '../../base/errors.js';
import { SEQ_MAX } from '../../base/limits.js';
import { DigestWalk } from '../digest/digest-walk.js';
import type { VisibleCursor } from '../iterators/visible.js';
import type { KeyBuffer } from '../key.js';
import { KeyWalk } from './key-walk.js';
import type { Hold, PointReader, ReadState } from './read-view.js';
import type { ScanOptions } from '../requests.js';
import type { LookupResult } from '../sst/lookup-result.js';
import type { ValueLogReader } from '../vlog/reader.js';

/** What the database lends. */
export interface EntryReaderHost {
  readonly reader: PointReader;
  /** The reader's alone. */
  readonly key: KeyBuffer;
  readonly valueLog: ValueLogReader;
  /** undefined once it is closed. */
  state(): ReadState | undefined;
}

/** A cursor, and what keeps it. */
export interface OpenCursor {
  readonly cursor: VisibleCursor;
  readonly hold: Hold;
}

/** Opens one on a range. `atMs` judges expiry; default: the time of the snapshot, or now. */
export type CursorSource = (options: ScanOptions, atMs?: number) => OpenCursor;

export class EntryReader {
  readonly #host: EntryReaderHost;
  readonly #reader: PointReader;
  readonly #key: KeyBuffer;
  readonly #visibleSeq: () => number;
  readonly #open: CursorSource;

  /** Made by `Db.entryReader()`. */
  constructor(host: EntryReaderHost, visibleSeq: () => number, open: CursorSource) {
    this.#host = host;
    this.#reader = host.reader;
    this.#key = host.key;
    this.#visibleSeq = visibleSeq;
    this.#open = open;
  }

  /**
   * The value of a key as of `atMs`, owned by the caller, or undefined. `family` is the byte of key.ts. `versionMax`: the newest entry
   * of at most this version.
   * @throws CorruptionError, ClosedError, RangeError for a bad key
   */
  get(family: number, key: Uint8Array, atMs: number, versionMax = SEQ_MAX): Uint8Array | undefined {
    const state = this.#mustBeOpen('get');
    this.#key.encode(family, key);
    const isNewest = versionMax === SEQ_MAX;
    return this.#reader.get(state, this.#key, this.#visibleSeq(), versionMax, atMs, isNewest);
  }

  /** As `get`; the value stays where it is, *borrowed* until the next call of the database. */
  borrow(family: number, key: Uint8Array, atMs: number): LookupResult | undefined {
    const state = this.#mustBeOpen('get');
    this.#key.encode(family, key);
    return this.#reader.borrow(state, this.#key, this.#visibleSeq(), SEQ_MAX, atMs, true);
  }

  /** As `borrow`, of the key bytes[start, start + length). */
  borrowPart(
    family: number,
    bytes: Uint8Array,
    start: number,
    length: number,
    atMs: number,
  ): LookupResult | undefined {
    const state = this.#mustBeOpen('get');
    this.#key.encodePart(family, bytes, start, length);
    return this.#reader.borrow(state, this.#key, this.#visibleSeq(), SEQ_MAX, atMs, true);
  }

  /** As `get`: is there a value? Reads no value-log file. */
  has(family: number, key: Uint8Array, atMs: number): boolean {
    const state = this.#mustBeOpen('has');
    this.#key.encode(family, key);
    return this.#reader.has(state, this.#key, this.#visibleSeq(), SEQ_MAX, atMs);
  }

  /** The version of the newest entry of a key, deletes included; 0: there is none. @throws CorruptionError, ClosedError */
  newestVersion(family: number, key: Uint8Array): number {
    const state = this.#mustBeOpen('get');
    this.#key.encode(family, key);
    return this.#reader.newestVersion(state, this.#key, this.#visibleSeq());
  }

  /** What there is now, for who reads it all. @throws ClosedError */
  get state(): ReadState {
    return this.#mustBeOpen('export');
  }

  /** Of what the call before found: wall milliseconds, or NO_EXPIRY. Requires that it found something. */
  get expiresAt(): number {
    return this.#reader.foundExpiresAt;
  }

  /** Of what the call before found: its sequence number. Requires that it found something. */
  get seq(): number {
    return this.#reader.foundSeq;
  }

  /** Of what `has` found just now: the length of the value. */
  get valueBytes(): number {
    return this.#reader.foundValueBytes(this.#key);
  }

  /** The newest sequence number that reads see. */
  get visibleSeq(): number {
    return this.#visibleSeq();
  }

  /** The keys of a range, in steps that are short whatever was deleted. Close it. */
  walk(options: ScanOptions = {}): KeyWalk {
    const { cursor, hold } = this.#open(options);
    return new KeyWalk(cursor, hold);
  }

  /** A digest of the rows of a range, with expiry judged at `atMs`. Close it. */
  digest(options: ScanOptions, atMs: number): DigestWalk {
    const { cursor, hold } = this.#open(options, atMs);
    return new DigestWalk(cursor, this.#host.valueLog, hold);
  }

  #mustBeOpen(call: string): ReadState {
    const state = this.#host.state();
    if (state === undefined) throw new ClosedError(call);
    return state;
  }
}
