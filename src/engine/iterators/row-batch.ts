/**
 * Collects the rows of one forward scan. Cursors add several rows per call, so that each row need not pass through every cursor
 * layer.
 *
 * A batch is filled in runs. The VisibleCursor sets the snapshot, the merge limits the run to the keys that no other source has,
 * and the leading source adds its plain, visible values. A source stops at any other kind of entry, which then takes the general
 * path.
 *
 * The receiver owns a row as soon as it is added.
 */
import { compareBytes } from '../../base/bytes.js';
import { KIB } from '../../base/limits.js';
import { KIND_PUT, KIND_VALUE_POINTER, NO_EXPIRY } from '../entry.js';
import { copyUserKey, decodeUserKey, userKeyLength } from '../key.js';
import type { ValueMemory } from '../read/value-memory.js';

/** One row; both arrays are the receiver's own (value-memory.ts). */
export interface Row {
  readonly key: Uint8Array;
  /** Empty in a keys-only scan. */
  readonly value: Uint8Array;
}

/** What a row is made of: the fields of a cursor at its entry. */
interface Entry {
  readonly keyBytes: Uint8Array;
  readonly keyStart: number;
  readonly keyLength: number;
  readonly version: number;
  readonly seq: number;
  readonly kind: number;
  readonly expiresAt: number;
  readonly valueBytes: Uint8Array;
  readonly valueStart: number;
  readonly valueLength: number;
}

/** Resolves value pointers through the value log. */
interface PointerReader {
  read(bytes: Uint8Array, at: number): Uint8Array;
}

/** The value bytes at which a batch is full. This bounds how far a scan reads ahead of its consumer. */
const BATCH_BYTES_MAX = 64 * KIB;
const EMPTY = new Uint8Array(0);

export class RowBatch {
  /** Since the last `reset`. */
  readonly rows: Row[];
  readonly #valueLog: PointerReader;
  readonly #memory: ValueMemory;
  readonly #isKeysOnly: boolean;
  #rowsMax: number;
  #bytes: number;
  /** The snapshot: the highest visible sequence number and version. */
  #seqMax: number;
  #versionMax: number;
  /** Where the run ends: keys from here on are out of bounds, or another source may have them. */
  #until: Uint8Array;
  #untilStart: number;
  #untilLength: number;
  #hasUntil: boolean;

  constructor(valueLog: PointerReader, memory: ValueMemory, isKeysOnly: boolean) {
    this.rows = [];
    this.#valueLog = valueLog;
    this.#memory = memory;
    this.#isKeysOnly = isKeysOnly;
    this.#rowsMax = 0;
    this.#bytes = 0;
    this.#seqMax = 0;
    this.#versionMax = 0;
    this.#until = EMPTY;
    this.#untilStart = 0;
    this.#untilLength = 0;
    this.#hasUntil = false;
  }

  get isFull(): boolean {
    return this.rows.length >= this.#rowsMax || this.#bytes >= BATCH_BYTES_MAX;
  }

  /** Empties it, for at most `rowsMax` rows. */
  reset(rowsMax: number): void {
    this.rows.length = 0;
    this.#rowsMax = rowsMax;
    this.#bytes = 0;
  }

  /** Begins a run of what a reader sees: entries up to these two numbers, keys below `upper`, which is borrowed. */
  startRun(seqMax: number, versionMax: number, upper: Uint8Array | undefined): void {
    this.#seqMax = seqMax;
    this.#versionMax = versionMax;
    this.#hasUntil = upper !== undefined;
    if (upper === undefined) return;
    this.#until = upper;
    this.#untilStart = 0;
    this.#untilLength = upper.length;
  }

  /** Ends the run before a key, when it does not end earlier; the bytes are borrowed while it lasts. */
  stopBefore(key: Uint8Array, start: number, length: number): void {
    if (this.#hasUntil && this.#isBehind(key, start, length)) return;
    this.#until = key;
    this.#untilStart = start;
    this.#untilLength = length;
    this.#hasUntil = true;
  }

  /** Adds the row that a cursor shows. @throws CorruptionError, IoError of the value log */
  add(entry: Entry): void {
    const { keyBytes, keyStart, keyLength } = entry;
    const value = this.#isKeysOnly ? EMPTY : valueOf(entry, this.#valueLog, this.#memory);
    this.#bytes += value.length;
    this.rows.push({ key: userKey(keyBytes, keyStart, keyLength, this.#memory), value });
  }

  /**
   * Adds the newest entry of a key. Returns false if the entry needs the general path or lies past the end of the run. The batch
   * must not be full.
   */
  addPlain(entry: Entry): boolean {
    if (entry.kind !== KIND_PUT || entry.expiresAt !== NO_EXPIRY) return false;
    if (entry.seq > this.#seqMax || entry.version > this.#versionMax) return false;
    const { keyBytes, keyStart, keyLength } = entry;
    if (this.#hasUntil && this.#isBehind(keyBytes, keyStart, keyLength)) return false;
    const key = userKey(keyBytes, keyStart, keyLength, this.#memory);
    const { valueBytes, valueStart, valueLength } = entry;
    const value = this.#isKeysOnly
      ? EMPTY
      : this.#memory.copyOf(valueBytes, valueStart, valueLength);
    this.#bytes += value.length;
    this.rows.push({ key, value });
    return true;
  }

  #isBehind(key: Uint8Array, start: number, length: number): boolean {
    const order = compareBytes(
      key,
      start,
      length,
      this.#until,
      this.#untilStart,
      this.#untilLength,
    );
    return order >= 0;
  }
}

/** The user key of an encoded key, owned by the receiver. */
export function userKey(
  bytes: Uint8Array,
  start: number,
  length: number,
  memory: ValueMemory,
): Uint8Array {
  const key = memory.fresh(length - 2);
  if (copyUserKey(bytes, start, length, key)) return key;
  const decoded = memory.fresh(userKeyLength(bytes, start, length));
  decodeUserKey(bytes, start, length, decoded, 0);
  return decoded;
}

/** The value of a cursor's entry, owned by the receiver. @throws CorruptionError, IoError of the value log */
export function valueOf(entry: Entry, valueLog: PointerReader, memory: ValueMemory): Uint8Array {
  const { valueBytes, valueStart, valueLength } = entry;
  if (entry.kind === KIND_VALUE_POINTER) return valueLog.read(valueBytes, valueStart);
  return memory.copyOf(valueBytes, valueStart, valueLength);
}
