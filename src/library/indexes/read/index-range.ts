/**
 * Opens the scan of a range of an index, or counts its entries. Each reads the definition from the same state as the
 * entries.
 */

import { checkScanFlags, scanLimitOf } from '../../../base/arguments/checks.js';
import { checkCallbacks } from '../../../base/arguments/early-checks.js';
import { checkNames } from '../../../base/arguments/option-names.js';
import { andThen, type Awaitable } from '../../../base/awaitable.js';
import { unlessAborted } from '../../../base/time/aborted.js';
import type { ScanOptions } from '../../../engine/requests.js';
import { rangeOptions } from '../../encoding/call-options.js';
import type { PagePosition } from '../../queries/page-types.js';
import { handled } from '../cluster/deferred-scan.js';
import { ClusterIndexScan, type ClusterSource } from '../cluster/index-scan.js';
import type { CollectionKeys, LiveIndex } from '../collection-keys.js';
import type {
  ByteRange,
  ByteReads,
  DirectAccess,
  DirectReads,
  EntryScan,
  IndexRow,
  IndexScan,
  JoinedEntry,
  RowScan,
} from '../host.js';
import type { Scope } from '../txn/scope.js';
import type { IndexBounds } from './index-bounds.js';
import { joinedEntry, readsAt, readsOf } from './joined-reads.js';

/** The arguments of a read of an index. */
export interface Selection {
  readonly bounds: IndexBounds;
  /** The options of the read without `snapshot`. Their range is `bounds.range`. */
  readonly options: ByteRange & Pick<ScanOptions, 'reverse' | 'limit'> & PagePosition;
  readonly snapshot?: unknown;
}

/** The checks of an `IndexReader`. */
export interface Checks {
  /**
   * Runs `read` on the stored index. `discard` receives the result of a wrong guess. @throws NokvError unless the index
   * can be read
   */
  withIndex<T>(reads: ByteReads, read: (index: LiveIndex) => Awaitable<T>, discard?: (result: T) => void): Awaitable<T>;
  /** Like `withIndex`, for the direct reads of an embedded database. */
  readyIn(reads: DirectReads): LiveIndex;
  readonly rowOf: (index: LiveIndex, entry: JoinedEntry) => IndexRow | undefined;
}

interface CountOptions {
  readonly signal?: AbortSignal;
}

/** The keys-only scans of the parts of a range. */
interface OpenedKeys {
  readonly scans: readonly RowScan[];
  readonly index: LiveIndex;
}

const COUNT_NAMES: ReadonlySet<string> = new Set(['signal']);
/** A count yields to the event loop after this many entries. */
const TURN_ENTRIES = 1024;

export class IndexRange {
  readonly #keys: CollectionKeys;
  readonly #checks: Checks;
  readonly #bounds: IndexBounds;
  /** The range of the bounds, and the direction. */
  readonly #range: object;
  readonly #limit: number;
  readonly #snapshot: unknown;

  /** @throws RangeError */
  constructor(keys: CollectionKeys, { bounds, options, snapshot }: Selection, checks: Checks) {
    checkScanFlags(options);
    const { limit: _, ...range } = options;
    this.#keys = keys;
    this.#checks = checks;
    this.#bounds = bounds;
    this.#range = range;
    this.#limit = scanLimitOf(options);
    this.#snapshot = snapshot;
  }

  scan(): IndexScan {
    const { store, direct, unheldReads } = this.#keys.host;
    const given = this.#snapshot;
    if (unheldReads !== undefined) {
      // This call sends no request. It throws at once for a closed client or a bad snapshot, as the scan of a
      // collection does.
      readsAt(store, given).scan({}).close();
      const open = (): Awaitable<ClusterSource> => {
        const reads = given === undefined ? unheldReads() : readsAt(store, given);
        return this.#openOnCluster(reads, (keys) => reads.getMany(keys));
      };
      return new ClusterIndexScan(open, this.#limit, false);
    }
    const own = given === undefined ? (store.snapshot() as { close(): void }) : undefined;
    try {
      const reads = readsAt(store, own ?? given);
      const source = this.#open(reads, reads) as EntryScan;
      return (direct as DirectAccess).scanRows(source, reads, this.#limit, own);
    } catch (error) {
      own?.close();
      throw error;
    }
  }

  scanIn(scope: Scope): IndexScan {
    const { transaction } = scope;
    const { direct } = this.#keys.host;
    const { prefix } = this.#keys.format;
    if (direct !== undefined) {
      const reads = direct.pinReads(transaction, prefix);
      const source = scope.readIndex(() => this.#open(transaction, reads), undefined) as EntryScan;
      return direct.scanRows(source, reads, this.#limit);
    }
    const open = (): Awaitable<ClusterSource> =>
      this.#openOnCluster(transaction, transaction.pinReads?.(prefix) as ClusterSource['getMany']);
    const opening = handled(Promise.resolve(scope.readIndex(open, undefined)));
    return new ClusterIndexScan(() => opening, this.#limit, true);
  }

  #openOnCluster(reads: ByteReads, getMany: ClusterSource['getMany']): Awaitable<ClusterSource> {
    return andThen(this.#open(reads, reads), (source) => ({ getMany, ...source }));
  }

  /** `pinned` reads the expiry time of an entry that contradicts its row. */
  #open(reads: ByteReads, pinned: Pick<ByteReads, 'getEntry'>): Awaitable<EntryScan> {
    const open = (index: LiveIndex): EntryScan => {
      let isEmpty = true;
      return {
        entries: entriesIn(reads, index, this.#range),
        keyOf: ({ value }) => this.#keys.rowKey(value),
        rowOf: (stored, key, value) => {
          isEmpty = false;
          const entry = joinedEntry(pinned, stored, key, value);
          return this.#bounds.excludes(index, entry) ? undefined : this.#checks.rowOf(index, entry);
        },
        checkEnd: () => (isEmpty ? this.#checkTypes(reads, index, true) : undefined),
      };
    };
    return this.#checks.withIndex(
      reads,
      (index) => andThen(this.#checkTypes(reads, index, false), () => open(index)),
      ({ entries }) => entries.close(),
    );
  }

  #checkTypes(reads: ByteReads, index: LiveIndex, isEmpty: boolean): Awaitable<unknown> {
    return this.#bounds.checkTypes(readsOf(reads), index, this.#keys.format.prefix, isEmpty);
  }

  count(options: CountOptions): Awaitable<number> {
    return abortable(options, async (signal) => {
      const { store, isEmbedded } = this.#keys.host;
      const given = this.#snapshot;
      if (!isEmbedded) {
        const count = (reads: ByteReads): Promise<number> => this.#countWith(reads, this.#openKeys(reads), signal);
        return given === undefined ? this.#keys.read(count) : count(readsAt(store, given));
      }
      const own = given === undefined ? (store.snapshot() as { close(): void }) : undefined;
      const at = { snapshot: own ?? given };
      try {
        const reads = readsAt(store, at.snapshot);
        return await this.#checks.withIndex(reads, async (index) => {
          let count = 0;
          for (const range of this.#bounds.ranges) {
            count += await store.count({ ...at, ...(rangeOptions(index.format, range) as ByteRange) }, options);
          }
          await this.#checkTypes(reads, index, count === 0);
          return count;
        });
      } finally {
        own?.close();
      }
    });
  }

  countIn(scope: Scope, options: CountOptions): Awaitable<number> {
    const { transaction } = scope;
    const open = (): Awaitable<OpenedKeys> => this.#openKeys(transaction);
    return abortable(options, (signal) => this.#countWith(transaction, scope.readIndex(open, undefined), signal));
  }

  #openKeys(reads: ByteReads): Awaitable<OpenedKeys> {
    const open = (index: LiveIndex): OpenedKeys => ({
      index,
      scans: this.#bounds.ranges.map((range) => entriesIn(reads, index, { keysOnly: true, ...range })),
    });
    return this.#checks.withIndex(reads, open, closeScans);
  }

  async #countWith(reads: ByteReads, opening: Awaitable<OpenedKeys>, signal: AbortSignal | undefined): Promise<number> {
    const opened = await opening;
    let count = 0;
    try {
      for (const scan of opened.scans) count += await this.#countOf(scan, signal);
    } finally {
      closeScans(opened);
    }
    await this.#checkTypes(reads, opened.index, count === 0);
    return count;
  }

  async #countOf(scan: RowScan, signal: AbortSignal | undefined): Promise<number> {
    for (let count = 0; ; await this.#keys.host.env.clock.nextTurn()) {
      signal?.throwIfAborted();
      const { length } = await scan.take(TURN_ENTRIES);
      count += length;
      if (length < TURN_ENTRIES) return count;
    }
  }
}

/** On a cluster, the request for the first entries travels together with that for the definition. */
function entriesIn(reads: ByteReads, index: LiveIndex, options: object): RowScan {
  const entries = reads.scan(rangeOptions(index.format, options));
  entries.readAhead?.();
  return entries;
}

function closeScans({ scans }: OpenedKeys): void {
  for (const scan of scans) scan.close();
}

/**
 * Validates the options of a count, and ends the wait for it when its signal aborts. @throws TypeError, or the reason
 * of the signal
 */
function abortable(
  options: CountOptions,
  count: (signal: AbortSignal | undefined) => Promise<number>,
): Promise<number> {
  checkNames(options, COUNT_NAMES);
  checkCallbacks(options);
  const { signal } = options;
  signal?.throwIfAborted();
  return signal ? unlessAborted(count(signal), signal) : count(undefined);
}
