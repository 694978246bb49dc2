/**
 * Exports a snapshot of key ranges part by part. Only one part has to be on disk at a time, in addition to the tables that the
 * export pins.
 */
import { compareArrays } from '../../base/bytes.js';
import type { KeyRange } from '../compaction/drop-rules.js';
import { type TableMeta, valueLogBytes } from '../table-meta.js';

/** What an export needs from the database. */
export interface RegionExportHost {
  /** Writes and syncs the tables for `ranges`, and returns their paths. */
  write(ranges: readonly KeyRange[], directory: string): Promise<readonly string[]>;
  /** Releases the pinned tables. */
  release(): void;
}

export class RegionExport {
  readonly #host: RegionExportHost;
  readonly #parts: readonly (readonly KeyRange[])[];
  #next: number;
  #isOpen: boolean;

  constructor(host: RegionExportHost, parts: readonly (readonly KeyRange[])[]) {
    this.#host = host;
    this.#parts = parts;
    this.#next = 0;
    this.#isOpen = true;
  }

  /** True if another part remains to be written. */
  get isMore(): boolean {
    return this.#next < this.#parts.length;
  }

  /**
   * Writes the next part into `directory`, and returns the paths of its tables, of which there may be none.
   * @throws IoError, CorruptionError, ClosedError. A failed part leaves no files behind.
   */
  write(directory: string): Promise<readonly string[]> {
    return this.#host.write(this.#parts[this.#next++] ?? [], directory);
  }

  /** Idempotent. */
  close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#host.release();
  }
}

/** Splits sorted, disjoint ranges at table boundaries into parts of about `partBytes` each. */
export function partsOf(
  ranges: readonly KeyRange[],
  tables: readonly TableMeta[],
  partBytes: number,
): KeyRange[][] {
  const sorted = [...tables].sort((a, b) => compareArrays(a.lower, b.lower));
  const cuts: Uint8Array[] = [];
  let bytes = 0;
  for (const meta of sorted) {
    if (bytes >= partBytes) {
      cuts.push(meta.lower);
      bytes = 0;
    }
    bytes += meta.bytes + valueLogBytes(meta);
  }
  const parts: KeyRange[][] = [[]];
  for (const range of ranges) {
    let { lower } = range;
    for (const cut of cuts) {
      if (compareArrays(cut, lower) <= 0 || compareArrays(cut, range.upper) >= 0) continue;
      parts.at(-1)?.push({ lower, upper: cut });
      parts.push([]);
      lower = cut;
    }
    parts.at(-1)?.push({ lower, upper: range.upper });
  }
  return parts;
}
