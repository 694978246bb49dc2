/**
 * The cursor of forward scans. It merges memtables and tables and applies the snapshot in one loop, and it shows
 * exactly the rows that a VisibleCursor (visible.ts) over a MergingCursor shows. That general path remains for backward
 * moves.
 *
 * The sources are kept sorted by their current entries: the winner first, then the runner-up, and exhausted sources
 * last. While the same source keeps winning, a row costs one comparison, with the runner-up. The upper bound takes part
 * as a sentinel source, so it needs no comparison of its own, and the scan ends when the sentinel wins.
 *
 * The key and the value are borrowed until the next move or `close`. They must be copied before they reach the user,
 * because a value lies in a memtable or in a window that other scans will use. `valid` is false while a move is in
 * progress, so a failed move leaves the cursor invalid until the next seek.
 */

import { assert, unreachable } from '../../base/assert.js';
import { compareBytes, EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { settleLayout } from '../../base/object-layout.js';
import { KIND_DELETE, NO_EXPIRY } from '../entry.js';
import type { DeadKeyObserver, DeadSpanObserver, EntryCursor } from '../iterators/entry-cursor.js';
import { compareKeyMemory, type KeyMemory } from '../iterators/key-memory.js';
import type { TombstoneSet } from '../range-tombstones.js';
import { FlatSource } from './flat-source.js';

/** Selects the rows of a cursor. */
export interface RowQuery {
  /** Encoded keys, half-open. The cursor keeps them without a copy. */
  readonly lower: Uint8Array;
  readonly upper: Uint8Array;
  /** The highest visible sequence number and version. */
  readonly seqMax: number;
  readonly versionMax: number;
  /** The wall-clock time in milliseconds at which expiry is evaluated. */
  readonly nowMs: number;
  /** The most rows that the caller will read after a seek, or Infinity. It only sizes the readahead. */
  readonly limit: number;
}

export class FlatCursor implements EntryCursor {
  valid = false;
  keyMemory: KeyMemory | undefined = undefined;
  keyBytes = EMPTY_BYTES;
  readonly keyStart = 0;
  keyLength = 0;
  version = 0;
  seq = 0;
  kind = 0;
  expiresAt = 0;
  valueBytes = EMPTY_BYTES;
  valueStart = 0;
  valueLength = 0;
  readonly dead: DeadKeyObserver;
  /**
   * The number of gone keys that moves may still skip. At the limit the cursor stops, invalid, and `goOn` resumes the
   * move.
   */
  goneMax = Infinity;
  /** True if the cursor has stopped at that limit. Unlike in VisibleCursor, the key fields are not set then. */
  isAtGone = false;

  readonly #deadSpans: DeadSpanObserver;
  readonly #query: RowQuery;
  readonly #tombstones: readonly TombstoneSet[];
  readonly #onSeek: () => void;
  readonly #sources: readonly FlatSource[];
  readonly #sentinel: FlatSource;
  /** The sources and the sentinel, sorted by `precedes`. */
  readonly #order: FlatSource[];
  /** True if the runner-up is at the same key as the winner. */
  #isKeyShared = false;
  /** True if `#deadSpans` may have a span that has not ended. */
  #isInSpan = false;
  /** True if a range tombstone overlaps the range of the query. Undefined until `skipRows` needs it. */
  #meetsTombstone: boolean | undefined = undefined;
  #isClosed = false;

  /**
   * The cursor closes `sources`, of which there must be at least one. `tombstones` must include the visible ones of
   * every source.
   */
  constructor(
    sources: readonly FlatSource[],
    tombstones: readonly TombstoneSet[],
    query: RowQuery,
    onSeek: () => void,
    dead: DeadKeyObserver,
    deadSpans: DeadSpanObserver,
  ) {
    this.#deadSpans = deadSpans;
    this.dead = dead;
    this.#query = query;
    this.#tombstones = tombstones;
    this.#onSeek = onSeek;
    this.#sources = sources;
    this.#sentinel = FlatSource.sentinel(query.upper);
    this.#order = sources.slice();
    this.#order.push(this.#sentinel);
    settleLayout(FlatCursor, sources, tombstones, query, onSeek, dead, deadSpans);
  }

  first(): void {
    const { lower } = this.#query;
    this.#seekAll(lower, 0, lower.length);
  }

  /** The target must not lie in the cursor's own `keyBytes`, which the search overwrites. */
  seek(key: Uint8Array, start: number, length: number): void {
    const { lower } = this.#query;
    if (compareBytes(key, start, length, lower, 0, lower.length) < 0) this.first();
    else this.#seekAll(key, start, length);
  }

  next(): void {
    assert(this.valid, 'flat cursor: next needs a current row');
    this.valid = false;
    this.#leaveKey();
    this.#findRow();
  }

  /**
   * Advances by some rows without decoding them, and returns their number, which is often 0. Requires a current row.
   */
  skipRows(): number {
    if (this.#isKeyShared || (this.#meetsTombstone ??= this.#hasTombstoneInRange())) return 0;
    const { seqMax, versionMax, nowMs } = this.#query;
    const winner = this.#order[0] as FlatSource;
    this.valid = false;
    const rows = winner.skipRows(this.#order[1] as FlatSource, Math.min(seqMax, versionMax), nowMs);
    if (rows > 0) this.#show(winner);
    this.valid = true;
    return rows;
  }

  #hasTombstoneInRange(): boolean {
    const { lower, upper } = this.#query;
    return this.#tombstones.some((tombstones) => tombstones.overlaps(lower, upper));
  }

  goOn(): void {
    this.#findRow();
  }

  /** One entry per key is shown, so this is `next`. */
  nextKey(): void {
    this.next();
  }

  seekBefore(): void {
    this.prev();
  }

  last(): void {
    this.prev();
  }

  prev(): void {
    unreachable('flat cursor: it moves forward only');
  }

  close(): void {
    this.valid = false;
    this.#isClosed = true;
    this.valueBytes = EMPTY_BYTES;
    for (const source of this.#sources) source.close();
  }

  #seekAll(key: Uint8Array, start: number, length: number): void {
    assert(!this.#isClosed, 'flat cursor: used after close');
    const sources = this.#sources;
    const order = this.#order;
    this.valid = false;
    this.#onSeek();
    this.#deadSpans.restart(true);
    // This is an insertion sort whose sorted part grows from the end of the array.
    let at = sources.length;
    order[at] = this.#sentinel;
    for (const source of sources) {
      source.seek(key, start, length);
      order[--at] = source;
      sink(order, at);
    }
    this.#isKeyShared = isSameKey(order[0] as FlatSource, order[1] as FlatSource);
    this.#findRow();
  }

  /**
   * Shows the first live row from the winner's entry on. The first visible entry of a key decides whether the key is
   * live.
   */
  #findRow(): void {
    const { seqMax, versionMax } = this.#query;
    this.isAtGone = false;
    for (;;) {
      const winner = this.#order[0] as FlatSource;
      if (winner === this.#sentinel) break;
      if (winner.seq > seqMax || winner.version > versionMax) {
        this.#endSpan();
        this.dead.passNewer(winner.keyBytes, 0, winner.keyLength);
        winner.next();
        this.#reorder(winner);
      } else if (this.#isGone(winner)) {
        if (this.goneMax-- <= 0) {
          this.isAtGone = true;
          break;
        }
        this.#leaveDeadKey(winner);
      } else {
        this.#show(winner);
        break;
      }
    }
    if (this.#isInSpan) this.#endSpan();
  }

  #endSpan(): void {
    this.#isInSpan = false;
    this.#deadSpans.end();
  }

  #leaveDeadKey(winner: FlatSource): void {
    const dead = this.dead.pass(winner.rank, winner.keyBytes, 0, winner.keyLength);
    this.#isInSpan = true;
    const target = this.#deadSpans.pass(winner, 0, dead !== undefined);
    if (target !== undefined) {
      this.#skipTo(target);
      return;
    }
    if (dead === undefined) {
      this.#leaveKey();
      return;
    }
    winner.seek(dead.upper, 0, dead.upper.length);
    this.#reorder(winner);
  }

  /**
   * Moves the sources that are before `target` there. The target must not lie above the upper bound, where the sentinel
   * is.
   */
  #skipTo(target: Uint8Array): void {
    for (;;) {
      const winner = this.#order[0] as FlatSource;
      if (compareBytes(winner.keyBytes, 0, winner.keyLength, target, 0, target.length) >= 0) return;
      winner.seek(target, 0, target.length);
      this.#reorder(winner);
    }
  }

  /**
   * Moves every source that is at the winner's key past that key. The winner moves last, because the others are
   * compared with it.
   */
  #leaveKey(): void {
    const order = this.#order;
    const winner = order[0] as FlatSource;
    while (this.#isKeyShared) {
      (order[1] as FlatSource).nextKey();
      sink(order, 1);
      this.#isKeyShared = isSameKey(winner, order[1] as FlatSource);
    }
    winner.nextKey();
    this.#reorder(winner);
  }

  /**
   * Restores the order after a move of the winner. The runner-up is valid, because the sentinel precedes every
   * exhausted source.
   */
  #reorder(moved: FlatSource): void {
    const order = this.#order;
    if (moved.valid && compareKeys(moved, order[1] as FlatSource) < 0) {
      this.#isKeyShared = false;
      return;
    }
    sink(order, 0);
    this.#isKeyShared = isSameKey(order[0] as FlatSource, order[1] as FlatSource);
  }

  /** Returns true if the entry is a delete, has expired, or lies under a visible range tombstone. */
  #isGone(entry: FlatSource): boolean {
    if (entry.kind === KIND_DELETE) return true;
    if (entry.expiresAt !== NO_EXPIRY && entry.expiresAt <= this.#query.nowMs) return true;
    return this.#tombstones.length > 0 && this.#isCovered(entry);
  }

  #isCovered({ keyBytes, keyLength, version, seq }: FlatSource): boolean {
    const { seqMax, versionMax } = this.#query;
    for (const tombstones of this.#tombstones) {
      if (tombstones.covers(keyBytes, 0, keyLength, version, seq, seqMax, versionMax)) return true;
    }
    return false;
  }

  #show(entry: FlatSource): void {
    this.keyMemory = entry.keyMemory;
    this.keyBytes = entry.keyBytes;
    this.keyLength = entry.keyLength;
    this.version = entry.version;
    this.seq = entry.seq;
    this.kind = entry.kind;
    this.expiresAt = entry.expiresAt;
    this.valueBytes = entry.valueBytes;
    this.valueStart = entry.valueStart;
    this.valueLength = entry.valueLength;
    this.valid = true;
  }
}

/** Moves order[at] back to its place among the sources after it, which must be sorted. */
function sink(order: FlatSource[], at: number): void {
  const source = order[at] as FlatSource;
  let low = at + 1;
  let high = order.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (precedes(order[middle] as FlatSource, source)) low = middle + 1;
    else high = middle;
  }
  for (let i = at + 1; i < low; i++) order[i - 1] = order[i] as FlatSource;
  order[low - 1] = source;
}

/** The internal order of the sources' entries: key ascending, then version and sequence number descending. */
function precedes(a: FlatSource, b: FlatSource): boolean {
  if (!a.valid || !b.valid) return a.valid;
  const byKey = compareKeys(a, b);
  if (byKey !== 0) return byKey < 0;
  if (a.version !== b.version) return a.version > b.version;
  return a.seq === b.seq ? a.rank < b.rank : a.seq > b.seq;
}

function compareKeys(a: FlatSource, b: FlatSource): number {
  return compareKeyMemory(a.keyMemory, a.keyLength, b.keyMemory, b.keyLength);
}

/** Compares from the end, because neighbouring keys usually differ there. Requires that `a` is valid. */
function isSameKey(a: FlatSource, b: FlatSource): boolean {
  if (!b.valid || a.keyLength !== b.keyLength) return false;
  const own = a.keyBytes;
  const other = b.keyBytes;
  for (let i = a.keyLength - 1; i >= 0; i--) if (own[i] !== other[i]) return false;
  return true;
}
