/**
 * What a database without a write queue needs instead: it follows the process that writes to the workdir, and it
 * interprets the transaction locks in the workdir of a cluster store.
 */

import { SYSTEM_FAMILY } from '../base/arguments/families.js';
import { ClosedError, NokvError } from '../base/errors.js';
import type { LoggedMemtable } from './memtable/logged-memtable.js';
import type { DbParts } from './parts.js';
import { LocksInDoubt } from './read-state/locks-in-doubt.js';
import type { ReadState } from './read-state/read-view.js';
import type { GetOptions } from './requests.js';
import { overlayOf } from './store-rows/lock-overlay.js';
import { LOST_RANGES_KEY, mustHaveNoLostRanges } from './store-rows/lost-ranges-row.js';
import { type DecidedLocks, decideLocks, locksInDoubt } from './store-rows/stored-locks.js';

type ReadOnlyDb = Parameters<typeof decideLocks>[0] & {
  readonly parts: DbParts;
  get(key: typeof LOST_RANGES_KEY, options: GetOptions): Uint8Array | undefined;
};

export class ReadOnlySide {
  /** The highest sequence number that reads see. `refresh` advances it. */
  visibleSeq: number;
  /** The keys that reads must refuse, because their transaction is decided in another store. */
  inDoubt: LocksInDoubt | undefined;
  readonly #db: ReadOnlyDb;
  readonly #renewState: (sealed?: readonly LoggedMemtable[]) => void;

  /** `renewState` must replace the state that new reads use. Its argument replaces the sealed memtables. */
  constructor(db: ReadOnlyDb, renewState: (sealed?: readonly LoggedMemtable[]) => void) {
    this.visibleSeq = db.parts.core.lastSeq;
    this.#db = db;
    this.#renewState = renewState;
  }

  /** Implements `Db.refresh`. */
  refresh(): boolean {
    const { parts } = this.#db;
    if (parts.state() === undefined) throw new ClosedError('refresh');
    const { tailer } = parts.core;
    if (tailer === undefined) {
      throw new NokvError('NOKV_INVALID', 'Cannot refresh: the database is open for writing');
    }
    let next = tailer.refresh(true);
    const isNew = next !== undefined;
    for (; next !== undefined; next = next.isWhole ? undefined : tailer.refresh(false)) {
      const before = (parts.state() as ReadState).sealed;
      const sealed = next.sealed.toReversed();
      this.visibleSeq = next.lastSeq;
      this.#setSealed(sealed);
      for (const memtable of before) if (!sealed.includes(memtable)) memtable.release();
    }
    if (isNew) this.completeStore();
    return isNew;
  }

  /**
   * Makes the rows of a cluster store readable like those of an embedded database. A reader would miss the rows that
   * the store has lost, or see older versions, and it would see only a part of a transaction that still has
   * locks. @throws CorruptionError
   */
  completeStore(): void {
    const db = this.#db;
    if (!db.parts.core.isStoreReader) return;
    mustHaveNoLostRanges(db.get(LOST_RANGES_KEY, { columnFamily: SYSTEM_FAMILY }), db.workdir);
    const locks = locksInDoubt(this.overlayCommittedLocks());
    this.inDoubt = locks.length === 0 ? undefined : new LocksInDoubt(db.workdir, locks);
    this.#renewState();
  }

  /** Implements `DbParts.overlayCommittedLocks`. */
  overlayCommittedLocks(): DecidedLocks {
    const { parts } = this.#db;
    const locks = decideLocks(this.#db);
    if (locks.writes.length > 0) {
      const { sealed } = parts.state() as ReadState;
      this.#setSealed([overlayOf(parts.core, locks.writes, this.visibleSeq), ...sealed]);
    }
    return locks;
  }

  #setSealed(sealed: readonly LoggedMemtable[]): void {
    this.#db.parts.core.blockCache.rows.clear();
    this.#renewState(sealed);
  }
}
