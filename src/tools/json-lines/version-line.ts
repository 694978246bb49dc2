/**
 * The line with which an export states the version of the rows of a defined collection, before the first of them. A
 * collection with version 1 has no such line, so release 0.10.0 can import its rows.
 *
 *   {"collection":["bookings"],"row_version":2}
 *   {"collection":["bookings"],"row_version":2,"upgrading":true}     some rows still have an older version
 */

import type { LineReader } from './line-reader.js';

export interface VersionLine {
  /** The names of the collection, from the top level down. */
  readonly collection: readonly string[];
  readonly row_version: number;
  readonly upgrading?: true | undefined;
}

export function encodeVersionLine({ collection, row_version, upgrading }: VersionLine): string {
  return JSON.stringify({ collection, row_version, upgrading });
}

export function isVersionLine(given: object): given is VersionLine {
  const { collection, row_version, upgrading = true, ...others } = given as Record<string, unknown>;
  return (
    Number.isSafeInteger(row_version) &&
    Array.isArray(collection) &&
    collection.every((name) => typeof name === 'string') &&
    upgrading === true &&
    Object.keys(others).length === 0
  );
}

/** Returns the reader's current line if it states a version. `parseLine` must have found that it is no row. */
export function versionLineAt({ bytes, start, end }: LineReader): VersionLine | undefined {
  // This also removes a byte order mark.
  const text = bytes.toString('utf8', start, end).trim();
  const given = text === '' ? {} : (JSON.parse(text) as object);
  return isVersionLine(given) ? given : undefined;
}
