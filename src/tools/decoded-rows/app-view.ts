/**
 * Lets the data commands see the rows as an application does: within a collection and through its encodings
 * (encoded-view.ts), or as the typed keys of a Redis database (redis-view.ts). A view still exchanges bytes with the
 * commands. Under the encodings json, msgpack, object and ordered, those bytes are JSON text (tagged-json.ts).
 */

import type { FamilyName } from '../../engine/options.js';
import type { StoredRow } from '../../engine/read/row.js';
import type { RowRange } from '../../engine/requests.js';
import type { EncodingRecord } from '../../library/encoding/encoding-record.js';
import type { EncodingName } from '../../library/encoding/encoding.js';
import type { Upgrading } from '../../library/indexes/format/definition.js';
import type { JsonParts, PrintedRow } from '../json-lines/row-line.js';
import type { RowSnapshot, RowStore } from '../row-store/row-store.js';

export interface EncodingFlags {
  /** The names of a collection and its ancestors, outermost first. */
  readonly collection?: readonly string[] | undefined;
  readonly 'key-encoding'?: EncodingName | undefined;
  readonly 'value-encoding'?: EncodingName | undefined;
  /**
   * True if the collection is defined. It is not a flag: `withDefinition` sets it, together with the stored encodings.
   */
  readonly isDefined?: boolean;
  /** The fields of the key, if the definition names them. `withDefinition` sets it. */
  readonly storedKey?: string | readonly string[] | undefined;
}

export interface ViewFlags extends EncodingFlags {
  /** True if the user may not read the definition, so the collection counts as plain. `withDefinition` sets it. */
  readonly isDefinitionDenied?: boolean;
  /** The version of the rows of a defined collection. `withDefinition` sets it. */
  readonly rowVersion?: number;
  /** The position of an unfinished upgrade. `withDefinition` sets it. */
  readonly upgrading?: Upgrading | undefined;
  /** True if the user states that a collection is plain if its definition is denied. */
  readonly 'assume-plain'?: boolean | undefined;
  /** The recorded encodings of plain rows, if there are any. `withEncodings` sets it. */
  readonly record?: EncodingRecord;
  readonly redis?: boolean | undefined;
  readonly 'redis-db'?: number | undefined;
  readonly 'column-family'?: FamilyName;
  readonly 'as-of'?: number | undefined;
}

export type ShownRow = StoredRow & PrintedRow;
export type ShownPages = Iterable<readonly ShownRow[]> | AsyncIterable<readonly ShownRow[]>;

/** A row as a filter sees it. A key that is neither text nor bytes is its JSON text. */
export interface DecodedRow {
  readonly key: Uint8Array | string;
  readonly value: unknown;
}

/** The reads that a view needs. */
export type RowSource = Pick<RowSnapshot, 'get' | 'scan' | 'notes'> & Pick<RowStore, 'atSnapshot'>;

/** A range of keys as a view shows them. */
export interface ShownRange extends Pick<RowRange, 'columnFamily' | 'limit' | 'reverse' | 'keysOnly'> {
  readonly prefix?: Uint8Array;
  readonly gte?: Uint8Array;
  readonly lt?: Uint8Array;
}

export interface AppView extends JsonParts {
  /** True if the view shows the stored rows unchanged. */
  readonly isPlain: boolean;
  /** True if the view interprets keys or values, so that --json prints them as an export does instead of as base64. */
  readonly isDecoding: boolean;
  /**
   * @throws (rejects) NokvError NOKV_INVALID for a key that cannot be encoded; NOKV_ENCODING for a row that cannot be
   * decoded
   */
  get(source: RowSource, key: Uint8Array, columnFamily: FamilyName): Promise<ShownRow | undefined>;
  /** Yields non-empty pages. @throws like `get`, after the rows that precede the error */
  scan(source: RowSource, range: ShownRange): ShownPages;
}

/** A view that maps single rows in both directions, and so can also write. The `stored` methods throw NOKV_INVALID. */
export interface RowCodec extends AppView {
  storedKey(key: Uint8Array): Uint8Array;
  /** `key` is the shown key, for errors. */
  storedValue(value: Uint8Array, key: Uint8Array): Uint8Array;
  storedRange<R extends ShownRange>(range: R): R;
  /** @throws NokvError NOKV_ENCODING */
  shownRow(row: StoredRow, isKeyOnly: boolean): ShownRow;
  /** @throws NokvError NOKV_ENCODING */
  decodedRow(row: StoredRow): DecodedRow;
}

export function isShownAsJson(encoding: EncodingName | undefined): boolean {
  return encoding === 'json' || keepsTypes(encoding);
}

/** True for the encodings that store dates and the other types that JSON lacks. */
export function keepsTypes(encoding: EncodingName | undefined): boolean {
  return encoding === 'msgpack' || encoding === 'object' || encoding === 'ordered';
}

/** Converts pages of stored rows. An error is thrown after the rows that precede it. */
export async function* shownPages(
  codec: RowCodec,
  pages: ShownPages,
  isKeyOnly = false,
): AsyncGenerator<readonly ShownRow[], void, void> {
  for await (const page of pages) {
    const shown: ShownRow[] = [];
    try {
      for (const row of page) shown.push(codec.shownRow(row, isKeyOnly));
    } catch (error) {
      if (shown.length > 0) yield shown;
      throw error;
    }
    yield shown;
  }
}
