/** The size samples of several tables or memtables, sorted by user key over all column families. */

import { lowerBound } from '../../base/lower-bound.js';
import { FAMILY_PIECES, locksOf, ROW_FAMILIES } from '../../base/rows/family-bytes.js';
import { compareSampleKeys, type SizeSample } from '../sst/size-samples.js';

export type Samples = readonly SizeSample[];

/**
 * A lock holds a copy of the value that its transaction writes, and so do the pieces of a very large value. These
 * copies stay for the history window, and would make a region seem twice as large. Their samples count one byte each,
 * so that their range is not empty.
 */
const STAGING_FAMILIES: ReadonlySet<number> = new Set([...ROW_FAMILIES.map(locksOf), FAMILY_PIECES]);

/** Returns the bytes that a sample adds to the size of its range. */
export const weightOfSample = ({ family, bytes }: SizeSample): number => (STAGING_FAMILIES.has(family) ? 1 : bytes);

/** The bounds of a range have the form of `SizeSample.key`, and an undefined bound is unbounded. */
export class MergedSamples {
  #sources: ReadonlySet<Samples> = new Set();
  #samples: Samples = [];
  /**
   * Prefix sums: element i is the total bytes of the samples before index i, and the last element is the grand total.
   */
  #sums = new Float64Array(1);

  /**
   * Replaces the sources. A large store has a million samples, and a flush or a compaction changes few of them. So this
   * method reads only the samples of the sources that have come or gone, and copies the others without comparing their
   * keys.
   */
  update(list: readonly Samples[]): void {
    const sources = new Set(list);
    const added = list
      .filter((one) => !this.#sources.has(one))
      .flat()
      .sort(compareSampleKeys);
    const removed = [...this.#sources].filter((one) => !sources.has(one)).flat();
    this.#sources = sources;
    if (added.length + removed.length > 0) this.#replace(removed, added);
  }

  bytesIn(start: string | undefined, end: string | undefined): number {
    const [from, to] = this.#placesOf(start, end);
    return (this.#sums[to] as number) - (this.#sums[from] as number);
  }

  samplesIn(start: string | undefined, end: string | undefined): Samples {
    return this.#samples.slice(...this.#placesOf(start, end));
  }

  /** `added` must be sorted by key. */
  #replace(removed: Samples, added: Samples): void {
    const [known, knownSums] = [this.#samples, this.#sums];
    const isRemoved = new Uint8Array(known.length);
    for (const sample of removed) isRemoved[known.indexOf(sample, this.#find(sample.key))] = 1;
    const samples = new Array<SizeSample>(known.length - removed.length + added.length);
    const sums = new Float64Array(samples.length + 1);
    let [from, to] = [0, 0];
    const append = (sample: SizeSample, weight: number): void => {
      sums[to + 1] = (sums[to] as number) + weight;
      samples[to++] = sample;
    };
    const copyUpTo = (end: number): void => {
      for (; from < end; from++) {
        const weight = (knownSums[from + 1] as number) - (knownSums[from] as number);
        if (isRemoved[from] === 0) append(known[from] as SizeSample, weight);
      }
    };
    for (const sample of added) {
      copyUpTo(this.#find(sample.key));
      append(sample, weightOfSample(sample));
    }
    copyUpTo(known.length);
    [this.#samples, this.#sums] = [samples, sums];
  }

  /** Returns the half-open index range of the samples in [start, end). */
  #placesOf(start: string | undefined, end: string | undefined): [from: number, to: number] {
    const from = start === undefined ? 0 : this.#find(start);
    return [from, end === undefined ? this.#samples.length : Math.max(from, this.#find(end))];
  }

  #find(bound: string): number {
    return lowerBound(this.#samples, ({ key }) => key < bound);
  }
}
