/**
 * `find`, `live` and the filtered count of an index. Each reads the definition from the same state as the entries and
 * their rows.
 */

import { detach } from '../../base/bytes/bytes.js';
import { successorOf } from '../../base/key-range.js';
import { keyRangeOf } from '../../engine/key-range.js';
import { ChunkSource } from '../../lists/chunk-source.js';
import { closing, planSearch, type Search, type WithRows } from '../../lists/find.js';
import { LivePages, type PositionsOf, type ShownRow } from '../../lists/live-list.js';
import { type RowSource, SKIPPED } from '../../lists/row-source.js';
import type { LiveList } from '../../lists/types.js';
import type { Awaitable } from '../awaitable.js';
import type { CollectionKeys, LiveIndex } from '../collection-keys.js';
import { addEntries, type Entry } from '../format/entries.js';
import type { ByteRange, ByteReads, DirectAccess, IndexRow, JoinedEntry } from '../host.js';
import type { Scope } from '../txn/scope.js';
import type { Checks } from './index-range.js';
import { joinedEntry, readsAt } from './joined-reads.js';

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
  readonly #snapshot: unknown;

  /** The bounds in `search` must be tuples as the entries hold them. */
  constructor(keys: CollectionKeys, checks: Checks, search: Search, snapshot: unknown) {
    this.#keys = keys;
    this.#checks = checks;
    this.#search = search;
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
    const open = (): Awaitable<Opened<IndexRow>> => {
      if (direct === undefined) {
        const getMany = transaction.pinReads?.(prefix) as ByteReads['getMany'];
        return this.#openOnCluster(transaction, getMany, this.#checks.rowOf);
      }
      const pinned = direct.pinReads(transaction, prefix);
      return this.#checks.withIndex(transaction, (index) => {
        const plan = planSearch(index.format, this.#search);
        const source = direct.listEntries(transaction.scan(plan.scan as ByteRange), plan, (entry) => {
          const key = this.#keys.rowKey(entry.value);
          const value = pinned.get(key) as Uint8Array | undefined;
          return this.#checks.rowOf(index, joinedEntry(pinned, entry, key, value)) ?? SKIPPED;
        });
        return { source, index };
      });
    };
    return async (read) => closing((await scope.readIndex(open, undefined)).source, read);
  }

  live(): LiveList<unknown, unknown> {
    const { host, format, definitionKey } = this.#keys;
    // The prefix of the entries is known only after a read, but bad bounds and a bad limit must throw at the call.
    planSearch(format.with({ keyEncoding: 'ordered' }), this.#search);
    const rowOf: RowOf<ShownRow> = (index, entry) => {
      const row = this.#checks.rowOf(index, entry);
      return row && shownRow(row, entry);
    };
    return new LivePages(host.viewOf(format).liveHost, this.#search, {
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
      const read = async (reads: ByteReads): Promise<T> =>
        use(await this.#openOnCluster(reads, (keys) => reads.getMany(keys), rowOf));
      // A view is several times cheaper for the cluster than a snapshot, which must hold back the history.
      return given === undefined ? this.#keys.read(read) : read(readsAt(store, given));
    }
    const own = given === undefined ? (store.snapshot() as { close(): void }) : undefined;
    try {
      return await use(this.#openEmbedded(direct, own, rowOf));
    } finally {
      own?.close();
    }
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
