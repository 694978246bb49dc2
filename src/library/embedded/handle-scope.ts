/**
 * The part of a shared database that one handle owns. The handle and its collections reach the database only through
 * `db`, a stand-in that refuses calls once the scope is closed and records what they leave open. A database that is not
 * shared has no scope.
 */

import type { BackupFollower } from '../../backup/log/follow-database.js';
import { rejectedWith } from '../../base/arguments/checks.js';
import { ClosedError } from '../../base/errors.js';
import { runAll } from '../../base/run-all.js';
import { passLostFile } from '../../engine/files/lost-file.js';
import type { DbParts } from '../../engine/parts.js';
import type { Hold } from '../../engine/read-state/read-view.js';
import type { Transaction } from '../../engine/txn/transaction.js';
import { OpenWatches } from '../../engine/watch/open-watches.js';
import { watch } from '../../engine/watch/watch.js';
import { OpenCollections } from '../indexes/open-collections.js';
import { LocalEvents } from '../locks/local-events.js';
import type { ByteDb } from './db.js';
import type { ViewCall } from './encoded-db.js';

/** The methods that return promises. After `close`, they reject. */
const REJECTING = [
  ...['getAsync', 'getManyAsync', 'put', 'add', 'min', 'max', 'del', 'deleteRange'],
  ...['batch', 'commit', 'transaction', 'update', 'ingest', 'exportTables', 'backup'],
  ...['followBackup', 'sync', 'flush', 'compact', 'collectValueLog'],
] as const;
/** The synchronous methods. After `close`, they throw. */
const THROWING = [
  ...['get', 'borrow', 'getEntry', 'getMany', 'has', 'scan', 'iterator', 'versions'],
  ...['storedEntries', 'entryReader', 'snapshot', 'begin', 'view', 'watch', 'refresh', 'stats'],
] as const;

/** The members that a handle implements itself. The compiler checks that the stand-in has all others. */
type OfHandle = ViewCall | 'indexHost' | 'lock' | 'tryLock' | 'election' | 'close' | typeof Symbol.asyncDispose;
type Guarded = (typeof REJECTING)[number] | (typeof THROWING)[number];
type Call = (...args: unknown[]) => unknown;

/**
 * The scope forgets the resources that have ended whenever it has twice as many as after the last time, but at least
 * this many.
 */
const PRUNE_AT_MIN = 64;

export class HandleScope {
  readonly db: ByteDb;
  readonly #shared: ByteDb;
  #isClosed = false;
  /** The transactions and snapshots, with the functions that end them. */
  readonly #resources = new Map<{ readonly isOpen: boolean }, () => void>();
  #pruneAt = PRUNE_AT_MIN;
  /** The holds of the scans and iterators. */
  readonly #holds = new WeakSet<Hold>();
  readonly #followers: Promise<BackupFollower>[] = [];

  constructor(shared: ByteDb) {
    this.#shared = shared;
    const standIn: Omit<ByteDb, OfHandle> = Object.assign(this.#properties(), this.#methods());
    this.db = standIn as ByteDb;
  }

  /** Ends what the handle has left open, and syncs its writes. The shared database stays open. Call it once. */
  close(): Promise<void> {
    return this.db.openWatches.close(() => {
      this.db.lockEvents.close();
      return this.db.openCollections.close(() => this.#close());
    });
  }

  #close(): Promise<void> {
    const shared = this.#shared;
    this.#isClosed = true;
    for (const end of this.#resources.values()) end();
    this.#resources.clear();
    this.db.openWatches.endAll();
    shared.parts.unqueued.run?.seal();
    for (const hold of [...shared.parts.holds]) if (this.#holds.has(hold)) hold.release();
    return runAll('Cannot close cleanly: see errors', [
      // A program may exit after `close`, while the handles of replaced modules keep the database open.
      () =>
        shared.options.readOnly
          ? undefined
          : (shared.parts.core.member?.syncOwn() ?? shared.sync().catch(passLostFile)),
      () => this.#stopFollower(),
    ]);
  }

  async #stopFollower(): Promise<void> {
    for (const starting of this.#followers) {
      const follower = await starting.catch(() => undefined);
      if (follower === this.#shared.parts.core.logFollower) await follower?.stop();
    }
  }

  #properties(): Omit<ByteDb, OfHandle | Guarded> {
    const shared = this.#shared;
    const isClosed = (): boolean => this.#isClosed;
    const refuse = (call: string): never => {
      throw new ClosedError(call);
    };
    const openWatches = new OpenWatches(shared.parts);
    const closedParts: DbParts = {
      ...shared.parts,
      state: () => undefined,
      writer: refuse,
      writeQueueOrThrow: refuse,
    };
    return {
      workdir: shared.workdir,
      options: shared.options,
      recovery: shared.recovery,
      strayWrites: shared.strayWrites,
      get ingester() {
        return shared.ingester;
      },
      lockEvents: new LocalEvents(shared.lockEvents),
      openCollections: new OpenCollections(),
      encodingGuards: shared.encodingGuards,
      openWatches,
      settle: () => openWatches.settle(() => shared.settle()),
      untilUnthrottled: () => shared.untilUnthrottled(),
      get isClosed() {
        return isClosed();
      },
      get parts() {
        return isClosed() ? closedParts : shared.parts;
      },
      get handle() {
        if (isClosed()) throw new ClosedError('share reads');
        return shared.handle;
      },
    };
  }

  #methods(): Pick<ByteDb, Guarded> {
    const recording = this.#recordingMethods();
    const methods: Partial<Record<Guarded, Call>> = {};
    const guard = (name: Guarded, refuse: (error: Error) => unknown): void => {
      const call = (recording[name] ?? this.#shared[name].bind(this.#shared)) as Call;
      const shown = name === 'borrow' ? 'get' : name === 'entryReader' ? 'read' : name;
      methods[name] = (...args) => (this.#isClosed ? refuse(new ClosedError(shown)) : call(...args));
    };
    for (const name of REJECTING) guard(name, rejectedWith);
    for (const name of THROWING) {
      guard(name, (error) => {
        throw error;
      });
    }
    return methods as Pick<ByteDb, Guarded>;
  }

  /**
   * The methods that open something which `close` must end, and `sync`, which waits for the queued writes of this
   * handle.
   */
  #recordingMethods(): Partial<ByteDb> {
    const db = this.#shared;
    return {
      scan: (options) => this.#ownCursor(() => db.scan(options)),
      iterator: (options) => this.#ownCursor(() => db.iterator(options)),
      versions: (key, options) => this.#ownCursor(() => db.versions(key, options)),
      storedEntries: () => this.#ownCursor(() => db.storedEntries()),
      snapshot: () => this.#own(db.snapshot(), (snapshot) => snapshot.close()),
      watch: (options) => this.db.openWatches.add(watch(db.parts, options)),
      begin: (options) => this.#ownTransaction(db.begin(options)),
      transaction: (fn, options) => db.transaction(this.#owningBody(fn), options),
      update: (fn, options) => db.update(this.#owningBody(fn), options),
      view: (fn, options) => db.view(this.#owningBody(fn), options),
      sync: () => this.db.openCollections.afterWrites(() => db.sync()),
      followBackup: (target, options) => {
        const starting = db.followBackup(target, options);
        this.#followers.push(starting);
        return starting;
      },
    };
  }

  #own<R extends { readonly isOpen: boolean }>(resource: R, end: (resource: R) => void): R {
    const resources = this.#resources;
    if (resources.size >= this.#pruneAt) {
      for (const known of resources.keys()) if (!known.isOpen) resources.delete(known);
      this.#pruneAt = Math.max(PRUNE_AT_MIN, 2 * resources.size);
    }
    resources.set(resource, () => end(resource));
    return resource;
  }

  #ownTransaction(transaction: Transaction): Transaction {
    return this.#own(transaction, (own) => own.end('closed'));
  }

  /** A retry may begin after `close`. If `fn` is not a function, it is passed on for the engine to reject. */
  #owningBody<T>(fn: (transaction: Transaction) => T): (transaction: Transaction) => T {
    if (typeof fn !== 'function') return fn;
    return (transaction) => {
      if (this.#isClosed) throw new ClosedError('transaction');
      return fn(this.#ownTransaction(transaction));
    };
  }

  /** A cursor does not reveal its hold, but that hold is the newest one of the database. */
  #ownCursor<C>(open: () => C): C {
    const { holds } = this.#shared.parts;
    const before = holds.size;
    const cursor = open();
    for (const hold of [...holds].slice(before)) this.#holds.add(hold);
    return cursor;
  }
}
