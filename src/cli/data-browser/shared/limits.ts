/** The limits of the data browser. docs/guides/data-browser.md states them. */

/** The number of rows of one page of the table. */
export const PAGE_ROWS = 50;
/**
 * The maximum number of table rows in Follow mode, which keeps deleted rows visible for a while beside the current
 * page.
 */
export const TABLE_ROWS_MAX = 2 * PAGE_ROWS;
/** The table has columns for this many fields. The panel shows all fields of a row. */
export const COLUMNS_MAX = 60;
/** A cell, a key or the name of a column is cut after this many characters in the table. */
export const CELL_LENGTH_MAX = 200;
/** A larger stored value is neither decoded for display nor edited. */
export const VALUE_BYTES_MAX = 2 * 1024 * 1024;
/** The panel shows this many bytes of a larger value. */
export const EXCERPT_BYTES = 16 * 1024;
/**
 * The panel shows this many elements of a Redis collection at a time, or fewer if they exceed VALUE_BYTES_MAX together.
 */
export const PART_ELEMENTS = 100;
/** The panel shows this many bytes at a time of a Redis string above VALUE_BYTES_MAX. */
export const PART_BYTES = 64 * 1024;
/** The maximum size of a request body. The text of an edit can be several times as large as its stored value. */
export const REQUEST_BYTES_MAX = 32 * 1024 * 1024;
/** The sidebar lists this many collections. The others can be opened by name. */
export const COLLECTIONS_MAX = 2000;
