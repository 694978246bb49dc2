/**
 * The client of a cluster, with the names, options and errors of the embedded database (engine/db.ts): code with `await` and
 * `for await` runs on both. Reads are linearizable. Writes are as durable as `disk`, and are done once, however often they
 * are sent.
 */
import { detach } from '../base/bytes.js';
import type { Env } from '../base/env.js';
import { ClosedError, NokvError } from '../base/errors.js';
import { encodeKey, KeyBuffer } from '../engine/key.js';
import {
  type BatchInput,
  checkKeys,
  checkNames,
  checkOperations,
  conditionOf,
  durabilityOf,
  familyOf,
  isLimit,
  type Key,
  type Value,
  valueBytes,
  type WriteOptions,
} from '../engine/requests.js';
import { shownKey, unmetCondition } from '../engine/shown-key.js';
import {
  type Condition,
  type FoundValue,
  type NodeStatus,
  type ReadMoment,
  type Result,
  type RowOperation,
  type ScanCall,
  WRITE_BYTES_MAX,
  WRITE_OPERATIONS_MAX,
} from '../rpc/messages/calls.js';
import type { RangeEstimate } from '../rpc/messages/kv.js';
import { checkBody, retriesOf, runAttempts } from '../engine/txn/attempts.js';
import { type ClusterCalls, resultOf } from './routing/cluster-calls.js';
import type {
  AsOf,
  ClusterBatchInput,
  ClusterCountOptions,
  ClusterCountRange,
  ClusterDeleteOptions,
  ClusterPutOptions,
  ClusterRange,
  ClusterReadOptions,
  ClusterScanOptions,
} from './options.js';
import { ClusterScan, ownValue } from './cluster-scan.js';
import { ClusterWatch, type ClusterWatchOptions } from './watch/cluster-watch.js';
import { keyRangeOf } from '../engine/key-range.js';
import type { Nodes } from './routing/nodes.js';
import { clearRange, countRows, estimateRows } from './ranges.js';
import {
  type ClusterBeginOptions,
  ClusterTransaction,
  type ReadValues,
  type TransactionHost,
} from './txn/transaction.js';
import { WatchCalls } from './watch/watch-calls.js';

export interface ClusterTransactionOptions extends Omit<ClusterBeginOptions, 'readOnly'> {
  /** Repetitions after a ConflictError of the commit, 0 to 1000. Default 10. */
  readonly retries?: number;
}

const names = (text: string): ReadonlySet<string> => new Set(text.split(' '));
const READ_NAMES = names('columnFamily asOf staleMs');
const SCAN_NAMES = names('columnFamily gte gt lte lt prefix reverse limit keysOnly asOf staleMs');
const COUNT_RANGE_NAMES = names('columnFamily gte gt lte lt prefix asOf staleMs');
const COUNT_NAMES = names('signal');
const PUT_NAMES = names('durability ttlMs expiresAt columnFamily ifAbsent ifValue');
const DELETE_NAMES = names('durability columnFamily ifAbsent ifValue');
const WRITE_NAMES = names('durability');
const BEGIN_NAMES = names('readOnly isolation timeoutMs detectConflicts');

const STALE_MS_MIN = 100;
const STALE_MS_MAX = 600_000;
/** Of values in one answer. */
const PAGE_BYTES = 4 * 1024 * 1024;
/** Keys of one request: more are asked for in several, as of one moment. */
const KEYS_BYTES_MAX = 4 * 1024 * 1024;

export class ClusterClient {
  readonly #env: Env;
  readonly #calls: ClusterCalls;
  readonly #nodes: Nodes;
  readonly #key: KeyBuffer;
  /** For transactions. */
  readonly #host: TransactionHost;
  #watchCalls: WatchCalls | undefined;

  /** Use `connect`. */
  constructor(env: Env, calls: ClusterCalls, nodes: Nodes) {
    this.#env = env;
    this.#calls = calls;
    this.#nodes = nodes;
    this.#key = new KeyBuffer();
    this.#host = {
      env,
      run: (name, call, bytes) => calls.run(name, call, bytes),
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
   * The newest value of a key, in private memory, or undefined.
   * @throws (rejects, as all calls) TimeoutError, BusyError, ClosedError; TypeError or RangeError for a bad key
   */
  async get(key: Key, options: ClusterReadOptions = {}): Promise<Uint8Array | undefined> {
    const [found] = await this.#read('get', [key], options);
    return found === undefined ? undefined : ownValue(found.value);
  }

  /** The values of several keys as of one moment, in their order. */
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
    const family = familyOf(options, READ_NAMES);
    const keys = given.map((key) => this.#keyBytes(family, key));
    if (keys.length === 0) return [];
    const at = this.#momentOf(options);
    try {
      if (at !== undefined) return (await this.#readAt(name, family, keys, at)).values;
    } catch (error) {
      if (!mayReadNewest(options, error)) throw error;
    }
    const isPaged = keysWithin(keys, 0).length < keys.length;
    const reading = isPaged
      ? this.#readFirst(name, family, keys)
      : this.#readAt(name, family, keys, undefined);
    return (await reading).values;
  }

  /** The version is for the nodes to find. @throws RangeError, TypeError */
  #momentOf({ asOf, staleMs }: AsOf): ReadMoment | undefined {
    if (staleMs !== undefined) {
      if (asOf !== undefined) throw new TypeError('Cannot read: give asOf or staleMs, not both');
      if (!Number.isInteger(staleMs) || staleMs < STALE_MS_MIN || staleMs > STALE_MS_MAX) {
        const range = `${STALE_MS_MIN} to ${STALE_MS_MAX}`;
        throw new RangeError(`Cannot read: staleMs must be an integer from ${range}`);
      }
      const nowMs = this.#calls.clusterMs;
      // The first read tells the time.
      return nowMs === 0 ? undefined : { version: 0, timeMs: nowMs - staleMs, regionId: 0 };
    }
    if (asOf === undefined) return undefined;
    if (Number.isSafeInteger(asOf) && asOf > 0) return { version: 0, timeMs: asOf, regionId: 0 };
    throw new RangeError('Cannot read: asOf must be wall time in milliseconds');
  }

  /**
   * Reads at a snapshot of the present that is valid for all keys. With one region that region names it, which saves a request to PD.
   * The read starts again if it finds that the region has been split.
   */
  async #readFirst(name: string, family: number, keys: readonly Uint8Array[]): Promise<ReadValues> {
    for (;;) {
      const given = await this.#calls.moment();
      if (given !== undefined) return this.#readAt(name, family, keys, given);
      const first = await this.#readAt(name, family, keysWithin(keys, 0), undefined);
      if (!this.#calls.scopes.isWhole(first.at)) continue;
      const rest = await this.#readAt(name, family, keys.slice(first.values.length), first.at);
      return { values: first.values.concat(rest.values), at: first.at };
    }
  }

  /** All as of one moment: the given one, or that of the first answer. */
  async #readAt(
    name: string,
    family: number,
    keys: readonly Uint8Array[],
    given: ReadMoment | undefined,
  ): Promise<ReadValues> {
    const values: (FoundValue | undefined)[] = [];
    let at = given;
    while (at === undefined || values.length < keys.length) {
      const page = keysWithin(keys, values.length);
      const bytes = page.reduce((sum, key) => sum + key.length, 0);
      const call = { kind: 'get', family, keys: page, bytesMax: PAGE_BYTES, at } as const;
      const result = resultOf('get', await this.#calls.run(name, call, bytes));
      for (const value of result.values) values.push(value);
      at ??= result.at;
    }
    return { values, at };
  }

  /** Is there a value? */
  async has(key: Key, options: ClusterReadOptions = {}): Promise<boolean> {
    checkNames(options, READ_NAMES);
    this.#keyBytes(familyOf(options), key);
    const scan = this.scan({ ...options, gte: key, lte: key, keysOnly: true, limit: 1 });
    return (await scan.next()) !== undefined;
  }

  /** Rows of a range as of one moment. Leave it, or close it, when it is not read to its end. @throws TypeError, RangeError */
  scan(options: ClusterScanOptions = {}): ClusterScan {
    const family = familyOf(options, SCAN_NAMES);
    const limit = options.limit ?? Number.POSITIVE_INFINITY;
    if (!isLimit(limit)) throw new RangeError('Cannot scan: limit must be an integer from 0');
    if (this.#calls.isClosed) throw new ClosedError('scan', 'client');
    const { reverse: isReverse = false, keysOnly: isKeysOnly = false } = options;
    const plan = { ...keyRangeOf(options), family, isReverse, isKeysOnly, limit };
    let pages = 0;
    const run = (call: ScanCall): Promise<Result> => {
      const isFirst = pages++ === 0;
      return this.#calls.run('scan', call, 0).catch((error: unknown) => {
        if (!isFirst || !mayReadNewest(options, error)) throw error;
        return this.#calls.run('scan', { ...call, at: undefined }, 0);
      });
    };
    return new ClusterScan(run, plan, this.#momentOf(options), this.#env.simulation);
  }

  /** How many rows a range has, exactly, as of one moment. It reads all their keys. */
  async count(range: ClusterCountRange = {}, options: ClusterCountOptions = {}): Promise<number> {
    checkNames(range, COUNT_RANGE_NAMES);
    checkNames(options, COUNT_NAMES);
    return countRows(this.scan({ ...range, keysOnly: true }), options.signal);
  }

  /** About how many rows and bytes a range has. No row is read. @throws (rejects) NokvError NOKV_REFUSED when a node is too old */
  estimate(range: ClusterRange = {}): Promise<RangeEstimate> {
    return estimateRows(this.#calls, range);
  }

  /**
   * Deletes the rows of a range; without one, all rows. Atomic up to 10,000 rows and 1 MiB of keys, in such steps
   * beyond. docs/reference/client.md
   * @throws (rejects) TypeError, RangeError for a bad range; as put, with `outcome` unknown when a part is deleted
   */
  clear(range: ClusterRange = {}, options: WriteOptions = {}): Promise<void> {
    return clearRange(this.#calls, range, options);
  }

  /**
   * The changes of a range of keys, from now on or behind a token: each of them once, also when nodes fail, and regions are split or move.
   * @throws TypeError, RangeError, NokvError NOKV_INVALID for options that are none; ClosedError
   */
  watch(options: ClusterWatchOptions = {}): ClusterWatch {
    this.#watchCalls ??= new WatchCalls(this.#env, this.#calls, this.#nodes);
    return new ClusterWatch(this.#watchCalls, options);
  }

  /**
   * Sets a key. Key and value are copied before it returns. Resolves when the write is on the disks of most nodes.
   * @throws (rejects) ConflictError when ifAbsent or ifValue does not hold; with `outcome` unknown it may be written, or may be yet
   */
  async put(key: Key, value: Value, options: ClusterPutOptions = {}): Promise<void> {
    checkNames(options, PUT_NAMES);
    durabilityOf(options, 'disk');
    const { durability: _, ...rest } = options;
    await this.#write('put', [{ ...rest, type: 'put', key, value }]);
  }

  /** Deletes a key; fine when it is not there. @throws (rejects) as put */
  async del(key: Key, options: ClusterDeleteOptions = {}): Promise<void> {
    checkNames(options, DELETE_NAMES);
    durabilityOf(options, 'disk');
    const { durability: _, ...rest } = options;
    await this.#write('del', [{ ...rest, type: 'del', key }]);
  }

  /** Writes all operations or none; later ones win on the same key. @throws (rejects) as put */
  async batch(operations: readonly ClusterBatchInput[], options: WriteOptions = {}): Promise<void> {
    checkNames(options, WRITE_NAMES);
    durabilityOf(options, 'disk');
    await this.#write('batch', operations);
  }

  async #write(name: string, given: readonly ClusterBatchInput[]): Promise<void> {
    checkOperations(given, this.#env.clock.nowMs());
    const conditions: Condition[] = [];
    const operations = given.map((operation) => this.#operation(operation, conditions));
    if (operations.length === 0) return;
    const bytes = sizeOf(operations, conditions);
    if (bytes > WRITE_BYTES_MAX) {
      const [large] = operations.filter((one) => sizeOf([one], []) > WRITE_BYTES_MAX);
      const whose = large === undefined ? '' : `${shownKey(encodeKey(large.family, large.key))}: `;
      throw tooLarge(`${whose}${bytes} bytes exceed ${WRITE_BYTES_MAX}`);
    }
    if (operations.length + conditions.length > WRITE_OPERATIONS_MAX) {
      throw tooLarge(`more than ${WRITE_OPERATIONS_MAX} operations`);
    }
    const call = { kind: 'write', conditions, operations } as const;
    const { unmet } = resultOf('write', await this.#calls.run(name, call, bytes));
    const condition = conditions[unmet];
    if (condition !== undefined) throw unmetCondition(condition.key);
  }

  /** Adds its condition, if it has one. */
  #operation(given: ClusterBatchInput, conditions: Condition[]): RowOperation {
    if (given.version !== undefined) {
      throw new TypeError('Cannot use version: a cluster orders writes by itself');
    }
    if ((given as BatchInput).type === 'deleteRange') {
      throw new TypeError('Cannot write batch: a cluster has no range deletes');
    }
    const family = familyOf(given);
    const key = this.#keyBytes(family, given.key);
    const condition = conditionOf(given);
    if (condition !== undefined) {
      const { value } = condition;
      const copy = value === undefined ? undefined : detach(value, 0, value.length);
      conditions.push({ family, key, value: copy });
    }
    if (given.type === 'del') return { type: 'del', family, key };
    const value = valueBytes(given.value);
    const { ttlMs = 0, expiresAt = 0 } = given;
    return { type: 'put', family, key, value: detach(value, 0, value.length), ttlMs, expiresAt };
  }

  /** A copy. @throws as the embedded database */
  #keyBytes(family: number, key: Key): Uint8Array {
    this.#key.encode(family, key);
    return typeof key === 'string' ? Buffer.from(key, 'utf8') : detach(key, 0, key.length);
  }

  /** Begins a transaction; end it by commit or rollback. Costs nothing before its first read. @throws TypeError, RangeError */
  begin(options: ClusterBeginOptions = {}): ClusterTransaction {
    if (this.#calls.isClosed) throw new ClosedError('begin', 'client');
    return new ClusterTransaction(
      this.#host,
      beginOptionsOf(options, this.#nodes.record.isolation),
    );
  }

  /**
   * Calls `fn` in a transaction and commits it. After a conflict `fn` is called again, in another one, up to `retries` times: it must have
   * no effects outside of it. @throws (rejects) what `fn` throws; as ClusterTransaction.commit
   */
  async transaction<T>(
    fn: (transaction: ClusterTransaction) => T | Promise<T>,
    options: ClusterTransactionOptions = {},
  ): Promise<T> {
    checkBody(fn);
    const { retries, ...begin } = options;
    const plan = { retries: retriesOf(retries), commit: {} };
    const source = { begin: () => this.begin(begin), untilVisible: () => undefined };
    return runAttempts(this.#env, source, fn, plan);
  }

  /** As `transaction`, with one attempt. */
  update<T>(
    fn: (transaction: ClusterTransaction) => T | Promise<T>,
    options: Omit<ClusterTransactionOptions, 'retries'> = {},
  ): Promise<T> {
    return this.transaction(fn, { ...options, retries: 0 });
  }

  /** Calls `fn` in a read-only transaction, which ends with the promise that it returns. */
  async view<T>(fn: (transaction: ClusterTransaction) => T | Promise<T>): Promise<T> {
    checkBody(fn);
    const transaction = this.begin({ readOnly: true });
    try {
      return await fn(transaction);
    } finally {
      transaction.rollback();
    }
  }

  /** What one node knows of itself, its regions and the other nodes. */
  async status(): Promise<NodeStatus> {
    return resultOf('status', await this.#calls.run('status', { kind: 'status' }, 0)).status;
  }

  get isClosed(): boolean {
    return this.#calls.isClosed;
  }

  /** Takes no more calls, waits for those that there are, and ends the connections. Idempotent. */
  async close(): Promise<void> {
    const closing = this.#calls.close();
    this.#watchCalls?.close();
    await closing;
    this.#nodes.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** @throws TypeError, RangeError */
function beginOptionsOf(
  given: ClusterBeginOptions,
  ofCluster: Required<ClusterBeginOptions>['isolation'],
): Required<ClusterBeginOptions> {
  checkNames(given, BEGIN_NAMES);
  const { readOnly = false, isolation = ofCluster, timeoutMs = 0, detectConflicts = true } = given;
  if (typeof readOnly !== 'boolean' || typeof detectConflicts !== 'boolean') {
    throw new TypeError('Cannot begin: readOnly and detectConflicts must be true or false');
  }
  if (isolation !== 'snapshot' && isolation !== 'serializable') {
    throw new RangeError('Cannot begin: isolation must be snapshot or serializable');
  }
  if (!Number.isInteger(timeoutMs) || timeoutMs < 0 || timeoutMs >= 2 ** 31) {
    throw new RangeError('Cannot begin: timeoutMs must be an integer from 0, below 2^31');
  }
  return { readOnly, isolation, timeoutMs, detectConflicts };
}

/**
 * The client computes the time of a `staleMs` read from the latest cluster time that it has heard. A region whose time is behind refuses
 * that as a future time, although the caller has named none. The read then returns the newest rows, like a client's first such read.
 */
function mayReadNewest({ staleMs }: AsOf, error: unknown): boolean {
  return staleMs !== undefined && error instanceof NokvError && error.code === 'NOKV_INVALID';
}

function tooLarge(reason: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot write: ${reason}`, {
    hint: 'A cluster takes less at once than an embedded database: write it in several steps',
  });
}

/** From `first` on, as many as fit one request. */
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
