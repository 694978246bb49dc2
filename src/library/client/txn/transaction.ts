/**
 * Optimistic transactions on a cluster. The stores hold no locks and no writes of a transaction until it commits.
 *
 * 1. The first read takes an MVCC snapshot, and all later reads use it. With several regions, that is a timestamp from
 *    PD. A read-only transaction may move to a later one at which its reads still hold (transaction-snapshot.ts).
 * 2. Writes are buffered in the client (write-buffer.ts), where the transaction's own reads see them. A serializable
 *    transaction also records the keys and ranges that it reads (read-set.ts).
 * 3. The commit sends one write call with the buffered writes and the rows that must be unchanged since the snapshot.
 * cluster-calls.ts commits it in one phase if it touches one region, and through two-phase-commit.ts otherwise.
 *
 * A transaction that has read no stored row depends on none, so its commit is a blind write that cannot conflict.
 */

import {
  checkKeys,
  checkScanFlags,
  durabilityOf,
  expiryOf,
  isLimit,
  keepsExpiry,
  valueBytes,
} from '../../../base/arguments/checks.js';
import { familyOf } from '../../../base/arguments/families.js';
import { NAMES } from '../../../base/arguments/option-names.js';
import type { Caller, StrayWrites } from '../../../base/arguments/stray-writes.js';
import type { Resolved, Key, RowEntry, TxnAtomicOptions, Value, WriteOptions } from '../../../base/arguments/types.js';
import { checksInvariants } from '../../../base/assert.js';
import { detach } from '../../../base/bytes/bytes.js';
import type { Env, Timer } from '../../../base/env.js';
import {
  atCaller,
  ConflictError,
  conflictOfRead,
  hasCode,
  rangeError,
  ReadOnlyError,
  TimeoutError,
  TransactionDoneError,
  type TransactionEnd,
} from '../../../base/errors.js';
import { isEmptyRange, type RowRange, type UserRange } from '../../../base/key-range.js';
import { settleLayout } from '../../../base/object-layout.js';
import { EXPIRY_UNKNOWN, ExpiringReads } from '../../../base/rows/expiring-reads.js';
import { type AtomicOperator, KEEP_EXPIRY } from '../../../base/rows/row-update.js';
import type { TransactionLayer } from '../../../base/rows/transaction-layer.js';
import type { Result } from '../../../cluster/rpc/messages/calls.js';
import {
  type FoundValue,
  hasUpdate,
  isAtomicOperation,
  type ReadSnapshot,
  type RowOperation,
  type ScanCall,
  type WriteCall,
} from '../../../cluster/rpc/messages/kv.js';
import { refusedCommit, unfitForLayer } from '../../../engine/concurrency/attempts.js';
import type { RunningModifies } from '../../../engine/concurrency/modify-in-transaction.js';
import type { Ticket } from '../../../engine/concurrency/wait-lines.js';
import { keyRangeOf, rangeToClear } from '../../../engine/key-range.js';
import { conflictOn } from '../../../engine/shown-key.js';
import type { ReadRow, RowAccess } from '../../indexes/host.js';
import type {
  ClusterBeginOptions,
  ClusterRange,
  ClusterReadOptions,
  ClusterScanOptions,
  TransactionPutOptions,
} from '../../types/cluster-options.js';
import { ClusterScan, ownValue, type ScanPlan } from '../cluster-scan.js';
import { checkOptions } from '../options.js';
import { deletedRange } from '../range-deletes.js';
import { atomicPutOf, entryOf, GET_ENTRY } from '../updates.js';
import { withRanges } from '../write/range-write.js';
import type { ManagedAttempt } from './managed-attempt.js';
import { hasFixedExpiry, type OwnWrite, putAt, rowAfter } from './own-write.js';
import { ReadSet } from './read-set.js';
import { TransactionScan } from './transaction-scan.js';
import { type ReadValues, type SnapshotHost, TransactionSnapshot } from './transaction-snapshot.js';
import { type ClusterSavepoint, rowName, WriteBuffer } from './write-buffer.js';

/** The operations that a transaction needs from its client. */
export interface TransactionHost extends SnapshotHost {
  readonly env: Pick<Env, 'clock' | 'log' | 'simulation'>;
  readonly strayWrites: StrayWrites;
  /** Validates a key and returns a copy of its bytes. @throws the embedded database's errors for an invalid key */
  keyBytes(family: number, key: Key): Uint8Array;
  /** Protects the snapshot from garbage collection until `release` is called for this reader. */
  hold(reader: object, at: ReadSnapshot): void;
  release(reader: object): void;
}

/** The part of a transaction that serves the root (root-commit.ts). The command line never loads it. @internal */
export interface RootWrites {
  /** True if a buffered put is of a key of the root. */
  isOwn(write: OwnWrite): boolean;
  /** True if a stored key belongs to the root. */
  owns(family: number, key: Uint8Array): Promise<boolean>;
  /** Buffers the delete of the root's keys in a range that collections or locks share. */
  deleteKeys(range: RowRange): void;
  /** Completes the buffered writes before the commit. */
  finish(): Promise<void>;
}

const READ_NAMES = new Set(['columnFamily']);
const SCAN_NAMES = new Set([
  'columnFamily',
  'gte',
  'gt',
  'lte',
  'lt',
  'prefix',
  'reverse',
  'limit',
  'keysOnly',
  'reuse',
]);
const PUT_NAMES = new Set(['columnFamily', 'ttlMs', 'expiresAt', 'keepExpiry']);

/**
 * A transaction on a cluster. It reads one snapshot, taken at its first read, and sees its own writes. The writes are
 * buffered until `commit`, which applies all of them or none. After the transaction has ended, reads and writes throw
 * TransactionDoneError.
 */
export class ClusterTransaction {
  /** Set if `ClusterClient.transaction` may run this transaction again. @internal */
  attempt: ManagedAttempt | undefined = undefined;
  /** Set once the transaction uses a defined collection. @internal */
  layer: TransactionLayer | undefined = undefined;
  /** Set by the first `modify`. @internal */
  modifies: RunningModifies | undefined = undefined;
  /** See `Caller`. @internal */
  refusal: Error | undefined = undefined;
  /** See `Caller`. @internal */
  enclosing: Caller | undefined = undefined;
  /** Set by the retry loop. @internal */
  ticket: Ticket | undefined = undefined;
  readonly #host: TransactionHost;
  readonly #options: Resolved<ClusterBeginOptions>;
  readonly #writes = new WriteBuffer();
  /** The reads that the commit validates. The commit adds the deleted ranges. */
  readonly #reads = new ReadSet();
  /** The `rowName` of each key whose buffered atomic operation has been read. The commit validates these keys. */
  readonly #readUpdates = new Set<string>();
  /** The expiring rows that were read, by `rowName`. */
  readonly #expiringReads = new ExpiringReads();
  readonly #scans = new Set<TransactionScan>();
  readonly #onCommit: (() => void)[] = [];
  readonly #onRollback: ((reason: { end: TransactionEnd; error: unknown }) => void)[] = [];
  readonly #timer: Timer | undefined;
  readonly #snapshot: TransactionSnapshot;
  /** The wall time of the snapshot, or 0 until a store has responded to a read. */
  #timeMs = 0;
  /**
   * False while the transaction has asked for no stored row. It may still have taken a snapshot, to judge the expiry of
   * its writes.
   */
  #hasRead = false;
  #state: 'open' | 'committing' | TransactionEnd = 'open';
  #outcome: Promise<void> | undefined = undefined;
  #failure: unknown = undefined;
  /** Undefined until the first write to a defined collection. */
  #layerRows: RowAccess | undefined = undefined;
  /** The checks of recorded encodings that the reads and the commit wait for. */
  #checks: Set<Promise<void>> | undefined = undefined;
  #rootWrites: RootWrites | undefined = undefined;

  /** Called by `ClusterClient.begin`. */
  constructor(host: TransactionHost, options: Resolved<ClusterBeginOptions>) {
    this.#host = host;
    this.#options = options;
    this.#snapshot = new TransactionSnapshot(host, {
      isReadOnly: options.readOnly,
      isRunning: () => this.isOpen || this.#state === 'committing',
      mayRerun: () => this.attempt?.contention.mayRerun === true,
      hold: (at) => host.hold(this, at),
      onMove: () => (this.#timeMs = 0),
    });
    const { timeoutMs } = options;
    this.#timer =
      timeoutMs === 0
        ? undefined
        : host.env.clock.setTimer(timeoutMs, () => {
            if (this.isOpen) this.#finish('expired', undefined);
          });
    // The spare instances must not start timers.
    settleLayout(ClusterTransaction, host, { ...options, timeoutMs: 0 });
  }

  /** True until the transaction starts to commit, is rolled back, expires or fails. */
  get isOpen(): boolean {
    return this.#state === 'open';
  }

  /** @internal */
  get hasWrites(): boolean {
    return this.#writes.operations.length + this.#writes.deleted.list.length > 0 || this.layer?.hasWrites === true;
  }

  /** @internal */
  get strayWrites(): StrayWrites {
    return this.#host.strayWrites;
  }

  /**
   * Returns the value of a key, or undefined if the key is absent. The transaction's own writes take precedence over
   * its snapshot.
   * @throws (rejects) TransactionDoneError; ConflictError if the snapshot can no longer be read; the errors of
   * `ClusterClient.get`
   */
  async get(key: Key, options: ClusterReadOptions = {}): Promise<Uint8Array | undefined> {
    const [value] = await this.getMany([key], options);
    return value;
  }

  /** Returns the values of several keys, in the order of the keys. @throws (rejects) the errors of `get` */
  async getMany(keys: readonly Key[], options: ClusterReadOptions = {}): Promise<(Uint8Array | undefined)[]> {
    const found = await this.#read('get', checkKeys(keys), options);
    return found.map((one) => (one === undefined ? undefined : ownValue(one.value)));
  }

  /** Like `get`, but also returns the version and the expiry time of the row. */
  async getEntry(key: Key, options: ClusterReadOptions = {}): Promise<RowEntry | undefined> {
    return entryOf((await this.#read(GET_ENTRY, [key], options))[0]);
  }

  /** Returns a token for the last buffered write of a key, or undefined if there is none. @internal */
  ownWrite(key: Key): unknown {
    this.#mustBeOpen('modify');
    const family = familyOf({});
    const write = this.#writes.find(family, this.#host.keyBytes(family, key));
    return write?.type === 'del' ? 'deleted' : write;
  }

  /** True if the time of the snapshot has reached `expiresAt`. It is false before the first read. @internal */
  hasReached(expiresAt: number): boolean {
    return this.#timeMs > 0 && expiresAt <= this.#timeMs;
  }

  /** Like `getMany`, but with the version and the expiry time of each row. @internal */
  async getEntries(keys: readonly Key[]): Promise<(RowEntry | undefined)[]> {
    return (await this.#read(GET_ENTRY, keys, {})).map(entryOf);
  }

  /** Admits a write to a defined collection. The commit validates all later reads, at any isolation level. @internal */
  rowsForLayer(call: string): RowAccess {
    this.#mustWrite(call);
    if (!this.#options.detectConflicts) throw unfitForLayer('detectConflicts: false');
    const family = familyOf({});
    const getEntries = async (keys: readonly Uint8Array[]): Promise<(ReadRow | undefined)[]> =>
      (await this.#read(GET_ENTRY, keys, {}, true)).map((found, i) => {
        const row = entryOf(found);
        const own = row && this.#writes.find(family, keys[i] as Uint8Array);
        return row && own?.type === 'put' && own.ttlMs > 0 ? { ttlMs: own.ttlMs, ...row } : row;
      });
    return (this.#layerRows ??= {
      getEntries,
      getMany: async (keys) => (await getEntries(keys)).map((row) => row?.value),
      hasReached: (expiresAt) => this.hasReached(expiresAt),
      visitRows: (prefix, visit) => this.visitRows(prefix, visit),
      visitRange: (range, visit) => this.visitRange(range, visit),
      put: (key, value, expiry = {}) => this.#put(key, value, expiry),
      del: (key) => this.#del(family, key),
    });
  }

  /** Returns true if the key exists. @throws (rejects) the errors of `get` */
  async has(key: Key, options: ClusterReadOptions = {}): Promise<boolean> {
    const [found] = await this.#read('has', [key], options);
    return found !== undefined;
  }

  async #read(
    call: string,
    given: readonly Key[],
    options: ClusterReadOptions,
    isOfLayer = false,
  ): Promise<(FoundValue | undefined)[]> {
    this.#mustBeOpen(call, isOfLayer);
    checkOptions(options, READ_NAMES);
    const family = familyOf(options);
    const keys = checkKeys(given).map((key) => this.#host.keyBytes(family, key));
    const own = keys.map((key) => this.#writes.find(family, key));
    const needsStored = (write: RowOperation | undefined): boolean => write === undefined || hasUpdate(write);
    const asked = keys.filter((_, i) => needsStored(own[i]));
    this.#noteRead(own);
    const { rootDeleted } = this.#writes;
    const values = asked.length === 0 ? [] : [...(await this.#stored(call, family, asked))];
    for (const [i, key] of rootDeleted.list.length === 0 ? [] : asked.entries()) {
      if (rootDeleted.covers(family, key) && (await this.#rootWrites?.owns(family, key)) === true) {
        values[i] = undefined;
      }
    }
    const expiring = this.#timeMs === 0 ? own.find((one) => one && hasFixedExpiry(one)) : undefined;
    if (expiring !== undefined) await this.#learnTime(call, expiring);
    this.#mustBeOpen(call, isOfLayer);
    let next = 0;
    return own.map((write) => {
      const stored = needsStored(write) ? values[next++] : undefined;
      if (write?.type !== 'put') return stored;
      const row = rowAfter(write, stored, this.#timeMs);
      // The caller owns the value and may change it, which must not change the buffered write.
      return row && { value: detach(row.value, 0, row.value.length), expiresAt: row.expiresAt };
    });
  }

  /**
   * Takes the snapshot, and learns its time from a read of the write's key. The transaction does not depend on that
   * row.
   */
  #learnTime(call: string, { family, key }: OwnWrite): Promise<unknown> {
    return this.#readStored(call, family, [key]);
  }

  /**
   * Records the wall time of the snapshot when the first response arrives. That is normally the snapshot's own
   * `timeMs`. After a realignment, `timeMs` is a cluster time that is ahead of all wall times
   * (raftstore/time/wall-times.ts), so the store's wall time `nowMs` is used instead.
   */
  #noteTime({ timeMs }: ReadSnapshot, nowMs: number): void {
    if (this.#timeMs === 0) this.#timeMs = Math.min(timeMs, nowMs);
  }

  #noteRead(writes: readonly (RowOperation | undefined)[]): void {
    for (const write of writes) {
      if (write !== undefined && isAtomicOperation(write)) this.#readUpdates.add(rowName(write.family, write.key));
    }
  }

  async #stored(
    call: string,
    family: number,
    keys: readonly Uint8Array[],
  ): Promise<readonly (FoundValue | undefined)[]> {
    this.#hasRead = true;
    const { values } = await this.#readStored(call, family, keys);
    for (const [i, key] of keys.entries()) {
      const expiresAt = values[i]?.expiresAt ?? 0;
      if (this.#isValidated) this.#reads.addKey(family, key, expiresAt);
      this.#noteExpiry(family, key, expiresAt);
    }
    return values;
  }

  #noteExpiry(family: number, key: Uint8Array, expiresAt: number): void {
    if (expiresAt === 0 || this.#options.readOnly || this.#expiringReads.isFull) return;
    this.#expiringReads.add(rowName(family, key), expiresAt);
  }

  #readStored(call: string, family: number, keys: readonly Uint8Array[]): Promise<ReadValues> {
    return this.#awaitRead(this.#snapshot.get(call, family, keys, this.attempt?.contention));
  }

  /**
   * Awaits a read. If a region cannot serve the snapshot, the transaction fails with a conflict, so that it is retried
   * at a new one.
   */
  async #awaitRead<T extends ReadValues | Result>(reading: Promise<T>): Promise<T> {
    try {
      const read = await reading;
      if (this.#checks !== undefined) await Promise.all(this.#checks);
      if ('at' in read && 'nowMs' in read) this.#noteTime(read.at, read.nowMs);
      return read;
    } catch (cause) {
      const startTs = this.#at?.version ?? 0;
      // A timeout may have a refused snapshot as its cause.
      const error =
        hasCode(cause, 'NOKV_CHANGED') && !(cause instanceof TimeoutError)
          ? conflictOfRead(startTs, (cause as Error).message)
          : cause;
      if (error instanceof ConflictError && this.isOpen) this.#fail(error);
      // Several reads may be in flight. All of them report the first conflict, because only that error leads to a
      // retry.
      this.#throwIfReadFailed();
      throw error;
    }
  }

  /** @internal */
  dependOn({ done }: { readonly done: Promise<void> }): void {
    (this.#checks ??= new Set()).add(done);
  }

  #fail(error: unknown): void {
    this.#failure = error;
    this.#finish('failed', error);
  }

  get #at(): ReadSnapshot | undefined {
    return this.#snapshot.at;
  }

  get #isValidated(): boolean {
    const { isolation, detectConflicts, readOnly } = this.#options;
    if (this.#layerRows !== undefined) return true;
    return isolation === 'serializable' && detectConflicts && !readOnly;
  }

  /**
   * Buffers a write of a key until the commit. The key and the value are copied. A transaction takes no conditions such
   * as `ifAbsent`: read the key and compare instead.
   * @throws NOKV_TXN_DONE or NOKV_TXN_EXPIRED if the transaction has ended.
   * @throws NOKV_TXN_TOO_LARGE if the transaction would exceed its limit (docs/reference/limits.md).
   * @throws NOKV_READ_ONLY if the transaction is read-only.
   */
  put(key: Key, value: Value, options: TransactionPutOptions = {}): void {
    this.#mustWrite('put');
    this.#put(key, value, options);
  }

  #put(key: Key, value: Value, options: TransactionPutOptions): void {
    checkOptions(options, PUT_NAMES);
    const family = familyOf(options);
    const bytes = valueBytes(value);
    const { ttlMs = 0, expiresAt = 0 } = options;
    // These are the checks of `db.put`, except that a ttlMs of 0 means no expiry here, and that ttlMs overrides
    // expiresAt.
    if (ttlMs !== 0) expiryOf({ ttlMs }, this.#host.env.clock.nowMs());
    if (expiresAt !== 0) expiryOf({ expiresAt }, this.#host.env.clock.nowMs());
    const own = detach(bytes, 0, bytes.length);
    const row = { family, key: this.#host.keyBytes(family, key), value: own };
    const update = keepsExpiry(options) ? KEEP_EXPIRY : undefined;
    this.#writes.add({ type: 'put', ...row, ttlMs, expiresAt, update }, this.#timeMs);
  }

  /**
   * Buffers an addition to the number that a key holds at the commit. It causes no conflict unless the transaction
   * reads the key.
   * @throws the errors of `put`; those of `ClusterClient.add` if the transaction has written the key before
   */
  add(key: Key, operand: number, options?: TxnAtomicOptions): void {
    this.#atomic('add', key, operand, options);
  }

  /** Like `add`, but stores the smaller of the number and the operand. */
  min(key: Key, operand: number, options?: TxnAtomicOptions): void {
    this.#atomic('min', key, operand, options);
  }

  /** Like `add`, but stores the larger of the number and the operand. */
  max(key: Key, operand: number, options?: TxnAtomicOptions): void {
    this.#atomic('max', key, operand, options);
  }

  #atomic(type: AtomicOperator, key: Key, value: number, options: TxnAtomicOptions = {}): void {
    this.#mustWrite(type);
    checkOptions(options, NAMES.laterAtomic);
    const own = this.#host.keyBytes(familyOf(options), key);
    this.#writes.add(atomicPutOf({ type, key, value, ...options }, own, this.#host.env.clock.nowMs()), this.#timeMs);
  }

  /**
   * Buffers a write that deletes a key at the commit. Deleting an absent key is not an error. @throws the errors of
   * `put`
   */
  del(key: Key, options: ClusterReadOptions = {}): void {
    this.#mustWrite('del');
    checkOptions(options, READ_NAMES);
    this.#del(familyOf(options), key);
  }

  #del(family: number, key: Key): void {
    this.#writes.add({ type: 'del', family, key: this.#host.keyBytes(family, key) });
  }

  /**
   * Buffers a delete of [start, end) until the commit. The commit conflicts with every write into the range since the
   * snapshot, and has the limits of `ClusterClient.deleteRange`.
   * @throws the errors of `put`; RangeError unless start < end
   */
  deleteRange(start: Key, end: Key, options: ClusterReadOptions = {}): void {
    this.#mustWrite('deleteRange');
    checkOptions(options, READ_NAMES);
    this.#writes.deleteRange(deletedRange(familyOf(options), start, end));
  }

  /**
   * Like `deleteRange`, but takes the bounds of a scan. Without a range, deletes all keys. @throws the errors of
   * `deleteRange`
   */
  clear(range: ClusterRange = {}, options: object = {}): void {
    this.#mustWrite('clear');
    checkOptions(options, new Set<string>());
    rangeToClear(range);
    this.#writes.deleteRange({ family: familyOf(range), ...keyRangeOf(range) });
  }

  /**
   * Opens a scan over the transaction's snapshot and the writes that it has buffered so far. Reading from the scan
   * fails once the transaction has ended.
   * @throws TransactionDoneError; TypeError or RangeError for invalid options
   */
  scan(options: ClusterScanOptions = {}): TransactionScan {
    this.#mustBeOpen('scan');
    checkOptions(options, SCAN_NAMES);
    const family = familyOf(options);
    checkScanFlags(options);
    const { limit = Number.POSITIVE_INFINITY, reverse = false, keysOnly = false } = options;
    if (!isLimit(limit)) throw rangeError('Cannot scan: limit must be an integer from 0');
    const range = keyRangeOf(options);
    const plan = { ...range, family, isReverse: reverse, isKeysOnly: keysOnly, limit };
    const own = this.#writes.within(family, range);
    this.#noteRead(own);
    this.attempt?.onScan({ family, ...range });
    const scan = new TransactionScan({
      plan,
      own,
      deleted: this.#writes.deleted,
      rootDeleted: this.#writes.rootDeleted,
      isOfRoot: (write) => this.#rootWrites?.isOwn(write) ?? true,
      checksInvariants: checksInvariants(this.#host.env),
      open: (rest) => this.#openScan(rest),
      timeMs: () => this.#timeMs,
      onRead: (covered) => this.#recordRange(family, covered),
      onRow: ({ key, expiresAt }) => this.#noteExpiry(family, key, expiresAt),
      onEnd: (ended) => this.#scans.delete(ended),
    });
    this.#scans.add(scan);
    return scan;
  }

  /** Visits the rows of the snapshot that have a prefix, without adding them to the read set. @internal */
  async visitRows(prefix: Uint8Array, visit: (key: Uint8Array, value: Uint8Array) => void): Promise<void> {
    const plan = { family: familyOf({}), isReverse: false, isKeysOnly: false, limit: Infinity };
    const scan = await this.#openScan({ ...plan, ...keyRangeOf({ prefix }) }, true);
    for await (const { key, value } of scan) visit(key, value);
  }

  /** Visits the buffered puts and the stored rows of a range, and adds the range to the read set. @internal */
  async visitRange(bounds: ClusterRange, visit: (key: Uint8Array, value: Uint8Array) => void): Promise<void> {
    const range = { family: familyOf({}), ...keyRangeOf(bounds) };
    for (const own of this.#writes.within(range.family, range)) if (own.type === 'put') visit(own.key, own.value);
    this.attempt?.onScan(range);
    const plan = { isReverse: false, isKeysOnly: false, limit: Infinity, ...range };
    const scan = await this.#openScan(plan, true);
    for await (const { key, value } of scan) visit(key, value);
    this.#recordRange(range.family, range);
  }

  /**
   * Returns a `getMany` for the keys with a prefix, which ignores the later writes. These keys must have no
   * updates. @internal
   */
  pinReads(prefix: Uint8Array): (keys: readonly Uint8Array[]) => Promise<(Uint8Array | undefined)[]> {
    const family = familyOf({});
    const writes = this.#writes.within(family, keyRangeOf({ prefix }));
    const own = new Map(writes.map((write) => [rowName(family, write.key), write]));
    return async (keys) => {
      this.#mustBeOpen('scan');
      const found = keys.map((key) => own.get(rowName(family, key)));
      const asked = keys.filter((_, i) => found[i] === undefined);
      const values = asked.length === 0 ? [] : await this.#stored('scan', family, asked);
      this.#mustBeOpen('scan');
      let next = 0;
      return found.map((write) => (write?.type === 'del' ? undefined : (write ?? values[next++])?.value));
    };
  }

  async #openScan(plan: ScanPlan, isOfLayer = false): Promise<ClusterScan> {
    this.#hasRead = true;
    const at = await this.#snapshot.take(plan.family);
    this.#mustBeOpen('scan', isOfLayer);
    const run = (call: ScanCall): Promise<Result> =>
      this.#awaitRead(this.#snapshot.scan(call, this.attempt?.contention));
    return new ClusterScan(run, plan, at, this.#host.env.simulation);
  }

  /** Returns the part of the transaction that serves the root, which `create` makes at the first call. @internal */
  rootWrites(create: (writes: WriteBuffer) => RootWrites): RootWrites {
    this.#mustBeOpen('write');
    return (this.#rootWrites ??= create(this.#writes));
  }

  #recordRange(family: number, rows: UserRange): void {
    if (!this.#isValidated || isEmptyRange(rows) || this.#at === undefined) return;
    this.#reads.addRange(family, rows);
  }

  /**
   * Returns a savepoint, to which `rollbackTo` can later reset the buffered writes.
   * @throws NOKV_TXN_DONE if the transaction has ended.
   */
  savepoint(): ClusterSavepoint {
    this.#mustBeOpen('savepoint');
    this.modifies?.mustAllowSavepoint();
    const savepoint = this.#writes.savepoint();
    this.layer?.mark(savepoint);
    return savepoint;
  }

  /**
   * Undoes every write since the savepoint. The savepoint stays valid, and later ones do not. Reads remain in the read
   * set.
   * @throws TransactionDoneError; NokvError NOKV_INVALID for an unknown savepoint
   */
  rollbackTo(savepoint: ClusterSavepoint): void {
    this.#mustBeOpen('rollbackTo');
    this.#writes.rollbackTo(savepoint);
    this.layer?.rollbackTo(savepoint);
    this.modifies?.cancel();
  }

  /** Registers a callback that is called once if the transaction commits. */
  onCommit(callback: () => void): void {
    this.#mustBeOpen('onCommit');
    this.#onCommit.push(callback);
  }

  /** Registers a callback that is called once if the transaction ends in any other way than a successful commit. */
  onRollback(callback: (reason: { end: TransactionEnd; error: unknown }) => void): void {
    this.#mustBeOpen('onRollback');
    this.#onRollback.push(callback);
  }

  /**
   * Applies all buffered writes atomically, and resolves when a majority of the replicas has synced them. The
   * transaction ends whether or not the commit succeeds.
   * @throws NOKV_CONFLICT if another write conflicts with the transaction. Nothing was written, and the transaction can
   * be run again.
   * @throws NOKV_TXN_DONE or NOKV_TXN_EXPIRED if the transaction has already ended.
   * @throws the errors of `ClusterClient.batch`, whose `outcome` says whether the writes may have been applied
   */
  commit(options: WriteOptions = {}): Promise<void> {
    try {
      this.#mustBeOpen('commit');
      this.modifies?.mustBeDone();
      const refused = this.strayWrites.refuseCommit(this, this.ticket !== undefined);
      if (refused !== undefined) return refused;
      checkOptions(options, new Set(['durability']));
      durabilityOf(options, 'disk');
    } catch (error) {
      return refusedCommit(error, this.#state, this.ticket !== undefined);
    }
    this.#state = 'committing';
    this.#abortScans();
    this.#outcome = this.#commit();
    if (this.layer !== undefined) this.#outcome = this.layer.track(this.#outcome);
    // `ClusterClient.transaction` gets the outcome from `conclude`, even if its function does not await this commit.
    // This method is not async, because it would then return another promise, whose rejection would be unhandled.
    if (this.ticket !== undefined) this.#outcome.catch(() => undefined);
    return this.#outcome;
  }

  async #commit(): Promise<void> {
    try {
      if (this.#checks !== undefined) await Promise.all(this.#checks);
      if (this.layer !== undefined) await this.layer.finish();
      if (this.#rootWrites !== undefined) await this.#rootWrites.finish();
      const { operations, deleted } = this.#writes;
      for (const [i, put] of operations.entries()) {
        if (put.type !== 'put' || put.sources === undefined) continue;
        if (this.#timeMs === 0) await this.#learnTime('commit', put);
        operations[i] = putAt(put, this.#timeMs);
      }
      if (this.#at !== undefined && operations.some(hasUpdate)) await this.#keepExpiries(operations);
      if (operations.length + deleted.list.length > 0) await this.#write(operations, deleted.list);
    } catch (error) {
      this.#fail(error);
      throw this.ticket === undefined ? atCaller(error) : error;
    }
    this.#finish('committed', undefined);
  }

  /**
   * Replaces each update of an expiring row that the transaction has read by one that has the row's expiry time. The
   * leader stores that put if the row has expired by the commit, so the row stays gone. The put of an atomic operation
   * holds only the operand, which watchers would see. If the commit validates the key anyway, the leader is therefore
   * also told to refuse it after the expiry.
   */
  async #keepExpiries(operations: RowOperation[]): Promise<void> {
    const expiries = await this.#expiriesAsRead(operations.filter(hasUpdate));
    for (const [i, put] of operations.entries()) {
      const expiresAt = expiries.get(put) ?? 0;
      if (put.type !== 'put' || expiresAt === 0) continue;
      const { family, key } = put;
      operations[i] = { ...put, ttlMs: 0, expiresAt };
      const isValidated = this.#isValidated || this.#readUpdates.has(rowName(family, key));
      if (isValidated && isAtomicOperation(put)) this.#reads.addKey(family, key, expiresAt);
    }
  }

  /**
   * Returns the expiry time with which the row of each update was read, or 0. It reads the times that were not recorded
   * again.
   */
  async #expiriesAsRead(updates: readonly RowOperation[]): Promise<Map<RowOperation, number>> {
    const expiries = new Map(updates.map((one) => [one, this.#expiringReads.expiryOf(rowName(one.family, one.key))]));
    const unknown = updates.filter((one) => expiries.get(one) === EXPIRY_UNKNOWN);
    for (const family of new Set(unknown.map((one) => one.family))) {
      const asked = unknown.filter((one) => one.family === family);
      const { values } = await this.#readStored(
        'commit',
        family,
        asked.map(({ key }) => key),
      );
      for (const [i, one] of asked.entries()) expiries.set(one, values[i]?.expiresAt ?? 0);
    }
    return expiries;
  }

  async #write(operations: readonly RowOperation[], clears: readonly RowRange[]): Promise<void> {
    const bytes = this.#writes.bytes;
    const at = this.#hasRead ? this.#at : undefined;
    // A transaction that has read nothing depends on no row, so no concurrent write can conflict with it.
    const isChecked = this.#options.detectConflicts && at !== undefined;
    // A range delete is a write of every key in the range, so it is validated at both isolation levels.
    for (const range of clears) this.#reads.addRange(range.family, range);
    const exclusive = operations.filter(
      (one) => !isAtomicOperation(one) || this.#readUpdates.has(rowName(one.family, one.key)),
    );
    const unchanged = isChecked ? this.#reads.dependencies(exclusive, at.version) : [];
    const start = at?.regionId === 0 ? { startTs: at.version } : {};
    const call = {
      kind: 'write',
      conditions: [],
      unchanged,
      operations,
      ...withRanges(clears),
      ...start,
    } as const;
    const result = await this.#send(call, bytes);
    const changed = result.kind === 'write' ? unchanged[result.unmet] : undefined;
    if (changed === undefined) return;
    const { family, rows } = changed;
    const isWrite =
      'key' in rows ? this.#writes.find(family, rows.key) !== undefined : clears.some((one) => one === rows);
    throw conflictOn('key' in rows ? rows.key : undefined, {
      reason: isWrite ? 'write' : 'key' in rows ? 'read' : 'range',
      startTs: changed.since,
      conflictTs: 0,
    });
  }

  #send(call: WriteCall, bytes: number): Promise<Result> {
    const [host, ticket] = [this.#host, this.ticket];
    if (this.attempt === undefined || ticket === undefined) return host.run('commit', call, bytes);
    return this.attempt.commit(ticket, call, (contention) => host.run('commit', call, bytes, contention));
  }

  /**
   * Ends the transaction and discards its writes. It does nothing if the transaction has already ended.
   * @throws TransactionDoneError while a commit is in progress
   */
  rollback(): void {
    if (this.#state === 'committing') this.#mustBeOpen('rollback');
    if (this.isOpen) this.#finish('rolled back', undefined);
  }

  /** Calls `rollback` at the end of a `using` block, if the transaction is still open. */
  [Symbol.dispose](): void {
    if (this.isOpen) this.#finish('rolled back', undefined);
  }

  /** @internal */
  run(ticket: Ticket): void {
    this.ticket = ticket;
  }

  /** @internal */
  async conclude(): Promise<void> {
    if (this.#state === 'open') return this.commit();
    if (this.#state === 'rolled back') return;
    if (this.#outcome === undefined) this.#mustBeOpen('commit');
    await this.#outcome;
  }

  /** @internal */
  hasFailedWith(error: unknown): boolean {
    return this.#state === 'failed' && this.#failure === error;
  }

  #finish(end: TransactionEnd, error: unknown): void {
    this.#state = end;
    this.#timer?.cancel();
    this.#host.release(this);
    this.attempt?.end();
    this.#abortScans();
    const calls =
      end === 'committed'
        ? this.#onCommit
        : this.#onRollback.map((call) => () => {
            call({ end, error });
          });
    for (const call of calls) {
      try {
        call();
      } catch (failure) {
        // A failing callback does not change the outcome of the transaction, so it is only logged.
        const { log } = this.#host.env;
        log.write('error', 'transaction callback failed', { message: String(failure) });
      }
    }
  }

  /** Makes the open scans fail. If they ended normally, the caller would take that for the end of the range. */
  #abortScans(): void {
    for (const scan of [...this.#scans]) {
      scan.abort(() => {
        this.#mustBeOpen('scan');
      });
    }
  }

  #mustWrite(call: string): void {
    this.#mustBeOpen(call);
    if (this.#options.readOnly) {
      throw new ReadOnlyError(`Cannot ${call}: the transaction is read-only`);
    }
  }

  /**
   * A read that the caller did not await, such as a prefetch, may have met a conflict. The caller needs that error to
   * retry.
   */
  #throwIfReadFailed(): void {
    if (this.#state === 'failed' && this.#outcome === undefined) throw this.#failure;
  }

  /** The layer also reads at the start of the commit, when it applies its last writes. */
  #mustBeOpen(call: string, isOfLayer = false): void {
    if (isOfLayer && this.#state === 'committing') return;
    this.#throwIfReadFailed();
    if (this.#state !== 'open') throw new TransactionDoneError(call, this.#state);
  }
}
