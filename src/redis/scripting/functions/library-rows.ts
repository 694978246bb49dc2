/**
 * Stores function libraries in rows that belong to no database, so FLUSHALL keeps them. L is the prefix
 * LIBRARY_ROWS.start.
 *
 *   L                                  the catalog, as JSON: [{name, sha, bytes, functions: [{name, description,
 *                                      flags}]}]
 *   L 'c', library name                the code
 *   L 'f', function name, lower case   as JSON: {name, flags, library, sha}
 *   L 'n'                              as JSON: {libraries, functions}, the numbers for FUNCTION STATS
 *
 * Every change reads and writes the catalog, so concurrent changes conflict. FCALL reads only the small row of its
 * function, and the code if the gateway has not compiled that SHA-1 yet. A gateway therefore never runs a library that
 * has been replaced.
 */

import { asBuffer } from '../../../base/bytes/bytes.js';
import { MIB } from '../../../base/limits.js';
import { COUNT_NONE } from '../../backend.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { RedisError } from '../../protocol/reply.js';
import { LIBRARY_ROWS } from '../../rows/row-keys.js';
import type { FunctionCall, FunctionInfo, LibraryCounts, LoadedLibrary } from './library.js';

/** FUNCTION FLUSH must be able to delete all rows in one write of a cluster. */
export const FUNCTIONS_MAX = 10_000;
export const CATALOG_BYTES_MAX = 4 * MIB;
/** FUNCTION DUMP holds all code in memory, and FUNCTION RESTORE takes it as one argument. */
const ALL_CODE_BYTES_MAX = 256 * MIB;

export const TOO_MANY_FUNCTIONS = new RedisError(
  `ERR All libraries together can have ${FUNCTIONS_MAX} functions, ${ALL_CODE_BYTES_MAX / MIB} MiB of code, ` +
    `and ${CATALOG_BYTES_MAX / MIB} MiB of names and descriptions`,
);
const CODE_MISSING = new RedisError(
  'ERR the code of a library is missing: load it again with FUNCTION LOAD REPLACE, or delete it',
);

const COUNTS_ROW = Buffer.concat([LIBRARY_ROWS.start, Buffer.from('n')]);
const NO_COUNTS: LibraryCounts = { libraries: 0, functions: 0 };

export interface StoredLibrary {
  readonly name: string;
  readonly sha: string;
  /** The size of the code. */
  readonly bytes: number;
  readonly functions: readonly FunctionInfo[];
}

export type StoredFunction = Pick<FunctionCall, 'name' | 'flags' | 'library' | 'sha'>;

/** Returns all libraries, in the order in which they were loaded. */
export function readCatalog(keyspace: Keyspace): readonly StoredLibrary[] {
  return (readJson(keyspace, LIBRARY_ROWS.start) as StoredLibrary[] | undefined) ?? [];
}

/** Finds a function by its name, in any case. */
export function readFunction(keyspace: Keyspace, name: string): StoredFunction | undefined {
  if (!/^\w+$/.test(name)) return undefined;
  // If the function turns out to be slow, the counts must be at hand, because a fetch would run it again.
  keyspace.view.prefetch?.([COUNTS_ROW]);
  return readJson(keyspace, functionRow(name)) as StoredFunction | undefined;
}

/** Returns the code of each library. @throws RedisError if another program has deleted a row */
export function readCode({ view }: Keyspace, names: readonly string[]): Uint8Array[] {
  const rows = names.map(codeRow);
  view.prefetch?.(rows);
  return rows.map((row) => {
    const text = view.getRow(row);
    if (text === undefined) throw CODE_MISSING;
    return text;
  });
}

export function readCounts(keyspace: Keyspace): LibraryCounts {
  return (readJson(keyspace, COUNTS_ROW) as LibraryCounts | undefined) ?? NO_COUNTS;
}

/**
 * Deletes the libraries of `catalog` for which `isRemoved` is true, and stores `added`.
 * @throws RedisError, before any write, if a name is taken or a limit is exceeded
 */
export function changeLibraries(
  keyspace: Keyspace,
  catalog: readonly StoredLibrary[],
  isRemoved: (name: string) => boolean,
  added: readonly LoadedLibrary[],
): void {
  const removed = catalog.filter(({ name }) => isRemoved(name));
  if (removed.length === 0 && added.length === 0) return;
  const after = [
    ...catalog.filter(({ name }) => !isRemoved(name)),
    ...added.map(({ name, sha, text, functions }) => ({
      name,
      sha,
      bytes: text.length,
      functions,
    })),
  ];
  const encoded = checkedCatalog(after);
  const { view } = keyspace;
  keyspace.writes++;
  for (const library of removed) {
    view.deleteRow(codeRow(library.name));
    for (const { name } of library.functions) view.deleteRow(functionRow(name));
  }
  for (const { name: library, sha, text, functions } of added) {
    view.putRow(codeRow(library), text);
    for (const { name, flags } of functions) {
      view.putRow(functionRow(name), Buffer.from(JSON.stringify({ name, flags, library, sha })));
    }
  }
  if (after.length === 0) {
    for (const row of [LIBRARY_ROWS.start, COUNTS_ROW]) view.deleteRow(row);
    return;
  }
  const functions = after.reduce((sum, library) => sum + library.functions.length, 0);
  view.putRow(COUNTS_ROW, Buffer.from(JSON.stringify({ libraries: after.length, functions })));
  view.putRow(LIBRARY_ROWS.start, encoded);
}

function checkedCatalog(catalog: readonly StoredLibrary[]): Buffer {
  const libraries = new Set<string>();
  for (const { name } of catalog) {
    if (libraries.has(name)) throw new RedisError(`ERR Library ${name} already exists`);
    libraries.add(name);
  }
  const functions = new Set<string>();
  let characters = 0;
  for (const { name, description = '' } of catalog.flatMap((library) => library.functions)) {
    if (functions.has(name.toLowerCase())) throw new RedisError(`ERR Function ${name} already exists`);
    functions.add(name.toLowerCase());
    characters += description.length;
  }
  const codeBytes = catalog.reduce((sum, { bytes }) => sum + bytes, 0);
  if (functions.size > FUNCTIONS_MAX || codeBytes > ALL_CODE_BYTES_MAX) throw TOO_MANY_FUNCTIONS;
  const encoded = characters > CATALOG_BYTES_MAX ? undefined : Buffer.from(JSON.stringify(catalog));
  if (encoded === undefined || encoded.length > CATALOG_BYTES_MAX) throw TOO_MANY_FUNCTIONS;
  return encoded;
}

/**
 * Reads a row with `get`, which detects conflicts. The read is not a lookup of the client, so it is neither counted nor
 * tracked.
 */
function readJson({ view }: Keyspace, row: Uint8Array): unknown {
  view.counting = COUNT_NONE;
  view.onCommand?.([]);
  const bytes = view.get(row)?.bytes;
  return bytes && JSON.parse(asBuffer(bytes).toString());
}

function codeRow(library: string): Buffer {
  return Buffer.concat([LIBRARY_ROWS.start, Buffer.from(`c${library}`)]);
}

function functionRow(name: string): Buffer {
  return Buffer.concat([LIBRARY_ROWS.start, Buffer.from(`f${name.toLowerCase()}`)]);
}
