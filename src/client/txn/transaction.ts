/**
 * A transaction on a cluster: reads of one moment, writes that are kept until the commit, and one write at the end that the leader takes
 * only if nobody was in its way. Nothing is locked, and nothing is on the stores until then. docs/reference/client.md
 */
import { detach } from '../../base/bytes.js';
import type { Env, Timer } from '../../base/env.js';
import {
  ConflictError,
  hasCode,
  ReadOnlyError,
  type TransactionEnd,
  TransactionDoneError,
} from '../../base/errors.js';
import { encodeKey } from '../../engine/key.js';
import {
  checkNames,
  expiryOf,
  familyOf,
  isLimit,
  type Key,
  type Value,
  valueBytes,
} from '../../engine/requests.js';
import { shownKey } from '../../engine/shown-key.js';
import type { Attempted } from '../../engine/txn/attempts.js';
import type {
  Call,
  FoundValue,
  ReadMoment,
  Result,
  RowOperation,
} from '../../rpc/messages/calls.js';
import { ClusterScan, ownValue, type ScanPlan } from '../cluster-scan.js';
import { isEmptyRange, type KeyRange, keyRangeOf } from '../../engine/key-range.js';
import { type ClusterSavepoint, OwnWrites } from './write-buffer.js';
import { ReadSet } from './read-set.js';
import { TransactionScan } from './transaction-scan.js';
import type { ClusterReadOptions, ClusterScanOptions } from '../options.js';

/** snapshot: what it writes, nobody else has written since. serializable: nor what it has read. */
export type ClusterIsolation = 'snapshot' | 'serializable';

export interface ClusterBeginOptions {
  /** Refuses writes, and never conflicts. Default false. */
  readonly readOnly?: boolean;
  /** Default: the setting of the cluster, which is `serializable` in new clusters (docs/operations/upgrading.md). */
  readonly isolation?: ClusterIsolation;
  /** Ends it when it is open for longer, milliseconds; 0, the default: never. */
  readonly timeoutMs?: number;
  /** false: commits whatever others have written; the last writer wins. Default true. */
  readonly detectConflicts?: boolean;
}

export interface TransactionPutOptions extends ClusterReadOptions {
  /** Milliseconds from the commit on after which the key is gone. */
  readonly ttlMs?: number;
  /** Wall time in milliseconds at which the key is gone. */
  readonly expiresAt?: number;
}

export interface ReadValues {
  readonly values: readonly (FoundValue | undefined)[];
  readonly at: ReadMoment;
}

/** What a client lends. */
export interface TransactionHost {
  readonly env: Pick<Env, 'clock' | 'log' | 'simulation'>;
  run(name: string, call: Call, bytes: number): Promise<Result>;
  /** A copy. @throws as the embedded database */
  keyBytes(family: number, key: Key): Uint8Array;
  /** Reads keys at a snapshot. */
  read(
    name: string,
    family: number,
    keys: readonly Uint8Array[],
    at: ReadMoment,
  ): Promise<ReadValues>;
  /** Takes a snapshot of the present that is valid for all keys, and reads these keys at it. */
  readFirst(name: string, family: number, keys: readonly Uint8Array[]): Promise<ReadValues>;
  /** What can be read at a moment stays for this reader, until `release`. */
  hold(reader: object, at: ReadMoment): void;
  release(reader: object): void;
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
]);
const PUT_NAMES = new Set(['columnFamily', 'ttlMs', 'expiresAt']);

export class ClusterTransaction implements Attempted<object> {
  readonly #host: TransactionHost;
  readonly #options: Required<ClusterBeginOptions>;
  readonly #writes: OwnWrites;
  /** Empty unless the commit validates reads. */
  readonly #reads: ReadSet;
  readonly #scans: Set<TransactionScan>;
  readonly #onCommit: (() => void)[];
  readonly #onRollback: ((reason: { end: TransactionEnd; error: unknown }) => void)[];
  readonly #timer: Timer | undefined;
  /** That of all reads: as the first one finds it. */
  #moment: Promise<ReadMoment> | undefined;
  #at: ReadMoment | undefined;
  #state: 'open' | 'committing' | TransactionEnd;
  #outcome: Promise<void> | undefined;
  #failure: unknown;
  #isRun: boolean;

  /** Made by `ClusterClient.begin()`. */
  constructor(host: TransactionHost, options: Required<ClusterBeginOptions>) {
    this.#host = host;
    this.#options = options;
    this.#writes = new OwnWrites();
    this.#reads = new ReadSet();
    this.#scans = new Set();
    this.#onCommit = [];
    this.#onRollback = [];
    this.#moment = undefined;
    this.#at = undefined;
    this.#state = 'open';
    this.#outcome = undefined;
    this.#failure = undefined;
    this.#isRun = false;
    const { timeoutMs } = options;
    this.#timer =
      timeoutMs === 0
        ? undefined
        : host.env.clock.setTimer(timeoutMs, () => {
            if (this.isOpen) this.#finish('expired', undefined);
          });
  }

  get isOpen(): boolean {
    return this.#state === 'open';
  }

  /** Own writes first, else what was there at the moment of the first read. @throws (rejects) TransactionDoneError; as `db.get` */
  async get(key: Key, options: ClusterReadOptions = {}): Promise<Uint8Array | undefined> {
    const [value] = await this.getMany([key], options);
    return value;
  }

  /** The values of several keys, in their order. */
  async getMany(
    keys: readonly Key[],
    options: ClusterReadOptions = {},
  ): Promise<(Uint8Array | undefined)[]> {
    const found = await this.#read('get', keys, options);
    return found.map((one) => (one === undefined ? undefined : ownValue(one.value)));
  }

  /** Is there a value? */
  async has(key: Key, options: ClusterReadOptions = {}): Promise<boolean> {
    const [found] = await this.#read('has', [key], options);
    return found !== undefined;
  }

  async #read(
    call: string,
    given: readonly Key[],
    options: ClusterReadOptions,
  ): Promise<(FoundValue | undefined)[]> {
    this.#mustBeOpen(call);
    checkNames(options, READ_NAMES);
    const family = familyOf(options);
    const keys = given.map((key) => this.#host.keyBytes(family, key));
    const own = keys.map((key) => this.#writes.find(family, key));
    const asked = keys.filter((_, i) => own[i] === undefined);
    const values = asked.length === 0 ? [] : await this.#stored(call, family, asked);
    this.#mustBeOpen(call);
    let next = 0;
    return own.map((write) => {
      if (write === undefined) return values[next++];
      return write.type === 'del' ? undefined : { value: write.value, expiresAt: write.expiresAt };
    });
  }

  async #stored(
    call: string,
    family: number,
    keys: readonly Uint8Array[],
  ): Promise<readonly (FoundValue | undefined)[]> {
    const { values } = await this.#readStored(call, family, keys);
    if (this.#isValidated) {
      for (const [i, key] of keys.entries()) {
        this.#reads.addKey(family, key, values[i]?.expiresAt ?? 0);
      }
    }
    return values;
  }

  #readStored(call: string, family: number, keys: readonly Uint8Array[]): Promise<ReadValues> {
    const moment = this.#moment;
    if (moment !== undefined) {
      return this.#answerOf(moment.then((at) => this.#host.read(call, family, keys, at)));
    }
    const reading = this.#host.readFirst(call, family, keys);
    this.#setMoment(reading.then(({ at }) => at));
    return this.#answerOf(reading);
  }

  /** A region that cannot show the moment of the transaction is a conflict: it can be repeated, at another moment. */
  async #answerOf<T>(reading: Promise<T>): Promise<T> {
    try {
      return await reading;
    } catch (cause) {
      const startTs = this.#at?.version ?? 0;
      const error = hasCode(cause, 'NOKV_CHANGED')
        ? new ConflictError({ reason: 'history', key: null, startTs, conflictTs: 0 })
        : cause;
      if (error instanceof ConflictError && this.isOpen) this.#fail(error);
      throw error;
    }
  }

  #fail(error: unknown): void {
    this.#failure = error;
    this.#finish('failed', error);
  }

  #setMoment(moment: Promise<ReadMoment>): void {
    this.#moment = moment;
    moment.then(
      (at) => {
        this.#at = at;
        if (this.isOpen) this.#host.hold(this, at);
      },
      () => {
        // The next read begins it.
        if (this.#moment === moment) this.#moment = undefined;
      },
    );
  }

  get #isValidated(): boolean {
    const { isolation, detectConflicts, readOnly } = this.#options;
    return isolation === 'serializable' && detectConflicts && !readOnly;
  }

  /**
   * Sets a key at the commit; copies key and value.
   * @throws TransactionDoneError, ReadOnlyError, TransactionTooLargeError, TypeError, RangeError
   */
  put(key: Key, value: Value, options: TransactionPutOptions = {}): void {
    this.#mustWrite('put');
    checkNames(options, PUT_NAMES);
    const family = familyOf(options);
    const bytes = valueBytes(value);
    const { ttlMs = 0, expiresAt = 0 } = options;
    // The checks of `db.put`, except that 0 means no expiry here, and that ttlMs overrides expiresAt.
    if (ttlMs !== 0) expiryOf({ ttlMs }, this.#host.env.clock.nowMs());
    if (expiresAt !== 0) expiryOf({ expiresAt }, 0);
    const own = detach(bytes, 0, bytes.length);
    const row = { family, key: this.#host.keyBytes(family, key), value: own };
    this.#writes.add({ type: 'put', ...row, ttlMs, expiresAt });
  }

  /** Deletes a key at the commit; fine when it is not there. @throws as put */
  del(key: Key, options: ClusterReadOptions = {}): void {
    this.#mustWrite('del');
    checkNames(options, READ_NAMES);
    const family = familyOf(options);
    this.#writes.add({ type: 'del', family, key: this.#host.keyBytes(family, key) });
  }

  /** As `db.scan`, with the own writes that there are now. Ends with the transaction. */
  scan(options: ClusterScanOptions = {}): TransactionScan {
    this.#mustBeOpen('scan');
    const family = familyOf(options, SCAN_NAMES);
    const { limit = Number.POSITIVE_INFINITY, reverse = false, keysOnly = false } = options;
    if (!isLimit(limit)) throw new RangeError('Cannot scan: limit must be an integer from 0');
    const range = keyRangeOf(options);
    const plan = { ...range, family, isReverse: reverse, isKeysOnly: keysOnly, limit };
    const scan = new TransactionScan({
      plan,
      own: this.#writes.within(family, range),
      open: (rows) => this.#openScan({ ...plan, limit: rows }),
      onEnd: (ended, looked) => {
        this.#scans.delete(ended);
        this.#noteRange(family, looked);
      },
    });
    this.#scans.add(scan);
    return scan;
  }

  async #openScan(plan: ScanPlan): Promise<ClusterScan> {
    if (this.#moment === undefined) {
      this.#setMoment(this.#host.readFirst('scan', plan.family, []).then(({ at }) => at));
    }
    const at = await this.#moment;
    this.#mustBeOpen('scan');
    const run = (call: Call): Promise<Result> => this.#answerOf(this.#host.run('scan', call, 0));
    return new ClusterScan(run, plan, at, this.#host.env.simulation);
  }

  #noteRange(family: number, rows: KeyRange): void {
    if (!this.#isValidated || isEmptyRange(rows) || this.#at === undefined) return;
    this.#reads.addRange(family, rows);
  }

  /** Remembers the writes so far. @throws TransactionDoneError */
  savepoint(): ClusterSavepoint {
    this.#mustBeOpen('savepoint');
    return this.#writes.savepoint();
  }

  /** Takes back every write since; the savepoint stays. What was read stays read. @throws NokvError NOKV_INVALID */
  rollbackTo(savepoint: ClusterSavepoint): void {
    this.#mustBeOpen('rollbackTo');
    this.#writes.rollbackTo(savepoint);
  }

  /** Called once when it is committed. */
  onCommit(callback: () => void): void {
    this.#mustBeOpen('onCommit');
    this.#onCommit.push(callback);
  }

  /** Called once when it ends in any other way. */
  onRollback(callback: (reason: { end: TransactionEnd; error: unknown }) => void): void {
    this.#mustBeOpen('onRollback');
    this.#onRollback.push(callback);
  }

  /**
   * Writes everything or nothing; the transaction is over either way. Resolves when it is on the disks of most nodes.
   * @throws ConflictError (rejects): nothing was written, run it again; others as `db.batch`, with `outcome`
   */
  async commit(options: object = {}): Promise<void> {
    this.#mustBeOpen('commit');
    checkNames(options, new Set(['durability']));
    this.#state = 'committing';
    this.#abortScans();
    this.#outcome = this.#commit();
    // Who runs it awaits `conclude`.
    if (this.#isRun) this.#outcome.catch(() => undefined);
    await this.#outcome;
  }

  async #commit(): Promise<void> {
    try {
      const operations = this.#writes.operations;
      if (operations.length > 0) await this.#write(operations);
    } catch (error) {
      this.#fail(error);
      throw error;
    }
    this.#finish('committed', undefined);
  }

  async #write(operations: readonly RowOperation[]): Promise<void> {
    const bytes = this.#writes.bytes;
    const at = this.#at;
    // Without a read there is nothing that another write could make wrong.
    const isChecked = this.#options.detectConflicts && at !== undefined;
    const unchanged = isChecked ? this.#reads.dependencies(operations, at.version) : [];
    const start = at?.regionId === 0 ? { start: at.version } : {};
    const call = { kind: 'write', conditions: [], unchanged, operations, ...start } as const;
    const result = await this.#host.run('commit', call, bytes);
    const changed = result.kind === 'write' ? unchanged[result.unmet] : undefined;
    if (changed === undefined) return;
    const { family, rows } = changed;
    const isWrite = 'key' in rows && this.#writes.find(family, rows.key) !== undefined;
    throw new ConflictError({
      reason: isWrite ? 'write' : 'key' in rows ? 'read' : 'range',
      key: 'key' in rows ? shownKey(encodeKey(family, rows.key)) : null,
      startTs: changed.since,
      conflictTs: 0,
    });
  }

  /** Drops the writes. Does nothing when it is over. @throws TransactionDoneError while it is being committed */
  rollback(): void {
    if (this.#state === 'committing') this.#mustBeOpen('rollback');
    if (this.isOpen) this.#finish('rolled back', undefined);
  }

  [Symbol.dispose](): void {
    if (this.isOpen) this.#finish('rolled back', undefined);
  }

  run(): void {
    this.#isRun = true;
  }

  async conclude(): Promise<void> {
    if (this.#state === 'open') return this.commit();
    if (this.#state === 'rolled back') return;
    if (this.#outcome === undefined) this.#mustBeOpen('commit');
    await this.#outcome;
  }

  hasFailedWith(error: unknown): boolean {
    return this.#state === 'failed' && this.#failure === error;
  }

  #finish(end: TransactionEnd, error: unknown): void {
    this.#state = end;
    this.#timer?.cancel();
    this.#host.release(this);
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
        // What it was told is true all the same.
        const { log } = this.#host.env;
        log.write('error', 'transaction callback failed', { message: String(failure) });
      }
    }
  }

  /** A scan that its transaction ends must fail: a normal end would look like the end of its range. */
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

  #mustBeOpen(call: string): void {
    // A read that nobody awaits, such as a prefetched page, may have met a conflict. The caller needs that error to run again.
    if (this.#state === 'failed' && this.#outcome === undefined) throw this.#failure;
    if (this.#state !== 'open') throw new TransactionDoneError(call, this.#state);
  }
}
