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
import type { BackendDb } from './backend-db.js';

/**
 * The scope forgets the resources that have ended whenever it has twice as many as after the last time, but at least
 * this many.
 */
const PRUNE_AT_MIN = 64;

export class HandleScope {
  readonly db: BackendDb;
  readonly #shared: BackendDb;
  #isClosed = false;
  #closing: Promise<void> | undefined = undefined;
  /** The transactions and snapshots, with the functions that end them. */
  readonly #resources = new Map<{ readonly isOpen: boolean }, () => void>();
  #pruneAt = PRUNE_AT_MIN;
  /** The holds of the scans and iterators. */
  readonly #holds = new WeakSet<Hold>();
  readonly #followers: Promise<BackupFollower>[] = [];

  /** `release` gives up the handle's reference to the shared database. */
  constructor(shared: BackendDb, release: () => Promise<void>) {
    this.#shared = shared;
    const close = (): Promise<void> => (this.#closing ??= this.#deliverAndClose().finally(release));
    const ending = { close, [Symbol.asyncDispose]: close };
    // The compiler checks that the stand-in has every public member of the backend.
    const standIn: Pick<BackendDb, keyof BackendDb> = Object.assign(
      this.#properties(),
      this.#syncMethods(),
      this.#asyncMethods(),
      ending,
    );
    this.db = standIn as BackendDb;
  }

  /** Ends what the handle has left open, and syncs its writes. The shared database stays open. */
  #deliverAndClose(): Promise<void> {
    return this.db.openWatches.close(this.db.openCollections, () => {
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
    shared.parts.unqueued.callGroup?.seal();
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

  #properties() {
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

  /** The synchronous methods, which throw after `close`. */
  #syncMethods() {
    const db = (call: string): BackendDb => {
      if (this.#isClosed) throw new ClosedError(call);
      return this.#shared;
    };
    return {
      get: (key, options) => db('get').get(key, options),
      borrow: (key, options) => db('get').borrow(key, options),
      getEntry: (key, options) => db('getEntry').getEntry(key, options),
      getMany: (keys, options) => db('getMany').getMany(keys, options),
      has: (key, options) => db('has').has(key, options),
      scan: (options) => this.#ownCursor(() => db('scan').scan(options)),
      iterator: (options) => this.#ownCursor(() => db('iterator').iterator(options)),
      versions: (key, options) => this.#ownCursor(() => db('versions').versions(key, options)),
      storedEntries: () => this.#ownCursor(() => db('storedEntries').storedEntries()),
      entryReader: () => db('read').entryReader(),
      snapshot: () => this.#own(db('snapshot').snapshot(), (snapshot) => snapshot.close()),
      begin: (options) => this.#ownTransaction(db('begin').begin(options)),
      view: (fn, options) => db('view').view(this.#owningBody(fn), options),
      watch: (options) => this.db.openWatches.add(watch(db('watch').parts, options)),
      refresh: () => db('refresh').refresh(),
      stats: () => db('stats').stats(),
    } satisfies Partial<BackendDb>;
  }

  /** The methods that return promises, which reject after `close`. */
  #asyncMethods() {
    const db = this.#shared;
    const closed = (call: string): Promise<never> | undefined =>
      this.#isClosed ? rejectedWith(new ClosedError(call)) : undefined;
    return {
      getAsync: (key, options) => closed('getAsync') ?? db.getAsync(key, options),
      getManyAsync: (keys, options) => closed('getManyAsync') ?? db.getManyAsync(keys, options),
      put: (key, value, options) => closed('put') ?? db.put(key, value, options),
      add: (key, operand, options) => closed('add') ?? db.add(key, operand, options),
      min: (key, operand, options) => closed('min') ?? db.min(key, operand, options),
      max: (key, operand, options) => closed('max') ?? db.max(key, operand, options),
      del: (key, options) => closed('del') ?? db.del(key, options),
      deleteRange: (start, end, options) => closed('deleteRange') ?? db.deleteRange(start, end, options),
      batch: (operations, options) => closed('batch') ?? db.batch(operations, options),
      commit: (operations, durability) => closed('commit') ?? db.commit(operations, durability),
      transaction: (fn, options) => closed('transaction') ?? db.transaction(this.#owningBody(fn), options),
      update: (fn, options) => closed('update') ?? db.update(this.#owningBody(fn), options),
      ingest: (paths, options) => closed('ingest') ?? db.ingest(paths, options),
      exportTables: (range, path, options) => closed('exportTables') ?? db.exportTables(range, path, options),
      backup: (directory, options) => closed('backup') ?? db.backup(directory, options),
      followBackup: (target, options) => closed('followBackup') ?? this.#ownFollower(db.followBackup(target, options)),
      // A sync also waits for the queued writes of this handle.
      sync: () => closed('sync') ?? this.db.openCollections.afterWrites(() => db.sync()),
      flush: () => closed('flush') ?? db.flush(),
      compact: () => closed('compact') ?? db.compact(),
      collectValueLog: (options) => closed('collectValueLog') ?? db.collectValueLog(options),
    } satisfies Partial<BackendDb>;
  }

  #ownFollower(starting: Promise<BackupFollower>): Promise<BackupFollower> {
    this.#followers.push(starting);
    return starting;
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
