/**
 * An external table is written outside any database, before the sequence numbers of its entries are known, so it stores
 * relative numbers. An ingest picks a base and records it in the table's manifest entry (`seqBase`), and readers add
 * it:
 *
 *   sequence number = stored number + seqBase
 *   version         = the sequence number, for an ordinary entry (stored without a version)
 *                     the stored version, for a managed entry
 *
 * An entry counts as ordinary if its version equals its sequence number. The base therefore must not make the two equal
 * for any managed entry, and the table's "facts" tell which bases are safe. See docs/internals/formats/sst.md and
 * docs/guides/external-tables.md.
 *
 * Invariant: within a file, a key has either ordinary or managed entries, never both. Only then does every base
 * preserve the order.
 */

import type { RangeTombstone } from '../range-tombstones.js';

export interface ManagedFacts {
  readonly maxVersion: number;
  /** The minimum and maximum of (version - stored number). Any base outside this interval is safe. */
  readonly minOffset: number;
  readonly maxOffset: number;
}

/** A summary of a table's entries and range tombstones, stored as JSON in its properties. */
export interface ExternalFacts {
  /** The highest stored number of an ordinary entry or range tombstone, or 0. */
  readonly maxOrdinarySeq: number;
  /** null when nothing is managed. */
  readonly managed: ManagedFacts | null;
}

/** Collects the facts of a table while it is written, and again when it is verified. */
export class FactCounter {
  readonly #seqBase: number;
  #maxOrdinarySeq = 0;
  #maxVersion = 0;
  #minOffset: number = Number.MAX_SAFE_INTEGER;
  #maxOffset: number = Number.MIN_SAFE_INTEGER;

  /** `note` subtracts `seqBase` from sequence numbers to recover the stored numbers. */
  constructor(seqBase = 0) {
    this.#seqBase = seqBase;
  }

  /** An entry as a reader shows it. */
  note(version: number, seq: number): void {
    if (version === seq) this.noteStored(seq - this.#seqBase, seq - this.#seqBase);
    else this.noteStored(version, seq - this.#seqBase);
  }

  /** An entry or a range tombstone as it is stored. */
  noteStored(version: number, seq: number): void {
    if (version === seq) {
      if (seq > this.#maxOrdinarySeq) this.#maxOrdinarySeq = seq;
      return;
    }
    if (version > this.#maxVersion) this.#maxVersion = version;
    const offset = version - seq;
    if (offset < this.#minOffset) this.#minOffset = offset;
    if (offset > this.#maxOffset) this.#maxOffset = offset;
  }

  facts(): ExternalFacts {
    const managed = {
      maxVersion: this.#maxVersion,
      minOffset: this.#minOffset,
      maxOffset: this.#maxOffset,
    };
    return {
      maxOrdinarySeq: this.#maxOrdinarySeq,
      managed: this.#maxVersion === 0 ? null : managed,
    };
  }
}

/** Parses the facts in a table's properties. Returns undefined if they are absent or malformed. */
export function decodeExternalFacts(json: unknown): ExternalFacts | undefined {
  const { maxOrdinarySeq, managed } = (json ?? {}) as Record<string, unknown>;
  if (!isNumber(maxOrdinarySeq) || managed === undefined) return undefined;
  if (managed === null) return { maxOrdinarySeq, managed };
  const { maxVersion, minOffset, maxOffset } = managed as Record<string, unknown>;
  if (!isNumber(maxVersion) || !Number.isSafeInteger(minOffset) || !Number.isSafeInteger(maxOffset)) return undefined;
  const offsets = { minOffset: minOffset as number, maxOffset: maxOffset as number };
  return { maxOrdinarySeq, managed: { maxVersion, ...offsets } };
}

function isNumber(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

export function sameFacts(a: ExternalFacts, b: ExternalFacts): boolean {
  if (a.maxOrdinarySeq !== b.maxOrdinarySeq) return false;
  if (a.managed === null || b.managed === null) return a.managed === b.managed;
  return (
    a.managed.maxVersion === b.managed.maxVersion &&
    a.managed.minOffset === b.managed.minOffset &&
    a.managed.maxOffset === b.managed.maxOffset
  );
}

/**
 * Returns the lowest base at or above `base` that is outside the offset interval of every table, so managed entries
 * stay managed. It does not look for gaps inside an interval, because sequence numbers are plentiful.
 */
export function freeBase(base: number, tables: readonly ExternalFacts[]): number {
  let free = base;
  for (let isMoved = true; isMoved;) {
    isMoved = false;
    for (const { managed } of tables) {
      if (managed === null || free < managed.minOffset || free > managed.maxOffset) continue;
      free = managed.maxOffset + 1;
      isMoved = true;
    }
  }
  return free;
}

/** Returns the range tombstones with `seqBase` applied. */
export function rebased(tombstones: readonly RangeTombstone[], seqBase: number): readonly RangeTombstone[] {
  if (seqBase === 0) return tombstones;
  return tombstones.map(({ lower, upper, version, seq }) => ({
    lower,
    upper,
    version: version === seq ? seq + seqBase : version,
    seq: seq + seqBase,
  }));
}
