/**
 * `find`, `live` and the filtered count of an index. Each reads the definition from the same state as the entries and
 * their rows.
 */

import type { Awaitable } from '../../../base/awaitable.js';
import { detach } from '../../../base/bytes/bytes.js';
import { successorOf } from '../../../base/key-range.js';
import { keyRangeOf } from '../../../engine/key-range.js';
import { BYTE_ROWS } from '../../encoding/call-options.js';
import { ChunkSource } from '../../queries/chunk-source.js';
import { closing, planSearch, type Search, storedTestOf, type WithRows } from '../../queries/find.js';
import { LivePages, type PositionsOf, type ShownRow } from '../../queries/live-list.js';
import { type RowSource, SKIPPED } from '../../queries/row-source.js';
import type { LiveList } from '../../queries/types.js';
import type { CollectionKeys, LiveIndex } from '../collection-keys.js';
import { addEntries, type Entry } from '../format/entries.js';
import type { ByteRange, ByteReads, DirectAccess, IndexRow, JoinedEntry } from '../host.js';
import type { Scope } from '../txn/scope.js';
import { liveHostOf } from './current-rows.js';
import type { IndexBounds } from './index-bounds.js';
import type { Checks, Selection } from './index-range.js';
import { joinedEntry, readsAt, readsOf } from './joined-reads.js';

/** Decodes and verifies the row of an entry. Returns undefined for an entry that has outlived its row. */
type RowOf<R> = (index: LiveIndex, entry: JoinedEntry) => R | undefined;

interface Opened<R extends IndexRow> {
  readonly source: RowSource<R>;
  readonly index: LiveIndex;
}

export class IndexLists {
  readonly #keys: CollectionKeys;
  readonly #checks: Checks;
  readonly #search: Search;
  readonly #bounds: IndexBounds;
  readonly #snapshot: unknown;

  /** The selection takes the place of `search.page`. */
  constructor(keys: CollectionKeys, checks: Checks, search: Search, { bounds, options, snapshot }: Selection) {
    this.#keys = keys;
    this.#checks = checks;
    this.#search = { ...search, page: options };
    this.#bounds = bounds;
    this.#snapshot = snapshot;
  }

  rows(): WithRows {
    return (read) => this.#read(this.#checks.rowOf, ({ source }) => closing(source, read));
  }

  /** The rows ignore the writes that the transaction makes after this call, as those of a scan do. */
  rowsIn(scope: Scope): WithRows {
    const { transaction } = scope;
    const { direct } = this.#keys.host;
    const { prefix } = this.#keys.format;
    const open = (rowOf: RowOf<IndexRow>): Awaitable<Opened<IndexRow>> => {
      if (direct === undefined) {
        const getMany = transaction.pinReads?.(prefix) as ByteReads['getMany'];
        return this.#openOnCluster(transaction, getMany, rowOf);
      }
      const pinned = direct.pinReads(transaction, prefix);
      return this.#checks.withIndex(transaction, (index) => {
        const plan = planSearch(index.format, this.#search);
        const source = direct.listEntries(transaction.scan(plan.scan as ByteRange), plan, (entry) => {
          const key = this.#keys.rowKey(entry.value);
          const value = pinned.get(key) as Uint8Array | undefined;
          return rowOf(index, joinedEntry(pinned, entry, key, value)) ?? SKIPPED;
        });
        return { source, index };
      });
    };
    return (read) =>
      this.#withinBounds(
        transaction,
        this.#checks.rowOf,
        (rowOf) => scope.readIndex(() => open(rowOf), undefined),
        ({ source }) => closing(source, read),
      );
  }

  live(): LiveList<unknown, unknown> {
    const { format, definitionKey } = this.#keys;
    // The prefix of the entries is known only after a read, but a bad limit must throw at the call.
    planSearch(BYTE_ROWS, this.#search);
    const rowOf: RowOf<ShownRow> = (index, entry) => {
      const row = this.#checks.rowOf(index, entry);
      return row && shownRow(row, entry);
    };
    return new LivePages(liveHostOf(this.#keys), this.#search, {
      rows: keyRangeOf({ prefix: format.prefix }),
      definition: { start: definitionKey, end: successorOf(definitionKey) },
      format,
      open: (read) =>
        this.#read(rowOf, ({ source, index }) => closing(source, () => read(source, this.#positionsIn(index)))),
    });
  }

  /**
   * A list compares encoded entries, because JavaScript orders strings differently, and knows nothing of `ignoreCase`
   * or `sparse`.
   */
  #positionsIn(index: LiveIndex): PositionsOf {
    const { format } = this.#keys;
    return ({ key }, shared) =>
      shared.once(index, () => {
        const entries: Entry[] = [];
        try {
          addEntries(entries, index, key, shared.rowIn(format).value);
        } catch {
          // A row that cannot be decoded has no entries, so it affects only the lists that show its key.
        }
        return entries.map((entry) => entry.key);
      });
  }

  /** Opens the rows outside a transaction. `use` must close their source. */
  async #read<R extends IndexRow, T>(rowOf: RowOf<R>, use: (opened: Opened<R>) => Promise<T>): Promise<T> {
    const { store, direct } = this.#keys.host;
    const given = this.#snapshot;
    if (direct === undefined) {
      const read = (reads: ByteReads): Promise<T> =>
        this.#withinBounds(reads, rowOf, (own) => this.#openOnCluster(reads, (keys) => reads.getMany(keys), own), use);
      // A view is several times cheaper for the cluster than a snapshot, which must hold back the history.
      return given === undefined ? this.#keys.read(read) : read(readsAt(store, given));
    }
    const own = given === undefined ? (store.snapshot() as { close(): void }) : undefined;
    try {
      const reads = readsAt(store, own ?? given);
      return await this.#withinBounds(reads, rowOf, (bounded) => this.#openEmbedded(direct, own, bounded), use);
    } finally {
      own?.close();
    }
  }

  /**
   * Opens the rows without those in the gaps of the bounds and those that fail the filter's stored test. It checks the
   * types of the bounds after `use`.
   */
  async #withinBounds<R extends IndexRow, T>(
    reads: ByteReads,
    rowOf: RowOf<R>,
    open: (rowOf: RowOf<R>) => Awaitable<Opened<R>>,
    use: (opened: Opened<R>) => Promise<T>,
  ): Promise<T> {
    let isEmpty = true;
    const mayMatch = storedTestOf(this.#search);
    const opening = open((index, entry) => {
      isEmpty = false;
      const { row } = entry;
      if (row !== undefined && mayMatch?.(row.bytes, row.start, row.length) === false) return undefined;
      return this.#bounds.excludes(index, entry) ? undefined : rowOf(index, entry);
    });
    const opened = opening instanceof Promise ? await opening : opening;
    const result = await use(opened);
    await this.#bounds.checkTypes(readsOf(reads), opened.index, this.#keys.format.prefix, isEmpty);
    return result;
  }

  #openEmbedded<R extends IndexRow>(direct: DirectAccess, own: object | undefined, rowOf: RowOf<R>): Opened<R> {
    const { store } = this.#keys.host;
    const snapshot = own ?? this.#snapshot;
    // The store validates a snapshot of the caller when it reads the definition.
    const index =
      own === undefined
        ? (this.#checks.withIndex(readsAt(store, snapshot), (found) => found) as LiveIndex)
        : this.#checks.readyIn(direct.read(own));
    const plan = planSearch(index.format, this.#search);
    const join = (entry: JoinedEntry): R | typeof SKIPPED => rowOf(index, entry) ?? SKIPPED;
    return { source: direct.listRows(plan, snapshot, this.#keys.format.prefix, join), index };
  }

  /** The requests for the first chunk travel together with that for the definition. */
  #openOnCluster<R extends IndexRow>(
    reads: ByteReads,
    getMany: ByteReads['getMany'],
    rowOf: RowOf<R>,
  ): Awaitable<Opened<R>> {
    const open = async (index: LiveIndex): Promise<Opened<R>> => {
      const plan = planSearch(index.format, this.#search);
      const scan = reads.scan(plan.scan as ByteRange);
      const source = new ChunkSource<R>(scan, plan, this.#search.maxRead, async (entries, weigh) => {
        const keys = entries.map(({ value }) => this.#keys.rowKey(value));
        const values = await getMany(keys);
        for (const value of values) weigh(value);
        return (at) => {
          const [entry, key] = [entries[at] as (typeof entries)[0], keys[at] as Uint8Array];
          return rowOf(index, joinedEntry(reads, entry, key, values[at])) ?? SKIPPED;
        };
      });
      await source.wait().catch((error: unknown) => {
        source.close();
        throw error;
      });
      return { source, index };
    };
    return this.#checks.withIndex(reads, open, ({ source }) => source.close());
  }
}

/** Copies the bytes of an entry, which are valid only until the next read. */
function shownRow({ key, value }: IndexRow, entry: JoinedEntry): ShownRow {
  const { bytes, start, length } = entry.row as NonNullable<JoinedEntry['row']>;
  return {
    key,
    value,
    storedKey: detach(entry.rowKey, 0, entry.rowKeyLength),
    bytes: detach(bytes, start, length),
    position: detach(entry.key, 0, entry.keyLength),
  };
}
