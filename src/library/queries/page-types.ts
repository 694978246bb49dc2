/** The public types of `page` that the embedded database and the cluster client share. */

/** The options that `page` takes beside those of a scan. */
export interface PagePosition {
  /** The maximum number of rows of the page, from 1 to 10,000. Default: 100. */
  readonly limit?: number | undefined;
  /** The `cursor` of the previous page. Undefined, null and the empty string ask for the first page. */
  readonly cursor?: string | null | undefined;
}

/** The options of a scan `O`, changed into those of `page`. */
export type Paged<O> = Omit<O, 'limit' | 'reuse'> & PagePosition;

/** The result of `page`. */
export interface Page<K = Uint8Array, V = Uint8Array> {
  /** The rows in scan order. Only the last page has fewer than `limit`. */
  readonly rows: {
    /** The key of the row. */
    readonly key: K;
    /** The value of the row. With `keysOnly`, it is empty, or undefined if the rows have an encoding. */
    readonly value: V;
  }[];
  /** An opaque, URL-safe string that asks for the next page. It is undefined if no row follows. */
  readonly cursor: string | undefined;
}
