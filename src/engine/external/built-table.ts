/** The description of an external table that a table writer or an export returns. */
import { publicFamilyOf } from '../digest/family-totals.js';
import type { FamilyName } from '../options.js';
import { keyRangeOf } from '../inspect/findings.js';
import type { ExternalFile } from './external-outputs.js';

export interface BuiltTable {
  readonly file: string;
  readonly bytes: number;
  readonly columnFamily: FamilyName;
  /** User keys: the first one, and the last one (or the end of a range delete behind it). */
  readonly first: Uint8Array;
  readonly last: Uint8Array;
  /** Rows and deletes. */
  readonly entries: number;
  /** How many of the entries are deletes. */
  readonly deletes: number;
  readonly rangeDeletes: number;
}

export function builtTableOf({ path, meta }: ExternalFile): BuiltTable {
  const { lower, upper } = keyRangeOf(meta.lower, meta.upper);
  return {
    file: path,
    bytes: meta.bytes,
    columnFamily: publicFamilyOf(meta.lower[0] as number),
    first: lower,
    last: upper,
    entries: meta.entries,
    deletes: meta.tombstones,
    rangeDeletes: meta.rangeTombstones,
  };
}
