/**
 * The keys of the rows that hold Redis data. A key of database 0 is the row with the same bytes. Everything else lies
 * behind one reserved prefix. See docs/internals/redis.md.
 *
 *   PREFIX 'A', key             a key of database 0 that has the layout of a row of a library collection
 *   PREFIX 'A' + db, key        a key of database 1 to 15
 *   PREFIX 'e', id, tag, name   a row of a collection
 *   PREFIX 'f', u64 time, id    when the first field of a hash expires
 *   PREFIX 'l', ...             function libraries (scripting/functions/library-rows.ts)
 *   PREFIX 'm', id, tag, name   a row of a local collection
 *   PREFIX 'o', id              which key owns the rows of a collection
 *   PREFIX 'p', id              the same for a local collection
 *   PREFIX 's', id              the temporary parent of a collection that `nokv undo` is still writing
 *   PREFIX 't', u64 time, id    when to check whether these rows are still needed
 *   PREFIX 0xff, rest           a key of database 0 that begins with PREFIX itself
 *
 * The rows of the library's collections (docs/internals/formats/collections.md) belong to no database, so no command
 * reads, counts or deletes them.
 *
 * The sections 'm' and 'p' exist only in the gateway and in exports. A backend stores their rows without the section,
 * in column families of their own (backend/local-rows.ts). The id of a local collection begins with its key, so these
 * rows lie in that key's region.
 */

import { prefixEnd, successorOf } from '../../base/key-range.js';
import { KEY_BYTES_MAX } from '../../base/limits.js';
import { splitCollectionKey } from '../../base/rows/collection-key.js';
import { COLLECTIONS_RANGE, collectionSpanOf } from '../../base/rows/foreign-keys.js';
import { RedisError } from '../protocol/reply.js';

export const DATABASES = 16;
/** Returned instead of a database number for a row that is not a Redis key. */
export const NO_DATABASE = -1;

/**
 * The prefix sorts after nearly all keys, so that an import in key order writes a key before the parent row that refers
 * to it.
 */
const PREFIX = Buffer.from('\xff\xff\xffredis', 'latin1'); // on disk, frozen
const FIRST_DATABASE = 0x41;
const ESCAPED = 0xff;
/** The prefix and the byte that says what follows. */
export const SECTION_BYTES = PREFIX.length + 1;

/** The name under which a backend stores the empty key of database 0, in a hidden column family. */
export const EMPTY_KEY = Buffer.from('redis/empty');
/** `nokv redis import` builds a large value under a temporary key with this prefix. */
export const IMPORTING_PREFIX = 'nokv:importing:';

/** The rows in [start, end). An undefined end means no upper bound. */
export interface RowSpan {
  readonly start: Uint8Array;
  readonly end: Uint8Array | undefined;
}

export interface BoundedSpan extends RowSpan {
  readonly end: Uint8Array;
}

function sectionStart(byte: number): Buffer {
  return Buffer.concat([PREFIX, Uint8Array.of(byte)]);
}

function sectionOf(byte: number): BoundedSpan {
  return { start: sectionStart(byte), end: sectionStart(byte + 1) };
}

export const ELEMENT_ROWS = sectionOf(0x65);
export const FIELD_DUE_ROWS = sectionOf(0x66);
export const PARENT_ROWS = sectionOf(0x6f);
export const LOCAL_ELEMENT_ROWS = sectionOf(0x6d);
export const LOCAL_PARENT_ROWS = sectionOf(0x70);
export const LIBRARY_ROWS = sectionOf(0x6c);
export const STAGING_ROWS = sectionOf(0x73);
export const DUE_ROWS = sectionOf(0x74);
/** The rows behind the reserved prefix, apart from the keys of database 0 that begin with it themselves. */
export const RESERVED_ROWS: BoundedSpan = { start: PREFIX, end: sectionStart(ESCAPED) };
/** The spans that hold the keys of all databases, and the collections of the library. */
export const KEY_ROWS: readonly RowSpan[] = [
  { start: new Uint8Array(1), end: sectionStart(FIRST_DATABASE + DATABASES) },
  { start: RESERVED_ROWS.end, end: undefined },
];

/** True if bytes[start, start + length) begins with the reserved prefix. */
export function hasReservedPrefix(bytes: Uint8Array, start: number, length: number): boolean {
  if (length < PREFIX.length) return false;
  for (let i = 0; i < PREFIX.length; i++) if (bytes[start + i] !== PREFIX[i]) return false;
  return true;
}

/** False if a key of database 0, given as bytes[start, start + length), is certainly its own row key. */
export function mayBeEscaped(bytes: Uint8Array, start: number, length: number): boolean {
  return length > 2 && bytes[start] === 0xff && bytes[start + 1] === 0xff;
}

const isLibraryRow = (row: Uint8Array): boolean => row[0] === 0xff && splitCollectionKey(row) !== undefined;

/** True for a row that the gateway keeps for itself, such as an element or a parent row. */
export function isGatewayRow(row: Uint8Array): boolean {
  return hasReservedPrefix(row, 0, row.length) && databaseOf(row) === NO_DATABASE;
}

/** Returns where a listing of keys continues after a row, which is past its library collection if it has one. */
export function rowAfter(row: Uint8Array): Uint8Array | undefined {
  return collectionSpanOf(row)?.end ?? (row.length === KEY_BYTES_MAX ? prefixEnd(row) : successorOf(row));
}

/** True if a row lies in one of the sections above. */
export function isInSection({ start }: BoundedSpan, row: Uint8Array): boolean {
  return row[PREFIX.length] === start[PREFIX.length] && hasReservedPrefix(row, 0, row.length);
}

/** Returns the row key of a key, without checking its length. In database 0 this is nearly always the same array. */
export function rowKeyOf(db: number, key: Uint8Array): Uint8Array {
  const isEscaped = db === 0 && hasReservedPrefix(key, 0, key.length);
  if (db === 0 && !isEscaped && !isLibraryRow(key)) return key;
  const rest = isEscaped ? key.subarray(PREFIX.length) : key;
  const row = Buffer.allocUnsafe(SECTION_BYTES + rest.length);
  row.set(PREFIX);
  row[PREFIX.length] = isEscaped ? ESCAPED : FIRST_DATABASE + db;
  row.set(rest, SECTION_BYTES);
  return row;
}

/** The database of the key in a row, or NO_DATABASE. */
export function databaseOf(row: Uint8Array): number {
  if (!hasReservedPrefix(row, 0, row.length)) return isLibraryRow(row) ? NO_DATABASE : 0;
  const section = row[PREFIX.length] ?? 0;
  if (section === ESCAPED) return 0;
  const db = section - FIRST_DATABASE;
  return db >= 0 && db < DATABASES ? db : NO_DATABASE;
}

/** The key as clients know it. Requires a row that has a database. */
export function keyOfRow(row: Uint8Array): Uint8Array {
  if (!hasReservedPrefix(row, 0, row.length)) return row;
  const rest = row.subarray(SECTION_BYTES);
  return row[PREFIX.length] === ESCAPED ? Buffer.concat([PREFIX, rest]) : rest;
}

/**
 * Returns the spans that hold the keys of a database, in order. They exclude the empty key of database 0, which is
 * stored separately. The first span of database 0 also has the collections of the library, which a listing must skip.
 */
export function spansOf(db: number): readonly RowSpan[] {
  if (db > 0) return [sectionOf(FIRST_DATABASE + db)];
  return [
    { start: new Uint8Array(1), end: RESERVED_ROWS.start },
    sectionOf(FIRST_DATABASE),
    { start: RESERVED_ROWS.end, end: undefined },
  ];
}

/** Like `spansOf`, but without the range of the library's collections. A range delete may cover these spans. */
export function exclusiveSpansOf(db: number): readonly RowSpan[] {
  const spans = spansOf(db);
  if (db > 0) return spans;
  return [
    { start: new Uint8Array(1), end: COLLECTIONS_RANGE.start },
    { start: COLLECTIONS_RANGE.end, end: RESERVED_ROWS.start },
    ...spans.slice(1),
  ];
}

/** True if the bit set `databases` contains `db`. It never contains NO_DATABASE. */
export function hasDatabase(databases: number, db: number): boolean {
  return db >= 0 && (databases & (1 << db)) !== 0;
}

/** Lists the database numbers in a bit set. */
export function databasesIn(databases: number): number[] {
  const found: number[] = [];
  for (let db = 0; databases >> db !== 0; db++) if (hasDatabase(databases, db)) found.push(db);
  return found;
}

/** @throws RedisError when no store can hold the row of this key */
export function checkRowKey(row: Uint8Array): void {
  if (row.length <= KEY_BYTES_MAX) return;
  const { length } = keyOfRow(row);
  const max = KEY_BYTES_MAX - (row.length - length);
  throw new RedisError(`ERR key is too long: ${length} bytes exceed ${max}`);
}
