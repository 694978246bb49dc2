/**
 * The live keys in order: those of the database, and the changes on top that are not committed. Where very many keys were
 * deleted, it says now and then how far it is, for callers that may stop there (PassedKeys).
 */
import { compareArrays } from '../../../base/bytes.js';
import type { Clock } from '../../../base/env.js';
import { KIND_PUT } from '../../../engine/entry.js';
import type { EntryReader } from '../../../engine/read/entry-reader.js';
import { AT_END, AT_KEY, type KeyWalk } from '../../../engine/read/key-walk.js';
import { FAMILY_SYSTEM } from '../../../engine/key.js';
import { NO_EXPIRY, PassedKeys, watchName } from '../../backend.js';
import { spansOf } from '../../keyspace/row-keys.js';
import { EMPTY_KEY, isSystemName, rangeOfSpan } from './layout.js';
import type { PendingWrites } from './pending.js';
import type { PendingWrite } from './pending-write.js';

/** Keys that are gone, passed at once: a few milliseconds. */
export const PASSED_MAX = 4096;
/** Keys visited between two turns of the event loop. */
const VISITED_MAX = 4096;

export interface KeySource {
  readonly reader: EntryReader;
  readonly pending: PendingWrites;
}

/**
 * Keys greater than `after` (all: undefined) that are live at `nowMs`, as of the call of `next` for the first one.
 * `passedMax`: of keys that are gone, before it tells.
 */
export function* liveKeysAfter(
  { reader, pending }: KeySource,
  db: number,
  after: Uint8Array | undefined,
  nowMs: number,
  passedMax: number,
): Generator<Uint8Array | PassedKeys, void, void> {
  const writes = pending.newest(db);
  const changed = changedNames(writes, after);
  const isPut = (name: string): boolean => {
    const write = writes.get(name);
    return write?.kind === KIND_PUT && (write.expiresAt === NO_EXPIRY || write.expiresAt > nowMs);
  };
  let at = 0;
  /** Those of the pending keys that come before `name`, or all. */
  function* pendingBefore(name: string | undefined): Generator<Uint8Array, void, void> {
    for (; at < changed.length; at++) {
      const own = changed[at] as string;
      if (name !== undefined && own >= name) return;
      if (isPut(own)) yield Buffer.from(own, 'latin1');
    }
  }
  if (!pending.isCleared(db)) {
    for (const one of storedKeysAfter(reader, db, after, nowMs, passedMax)) {
      if (changed.length > 0) {
        const isKey = !(one instanceof PassedKeys);
        const name = watchName(isKey ? one : one.key);
        // What is gone may be there again; who goes on behind it has seen it.
        yield* pendingBefore(isKey ? name : `${name}\0`);
        if (isKey && writes.has(name)) continue;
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
  if (db === 0 && after === undefined && reader.has(FAMILY_SYSTEM, EMPTY_KEY, nowMs))
    yield new Uint8Array(0);
  for (const span of spansOf(db)) {
    if (after !== undefined && span.end !== undefined && compareArrays(after, span.end) >= 0)
      continue;
    const { gte, ...upper } = rangeOfSpan(span);
    const isInside = after !== undefined && compareArrays(after, gte) >= 0;
    const walk = reader.walk(isInside ? { gt: after, ...upper } : { gte, ...upper });
    try {
      for (let step = walk.step(passedMax); step !== AT_END; step = walk.step(passedMax)) {
        if (step !== AT_KEY) yield new PassedKeys(walk.key);
        else if (isLive(walk, nowMs)) yield walk.key;
      }
    } finally {
      walk.close();
    }
  }
}

/** The database's clock may be behind ours, never ahead. */
function isLive({ expiresAt }: KeyWalk, nowMs: number): boolean {
  return expiresAt === NO_EXPIRY || expiresAt > nowMs;
}

/** Calls `visit` for every key that is committed and live at `nowMs`, with turns of the event loop in between, until it says false. */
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

/** Names of written or deleted user keys greater than `after`, in order. */
function changedNames(
  writes: ReadonlyMap<string, PendingWrite>,
  after: Uint8Array | undefined,
): string[] {
  const names: string[] = [];
  const bound = after === undefined ? undefined : watchName(after);
  for (const name of writes.keys()) {
    if (!isSystemName(name) && (bound === undefined || name > bound)) names.push(name);
  }
  return names.sort(compareNames);
}

/** One character a byte: the order of the characters is that of the bytes. */
function compareNames(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
