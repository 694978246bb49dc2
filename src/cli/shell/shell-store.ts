/**
 * The store behind `nokv shell`: a database or a cluster. The shell reads a database without a lock, and refreshes it
 * before each read. It opens the database for writing only for its writes and transactions (shell-target.ts).
 */

import type { FamilyName } from '../../engine/options.js';
import { createNodeEnv } from '../../env/node-env.js';
import type {
  AppView,
  EncodingFlags,
  RowCodec,
  RowSource,
  ShownPages,
  ShownRange,
  ShownRow,
  ViewFlags,
} from '../../tools/decoded-rows/app-view.js';
import { collectionNotes, type HiddenCollections, hideCollections } from '../../tools/decoded-rows/collection-notes.js';
import { formatPath, listCollections, type ListedCollection } from '../../tools/decoded-rows/collections.js';
import type { DefinedWriter } from '../../tools/decoded-rows/defined-writer.js';
import { definedWriterOf, mustKnowIfDefined, plainCheckOf } from '../../tools/decoded-rows/definitions.js';
import { openAppView, openRowCodec } from '../../tools/decoded-rows/open-view.js';
import { putNotes } from '../../tools/decoded-rows/put-notes.js';
import { refuseRawWrites } from '../../tools/decoded-rows/raw-writes.js';
import { mustKnowEncodings, recordIfNew, withEncodings } from '../../tools/decoded-rows/recorded-encodings.js';
import type { RowFilter } from '../../tools/filter/row-filter.js';
import { type RowSearch, searchView } from '../../tools/filter/row-search.js';
import { type FilterFlags, viewFilter } from '../../tools/filter/view-filter.js';
import { encodeListedRow } from '../../tools/json-lines/row-line.js';
import type { RowStore, RowWrite } from '../../tools/row-store/row-store.js';
import { readsOf } from '../../tools/row-store/transaction-reads.js';
import { keyCandidates, stringKeyCandidates } from './key-candidates.js';
import { ShellIndexes } from './shell-indexes.js';
import {
  type Access,
  type Loan,
  mustAllow,
  openShellTarget,
  type Refusal,
  type ShellPlace,
  type ShellTarget,
  type TransactionRows,
} from './shell-target.js';

/** The time limit of a search for tab-completion candidates. */
const CANDIDATES_MS = 100;
/** The shell has no merge of its own, so its notes name the command. */
const MERGE = 'nokv put --merge';

/**
 * Opens the store. It falls back to read-only access if the database is in use or belongs to a cluster node.
 * @throws the other errors of `open` and `connect`
 */
export async function openShellStore(place: ShellPlace): Promise<ShellRowStore> {
  const given = { ...place, 'column-family': place.columnFamily };
  // Bad flags are reported before a database is created.
  await openAppView(given);
  const opened = await openShellTarget(place);
  try {
    return new ShellRowStore(opened, await scopeOf(opened, given));
  } catch (error) {
    await opened.close();
    throw error;
  }
}

async function scopeOf({ rows }: ShellTarget, given: ViewFlags): Promise<Scope> {
  const flags = await withEncodings(rows, given);
  // A transaction of a workdir can read indexes only if it begins after this call.
  if (flags.isDefined === true) await rows.openPlace?.();
  return {
    columnFamily: flags['column-family'] ?? 'default',
    flags,
    view: await openAppView(flags),
    codec: await openRowCodec(flags),
    mustStayPlain: plainCheckOf(rows, flags),
  };
}

/** The rows that the shell works on. It reads them through `view`, and writes them through `codec`. */
interface Scope {
  readonly columnFamily: FamilyName;
  readonly flags: ViewFlags;
  readonly view: AppView;
  readonly codec: RowCodec;
  readonly mustStayPlain: () => Promise<void>;
}

type NamedCollection = ListedCollection & { readonly text: string };

async function listed(source: RowSource, { columnFamily }: Scope, signal: AbortSignal): Promise<NamedCollection[]> {
  const paths = await listCollections(source, columnFamily, signal);
  return paths.map((one) => ({ ...one, text: formatPath(one.path) }));
}

function hidden(
  source: RowSource,
  { flags, columnFamily }: Scope,
  range: ShownRange,
): Promise<HiddenCollections | undefined> {
  return hideCollections(source, flags, { ...range, columnFamily }, '"use NAME" switches to a collection');
}

export class ShellRowStore {
  readonly place: string;
  /** The reason why the shell could not write when it started. */
  readonly refusal: Refusal | undefined;
  readonly view: AppView;
  readonly #opened: ShellTarget;
  readonly #scope: Scope;
  /** The writer of a defined collection, for each time that the database was opened for writing. */
  readonly #writers = new WeakMap<RowStore, DefinedWriter | undefined>();
  /** True once the flags have sufficed for a put. The rows that the shell adds must not change that. */
  #knowsEncodings = false;

  constructor(opened: ShellTarget, scope: Scope) {
    this.place = opened.name;
    this.refusal = opened.refusal;
    this.view = scope.view;
    this.#opened = opened;
    this.#scope = scope;
  }

  /** The path of the collection as text. It is empty at the top level. */
  get shownPath(): string {
    return formatPath(this.selection.collection ?? []);
  }

  /** Returns the JSON of a row whose key and value the view has decoded. */
  decodedJson(row: ShownRow, isKeyOnly: boolean): string {
    return encodeListedRow(row, isKeyOnly);
  }

  /** The collection and its encodings. */
  get selection(): EncodingFlags {
    return this.#scope.flags;
  }

  /**
   * Returns a store for another collection. Both stores share the database, so only one of them is closed.
   * @throws (rejects) as `openAppView` and `withEncodings`
   */
  async use(selection: EncodingFlags): Promise<ShellRowStore> {
    const { flags, columnFamily } = this.#scope;
    const given = {
      ...selection,
      redis: flags.redis,
      'redis-db': flags['redis-db'],
      'assume-plain': flags['assume-plain'],
      'column-family': columnFamily,
    };
    await openAppView(given);
    this.#opened.follow?.();
    return new ShellRowStore(this.#opened, await scopeOf(this.#opened, given));
  }

  /** Returns the filter for the rows of this collection. @throws as `viewFilter` */
  filterOf(given: FilterFlags): RowFilter | undefined {
    return viewFilter({ ...this.#scope.flags, ...given });
  }

  indexes(): Promise<ShellIndexes> {
    this.#opened.follow?.();
    return Promise.resolve(new ShellIndexes(this.#opened.rows, this.#scope));
  }

  hideCollections(range: ShownRange): Promise<HiddenCollections | undefined> {
    this.#opened.follow?.();
    return hidden(this.#opened.rows, this.#scope, range);
  }

  get(key: Uint8Array): Promise<ShownRow | undefined> {
    this.#opened.follow?.();
    return this.view.get(this.#opened.rows, key, this.#scope.columnFamily);
  }

  scan(range: ShownRange, search?: RowSearch): ShownPages {
    this.#opened.follow?.();
    const { columnFamily } = this.#scope;
    return searchView(this.view, this.#opened.rows, { ...range, columnFamily }, search);
  }

  /**
   * Call it before a put, or without `value` before a delete, also within a transaction. @throws (rejects) NokvError
   * NOKV_INVALID
   */
  async checkWrite(verb: string, keys: readonly Uint8Array[], value?: Uint8Array): Promise<void> {
    this.#opened.followOthers?.();
    const { codec, flags } = this.#scope;
    if (!this.#knowsEncodings) {
      await mustKnowEncodings(this.#opened.rows, flags, verb, value === undefined ? 'keys' : 'rows');
      this.#knowsEncodings = value !== undefined;
    }
    mustKnowIfDefined(flags, verb);
    const stored = keys.map((key) => codec.storedKey(key));
    await refuseRawWrites(this.#opened.rows, flags, value === undefined ? 'delete' : 'put', stored);
    await this.#scope.mustStayPlain();
  }

  /** @throws NokvError NOKV_READ_ONLY if the flags of the shell forbid writes */
  mustBeWritable(verb: string): void {
    if (this.refusal?.isLasting === true) mustAllow(verb, this.refusal);
  }

  /** Resolves to the notes of `putNotes`. */
  put(key: Uint8Array, value: Uint8Array, ttlMs: number): Promise<string[]> {
    const { columnFamily, codec, flags } = this.#scope;
    const options = { columnFamily, ...(ttlMs > 0 ? { ttlMs } : {}) };
    const row = { key: codec.storedKey(key), value: codec.storedValue(value, key) };
    return this.#write('put', async (rows, writer) => {
      const notes = await putNotes(rows, flags, row.key, row.value, { merge: MERGE });
      if (writer !== undefined) {
        await writer.batch([{ type: 'put', ...row, ...options }]);
      } else {
        await recordIfNew(rows, flags);
        await rows.put(row.key, row.value, options);
      }
      return notes;
    });
  }

  del(keys: readonly Uint8Array[]): Promise<void> {
    const { columnFamily, codec } = this.#scope;
    const deletes = keys.map((key) => ({
      type: 'del' as const,
      key: codec.storedKey(key),
      columnFamily,
    }));
    return this.#write('del', (rows, writer) => (writer ?? rows).batch(deletes));
  }

  async #write<T>(verb: string, write: (rows: RowStore, writer: DefinedWriter | undefined) => Promise<T>): Promise<T> {
    const loan = await this.#opened.borrow();
    try {
      mustAllow(verb, loan.refusal);
      return await write(loan.rows, await this.#writerOf(loan));
    } finally {
      loan.giveBack();
    }
  }

  async #writerOf({ rows, refusal }: Access): Promise<DefinedWriter | undefined> {
    if (refusal === undefined && !this.#writers.has(rows)) {
      this.#writers.set(rows, await definedWriterOf(rows, this.#scope.flags));
    }
    return this.#writers.get(rows);
  }

  collections(signal: AbortSignal): Promise<NamedCollection[]> {
    this.#opened.follow?.();
    return listed(this.#opened.rows, this.#scope, signal);
  }

  /** Returns the notes about the rows that the shell's flags hide. */
  notes(): Promise<string[]> {
    const { columnFamily, flags } = this.#scope;
    return collectionNotes(this.#opened.rows, flags, { columnFamily }, false);
  }

  /** If the shell cannot write now, the transaction only reads. */
  async begin(): Promise<ShellRowTransaction> {
    const loan = await this.#opened.borrow();
    try {
      const writer = await this.#writerOf(loan);
      this.#opened.follow?.();
      // Under snapshot isolation, a commit would not notice a new index, or a claim that another writer has made.
      const transaction = loan.begin(writer ? { isolation: 'serializable' } : {});
      // The check reads the database of the transaction, because the shell's reader follows only before a command.
      const mustStayPlain = plainCheckOf(loan.rows, this.#scope.flags);
      return new ShellRowTransaction(transaction, loan, { ...this.#scope, mustStayPlain }, writer);
    } catch (error) {
      loan.giveBack();
      throw error;
    }
  }

  /**
   * Runs a line of a script. If the script has written, it keeps the workdir meanwhile, so that its next write is not
   * refused. `run` may release the workdir earlier by calling `letGo`.
   */
  async keepingWriter<T>(run: (letGo: () => void) => Promise<T>): Promise<T> {
    let kept = this.#opened.keepWriter?.();
    const letGo = (): void => {
      kept?.();
      kept = undefined;
    };
    try {
      return await run(letGo);
    } finally {
      letGo();
    }
  }

  /**
   * Lets go of the database at once, unless a write or a transaction is using it. @throws (rejects) the errors of
   * `Db.close`
   */
  release(): Promise<void> {
    return this.#opened.release();
  }

  /** True while the application may have to wait for this process. */
  get isHolding(): boolean {
    return this.#opened.isHolding();
  }

  async collectionNames(parent: readonly string[], signal: AbortSignal): Promise<string[]> {
    const within = (await this.collections(signal)).filter(({ path }) => parent.every((name, i) => path[i] === name));
    return [...new Set(within.flatMap(({ path }) => path[parent.length] ?? []))];
  }

  async indexNames(): Promise<string[]> {
    return (await (await this.indexes()).list()).map(({ name }) => name);
  }

  candidates(prefix: Uint8Array): Promise<readonly Uint8Array[]> {
    if (this.selection['key-encoding'] === 'ordered') return stringKeyCandidates(this, prefix);
    // The start of a JSON text is not a key.
    if (this.view.isKeyJson === true) return Promise.resolve([]);
    const { clock } = createNodeEnv();
    const endMs = clock.monotonicMs() + CANDIDATES_MS;
    return keyCandidates(this, prefix, () => clock.monotonicMs() > endMs);
  }

  close(): Promise<void> {
    return this.#opened.close();
  }
}

export class ShellRowTransaction {
  readonly #transaction: TransactionRows;
  readonly #loan: Loan;
  readonly #store: RowStore;
  readonly #reads: RowSource;
  readonly #scope: Scope;
  readonly #writeDefined: ReturnType<DefinedWriter['writerIn']> | undefined;
  /**
   * The last write to a defined collection, which may outlast its line after Ctrl-C. If it fails, later writes and the
   * commit fail.
   */
  #lastWrite: Promise<unknown> = Promise.resolve();
  #hasPlainWrites = false;

  /** The transaction gives the loan back when it ends. */
  constructor(transaction: TransactionRows, loan: Loan, scope: Scope, writer?: DefinedWriter) {
    this.#transaction = transaction;
    this.#loan = loan;
    this.#store = loan.rows;
    this.#reads = readsOf(transaction, loan.rows.notes);
    this.#writeDefined = writer?.writerIn(transaction);
    this.#scope = scope;
  }

  get(key: Uint8Array): Promise<ShownRow | undefined> {
    return this.#scope.view.get(this.#reads, key, this.#scope.columnFamily);
  }

  scan(range: ShownRange, search?: RowSearch): ShownPages {
    const { columnFamily, view } = this.#scope;
    return searchView(view, this.#reads, { ...range, columnFamily }, search);
  }

  /** Resolves to the notes of `putNotes`. */
  async put(key: Uint8Array, value: Uint8Array, ttlMs: number): Promise<string[]> {
    mustAllow('put', this.#loan.refusal);
    const { columnFamily, codec, flags } = this.#scope;
    const options = { columnFamily, ...(ttlMs > 0 ? { ttlMs } : {}) };
    const row = { key: codec.storedKey(key), value: codec.storedValue(value, key) };
    const notes = await putNotes(this.#reads, flags, row.key, row.value, { merge: MERGE, isInTransaction: true });
    if (this.#writeDefined !== undefined) {
      await this.#serially(this.#writeDefined, [{ type: 'put', ...row, ...options }]);
    } else {
      this.#transaction.put(row.key, row.value, options);
      this.#hasPlainWrites = true;
    }
    return notes;
  }

  del(keys: readonly Uint8Array[]): Promise<void> {
    mustAllow('del', this.#loan.refusal);
    const { columnFamily, codec } = this.#scope;
    // All keys are encoded first, so that an invalid one deletes nothing.
    const deletes = keys.map((key) => ({ type: 'del' as const, key: codec.storedKey(key) }));
    if (this.#writeDefined !== undefined) return this.#serially(this.#writeDefined, deletes);
    for (const { key } of deletes) this.#transaction.del(key, { columnFamily });
    this.#hasPlainWrites = true;
    return Promise.resolve();
  }

  /** A refused write, such as a duplicate, buffers nothing and leaves the transaction usable. */
  async #serially(write: ReturnType<DefinedWriter['writerIn']>, operations: readonly RowWrite[]): Promise<void> {
    const written = this.#lastWrite.then(() => write(operations));
    this.#lastWrite = written;
    const refusal = await written;
    if (refusal !== undefined) throw refusal;
  }

  collections(signal: AbortSignal): Promise<NamedCollection[]> {
    return listed(this.#reads, this.#scope, signal);
  }

  async indexes(): Promise<ShellIndexes> {
    await this.#lastWrite;
    return new ShellIndexes(this.#store, this.#scope, this.#transaction);
  }

  /** The search reads outside the transaction, so that writes to the collections do not conflict with it. */
  hideCollections(range: ShownRange): Promise<HiddenCollections | undefined> {
    return hidden(this.#store, this.#scope, range);
  }

  async commit(): Promise<void> {
    try {
      await this.#lastWrite;
      if (this.#hasPlainWrites) await this.#scope.mustStayPlain();
    } catch (error) {
      this.rollback();
      throw error;
    }
    try {
      await this.#transaction.commit();
    } finally {
      this.#loan.giveBack();
    }
  }

  rollback(): void {
    this.#transaction.rollback();
    this.#loan.giveBack();
  }
}
