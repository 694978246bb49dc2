/**
 * Decides which tables are resident. The block cache takes every block of a resident table and prefers it to other
 * data, and the table gets a hash index (sst/table-lookup.ts). Residency reserves no memory and pins nothing. It is a
 * plan that keeps the resident tables within a share of the cache, so that they do not evict each other.
 *
 * The measure is lookups per byte. If all keys are read equally often, the tables with the fewest bytes per entry
 * therefore come first. Time is counted in lookups: a period has one lookup for each BYTES_PER_LOOKUP of the share, and
 * all counts are halved after it. A table qualifies with one lookup for each BYTES_PER_LOOKUP of its own size. So a few
 * reads never load a table, and a table that takes a tenth of the share must get at least a twentieth of the lookups.
 */

import { KIB } from '../../base/limits.js';

/** A table that can become resident. */
export interface ResidencyCandidate {
  /**
   * The cache memory that all its blocks and its hash index would take. Infinity if the table must not become resident.
   */
  readonly residentBytes: number;
  /**
   * The decaying count of its lookups, which Residency maintains. It is 0 exactly while Residency does not track the
   * table.
   */
  lookups: number;
  readonly isResident: boolean;
  setResident(isResident: boolean): void;
}

export interface ResidencyStats {
  /** The tables that are resident now, and the memory that they take once they are completely loaded. */
  readonly tables: number;
  readonly bytes: number;
  readonly bytesMax: number;
  /** The number of lookups that a hash index has answered. */
  readonly hashHits: number;
}

const BYTES_PER_LOOKUP = 16 * KIB;
const LOOKUPS_MIN = 4;
const PERIOD_LOOKUPS_MIN = 256;
/**
 * The lookups of a resident table count this many times, so that tables of similar use do not keep replacing each
 * other.
 */
const INCUMBENT_FACTOR = 3;

export class Residency {
  /** The tables count these themselves. */
  hashHits = 0;
  readonly #bytesMax: number;
  #bytes = 0;
  #tables = 0;
  /** The candidates with recent lookups, which include all resident tables. */
  readonly #tracked = new Set<ResidencyCandidate>();
  readonly #periodLookups: number;
  #lookupsLeft: number;

  /** `bytesMax` is the share: the limit on the sum of `residentBytes` over all resident tables. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#periodLookups = Math.max(PERIOD_LOOKUPS_MIN, Math.ceil(bytesMax / BYTES_PER_LOOKUP));
    this.#lookupsLeft = this.#periodLookups;
  }

  /** Counts a lookup that has passed the filter of a table. This may change the residency of any table. */
  count(table: ResidencyCandidate): void {
    if (table.residentBytes <= this.#bytesMax) {
      if (table.lookups++ === 0) this.#tracked.add(table);
      const fits = !table.isResident && this.#bytes + table.residentBytes <= this.#bytesMax;
      if (fits && qualifies(table)) this.#set(table, true);
    }
    if (--this.#lookupsLeft === 0) this.#endPeriod();
  }

  /** Ends the residency of a table, and forgets its lookups. Idempotent. */
  forget(table: ResidencyCandidate): void {
    this.#set(table, false);
    this.#tracked.delete(table);
    table.lookups = 0;
  }

  stats(): ResidencyStats {
    const { hashHits } = this;
    return { tables: this.#tables, bytes: this.#bytes, bytesMax: this.#bytesMax, hashHits };
  }

  /** Gives the share to the tables with the most lookups per byte, and halves all counts. */
  #endPeriod(): void {
    this.#lookupsLeft = this.#periodLookups;
    const ranked = [...this.#tracked].sort((a, b) => weightOf(b) / b.residentBytes - weightOf(a) / a.residentBytes);
    let room = this.#bytesMax;
    for (const table of ranked) {
      const isChosen = table.residentBytes <= room && qualifies(table);
      if (isChosen) room -= table.residentBytes;
      this.#set(table, isChosen);
      table.lookups >>>= 1;
      if (table.lookups === 0) this.forget(table);
    }
  }

  #set(table: ResidencyCandidate, isResident: boolean): void {
    if (table.isResident === isResident) return;
    this.#bytes += isResident ? table.residentBytes : -table.residentBytes;
    this.#tables += isResident ? 1 : -1;
    table.setResident(isResident);
  }
}

function weightOf({ lookups, isResident }: ResidencyCandidate): number {
  return isResident ? INCUMBENT_FACTOR * lookups : lookups;
}

function qualifies(table: ResidencyCandidate): boolean {
  return weightOf(table) >= Math.max(LOOKUPS_MIN, table.residentBytes / BYTES_PER_LOOKUP);
}
