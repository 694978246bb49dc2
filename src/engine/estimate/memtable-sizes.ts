/**
 * Takes the size samples of memtables. A small memtable is read in full, and a large one is represented by its weighted
 * entries.
 */

import { compareBytes } from '../../base/bytes/bytes.js';
import { entryKeyLength, entryKeyStart, entryKind } from '../entry.js';
import { FAMILY_SYSTEM } from '../key.js';
import type { Memtable } from '../memtable/memtable.js';
import { type SizeSample, SizeSampler } from '../sst/size-samples.js';

/** A memtable with up to this many entries of users is read in full, which takes about a millisecond. */
const WALKED_ENTRIES_MAX = 4096;
/** The steps of a memtable begin at one byte, so that a new store reports sizes from its first row on. */
const STEP_MIN = 1;
/** A memtable has more samples than a table, because it spans all regions of a store. */
const SAMPLES_MAX = 1024;

export class MemtableSizes {
  /**
   * The weighted entries of each memtable in key order. Sorting them again with a few new ones takes almost linear
   * time.
   */
  readonly #sorted = new WeakMap<Memtable, number[]>();

  samplesOf(memtable: Memtable): readonly SizeSample[] {
    return (this.#sorted.has(memtable) ? undefined : walked(memtable)) ?? this.#weighted(memtable);
  }

  #weighted(memtable: Memtable): readonly SizeSample[] {
    const { weighted, data, view } = memtable;
    const known = this.#sorted.get(memtable) ?? [];
    const sorted = known.concat(weighted.offsets.slice(known.length)).sort((a, b) => {
      const [start, length] = [entryKeyStart(view, a), entryKeyLength(view, a)];
      return compareBytes(data, start, length, data, entryKeyStart(view, b), entryKeyLength(view, b));
    });
    this.#sorted.set(memtable, sorted);
    const sampler = new SizeSampler(STEP_MIN, SAMPLES_MAX);
    for (const at of sorted) {
      const [start, length] = [entryKeyStart(view, at), entryKeyLength(view, at)];
      const kind = entryKind(view, at);
      sampler.add(data, start, length, kind, weighted.rowBytesAt(at), weighted.weightAt(at));
    }
    return sampler.finish();
  }
}

/** Returns undefined if the memtable has too many entries. */
function walked(memtable: Memtable): readonly SizeSample[] | undefined {
  const sampler = new SizeSampler(STEP_MIN, SAMPLES_MAX);
  const cursor = memtable.openCursor();
  try {
    let left = WALKED_ENTRIES_MAX;
    for (cursor.first(); cursor.valid; cursor.next()) {
      if ((cursor.keyBytes[cursor.keyStart] as number) >= FAMILY_SYSTEM) break;
      if (left-- === 0) return undefined;
      sampler.addCurrent(cursor);
    }
  } finally {
    cursor.close();
  }
  return sampler.finish();
}
