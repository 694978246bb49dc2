/**
 * Reports the memtable memory of one database to the budget of its thread (memtable/memtable-budget.ts), and releases
 * that memory when the budget asks for it or the database has become idle.
 *
 * The account covers what a release can free: the resident pages of the active arena and of the free arenas. A sealed
 * memtable does not count, because its flush is already due. A release drops the free arenas, and flushes the active
 * memtable without recycling its arena.
 */

import { memtableBudgetFor } from '../../base/default-sizes.js';
import type { Clock, Timer } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { KIB, MIB } from '../../base/limits.js';
import type { Core } from '../core/core.js';
import type { ArenaPool } from '../memtable/arena-pool.js';
import type { LoggedMemtable } from '../memtable/logged-memtable.js';
import { MemtableBudget, type Tenant } from '../memtable/memtable-budget.js';
import { hasRoomToSpare } from '../write/disk-room.js';

/** The account is updated whenever the active memtable has grown by this much. */
const STEP_BYTES = 64 * KIB;
/** A database is idle if it has written less than one step in an interval of this length. */
export const RELEASE_IDLE_MS = 30_000;
/** An idle database keeps an active memtable that takes less memory than this. */
const IDLE_BYTES_MIN = 2 * MIB;
/** After a refused flush, the account starts no other for this long. */
const REFUSED_PAUSE_MS = 10_000;

export interface AccountHost {
  /** Undefined while the database opens. */
  active(): LoggedMemtable | undefined;
  /** False if the database has failed, or if another sealed memtable could make its own writers wait. */
  mayFlush(): boolean;
  /** Seals the active memtable. Calls `onRefused` if that fails, for example for lack of memory. */
  flush(onRefused: () => void): void;
  /** Makes the writers of the database give the event loop a turn. */
  yieldTurn(): void;
}

export class MemtableAccount implements Tenant {
  readonly #core: Core;
  readonly #clock: Clock;
  readonly #pool: ArenaPool;
  readonly #budget: MemtableBudget;
  readonly #host: AccountHost;
  /**
   * The WAL segment of the memtable at the last update, and the size of that memtable at which the next update is due.
   */
  #logNumber = -1;
  #dueBytes = 0;
  /** Defers a flush until the write that has exceeded the budget is over. */
  #flushTimer: Timer | undefined = undefined;
  #idleTimer: Timer | undefined = undefined;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #hasGrown = false;
  #isClosed = false;

  /** Returns undefined if the database has an explicit `memtableBytes`, or if its environment has no budgets. */
  static of(core: Core, host: AccountHost): MemtableAccount | undefined {
    const budget = core.pool.sharedMemory?.shared(MemtableBudget, memtableBudgetFor);
    return budget && new MemtableAccount(core, budget, host);
  }

  private constructor(core: Core, budget: MemtableBudget, host: AccountHost) {
    this.#core = core;
    this.#clock = core.env.clock;
    this.#pool = core.pool;
    this.#budget = budget;
    this.#host = host;
    core.pool.onRelease = (touchedBytes) => {
      if (2 * touchedBytes >= core.options.memtableBytes && core.pool.freeResidentBytes > 0) budget.markBusy(this);
      this.#update();
    };
  }

  /** Called when a memtable has taken a write. */
  onWrite(memtable: LoggedMemtable): void {
    if (memtable.cursor < this.#dueBytes && memtable.logNumber === this.#logNumber) return;
    this.#logNumber = memtable.logNumber;
    this.#dueBytes = memtable.cursor + STEP_BYTES;
    this.#hasGrown = true;
    this.#update();
    // Flushes advance only in turns of the event loop. Each database yields after some megabytes, which is too rare if
    // many of them write.
    if (this.#budget.isTight) this.#host.yieldTurn();
  }

  /** Implements Tenant. Free arenas go first, because dropping them costs no flush. */
  release(): void {
    if (this.#pool.freeResidentBytes > 0) this.#pool.clear();
    else if (this.#activeBytes() >= STEP_BYTES && this.#host.mayFlush()) this.#flushSoon();
    this.#report();
  }

  close(): void {
    this.#isClosed = true;
    this.#flushTimer?.cancel();
    this.#idleTimer?.cancel();
    this.#budget.remove(this);
  }

  #activeBytes(): number {
    const active = this.#host.active();
    if (active === undefined || this.#flushTimer !== undefined) return 0;
    return Math.max(active.touchedBytes, this.#pool.residentBytesOf(active.memtable.arena));
  }

  #report(): number {
    const activeBytes = this.#activeBytes();
    const spareBytes = this.#pool.freeResidentBytes;
    this.#budget.report(this, activeBytes, spareBytes);
    return activeBytes + spareBytes;
  }

  #update(): void {
    if (this.#isClosed) return;
    if (this.#report() >= IDLE_BYTES_MIN) this.#watchForIdle();
    this.#budget.enforce();
  }

  #flushSoon(): void {
    const active = this.#host.active();
    if (active === undefined || this.#clock.monotonicMs() < this.#pausedUntilMs) return;
    this.#flushTimer ??= this.#clock.setTimer(0, () => {
      this.#flushTimer = undefined;
      // The memtable may have filled up in the meantime. Its successor is then left alone.
      if (this.#host.active() === active && this.#host.mayFlush() && this.#hasUsableDisk()) {
        const { arena } = active.memtable;
        this.#pool.retire(arena);
        this.#host.flush(() => {
          this.#pool.reinstate(arena);
          this.#pausedUntilMs = this.#clock.monotonicMs() + REFUSED_PAUSE_MS;
        });
      }
      this.#report();
    });
  }

  /** False if the flush would eat into the reserve of disk space, or write to the files of another database. */
  #hasUsableDisk(): boolean {
    try {
      return !this.#core.isDisplaced && hasRoomToSpare(this.#core);
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      return false;
    }
  }

  #watchForIdle(): void {
    if (this.#idleTimer !== undefined) return;
    this.#hasGrown = false;
    // The timer must not keep a database that the program has dropped from being collected.
    const reference = this.#budget.hold(this);
    this.#idleTimer = this.#clock.setTimer(RELEASE_IDLE_MS, () => {
      const account = reference.deref();
      if (account !== undefined) account.#endInterval();
    });
  }

  #endInterval(): void {
    this.#idleTimer = undefined;
    if (!this.#hasGrown) this.#releaseIdle();
    if (this.#report() >= IDLE_BYTES_MIN && this.#hasGrown) this.#watchForIdle();
  }

  #releaseIdle(): void {
    this.#pool.clear();
    // Without automatic compaction, the program controls the number of L0 tables.
    const isWanted = this.#core.options.autoCompaction && this.#activeBytes() >= IDLE_BYTES_MIN;
    if (isWanted && this.#host.mayFlush()) this.#flushSoon();
  }
}
