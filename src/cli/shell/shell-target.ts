/**
 * The cluster or the workdir of a shell. A shell may stay open for days, so it must not keep the application from
 * starting, nor become the owner of a shared database. It therefore reads a workdir without a lock, and opens it for
 * writing only while it writes.
 */

import type { Env, Timer } from '../../base/env.js';
import { LockedError, ModeError, NokvError } from '../../base/errors.js';
import { type Db, openDb } from '../../engine/db.js';
import { LOCK_NAME } from '../../engine/files/file-names.js';
import { hasDatabase, readMode, STANDALONE } from '../../engine/files/mode-file.js';
import { settledPath } from '../../engine/files/settled-path.js';
import type { FamilyName } from '../../engine/options.js';
import { sightLock } from '../../env/lock/lock-sighting.js';
import { createNodeEnv } from '../../env/node-env.js';
import { loadOptions, mustHaveDatabase, openWorkdir, type OwnOptions } from '../../library/embedded/open-workdir.js';
import type { ViewFlags } from '../../tools/decoded-rows/app-view.js';
import { isRedisView } from '../../tools/decoded-rows/open-view.js';
import { DbRows } from '../../tools/row-store/db-rows.js';
import { type RowPlace, workdirOf } from '../../tools/row-store/open-rows.js';
import { refreshFully } from '../../tools/row-store/refresh.js';
import type { RowStore } from '../../tools/row-store/row-store.js';
import type { ReadingTransaction } from '../../tools/row-store/transaction-reads.js';

/**
 * After a write, a script may wait this long for input before it closes the database, so that its writes share one
 * open.
 */
const LINGER_MS = 100;
/** The reader keeps open the files that a writer has deleted, so it also follows while the shell waits for its user. */
const FOLLOW_MS = 5_000;
/** The lines of a script that have arrived together share one refresh for this long. */
const SHARED_REFRESH_MS = 5;

export interface ShellPlace extends RowPlace, ViewFlags {
  readonly columnFamily: FamilyName;
  readonly isReadOnly: boolean;
  readonly optionsFile: string | undefined;
  /** The options for a database that is opened for writing. */
  readonly own: OwnOptions;
  /**
   * Returns a number that grows whenever a script receives input. Without this function, every read refreshes a
   * workdir.
   */
  readonly countInputs?: (() => number) | undefined;
}

export interface Refusal {
  readonly reason: string;
  readonly hint: string;
  /** True if a later write would be refused too. */
  readonly isLasting: boolean;
}

/** The transaction methods that databases and clusters have in common. */
export interface TransactionRows extends ReadingTransaction {
  put(key: Uint8Array, value: Uint8Array, options: { columnFamily: FamilyName; ttlMs?: number }): void;
  del(key: Uint8Array, options: { columnFamily: FamilyName }): void;
  commit(): Promise<void>;
  rollback(): void;
}

/** An open database or cluster. With a refusal, it can only be read. */
export interface Access {
  readonly rows: RowStore;
  readonly begin: (options: { isolation?: 'serializable' }) => TransactionRows;
  readonly refusal: Refusal | undefined;
}

/** The access for one write or transaction. The borrower calls `giveBack` once. */
export interface Loan extends Access {
  readonly giveBack: () => void;
}

export interface ShellTarget {
  readonly name: string;
  /** The rows for the reads outside of transactions. */
  readonly rows: RowStore;
  /** The reason why a write would have been refused when the target was opened. */
  readonly refusal: Refusal | undefined;
  /** Makes `rows` catch up with the writers. */
  follow?(): void;
  /** Like `follow`, but it may omit the shell's own writes, which makes it free while the shell holds the lock. */
  followOthers?(): void;
  /**
   * @throws (rejects) the errors of `open`, other than those that are refusals; those of an earlier `release` in the
   * background
   */
  borrow(): Promise<Loan>;
  /** Keeps the database open once it has been opened for writing, until the caller calls the returned function. */
  keepWriter?(): () => void;
  /**
   * Closes the database that was opened for writing, unless it is borrowed. @throws (rejects) the errors of `Db.close`
   */
  release(): Promise<void>;
  isHolding(): boolean;
  close(): Promise<void>;
}

const READ_ONLY: Refusal = {
  reason: 'this shell is read-only',
  hint: 'Start it without --read-only',
  isLasting: true,
};

const REDIS_ONLY: Refusal = {
  reason: 'this shell shows Redis keys',
  hint: 'Write them with a Redis client, through "nokv redis"',
  isLasting: true,
};

const OF_A_NODE: Refusal = {
  reason: 'the directory belongs to a node of a cluster',
  hint: 'Write to the cluster: nokv shell --cluster HOST:PORT',
  isLasting: true,
};

const heldBy = (holder: string): Refusal => ({
  reason: `${holder} has the database open`,
  hint: 'Write through that process: by a Redis client to "nokv redis", by --cluster to a node. Or stop it, and try again',
  isLasting: false,
});

/** @throws NokvError NOKV_READ_ONLY if there is a refusal */
export function mustAllow(verb: string, refusal: Refusal | undefined): void {
  if (refusal === undefined) return;
  throw new NokvError('NOKV_READ_ONLY', `Cannot ${verb}: ${refusal.reason}`, {
    hint: refusal.hint,
  });
}

/** @throws (rejects) the errors of `open` and `connect` */
export async function openShellTarget(place: ShellPlace): Promise<ShellTarget> {
  const refusal = isRedisView(place) ? REDIS_ONLY : place.isReadOnly ? READ_ONLY : undefined;
  if (place.cluster === undefined) return ShellWorkdir.open(place, refusal);
  const { connectTo } = await import('../../library/client/connect-to.js');
  const { ClusterRows } = await import('../../tools/row-store/cluster-rows.js');
  const client = await connectTo(place);
  const rows = new ClusterRows(client, 1);
  const begin: Access['begin'] = (options) => client.begin(options);
  return {
    ...{ name: place.cluster, rows, refusal },
    borrow: () => Promise.resolve({ rows, begin, refusal, giveBack: () => undefined }),
    release: () => Promise.resolve(),
    isHolding: () => false,
    close: () => rows.close(),
  };
}

/** A monotonic time, and the result of `countInputs` at that time. */
interface InputTime {
  readonly inputs: number | undefined;
  readonly atMs: number;
}

class ShellWorkdir implements ShellTarget {
  readonly name: string;
  readonly rows: RowStore;
  readonly refusal: Refusal | undefined;
  readonly #env: Env;
  readonly #place: ShellPlace;
  readonly #reader: Db;
  /** The database that is open for writing, or is being opened. It resolves to the reader if the open was refused. */
  #writer: Promise<Access> | undefined = undefined;
  /** The last close of a writer. Its error stays here until a call has reported it. */
  #closing: Promise<void> = Promise.resolve();
  /** True while the shell holds the lock for itself, and the reader has all writes of other processes. */
  #isAlone = false;
  #holdsLock = false;
  #closes = 0;
  #loans = 0;
  /** The last refresh, unless the shell may have written since. */
  #refreshed: InputTime | undefined = undefined;
  /** The end of the last loan or line. */
  #idle: InputTime = { inputs: undefined, atMs: 0 };
  /** The time for which a script has waited for input since its last write. */
  #waitedMs = 0;
  #timer: Timer | undefined = undefined;
  #followTimer: Timer;

  private constructor(env: Env, place: ShellPlace, reader: Db, refusal: Refusal | undefined) {
    this.name = workdirOf(place);
    this.rows = new DbRows(reader);
    this.refusal = refusal ?? sightRefusal(env, reader.workdir);
    this.#env = env;
    this.#place = place;
    this.#reader = reader;
    this.#followTimer = env.clock.setTimer(FOLLOW_MS, this.#followLater);
  }

  readonly #followLater = (): void => {
    this.#followTimer = this.#env.clock.setTimer(FOLLOW_MS, this.#followLater);
    try {
      this.follow();
    } catch (error) {
      // The next command meets a lasting error again, and reports it.
      if (!(error instanceof NokvError)) throw error;
    }
  };

  static async open(place: ShellPlace, refusal: Refusal | undefined): Promise<ShellWorkdir> {
    const [env, workdir] = [createNodeEnv(), workdirOf(place)];
    if (refusal === undefined) {
      const { optionsFile, own } = place;
      // A mistake in the file must not show only at the first write.
      if (optionsFile !== undefined) await loadOptions(optionsFile);
      if (own.createIfMissing === true && !hasDatabase(env.fs, settledPath(env.fs, workdir))) {
        await (await openWorkdir(workdir, optionsFile, own)).close();
      } else {
        mustHaveDatabase(env.fs, workdir);
      }
    }
    return new ShellWorkdir(env, place, await openDb(env, workdir, { readOnly: true }), refusal);
  }

  follow(): void {
    const { inputs, atMs } = this.#now();
    const last = this.#refreshed;
    // A refresh that began after the line had arrived has found every write that the author of the line can know of.
    if (last !== undefined && last.inputs === inputs && atMs - last.atMs < SHARED_REFRESH_MS) return;
    refreshFully(this.#reader);
    this.#refreshed = inputs === undefined ? undefined : { inputs, atMs };
  }

  #now(): InputTime {
    return { inputs: this.#place.countInputs?.(), atMs: this.#env.clock.monotonicMs() };
  }

  followOthers(): void {
    if (this.#isAlone) return;
    if (this.#holdsLock) this.#refreshed = undefined;
    this.follow();
    this.#isAlone = this.#holdsLock;
  }

  keepWriter(): () => void {
    this.#timer?.cancel();
    const { clock } = this.#env;
    // The waits add up, so that a script that polls with short pauses does not keep the workdir forever.
    if (this.#loans++ === 0 && this.#idle.inputs !== this.#place.countInputs?.()) {
      this.#waitedMs += clock.monotonicMs() - this.#idle.atMs;
    }
    return () => {
      if (--this.#loans > 0) return;
      this.#idle = this.#now();
      if (this.#writer === undefined) return;
      const leftMs = Math.max(0, LINGER_MS - this.#waitedMs);
      this.#timer = clock.setTimer(leftMs, () => this.#closeWriter());
    };
  }

  async borrow(): Promise<Loan> {
    const letGo = this.keepWriter();
    const writer = (this.#writer ??= this.#openWriter());
    const giveBack = (): void => {
      this.#refreshed = undefined;
      this.#waitedMs = 0;
      letGo();
    };
    let access: Access | undefined;
    try {
      access = await writer;
      // The open may have waited for another writer, or recovered its log.
      this.#refreshed = undefined;
      return { giveBack, ...access };
    } catch (error) {
      giveBack();
      throw error;
    } finally {
      // The next write tries again, because the other process may have ended by then.
      if (access?.rows === this.rows || access === undefined) this.#writer = undefined;
    }
  }

  async #openWriter(): Promise<Access> {
    await this.#untilClosed();
    const reading = { rows: this.rows, begin: () => this.#reader.begin({ readOnly: true }) };
    if (this.refusal?.isLasting === true) return { refusal: this.refusal, ...reading };
    const { optionsFile, own } = this.#place;
    try {
      const db = await openWorkdir(this.name, optionsFile, { ...own, createIfMissing: false });
      this.#holdsLock = db.options.multiProcess !== true;
      return { rows: new DbRows(db), begin: (options) => db.begin(options), refusal: undefined };
    } catch (error) {
      if (error instanceof ModeError) return { refusal: OF_A_NODE, ...reading };
      if (!(error instanceof LockedError)) throw error;
      return { refusal: heldBy(String(error.details['holder'])), ...reading };
    }
  }

  async release(): Promise<void> {
    if (this.#loans === 0) this.#closeWriter();
    await this.#untilClosed();
  }

  isHolding(): boolean {
    return this.#writer !== undefined || this.#closes > 0;
  }

  async close(): Promise<void> {
    this.#followTimer.cancel();
    this.#closeWriter();
    try {
      await this.#untilClosed();
    } finally {
      await this.rows.close();
    }
  }

  #closeWriter(): void {
    const writer = this.#writer;
    this.#timer?.cancel();
    if (writer === undefined) return;
    this.#writer = undefined;
    this.#holdsLock = this.#isAlone = false;
    this.#closes++;
    const close = ({ rows }: Access): Promise<void> | undefined => (rows === this.rows ? undefined : rows.close());
    // The borrower reports the error of an open.
    this.#closing = writer.then(close, () => undefined).finally(() => this.#closes--);
    this.#closing.catch(() => undefined);
  }

  /** @throws (rejects) the error of the last close, but only once */
  async #untilClosed(): Promise<void> {
    const closing = this.#closing;
    this.#closing = closing.catch(() => undefined);
    await closing;
  }
}

/**
 * Predicts a refusal from the files alone, because an attempt to open the workdir could keep the application from
 * starting.
 */
function sightRefusal({ fs, host }: Env, workdir: string): Refusal | undefined {
  if (readMode(fs, workdir).mode !== STANDALONE) return OF_A_NODE;
  const lock = sightLock(fs.join(workdir, LOCK_NAME), host);
  return lock?.state === 'alive' && !lock.isShared ? heldBy(lock.holder) : undefined;
}
