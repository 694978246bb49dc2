/**
 * Gives defined collections the newest state of an embedded database without the cost of a transaction. Nothing else
 * runs during synchronous code, so its reads all see one state. They need no snapshot, no read set and no timeout.
 *
 * An object of these classes is valid only for the synchronous run that has created it. That run must call no code of
 * the application, which could write or refresh. The values are pooled (base/bytes/pooled-bytes.ts) or borrowed, so the
 * caller must copy what it keeps.
 */

import { copyBytes, EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { pooledCopy } from '../../base/bytes/pooled-bytes.js';
import { ClosedError } from '../../base/errors.js';
import { SEQ_MAX } from '../../base/limits.js';
import { KIND_VALUE_POINTER, NO_EXPIRY } from '../../engine/entry.js';
import type { EntryCursor } from '../../engine/iterators/entry-cursor.js';
import type { LookupResult } from '../../engine/iterators/lookup-result.js';
import { decodeUserKey, FAMILY_DEFAULT } from '../../engine/key.js';
import type { DbParts } from '../../engine/parts.js';
import type { ReadState } from '../../engine/read-state/read-view.js';
import type { Snapshot } from '../../engine/read-state/snapshot.js';
import { openFlat, openVisible, rowQueryOf } from '../../engine/read/open-visible.js';
import { limitsOf } from '../../engine/read/read-limits.js';
import type { DirectReads, JoinedEntry } from '../indexes/host.js';
import type { PagePlan } from '../queries/page-plan.js';

/**
 * `DirectIndexReads` fills this one object for each entry that it visits, so that a read allocates no memory for its
 * entries.
 */
export class ReusedEntry implements JoinedEntry {
  key = EMPTY_BYTES;
  keyLength = 0;
  rowKey = EMPTY_BYTES;
  rowKeyLength = 0;
  row: LookupResult | undefined = undefined;
  expiresAt: number = NO_EXPIRY;
  /** The memory for the keys that come from a cursor. */
  #decoded = EMPTY_BYTES;

  expires(): boolean {
    return this.expiresAt !== NO_EXPIRY;
  }

  decodeKey({ keyBytes, keyStart, keyLength }: EntryCursor): void {
    if (this.#decoded.length < keyLength) this.#decoded = new Uint8Array(2 * keyLength);
    this.key = this.#decoded;
    this.keyLength = decodeUserKey(keyBytes, keyStart, keyLength, this.key, 0);
  }

  setRowKey(prefix: Uint8Array, bytes: Uint8Array, start: number, length: number): void {
    this.rowKeyLength = prefix.length + length;
    if (this.rowKey.length < this.rowKeyLength) this.rowKey = new Uint8Array(2 * this.rowKeyLength);
    this.rowKey.set(prefix);
    copyBytes(bytes, start, this.rowKey, prefix.length, length);
  }
}

export class DirectIndexReads implements DirectReads {
  readonly state: ReadState;
  readonly seq: number;
  readonly #parts: DbParts;
  /** All reads evaluate expiry at this time. */
  readonly #nowMs: number;
  readonly #entry: ReusedEntry;
  /**
   * The snapshot, if the database has changed since it was taken. Its rows must not enter the row cache, which holds
   * the newest ones.
   */
  readonly #past: Snapshot | undefined;

  /** A snapshot must belong to this database. @throws ClosedError */
  constructor(parts: DbParts, entry: ReusedEntry, snapshot?: Snapshot) {
    if (snapshot === undefined) parts.core.member?.catchUp();
    else if (!snapshot.isOpen) throw new ClosedError('read from this snapshot', 'snapshot');
    const state = snapshot?.state ?? parts.state();
    if (state === undefined) throw new ClosedError('get');
    this.state = state;
    this.seq = snapshot?.seq ?? parts.visibleSeq();
    this.#parts = parts;
    this.#nowMs = snapshot?.createdMs ?? parts.env.clock.nowMs();
    this.#entry = entry;
    this.#past = snapshot === undefined || this.isNewest ? undefined : snapshot;
  }

  /** True if these reads still see the newest state. They then stay valid beyond the run that has created them. */
  get isNewest(): boolean {
    return this.seq === this.#parts.visibleSeq() && this.state === this.#parts.state();
  }

  get(key: Uint8Array): Uint8Array | undefined {
    if (this.#past !== undefined) {
      const found = this.#borrow(key, key.length);
      return found && pooledCopy(found.bytes, found.start, found.length);
    }
    const { reader, key: buffer } = this.#parts;
    buffer.encode(FAMILY_DEFAULT, key);
    return reader.getPooled(this.state, buffer, this.seq, SEQ_MAX, this.#nowMs, true);
  }

  joinOne(key: Uint8Array, keyLength: number, rowPrefix: Uint8Array): JoinedEntry | undefined {
    const found = this.#borrow(key, keyLength);
    if (found === undefined) return undefined;
    const entry = this.#entry;
    entry.key = key;
    entry.keyLength = keyLength;
    entry.expiresAt = found.expiresAt;
    entry.setRowKey(rowPrefix, found.bytes, found.start, found.length);
    entry.row = this.#borrow(entry.rowKey, entry.rowKeyLength);
    return entry;
  }

  join(
    { scan, isReverse, limit }: PagePlan,
    rowPrefix: Uint8Array,
    visit: (entry: JoinedEntry) => void,
  ): Uint8Array | undefined {
    const query = rowQueryOf(this.#parts.narrowScan(scan), this.seq, this.#nowMs);
    const cursor: EntryCursor = (isReverse ? openVisible : openFlat)(this.state, query);
    try {
      if (isReverse) cursor.last();
      else cursor.first();
      for (let left = limit; left > 0 && cursor.valid; left--) {
        visit(this.joinAt(cursor, rowPrefix));
        if (isReverse) cursor.prev();
        else cursor.next();
      }
      return cursor.valid ? pooledCopy(this.#entry.key, 0, this.#entry.keyLength) : undefined;
    } finally {
      cursor.close();
    }
  }

  /** Returns the entry on which a cursor of the same state stands, with its row. */
  joinAt(cursor: EntryCursor, rowPrefix: Uint8Array): JoinedEntry {
    const entry = this.#entry;
    entry.decodeKey(cursor);
    entry.expiresAt = cursor.expiresAt;
    if (cursor.kind === KIND_VALUE_POINTER) {
      const own = this.#parts.valueLog.read(cursor.valueBytes, cursor.valueStart);
      entry.setRowKey(rowPrefix, own, 0, own.length);
    } else {
      entry.setRowKey(rowPrefix, cursor.valueBytes, cursor.valueStart, cursor.valueLength);
    }
    entry.row = this.#borrow(entry.rowKey, entry.rowKeyLength);
    return entry;
  }

  #borrow(key: Uint8Array, length: number): LookupResult | undefined {
    const { reader, key: buffer } = this.#parts;
    buffer.encodePart(FAMILY_DEFAULT, key, 0, length);
    if (this.#past !== undefined) {
      const limits = limitsOf({ snapshot: this.#past }, this.#parts.snapshots, this.seq);
      return reader.borrowAt(this.state, buffer, limits);
    }
    return reader.borrow(this.state, buffer, this.seq, SEQ_MAX, this.#nowMs, true);
  }
}
