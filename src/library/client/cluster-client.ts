/**
 * The byte-level client of a cluster. It has the method names, options and errors of the embedded database
 * (engine/db.ts). Programs get a view of it, whose calls library/types/calls.ts documents.
 *
 * This file declares the methods and checks their options. The layers below it are:
 *
 *   row-reader.ts             turns reads into calls: chooses their snapshot, and pages through keys and rows
 *   row-writer.ts             turns plain writes into calls: validates their operations, and copies the caller's
 *                             buffers
 *   cluster-calls.ts          gives each call its context, and passes it to one of the next two folders
 *   write/                    the path of a write: its order, its division among regions, its grant, and the two-phase
 *                             commit
 *   routing/                  sends a request to a region's leader, and retries after locks, splits, merges and
 *                             failovers
 *   txn/                      transactions, whose commits are writes
 *   watch/                    change feeds
 *
 * typed/ adds encodings and collections on top of it.
 */

import { checkKeys, durabilityOf } from '../../base/arguments/checks.js';
import { checkCallbacks, checkObject } from '../../base/arguments/early-checks.js';
import { familyOf } from '../../base/arguments/families.js';
import { ENCLOSING, guardWrites, type NestedOptions, StrayWrites } from '../../base/arguments/stray-writes.js';
import type {
  Resolved,
  AtomicOptions,
  BatchInput,
  Key,
  RowEntry,
  Value,
  WriteOptions,
} from '../../base/arguments/types.js';
import { detach } from '../../base/bytes/bytes.js';
import type { Env } from '../../base/env.js';
import { ClosedError, rangeError, typeError } from '../../base/errors.js';
import { type Feature, hasFeature } from '../../base/features.js';
import type { UserRange } from '../../base/key-range.js';
import type { RangeEstimate } from '../../cluster/rpc/messages/kv.js';
import type { NodeStatus } from '../../cluster/rpc/messages/status.js';
import { checkBody, retriesOf, runAttempts } from '../../engine/concurrency/attempts.js';
import { type Ticket, WaitLines } from '../../engine/concurrency/wait-lines.js';
import { KeyBuffer } from '../../engine/key.js';
import type { IndexHost } from '../indexes/host.js';
import { OpenCollections } from '../indexes/open-collections.js';
import type { LockHost } from '../locks/host.js';
import { LocalEvents } from '../locks/local-events.js';
import type { LiveHost } from '../queries/feeds.js';
import type {
  ClusterBeginOptions,
  ClusterCountOptions,
  ClusterCountRange,
  ClusterDeleteOptions,
  ClusterDeleteRangeOptions,
  ClusterGetOptions,
  ClusterPutOptions,
  ClusterRange,
  ClusterReadOptions,
  ClusterScanOptions,
  ClusterTransactionOptions,
  ClusterWatchOptions,
} from '../types/cluster-options.js';
import { type ClusterCalls, resultOf } from './cluster-calls.js';
import { type ClusterScan, ownValue, type RemoteForeignRows } from './cluster-scan.js';
import { ClusterSnapshot } from './cluster-snapshot.js';
import { holdHistory } from './history-hold.js';
import { checkOptions, type KeyBytes, names } from './options.js';
import { clearedRange, countRows, estimateRows } from './ranges.js';
import type { Nodes } from './routing/nodes.js';
import { READ_NAMES, RowReader } from './row-reader.js';
import { ClusterRowWriter, type PlannedClear } from './row-writer.js';
import { ManagedAttempt } from './txn/managed-attempt.js';
import { ClusterTransaction, type TransactionHost } from './txn/transaction.js';
import { entryOf, GET_ENTRY } from './updates.js';
import { ClusterWatch } from './watch/cluster-watch.js';
import { WatchCalls } from './watch/watch-calls.js';
import { Contention } from './write/contention.js';

const COUNT_RANGE_NAMES = names('columnFamily gte gt lte lt prefix snapshot asOf staleMs');
const COUNT_NAMES = names('signal');
const PUT_NAMES = names('durability ttlMs expiresAt keepExpiry columnFamily ifAbsent ifValue ifVersion');
const DELETE_NAMES = names('durability columnFamily ifAbsent ifValue ifVersion');
const DELETE_RANGE_NAMES = names('durability columnFamily');
const WRITE_NAMES = names('durability');
const BEGIN_NAMES = names('readOnly isolation timeoutMs detectConflicts');

/**
 * A client of a cluster, created by `connect`. Reads are linearizable unless they set `asOf` or `staleMs`. A write is
 * acknowledged when a majority of the replicas has synced it, and is applied only once however often the client has to
 * send it.
 *
 * The client retries each call through failovers and region changes until `timeoutMs` has passed. Every call can reject
 * with TimeoutError, with BusyError if too many calls are pending, and with ClosedError after `close`.
 */
export class ClusterClient {
  /** Refuses the writes that the function of a transaction starts outside of it. @internal */
  readonly strayWrites = new StrayWrites();
  readonly #env: Env;
  readonly #calls: ClusterCalls;
  readonly #nodes: Nodes;
  readonly #reader: RowReader;
  readonly #writer: ClusterRowWriter;
  /** The operations that this client provides to its transactions. */
  readonly #host: TransactionHost;
  readonly #lines: WaitLines;
  readonly #lockEvents = new LocalEvents();
  readonly #openCollections = new OpenCollections();
  #watchCalls: WatchCalls | undefined;

  static {
    const writes = ['put', 'add', 'min', 'max', 'del', 'deleteRange', 'batch', 'clear', 'transaction'] as const;
    guardWrites(this, writes, (client) => client.strayWrites);
  }

  /** Applications call `connect` instead of this constructor. */
  constructor(env: Env, calls: ClusterCalls, nodes: Nodes) {
    this.#env = env;
    this.#calls = calls;
    this.#nodes = nodes;
    const buffer = new KeyBuffer();
    const keyBytes: KeyBytes = (family, key) => {
      buffer.encode(family, key);
      return typeof key === 'string' ? Buffer.from(key, 'utf8') : detach(key, 0, key.length);
    };
    this.#reader = new RowReader(env, calls, keyBytes);
    this.#writer = new ClusterRowWriter(env.clock, calls, keyBytes);
    this.#lines = new WaitLines(env.clock);
    this.#host = {
      env,
      strayWrites: this.strayWrites,
      run: (name, call, bytes, contention) => calls.run(name, call, bytes, contention),
      keyBytes,
      read: (name, family, keys, at, contention) => this.#reader.readAt(name, family, keys, at, contention),
      readFirst: (...args) => this.#reader.readFirst(...args),
      begin: (name) => calls.begin(name),
      validate: (context, reads) => calls.validateReads(context, reads),
      hold: (reader, { version, regionId }) => {
        if (regionId === 0) calls.timestamps.hold(reader, version);
      },
      release: (reader) => {
        calls.timestamps.release(reader);
      },
    };
  }

  /**
   * Returns the value of a key, or undefined if the key does not exist or has expired. The caller owns the result. At
   * most one of `snapshot`, `asOf` and `staleMs` may be set.
   * @throws NOKV_TIMEOUT if the read does not finish within the `timeoutMs` of `connect`.
   * @throws NOKV_BUSY if too many calls are waiting.
   * @throws NOKV_ENCODING if the stored value does not match the encoding of the read.
   * @throws NOKV_CHANGED or NOKV_HISTORY_GONE if the cluster can no longer serve the past state that the read names.
   * @throws NOKV_DENIED if the user may not read the key.
   * @throws NOKV_CLOSED if the client or the snapshot is closed.
   */
  async get(key: Key, options: ClusterGetOptions = {}): Promise<Uint8Array | undefined> {
    const [found] = await this.#reader.read('get', [key], options);
    return found === undefined ? undefined : ownValue(found.value);
  }

  /**
   * Like `get`, but also returns the version and the expiry time of the row. Pass the version as `ifVersion` to write
   * the row only if it has not changed.
   * @throws the errors of `get`
   */
  async getEntry(key: Key, options: ClusterReadOptions = {}): Promise<RowEntry | undefined> {
    return entryOf((await this.#reader.read(GET_ENTRY, [key], options))[0]);
  }

  /** Like `getMany`, but with the version and the expiry time of each row. @internal */
  async getEntries(keys: readonly Key[], options: ClusterReadOptions = {}): Promise<(RowEntry | undefined)[]> {
    return (await this.#reader.read(GET_ENTRY, checkKeys(keys), options)).map((found) => entryOf(found));
  }

  /**
   * Returns the values of several keys from one snapshot, in the order of the keys. An absent key gives undefined.
   * @throws (rejects) the errors of `get`
   */
  async getMany(keys: readonly Key[], options: ClusterReadOptions = {}): Promise<(Uint8Array | undefined)[]> {
    const found = await this.#reader.read('getMany', checkKeys(keys), options);
    return found.map((one) => (one === undefined ? undefined : ownValue(one.value)));
  }

  /**
   * Takes a snapshot of all keys. It has every write that was acknowledged before the call, and none that begins after
   * the promise has resolved. Pass it as the option `snapshot` of a read. It stays readable beyond the history window,
   * so close it to let the stores drop old versions.
   * @throws NOKV_TIMEOUT after `timeoutMs`, also if the cluster has several regions and PD does not respond.
   */
  async snapshot(): Promise<ClusterSnapshot> {
    if (this.#calls.isClosed) throw new ClosedError('take a snapshot', 'client');
    const hold = await holdHistory(this.#env, this.#calls, { isChecked: false });
    return new ClusterSnapshot(this.#calls, hold);
  }

  /**
   * Returns true if the key exists. The value is not transferred.
   * @throws (rejects) the errors of `get`
   */
  async has(key: Key, options: ClusterReadOptions = {}): Promise<boolean> {
    checkOptions(options, READ_NAMES);
    this.#host.keyBytes(familyOf(options), key);
    const scan = this.scan({ ...options, gte: key, lte: key, keysOnly: true, limit: 1 });
    return (await scan.next()) !== undefined;
  }

  /**
   * Returns the rows of a range in bytewise key order, from one snapshot. All given bounds apply, and a scan without
   * bounds covers the whole column family. Iterate with `for await`, or call `next` or `take` and then
   * `ClusterScan.close`.
   * @throws NOKV_CHANGED, while the rows are read, if the scan outlives the history window.
   * @throws the errors of `get`, while the rows are read
   */
  scan(options: ClusterScanOptions = {}): ClusterScan {
    return this.#reader.scan(options);
  }

  /**
   * Counts the rows of a range exactly, in one snapshot. It reads every key of the range, so `estimate` is cheaper.
   * @throws the errors of `get`, or the reason of `options.signal`
   */
  async count(range: ClusterCountRange = {}, options: ClusterCountOptions = {}): Promise<number> {
    return this.countOwn(undefined, range, options);
  }

  /** Like `count`, but without the rows that are foreign to the root. @internal */
  async countOwn(
    foreign: RemoteForeignRows | undefined,
    range: ClusterCountRange = {},
    options: ClusterCountOptions = {},
  ): Promise<number> {
    checkOptions(range, COUNT_RANGE_NAMES);
    checkOptions(options, COUNT_NAMES);
    checkCallbacks(options);
    const scan = this.scan({ ...range, keysOnly: true });
    if (foreign !== undefined) scan.hideForeign(foreign);
    return countRows(scan, options.signal);
  }

  /**
   * Estimates the number of rows in a range and their size from the metadata of tables. It sends one request per
   * region, and can count old versions.
   * @throws NOKV_REFUSED if a node runs a release that cannot estimate.
   */
  estimate(range: ClusterRange = {}): Promise<RangeEstimate> {
    return estimateRows(this.#calls, range);
  }

  /**
   * Deletes the rows of a range, or **all rows** if no range is given. The delete is atomic up to 10,000 rows and 1 MiB
   * of keys. A larger range is deleted in key order, in atomic steps of that size, and rows that other clients write
   * meanwhile may survive.
   * @throws NOKV_INVALID if a bound is misspelt or `undefined`, or if no key can lie within the bounds. Nothing was
   * deleted.
   * @throws the errors of `put`. If a part of the range has been deleted, `error.outcome` is `unknown`, so call `clear`
   * again.
   */
  async clear(range: ClusterRange = {}, options: WriteOptions = {}): Promise<void> {
    await this.#writer.clear(clearedRange(range, options));
  }

  /**
   * Streams the committed changes to a range, starting now or after the token `after`. Each change is delivered exactly
   * once, also when nodes fail and when regions split, merge or move. Concurrent writes of one key can arrive as one
   * change, the last of them. See docs/guides/watch.md.
   * @throws NOKV_HISTORY_GONE, from the loop, if the token is older than the history window.
   * @throws NOKV_INVALID if the token is malformed, or from another cluster.
   * @throws NOKV_ENCODING, from the loop, if a change cannot be decoded.
   */
  watch(options: ClusterWatchOptions = {}): ClusterWatch {
    this.#watchCalls ??= new WatchCalls(this.#env, this.#calls, this.#nodes);
    return new ClusterWatch(this.#watchCalls, options);
  }

  /**
   * Sets the value of a key, and replaces any earlier value and expiry. The key and the value are copied before the
   * call returns. The promise resolves when a majority of the replicas has synced the write.
   *
   * After an error, `error.outcome` is `none` if the write was not applied and never will be. It is `unknown` if the
   * write may be applied, now or later. See docs/reference/guarantees.md.
   * @throws NOKV_CONFLICT if `ifAbsent`, `ifValue` or `ifVersion` does not hold. Nothing was written.
   * @throws NOKV_TIMEOUT if the write was not acknowledged within the `timeoutMs` of `connect`. Check `error.outcome`
   * before you write again.
   * @throws NOKV_INVALID if the key exceeds 65,535 bytes, the write exceeds 16 MiB, the key or value cannot be encoded,
   * or an option is invalid.
   * @throws NOKV_BUSY if the client or the region is overloaded. Retry after `error.details.backoffMs`.
   * @throws NOKV_NO_SPACE if the disks of a majority of the region's stores are full.
   * @throws NOKV_DENIED if the user may not write the key.
   * @throws NOKV_REFUSED while a backup is being restored.
   * @throws NOKV_CLOSED if the client is closed.
   */
  async put(key: Key, value: Value, options: ClusterPutOptions = {}): Promise<void> {
    checkOptions(options, PUT_NAMES);
    durabilityOf(options, 'disk');
    const { durability: _, ...rest } = options;
    await this.#writer.write('put', [{ type: 'put', key, value, ...rest }]);
  }

  /**
   * Adds `operand`, which may be negative, to the number that a key holds, and resolves to the new number. The leader
   * of the region applies it exactly once, and concurrent calls never conflict. An absent key gets the operand and the
   * expiry of the options, and an existing key keeps its expiry. See docs/guides/transactions.md.
   * @throws NOKV_ENCODING if the key holds no number.
   * @throws NOKV_INVALID if the result would exceed ±(2^53 - 1).
   * @throws the errors of `put`
   */
  add(key: Key, operand: number, options?: AtomicOptions): Promise<number> {
    return this.#writer.atomic('add', key, operand, options);
  }

  /**
   * Like `add`, but stores the smaller of the current number and `operand`.
   * @throws the errors of `add`
   */
  min(key: Key, operand: number, options?: AtomicOptions): Promise<number> {
    return this.#writer.atomic('min', key, operand, options);
  }

  /**
   * Like `add`, but stores the larger of the current number and `operand`.
   * @throws the errors of `add`
   */
  max(key: Key, operand: number, options?: AtomicOptions): Promise<number> {
    return this.#writer.atomic('max', key, operand, options);
  }

  /**
   * Deletes a key. Deleting a key that does not exist is not an error.
   * @throws the errors of `put`
   */
  async del(key: Key, options: ClusterDeleteOptions = {}): Promise<void> {
    checkOptions(options, DELETE_NAMES);
    durabilityOf(options, 'disk');
    const { durability: _, ...rest } = options;
    await this.#writer.write('del', [{ type: 'del', key, ...rest }]);
  }

  /**
   * Deletes every key from `start` up to, but not including, `end`. The delete is atomic, also across regions, so its
   * size is limited. `clear` has no limit, but is atomic only for small ranges.
   * @throws NOKV_INVALID unless `start` sorts before `end`, or if the range has more than 50,000 rows or 4 MiB of keys
   * in one region, or four times as much in all.
   * @throws the errors of `put`
   */
  async deleteRange(start: Key, end: Key, options: ClusterDeleteRangeOptions = {}): Promise<void> {
    checkOptions(options, DELETE_RANGE_NAMES);
    durabilityOf(options, 'disk');
    const { durability: _, ...rest } = options;
    await this.#writer.write('deleteRange', [{ ...rest, type: 'deleteRange', start, end }]);
  }

  /**
   * Applies all operations atomically and in order, also across regions, so the last write of a key wins.
   *
   * - `{ type: 'put', key, value }` takes the options of `put`.
   * - `{ type: 'del', key }` takes the options of `del`.
   * - `{ type: 'deleteRange', start, end }` takes the options of `deleteRange`.
   * - `{ type: 'add', key, value }` takes the options of `add`, and `value` is the operand. The types `min` and `max`
   *   work alike.
   *
   * An operation takes no `durability` of its own. With `in: collection`, it applies to that collection. All conditions
   * must hold in the state before the batch, and all TTLs count from one instant.
   * @throws NOKV_CONFLICT if a condition does not hold. Nothing was written.
   * @throws NOKV_INVALID if the batch exceeds 16 MiB or 100,000 operations.
   * @throws the errors of `put`, `add` and `deleteRange`
   */
  async batch(operations: readonly BatchInput[], options: WriteOptions = {}): Promise<void> {
    checkOptions(options, WRITE_NAMES);
    durabilityOf(options, 'disk');
    await this.#writer.write('batch', operations);
  }

  /**
   * Begins a transaction, which the caller must end with `commit` or `rollback`. No request is sent before its first
   * read. Prefer `transaction`, which ends it and retries conflicts.
   */
  begin(options: ClusterBeginOptions = {}): ClusterTransaction {
    if (this.#calls.isClosed) throw new ClosedError('begin', 'client');
    const { isolation } = this.#nodes.record;
    return new ClusterTransaction(this.#host, beginOptionsOf(options, isolation));
  }

  /**
   * Runs `fn` in a transaction, commits it, and resolves to the result of `fn`. After a conflict, `fn` runs again in a
   * new transaction, so it must have no side effects. If `fn` throws, the transaction is rolled back and the error is
   * rethrown. See docs/guides/transactions.md.
   * @throws NOKV_CONFLICT if the last retry has conflicted too. Nothing was written.
   * @throws NOKV_TIMEOUT if a read or the commit takes too long. If `error.outcome` is `unknown`, the transaction may
   * have committed.
   * @throws NOKV_TXN_EXPIRED if an attempt has outlived the option `timeoutMs`.
   * @throws the errors of `ClusterTransaction.commit`, and whatever `fn` throws
   */
  async transaction<T>(
    fn: (transaction: ClusterTransaction) => T | Promise<T>,
    options: ClusterTransactionOptions = {},
  ): Promise<T> {
    checkBody(fn);
    durabilityOf(checkObject(options), 'disk');
    const { retries, durability: _, ...begin } = options;
    const plan = { retries: retriesOf(retries), commit: {} };
    const [calls, { clock, random }] = [this.#calls, this.#env];
    const contention = new Contention({ calls, clock, random });
    const source = {
      lines: this.#lines,
      strayWrites: this.strayWrites,
      enclosing: (options as NestedOptions)[ENCLOSING],
      begin: (attempt: number) => {
        const transaction = this.begin(begin);
        contention.mayRerun = attempt < plan.retries;
        if (plan.retries > 0) transaction.attempt = new ManagedAttempt(contention, calls);
        return transaction;
      },
      beforeRetry: async (retry: number, ticket: Ticket) => {
        contention.mayRerun = retry < plan.retries;
        if (!contention.shouldReserve) return;
        if (!(await contention.reservePatiently())) ticket.dissolveLines();
      },
    };
    return runAttempts(this.#env, source, fn, plan);
  }

  /**
   * Like `transaction`, but makes only one attempt.
   * @throws NOKV_CONFLICT after a conflict. Nothing was written.
   * @throws the other errors of `transaction`
   */
  update<T>(
    fn: (transaction: ClusterTransaction) => T | Promise<T>,
    options: Omit<ClusterTransactionOptions, 'retries'> = {},
  ): Promise<T> {
    return this.transaction(fn, { ...options, retries: 0 });
  }

  /** Runs `fn` in a read-only transaction and resolves to its result. The transaction ends when `fn` has finished. */
  async view<T>(
    fn: (transaction: ClusterTransaction) => T | Promise<T>,
    options: Omit<ClusterBeginOptions, 'readOnly' | 'isolation'> = {},
  ): Promise<T> {
    checkBody(fn);
    const transaction = this.begin({ ...options, readOnly: true });
    try {
      return await fn(transaction);
    } finally {
      transaction.rollback();
    }
  }

  /**
   * Connects locks to this client. `prefix` is that of a collection, and `viewOf` gives a transaction the encodings of
   * that collection.
   * @internal
   */
  lockHost<Txn>(prefix: Uint8Array, viewOf: (transaction: ClusterTransaction) => Txn): LockHost<Txn> {
    return {
      env: this.#env,
      events: this.#lockEvents,
      store: this,
      writeRenewal: (writes) => this.#writer.write('batch', writes, 'renewal'),
      prefix,
      watch: (options) => this.watch(options),
      cluster: { isRefused: () => this.#nodes.lastingRefusal !== undefined },
      transaction: (fn, options) => this.transaction((rows) => fn(rows, viewOf(rows)), options),
    };
  }

  /** Connects live lists to this client. Rows expire by the time of the cluster, which every read reports. @internal */
  get liveHost(): LiveHost {
    return {
      env: this.#env,
      events: this.#lockEvents,
      nowMs: () => this.#calls.clusterMs || this.#env.clock.nowMs(),
      watch: (options) => this.watch(options),
    };
  }

  /** Resolves when the earlier plain writes of a key have ended. Returns undefined if there are none. @internal */
  untilWritten(key: Key): Promise<void> | undefined {
    const family = familyOf({});
    return this.#calls.untilWritten(family, this.#host.keyBytes(family, key));
  }

  /** See `ClusterRowWriter.writeExpanded`. @internal */
  async writeExpanded(
    operations: readonly BatchInput[],
    options: WriteOptions,
    expand: () => Promise<readonly BatchInput[]>,
  ): Promise<void> {
    checkOptions(options, WRITE_NAMES);
    durabilityOf(options, 'disk');
    const written = this.#writer.writeExpanded(operations, expand);
    // `close` waits for this write as for any other, although its reads are calls of their own.
    const { commits } = this.#openCollections;
    const ended: Promise<void> = written.catch(() => undefined).then(() => void commits.delete(ended));
    commits.add(ended);
    await written;
  }

  /** See `ClusterRowWriter.clear`. @internal */
  async clearPlanned(range: ClusterRange, options: WriteOptions, plan: () => Promise<PlannedClear>): Promise<void> {
    await this.#writer.clear(clearedRange(range, options), plan);
  }

  /** Like `batch`, but never refused as overload, because admitted writes are waiting for it. @internal */
  writeExempt(operations: readonly BatchInput[]): Promise<void> {
    return this.#writer.write('put', operations, 'exempt');
  }

  /**
   * True if the cluster version has the feature. Nodes send a raised version within about a second, so the answer may
   * be false for a little too long, but is never true too early.
   * @internal
   */
  hasClusterFeature(feature: Feature<'cluster'>): boolean {
    return hasFeature('cluster', this.#nodes.record.version, feature);
  }

  /** See `ClusterCalls.rangeOf`. @internal */
  regionRangeOf(key: Uint8Array | undefined): UserRange | undefined {
    return this.#calls.rangeOf(key);
  }

  /** See `ClusterCalls.holdWrites`. @internal */
  holdWrites<T>(precondition: Promise<unknown>, start: () => T): T {
    return this.#calls.holdWrites(precondition, start);
  }

  /** The part of the host of defined collections that involves no encodings. @internal */
  get byteIndexHost(): Pick<
    IndexHost,
    'env' | 'isEmbedded' | 'open' | 'store' | 'database' | 'strictTimeoutMs' | 'unheldReads' | 'regionOf'
  > {
    const store = this as unknown as IndexHost['store'];
    return {
      env: this.#env,
      isEmbedded: false,
      open: this.#openCollections,
      store,
      database: this,
      unheldReads: () =>
        new ClusterTransaction(
          { ...this.#host, hold: () => undefined },
          beginOptionsOf({ readOnly: true }, 'snapshot'),
        ),
      regionOf: (key) => this.#calls.regionOf(key),
      strictTimeoutMs: this.#calls.strictTimeoutMs,
    };
  }

  /**
   * Resolves when the writes in flight have settled. A majority has synced each one that succeeded. @throws (rejects)
   * ClosedError
   */
  async sync(): Promise<void> {
    if (this.#calls.isClosed) throw new ClosedError('sync', 'client');
    await this.#openCollections.afterWrites(() => this.#calls.untilSettled());
  }

  /** Returns one node's view of itself, its regions and the other nodes. */
  async status(): Promise<NodeStatus> {
    return resultOf('status', await this.#calls.run('status', { kind: 'status' }, 0)).status;
  }

  /** True once `close` has been called. */
  get isClosed(): boolean {
    return this.#calls.isClosed || this.#openCollections.isClosed;
  }

  /**
   * Refuses new calls, ends all watches, waits for the calls in flight, and closes the connections. A call of several
   * steps, such as `clear` or a transaction, rejects with NOKV_CLOSED at its next step. `close` may be called
   * repeatedly.
   */
  async close(): Promise<void> {
    this.#lockEvents.close();
    await this.#openCollections.close(() => this.#close());
  }

  async #close(): Promise<void> {
    const closing = this.#calls.close();
    this.#watchCalls?.close();
    await closing;
    this.#nodes.close();
  }

  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** Validates the options of a transaction and fills in the defaults. @throws TypeError, RangeError */
function beginOptionsOf(
  given: ClusterBeginOptions,
  clusterDefault: Resolved<ClusterBeginOptions>['isolation'],
): Resolved<ClusterBeginOptions> {
  checkOptions(given, BEGIN_NAMES);
  const { readOnly = false, isolation = clusterDefault, timeoutMs = 0, detectConflicts = true } = given;
  if (typeof readOnly !== 'boolean' || typeof detectConflicts !== 'boolean') {
    throw typeError('Cannot begin: readOnly and detectConflicts must be true or false');
  }
  if (isolation !== 'snapshot' && isolation !== 'serializable') {
    throw rangeError('Cannot begin: isolation must be snapshot or serializable');
  }
  if (!Number.isInteger(timeoutMs) || timeoutMs < 0 || timeoutMs >= 2 ** 31) {
    throw rangeError('Cannot begin: timeoutMs must be an integer from 0, below 2^31');
  }
  return { readOnly, isolation, timeoutMs, detectConflicts };
}
