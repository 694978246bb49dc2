/**
 * Conflict detection: pure functions that find a concurrent write which forbids a commit. They search the recent writes
 * and, for a transaction with a `readVersion`, the stored entries. oracle.ts decides when they are called.
 */

import { compareBytes } from '../../base/bytes/bytes.js';
import type { ConflictError, ConflictReason } from '../../base/errors.js';
import type { EncodedRange } from '../../base/key-range.js';
import { isGuardText } from '../concurrency/guard-rows.js';
import type { ReadSet } from '../concurrency/read-set.js';
import type { RecentWrite, RecentWrites } from '../concurrency/recent-writes.js';
import type { Footprint } from '../concurrency/reservation.js';
import { CONTENDED_KEYS_MAX, type Ticket } from '../concurrency/wait-lines.js';
import { keyText, type WriteSet } from '../concurrency/write-set.js';
import { mergeSpans, spanOf } from '../encoded-ranges.js';
import { MergingCursor } from '../iterators/merging.js';
import { keySuccessor, userKeyOf } from '../key.js';
import type { RangeFragment, TombstoneSet } from '../range-tombstones.js';
import type { ReadState } from '../read-state/read-view.js';
import { stepOverOld } from '../read/newer-entries.js';
import { openSources } from '../read/sources.js';
import { conflictOn } from '../shown-key.js';

/**
 * Returns the conflict of a transaction that began at `sinceSeq`, or undefined. `reads` is undefined if reads are not
 * validated.
 */
export function findConflict(
  recent: RecentWrites,
  sinceSeq: number,
  writes: WriteSet,
  reads: ReadSet | undefined,
): ConflictError | undefined {
  if (sinceSeq < recent.floor) return conflict('history', sinceSeq, undefined, recent.floor);
  for (const write of writes.points()) {
    if (!writes.isExclusive(write)) continue;
    const found = recent.findKey(write.key, write.hash, sinceSeq);
    if (found !== undefined) return conflictWith('write', sinceSeq, found);
  }
  const inDeleted = recent.findInSpans(writes.deleted, sinceSeq);
  if (inDeleted !== undefined) return conflictWith('write', sinceSeq, inDeleted);
  if (reads === undefined) return undefined;
  for (const [text, hash] of reads.points()) {
    const found = recent.findKey(Buffer.from(text, 'latin1'), hash, sinceSeq);
    if (found !== undefined) return conflictWith('read', sinceSeq, found);
  }
  const inRange = recent.findInSpans(reads.spans(), sinceSeq);
  return inRange === undefined ? undefined : conflictWith('range', sinceSeq, inRange);
}

/**
 * Returns a conflict if the commit would overtake a transaction that has waited for one of its keys or ranges
 * (wait-lines.ts).
 */
export function findYield(
  ticket: Ticket | undefined,
  sinceSeq: number,
  { writes, scanned }: Footprint,
): ConflictError | undefined {
  if (ticket?.mayHaveToYield !== true) return undefined;
  for (const write of writes.points()) {
    if (!writes.isExclusive(write) || !ticket.mustYield(write.text)) continue;
    ticket.want(write.text);
    return conflict('write', sinceSeq, write.key, undefined);
  }
  for (const range of scanned) {
    const key = ticket.mustYield(lineOf(range.origin)) ? writes.writeIn(range) : undefined;
    if (key !== undefined) return conflict('write', sinceSeq, key, undefined);
  }
  return undefined;
}

/**
 * After a conflict, makes the retry wait for the keys that the transaction writes, and for those of its reads that have
 * changed, except guard rows. A reservation protects the retries from a guard row that keeps changing.
 * Transactions that scan from one position and write into that range meet in the line of the position, whichever rows
 * they find.
 */
export function wantContendedKeys(
  ticket: Ticket,
  recent: RecentWrites,
  sinceSeq: number,
  { writes, reads, scanned }: Footprint,
): void {
  for (const range of scanned) if (writes.writeIn(range) !== undefined) ticket.want(lineOf(range.origin));
  const written = [...writes.points()].filter((write) => writes.isExclusive(write));
  for (const { text } of written.slice(0, CONTENDED_KEYS_MAX)) ticket.want(text);
  let changed = 0;
  for (const [text, hash] of reads?.points() ?? []) {
    if (recent.findKey(Buffer.from(text, 'latin1'), hash, sinceSeq) === undefined) continue;
    if (!isGuardText(text)) ticket.want(text);
    if (++changed === CONTENDED_KEYS_MAX) break;
  }
  for (const spans of [writes.deleted, reads?.spans() ?? []]) {
    const found = recent.findInSpans(spans, sinceSeq);
    if (found !== undefined) ticket.want(lineOf(found.key));
    // Transactions that lose to different keys of one range meet in the line of its lower bound.
    const span = found && spanOf(spans, found.key, 0, found.key.length);
    if (span !== undefined) ticket.want(lineOf(span.lower));
  }
}

const lineOf = (key: Uint8Array): string => keyText(key, 0, key.length);

/**
 * The additional check for a transaction with a `readVersion`. An entry in its snapshot with a higher version is a
 * commit that the transaction did not see. This examines every stored entry of the keys and ranges that the transaction
 * wrote or read.
 */
export function findNewerVersion(
  state: ReadState,
  sinceSeq: number,
  readVersion: number,
  writes: WriteSet,
  reads: ReadSet | undefined,
): ConflictError | undefined {
  const spans = mergeSpans([...touched(writes, reads)]);
  const tombstones = state.rangeTombstones();
  const cursor = new MergingCursor(openSources(state));
  try {
    for (const { lower, upper } of spans) {
      for (const fragment of fragmentsIn(tombstones, lower, upper)) {
        const at = fragment.versions.findIndex(
          (version, i) => version > readVersion && (fragment.seqs[i] as number) <= sinceSeq,
        );
        if (at >= 0) return conflict('version', readVersion, fragment.lower, fragment.versions[at]);
      }
      cursor.seek(lower, 0, lower.length);
      for (let steps = 1; cursor.valid; stepOverOld(state, cursor, readVersion, steps++)) {
        const { keyBytes, keyStart, keyLength } = cursor;
        if (compareBytes(keyBytes, keyStart, keyLength, upper, 0, upper.length) >= 0) break;
        if (cursor.version <= readVersion || cursor.seq > sinceSeq) continue;
        const key = keyBytes.slice(keyStart, keyStart + keyLength);
        return conflict('version', readVersion, key, cursor.version);
      }
    }
    return undefined;
  } finally {
    cursor.close();
  }
}

function* fragmentsIn(
  sets: readonly TombstoneSet[],
  lower: Uint8Array,
  upper: Uint8Array,
): Generator<RangeFragment, void, void> {
  for (const set of sets) yield* set.clip(lower, upper);
}

function* touched(writes: WriteSet, reads: ReadSet | undefined): Generator<EncodedRange, void, void> {
  for (const { key } of writes.points()) yield { lower: key, upper: keySuccessor(key) };
  yield* writes.deleted;
  if (reads === undefined) return;
  for (const [text] of reads.points()) {
    const key = Buffer.from(text, 'latin1');
    yield { lower: key, upper: keySuccessor(key) };
  }
  yield* reads.spans();
}

function conflictWith(reason: ConflictReason, startTs: number, write: RecentWrite): ConflictError {
  return conflict(reason, startTs, write.key, write.seq);
}

function conflict(
  reason: ConflictReason,
  startTs: number,
  key: Uint8Array | undefined,
  conflictTs: number | undefined,
): ConflictError {
  return conflictOn(key && userKeyOf(key), { reason, startTs, conflictTs: conflictTs ?? 0 });
}
