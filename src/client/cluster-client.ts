/**
 * The public client of a cluster. It has the method names, options and errors of the embedded database (engine/db.ts), so code
 * that uses `await` and `for await` runs on both.
 *
 * This file declares the methods and checks their options. The layers below it are:
 *
 *   row-reader.ts             turns reads into calls: chooses their snapshot, and pages through keys and rows
 *   row-writer.ts             turns plain writes into calls: validates their operations, and copies the caller's buffers
 *   routing/write-order.ts    keeps overlapping writes in the order of their calls
 *   routing/cluster-calls.ts  routes a call to its regions, resolves locks, and retries after splits and merges
 *   routing/call-queue.ts     sends a call to one region's leader, and retries after failovers
 *   txn/                      transactions and the two-phase commit
 *   watch/                    change feeds
 *
 * typed/ adds encodings and collections on top of it.
 */
import { checkCallbacks, checkObject } from '../base/arguments.js';
import { detach } from '../base/bytes/bytes.js';
import type { Env } from '../base/env.js';
import { ClosedError, rangeError, typeError } from '../base/errors.js';
import { KeyBuffer } from '../engine/key.js';
import {
  type AtomicOptions,
  type BatchInput,
  checkKeys,
  durabilityOf,
  familyOf,
  type Key,
  type RowEntry,
  type Value,
  type WriteOptions,
} from '../engine/requests.js';
import { LockElection } from '../locks/election.js';
import type { LockHost } from '../locks/host.js';
import { LocalEvents } from '../locks/local-events.js';
import { acquireLock, tryAcquireLock } from '../locks/lock.js';
import type { Election, Lock, LockOptions } from '../locks/types.js';
import type { RangeEstimate } from '../rpc/messages/kv.js';
import type { NodeStatus } from '../rpc/messages/status.js';
import { checkBody, retriesOf, runAttempts } from '../engine/txn/attempts.js';
import { type Ticket, WaitLines } from '../engine/txn/wait-lines.js';
import { type ClusterCalls, resultOf } from './routing/cluster-calls.js';
import {
  checkOptions,
  type ClusterCountOptions,
  type ClusterCountRange,
  type ClusterDeleteOptions,
  type ClusterDeleteRangeOptions,
  type ClusterGetOptions,
  type ClusterPutOptions,
  type ClusterRange,
  type ClusterReadOptions,
  type ClusterScanOptions,
  type KeyBytes,
  names,
} from './options.js';
import { type ClusterScan, ownValue } from './cluster-scan.js';
import { ClusterSnapshot } from './cluster-snapshot.js';
import { holdHistory } from './history-hold.js';
import { ClusterWatch, type ClusterWatchOptions } from './watch/cluster-watch.js';
import type { Nodes } from './routing/nodes.js';
import { clearedRange, countRows, estimateRows } from './ranges.js';
import {
  type ClusterBeginOptions,
  ClusterTransaction,
  type TransactionHost,
} from './txn/transaction.js';
import { Contention } from './txn/contention.js';
import { ManagedAttempt } from './txn/managed-attempt.js';
import { READ_NAMES, RowReader } from './row-reader.js';
import { RowWriter } from './row-writer.js';
import { entryOf, GET_ENTRY } from './updates.js';
import { WatchCalls } from './watch/watch-calls.js';

export interface ClusterTransactionOptions
  extends Omit<ClusterBeginOptions, 'readOnly'>, WriteOptions {
  /** How often the function is run again after a ConflictError, from 0 to 1000. Default: 10. */
  readonly retries?: number;
}

const COUNT_RANGE_NAMES = names('columnFamily gte gt lte lt prefix snapshot asOf staleMs');
const COUNT_NAMES = names('signal');
const PUT_NAMES = names(
  'durability ttlMs expiresAt keepExpiry columnFamily ifAbsent ifValue ifVersion',
);
const DELETE_NAMES = names('durability columnFamily ifAbsent ifValue ifVersion');
const DELETE_RANGE_NAMES = names('durability columnFamily');
const WRITE_NAMES = names('durability');
const BEGIN_NAMES = names('readOnly isolation timeoutMs detectConflicts');

/**
 * A client of a cluster, created by `connect`. Reads are linearizable unless they set `asOf` or `staleMs`. A write is
 * acknowledged when a majority of the replicas has synced it, and is applied only once however often the client has to send it.
 *
 * The client retries each call through failovers and region changes until `timeoutMs` has passed. Every call can reject with
 * TimeoutError, with BusyError if too many calls are pending, and with ClosedError after `close`.
 */
export class ClusterClient {
  readonly #env: Env;
  readonly #calls: ClusterCalls;
  readonly #nodes: Nodes;
  readonly #reader: RowReader;
  readonly #writer: RowWriter;
  /** The operations that this client provides to its transactions. */
  readonly #host: TransactionHost;
  readonly #lines: WaitLines;
  readonly #lockEvents = new LocalEvents();
  #watchCalls: WatchCalls | undefined;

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
    this.#writer = new RowWriter(env.clock, calls, keyBytes);
    this.#lines = new WaitLines(env.clock);
    this.#host = {
      env,
      run: (name, call, bytes, contention) => calls.run(name, call, bytes, contention),
      keyBytes,
      read: (name, family, keys, at, contention) =>
        this.#reader.readAt(name, family, keys, at, contention),
      readFirst: (name, family, keys, contention) =>
        this.#reader.readFirst(name, family, keys, contention),
      hold: (reader, { version, regionId }) => {
        if (regionId === 0) calls.timestamps.hold(reader, version);
      },
      release: (reader) => {
        calls.timestamps.release(reader);
      },
    };
  }

  /**
   * Returns the value of a key, or undefined if the key is absent. The caller owns the returned array.
   * @throws (rejects) TimeoutError, BusyError, ClosedError; TypeError or RangeError for an invalid key or option
   */
  async get(key: Key, options: ClusterGetOptions = {}): Promise<Uint8Array | undefined> {
    const [found] = await this.#reader.read('get', [key], options);
    return found === undefined ? undefined : ownValue(found.value);
  }

  /** Like `get`, but also returns the version and the expiry time of the row. */
  async getEntry(key: Key, options: ClusterReadOptions = {}): Promise<RowEntry | undefined> {
    return entryOf((await this.#reader.read(GET_ENTRY, [key], options))[0]);
  }

  /**
   * Returns the values of several keys from one snapshot, in the order of the keys. An absent key gives undefined.
   * @throws (rejects) the errors of `get`
   */
  async getMany(
    keys: readonly Key[],
    options: ClusterReadOptions = {},
  ): Promise<(Uint8Array | undefined)[]> {
    const found = await this.#reader.read('getMany', checkKeys(keys), options);
    return found.map((one) => (one === undefined ? undefined : ownValue(one.value)));
  }

  /**
   * Takes a snapshot of all keys, which contains every write that was acknowledged before the call and none that begins after the
   * promise has resolved. It stays readable beyond the history window, until it is closed.
   * @throws (rejects) TimeoutError, also if the cluster has several regions and PD does not respond; ClosedError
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
   * Opens a scan over a range of keys. All its rows come from one snapshot. Iterate with `for await`, or call `next` or `take`
   * and then `close`. The option `reuse` is accepted and has no effect, because the rows always stay valid.
   * @throws TypeError or RangeError for invalid options; ClosedError
   */
  scan(options: ClusterScanOptions = {}): ClusterScan {
    return this.#reader.scan(options);
  }

  /**
   * Returns the exact number of rows in a range at one snapshot. It reads all their keys; `estimate` is cheaper.
   * @throws (rejects) the errors of `get`; the reason of `options.signal`
   */
  async count(range: ClusterCountRange = {}, options: ClusterCountOptions = {}): Promise<number> {
    checkOptions(range, COUNT_RANGE_NAMES);
    checkOptions(options, COUNT_NAMES);
    checkCallbacks(options);
    return countRows(this.scan({ ...range, keysOnly: true }), options.signal);
  }

  /**
   * Estimates the number of rows and bytes in a range from table metadata, without reading any row.
   * @throws (rejects) NokvError NOKV_REFUSED if a node runs a version that cannot estimate
   */
  estimate(range: ClusterRange = {}): Promise<RangeEstimate> {
    return estimateRows(this.#calls, range);
  }

  /**
   * Deletes the rows of a range, or all rows if no range is given. The deletion is atomic up to 10,000 rows and 1 MiB of keys. A
   * larger range is deleted in key order, in atomic steps of that size.
   * @throws (rejects) TypeError or RangeError for an invalid range; the errors of `put`, with `outcome` set to `unknown` if a
   * part of the range has been deleted
   */
  async clear(range: ClusterRange = {}, options: WriteOptions = {}): Promise<void> {
    await this.#writer.clear(clearedRange(range, options));
  }

  /**
   * Watches a range of keys for changes, from now on or after the token `options.after`. Each change is delivered exactly once,
   * also when nodes fail and when regions split, merge or move.
   * @throws TypeError, RangeError or NokvError NOKV_INVALID for invalid options; ClosedError
   */
  watch(options: ClusterWatchOptions = {}): ClusterWatch {
    this.#watchCalls ??= new WatchCalls(this.#env, this.#calls, this.#nodes);
    return new ClusterWatch(this.#watchCalls, options);
  }

  /**
   * Sets the value of a key. Resolves when a majority of the replicas has synced the write. The key and the value are copied
   * before the method returns, so the caller may reuse their buffers.
   * @throws (rejects) ConflictError if `ifAbsent` or `ifValue` does not hold; TimeoutError, BusyError, ClosedError. If the
   * error's `outcome` is `unknown`, the write may have been applied or may still be applied later.
   */
  async put(key: Key, value: Value, options: ClusterPutOptions = {}): Promise<void> {
    checkOptions(options, PUT_NAMES);
    durabilityOf(options, 'disk');
    const { durability: _, ...rest } = options;
    await this.#writer.write('put', [{ type: 'put', key, value, ...rest }]);
  }

  /**
   * Adds to the number that a key holds, and resolves to the new number. The region's leader evaluates it exactly once. See
   * docs/guides/transactions.md.
   * @throws (rejects) NokvError NOKV_ENCODING if the key holds no number, NOKV_INVALID on overflow, or NOKV_REFUSED before cluster
   * version 2; the errors of `put`
   */
  add(key: Key, operand: number, options?: AtomicOptions): Promise<number> {
    return this.#writer.atomic('add', key, operand, options);
  }

  /** Like `add`, but stores the smaller of the number and the operand. */
  min(key: Key, operand: number, options?: AtomicOptions): Promise<number> {
    return this.#writer.atomic('min', key, operand, options);
  }

  /** Like `add`, but stores the larger of the number and the operand. */
  max(key: Key, operand: number, options?: AtomicOptions): Promise<number> {
    return this.#writer.atomic('max', key, operand, options);
  }

  /**
   * Deletes a key. Deleting an absent key is not an error.
   * @throws (rejects) the errors of `put`
   */
  async del(key: Key, options: ClusterDeleteOptions = {}): Promise<void> {
    checkOptions(options, DELETE_NAMES);
    durabilityOf(options, 'disk');
    const { durability: _, ...rest } = options;
    await this.#writer.write('del', [{ type: 'del', key, ...rest }]);
  }

  /**
   * Deletes every key in [start, end) atomically, also across regions. `clear` has no limit, but is atomic only for small ranges.
   * @throws (rejects) RangeError unless start < end; NokvError NOKV_INVALID if the range has more than 50,000 rows or 4 MiB of keys in
   * one region, or four times as much in all; NOKV_REFUSED before cluster version 2; the errors of `put`
   */
  async deleteRange(start: Key, end: Key, options: ClusterDeleteRangeOptions = {}): Promise<void> {
    checkOptions(options, DELETE_RANGE_NAMES);
    durabilityOf(options, 'disk');
    const { durability: _, ...rest } = options;
    await this.#writer.write('deleteRange', [{ ...rest, type: 'deleteRange', start, end }]);
  }

  /**
   * Applies all operations atomically, also across regions. If several operations write the same key, the last one wins.
   * @throws (rejects) the errors of `put` and `deleteRange`; NokvError NOKV_INVALID if the batch exceeds 16 MiB or 100,000 operations
   */
  async batch(operations: readonly BatchInput[], options: WriteOptions = {}): Promise<void> {
    checkOptions(options, WRITE_NAMES);
    durabilityOf(options, 'disk');
    await this.#writer.write('batch', operations);
  }

  /**
   * Begins a transaction, which the caller must end with `commit` or `rollback`. No request is sent before its first read.
   * @throws TypeError or RangeError for invalid options; ClosedError
   */
  begin(options: ClusterBeginOptions = {}): ClusterTransaction {
    if (this.#calls.isClosed) throw new ClosedError('begin', 'client');
    const { isolation } = this.#nodes.record;
    return this.createTransaction(this.#host, beginOptionsOf(options, isolation));
  }

  /** A subclass overrides this method to add methods to its transactions. */
  protected createTransaction(
    host: TransactionHost,
    options: Required<ClusterBeginOptions>,
  ): ClusterTransaction {
    return new ClusterTransaction(host, options);
  }

  /**
   * Runs `fn` in a transaction, commits it, and resolves to the result of `fn`. If `fn` throws, the transaction is rolled back.
   * After a conflict, `fn` runs again in a new transaction, up to `retries` times, so it must have no side effects outside the
   * transaction.
   * @throws (rejects) whatever `fn` throws; the errors of `ClusterTransaction.commit`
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
    let retriesLeft = plan.retries;
    const source = {
      lines: this.#lines,
      begin: () => {
        const transaction = this.begin(begin);
        contention.mayRerun = retriesLeft-- > 0;
        if (plan.retries > 0) transaction.attempt = new ManagedAttempt(contention, calls);
        return transaction;
      },
      beforeRetry: async (_retry: number, ticket: Ticket) => {
        if (!contention.shouldReserve) return;
        if (!(await contention.reservePatiently())) ticket.dissolveLines();
      },
    };
    return runAttempts(this.#env, source, fn, plan);
  }

  /** Like `transaction`, but makes only one attempt: a conflict rejects with ConflictError. */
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

  /** Acquires a lock, and waits in line for it. See docs/guides/locks.md. */
  lock(name: string, options?: LockOptions): Promise<Lock<ClusterTransaction>> {
    return acquireLock(this.#locks, name, options);
  }

  /** Acquires a lock if it has no holder and no waiters, and otherwise resolves to undefined. */
  tryLock(name: string, options?: LockOptions): Promise<Lock<ClusterTransaction> | undefined> {
    return tryAcquireLock(this.#locks, name, options);
  }

  /** Returns the leader election with this name. See docs/guides/locks.md. */
  election(name: string): Election<ClusterTransaction> {
    return new LockElection(this.#locks, name);
  }

  get #locks(): LockHost<ClusterTransaction> {
    return this.lockHost(new Uint8Array(0), (transaction) => transaction);
  }

  /**
   * Connects locks to this client. `prefix` is that of a collection, and `viewOf` gives a transaction the encodings of that collection.
   * @internal
   */
  lockHost<Txn>(
    prefix: Uint8Array,
    viewOf: (transaction: ClusterTransaction) => Txn,
  ): LockHost<Txn> {
    return {
      env: this.#env,
      events: this.#lockEvents,
      store: this,
      prefix,
      cluster: {
        watch: (options) => this.watch(options),
        isRefused: () => this.#nodes.lastingRefusal !== undefined,
      },
      transaction: (fn, options) => this.transaction((rows) => fn(rows, viewOf(rows)), options),
    };
  }

  /** Resolves when the writes in flight have settled. A majority has synced each one that succeeded. @throws (rejects) ClosedError */
  async sync(): Promise<void> {
    if (this.#calls.isClosed) throw new ClosedError('sync', 'client');
    await this.#calls.untilSettled();
  }

  /** Returns one node's view of itself, its regions and the other nodes. */
  async status(): Promise<NodeStatus> {
    return resultOf('status', await this.#calls.run('status', { kind: 'status' }, 0)).status;
  }

  /** True once `close` has been called. */
  get isClosed(): boolean {
    return this.#calls.isClosed;
  }

  /** Rejects new calls, ends all watches, waits for the pending calls, and closes the connections. It may be called repeatedly. */
  async close(): Promise<void> {
    this.#lockEvents.close();
    const closing = this.#calls.close();
    this.#watchCalls?.close();
    await closing;
    this.#nodes.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** Validates the options of a transaction and fills in the defaults. @throws TypeError, RangeError */
function beginOptionsOf(
  given: ClusterBeginOptions,
  clusterDefault: Required<ClusterBeginOptions>['isolation'],
): Required<ClusterBeginOptions> {
  checkOptions(given, BEGIN_NAMES);
  const {
    readOnly = false,
    isolation = clusterDefault,
    timeoutMs = 0,
    detectConflicts = true,
  } = given;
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
