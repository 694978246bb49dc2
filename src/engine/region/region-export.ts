/**
 * The rows of key ranges as of one moment, written part by part: no more than one part has to lie on this disk at a time, beside the tables
 * that are held for it.
 */
import { compareArrays } from '../../base/bytes.js';
import type { KeyRange } from '../compaction/drop-rules.js';
import { type TableMeta, valueLogBytes } from '../table-meta.js';

/** What the database lends for it. */
export interface RegionExportHost {
  /** Paths of the tables, durable. */
  write(ranges: readonly KeyRange[], directory: string): Promise<readonly string[]>;
  /** Lets go of the moment. */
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

  /** There is another part. */
  get isMore(): boolean {
    return this.#next < this.#parts.length;
  }

  /** Writes the next part into a directory; its tables may be none. @throws IoError, CorruptionError, ClosedError; then no file is left */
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

/** Cuts ranges where tables begin, so that each part has about so many bytes. `ranges`: sorted, disjoint. */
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
