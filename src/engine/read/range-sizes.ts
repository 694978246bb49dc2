/**
 * Estimates the bytes between two user keys, over all column families, from the size samples of the tables and memtables
 * (sst/size-samples.ts). Sizes are those before compression, so that a range does not shrink when it is flushed, and replicas with
 * different settings agree. Old versions and deleted rows count until a compaction drops them.
 *
 * A table of an earlier release has no samples until region/sample-backfill.ts has read it. Meanwhile its index stands in for them, and
 * its separated values are guessed to be spread evenly over its blocks.
 */
import { IoError } from '../../base/errors.js';
import { lowerBound } from '../../base/lower-bound.js';
import { FAMILY_PIECES, locksOf, ROW_FAMILIES } from '../../base/rows/family-bytes.js';
import { encodeKey, FAMILY_DEFAULT, FAMILY_SYSTEM } from '../key.js';
import { compareSampleKeys, keyText, type SizeSample } from '../sst/size-samples.js';
import { dataBytes, rawValueLogBytes } from '../table-meta.js';
import type { OpenTable } from '../tree-version.js';
import { MemtableSizes } from './memtable-sizes.js';
import type { ReadState } from './read-view.js';

/** The number of keys that an index contributes. This gives a resolution of 2 MiB for a 64 MiB table. */
const INDEX_SAMPLES = 32;

/**
 * A lock holds a copy of the value that its transaction writes, and so do the pieces of a very large value. These copies stay for the
 * history window, and would make a region seem twice as large. Their samples count one byte each, so that their range is not empty.
 */
const STAGING_FAMILIES: ReadonlySet<number> = new Set([
  ...ROW_FAMILIES.map(locksOf),
  FAMILY_PIECES,
]);

interface Sample {
  /** A user key, or a prefix of one. */
  readonly key: Uint8Array;
  /** The bytes that the sample stands for. */
  readonly weight: number;
}

type Samples = readonly SizeSample[];

/** What a table contributes. */
interface TableSizes {
  readonly located: Samples;
  /** The bytes that may lie anywhere in the table's range. */
  readonly guessed: Samples;
}

/** The samples of several sources, sorted by user key. Its bounds are those of `textOf`. */
class MergedSamples {
  readonly #sources: readonly Samples[];
  readonly #samples: Samples;
  /** Prefix sums: element i is the total bytes of the samples before index i, and the last element is the grand total. */
  readonly #sums: Float64Array;

  constructor(sources: readonly Samples[]) {
    this.#sources = sources;
    this.#samples = sources
      .flat()
      .map((sample) => (STAGING_FAMILIES.has(sample.family) ? { ...sample, bytes: 1 } : sample))
      .sort(compareSampleKeys);
    this.#sums = new Float64Array(this.#samples.length + 1);
    this.#samples.forEach(({ bytes }, i) => {
      this.#sums[i + 1] = (this.#sums[i] as number) + bytes;
    });
  }

  /** Returns the merge of `sources`, which is this object if they have not changed. */
  updated(sources: readonly Samples[]): MergedSamples {
    const known = this.#sources;
    const isSame = known.length === sources.length && known.every((one, i) => one === sources[i]);
    return isSame ? this : new MergedSamples(sources);
  }

  bytesIn(start: string | undefined, end: string | undefined): number {
    const [from, to] = this.#placesOf(start, end);
    return (this.#sums[to] as number) - (this.#sums[from] as number);
  }

  samplesIn(start: string | undefined, end: string | undefined): Samples {
    return this.#samples.slice(...this.#placesOf(start, end));
  }

  /** Returns the half-open index range of the samples in [start, end). */
  #placesOf(start: string | undefined, end: string | undefined): [from: number, to: number] {
    const find = (bound: string): number => lowerBound(this.#samples, ({ key }) => key < bound);
    const from = start === undefined ? 0 : find(start);
    return [from, end === undefined ? this.#samples.length : Math.max(from, find(end))];
  }
}

export class RangeSizes {
  readonly #fromIndex = new WeakMap<OpenTable, TableSizes>();
  readonly #memtableSizes = new MemtableSizes();
  #tables = new MergedSamples([]);
  #guessed = new MergedSamples([]);
  #memtables = new MergedSamples([]);

  /** Collects the samples of the current tables and memtables. A table that cannot be read now is left out until the next call. */
  refresh({ tree, active, sealed }: ReadState): void {
    const tables = [...tree.tables()].flatMap((table) => this.#sizesOf(table) ?? []);
    this.#tables = this.#tables.updated(tables.map(({ located }) => located));
    this.#guessed = this.#guessed.updated(tables.map(({ guessed }) => guessed));
    this.#memtables = new MergedSamples(
      [active, ...sealed].map(({ memtable }) => this.#memtableSizes.samplesOf(memtable)),
    );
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
      .map(({ key, bytes }) => ({ key: userKeyIn(key), weight: bytes }));
  }

  #sizesOf(table: OpenTable): TableSizes | undefined {
    try {
      const located = table.sizeSamples();
      if (located !== undefined) return { located, guessed: NONE };
      const sizes = this.#fromIndex.get(table) ?? sizesFromIndex(table);
      this.#fromIndex.set(table, sizes);
      return sizes;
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
  };
}

/** Converts a bound to the form of `SizeSample.key`. It has no terminator, so that a truncated sample that equals it is not below it. */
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
