/**
 * Iterates over the live keys in order, merging the stored keys with the pending changes. Within a long run of deleted
 * keys it periodically yields its position (PassedKeys), so that the caller can stop there instead of blocking the
 * event loop.
 */

import { compareArrays, EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import type { Clock } from '../../../base/env.js';
import { collectionSpanOf } from '../../../base/rows/foreign-keys.js';
import { KIND_PUT } from '../../../engine/entry.js';
import { FAMILY_SYSTEM } from '../../../engine/key.js';
import type { EntryReader } from '../../../engine/read/entry-reader.js';
import { AT_END, AT_KEY } from '../../../engine/read/key-walk.js';
import { PassedKeys, watchName } from '../../backend.js';
import { spansOf } from '../../rows/row-keys.js';
import { nameAfter } from '../sorted-names.js';
import { isLive } from '../view-rules.js';
import { EMPTY_KEY, familyOfKey, rangeOfSpan, storedKey } from './layout.js';
import type { PendingWrites } from './pending.js';

/** The number of deleted keys that one step may skip, which takes a few milliseconds. */
export const PASSED_MAX = 4096;
/** The number of keys that are visited in one turn of the event loop. */
const VISITED_MAX = 4096;

export interface KeySource {
  readonly reader: EntryReader;
  readonly pending: PendingWrites;
}

/**
 * Yields the keys greater than `after` (all keys if it is undefined) that are live at `nowMs`. It yields PassedKeys
 * after skipping `passedMax` deleted keys. The caller must not write until it has finished with the iterator.
 */
export function* liveKeysAfter(
  { reader, pending }: KeySource,
  db: number,
  after: Uint8Array | undefined,
  nowMs: number,
  passedMax: number,
): Generator<Uint8Array | PassedKeys, void, void> {
  const names = pending.batches.map(({ writes }) => writes.namesIn(db));
  let next = nameAfter(names, after && watchName(after));
  /** Yields the remaining pending keys that sort before `end`, or all of them if it is undefined. */
  function* pendingBefore(end: string | undefined): Generator<Uint8Array, void, void> {
    for (; next !== undefined && (end === undefined || next < end); next = nameAfter(names, next)) {
      const key = Buffer.from(next, 'latin1');
      const write = pending.peek(familyOfKey(key), storedKey(key));
      if (write?.kind === KIND_PUT && isLive(write.expiresAt, nowMs)) yield key;
    }
  }
  if (!pending.isCleared(db)) {
    for (const one of storedKeysAfter(reader, db, after, nowMs, passedMax)) {
      if (next !== undefined) {
        const isKey = !(one instanceof PassedKeys);
        const name = watchName(isKey ? one : one.key);
        // A skipped key may have a pending put. The caller resumes after that key, so the put must be yielded before
        // PassedKeys.
        yield* pendingBefore(isKey ? name : `${name}\0`);
        if (isKey && next === name) continue;
      }
      yield one;
    }
  }
  yield* pendingBefore(undefined);
}

function* storedKeysAfter(
  reader: EntryReader,
  db: number,
  after: Uint8Array | undefined,
  nowMs: number,
  passedMax: number,
): Generator<Uint8Array | PassedKeys, void, void> {
  if (db === 0 && after === undefined && reader.has(FAMILY_SYSTEM, EMPTY_KEY, nowMs)) yield EMPTY_BYTES;
  for (const span of spansOf(db)) {
    if (after !== undefined && span.end !== undefined && compareArrays(after, span.end) >= 0) continue;
    const { gte, ...upper } = rangeOfSpan(span);
    const isInside = after !== undefined && compareArrays(after, gte) >= 0;
    const walk = reader.walk(isInside ? { gt: after, ...upper } : { gte, ...upper });
    try {
      for (let step = walk.step(passedMax); step !== AT_END; step = walk.step(passedMax)) {
        const { key } = walk;
        const collection = key[0] === 0xff ? collectionSpanOf(key) : undefined;
        if (collection !== undefined) walk.continueAt(collection.end);
        else if (step !== AT_KEY) yield new PassedKeys(key);
        else if (isLive(walk.expiresAt, nowMs)) yield key;
      }
    } finally {
      walk.close();
    }
  }
}

/**
 * Calls `visit` for each committed key that is live at `nowMs`, until it returns false. It regularly yields to the
 * event loop.
 */
export async function visitStoredKeys(
  { reader }: KeySource,
  db: number,
  clock: Clock,
  nowMs: number,
  visit: (key: Uint8Array) => boolean,
): Promise<void> {
  let visited = 0;
  for (const one of storedKeysAfter(reader, db, undefined, nowMs, PASSED_MAX)) {
    const isKey = !(one instanceof PassedKeys);
    if (isKey && !visit(one)) return;
    if (!isKey || ++visited % VISITED_MAX === 0) await clock.nextTurn();
  }
}
