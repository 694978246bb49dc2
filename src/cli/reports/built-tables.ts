/** Formats the SST files that `sst build` and `sst export` wrote, as JSON and as table rows. */

import { relative } from 'node:path';
import { formatBytes, formatCount } from '../../base/text/units.js';
import type { BuiltTable } from '../../engine/external/built-table.js';
import { formatKey, type KeyFormat } from '../format/key-format.js';
import { type Column, right, tableLines } from '../format/table.js';

export interface ReportedBuild {
  file: string;
  bytes: number;
  column_family: string;
  first: Uint8Array;
  last: Uint8Array;
  entries: number;
  deletes: number;
  range_deletes: number;
}

const BUILT_COLUMNS: readonly Column[] = ['FILE', right('SIZE'), right('ENTRIES'), 'FAMILY', 'KEYS'];

export function reportedBuild(table: BuiltTable): ReportedBuild {
  const { file, bytes, columnFamily, first, last, entries, deletes, rangeDeletes } = table;
  return {
    file,
    bytes,
    column_family: columnFamily,
    first,
    last,
    entries,
    deletes,
    range_deletes: rangeDeletes,
  };
}

/** Yields the lines of the table that lists the files, and none if there is no file. */
export async function* builtLines(tables: readonly ReportedBuild[], format: KeyFormat): AsyncGenerator<string> {
  const rows = tables.map((table) => builtRow(table, format));
  if (rows.length > 0) yield* tableLines(BUILT_COLUMNS, rows);
}

function builtRow({ file, bytes, entries, column_family, first, last }: ReportedBuild, format: KeyFormat): string[] {
  const key = (one: Uint8Array): string => formatKey(one, format, process.stdout.isTTY);
  const keys = `${key(first)} .. ${key(last)}`;
  return [nearPath(file), formatBytes(bytes), formatCount(entries), column_family, keys];
}

/** Shortens the path of a file below the current directory, so that the table fits a line. */
function nearPath(file: string): string {
  const near = relative('', file);
  return near.startsWith('..') ? file : near;
}
