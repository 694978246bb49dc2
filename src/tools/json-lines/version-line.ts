/**
 * The line with which an export states the version of the rows of a defined collection, before the first of them. A
 * collection with version 1 has no such line, so release 0.10.0 can import its rows.
 *
 *   {"collection":["bookings"],"row_version":2}
 *   {"collection":["bookings"],"row_version":2,"upgrading":{"from":1,"rows":200}}     only 200 rows have version 2
 *
 * An export that has stated a version ends with the following line, so that the version does not extend to the rows of
 * a file that is appended to it.
 *
 *   {"row_version":null}
 */

import type { RowsVersion } from '../../library/indexes/tools/copied-version.js';
import type { LineReader } from './line-reader.js';

interface StatedVersion {
  /** The names of the collection, from the top level down. */
  readonly collection: readonly string[];
  readonly row_version: number;
  readonly upgrading?: RowsVersion['upgrading'];
}

export const END_OF_VERSIONS = { row_version: null } as const;

export type VersionLine = StatedVersion | typeof END_OF_VERSIONS;

export function encodeVersionLine(line: VersionLine): string {
  if (line.row_version === null) return JSON.stringify(END_OF_VERSIONS);
  const { collection, row_version, upgrading } = line;
  return JSON.stringify({
    collection,
    row_version,
    upgrading: upgrading && { from: upgrading.from, rows: upgrading.rows },
  });
}

export function isVersionLine(given: object): given is VersionLine {
  const { collection, row_version, upgrading, ...others } = given as Record<string, unknown>;
  if (row_version === null) return Object.keys(given).length === 1;
  const { from, rows } = Object(upgrading) as Record<string, unknown>;
  return (
    Number.isSafeInteger(row_version) &&
    Array.isArray(collection) &&
    collection.every((name) => typeof name === 'string') &&
    (upgrading === undefined || [from, rows].every(Number.isSafeInteger)) &&
    Object.keys(others).length === 0
  );
}

/** Returns the reader's current line if it is a version line. `parseLine` must have found that it is no row. */
export function versionLineAt({ bytes, start, end }: LineReader): VersionLine | undefined {
  // This also removes a byte order mark.
  const text = bytes.toString('utf8', start, end).trim();
  const given = text === '' ? {} : (JSON.parse(text) as object);
  return isVersionLine(given) ? given : undefined;
}
