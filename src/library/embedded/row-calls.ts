/**
 * The public row methods of the embedded database, its collections and its transactions. overloads.ts explains the
 * pairs of overloads, and declares those that the cluster client has too.
 */

import type { WriteOptions } from '../../base/arguments/types.js';
import type { Change, Watch, WatchOptions } from '../../base/rows/change.js';
import type { RangeEstimate } from '../../engine/estimate/range-estimate.js';
import type { Snapshot } from '../../engine/read-state/snapshot.js';
import type { GetOptions, ReadOptions } from '../../engine/requests.js';
import type { BeginOptions } from '../../engine/txn/oracle.js';
import type { TransactionOptions, UpdateOptions } from '../../engine/txn/run.js';
import type {
  Transaction as EngineTransaction,
  TxnDeleteOptions,
  TxnReadOptions,
} from '../../engine/txn/transaction.js';
import type { VersionsOptions } from '../../engine/txn/versions.js';
import type { Given } from '../encoding/encoding.js';
import type { As, Asked, CallEncodings, CollectionEncodings, TypedEncodings } from '../encoding/types.js';
import type { LockCalls } from '../locks/types.js';
import type { Page } from '../queries/page-types.js';
import type { HandleCalls } from '../types/database.js';
import type { BufferedModify, BufferedWrites, Finds, KeyReads, RowMethods } from '../types/overloads.js';
import type { HasView, ViewBox, ViewOf } from '../types/view-types.js';
import type { ClearOptions } from './clear.js';
import type { CountOptions } from './count.js';
import type { OperationThatFitsItsCollection, OperationIn, OwnOperation } from './operations.js';
import type {
  CountRange,
  DbIterator,
  DeleteOptions,
  DeleteRangeOptions,
  IteratorOptions,
  KeyRange,
  KeyVersion,
  PageOptions,
  Place,
  PutOptions,
  Scan,
  ScanOptions,
  TxnPutOptions,
} from './types.js';

interface RowOptions<K, V> {
  put: PutOptions<V>;
  del: DeleteOptions<V>;
  deleteRange: DeleteRangeOptions;
  range: KeyRange<K>;
  clearOptions: ClearOptions;
  countRange: CountRange<K>;
  countOptions: CountOptions;
}
interface BufferedOptions<K> {
  put: TxnPutOptions;
  del: TxnDeleteOptions;
  deleteRange: TxnDeleteOptions;
  range: KeyRange<K>;
}
/** The options that `find` shares with a scan, apart from the range. */
type FindScan = Pick<ScanOptions, 'columnFamily' | 'keysOnly' | 'snapshot' | 'version'>;
type WatchRange<K> = KeyRange<K> & Pick<WatchOptions, 'after' | 'signal'>;

/**
 * The read methods. `R` is the type of the read options, and `Past` names the options that a transaction does not
 * accept.
 */
interface Reads<K, V, R, Past extends string = never>
  extends KeyReads<K, V, 'sync', { get: R & Omit<GetOptions, Past>; read: R }>, Finds<K, V, Omit<FindScan, Past>> {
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
   */
  scan<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: Omit<ScanOptions<As<K, KE>>, Past> & CallEncodings<KE, VE>,
  ): Scan<As<K, KE>, As<V, VE>>;
  scan(options?: Omit<ScanOptions<K>, Past>): Scan<K, V>;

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
    options: Omit<PageOptions<As<K, KE>>, Past> & CallEncodings<KE, VE>,
  ): Page<As<K, KE>, As<V, VE>>;
  page(options?: Omit<PageOptions<K>, Past>): Page<K, V>;

  /**
   * Returns a cursor that moves in both directions over one snapshot of a range. It is not on a row until `first`,
   * `last` or a seek is called. Close it when you are done.
   * @example
   * ```ts
   * for (const key of ['a', 'c', 'e']) await db.put(key, 1);
   * const iterator = db.iterator();
   * if (iterator.seek('b')) console.log(iterator.key); // c
   * if (iterator.prev()) console.log(iterator.key); // a
   * iterator.close();
   * ```
   * @throws the errors of `get`, also while the iterator moves
   */
  iterator<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: Omit<IteratorOptions<As<K, KE>>, Past> & CallEncodings<KE, VE>,
  ): DbIterator<As<K, KE>, As<V, VE>>;
  iterator(options?: Omit<IteratorOptions<K>, Past>): DbIterator<K, V>;
}

/** The methods that databases and collections share. */
export interface RowCalls<K, V>
  extends
    Reads<K, V, ReadOptions>,
    RowMethods<K, V, RangeEstimate, RowOptions<K, V>>,
    LockCalls<Transaction<K, V>>,
    HandleCalls<K, V, 'sync'>,
    Place<K, V> {
  /**
   * Applies all operations atomically and in order, so the last write of a key wins. The keys and values are copied
   * before the call returns.
   *
   * - `{ type: 'put', key, value }` takes the options of `put`.
   * - `{ type: 'del', key }` takes the options of `del`.
   * - `{ type: 'deleteRange', start, end }` takes the options of `deleteRange`.
   * - `{ type: 'add', key, value }` takes the options of `add`, and `value` is the operand. The types `min` and `max`
   *   work alike.
   *
   * An operation takes no `durability` of its own. With `in: collection`, it applies to that collection. All conditions
   * must hold in the state before the batch, and all TTLs count from one instant.
   * @example
   * ```ts
   * await db.batch([
   *   { type: 'put', key: 'order:1', value: { cents: 450 }, ifAbsent: true },
   *   { type: 'add', key: 'revenue', value: 450 },
   *   { type: 'del', key: 'cart:1' },
   * ]);
   * console.log(db.get('revenue')); // 450
   * ```
   * @throws NOKV_CONFLICT if a condition does not hold. Nothing was written.
   * @throws the errors of `put`, `add` and `deleteRange`
   */
  batch<const P extends readonly unknown[]>(
    operations: readonly [...{ [I in keyof P]: OperationIn<P[I], K, V> }],
    options?: WriteOptions,
  ): Promise<void>;
  batch<KE extends Asked = undefined, VE extends Asked = undefined>(
    operations: readonly OwnOperation<As<K, KE>, As<V, VE>>[],
    options: WriteOptions & CallEncodings<KE, VE>,
  ): Promise<void>;
  batch(operations: readonly OperationThatFitsItsCollection<K, V>[], options?: WriteOptions): Promise<void>;
  // The first overload is repeated. The first attempt decides the inferred type of a nested generic call such as
  // `rows.map(…)`, and TypeScript 7 explains only the last attempt, which must name the wrong field of a row.
  batch<const P extends readonly unknown[]>(
    operations: readonly [...{ [I in keyof P]: OperationIn<P[I], K, V> }],
    options?: WriteOptions,
  ): Promise<void>;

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
   */
  watch<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: WatchRange<As<K, KE>> & CallEncodings<KE, VE>,
  ): Watch<Change<As<K, KE>, As<V, VE>>>;
  watch(options?: WatchRange<K>): Watch<Change<K, V>>;

  /**
   * Yields the stored versions of a key as of this call, newest first, including deletes. Compaction may have dropped
   * old versions, but it keeps custom versions and those that an open snapshot sees. The generator pins its data until
   * it finishes or `return()` is called.
   */
  versions<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: VersionsOptions & CallEncodings<KE, VE>,
  ): Generator<KeyVersion<As<V, VE>>, void, void>;
  versions(key: Given<K>, options?: VersionsOptions): Generator<KeyVersion<V>, void, void>;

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
   */
  snapshot(): Snapshot;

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
   */
  begin(options?: BeginOptions): Transaction<K, V>;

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
   */
  transaction<T>(fn: (transaction: Transaction<K, V>) => T | Promise<T>, options?: TransactionOptions): Promise<T>;

  /**
   * Like `transaction`, but makes only one attempt.
   * @throws NOKV_CONFLICT after a conflict. Nothing was written.
   * @throws the other errors of `transaction`
   */
  update<T>(fn: (transaction: Transaction<K, V>) => T | Promise<T>, options?: UpdateOptions): Promise<T>;

  /**
   * Runs `fn` in a read-only transaction. The transaction ends when `fn` returns, or when the promise that `fn` returns
   * settles.
   */
  view<T>(fn: (transaction: Transaction<K, V>) => T, options?: Omit<BeginOptions, 'readOnly' | 'isolation'>): T;

  /**
   * Returns a collection: a named key space with the same calls for rows, transactions, watches and locks. It inherits
   * the encodings that `options` does not set. A collection is only a key prefix, so it needs no creating or closing.
   * See docs/guides/encodings.md.
   * @example
   * ```ts
   * const users = db.collection('users');
   * const emails = db.collection('emails', { valueEncoding: 'utf8' });
   * await db.batch([
   *   { type: 'put', in: users, key: 'u1', value: { name: 'Ada' } },
   *   { type: 'put', in: emails, key: 'ada@example.com', value: 'u1' },
   * ]);
   * console.log(emails.get('ada@example.com')); // u1
   * console.log(db.has('u1')); // false
   * ```
   * @throws NOKV_INVALID if the name does not have 1 to 1,024 bytes, if an encoding is unknown, or if `define` has
   * created the collection.
   */
  collection<KE extends Asked = undefined, VE extends Asked = undefined>(
    name: string,
    options?: CallEncodings<KE, VE>,
  ): Collection<As<K, KE>, As<V, VE>>;
  collection<CK extends K, CV extends V>(name: string): Collection<CK, CV>;
  collection<CK, CV>(name: string, options: CollectionEncodings<K, V, CK, CV>): Collection<CK, CV>;
  collection<CK, CV>(name: string, options: TypedEncodings<CK, CV>): Collection<CK, CV>;

  /** Returns the sorted names of the non-empty collections at this level, without their nested collections. */
  collections(): string[];
}

/** A named key space within a database. `Db.collection` returns it. */
export interface Collection<K = Uint8Array, V = Uint8Array> extends RowCalls<K, V> {
  /** The name that was passed to `collection`. */
  readonly name: string;
}

type EngineCalls = Omit<
  EngineTransaction,
  keyof Reads<unknown, unknown, unknown> | keyof BufferedWrites<unknown, unknown, BufferedOptions<unknown>>
>;

/**
 * A group of reads and writes that commits atomically. Its reads see one snapshot and its own writes, and its writes
 * are buffered until the commit. A scan sees only the writes that were made before it opened.
 *
 * `Db.transaction` and `Db.begin` create a transaction. See docs/guides/transactions.md.
 * @throws NOKV_TXN_DONE or NOKV_TXN_EXPIRED from every read and write after the transaction has ended.
 */
export interface Transaction<K = Uint8Array, V = Uint8Array>
  extends
    EngineCalls,
    BufferedWrites<K, V, BufferedOptions<K>>,
    BufferedModify<K, V, 'either'>,
    Reads<K, V, TxnReadOptions, 'snapshot' | 'version' | 'reuse'> {
  /**
   * Returns a view of this transaction that reads and writes the rows of a collection, or of a database that was opened
   * with encodings. For a defined collection, the view is a `DefinedTransaction`. For an index, it has the calls of
   * `IndexReads`.
   * @example
   * ```ts
   * const users = db.collection('users');
   * await db.transaction((txn) => {
   *   txn.in(users).put('u1', { name: 'Ada' });
   *   txn.add('user count', 1);
   * });
   * console.log(users.get('u1').name); // Ada
   * ```
   */
  in<CK, CV, B extends ViewBox = [unknown]>(place: Place<CK, CV> | HasView<B>): ViewOf<B, Transaction<CK, CV>>;

  /**
   * Like `deleteRange`, but takes the bounds of a scan. Without a range, deletes all keys. @throws the errors of `put`
   */
  clear<KE extends Asked = undefined>(
    range: KeyRange<As<K, KE>> & CallEncodings<KE, Asked>,
    options?: Pick<TxnDeleteOptions, 'version'>,
  ): void;
  clear(range?: KeyRange<K>, options?: Pick<TxnDeleteOptions, 'version'>): void;
}
