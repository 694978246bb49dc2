/**
 * The store behind `nokv shell`: a database or a cluster. If another process has the database open and does not share it, the shell
 * opens it read-only and refreshes it before each read.
 */
import { ChangedError, LockedError, ModeError } from '../../base/errors.js';
import { type Db, openDb } from '../../engine/db.js';
import type { FamilyName } from '../../engine/options.js';
import { createNodeEnv } from '../../env/node-env.js';
import { DbRows } from './db-rows.js';
import { keyCandidates } from './key-candidates.js';
import type { RowStore } from './row-store.js';
import type {
  AppView,
  RowCodec,
  RowSource,
  ShownPages,
  ShownRange,
  ShownRow,
  ViewFlags,
} from '../app-data/app-view.js';
import { collectionNotes } from '../app-data/collection-notes.js';
import { type CollectionPath, formatPath, listCollections } from '../app-data/collections.js';
import { EncodingGuard } from '../app-data/encoding-guard.js';
import { isRedisView, openAppView, openRowCodec } from '../app-data/open-view.js';
import { type ReadingTransaction, readsOf } from './transaction-reads.js';
import { type RowPlace, workdirOf } from './open-rows.js';
import { openWorkdir, type OwnOptions } from '../../api/open-workdir.js';

export interface ShellPlace extends RowPlace, ViewFlags {
  readonly columnFamily: FamilyName;
  readonly isReadOnly: boolean;
  readonly optionsFile: string | undefined;
  /** The options for a database that is opened for writing. */
  readonly own: OwnOptions;
}

export interface Refusal {
  readonly reason: string;
  readonly hint: string;
}

/** The transaction methods that databases and clusters have in common. */
interface TransactionRows extends ReadingTransaction {
  put(
    key: Uint8Array,
    value: Uint8Array,
    options: { columnFamily: FamilyName; ttlMs?: number },
  ): void;
  del(key: Uint8Array, options: { columnFamily: FamilyName }): void;
  commit(): Promise<void>;
  rollback(): void;
}

/** The time limit of a search for tab-completion candidates. */
const CANDIDATES_MS = 100;
const REFRESHES_MAX = 5;

/**
 * Opens the store. It falls back to read-only access if the database is in use or belongs to a cluster node.
 * @throws the other errors of `open` and `connect`
 */
export async function openShellStore(place: ShellPlace): Promise<ShellRowStore> {
  const { columnFamily } = place;
  const flags = { ...place, 'column-family': columnFamily };
  const scope = {
    columnFamily,
    flags,
    view: await openAppView(place),
    codec: await openRowCodec(place),
  };
  const refusal = isRedisView(place) ? REDIS_ONLY : place.isReadOnly ? READ_ONLY : undefined;
  if (place.cluster !== undefined) {
    const { connectTo } = await import('../../client/connect-to.js');
    const { ClusterRows } = await import('./cluster-rows.js');
    const client = await connectTo(place);
    const rows = new ClusterRows(client, 1);
    const begin = (): TransactionRows => client.begin();
    return new ShellRowStore({ rows, begin, name: place.cluster, refusal }, scope);
  }
  const workdir = workdirOf(place);
  if (refusal === undefined) {
    try {
      const db = await openWorkdir(workdir, place.optionsFile, place.own);
      const begin = (): TransactionRows => db.begin();
      return new ShellRowStore({ rows: new DbRows(db), begin, name: workdir, refusal }, scope);
    } catch (error) {
      const found = refusalOf(error);
      if (found === undefined) throw error;
      return followed(scope, workdir, found);
    }
  }
  return followed(scope, workdir, refusal);
}

const READ_ONLY: Refusal = {
  reason: 'this shell is read-only',
  hint: 'Start it without --read-only',
};

const REDIS_ONLY: Refusal = {
  reason: 'this shell shows Redis keys',
  hint: 'Write them with a Redis client, through "nokv redis"',
};

function refusalOf(error: unknown): Refusal | undefined {
  if (error instanceof LockedError) {
    return {
      reason: `${String(error.details['holder'])} has the database open`,
      hint:
        'Write through that process: by a Redis client to "nokv redis", by --cluster to a node. ' +
        'Or stop it, and start the shell again',
    };
  }
  if (error instanceof ModeError) {
    return {
      reason: 'the directory belongs to a node of a cluster',
      hint: 'Write to the cluster: nokv shell --cluster HOST:PORT',
    };
  }
  return undefined;
}

async function followed(scope: Scope, workdir: string, refusal: Refusal): Promise<ShellRowStore> {
  const db = await openDb(createNodeEnv(), workdir, { readOnly: true });
  const begin = (): TransactionRows => db.begin({ readOnly: true });
  const follow = (): void => refresh(db);
  return new ShellRowStore({ rows: new DbRows(db), begin, follow, name: workdir, refusal }, scope);
}

/** Catches up with the writing process, and tries again if the files change during the refresh. */
function refresh(db: Db): void {
  for (let attempt = 1; ; attempt++) {
    try {
      db.refresh();
      return;
    } catch (error) {
      if (!(error instanceof ChangedError) || attempt === REFRESHES_MAX) throw error;
    }
  }
}

interface Opened {
  readonly rows: RowStore;
  readonly begin: () => TransactionRows;
  /** Catches up with the writer of a database that was opened read-only. */
  readonly follow?: () => void;
  readonly name: string;
  readonly refusal: Refusal | undefined;
}

/** The rows that the shell works on. It reads them through `view`, and writes them through `codec`. */
interface Scope {
  readonly columnFamily: FamilyName;
  readonly flags: ViewFlags;
  readonly view: AppView;
  readonly codec: RowCodec;
}

interface ListedCollection {
  readonly path: CollectionPath;
  readonly text: string;
}

async function listed(
  source: RowSource,
  { columnFamily }: Scope,
  signal: AbortSignal,
): Promise<ListedCollection[]> {
  const paths = await listCollections(source, columnFamily, signal);
  return paths.map((path) => ({ path, text: formatPath(path) }));
}

export class ShellRowStore {
  readonly place: string;
  readonly refusal: Refusal | undefined;
  readonly view: AppView;
  readonly #opened: Opened;
  readonly #guard: EncodingGuard;
  readonly #scope: Scope;

  constructor(opened: Opened, scope: Scope) {
    this.place = opened.name;
    this.refusal = opened.refusal;
    this.view = scope.view;
    this.#opened = opened;
    this.#guard = new EncodingGuard(opened.rows, scope.flags);
    this.#scope = scope;
  }

  get(key: Uint8Array): Promise<ShownRow | undefined> {
    this.#opened.follow?.();
    return this.view.get(this.#opened.rows, key, this.#scope.columnFamily);
  }

  scan(range: ShownRange): ShownPages {
    this.#opened.follow?.();
    return this.view.scan(this.#opened.rows, { ...range, columnFamily: this.#scope.columnFamily });
  }

  /** Call it before a put, or without `value` before a delete, also within a transaction. @throws (rejects) as `EncodingGuard.check` */
  async checkEncodings(
    verb: string,
    keys: readonly Uint8Array[],
    value?: Uint8Array,
  ): Promise<void> {
    const { codec } = this.#scope;
    const writes = keys.map((key) => ({
      key: codec.storedKey(key),
      ...(value === undefined ? {} : { value: codec.storedValue(value, key) }),
    }));
    await this.#guard.check(verb, writes);
  }

  put(key: Uint8Array, value: Uint8Array, ttlMs: number): Promise<void> {
    const { columnFamily, codec } = this.#scope;
    const options = { columnFamily, ...(ttlMs > 0 ? { ttlMs } : {}) };
    return this.#opened.rows.put(codec.storedKey(key), codec.storedValue(value, key), options);
  }

  del(keys: readonly Uint8Array[]): Promise<void> {
    const { columnFamily, codec } = this.#scope;
    return this.#opened.rows.batch(
      keys.map((key) => ({ type: 'del' as const, key: codec.storedKey(key), columnFamily })),
    );
  }

  collections(signal: AbortSignal): Promise<ListedCollection[]> {
    this.#opened.follow?.();
    return listed(this.#opened.rows, this.#scope, signal);
  }

  /** Returns the notes about the rows that the shell's flags hide. */
  notes(flags: ViewFlags): Promise<string[]> {
    const { columnFamily } = this.#scope;
    return collectionNotes(this.#opened.rows, flags, { columnFamily }, false);
  }

  begin(): ShellRowTransaction {
    this.#opened.follow?.();
    const transaction = this.#opened.begin();
    return new ShellRowTransaction(
      transaction,
      readsOf(transaction, this.#opened.rows.notes),
      this.#scope,
    );
  }

  candidates(prefix: Uint8Array): Promise<readonly Uint8Array[]> {
    // The start of a JSON text is not a key.
    if (this.view.isKeyJson === true) return Promise.resolve([]);
    const { clock } = createNodeEnv();
    const endMs = clock.monotonicMs() + CANDIDATES_MS;
    return keyCandidates(this, prefix, () => clock.monotonicMs() > endMs);
  }

  close(): Promise<void> {
    return this.#opened.rows.close();
  }
}

export class ShellRowTransaction {
  readonly #transaction: TransactionRows;
  readonly #reads: RowSource;
  readonly #scope: Scope;

  constructor(transaction: TransactionRows, reads: RowSource, scope: Scope) {
    this.#transaction = transaction;
    this.#reads = reads;
    this.#scope = scope;
  }

  get(key: Uint8Array): Promise<ShownRow | undefined> {
    return this.#scope.view.get(this.#reads, key, this.#scope.columnFamily);
  }

  scan(range: ShownRange): ShownPages {
    const { columnFamily, view } = this.#scope;
    return view.scan(this.#reads, { ...range, columnFamily });
  }

  put(key: Uint8Array, value: Uint8Array, ttlMs: number): Promise<void> {
    const { columnFamily, codec } = this.#scope;
    const options = { columnFamily, ...(ttlMs > 0 ? { ttlMs } : {}) };
    this.#transaction.put(codec.storedKey(key), codec.storedValue(value, key), options);
    return Promise.resolve();
  }

  del(keys: readonly Uint8Array[]): Promise<void> {
    const { columnFamily, codec } = this.#scope;
    // All keys are encoded first, so that an invalid one deletes nothing.
    for (const key of keys.map((one) => codec.storedKey(one)))
      this.#transaction.del(key, { columnFamily });
    return Promise.resolve();
  }

  collections(signal: AbortSignal): Promise<ListedCollection[]> {
    return listed(this.#reads, this.#scope, signal);
  }

  commit(): Promise<void> {
    return this.#transaction.commit();
  }

  rollback(): void {
    this.#transaction.rollback();
  }
}
