/**
 * Keeps `nokv sst export` from writing the key of a Redis collection without its elements, and the rows of a defined
 * collection without the definition that states their version.
 */

import { nameOfFamily } from '../../base/arguments/families.js';
import { NokvError } from '../../base/errors.js';
import { SLICE_BYTES, type SlicedWork } from '../../base/time/sliced-work.js';
import type { ExportRange } from '../../engine/external/export-tables.js';
import { boundsOf } from '../../engine/key-range.js';
import { encodeKey, FAMILY_DEFAULT } from '../../engine/key.js';
import type { ScanOptions } from '../../engine/requests.js';
import { shownKey } from '../../engine/shown-key.js';
import { definitionKeyOf } from '../../library/indexes/format/layout.js';
import { classifyKey } from '../../library/indexes/tools/tools.js';
import { storedSpanOf } from '../../redis/backend/local-rows.js';
import { collectionIdOf } from '../../redis/rows/element-keys.js';
import { ELEMENT_ROWS, LOCAL_ELEMENT_ROWS, type RowSpan } from '../../redis/rows/row-keys.js';
import { formatPath, prefixOfPath } from '../decoded-rows/collections.js';
import { versionedDefinitionOf } from '../decoded-rows/definitions.js';
import { isWholeFamily } from '../export/export-collections.js';

/** Without this option, the scans of the library skip the keys of collections. */
const STORED = { keyEncoding: 'stored' } as const;

interface Rows {
  scan(options: ScanOptions): Iterable<{ readonly key: Uint8Array; readonly value: Uint8Array }>;
}

/**
 * Only the tables of the whole default family have the element rows. The range is read only if the database has any.
 * @throws NokvError NOKV_INVALID if the range has a key whose elements lie in rows of their own
 */
export function* checkTableExport(db: Rows, range: ExportRange): SlicedWork {
  if ((range.columnFamily ?? 'default') !== 'default' || isWholeFamily(range)) return;
  if (!hasRowsIn(db, ELEMENT_ROWS) && !hasRowsIn(db, LOCAL_ELEMENT_ROWS)) return;
  let [bytes, reported] = [0, 0];
  for (const { key, value } of db.scan({ reuse: true, ...range })) {
    if (collectionIdOf(value) !== undefined) {
      throw new NokvError('NOKV_INVALID', 'Cannot export the range: the elements of a Redis key lie outside of it', {
        details: { key: shownKey(encodeKey(FAMILY_DEFAULT, key)) },
        hint: 'Export all keys, or export the range with "nokv export"',
      });
    }
    bytes += key.length + value.length;
    if (bytes - reported >= SLICE_BYTES) yield (reported = bytes);
  }
}

/**
 * An ingest takes rows without a definition for version 1. A definition is the last key of its collection, so only the
 * collection at the end of the range can lack it. `db` comes from the library's `open`.
 * @throws NokvError NOKV_INVALID if that collection has a higher version
 */
export function checkExportedVersion(db: Rows, range: ExportRange): void {
  if ((range.columnFamily ?? 'default') !== 'default' || isWholeFamily(range)) return;
  const [last] = db.scan({ ...range, ...STORED, reverse: true, keysOnly: true, limit: 1 });
  const part = last && classifyKey(last.key);
  if (part === undefined || part.kind === 'definition' || part.kind === 'entry') return;
  const key = definitionKeyOf(prefixOfPath(part.path));
  const [stored] = db.scan({ gte: key, lte: key, ...STORED });
  if (versionedDefinitionOf(stored?.value) === undefined) return;
  const collection = formatPath(part.path);
  const message = `Cannot export the range: it has rows of the collection ${collection} without its definition, which states their version`;
  throw new NokvError('NOKV_INVALID', message, {
    details: { collection },
    hint: 'End the range after that collection, or export the range with "nokv export"',
  });
}

function hasRowsIn(db: Rows, span: RowSpan): boolean {
  const { family, ...stored } = storedSpanOf(span);
  return [...db.scan({ ...boundsOf(stored), columnFamily: nameOfFamily(family), keysOnly: true, limit: 1 })].length > 0;
}
