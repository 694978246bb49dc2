/** The description of an external table that a table writer or an export returns. */

import { reportedRangeOf } from '../corruption/findings.js';
import { publicFamilyOf } from '../digest/family-totals.js';
import type { FamilyName } from '../options.js';
import type { ExternalFile } from './external-outputs.js';

/** An SST file that `TableWriter.finish` or `Db.exportTables` has written. */
export interface BuiltTable {
  /** The path of the file, which `Db.ingest` takes. */
  readonly file: string;
  /** The size of the file. */
  readonly bytes: number;
  /** The column family of its rows. */
  readonly columnFamily: FamilyName;
  /** The first key. */
  readonly first: Uint8Array;
  /** The last key, or the end of a range delete that reaches beyond it. */
  readonly last: Uint8Array;
  /** The number of rows and deletes. */
  readonly entries: number;
  /** How many of the entries are deletes. */
  readonly deletes: number;
  /** The number of range deletes. */
  readonly rangeDeletes: number;
}

export function builtTableOf({ path, meta }: ExternalFile): BuiltTable {
  const { lower, upper } = reportedRangeOf(meta.lower, meta.upper);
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
