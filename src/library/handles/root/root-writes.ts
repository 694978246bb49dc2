/**
 * Turns the writes of the root into writes of stored keys that spare collections and locks. A key with a foreign layout
 * gets its claim (root-keys.ts), and a range delete leaves out the shared range (base/rows/foreign-keys.ts).
 */

import { familyOf, nameOfFamily } from '../../../base/arguments/families.js';
import type { BatchInput, Key } from '../../../base/arguments/types.js';
import { rangeError } from '../../../base/errors.js';
import { containsKey, FIRST_KEY, type RowRange } from '../../../base/key-range.js';
import { isBytes } from '../../../base/realms.js';
import { foreignSpanOf, sharedRangeOf } from '../../../base/rows/foreign-keys.js';
import { IN_METADATA } from '../../../base/rows/metadata-key.js';
import { rowName } from '../../../base/rows/row-name.js';
import { keyRangeOf } from '../../../engine/key-range.js';
import type { ByteReads } from '../backend.js';
import { claimKeyOf, foreignKeyError, isReserved, partsOf, RootKeys } from './root-keys.js';
import type { Steps } from './steps.js';

export type RangeDelete = Extract<BatchInput, { type: 'deleteRange' }>;
export type KeyWrite = Exclude<BatchInput, RangeDelete>;

/**
 * False if a key, or the end of a range, is certainly outside the shared range. This test is on the path of every
 * write, and must accept invalid arguments.
 */
export function mayBeShared(key: unknown, options: { readonly columnFamily?: unknown } | null | undefined): boolean {
  if (options?.columnFamily === 'lock') return true;
  return typeof key === 'object' && (key as Uint8Array | null)?.[0] === 0xff && (key as Uint8Array)[1] === 0xff;
}

/** `mayBeShared` for an operation of a batch. */
export function mayTouchShared(operation: unknown): boolean {
  if (typeof operation !== 'object' || operation === null) return false;
  const { key, end } = operation as { readonly key?: unknown; readonly end?: unknown };
  return mayBeShared(key ?? end, operation);
}

/** True if a write of this key by the root needs a claim. @throws RangeError for an unknown column family */
export function needsClaim(key: unknown, options: object | undefined): key is Uint8Array {
  const family = familyOf(options ?? {});
  return isBytes(key) && sharedRangeOf(family) !== undefined && foreignSpanOf(family, key) !== undefined;
}

/** Returns the write of a claim. @throws NokvError NOKV_INVALID for a key that the root can never claim */
export function claimOf(family: number, key: Uint8Array, isDelete: boolean): Extract<BatchInput, { type: 'put' }> {
  if (isReserved(key)) throw foreignKeyError(key);
  return { type: 'put', key: claimKeyOf(family, key), value: isDelete ? '' : '1', ...IN_METADATA };
}

/** Returns the writes that delete keys of the root. */
export function deletesOf(family: number, keys: readonly Uint8Array[], version?: number): KeyWrite[] {
  const options = { columnFamily: nameOfFamily(family), ...(version === undefined ? {} : { version }) };
  return keys.flatMap((key) => {
    const del = { type: 'del', key, ...options } as const;
    return foreignSpanOf(family, key) === undefined ? [del] : [del, claimOf(family, key, true)];
  });
}

export const rangeOfDelete = (operation: RangeDelete): RowRange => ({
  family: familyOf(operation),
  ...keyRangeOf({ gte: operation.start, lt: operation.end }),
});

/**
 * Returns the operations that a batch stands for. They must be valid, and those in `own` are the root's. Without
 * `rows`, nothing is read, so a key is claimed without a check.
 * @throws NokvError NOKV_INVALID if a key lies in a collection; RangeError if a range delete needs `rows`
 */
export function* storedWritesOf(
  operations: readonly BatchInput[],
  own: ReadonlySet<unknown>,
  rows: ByteReads | undefined,
  unwritten?: UnwrittenKeys,
): Steps<BatchInput[]> {
  const stored: BatchInput[] = [];
  const earlier = new UnwrittenKeys();
  for (const operation of operations) {
    const family = familyOf(operation);
    if (!own.has(operation)) {
      stored.push(operation);
    } else if (operation.type !== 'deleteRange') {
      const { key, type } = operation;
      stored.push(operation);
      if (type !== 'del') earlier.add(family, key);
      if (!needsClaim(key, operation)) continue;
      stored.push(claimOf(family, key, type === 'del'));
      if (type !== 'del' && rows !== undefined) yield* new RootKeys(rows, family).mustBeFree(key);
    } else {
      const range = rangeOfDelete(operation);
      const pending = [...earlier.within(range), ...(unwritten?.within(range) ?? [])];
      for (const part of yield* partsOfDelete(operation, rows, pending)) stored.push(part);
    }
  }
  return stored;
}

function* partsOfDelete(
  operation: RangeDelete,
  rows: ByteReads | undefined,
  unwritten: readonly Uint8Array[],
): Steps<BatchInput[]> {
  const range = rangeOfDelete(operation);
  if (partsOf(range.family, range).shared === undefined) return [operation];
  if (rows === undefined) {
    throw rangeError(
      'Cannot write batch: it names a defined collection, and has a deleteRange that reaches the keys of collections ' +
        'or locks; use a transaction',
    );
  }
  const { ranges, keys } = yield* new RootKeys(rows, range.family).deletionOf(range, unwritten);
  const parts = ranges.map(({ start = FIRST_KEY, end }) => ({ ...operation, start, end: end as Uint8Array }));
  return [...parts, ...deletesOf(range.family, keys, operation.version)];
}

/**
 * The keys that the root is writing, and for which `mayBeShared` is true. A range delete in an embedded database must
 * cover the writes that were called before it, although it cannot read them yet.
 */
export class UnwrittenKeys {
  static readonly #ofDatabase = new WeakMap<object, UnwrittenKeys>();
  readonly #keys = new Map<string, { readonly family: number; readonly key: Uint8Array; writes: number }>();

  static of(database: object): UnwrittenKeys {
    const keys = UnwrittenKeys.#ofDatabase.get(database) ?? new UnwrittenKeys();
    UnwrittenKeys.#ofDatabase.set(database, keys);
    return keys;
  }

  /** Returns the function to call when the write has ended. */
  add(family: number, given: Key): () => void {
    const key = Buffer.from(given);
    const name = rowName(family, key);
    const entry = this.#keys.get(name) ?? { family, key, writes: 0 };
    entry.writes++;
    this.#keys.set(name, entry);
    return () => {
      if (--entry.writes === 0) this.#keys.delete(name);
    };
  }

  within(range: RowRange): Uint8Array[] {
    const found = [...this.#keys.values()].filter(
      ({ family, key }) => family === range.family && containsKey(range, key),
    );
    return found.map(({ key }) => key);
  }
}
