/** The messages between the page and its server. server/requests.ts validates the requests. */

import type { TableCheck, TableDetail, Tree, ValueLog } from './tree-messages.js';

export type EncodingName = 'bytes' | 'utf8' | 'json' | 'msgpack' | 'object' | 'ordered';

/** A set of rows: a collection, the rows outside all collections, or a Redis database. */
export interface Place {
  /** The names of a collection and its ancestors. The empty path selects the rows outside collections. */
  readonly path: readonly string[];
  /** Selects a Redis database instead of `path`. */
  readonly redis?: number | undefined;
  /** The encodings of plain rows. A record overrides them. The server guesses any other absent one from a sample. */
  readonly keyEncoding?: EncodingName | undefined;
  readonly valueEncoding?: EncodingName | undefined;
}

/**
 * Selects and orders the rows of a place. Keys and values are written as on the command line, or as the page shows
 * them.
 */
export interface Query {
  readonly place: Place;
  /** The index that orders the rows, instead of the key. */
  readonly index?: string | undefined;
  /** The values of the first fields of the index. */
  readonly values: readonly string[];
  /** The range of the index field that follows those with `values`. It includes `from`, and excludes `below`. */
  readonly from?: string | undefined;
  readonly below?: string | undefined;
  /** A prefix of the keys. It applies only without an index. */
  readonly prefix?: string | undefined;
  readonly isDescending: boolean;
  readonly where: readonly string[];
  readonly text: string;
}

/**
 * Where a page lies in the order of its query. `after` and `before` take the position of a row, and `key` takes the
 * text of a key. A page with `before` or `last` is read backwards.
 */
export interface Anchor {
  readonly kind: 'first' | 'last' | 'after' | 'before' | 'key';
  readonly at: string;
}

/** An error, or the reason why something is not possible. */
export interface Problem {
  readonly code: string;
  readonly message: string;
  readonly hint: string;
}

export type ValueKind = 'string' | 'number' | 'constant' | 'date' | 'bytes' | 'object' | 'array' | 'notice';

export interface Cell {
  readonly kind: ValueKind;
  readonly text: string;
}

export interface ListedRow {
  /** The stored key without the prefix of its place, in base64url. */
  readonly id: string;
  /** The row's position in the order of the query. With an index on an array, one row can have several. */
  readonly position: string;
  readonly key: string;
  /** The fields of an object. Any other row has `value` instead. */
  readonly fields?: readonly (readonly [name: string, cell: Cell])[];
  /** True if the object has more than COLUMNS_MAX fields. */
  readonly isWide?: boolean;
  readonly value?: Cell;
  /** True if a row that was read again no longer passes the filter. */
  readonly isExcluded?: boolean;
  /** The type of a Redis key. */
  readonly type?: string;
  /** The expiry time in milliseconds since 1970, or 0. */
  readonly expiresAt: number;
  /** Changes whenever the value or the expiry time changes. */
  readonly revision: string;
}

export interface IndexSummary {
  readonly name: string;
  readonly fields: readonly string[];
  readonly unique: boolean;
  readonly state: string;
}

/** What the server has found out about a place. */
export interface PlaceInfo {
  readonly isDefined: boolean;
  /** The encodings of plain rows that are recorded, and so need no guess and no confirmation. */
  readonly recorded?: readonly Doubt['part'][];
  readonly keyEncoding: EncodingName;
  readonly valueEncoding: EncodingName;
  readonly indexes: readonly IndexSummary[];
  /** The fields from which a new row gets its key, if the definition names them. */
  readonly keyFields?: readonly string[];
}

/** One line of the response to a request for rows. The first line has `info`, and the last has `end` or `problem`. */
export interface RowsEvent {
  readonly info?: PlaceInfo;
  /** Further matches, in the order in which they were read. */
  readonly rows?: readonly ListedRow[];
  /** The number of rows read so far, and the position of the last one. */
  readonly progress?: { readonly rows: number; readonly position: string };
  /** The number of rows so far that a filter has searched as bytes, because they cannot be decoded. */
  readonly undecodable?: number;
  /**
   * `hasMore` is true unless the direction of reading has no further match. `hasBehind` is the same for the other
   * direction.
   */
  readonly end?: { readonly hasMore: boolean; readonly hasBehind: boolean };
  readonly problem?: Problem;
}

/** `json` is plain JSON, `tagged` is JSON with tags such as `$date`, and `bytes` is hexadecimal. */
export type ValueForm = 'json' | 'tagged' | 'text' | 'bytes';

/** The page [from, to) of a Redis value. It counts the bytes of a string, and the elements of any other type. */
export interface ValuePart {
  readonly from: number;
  readonly to: number;
  readonly total: number;
  /** The size of a full page. */
  readonly step: number;
}

export interface RowDetail {
  readonly id: string;
  readonly key: string;
  readonly form: ValueForm;
  readonly text: string;
  /** The size of the stored value, or of the content of a Redis key. */
  readonly bytes: number;
  readonly expiresAt: number;
  readonly revision: string;
  readonly type?: string | undefined;
  /** Explains why the value is shown as bytes, or only in part. */
  readonly notice?: string | undefined;
  /** Set if `text` is only one page of a Redis value. */
  readonly part?: ValuePart | undefined;
  /** Explains why the row cannot be edited. */
  readonly refusal?: Problem | undefined;
}

/** An encoding that an edit would use, although the stored bytes do not prove that the application uses it. */
export interface Doubt {
  readonly part: 'keyEncoding' | 'valueEncoding';
  /** How a stored key or value reads in each encoding that accepts it. The list is empty if no row is stored. */
  readonly readings: readonly { readonly encoding: EncodingName; readonly text: string }[];
}

export interface Preview extends RowDetail {
  /** Before it saves, the page has the user confirm each of these encodings that the user has not chosen. */
  readonly doubts: readonly Doubt[];
}

/** A change of one row. Its place names both encodings. */
export interface Edit {
  readonly place: Place;
  /** The row that the user has seen, or the key and the expiry time of a new row. An empty key is derived. */
  readonly row:
    | { readonly id: string; readonly revision: string }
    | { readonly key: string; readonly expiresAt?: number | undefined };
  /** The new value. A delete has none. */
  readonly value?: { readonly form: ValueForm; readonly text: string } | undefined;
  /**
   * The new expiry: `never`, a duration from now, a day, or a time with a zone. Without it, the row keeps its expiry
   * time.
   */
  readonly expiry?: string | undefined;
}

/** The edit that `revert` would take back. */
export interface LastEdit {
  readonly number: number;
  readonly kind: 'edited' | 'added' | 'deleted';
  readonly path: readonly string[];
  readonly id: string;
  readonly key: string;
}

/** The state of the server, which the page asks for again and again. */
export interface Status {
  readonly kind: 'workdir' | 'cluster';
  /** The path or the address. */
  readonly name: string;
  /** True if the command has `--write`. */
  readonly mayWrite: boolean;
  /** Explains why no row can be edited now. */
  readonly refusal?: Problem | undefined;
  readonly lastEdit?: LastEdit | undefined;
}

export interface CatalogCollection {
  readonly path: readonly string[];
  readonly isDefined: boolean;
  readonly indexes: readonly IndexSummary[];
}

export interface Catalog {
  readonly collections: readonly CatalogCollection[];
  /** The number of collections beyond COLLECTIONS_MAX. */
  readonly omitted: number;
  readonly hasLooseRows: boolean;
  readonly redisDatabases: readonly number[];
  /** Explains why the user may not list the collections. */
  readonly denial?: Problem | undefined;
}

export interface RowCount {
  readonly rows: number;
  readonly isExact: boolean;
}

/** The estimated size of a place before compression. */
export interface PlaceSize {
  /** Undefined for the elements of large Redis values, which are stored apart from their keys. */
  readonly place: Place | undefined;
  readonly rows: number;
  readonly rowBytes: number;
  readonly indexBytes: number;
}

export interface Level {
  readonly level: number;
  readonly tables: number;
  /** The size of the tables, and of their values in the value log. */
  readonly bytes: number;
}

export interface StoreSummary {
  readonly id: number;
  readonly address: string;
  readonly state: string;
  readonly regions: number;
  readonly leaders: number;
  readonly bytes: number;
}

/** What `stats` knows. The levels of a cluster are the sums over its stores. */
export interface Storage {
  readonly levels: readonly Level[];
  readonly freeBytes: number | null;
  readonly cluster?: {
    readonly regions: number;
    readonly stores: readonly StoreSummary[];
    /** The address of PD's cluster page, if a member serves one. */
    readonly pageUrl: string | undefined;
  };
}

/** What `space` knows of a workdir. */
export interface Space {
  readonly total_bytes: number;
  readonly categories: readonly {
    readonly category: string;
    readonly bytes: number;
    readonly note: string;
  }[];
  readonly actions: readonly { readonly action: string; readonly returns_bytes: number; readonly note: string }[];
}

/** What `doctor` knows. */
export interface Health {
  readonly overview: string;
  /** The fields are those in the JSON of `nokv doctor`. */
  readonly backups?:
    | {
        readonly last_full_age_ms: number | null;
        readonly log_lag_ms: number | null;
        readonly notice: string | null;
      }
    | undefined;
  readonly findings: readonly {
    readonly severity: 'error' | 'warning' | 'note';
    readonly summary: string;
    readonly evidence: readonly string[];
    readonly advice: string;
    readonly commands: readonly string[];
  }[];
}

/**
 * One line of the response to a download. The page fetches `ticket` as a file, and the last line has `isDone` or
 * `problem`.
 */
export interface DownloadEvent {
  readonly ticket?: string;
  readonly rows?: number;
  readonly isDone?: boolean;
  readonly problem?: Problem;
}

/** The calls that have one JSON response, by the last part of their path. */
export interface Calls {
  session(request: { ticket: string }): { token: string };
  status(request: object): Status;
  catalog(request: object): Catalog;
  /** Counts the rows of a query without its filter. The result is null if the place cannot be counted quickly. */
  count(request: { query: Query }): RowCount | null;
  /** Reads rows again. The result has null for a row that is gone. */
  reread(request: { query: Query; ids: readonly string[] }): (ListedRow | null)[];
  /** `from` selects a page of a Redis value. Without it, only a value that is too large is cut to its first page. */
  row(request: { place: Place; id: string; from?: number | undefined }): RowDetail | null;
  /** Returns the row as it would be stored. */
  preview(request: Edit): Preview;
  save(request: Edit): LastEdit;
  /** Returns the row as it is, and as `revert` would leave it. Null stands for an absent row. */
  previewRevert(request: { number: number }): {
    current: RowDetail | null;
    restored: RowDetail | null;
  };
  revert(request: { number: number }): LastEdit;
  /** Forgets an edit if it is still the last one. */
  dismiss(request: { number: number }): null;
  sizes(request: object): PlaceSize[];
  storage(request: object): Storage;
  space(request: object): Space;
  health(request: { isThorough: boolean }): Health;
  tree(request: object): Tree;
  /** The result is null if the manifest does not mention the table. */
  table(request: { number: number }): TableDetail | null;
  /** Reads and verifies every block of the current tables. */
  checkTables(request: object): TableCheck;
  valueLog(request: object): ValueLog;
}

/** The calls that respond with JSON Lines. */
export interface Streams {
  rows(request: { query: Query; anchor: Anchor; limit: number }): RowsEvent;
  download(request: { query: Query }): DownloadEvent;
}
