/**
 * The rows of one place, as the browser reads them. collection-table.ts and redis-table.ts implement this interface.
 */

import type { UserRange } from '../../../base/key-range.js';
import { keyAfter } from '../../../engine/key-range.js';
import type { StoredRow } from '../../../engine/read/row.js';
import type { ViewFlags } from '../../../tools/decoded-rows/app-view.js';
import type { RowFilter } from '../../../tools/filter/row-filter.js';
import type { PlaceInfo, Query, RowCount, ValueForm, ValuePart } from '../shared/messages.js';

export interface FoundRow extends StoredRow {
  /** The position of the row's entry in an index. In key order, the position of a row is its id. */
  readonly position?: Uint8Array;
}

/** Where a walk begins, and its direction in the order of the stored keys or entries. */
export interface Start {
  /** Undefined for the first row of that direction. */
  readonly position: Uint8Array | undefined;
  /** True if the walk includes the row at `position`. It applies only in key order. */
  readonly isInclusive: boolean;
  readonly isReverse: boolean;
  /** The number of rows that the caller expects to need. It is Infinity for a search. */
  readonly limit: number;
}

export interface ShownValue {
  readonly form: ValueForm;
  /** JSON text for the forms `json` and `tagged`, and otherwise the value itself. */
  readonly content: Uint8Array;
  /** The type of a Redis key. */
  readonly type?: string | undefined;
  /** Explains why `content` is not the decoded value. */
  readonly notice?: string | undefined;
  /** Set if `content` is only one page of a Redis value. */
  readonly part?: ValuePart | undefined;
}

export interface Selection {
  readonly rows: readonly FoundRow[];
  /** The number of rows that were searched as bytes. */
  readonly undecodable: number;
}

export interface Table {
  readonly info: PlaceInfo;
  /** The place in the terms of the data commands, with the encodings in use. */
  readonly flags: ViewFlags;
  /**
   * Yields the rows that the bounds of the query select, in non-empty pages. It does not apply the filter, but may skip
   * rows that cannot meet `conditions`.
   */
  walk(
    query: Query,
    start: Start,
    conditions?: RowFilter,
  ): AsyncIterable<readonly FoundRow[]> | Iterable<readonly FoundRow[]>;
  /** Returns the number of rows that `walk` would yield, or null if that would take long. */
  count(query: Query, signal: AbortSignal): Promise<RowCount | null>;
  select(rows: readonly FoundRow[], filter: RowFilter): Promise<Selection>;
  get(id: Uint8Array): Promise<StoredRow | undefined>;
  /** Returns the stored key without the prefix of the place. */
  idOf(row: Pick<StoredRow, 'key'>): Uint8Array;
  /**
   * Returns the id at which a page begins for the key that the user has typed. @throws (rejects) NokvError NOKV_INVALID
   */
  seek(text: string): Promise<Uint8Array>;
  /** Returns the text that `seek` reads back, or escaped bytes for a key that cannot be decoded. */
  keyText(row: Pick<StoredRow, 'key'>): string;
  /**
   * Resolves to undefined if the row has ceased to exist. A value that cannot be decoded is returned as it is stored.
   * `from` selects a page of a Redis value.
   */
  show(row: StoredRow, from?: number): Promise<ShownValue | undefined>;
  /** Returns the row's line in the format of `nokv export`. @throws (rejects) NokvError NOKV_ENCODING */
  exportLine(row: StoredRow): Promise<string | undefined>;
}

/** Returns the keys that a walk reaches from `key`, which is the whole key at the start's position. */
export function rangeFrom(key: Uint8Array | undefined, start: Start): UserRange {
  if (key === undefined) return { start: undefined, end: undefined };
  const border = start.isInclusive === start.isReverse ? keyAfter(key) : key;
  if (start.isReverse) return { start: undefined, end: border };
  return border === undefined ? { start: key, end: key } : { start: border, end: undefined };
}
