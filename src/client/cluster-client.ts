/**
 * The public client of a cluster. It has the method names, options and errors of the embedded database (engine/db.ts), so code
 * that uses `await` and `for await` runs on both.
 *
 * This file validates arguments, copies the caller's buffers and turns each method into RPC calls. The layers below it are:
 *
 *   routing/write-order.ts    keeps overlapping writes in the order of their calls
 *   routing/cluster-calls.ts  routes a call to its regions, resolves locks, and retries after splits and merges
 *   routing/call-queue.ts     sends a call to one region's leader, and retries after failovers
 *   txn/                      transactions and the two-phase commit
 *   watch/                    change feeds
 *
 * typed/ adds encodings and collections on top of it.
 */
import { checkCallbacks, checkObject } from '../base/arguments.js';
import { detach } from '../base/bytes.js';
import type { Env } from '../base/env.js';
import { ClosedError, NokvError, rangeError, TimeoutError, typeError } from '../base/errors.js';
import { type AtomicOperator, KEEP_EXPIRY } from '../base/row-update.js';
import { encodeKey, KeyBuffer } from '../engine/key.js';
import {
  type AtomicOptions,
  type BatchInput,
  checkKeys,
  checkOperations,
  conditionOf,
  durabilityOf,
  familyOf,
  isAtomic,
  isLimit,
  keepsExpiry,
  type Key,
  NAMES,
  type RowEntry,
  type Value,
  valueBytes,
  type WriteOptions,
} from '../engine/requests.js';
import { shownKey, unmetCondition } from '../engine/shown-key.js';
import { LockElection } from '../locks/election.js';
import type { LockHost } from '../locks/host.js';
import { LocalEvents } from '../locks/local-events.js';
import { acquireLock, tryAcquireLock } from '../locks/lock.js';
import type { Election, Lock, LockOptions } from '../locks/types.js';
import type { Result } from '../rpc/messages/calls.js';
import {
  type Condition,
  type FoundValue,
  type RangeEstimate,
  type ReadSnapshot,
  type RowOperation,
  type RowRange,
  type ScanCall,
  WRITE_BYTES_MAX,
  WRITE_OPERATIONS_MAX,
} from '../rpc/messages/kv.js';
import type { NodeStatus } from '../rpc/messages/status.js';
import { checkBody, retriesOf, runAttempts } from '../engine/txn/attempts.js';
import { type Ticket, WaitLines } from '../engine/txn/wait-lines.js';
import { type ClusterCalls, resultOf } from './routing/cluster-calls.js';
import {
  type AsOf,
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
  noVersions,
} from './options.js';
import { ClusterScan, ownValue } from './cluster-scan.js';
import { ClusterSnapshot } from './cluster-snapshot.js';
import { holdHistory } from './history-hold.js';
import { deletedRange, separateRanges } from './range-deletes.js';
import { ClusterWatch, type ClusterWatchOptions } from './watch/cluster-watch.js';
import { keyRangeOf } from '../engine/key-range.js';
import type { Nodes } from './routing/nodes.js';
import { APPLIED } from './routing/shared-request.js';
import { RetryPause } from './routing/retry-pause.js';
import { clearedRange, clearRange, countRows, estimateRows } from './ranges.js';
import {
  type ClusterBeginOptions,
  ClusterTransaction,
  type ReadValues,
  type TransactionHost,
} from './txn/transaction.js';
import { Contention, WAIT_TIMEOUTS_MAX } from './txn/contention.js';
import { ManagedAttempt } from './txn/managed-attempt.js';
import { withRanges } from './txn/range-write.js';
import { atomicPutOf, entryOf, GET_ENTRY, resultNumber } from './updates.js';
import { WatchCalls } from './watch/watch-calls.js';

export interface ClusterTransactionOptions
  extends Omit<ClusterBeginOptions, 'readOnly'>, WriteOptions {
  /** How often the function is run again after a ConflictError, from 0 to 1000. Default: 10. */
  readonly retries?: number;
}

const names = (text: string): ReadonlySet<string> => new Set(text.split(' '));
const READ_NAMES = names('columnFamily snapshot asOf staleMs');
const GET_NAMES = names('columnFamily snapshot asOf staleMs reuse');
const SCAN_NAMES = names(
  'columnFamily gte gt lte lt prefix reverse limit keysOnly reuse snapshot asOf staleMs',
);
const COUNT_RANGE_NAMES = names('columnFamily gte gt lte lt prefix snapshot asOf staleMs');
const COUNT_NAMES = names('signal');
const PUT_NAMES = names(
  'durability ttlMs expiresAt keepExpiry columnFamily ifAbsent ifValue ifVersion',
);
const DELETE_NAMES = names('durability columnFamily ifAbsent ifValue ifVersion');
const DELETE_RANGE_NAMES = names('durability columnFamily');
const WRITE_NAMES = names('durability');
const BEGIN_NAMES = names('readOnly isolation timeoutMs detectConflicts');

const STALE_MS_MIN = 100;
const STALE_MS_MAX = 600_000;
/** The limit on the values in one response, in bytes. */
const PAGE_BYTES = 4 * 1024 * 1024;
/** The limit on the keys in one request, in bytes. A larger read is split into several requests at one snapshot. */
const KEYS_BYTES_MAX = 4 * 1024 * 1024;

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
  readonly #key: KeyBuffer;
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
    this.#key = new KeyBuffer();
    this.#lines = new WaitLines(env.clock);
    this.#host = {
      env,
      run: (name, call, bytes, contention) => calls.run(name, call, bytes, contention),
      keyBytes: (family, key) => this.#keyBytes(family, key),
      read: (name, family, keys, at) => this.#readAt(name, family, keys, at),
      readFirst: (name, family, keys) => this.#readFirst(name, family, keys),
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
    const [found] = await this.#read('get', [key], options);
    return found === undefined ? undefined : ownValue(found.value);
  }

  /** Like `get`, but also returns the version and the expiry time of the row. */
  async getEntry(key: Key, options: ClusterReadOptions = {}): Promise<RowEntry | undefined> {
    return entryOf((await this.#read(GET_ENTRY, [key], options))[0]);
  }

  /**
   * Returns the values of several keys from one snapshot, in the order of the keys. An absent key gives undefined.
   * @throws (rejects) the errors of `get`
   */
  async getMany(
    keys: readonly Key[],
    options: ClusterReadOptions = {},
  ): Promise<(Uint8Array | undefined)[]> {
    const found = await this.#read('getMany', checkKeys(keys), options);
    return found.map((one) => (one === undefined ? undefined : ownValue(one.value)));
  }

  async #read(
    name: string,
    given: readonly Key[],
    options: ClusterReadOptions,
  ): Promise<readonly (FoundValue | undefined)[]> {
    checkOptions(options, name === 'get' ? GET_NAMES : READ_NAMES);
    const family = familyOf(options);
    const keys = given.map((key) => this.#keyBytes(family, key));
    const held = this.#heldBy(options);
    if (keys.length === 0) return [];
    if (held !== undefined) {
      return (await held.awaitRead(this.#readAt(name, family, keys, held.at))).values;
    }
    const at = this.#snapshotOf(options);
    const isPaged = keysWithin(keys, 0).length < keys.length;
    try {
      if (at !== undefined) {
        const past = isPaged
          ? this.#readPastPages(name, family, keys, at)
          : this.#readAt(name, family, keys, at);
        return (await past).values;
      }
    } catch (error) {
      if (!isRegionBehind(options, error)) throw error;
    }
    const reading = isPaged
      ? this.#readFirst(name, family, keys)
      : this.#readAt(name, family, keys, undefined);
    return (await reading).values;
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

  /** Returns the snapshot that the options name, if any. @throws TypeError, RangeError, ClosedError */
  #heldBy({ snapshot, asOf, staleMs }: AsOf): ClusterSnapshot | undefined {
    if (snapshot === undefined) return undefined;
    if (asOf === undefined && staleMs === undefined) {
      return ClusterSnapshot.check(snapshot, this.#calls);
    }
    throw typeError('Cannot read: give only one of snapshot, asOf and staleMs');
  }

  /**
   * Returns the past snapshot that the options request, or undefined for the latest state. Its version is 0, which asks the
   * region to resolve the wall time.
   * @throws RangeError, TypeError
   */
  #snapshotOf({ asOf, staleMs }: AsOf): ReadSnapshot | undefined {
    if (staleMs !== undefined) {
      if (asOf !== undefined) throw typeError('Cannot read: give asOf or staleMs, not both');
      if (!Number.isInteger(staleMs) || staleMs < STALE_MS_MIN || staleMs > STALE_MS_MAX) {
        const range = `${STALE_MS_MIN} to ${STALE_MS_MAX}`;
        throw rangeError(`Cannot read: staleMs must be an integer from ${range}`);
      }
      const nowMs = this.#calls.clusterMs;
      // The client learns the cluster time from read responses. Until it has one, it reads the latest state.
      return nowMs === 0 ? undefined : { version: 0, timeMs: nowMs - staleMs, regionId: 0 };
    }
    if (asOf === undefined) return undefined;
    if (Number.isSafeInteger(asOf) && asOf > 0) return { version: 0, timeMs: asOf, regionId: 0 };
    throw rangeError('Cannot read: asOf must be wall time in milliseconds');
  }

  /**
   * Takes a snapshot of the present that is valid for all keys, and reads `keys` at it. If the cluster has a single region, that
   * region names the snapshot, which saves a request to PD. The read starts again if the region turns out to have been split.
   */
  async #readFirst(name: string, family: number, keys: readonly Uint8Array[]): Promise<ReadValues> {
    for (;;) {
      const given = await this.#calls.snapshot();
      if (given !== undefined) return this.#readAt(name, family, keys, given);
      const first = await this.#readAt(name, family, keysWithin(keys, 0), undefined);
      if (!this.#calls.scopes.isWhole(first.at)) continue;
      const rest = await this.#readAt(name, family, keys.slice(first.values.length), first.at);
      return { values: first.values.concat(rest.values), at: first.at };
    }
  }

  /**
   * Reads keys that need several requests at a wall time. Each request may lie in one region although the read spans several. If that
   * turns out only during the read, because the cached routes were old, the read starts again.
   */
  async #readPastPages(
    name: string,
    family: number,
    keys: readonly Uint8Array[],
    at: ReadSnapshot,
  ): Promise<ReadValues> {
    const isInOneRegion = (): boolean =>
      new Set(keys.map((key) => this.#calls.regionOf(key))).size === 1;
    if (isInOneRegion()) {
      const read = await this.#readAt(name, family, keys, at);
      if (isInOneRegion()) return read;
    }
    this.#calls.scopes.markSpanning(at);
    return this.#readAt(name, family, keys, at);
  }

  /**
   * Reads all keys at one snapshot, in as many requests as needed. If `given` is undefined, the first response names the
   * snapshot.
   */
  async #readAt(
    name: string,
    family: number,
    keys: readonly Uint8Array[],
    given: ReadSnapshot | undefined,
  ): Promise<ReadValues> {
    const values: (FoundValue | undefined)[] = [];
    let at = given;
    while (at === undefined || values.length < keys.length) {
      const page = keysWithin(keys, values.length);
      const bytes = page.reduce((sum, key) => sum + key.length, 0);
      const get = { kind: 'get', family, keys: page, bytesMax: PAGE_BYTES, at } as const;
      const call = name === GET_ENTRY ? { withVersions: true, ...get } : get;
      const result = resultOf('get', await this.#calls.run(name, call, bytes));
      for (const value of result.values) values.push(value);
      at ??= result.at;
    }
    return { values, at };
  }

  /**
   * Returns true if the key exists. The value is not transferred.
   * @throws (rejects) the errors of `get`
   */
  async has(key: Key, options: ClusterReadOptions = {}): Promise<boolean> {
    checkOptions(options, READ_NAMES);
    this.#keyBytes(familyOf(options), key);
    const scan = this.scan({ ...options, gte: key, lte: key, keysOnly: true, limit: 1 });
    return (await scan.next()) !== undefined;
  }

  /**
   * Opens a scan over a range of keys. All its rows come from one snapshot. Iterate with `for await`, or call `next` or `take`
   * and then `close`. The option `reuse` is accepted and has no effect, because the rows always stay valid.
   * @throws TypeError or RangeError for invalid options; ClosedError
   */
  scan(options: ClusterScanOptions = {}): ClusterScan {
    checkOptions(options, SCAN_NAMES);
    const family = familyOf(options);
    const limit = options.limit ?? Number.POSITIVE_INFINITY;
    if (!isLimit(limit)) throw rangeError('Cannot scan: limit must be an integer from 0');
    if (this.#calls.isClosed) throw new ClosedError('scan', 'client');
    const { reverse: isReverse = false, keysOnly: isKeysOnly = false } = options;
    const plan = { ...keyRangeOf(options), family, isReverse, isKeysOnly, limit };
    const held = this.#heldBy(options);
    if (held !== undefined) {
      const read = (call: ScanCall): Promise<Result> =>
        held.awaitRead(this.#calls.run('scan', call, 0));
      return new ClusterScan(read, plan, held.at, this.#env.simulation);
    }
    let pages = 0;
    const run = (call: ScanCall): Promise<Result> => this.#scanPage(call, options, pages++ === 0);
    return new ClusterScan(run, plan, this.#snapshotOf(options), this.#env.simulation);
  }

  /**
   * Fetches one page of a scan. If a region lags behind the time of a `staleMs` scan, the first page falls back to the latest state. A
   * later page must stay at the snapshot of the earlier ones, so it waits until the region has reached that time.
   */
  async #scanPage(call: ScanCall, options: AsOf, isFirst: boolean): Promise<Result> {
    const endMs = this.#calls.nowMs() + this.#calls.timeoutMs;
    let pause: RetryPause | undefined;
    for (;;) {
      try {
        return await this.#calls.run('scan', call, 0);
      } catch (error) {
        if (!isRegionBehind(options, error)) throw error;
        if (isFirst) return this.#calls.run('scan', { ...call, at: undefined }, 0);
        pause ??= new RetryPause(this.#env, 'scan', endMs);
        await pause.wait(error as Error);
      }
    }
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
    const calls = this.#calls;
    const whole = clearedRange(range, options);
    const call = { kind: 'write', conditions: [], clears: [whole], operations: [] } as const;
    const send = (): Promise<Result> =>
      clearRange(calls, whole, calls.hasRangeLocks).then(() => APPLIED);
    await calls.track(calls.order.run('clear', call, 0, send));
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
    await this.#write('put', [{ ...rest, type: 'put', key, value }]);
  }

  /**
   * Adds to the number that a key holds, and resolves to the new number. The region's leader evaluates it exactly once. See
   * docs/guides/counters.md.
   * @throws (rejects) NokvError NOKV_ENCODING if the key holds no number, NOKV_INVALID on overflow, or NOKV_REFUSED before cluster
   * version 2; the errors of `put`
   */
  add(key: Key, operand: number, options?: AtomicOptions): Promise<number> {
    return this.#atomic('add', key, operand, options);
  }

  /** Like `add`, but stores the smaller of the number and the operand. */
  min(key: Key, operand: number, options?: AtomicOptions): Promise<number> {
    return this.#atomic('min', key, operand, options);
  }

  /** Like `add`, but stores the larger of the number and the operand. */
  max(key: Key, operand: number, options?: AtomicOptions): Promise<number> {
    return this.#atomic('max', key, operand, options);
  }

  async #atomic(
    type: AtomicOperator,
    key: Key,
    value: number,
    options: AtomicOptions = {},
  ): Promise<number> {
    checkOptions(options, NAMES.atomic);
    durabilityOf(options, 'disk');
    const own = this.#keyBytes(familyOf(options), key);
    const put = atomicPutOf({ type, key, value, ...options }, own, this.#env.clock.nowMs());
    const call = { kind: 'write', conditions: [], operations: [put] } as const;
    const result = resultOf('write', await this.#calls.writeInOrder(type, call, sizeOf([put], [])));
    return resultNumber(type, put, result.value);
  }

  /**
   * Deletes a key. Deleting an absent key is not an error.
   * @throws (rejects) the errors of `put`
   */
  async del(key: Key, options: ClusterDeleteOptions = {}): Promise<void> {
    checkOptions(options, DELETE_NAMES);
    durabilityOf(options, 'disk');
    const { durability: _, ...rest } = options;
    await this.#write('del', [{ ...rest, type: 'del', key }]);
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
    await this.#write('deleteRange', [{ ...rest, type: 'deleteRange', start, end }]);
  }

  /**
   * Applies all operations atomically, also across regions. If several operations write the same key, the last one wins.
   * @throws (rejects) the errors of `put` and `deleteRange`; NokvError NOKV_INVALID if the batch exceeds 16 MiB or 100,000 operations
   */
  async batch(operations: readonly BatchInput[], options: WriteOptions = {}): Promise<void> {
    checkOptions(options, WRITE_NAMES);
    durabilityOf(options, 'disk');
    await this.#write('batch', operations);
  }

  async #write(name: string, given: readonly BatchInput[]): Promise<void> {
    checkOperations(given, this.#env.clock.nowMs());
    const conditions: Condition[] = [];
    const steps = given.map((operation) => this.#operation(operation, conditions));
    if (steps.length === 0) return;
    const { operations, deleted } = separateRanges(steps);
    const bytes = sizeOf(operations, conditions) + deleted.bytes;
    if (bytes > WRITE_BYTES_MAX) {
      const [large] = operations.filter((one) => sizeOf([one], []) > WRITE_BYTES_MAX);
      const whose = large === undefined ? '' : `${shownKey(encodeKey(large.family, large.key))}: `;
      throw tooLarge(`${whose}${bytes} bytes exceed ${WRITE_BYTES_MAX}`);
    }
    if (operations.length + conditions.length > WRITE_OPERATIONS_MAX) {
      throw tooLarge(`more than ${WRITE_OPERATIONS_MAX} operations`);
    }
    const call = { kind: 'write', conditions, operations, ...withRanges(deleted.list) } as const;
    const { unmet } = resultOf('write', await this.#calls.writeInOrder(name, call, bytes));
    const condition = conditions[unmet];
    if (condition !== undefined) throw unmetCondition(condition.key);
  }

  /** Converts an operation to its wire form. If it has a condition, the condition is appended to `conditions`. */
  #operation(given: BatchInput, conditions: Condition[]): RowOperation | RowRange {
    const family = familyOf(given);
    if (isAtomic(given))
      return atomicPutOf(given, this.#keyBytes(family, given.key), this.#env.clock.nowMs());
    if (given.version !== undefined) throw noVersions('version');
    if (given.type === 'deleteRange') return deletedRange(family, given.start, given.end);
    const key = this.#keyBytes(family, given.key);
    const condition = conditionOf(given);
    if (condition !== undefined) {
      const { value, version } = condition;
      const copy = value === undefined ? undefined : detach(value, 0, value.length);
      conditions.push({ family, key, value: copy, version });
    }
    if (given.type === 'del') return { type: 'del', family, key };
    const value = valueBytes(given.value);
    const { ttlMs = 0, expiresAt = 0 } = given;
    const update = keepsExpiry(given) ? KEEP_EXPIRY : undefined;
    const own = detach(value, 0, value.length);
    return { type: 'put', family, key, value: own, ttlMs, expiresAt, update };
  }

  /** Validates a key and returns a copy of its bytes. @throws the embedded database's errors for an invalid key */
  #keyBytes(family: number, key: Key): Uint8Array {
    this.#key.encode(family, key);
    return typeof key === 'string' ? Buffer.from(key, 'utf8') : detach(key, 0, key.length);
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
        const failure = await contention.reserve(
          calls.nowMs() + WAIT_TIMEOUTS_MAX * calls.timeoutMs,
        );
        if (failure instanceof TimeoutError) ticket.dissolveLines();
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

/**
 * True if a `staleMs` read has failed because a region's time lags behind. The client computes the time of such a read from the latest
 * cluster time that it has received. The region rejects that as a time in the future, although the caller has named no time, so the
 * error must not reach the caller.
 */
function isRegionBehind({ staleMs }: AsOf, error: unknown): boolean {
  return staleMs !== undefined && error instanceof NokvError && error.code === 'NOKV_INVALID';
}

function tooLarge(reason: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot write: ${reason}`, {
    hint: 'A cluster has a lower limit per write than an embedded database. Split the write into smaller ones',
  });
}

/** Returns as many keys from index `first` on as fit into one request. */
function keysWithin(keys: readonly Uint8Array[], first: number): readonly Uint8Array[] {
  let [end, bytes] = [first, 0];
  while (end < keys.length && bytes < KEYS_BYTES_MAX)
    bytes += (keys[end++] as Uint8Array).length + 8;
  return first === 0 && end === keys.length ? keys : keys.slice(first, end);
}

function sizeOf(operations: readonly RowOperation[], conditions: readonly Condition[]): number {
  let bytes = 0;
  for (const { key, value } of conditions) bytes += key.length + (value?.length ?? 0);
  for (const operation of operations) {
    bytes += operation.key.length + (operation.type === 'put' ? operation.value.length : 0);
  }
  return bytes;
}
