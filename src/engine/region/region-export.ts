/** Exports a snapshot of key ranges part by part, so that only one part has to be in memory at a time. */

import { compareArrays } from '../../base/bytes/bytes.js';
import type { EncodedRange } from '../../base/key-range.js';
import type { ExportedPart, ExportedTable } from '../external/export-history.js';
import { type TableMeta, valueLogBytes } from '../sst/table-meta.js';

/** What an export needs from the database. */
export interface RegionExportHost {
  /** Builds the first part of `ranges`. */
  build(ranges: readonly EncodedRange[], directory: string): Promise<ExportedPart>;
  /** Releases the pinned tables. */
  release(): void;
}

export class RegionExport {
  readonly #host: RegionExportHost;
  /** The ranges that remain, in the groups of `groupsOf`. */
  readonly #groups: (readonly EncodedRange[])[];
  #isOpen = true;
  /** The size of the tables so far, and that of their rows before compression. */
  #bytes = 0;
  #rawBytes = 0;

  constructor(host: RegionExportHost, groups: readonly (readonly EncodedRange[])[]) {
    this.#host = host;
    this.#groups = [...groups];
  }

  /** True if another part remains to be built. */
  get isMore(): boolean {
    return this.#groups.length > 0;
  }

  /**
   * Estimates the size of all tables from `rawBytes`, the estimated size of the ranges before compression. It assumes
   * that the rest compresses like the parts so far. After the last part, the result is exact.
   */
  estimateBytes(rawBytes: number): number {
    if (!this.isMore) return this.#bytes;
    const ratio = this.#rawBytes === 0 ? 1 : Math.min(1, this.#bytes / this.#rawBytes);
    return this.#bytes + Math.round(ratio * Math.max(0, rawBytes - this.#rawBytes));
  }

  /**
   * Returns the tables of the next part, of which there may be none. A part that is too large for memory is written
   * into `directory`.
   * @throws IoError, CorruptionError, ClosedError. A failed part leaves no files behind.
   */
  async nextPart(directory: string): Promise<readonly ExportedTable[]> {
    const ranges = this.#groups[0] ?? [];
    const { tables, next, bytes, rawBytes } = await this.#host.build(ranges, directory);
    this.#bytes += bytes;
    this.#rawBytes += rawBytes;
    if (next === undefined) this.#groups.shift();
    else this.#groups[0] = rangesFrom(next, ranges);
    return tables;
  }

  /** Idempotent. */
  close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#host.release();
  }
}

function rangesFrom(key: Uint8Array, ranges: readonly EncodedRange[]): EncodedRange[] {
  return ranges
    .filter(({ upper }) => compareArrays(key, upper) < 0)
    .map(({ lower, upper }) => ({ lower: compareArrays(lower, key) < 0 ? key : lower, upper }));
}

/**
 * Splits sorted, disjoint ranges at table boundaries into groups of about `groupBytes` each, so that one job has few
 * input tables.
 */
export function groupsOf(
  ranges: readonly EncodedRange[],
  tables: readonly TableMeta[],
  groupBytes: number,
): EncodedRange[][] {
  const sorted = [...tables].sort((a, b) => compareArrays(a.lower, b.lower));
  const cuts: Uint8Array[] = [];
  let bytes = 0;
  for (const meta of sorted) {
    if (bytes >= groupBytes) {
      cuts.push(meta.lower);
      bytes = 0;
    }
    bytes += meta.bytes + valueLogBytes(meta);
  }
  const groups: EncodedRange[][] = [[]];
  for (const range of ranges) {
    let { lower } = range;
    for (const cut of cuts) {
      if (compareArrays(cut, lower) <= 0 || compareArrays(cut, range.upper) >= 0) continue;
      groups.at(-1)?.push({ lower, upper: cut });
      groups.push([]);
      lower = cut;
    }
    groups.at(-1)?.push({ lower, upper: range.upper });
  }
  return groups;
}
