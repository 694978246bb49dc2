/**
 * The store behind `nokv shell`: a database or a cluster. If another process has the database open, the shell opens it read-only
 * and refreshes it before each read.
 */
import { ChangedError, LockedError, ModeError } from '../base/errors.js';
import { type Db, openDb } from '../engine/db.js';
import type { FamilyName } from '../engine/options.js';
import { createNodeEnv } from '../env/node-env.js';
import { DbRows } from './transfer/db-rows.js';
import { keyCandidates } from './transfer/key-candidates.js';
import type { RowRange, RowStore, StoredRow } from '../api/row-store.js';
import { type RowPlace, workdirOf } from './open-rows.js';
import { openWorkdir, type OwnOptions } from '../api/open-workdir.js';

export interface ShellPlace extends RowPlace {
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
interface TransactionRows {
  get(
    key: Uint8Array,
    options: { columnFamily: FamilyName },
  ): Uint8Array | undefined | Promise<Uint8Array | undefined>;
  scan(options: RowRange): AsyncIterable<Omit<StoredRow, 'expiresAt'>>;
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
  if (place.cluster !== undefined) {
    const { connectTo } = await import('../client/connect-to.js');
    const { ClusterRows } = await import('./cluster-rows.js');
    const client = await connectTo(place);
    const rows = new ClusterRows(client, 1);
    const begin = (): TransactionRows => client.begin();
    return new ShellRowStore({ rows, begin, name: place.cluster, refusal: undefined }, place);
  }
  const workdir = workdirOf(place);
  const refusal = place.isReadOnly ? READ_ONLY : undefined;
  if (refusal === undefined) {
    try {
      const db = await openWorkdir(workdir, place.optionsFile, place.own);
      const begin = (): TransactionRows => db.begin();
      return new ShellRowStore({ rows: new DbRows(db), begin, name: workdir, refusal }, place);
    } catch (error) {
      const found = refusalOf(error);
      if (found === undefined) throw error;
      return followed(place, workdir, found);
    }
  }
  return followed(place, workdir, refusal);
}

const READ_ONLY: Refusal = {
  reason: 'this shell is read-only',
  hint: 'Start it without --read-only',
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

async function followed(
  place: ShellPlace,
  workdir: string,
  refusal: Refusal,
): Promise<ShellRowStore> {
  const db = await openDb(createNodeEnv(), workdir, { readOnly: true });
  const begin = (): TransactionRows => db.begin({ readOnly: true });
  const follow = (): void => refresh(db);
  return new ShellRowStore({ rows: new DbRows(db), begin, follow, name: workdir, refusal }, place);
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

class ShellRowStore {
  readonly place: string;
  readonly refusal: Refusal | undefined;
  readonly #opened: Opened;
  readonly #columnFamily: FamilyName;

  constructor(opened: Opened, { columnFamily }: Pick<ShellPlace, 'columnFamily'>) {
    this.place = opened.name;
    this.refusal = opened.refusal;
    this.#opened = opened;
    this.#columnFamily = columnFamily;
  }

  get(key: Uint8Array): Promise<StoredRow | undefined> {
    this.#opened.follow?.();
    return this.#opened.rows.get(key, { columnFamily: this.#columnFamily });
  }

  scan(range: RowRange): ReturnType<RowStore['scan']> {
    this.#opened.follow?.();
    return this.#opened.rows.scan({ ...range, columnFamily: this.#columnFamily });
  }

  put(key: Uint8Array, value: Uint8Array, ttlMs: number): Promise<void> {
    const columnFamily = this.#columnFamily;
    return this.#opened.rows.put(key, value, { columnFamily, ...(ttlMs > 0 ? { ttlMs } : {}) });
  }

  del(keys: readonly Uint8Array[]): Promise<void> {
    const columnFamily = this.#columnFamily;
    return this.#opened.rows.batch(
      keys.map((key) => ({ type: 'del' as const, key, columnFamily })),
    );
  }

  begin(): ShellRowTransaction {
    this.#opened.follow?.();
    return new ShellRowTransaction(this.#opened.begin(), this.#columnFamily);
  }

  candidates(prefix: Uint8Array): Promise<readonly Uint8Array[]> {
    const { clock } = createNodeEnv();
    const endMs = clock.monotonicMs() + CANDIDATES_MS;
    return keyCandidates(this, prefix, () => clock.monotonicMs() > endMs);
  }

  close(): Promise<void> {
    return this.#opened.rows.close();
  }
}

/** The number of rows per page of a scan. */
const PAGE_ROWS = 256;

class ShellRowTransaction {
  readonly #transaction: TransactionRows;
  readonly #columnFamily: FamilyName;

  constructor(transaction: TransactionRows, columnFamily: FamilyName) {
    this.#transaction = transaction;
    this.#columnFamily = columnFamily;
  }

  async get(key: Uint8Array): Promise<StoredRow | undefined> {
    const value = await this.#transaction.get(key, { columnFamily: this.#columnFamily });
    return value === undefined ? undefined : { key, value, expiresAt: 0 };
  }

  async *scan(range: RowRange): AsyncGenerator<readonly StoredRow[], void, void> {
    let page: StoredRow[] = [];
    const rows = this.#transaction.scan({ ...range, columnFamily: this.#columnFamily });
    for await (const { key, value } of rows) {
      if (page.push({ key, value, expiresAt: 0 }) < PAGE_ROWS) continue;
      yield page;
      page = [];
    }
    if (page.length > 0) yield page;
  }

  put(key: Uint8Array, value: Uint8Array, ttlMs: number): Promise<void> {
    const ttl = ttlMs > 0 ? { ttlMs } : {};
    this.#transaction.put(key, value, { columnFamily: this.#columnFamily, ...ttl });
    return Promise.resolve();
  }

  del(keys: readonly Uint8Array[]): Promise<void> {
    for (const key of keys) this.#transaction.del(key, { columnFamily: this.#columnFamily });
    return Promise.resolve();
  }

  commit(): Promise<void> {
    return this.#transaction.commit();
  }

  rollback(): void {
    this.#transaction.rollback();
  }
}
