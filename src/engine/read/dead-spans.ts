/**
 * Follows the spans of dead keys that one cursor passes. It adds long spans to the dead ranges of the read state
 * (dead-ranges.ts), and tells the cursor when it has entered a known range.
 *
 * A span is a sequence of neighbouring keys whose newest entries the cursor sees, and finds dead. An entry that is too
 * new for the cursor ends the span. Its key may then begin the next span, so a range never includes the key at which it
 * was begun.
 */

import { assert } from '../../base/assert.js';
import { compareArrays, copyBytes, detach, EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { NokvError } from '../../base/errors.js';
import type { EncodedRange } from '../../base/key-range.js';
import { settleLayout } from '../../base/object-layout.js';
import { KIND_DELETE, NO_EXPIRY } from '../entry.js';
import type { DeadEntry, DeadKeyObserver, DeadSpanObserver } from '../iterators/entry-cursor.js';
import { MergingCursor } from '../iterators/merging.js';
import { VisibleCursor } from '../iterators/visible.js';
import { keySuccessor } from '../key.js';
import type { Marks } from '../read-state/dead-ranges.js';
import type { ReadState } from '../read-state/read-view.js';
import type { RowQuery } from '../tree/flat-cursor.js';
import { openSources } from './sources.js';

/**
 * A skip counts as this many keys for an asynchronous scan, which must pause before its fetches exceed the limits of
 * one step.
 */
const KEYS_PER_SKIP = 32;
const NO_MARKS: Marks = [];

/** A copy of a key, in reused memory. */
class SavedKey {
  #bytes = EMPTY_BYTES;
  #length = 0;

  set(key: Uint8Array, start: number, length: number): void {
    if (length > this.#bytes.length) this.#bytes = new Uint8Array(length);
    copyBytes(key, start, this.#bytes, 0, length);
    this.#length = length;
  }

  /** Returns the bound that a scan in this direction reaches when it leaves the key. */
  boundBehind(isForward: boolean): Uint8Array {
    const key = detach(this.#bytes, 0, this.#length);
    return isForward ? keySuccessor(key) : key;
  }
}

export class DeadSpans implements DeadSpanObserver {
  readonly #state: ReadState;
  readonly #query: RowQuery;
  readonly #dead: DeadKeyObserver;
  readonly #stride: number;
  /** The cursor meets every entry that the memtables held at these marks. */
  #marks = NO_MARKS;
  #isForward = true;
  /** The dead keys since the span began, or since its last skip, and the count at which the next one is sampled. */
  #keys = 0;
  #sampleAt = 0;
  #samples = 0;
  #firstSample: SavedKey | undefined = undefined;
  #lastSample: SavedKey | undefined = undefined;
  /** The target of the span's last skip. The next range continues from there. */
  #skippedTo: Uint8Array | undefined = undefined;
  /** What a reader must reach in order to agree on all dead keys since the last seek. */
  #seq = 0;
  #version = 0;
  #nowMs = -Infinity;

  constructor(state: ReadState, query: RowQuery, dead: DeadKeyObserver) {
    this.#dead = dead;
    this.#state = state;
    this.#query = query;
    this.#stride = state.deadRanges.settings.strideKeys;
    settleLayout(DeadSpans, state, query, dead);
  }

  restart(isForward: boolean): void {
    this.end();
    this.#marks = this.#state.deadRanges.marks();
    this.#isForward = isForward;
    this.#seq = 0;
    this.#version = 0;
    this.#nowMs = -Infinity;
  }

  pass(entry: DeadEntry, start: number, isCovered: boolean): Uint8Array | undefined {
    const { seqMax, versionMax, nowMs } = this.#query;
    const { expiresAt } = entry;
    const isExpired = expiresAt !== NO_EXPIRY && expiresAt <= nowMs;
    if (isCovered || !(isExpired || entry.kind === KIND_DELETE)) {
      // All that is known about the range tombstone is that this cursor sees it.
      this.#seq = seqMax;
      this.#version = versionMax;
    } else {
      if (entry.seq > this.#seq) this.#seq = entry.seq;
      if (entry.version > this.#version) this.#version = entry.version;
      if (isExpired && expiresAt > this.#nowMs) this.#nowMs = expiresAt;
    }
    // A single dead key between two rows is common, and is not worth a lookup.
    if (this.#keys++ === 0) this.#sampleAt = Math.min(2, this.#stride);
    return this.#keys < this.#sampleAt ? undefined : this.#sample(entry.keyBytes, start, entry.keyLength);
  }

  end(): void {
    // A skip decodes a block again in each table, which costs as much as about 50 steps. Shorter spans are therefore
    // not recorded.
    if (this.#samples > 1 && (this.#skippedTo !== undefined || this.#keys >= this.#stride * this.#stride)) {
      this.#addUpTo((this.#lastSample as SavedKey).boundBehind(this.#isForward));
    }
    this.#begin(undefined);
  }

  #begin(skippedTo: Uint8Array | undefined): void {
    this.#keys = 0;
    this.#samples = 0;
    this.#skippedTo = skippedTo;
  }

  #sample(key: Uint8Array, start: number, length: number): Uint8Array | undefined {
    const known = this.#state.deadRanges.find(key, start, length, this.#query);
    // Each cut halves the estimate, so a range that seems short may be very long. It only delays the skip by one
    // stride.
    if (known !== undefined && (known.keys >= this.#stride || this.#keys > this.#stride)) {
      this.#dead.listener?.onProgress(KEYS_PER_SKIP, key, start, length);
      return this.#skip(known);
    }
    const sample =
      this.#samples++ === 0 ? (this.#firstSample ??= new SavedKey()) : (this.#lastSample ??= new SavedKey());
    sample.set(key, start, length);
    // The range that an earlier scan has recorded for this span begins directly behind the first sample.
    this.#sampleAt += this.#samples === 1 && this.#skippedTo === undefined ? 1 : this.#stride;
    return undefined;
  }

  #skip(known: EncodedRange): Uint8Array {
    const query = this.#query;
    // The cursor may lack the tables that lie outside its bounds, so it must learn nothing there.
    const lower = compareArrays(known.lower, query.lower) > 0 ? known.lower : query.lower;
    const upper = compareArrays(known.upper, query.upper) < 0 ? known.upper : query.upper;
    const { checkGate, simulation } = this.#state.deadRanges.settings;
    simulation?.reach('scan skips a dead range');
    checkGate?.blocking(() => checkNoRows(this.#state, { ...query, lower, upper }));
    if (this.#samples > 0 || this.#skippedTo !== undefined) this.#addUpTo(this.#isForward ? lower : upper);
    const target = this.#isForward ? upper : lower;
    this.#begin(target);
    return target;
  }

  #addUpTo(to: Uint8Array): void {
    const from = this.#skippedTo ?? (this.#firstSample as SavedKey).boundBehind(this.#isForward);
    const [lower, upper] = this.#isForward ? [from, to] : [to, from];
    if (compareArrays(lower, upper) >= 0) return;
    const seq = this.#seq;
    const range = {
      lower,
      upper,
      seq,
      version: this.#version,
      nowMs: this.#nowMs,
      firstSeq: seq,
      keys: this.#keys,
    };
    this.#state.deadRanges.add(range, this.#marks);
  }
}

/** Asserts that a scan without any skips finds no row. */
function checkNoRows(state: ReadState, query: RowQuery): void {
  const cursor = new VisibleCursor(new MergingCursor(openSources(state)), {
    tombstones: state.rangeTombstones(),
    ...query,
  });
  try {
    cursor.first();
    assert(!cursor.valid, 'dead ranges: a skip hides a live row');
  } catch (error) {
    // The check must not fail a scan on account of blocks that the scan itself does not read.
    if (!(error instanceof NokvError)) throw error;
  } finally {
    cursor.close();
  }
}
