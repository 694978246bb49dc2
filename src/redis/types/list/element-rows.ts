/**
 * Turns elements into items and back. A long element has a row, and its item is a reference:
 *
 *   CRC-32 of the element u32 | length varint | number of the row varint
 *
 * So a search reads only the rows that are likely to match.
 */

import { compareArrays, equalBytes } from '../../../base/bytes/bytes.js';
import { putVarint, readU32, varintLength, VarintReader, writeU32 } from '../../../base/bytes/codec.js';
import { crc32 } from '../../../base/bytes/crc32.js';
import { pooledBytes, pooledPart } from '../../../base/bytes/pooled-bytes.js';
import type { Collection } from '../../keyspace/collection.js';
import { BulkArray } from '../../protocol/reply.js';
import { isReferenceAt, itemBytes, itemEnd, Pack, payloadStart, putItem } from './pack.js';

const ELEMENT = 0x65; // 'e', on disk, frozen
const CRC_BYTES = 4;
/** An element up to this size is always stored inline in its item, because a row would cost more than the element. */
export const SHORT_BYTES_MAX = 48;

/** The rows of one list. */
export interface ListRows {
  readonly collection: Collection;
  /** The next unused row number. Chunks, pages and elements share this counter. */
  nextNumber: number;
}

/**
 * Returns a pack of `before`, the elements and `after`. Long elements get rows, unless all new items fit into `room`
 * bytes.
 */
export function storeElements(
  rows: ListRows,
  before: Pack,
  elements: readonly Uint8Array[],
  after: Pack,
  room: number,
): Pack {
  let wholeSize = 0;
  let shortSize = 0;
  for (const { length } of elements) {
    wholeSize += itemBytes(length);
    shortSize += itemBytes(Math.min(length, SHORT_BYTES_MAX));
  }
  const fits = wholeSize <= room;
  const bytes = pooledBytes(before.size + (fits ? wholeSize : shortSize) + after.size);
  let at = before.copyTo(bytes, 0);
  for (const element of elements) {
    const needsRow = !fits && element.length > SHORT_BYTES_MAX;
    at = putItem(bytes, at, needsRow ? storeInRow(rows, element) : element, needsRow);
  }
  return new Pack(bytes, 0, after.copyTo(bytes, at), before.count + elements.length + after.count);
}

function storeInRow(rows: ListRows, element: Uint8Array): Uint8Array {
  const { length } = element;
  const number = rows.nextNumber++;
  rows.collection.put(ELEMENT, number, element);
  const reference = new Uint8Array(CRC_BYTES + varintLength(length) + varintLength(number));
  writeU32(reference, 0, crc32(element, 0, length));
  putVarint(reference, putVarint(reference, CRC_BYTES, length), number);
  return reference;
}

interface Reference {
  readonly crc: number;
  readonly length: number;
  readonly number: number;
}

function referenceAt(bytes: Uint8Array, at: number): Reference {
  const start = payloadStart(bytes, at);
  const reader = new VarintReader(bytes, start + CRC_BYTES, bytes.length);
  return { crc: readU32(bytes, start), length: reader.read(), number: reader.read() };
}

function referencesIn(packs: readonly Pack[]): Reference[] {
  const references: Reference[] = [];
  for (const { bytes, start, end } of packs) {
    for (let at = start; at < end; at = itemEnd(bytes, at)) {
      if (isReferenceAt(bytes, at)) references.push(referenceAt(bytes, at));
    }
  }
  return references;
}

export function readElements(collection: Collection, packs: readonly Pack[]): Uint8Array[] {
  collection.prefetch(ELEMENT, () => referencesIn(packs).map(({ number }) => number));
  const elements: Uint8Array[] = [];
  for (const { bytes, start, end, count } of packs) {
    if (count > 1) collection.onUnpacked(count);
    for (let at = start; at < end;) {
      const next = itemEnd(bytes, at);
      const from = payloadStart(bytes, at);
      elements.push(
        isReferenceAt(bytes, at)
          ? collection.require(ELEMENT, referenceAt(bytes, at).number)
          : pooledPart(bytes, from, next - from),
      );
      at = next;
    }
  }
  return elements;
}

/** Returns the elements as a reply without copying them, or undefined if any element is stored in a row. */
export function packedElements(packs: readonly Pack[]): BulkArray | undefined {
  if (referencesIn(packs).length > 0) return undefined;
  const length = packs.reduce((sum, { count }) => sum + count, 0);
  const heldBytes = packs.reduce((sum, { bytes }) => sum + bytes.length, 0);
  return new BulkArray(length, heldBytes, (sink) => {
    for (const { bytes, start, end } of packs) {
      for (let at = start; at < end;) {
        const from = payloadStart(bytes, at);
        at = itemEnd(bytes, at);
        sink.writeBytes(bytes, from, at - from);
      }
    }
  });
}

/** Deletes the rows that these items refer to. */
export function deleteElements(collection: Collection, { bytes, start, end }: Pack): void {
  for (let at = start; at < end; at = itemEnd(bytes, at)) {
    if (isReferenceAt(bytes, at)) collection.delete(ELEMENT, referenceAt(bytes, at).number);
  }
}

/** Bytes of these items and of their rows. Reads no row. */
export function storedBytes(packs: readonly Pack[]): number {
  const inPacks = packs.reduce((sum, { size }) => sum + size, 0);
  return referencesIn(packs).reduce((sum, { length }) => sum + length, inPacks);
}

/** The length of the longest element that has a row of its own, or 0. Reads no row. */
export function longestRow(packs: readonly Pack[]): number {
  return referencesIn(packs).reduce((longest, { length }) => Math.max(longest, length), 0);
}

/** The rows of these chunks and of their long elements. Reads no row. */
export function storedRows(packs: readonly Pack[]): number {
  return packs.length + referencesIn(packs).length;
}

interface Candidate {
  readonly index: number;
  /** The row that has yet to be compared. */
  readonly number: number | undefined;
}

/** A search for one element. */
export class ElementSearch {
  readonly #collection: Collection;
  readonly #element: Uint8Array;
  #crc: number | undefined;

  constructor(collection: Collection, element: Uint8Array) {
    this.#collection = collection;
    this.#element = element;
  }

  /** Indexes of at most `limit` matches, counted from the first item of the first pack. */
  matches(packs: readonly Pack[], isBackward: boolean, limit: number): number[] {
    const candidates = this.#candidates(packs);
    if (isBackward) candidates.reverse();
    this.#collection.prefetch(ELEMENT, () => candidates.slice(0, limit).flatMap(({ number }) => number ?? []));
    const found: number[] = [];
    for (const { index, number } of candidates) {
      if (found.length === limit) break;
      const stored = number === undefined ? undefined : this.#collection.require(ELEMENT, number);
      if (stored === undefined || compareArrays(stored, this.#element) === 0) found.push(index);
    }
    return found;
  }

  #candidates(packs: readonly Pack[]): Candidate[] {
    const element = this.#element;
    const candidates: Candidate[] = [];
    let index = 0;
    for (const { bytes, start, end } of packs) {
      for (let at = start; at < end; at = itemEnd(bytes, at), index++) {
        const from = payloadStart(bytes, at);
        if (isReferenceAt(bytes, at)) {
          const { crc, length, number } = referenceAt(bytes, at);
          if (length !== element.length) continue;
          this.#crc ??= crc32(element, 0, length);
          if (crc === this.#crc) candidates.push({ index, number });
        } else if (
          itemEnd(bytes, at) - from === element.length &&
          equalBytes(bytes, from, element, 0, element.length)
        ) {
          candidates.push({ index, number: undefined });
        }
      }
    }
    return candidates;
  }
}
