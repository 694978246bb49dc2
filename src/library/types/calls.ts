/**
 * The two generic interfaces from which all databases, clients, plain collections and their transactions derive. `T`
 * selects their options and results from the tables of shapes.ts. overloads.ts explains the pairs of overloads. This
 * file has only types.
 */

import type { ModifyOptions } from '../../engine/concurrency/modify.js';
import type { RangeEstimate } from '../../engine/estimate/range-estimate.js';
import type { RollbackReason } from '../../engine/txn/transaction.js';
import type { Given } from '../encoding/encoding.js';
import type { As, Asked, CallEncodings, Place, Range, SomeEncodings } from '../encoding/types.js';
import type { LockCalls } from '../locks/types.js';
import type { LiveList, LiveOptions } from '../queries/types.js';
import type {
  Awaitable,
  BufferedModify,
  BufferedWrites,
  Finds,
  KeyReads,
  Returned,
  RowMethods,
  Timing,
} from './overloads.js';
import type { EncodedOptions, InFamily, PlainOptions, Results } from './shapes.js';

/** The reads of a handle or of a transaction, as `P` says. `S` is the result of a scan without encodings of its own. */
interface Reads<K, V, T extends Timing, P extends 'handle' | 'transaction', S>
  extends
    KeyReads<K, V, T, PlainOptions<K, V>[T][P], EncodedOptions<K, V>[T][P]>,
    Finds<K, V, PlainOptions<K, V>[T][P]['find']> {
  /**
   * Returns the rows of a range in bytewise key order, from one snapshot. All given bounds apply, and a scan without
   * bounds covers the whole column family.
   *
   * `for...of` blocks the thread. In a server, use `for await` for a long scan, because it yields to the event loop.
   * Leaving either loop closes the scan. If you read with `next` or `take` and stop before the end, call `Scan.close`.
   * @example
   * ```ts
   * await db.put('user:1', 'Ada');
   * await db.put('user:2', 'Alan');
   * for (const { key, value } of db.scan({ prefix: 'user:' })) {
   *   console.log(key, value); // user:1 Ada, user:2 Alan
   * }
   * const [last] = db.scan({ prefix: 'user:', reverse: true, limit: 1 }).take(1);
   * console.log(last.value); // Alan
   * ```
   * @throws the errors of `get`, also while the rows are read
   * @cluster Iterate with `for await`. The rows fail with NOKV_CHANGED if the scan outlives the history window.
   */
  scan<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: EncodedOptions<As<K, KE>, V>[T][P]['scan'] & CallEncodings<KE, VE>,
  ): Results<As<K, KE>, As<V, VE>>[T]['scan'];
  scan(options?: PlainOptions<K, V>[T][P]['scan']): S;

  /**
   * Returns one page of the rows that `scan` would return, and a cursor for the next page. The cursor is undefined
   * after the last page. Pass it with the same range and direction. Each page reads its own snapshot. See
   * docs/guides/paging.md.
   * @example
   * ```ts
   * for (const name of ['ada', 'alan', 'grace']) await db.put(`user:${name}`, name);
   * const first = db.page({ prefix: 'user:', limit: 2 });
   * console.log(first.rows.map((row) => row.value)); // [ 'ada', 'alan' ]
   * const { rows, cursor } = db.page({ prefix: 'user:', limit: 2, cursor: first.cursor });
   * console.log(rows[0].value, cursor); // grace undefined
   * ```
   * @throws NOKV_INVALID if the cursor is malformed, or belongs to another collection, column family or direction.
   * @throws the errors of `get`
   */
  page<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: EncodedOptions<As<K, KE>, V>[T][P]['page'] & CallEncodings<KE, VE>,
  ): Results<As<K, KE>, As<V, VE>>[T]['page'];
  page(options?: PlainOptions<K, V>[T][P]['page']): Results<K, V>[T]['page'];
}

/** The results for which a client without encodings has types of its own. */
export type Streams = Record<'scan' | 'watch', unknown>;

/**
 * The calls of a database, a client or a plain collection, whose transactions have the type `Txn`. Each shape adds
 * `batch`, whose overloads differ, and `collection` and `define`, whose results derive from this interface.
 */
export interface HandleCalls<K, V, T extends Timing, Txn, R extends Streams = Results<K, V>[T]>
  extends
    Reads<K, V, T, 'handle', R['scan']>,
    RowMethods<K, V, Returned<RangeEstimate, T>, PlainOptions<K, V>[T]['handle'], EncodedOptions<K, V>[T]['handle']>,
    LockCalls<Txn>,
    Place<K, V> {
  /**
   * Streams the committed changes to a range in order, starting now or after the token `after`. The loop ends when the
   * database closes, and throws NOKV_CLOSED if it has not received the changes from before that call. See
   * docs/guides/watch.md.
   * @example
   * ```ts
   * const watch = db.watch({ prefix: 'user:' });
   * await db.put('user:1', 'Ada');
   * let token;
   * for await (const change of watch) {
   *   console.log(change.type, change.key); // put user:1
   *   token = change.token; // save it once the change is processed
   *   break;
   * }
   *
   * // Later, even after a restart, continue after the saved token.
   * await db.del('user:1');
   * for await (const change of db.watch({ prefix: 'user:', after: token })) {
   *   console.log(change.type, change.key); // del user:1
   *   break;
   * }
   * ```
   * @throws NOKV_HISTORY_GONE, from the loop, if the changes after the token are no longer retained.
   * @throws NOKV_INVALID, from the loop, if the token is from another database.
   * @throws NOKV_ENCODING, from the loop, if a change cannot be decoded.
   * @throws NOKV_READ_ONLY if the database is read-only, because only the writing process can watch.
   * @cluster Each change is delivered exactly once, also when nodes fail and when regions split, merge or move.
   * Concurrent writes of one key can arrive as one change, the last of them. A range delete arrives as a delete of each
   * row. A token is valid within the history window.
   */
  watch<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: EncodedOptions<As<K, KE>, V>[T]['handle']['watch'] & CallEncodings<KE, VE>,
  ): Results<As<K, KE>, As<V, VE>>[T]['watch'];
  watch(options?: PlainOptions<K, V>[T]['handle']['watch']): R['watch'];

  /**
   * Takes a snapshot of the whole database. All point reads, `scan`, `iterator`, `count` and `exportTables` accept it
   * as the option `snapshot`, and then see the state at the time of this call. Close it, because an open snapshot keeps
   * old versions on disk.
   * @example
   * ```ts
   * await db.put('price', 10);
   * const snapshot = db.snapshot();
   * await db.put('price', 12);
   * console.log(db.get('price', { snapshot })); // 10
   * snapshot.close();
   * ```
   * @cluster The snapshot has every write that was acknowledged before the call, and none that begins after the promise
   * has resolved. It stays readable beyond the history window. If the cluster has several regions and PD does not
   * respond, the call fails with NOKV_TIMEOUT.
   */
  snapshot(): Returned<Results<K, V>[T]['snapshot'], T>;

  /**
   * Begins a transaction, which the caller must end with `commit` or `rollback`. An open transaction keeps old versions
   * on disk. Prefer `transaction`, which ends it and retries conflicts. See docs/guides/transactions.md.
   * @example
   * ```ts
   * const txn = db.begin();
   * try {
   *   txn.put('visits', (txn.get('visits') ?? 0) + 1);
   *   await txn.commit();
   * } finally {
   *   txn.rollback(); // does nothing after the commit
   * }
   * console.log(db.get('visits')); // 1
   * ```
   * @throws NOKV_READ_ONLY if the database is read-only and the transaction is not.
   * @cluster No request is sent before the first read, which takes the snapshot.
   */
  begin(options?: PlainOptions<K, V>[T]['handle']['begin']): Txn;

  /**
   * Runs `fn` in a transaction, commits it, and resolves to the result of `fn`. After a conflict, `fn` runs again in a
   * new transaction, so it must have no side effects. If `fn` throws, the transaction is rolled back and the error is
   * rethrown.
   *
   * `fn` may be asynchronous, and may commit or roll back by itself. See docs/guides/transactions.md.
   * @example
   * ```ts
   * await db.put('account:1', 100);
   * const left = await db.transaction((txn) => {
   *   const balance = txn.get('account:1');
   *   if (balance < 10) throw new Error('Not enough money'); // rolls back
   *   txn.put('account:1', balance - 10);
   *   txn.add('account:2', 10);
   *   return balance - 10;
   * });
   * console.log(left); // 90
   * ```
   * @throws NOKV_CONFLICT if the last retry has conflicted too. Nothing was written.
   * @throws NOKV_INVALID if `fn` starts a write outside the transaction before its first `await`. Use `txn.in`.
   * @throws NOKV_TXN_EXPIRED if an attempt has outlived `timeoutMs`.
   * @throws NOKV_TXN_DONE if the database was closed while `fn` ran.
   * @throws the errors of `Transaction.commit`, and whatever `fn` throws
   * @cluster A read or the commit can fail with NOKV_TIMEOUT. If `error.outcome` is then `unknown`, the transaction may
   * have committed. A transaction that is running at `close` fails with NOKV_CLOSED.
   */
  transaction<Result>(
    fn: (transaction: Txn) => Result | Promise<Result>,
    options?: PlainOptions<K, V>[T]['handle']['transaction'],
  ): Promise<Result>;

  /**
   * Like `transaction`, but makes only one attempt.
   * @throws NOKV_CONFLICT after a conflict. Nothing was written.
   * @throws the other errors of `transaction`
   */
  update<Result>(
    fn: (transaction: Txn) => Result | Promise<Result>,
    options?: PlainOptions<K, V>[T]['handle']['update'],
  ): Promise<Result>;

  /**
   * Runs `fn` in a read-only transaction. The transaction ends when `fn` returns, or when the promise that `fn` returns
   * settles.
   */
  view<Result>(
    fn: (transaction: Txn) => T extends 'sync' ? Result : Result | Promise<Result>,
    options?: PlainOptions<K, V>[T]['handle']['view'],
  ): Returned<Result, T>;

  /** Returns the sorted names of the non-empty collections at this level, without their nested collections. */
  collections(): Returned<string[], T>;

  /**
   * Yields the first page of the rows that match a filter, and then each new state of that page: after a write, a
   * `clear`, an expiry or a failover. Every state is one snapshot, and a slow consumer gets only the newest. The loop
   * ends when the database or client closes. See docs/guides/lists.md.
   * @example
   * ```ts
   * await db.put('ticket:1', { status: 'open' });
   * const filter = (ticket) => ticket.status === 'open';
   * for await (const { rows } of db.live({ prefix: 'ticket:', filter, limit: 20 })) {
   *   console.log(rows.length); // 1, 0
   *   if (rows.length === 0) break;
   *   await db.put('ticket:1', { status: 'closed' });
   * }
   * ```
   * @throws NOKV_READ_ONLY if the database is read-only.
   * @throws NOKV_DENIED, from the loop, if the user may not read the range, or loses that grant.
   * @throws the errors of `find`, from the loop. The list itself retries after a timeout or a lost snapshot.
   */
  live<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: InFamily & Range<As<K, KE>> & LiveOptions<As<K, KE>, As<V, VE>> & SomeEncodings<KE, VE>,
  ): LiveList<As<K, KE>, As<V, VE>>;
  live(options?: InFamily & Range<K> & LiveOptions<K, V>): LiveList<K, V>;

  /**
   * Replaces the value of a row with the result of `fn` in a transaction, and resolves to the new value. If the row is
   * absent, it resolves to undefined without calling `fn`. The row keeps its expiry time unless the options set
   * another.
   *
   * `fn` may be asynchronous. After a conflict it runs again, so it must have no side effects. It sees your earlier
   * writes of the key, even if you have not awaited them. Inside a transaction, call the `modify` of that transaction.
   * See docs/reference/guarantees.md.
   * @example
   * ```ts
   * await db.put('ticket:1', { title: 'Crash', status: 'open' });
   * const closed = await db.modify('ticket:1', (ticket) => ({ ...ticket, status: 'closed' }));
   * console.log(closed.status); // closed
   * console.log(await db.modify('ticket:2', (ticket) => ticket)); // undefined
   * ```
   * @throws NOKV_INVALID if `fn` returns undefined, or a value that cannot be encoded. Nothing was written.
   * @throws NOKV_INVALID if `fn` returns a primitive or an array in place of an object, or a part of its argument.
   * Nothing was written.
   * @throws the errors of `get` and `transaction`
   */
  modify<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    fn: (value: As<V, VE>) => Awaitable<Given<As<V, VE>>>,
    options: ModifyOptions & SomeEncodings<KE, VE>,
  ): Promise<As<V, VE> | undefined>;
  modify(key: Given<K>, fn: (value: V) => Awaitable<Given<V>>, options?: ModifyOptions): Promise<V | undefined>;

  /**
   * Replaces the recorded encodings of this database or collection by those of this handle. It converts no row. With
   * bytes or custom encodings, it deletes the record. Other processes notice the change when they open the database or
   * connect again. See docs/guides/encodings.md.
   * @example
   * ```ts
   * await db.collection('cache', { valueEncoding: 'json' }).put('a', 1);
   * await db.collection('cache', { valueEncoding: 'bytes' }).clear();
   * const cache = db.collection('cache', { valueEncoding: 'msgpack' });
   * await cache.recordEncodings();
   * await cache.put('a', 2);
   * console.log(await cache.get('a')); // 2
   * ```
   * @throws the errors of `put`
   */
  recordEncodings(): Promise<void>;
}

/** The calls of a transaction of a database, a client or a plain collection. Each shape adds `in`. */
export interface TransactionCalls<K, V, T extends Timing>
  extends
    Reads<K, V, T, 'transaction', Results<K, V>[T]['scan']>,
    BufferedWrites<K, V, PlainOptions<K, V>[T]['transaction']>,
    BufferedModify<K, V, T extends 'async' ? 'async' : 'either'> {
  /** True until the transaction starts to commit, is rolled back, expires or fails. */
  readonly isOpen: boolean;

  /**
   * Creates a savepoint that `rollbackTo` can return to.
   * @throws NOKV_TXN_DONE if the transaction has ended.
   * @throws NOKV_TXN_TOO_LARGE if the savepoint would exceed the limit of the transaction.
   * @example
   * ```ts
   * await db.transaction((txn) => {
   *   txn.put('order:1', 'paid');
   *   const savepoint = txn.savepoint();
   *   txn.put('gift:1', 'mug');
   *   txn.rollbackTo(savepoint);
   * });
   * console.log(db.has('order:1'), db.has('gift:1')); // true false
   * ```
   */
  savepoint(): Results<K, V>[T]['savepoint'];

  /**
   * Undoes the writes to all collections since a savepoint. That savepoint stays valid, and later ones do not. Reads
   * since then still count for conflict detection.
   * @throws NokvError NOKV_INVALID if the savepoint is not valid in this transaction
   */
  rollbackTo(savepoint: Results<K, V>[T]['savepoint']): void;

  /**
   * Registers a callback that runs once the commit has succeeded. It receives the highest sequence number of the
   * writes.
   * @cluster The callback receives no argument.
   */
  onCommit(callback: T extends 'sync' ? (seq: number) => void : () => void): void;

  /** Registers a callback that runs if the transaction ends without committing. */
  onRollback(callback: (reason: RollbackReason) => void): void;

  /**
   * Applies all buffered writes atomically. The promise resolves once they are visible and have the requested
   * durability. The transaction ends whether or not the commit succeeds, unless an argument is invalid.
   *
   * A commit without writes waits until the `'disk'` writes that the transaction could read are synced. If the call
   * itself names `durability: 'disk'`, it syncs all earlier writes, like an empty batch.
   * @throws NOKV_CONFLICT if another write conflicts with the transaction. Nothing was written, and the transaction can
   * be run again.
   * @throws NOKV_TXN_DONE or NOKV_TXN_EXPIRED if the transaction has already ended.
   * @throws the errors of `Db.batch`
   * @cluster The promise resolves when a majority of the replicas has synced the writes. After an error, its `outcome`
   * says whether they may have been applied.
   */
  commit(options?: PlainOptions<K, V>[T]['transaction']['commit']): Promise<void>;

  /** Discards the writes. Does nothing if the transaction has ended. @throws TransactionDoneError during a commit */
  rollback(): void;

  /** Calls `rollback` at the end of a `using` block, if the transaction is still open. */
  [Symbol.dispose](): void;
}
