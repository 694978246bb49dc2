/**
 * Estimates the bytes between two user keys, over all column families, from the size samples of the tables and
 * memtables (sst/size-samples.ts). Sizes are those before compression, so that a range does not shrink when it is
 * flushed, and replicas with different settings agree. Old versions and deleted rows count until a compaction drops
 * them.
 *
 * A table of an earlier release has no samples until region/sample-backfill.ts has read it. Meanwhile its index stands
 * in for them, and its separated values are guessed to be spread evenly over its blocks.
 */

import { IoError } from '../../base/errors.js';
import { encodeKey, FAMILY_DEFAULT, FAMILY_SYSTEM } from '../key.js';
import type { ReadState } from '../read-state/read-view.js';
import { compareSampleKeys, keyText, TABLE_STEP_MIN } from '../sst/size-samples.js';
import { dataBytes, rawValueLogBytes } from '../sst/table-meta.js';
import type { OpenTable } from '../tree/tree-version.js';
import { MemtableSizes } from './memtable-sizes.js';
import { MergedSamples, type Samples, weightOfSample } from './merged-samples.js';

/** The number of keys that an index contributes. This gives a resolution of 2 MiB for a 64 MiB table. */
const INDEX_SAMPLES = 32;

interface Sample {
  /** A user key, or a prefix of one. */
  readonly key: Uint8Array;
  /** The bytes that the sample stands for. */
  readonly weight: number;
}

/** What a table contributes. */
interface TableSizes {
  readonly located: Samples;
  /** The bytes that may lie anywhere in the table's range. */
  readonly guessed: Samples;
  /** True if those bytes are enough for the table to get samples later. */
  readonly isGuess: boolean;
}

export class RangeSizes {
  readonly #fromIndex = new WeakMap<OpenTable, TableSizes>();
  readonly #memtableSizes = new MemtableSizes();
  readonly #tables = new MergedSamples();
  readonly #guessed = new MergedSamples();
  #memtables = new MergedSamples();
  #isGuessing = false;

  /**
   * True while a table is unreadable, or the place of its separated values is guessed. Any range may then be far larger
   * than it seems.
   */
  get isGuessing(): boolean {
    return this.#isGuessing;
  }

  /**
   * Collects the samples of the current tables and memtables. A table that cannot be read now is left out until the
   * next call.
   */
  refresh({ tree, active, sealed }: ReadState): void {
    const all = [...tree.tables()].map((table) => this.#sizesOf(table));
    const tables = all.filter((sizes) => sizes !== undefined);
    this.#isGuessing = tables.length < all.length || tables.some(({ isGuess }) => isGuess);
    this.#tables.update(tables.map(({ located }) => located));
    this.#guessed.update(tables.map(({ guessed }) => guessed));
    // The samples of memtables are new objects each time, so nothing could be kept.
    this.#memtables = new MergedSamples();
    this.#memtables.update([active, ...sealed].map(({ memtable }) => this.#memtableSizes.samplesOf(memtable)));
  }

  /** Estimates the bytes in [start, end). An undefined bound is unbounded. */
  bytesIn(start: Uint8Array | undefined, end: Uint8Array | undefined): number {
    return this.locatedBytesIn(start, end) + this.#guessed.bytesIn(textOf(start), textOf(end));
  }

  /** Like `bytesIn`, but without the values whose place is only guessed. */
  locatedBytesIn(start: Uint8Array | undefined, end: Uint8Array | undefined): number {
    const [from, to] = [textOf(start), textOf(end)];
    return this.#tables.bytesIn(from, to) + this.#memtables.bytesIn(from, to);
  }

  /** Returns the samples behind `locatedBytesIn`, sorted by key. The column families are interleaved. */
  samplesIn(start: Uint8Array | undefined, end: Uint8Array | undefined): readonly Sample[] {
    const [from, to] = [textOf(start), textOf(end)];
    return [...this.#tables.samplesIn(from, to), ...this.#memtables.samplesIn(from, to)]
      .sort(compareSampleKeys)
      .map((sample) => ({ key: userKeyIn(sample.key), weight: weightOfSample(sample) }));
  }

  #sizesOf(table: OpenTable): TableSizes | undefined {
    try {
      const located = table.sizeSamples();
      if (located !== undefined) return { located, guessed: NONE, isGuess: false };
      return this.#fromIndex.getOrInsertComputed(table, () => sizesFromIndex(table));
    } catch (error) {
      if (error instanceof IoError) return undefined;
      throw error;
    }
  }
}

const NONE: Samples = [];

function sizesFromIndex({ meta, reader }: OpenTable): TableSizes {
  const keys = Array.from({ length: INDEX_SAMPLES }, (_, i) => {
    const { lower } = reader.rangeAt(Math.floor((meta.bytes * i) / INDEX_SAMPLES));
    return { family: lower[0] as number, key: keyText(lower, 1, lower.length) };
  }).filter(({ family }) => family < FAMILY_SYSTEM);
  const spread = (total: number, isSeparated: boolean): Samples =>
    total === 0 ? NONE : keys.map((key) => ({ bytes: total / INDEX_SAMPLES, isSeparated, ...key }));
  return {
    located: spread(reader.isCompressed ? meta.rawBytes : dataBytes(meta), false),
    guessed: spread(rawValueLogBytes(meta), true),
    isGuess: rawValueLogBytes(meta) >= TABLE_STEP_MIN,
  };
}

/**
 * Converts a bound to the form of `SizeSample.key`. It has no terminator, so that a truncated sample that equals it is
 * not below it.
 */
function textOf(bound: Uint8Array | undefined): string | undefined {
  if (bound === undefined) return undefined;
  const encoded = encodeKey(FAMILY_DEFAULT, bound);
  return keyText(encoded, 1, encoded.length - 1);
}

/** Decodes the key of a sample, which may be truncated, to a user key or its prefix. */
function userKeyIn(text: string): Uint8Array {
  const key: number[] = [];
  for (let i = 0; i < text.length; i++) {
    const byte = text.charCodeAt(i);
    if (byte === 0) break;
    if (byte !== 1) key.push(byte);
    else if (i + 1 < text.length) key.push(text.charCodeAt(++i) - 1);
  }
  return Uint8Array.from(key);
}
