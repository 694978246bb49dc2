/**
 * Decides which stored keys of a column family belong to the root (docs/internals/formats/collections.md).
 *
 * A key without the layout of a collection or a lock always does. A key with such a layout does only if the root has
 * written it, which a *claim* records. A claim is a metadata row that is written in the same batch as its key:
 *
 *   key    metadata prefix | "root/" | family byte | stored key
 *   value  "1" after a put by the root, and empty after a delete by the root
 *
 * A claim is never removed. A reader may therefore look it up after it has met the key, at any later state, and a watch
 * can still attribute the delete of the key. If the row of a deleted key exists again, a collection has written it.
 */

import { nameOfFamily } from '../../../base/arguments/families.js';
import type { Awaitable } from '../../../base/awaitable.js';
import { compareArrays, EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import { NokvError } from '../../../base/errors.js';
import { intersectRanges, isEmptyRange, prefixEnd, successorOf, type UserRange } from '../../../base/key-range.js';
import { isInternalName, splitCollectionKey } from '../../../base/rows/collection-key.js';
import { FAMILY_DEFAULT } from '../../../base/rows/family-bytes.js';
import {
  CLAIMS,
  type ForeignRows,
  foreignSpanOf,
  type KeySpan,
  sharedRangeOf,
} from '../../../base/rows/foreign-keys.js';
import { IN_METADATA, METADATA_NAME } from '../../../base/rows/metadata-key.js';
import { readableKey } from '../../../base/text/escaped-text.js';
import { boundsOf } from '../../../engine/key-range.js';
import { innerPrefix } from '../../encoding/collection-prefix.js';
import type { ByteReads } from '../backend.js';
import { run, type Steps, valueOf } from './steps.js';

const PAGE_ROWS = 1000;

interface Row {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** A byte-level scan or iterator. Only the cursors of a cluster get a promise from `foreign`. */
export interface RootCursor {
  hideForeign(foreign: ForeignRows<Awaitable<KeySpan | undefined>>): void;
}

interface ByteScan extends RootCursor {
  take(count: number): Awaitable<Row[]>;
  close(): void;
}

/** What a range delete of the root consists of. */
export interface RootDeletion {
  /** The parts of the range in which no foreign key can lie. */
  readonly ranges: UserRange[];
  /** The keys of the root in the rest of the range. */
  readonly keys: Uint8Array[];
}

export function claimKeyOf(family: number, key: Uint8Array): Uint8Array {
  return Buffer.concat([CLAIMS, Uint8Array.of(family), key]);
}

/** The range of all claims, in the column family `lock`. */
export const CLAIMS_RANGE: KeySpan = { start: CLAIMS, end: prefixEnd(CLAIMS) as Uint8Array };

/** The inverse of `claimKeyOf`. */
export function claimedKeyOf(claim: Uint8Array): { readonly family: number; readonly key: Uint8Array } {
  return { family: claim[CLAIMS.length] as number, key: claim.subarray(CLAIMS.length + 1) };
}

/** True for the keys of defined collections and of metadata, which the root can never claim. */
export function isReserved(key: Uint8Array): boolean {
  const names = splitCollectionKey(key)?.names ?? [];
  return names.some((name, i) => name === METADATA_NAME || (i > 0 && isInternalName(name)));
}

export function foreignKeyError(key: Uint8Array): NokvError {
  const name = splitCollectionKey(key)?.names[0];
  const owner = name === undefined ? 'a lock' : `the collection ${JSON.stringify(name)}`;
  return new NokvError(
    'NOKV_INVALID',
    `Cannot write key ${readableKey(key.subarray(0, 200))}: it belongs to ${owner}`,
    {
      hint: "Write through the collection or the lock. To copy stored keys, pass keyEncoding: 'stored'",
    },
  );
}

/** Splits a range into its parts before, within and after the shared range. An empty part is undefined. */
export function partsOf(
  family: number,
  range: UserRange,
): Readonly<Record<'before' | 'shared' | 'after', UserRange | undefined>> {
  const shared = sharedRangeOf(family);
  if (shared === undefined) return { before: range, shared, after: undefined };
  const within = (limit: UserRange | undefined): UserRange | undefined => {
    const part = limit && intersectRanges(range, limit);
    return part && !isEmptyRange(part) ? part : undefined;
  };
  return {
    before: within(shared.start && { start: undefined, end: shared.start }),
    shared: within(shared),
    after: within(shared.end && { start: shared.end, end: undefined }),
  };
}

/** An instance remembers where it has found no claims, so it must serve only rows that were written before that. */
export class RootKeys implements ForeignRows<Awaitable<KeySpan | undefined>> {
  readonly #rows: ByteReads;
  readonly #family: number;
  /** The key prefixes, as Latin-1 strings, for which it is known whether they have claims. */
  #hasClaims: Map<string, boolean> | undefined = undefined;

  constructor(rows: ByteReads, family: number) {
    this.#rows = rows;
    this.#family = family;
  }

  spanFrom(key: Uint8Array, isReverse: boolean): Awaitable<KeySpan | undefined> {
    const span = foreignSpanOf(this.#family, key);
    return span === undefined || isReserved(key) ? span : run(this.#unclaimedPart(span, key, isReverse));
  }

  *owns(key: Uint8Array): Steps<boolean> {
    return (yield* valueOf(this.spanFrom(key, false))) === undefined;
  }

  *#unclaimedPart(span: KeySpan, key: Uint8Array, isReverse: boolean): Steps<KeySpan | undefined> {
    if (!(yield* this.#mayBeClaimed(EMPTY_BYTES)) || !(yield* this.#mayBeClaimed(span.start))) return span;
    const [start, own, end] = [span.start, key, span.end].map((bound) => claimKeyOf(this.#family, bound));
    const bounds = isReverse ? { gte: start, lte: own, reverse: true } : { gte: own, lt: end };
    const claim = yield* this.#first({ ...IN_METADATA, ...bounds });
    if (claim === undefined) return span;
    const claimed = claimedKeyOf(claim.key).key;
    if (compareArrays(claimed, key) !== 0) {
      return isReverse ? { start: successorOf(claimed), end: span.end } : { start: span.start, end: claimed };
    }
    const isOwn = claim.value.length > 0 || !(yield* valueOf(this.#rows.has(key, this.#inFamily)));
    return isOwn ? undefined : { start: key, end: successorOf(key) };
  }

  *#mayBeClaimed(prefix: Uint8Array): Steps<boolean> {
    const name = Buffer.from(prefix).toString('latin1');
    const known = (this.#hasClaims ??= new Map()).get(name) as boolean | undefined;
    if (known !== undefined) return known;
    const found = (yield* this.#first({ ...IN_METADATA, prefix: claimKeyOf(this.#family, prefix) })) !== undefined;
    // Without any claims, the map keeps one entry. Otherwise it must not grow with the number of collections.
    if (this.#hasClaims.size < PAGE_ROWS) this.#hasClaims.set(name, found);
    return found;
  }

  /** @throws NokvError NOKV_INVALID if a key with a foreign layout lies in a collection or a lock that exists */
  *mustBeFree(key: Uint8Array): Steps<void> {
    const { start } = foreignSpanOf(this.#family, key) as KeySpan;
    const isTaken = (yield* valueOf(this.#rows.has(key, this.#inFamily))) && !(yield* this.owns(key));
    if (isTaken) throw foreignKeyError(key);
    if (splitCollectionKey(key) === undefined) return;
    // A collection exists if it has rows or nested collections, as a defined collection always does.
    const keys = this.#family === FAMILY_DEFAULT ? this : new RootKeys(this.#rows, FAMILY_DEFAULT);
    for (const prefix of [start, innerPrefix(start)]) {
      const first = yield* this.#first({ prefix, keysOnly: true });
      if (first !== undefined && !(yield* keys.owns(first.key))) throw foreignKeyError(key);
    }
  }

  /** Plans the delete of the root's keys in a range. `unwritten` are keys of the root that reads may not see yet. */
  *deletionOf(range: UserRange, unwritten: readonly Uint8Array[] = []): Steps<RootDeletion> {
    const { before, shared, after } = partsOf(this.#family, range);
    if (shared === undefined) return { ranges: [range], keys: [] };
    const isAfter = (key: Uint8Array): boolean => after !== undefined && compareArrays(key, after.start ?? key) >= 0;
    const stored = yield* this.rowsIn({ start: shared.start, end: range.end }, { keysOnly: true }, isAfter);
    const keys = [...stored.map(({ key }) => key), ...unwritten];
    // The last part is nearly always empty. Leaving it out lets a watch see one range delete instead of two.
    const ranges = [before, keys.some(isAfter) ? after : undefined].filter((part) => part !== undefined);
    return { ranges, keys: keys.filter((key) => !isAfter(key)) };
  }

  /** Returns the rows of the root in a range. It may stop after the first key for which `isEnough` is true. */
  *rowsIn(range: UserRange, options: object, isEnough?: (key: Uint8Array) => boolean): Steps<Row[]> {
    const scan = this.#rows.scan({ ...this.#inFamily, ...boundsOf(range), ...options }) as ByteScan;
    scan.hideForeign(this);
    try {
      for (const rows: Row[] = []; ;) {
        const page = yield* valueOf(scan.take(PAGE_ROWS));
        rows.push(...page);
        if (page.length < PAGE_ROWS || isEnough?.((page.at(-1) as Row).key) === true) return rows;
      }
    } finally {
      scan.close();
    }
  }

  get #inFamily(): object {
    return { columnFamily: nameOfFamily(this.#family) };
  }

  *#first(options: object): Steps<Row | undefined> {
    const scan = this.#rows.scan({ limit: 1, ...options }) as ByteScan;
    try {
      return (yield* valueOf(scan.take(1)))[0];
    } finally {
      scan.close();
    }
  }
}
