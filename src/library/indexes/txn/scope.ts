/**
 * The state of the defined collections in one transaction, which all of its views share.
 *
 * A write must read the old row and its claims, but `put` returns nothing. An embedded transaction therefore applies
 * each write at once. On a cluster the writes wait in a log, and are applied together before the next read of a defined
 * collection and before the commit. On both, a refused write fails the whole transaction, even if the function catches
 * its error. Only a rollback to an earlier savepoint clears that failure.
 */

import { andThen, type Awaitable } from '../../../base/awaitable.js';
import { atCaller, rangeError, throwAtCaller, TransactionTooLargeError, typeError } from '../../../base/errors.js';
import { MIB } from '../../../base/limits.js';
import type { TransactionLayer } from '../../../base/rows/transaction-layer.js';
import type { CollectionKeys } from '../collection-keys.js';
import { copied } from '../copied-argument.js';
import type { ByteTransaction, IndexHost, ReadRow, RowAccess } from '../host.js';
import type { PendingWrites } from '../open-collections.js';
import { mustFitRows, mustFitState } from '../read/definition-check.js';
import { untilSettled, writesOf } from '../write/collection-writes.js';
import { type ReadAhead, IndexedRowWriter } from '../write/row-writer.js';
import type { Write } from '../write/writes.js';

/**
 * The limit on the memory of the log. It far exceeds the size of a commit, because the log keeps every write of a key.
 */
const LOG_BYTES_MAX = 256 * MIB;
/** The memory of a write in the log, apart from its key and its value. */
const LOGGED_BYTES = 256;

interface Logged {
  readonly keys: CollectionKeys;
  readonly write: Write;
}

/** The writer of one collection, which is valid until the next rollback. */
interface Writing {
  readonly writer: IndexedRowWriter;
  readonly rollbacks: number;
  /**
   * On a cluster, the changes of the running step. They reach the buffer together, so no savepoint separates a row from
   * its entries.
   */
  readonly staged: (() => void)[];
}

/**
 * The state at a savepoint. The first `length` writes of `log` were waiting, so a rollback removes their effects too.
 */
interface Mark {
  readonly log: readonly Logged[];
  readonly length: number;
  readonly logBytes: number;
  readonly failure: { readonly error: unknown } | undefined;
}

/** The state at a savepoint that is older than the scope. */
const START: Mark = { log: [], length: 0, logBytes: 0, failure: undefined };

const bytesOf = ({ key, value }: Write): number => LOGGED_BYTES + key.length + (value?.length ?? 0);

export class Scope implements TransactionLayer {
  readonly host: IndexHost;
  readonly transaction: ByteTransaction;
  /**
   * The queues that were clearing at the call of the transaction. If they are unknown, any running clear may be an
   * earlier one.
   */
  clearingAtCall: readonly PendingWrites[] | undefined = undefined;
  /** The queues of the collections that the transaction has used before their clears had ended. */
  #clearing: Set<PendingWrites> | undefined = undefined;
  /**
   * The collections to which a manual transaction has written. It takes its place among the clears at the call of its
   * commit.
   */
  #written: Set<CollectionKeys> | undefined = undefined;
  /** The queue of a clear for which the commit has had to wait. */
  #heldBy: PendingWrites | undefined = undefined;
  /** Undefined until the first write. */
  #rows: RowAccess | undefined = undefined;
  /** The writers by the description of their collection, so that two handles of a collection share one. */
  readonly #writers = new Map<string, Writing>();
  /**
   * The writes that are not in the buffer of the transaction yet. Marks share this array, so it only grows or is
   * replaced.
   */
  #log: Logged[] = [];
  #logBytes = 0;
  /** The number of writes at the start of the log that belong to a step. */
  #scheduled = 0;
  /** Resolves when the steps that have started are over. It never rejects. */
  #tail: Promise<unknown> | undefined = undefined;
  #marks: WeakMap<object, Mark> | undefined = undefined;
  /** Counts the calls of `rollbackTo`, each of which cancels the steps that have started. */
  #rollbacks = 0;
  #failure: Mark['failure'] = undefined;
  #ahead: ReadAhead | undefined = undefined;
  /** The handles that have checked their definition in this transaction. A running check is its promise. */
  #checks: Map<CollectionKeys, Promise<void> | undefined> | undefined = undefined;

  private constructor(host: IndexHost, transaction: ByteTransaction) {
    this.host = host;
    this.transaction = transaction;
  }

  static of(host: IndexHost, transaction: ByteTransaction): Scope {
    const { layer } = transaction;
    return layer instanceof Scope ? layer : (transaction.layer = new Scope(host, transaction));
  }

  /** Records that a transaction of `database` uses a collection, and returns its scope. @throws RangeError */
  static join(keys: CollectionKeys, transaction: ByteTransaction, database: object): Scope {
    mustBeOf(keys, database);
    const scope = Scope.of(keys.host, transaction);
    if (scope.clearingAtCall?.length !== 0 && transaction.isOpen) scope.#noteClear(writesOf(keys));
    return scope;
  }

  #noteClear(queue: PendingWrites): void {
    if (this.transaction.ticket?.awaitedQueues?.has(queue) === true) return;
    if (this.clearingAtCall?.includes(queue) ?? queue.isClearing) (this.#clearing ??= new Set()).add(queue);
  }

  get hasWrites(): boolean {
    return this.#rows !== undefined;
  }

  get isTooEarly(): boolean {
    return this.#clearing !== undefined;
  }

  async untilCleared(): Promise<void> {
    const queues = [...(this.#clearing ?? [])];
    const { ticket } = this.transaction;
    if (ticket !== undefined) {
      // The clear may wait in line for a key of this transaction.
      ticket.leave();
      for (const queue of queues) (ticket.awaitedQueues ??= new Set()).add(queue);
    }
    await untilSettled(this.host, queues);
  }

  /**
   * @throws TransactionDoneError, ReadOnlyError, RangeError, TransactionTooLargeError; in an embedded database, the
   * errors of `flush`
   */
  write(keys: CollectionKeys, write: Write): void {
    this.#rows = this.transaction.rowsForLayer(write.value === undefined ? 'del' : 'put');
    if (this.transaction.ticket === undefined) (this.#written ??= new Set()).add(keys);
    if (this.host.isEmbedded) this.#mustNotHaveFailed();
    try {
      if (this.host.isEmbedded) mustAccept(this.#writingOf(keys).writer.apply([[write]]) as Error[]);
      else this.#append({ keys, write });
    } catch (error) {
      this.#failure ??= { error };
      throw atCaller(error);
    }
  }

  /** Returns a token for the last write of a row, which may still wait in the log, or undefined if there is none. */
  ownWrite(key: Buffer, id: string): unknown {
    const buffered = this.transaction.ownWrite(key);
    const covers = ({ write }: Logged): boolean =>
      write.end === undefined ? write.id === id : write.id <= id && key.compare(write.end) < 0;
    return this.#log.findLast(covers) ?? buffered;
  }

  /**
   * Reads a row together with the definition, and keeps both for the write of that row. It requires a new serializable
   * transaction, whose commit validates both reads, and which makes no other write.
   */
  async readAhead(keys: CollectionKeys, key: Buffer): Promise<ReadRow | undefined> {
    const [row, definition] = await this.transaction.getEntries([key, keys.definitionKey]);
    mustFitRows(keys, definition?.value, row !== undefined);
    this.#ahead = { key, row, definition: definition?.value };
    // A decoded value may share these bytes, and the caller may change it in place.
    return row && { ...row, value: Buffer.from(row.value) };
  }

  /**
   * Checks once that the rows of the snapshot have the form of a handle. The read that follows in an ended transaction
   * reports that itself. @throws (rejects on a cluster) as `mustFitState`
   */
  checkRows(keys: CollectionKeys): Awaitable<void> {
    if (this.hasChecked(keys) || !this.transaction.isOpen) return this.#checks?.get(keys);
    const checking = andThen(this.transaction.getEntry(keys.definitionKey), (found) =>
      andThen(mustFitState(keys, found?.value, this.transaction), () => this.noteChecked(keys)),
    );
    if (!(checking instanceof Promise)) return undefined;
    (this.#checks ??= new Map()).set(keys, checking);
    checking.catch(() => this.#checks?.delete(keys));
    return checking;
  }

  /** True if the check of a handle has passed or is running. */
  hasChecked(keys: CollectionKeys): boolean {
    return this.#checks?.has(keys) === true;
  }

  noteChecked(keys: CollectionKeys): void {
    (this.#checks ??= new Map()).set(keys, undefined);
  }

  #append(logged: Logged): void {
    const bytes = this.#logBytes + bytesOf(logged.write);
    if (bytes > LOG_BYTES_MAX) throw new TransactionTooLargeError({ bytes, bytesMax: LOG_BYTES_MAX });
    this.#log.push(logged);
    this.#logBytes = bytes;
  }

  #writingOf(keys: CollectionKeys): Writing {
    const known = this.#writers.get(keys.description);
    // An older writer remembers rows and claims that a rollback may have undone.
    if (known?.rollbacks === this.#rollbacks) return known;
    const rows = this.#rows as RowAccess;
    const staged: Writing['staged'] = [];
    const writer = new IndexedRowWriter(keys, this.host.isEmbedded ? rows : staging(rows, staged));
    if (known !== undefined) writer.succeed(known.writer);
    else writer.ahead = this.#ahead;
    const writing = { writer, rollbacks: this.#rollbacks, staged };
    this.#writers.set(keys.description, writing);
    return writing;
  }

  /** Applies the waiting writes. @throws (rejects) the error of the first write that this transaction has refused */
  flush(): Awaitable<void> {
    if (this.#log.length > this.#scheduled) {
      const [writes, rollbacks] = [this.#log.slice(this.#scheduled), this.#rollbacks];
      this.#scheduled = this.#log.length;
      void this.serially(() => this.#apply(writes, rollbacks));
    }
    return andThen(this.#tail, () => this.#mustNotHaveFailed());
  }

  hasFailedWith(error: unknown): boolean {
    return this.#failure !== undefined && this.#failure.error === error;
  }

  #mustNotHaveFailed(): void {
    if (this.#failure === undefined) return;
    // An embedded write has thrown its error already, with the stack of that write.
    throw this.host.isEmbedded ? this.#failure.error : atCaller(this.#failure.error);
  }

  /** Moves the first writes of the log into the buffer of the transaction. */
  async #apply(writes: readonly Logged[], rollbacks: number): Promise<void> {
    if (this.#failure !== undefined || rollbacks !== this.#rollbacks) return;
    const calls = new Map<Writing, Write[][]>();
    for (const { keys, write } of writes) {
      const writing = this.#writingOf(keys);
      if (!calls.has(writing)) calls.set(writing, []);
      calls.get(writing)?.push([write]);
    }
    try {
      const refusals = await Promise.all([...calls].map(async ([one, own]) => one.writer.apply(own)));
      if (rollbacks !== this.#rollbacks) return;
      refusals.forEach(mustAccept);
      for (const writing of calls.keys()) bufferStaged(writing);
      this.#log = this.#log.slice(writes.length);
      this.#scheduled -= writes.length;
      for (const { write } of writes) this.#logBytes -= bytesOf(write);
    } catch (error) {
      if (rollbacks === this.#rollbacks) this.#failure ??= { error };
    }
  }

  mark(savepoint: object): void {
    const log = this.#log;
    const mark = { log, length: log.length, logBytes: this.#logBytes, failure: this.#failure };
    (this.#marks ??= new WeakMap()).set(savepoint, mark);
  }

  rollbackTo(savepoint: object): void {
    const { log, length, logBytes, failure } = this.#marks?.get(savepoint) ?? START;
    this.#log = log.slice(0, length);
    this.#logBytes = logBytes;
    this.#failure = failure;
    this.#scheduled = 0;
    this.#rollbacks++;
  }

  /** Runs a step of several reads after the earlier steps, so that no write is applied in the middle of it. */
  serially<T>(step: () => Awaitable<T>): Awaitable<T> {
    const result = andThen(this.#tail, step);
    if (result instanceof Promise) this.#tail = result.catch(() => undefined);
    return result;
  }

  /** Runs a read of rows after the writes so far. */
  readRows<A extends unknown[], T>(read: (...args: A) => T, ...args: A): Awaitable<T> {
    const flushed = this.flush();
    if (!(flushed instanceof Promise)) return read(...args);
    const own = copied(args);
    return this.#uninterrupted(flushed.then(() => read(...own)));
  }

  /** Runs a read of an index after the writes so far. */
  readIndex<T>(read: (argument: unknown) => Awaitable<T>, argument: unknown): Awaitable<T> {
    const own = this.host.isEmbedded ? argument : copied(argument);
    const flushed = this.flush();
    // The step below awaits this promise, but only in a later turn.
    if (flushed instanceof Promise) flushed.catch(() => undefined);
    return this.#uninterrupted(this.serially(() => andThen(flushed, () => read(own))));
  }

  /** Fails a read that `rollbackTo` has interrupted, because it may have seen parts of two states. */
  #uninterrupted<T>(read: Awaitable<T>): Awaitable<T> {
    if (!(read instanceof Promise) || !this.hasWrites) return read;
    const rollbacks = this.#rollbacks;
    return read.finally(() => {
      if (rollbacks !== this.#rollbacks) {
        throw typeError('Cannot read a defined collection: await the read before rollbackTo');
      }
    });
  }

  /**
   * A clear would delete the rows of a commit that overtakes it, so a transaction that cannot begin again waits here.
   */
  finish(): Awaitable<void> {
    this.#written?.forEach((keys) => this.#noteClear(writesOf(keys)));
    const cleared = this.isTooEarly && this.hasWrites ? this.untilCleared() : undefined;
    if (cleared !== undefined) [this.#heldBy] = this.#clearing ?? [];
    this.#clearing = undefined;
    return andThen(cleared, () => this.flush());
  }

  track(commit: Promise<void>): Promise<void> {
    if (this.host.isEmbedded && this.#heldBy === undefined) return commit;
    const { commits } = this.host.open;
    const forget = (): void => void commits.delete(ended);
    const ended = commit.then(forget, forget);
    commits.add(ended);
    this.#heldBy?.syncAfter?.(ended);
    // If the caller does not await the commit, its failure must remain an unhandled rejection.
    return commit.catch(throwAtCaller);
  }
}

/** Returns `rows` with writes that only collect their changes in `staged`. */
function staging(rows: RowAccess, staged: (() => void)[]): RowAccess {
  return {
    ...rows,
    put: (key, value, expiry) => void staged.push(() => rows.put(key, value, expiry)),
    del: (key) => void staged.push(() => rows.del(key)),
  };
}

function bufferStaged({ writer, staged }: Writing): void {
  try {
    for (const change of staged.splice(0)) change();
  } catch (error) {
    throw writer.explained(error);
  }
}

function mustAccept(refusals: readonly (Error | undefined)[]): void {
  for (const refusal of refusals) if (refusal !== undefined) throw refusal;
}

/** @throws RangeError unless the collection belongs to this database or client */
export function mustBeOf({ host }: CollectionKeys, database: object): void {
  if (host.database !== database) throw rangeError('Cannot use collection: it belongs to another database');
}
