/**
 * The merge of several sorted sources. A seek sets the direction, and only another seek changes it. The keys ascend or
 * descend, but the entries of one key always come newest first.
 *
 * A loser tree: leaf i is source i, every inner node keeps the loser of the match below it, and the
 * overall winner is the current entry. Moving the winner replays the matches on its path only,
 * log2(n) comparisons. When the same source wins twice in a row, the best of the losers on its path
 * (the runner-up) is worked out once, and from then on each further win of that source costs one
 * comparison: in a merge of a large level with small sorted runs this is the usual case.
 *
 * The keys of the sources' current entries are mirrored in `Head` objects, so that comparisons see one
 * shape whatever the sources are. No move allocates.
 *
 * Two sources may hold the identical entry (key, version, sequence number): the earlier source is
 * shown, the others skip theirs when the entry is left.
 *
 * Ownership: the cursor owns its sources and closes them. Buffers are borrowed until the next move.
 */

import { assert, INVARIANTS } from '../../base/assert.js';
import { compareBytes, copyBytes, EMPTY_BYTES, equalBytes } from '../../base/bytes/bytes.js';
import type { EncodedRange } from '../../base/key-range.js';
import { settleLayout } from '../../base/object-layout.js';
import type { EntryCursor } from './entry-cursor.js';

/** The place of one source in the tree: a copy of what comparisons need. */
class Head {
  readonly source: EntryCursor;
  /** Index among the sources: the earlier one wins a tie. */
  readonly order: number;
  valid = false;
  keyBytes = EMPTY_BYTES;
  keyStart = 0;
  keyLength = 0;
  version = 0;
  seq = 0;

  constructor(source: EntryCursor, order: number) {
    this.source = source;
    this.order = order;
  }

  load(): void {
    const source = this.source;
    this.valid = source.valid;
    this.keyBytes = source.keyBytes;
    this.keyStart = source.keyStart;
    this.keyLength = source.keyLength;
    this.version = source.version;
    this.seq = source.seq;
  }
}

function compareKeys(a: Head, b: Head): number {
  return compareBytes(a.keyBytes, a.keyStart, a.keyLength, b.keyBytes, b.keyStart, b.keyLength);
}

function sameEntry(a: Head, b: Head): boolean {
  return a.seq === b.seq && a.version === b.version && sameKey(a, b);
}

/** Compares from the end: neighbouring keys differ there. */
function sameKey(a: Head, b: Head): boolean {
  if (!a.valid || !b.valid || a.keyLength !== b.keyLength) return false;
  const { keyBytes, keyStart } = a;
  const others = b.keyBytes;
  const otherStart = b.keyStart;
  for (let i = a.keyLength - 1; i >= 0; i--) {
    if (keyBytes[keyStart + i] !== others[otherStart + i]) return false;
  }
  return true;
}

export class MergingCursor implements EntryCursor {
  valid = false;
  keyBytes = EMPTY_BYTES;
  keyStart = 0;
  keyLength = 0;
  version = 0;
  seq = 0;
  kind = 0;
  expiresAt = 0;
  valueBytes = EMPTY_BYTES;
  valueStart = 0;
  valueLength = 0;

  readonly #heads: Head[];
  /** #losers[1 ... n - 1] are inner nodes; the parent of leaf i is (i + n) >> 1. */
  readonly #losers: Head[];
  #winner: Head | undefined = undefined;
  /** Best loser on the winner's path, or undefined while it is not known. */
  #runnerUp: Head | undefined = undefined;
  #forward = true;
  #closed = false;
  /** Scratch copy of a key that must outlive a move. */
  #saved = EMPTY_BYTES;

  /** Earlier sources win ties; nothing is positioned yet. */
  constructor(sources: readonly EntryCursor[]) {
    this.#heads = sources.map((source, order) => new Head(source, order));
    this.#losers = this.#heads.slice();
    settleLayout(MergingCursor, sources);
  }

  seek(key: Uint8Array, start: number, length: number): void {
    for (const head of this.#heads) head.source.seek(key, start, length);
    this.#rebuild(true);
  }

  seekBefore(key: Uint8Array, start: number, length: number): void {
    for (const head of this.#heads) head.source.seekBefore(key, start, length);
    this.#rebuild(false);
  }

  first(): void {
    for (const head of this.#heads) head.source.first();
    this.#rebuild(true);
  }

  last(): void {
    for (const head of this.#heads) head.source.last();
    this.#rebuild(false);
  }

  /** Moves to the next older entry of the key, or else to the following key in the direction of the merge. */
  next(): void {
    assert(this.valid, 'merging cursor: next needs a current entry');
    const winner = this.#winner as Head;
    if (this.#hasTwin(winner)) {
      this.#skipTwins(winner);
      return;
    }
    this.#step(winner);
    this.#settle(winner);
  }

  prev(): void {
    assert(!this.#forward, 'merging cursor: prev needs a backward seek');
    this.nextKey();
  }

  /** Moves to the newest entry of the following key in the direction of the merge. */
  nextKey(): void {
    assert(this.valid, 'merging cursor: nextKey needs a current entry');
    const winner = this.#winner as Head;
    if (this.#isKeyShared(winner)) {
      this.#leaveKey();
      return;
    }
    this.#stepKey(winner);
    this.#settle(winner);
  }

  /** The index of the source of the current entry. Requires `valid`. */
  get rank(): number {
    return (this.#winner as Head).order;
  }

  /** Moves only the source of the current entry past `range`, which must contain the current key. */
  skipInSource({ lower, upper }: EncodedRange): void {
    const winner = this.#winner as Head;
    if (this.#forward) winner.source.seek(upper, 0, upper.length);
    else winner.source.seekBefore(lower, 0, lower.length);
    winner.load();
    this.#settle(winner);
  }

  /** Like a seek in the direction of the merge, but it leaves the sources alone that have already passed `target`. */
  skipTo(target: Uint8Array): void {
    for (const { source, valid, keyBytes, keyStart, keyLength } of this.#heads) {
      if (!valid) continue;
      const isBelow = compareBytes(keyBytes, keyStart, keyLength, target, 0, target.length) < 0;
      if (this.#forward && isBelow) source.seek(target, 0, target.length);
      if (!this.#forward && !isBelow) source.seekBefore(target, 0, target.length);
    }
    this.#rebuild(this.#forward);
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.valid = false;
    for (const head of this.#heads) head.source.close();
  }

  /** True when `a` is to be shown before `b` in the current direction; an exhausted source is last. */
  #before(a: Head, b: Head): boolean {
    if (!a.valid) return false;
    if (!b.valid) return true;
    const byKey = compareKeys(a, b);
    if (byKey !== 0) return this.#forward ? byKey < 0 : byKey > 0;
    if (a.version !== b.version) return a.version > b.version;
    return a.seq === b.seq ? a.order < b.order : a.seq > b.seq;
  }

  /** After a move of the winner: finds the new winner and shows it. */
  #settle(winner: Head): void {
    if (!this.#wins(winner)) this.#replay(winner);
    this.#show();
  }

  /** One comparison that proves the moved winner still wins; false when it is not known. */
  #wins(winner: Head): boolean {
    const runnerUp = this.#runnerUp;
    return runnerUp !== undefined && this.#before(winner, runnerUp);
  }

  /** Plays the matches from the leaf of `from` to the root. */
  #replay(from: Head): void {
    const losers = this.#losers;
    let best = from;
    for (let node = (from.order + losers.length) >> 1; node > 0; node >>= 1) {
      const other = losers[node] as Head;
      if (this.#before(other, best)) {
        losers[node] = best;
        best = other;
      }
    }
    this.#runnerUp = best === from ? this.#bestLoser(best) : undefined;
    this.#winner = best;
  }

  #bestLoser(winner: Head): Head | undefined {
    const losers = this.#losers;
    let best: Head | undefined;
    for (let node = (winner.order + losers.length) >> 1; node > 0; node >>= 1) {
      const other = losers[node] as Head;
      if (best === undefined || this.#before(other, best)) best = other;
    }
    return best;
  }

  /** Plays every match: after all sources were moved. */
  #rebuild(forward: boolean): void {
    assert(!this.#closed, 'merging cursor: used after close');
    this.#forward = forward;
    this.#runnerUp = undefined;
    const count = this.#heads.length;
    for (const head of this.#heads) head.load();
    this.#winner = count === 0 ? undefined : this.#play(1);
    this.#show();
  }

  /** Winner of the subtree at `node`; nodes from `count` on are leaves. */
  #play(node: number): Head {
    const count = this.#heads.length;
    if (node >= count) return this.#heads[node - count] as Head;
    const left = this.#play(2 * node);
    const right = this.#play(2 * node + 1);
    const leftWins = !this.#before(right, left);
    this.#losers[node] = leftWins ? right : left;
    return leftWins ? left : right;
  }

  /** Returns true if another source is at the identical entry. Such a source is a loser on the winner's path. */
  #hasTwin(winner: Head): boolean {
    if (this.#runnerUp !== undefined) return sameEntry(winner, this.#runnerUp);
    const losers = this.#losers;
    for (let node = (winner.order + losers.length) >> 1; node > 0; node >>= 1) {
      if (sameEntry(winner, losers[node] as Head)) return true;
    }
    return false;
  }

  /** Returns true if another source is at the same key. Such a source is a loser on the winner's path. */
  #isKeyShared(winner: Head): boolean {
    if (this.#runnerUp !== undefined) return sameKey(winner, this.#runnerUp);
    const losers = this.#losers;
    for (let node = (winner.order + losers.length) >> 1; node > 0; node >>= 1) {
      if (sameKey(winner, losers[node] as Head)) return true;
    }
    return false;
  }

  /** Moves every source that stands at the current key past it. */
  #leaveKey(): void {
    let head = this.#winner as Head;
    const length = this.#saveKey(head);
    while (this.#isAtSaved(head, length)) {
      this.#stepKey(head);
      if (this.#wins(head)) break; // past the key, and before every other source
      this.#replay(head);
      head = this.#winner as Head;
    }
    this.#show();
  }

  #skipTwins(winner: Head): void {
    for (const head of this.#heads) if (head !== winner && sameEntry(winner, head)) this.#step(head);
    this.#step(winner);
    this.#rebuild(this.#forward);
  }

  /** Moves a source past its entry. */
  #step(head: Head): void {
    if (!this.#forward && head.source.isAtOldest?.() === true) {
      this.#stepKey(head);
      return;
    }
    const length = this.#forward ? 0 : this.#saveKey(head);
    head.source.next();
    head.load();
    if (this.#forward || this.#isAtSaved(head, length)) return;
    // That was the oldest entry of the key in this source, which has therefore moved in the wrong direction.
    head.source.seekBefore(this.#saved, 0, length);
    head.load();
  }

  #stepKey(head: Head): void {
    if (this.#forward) head.source.nextKey();
    else head.source.prev();
    head.load();
  }

  #isAtSaved({ valid, keyBytes, keyStart, keyLength }: Head, length: number): boolean {
    return valid && keyLength === length && equalBytes(this.#saved, 0, keyBytes, keyStart, length);
  }

  #saveKey({ keyBytes, keyStart, keyLength: length }: Head): number {
    if (this.#saved.length < length) this.#saved = new Uint8Array(2 * length);
    copyBytes(keyBytes, keyStart, this.#saved, 0, length);
    return length;
  }

  #show(): void {
    const winner = this.#winner;
    if (winner === undefined || !winner.valid) {
      this.valid = false;
      return;
    }
    if (INVARIANTS) this.#check(winner);
    const source = winner.source;
    this.valid = true;
    this.keyBytes = winner.keyBytes;
    this.keyStart = winner.keyStart;
    this.keyLength = winner.keyLength;
    this.version = winner.version;
    this.seq = winner.seq;
    this.kind = source.kind;
    this.expiresAt = source.expiresAt;
    this.valueBytes = source.valueBytes;
    this.valueStart = source.valueStart;
    this.valueLength = source.valueLength;
  }

  #check(winner: Head): void {
    for (const head of this.#heads) {
      assert(head === winner || !this.#before(head, winner), 'merging cursor: the winner is not the first');
    }
  }
}
