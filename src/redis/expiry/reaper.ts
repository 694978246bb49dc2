/**
 * Garbage-collects the rows of deleted collections in the background. It holds no state that a crash could lose, and
 * several reapers may work on one cluster.
 *
 * Due rows (parent-rows.ts) name the collections that were deleted or have expired. A slow round over all parent rows
 * finds the others: those that SET has replaced, FLUSHDB has cleared, or another program has deleted. The round also
 * makes up for the due rows and field due rows that a cluster gateway has lost.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import type { Clock, Log } from '../../base/env.js';
import { type Backend, COUNT_NONE, type StoredValue, type View, watchName } from '../backend.js';
import { dueKey, idOfRow, parentIn, parentRowKey, setHint } from '../keyspace/parent-rows.js';
import { elementSpan, isLocalId } from '../rows/element-keys.js';
import { idOfValue } from '../rows/head.js';
import { DUE_ROWS, IMPORTING_PREFIX, isInSection, keyOfRow, LOCAL_PARENT_ROWS, PARENT_ROWS } from '../rows/row-keys.js';
import { earliestExpiryOf, fieldDueKeyOf } from '../types/table/table-body.js';

/** The number of collections that one step checks. */
const STEP_COLLECTIONS = 128;
/** The pause after a step that has left nothing to do. */
const PAUSE_MS = 1000;
/** The pause between two rounds over all parent rows. */
const ROUND_PAUSE_MS = 60_000;
/**
 * How far the scan of due rows stays behind the clock, because a due row commits some time after its timestamp and
 * clocks differ. A row that commits even later is found by the next round.
 */
const LAG_MS = 1000;
/** A hash whose first field has expired this long ago has lost its field due row. */
const OVERDUE_MS = 10_000;

export class Reaper {
  readonly #backend: Backend;
  readonly #clock: Clock;
  readonly #log: Log;
  /** Due rows before this key are done. A scan from the start would have to skip all their tombstones. */
  #dueFrom: Uint8Array = DUE_ROWS.start;
  /** Where the round goes on; undefined between rounds. */
  #roundFrom: Uint8Array | undefined = PARENT_ROWS.start;
  /** The round follows a FLUSHDB, and does not pause. */
  #isRoundUrgent = false;
  #clears = 0;
  /** Monotonic milliseconds. */
  #nextRoundMs = 0;
  #nextWorkMs: number;
  #isStopped = false;
  #hasFailed = false;

  constructor(backend: Backend, clock: Clock, log: Log) {
    this.#backend = backend;
    this.#clock = clock;
    this.#log = log;
    this.#nextWorkMs = clock.monotonicMs() + PAUSE_MS;
  }

  /** Starts work if some is due. A timer may call this at any rate. */
  wake(): void {
    if (this.#clock.monotonicMs() >= this.#nextWorkMs) void this.work();
  }

  /** Prevents any further step from starting. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Runs steps until no urgent work remains. It never rejects: a failed step is retried later. */
  async work(): Promise<void> {
    this.#nextWorkMs = Infinity;
    try {
      while (!this.#isStopped) {
        const isMoreDue = await this.#stepDue();
        const isMoreInRound = await this.#stepRound();
        if (!isMoreDue && !isMoreInRound) break;
        await this.#clock.nextTurn();
      }
      this.#hasFailed = false;
    } catch (error) {
      const message = error instanceof Error ? error.message : String(error);
      if (!this.#hasFailed && !this.#isStopped) {
        this.#log.write('warn', 'redis_cleanup_failed', { message });
      }
      this.#hasFailed = true;
    }
    this.#nextWorkMs = this.#clock.monotonicMs() + PAUSE_MS;
  }

  async #stepDue(): Promise<boolean> {
    const span = { start: this.#dueFrom, end: dueKey(Math.max(0, this.#clock.nowMs() - LAG_MS)) };
    if (compareArrays(span.start, span.end) >= 0) return false;
    const { keys, next } = await this.#backend.listRows(span, STEP_COLLECTIONS);
    await this.#reap(keys);
    this.#dueFrom = next ?? span.end;
    return next !== undefined;
  }

  async #stepRound(): Promise<boolean> {
    const { clears = 0 } = this.#backend;
    if (clears !== this.#clears) this.#isRoundUrgent = true;
    if (this.#roundFrom === undefined) {
      if (!this.#isRoundUrgent && this.#clock.monotonicMs() < this.#nextRoundMs) return false;
      this.#clears = clears;
      this.#roundFrom = PARENT_ROWS.start;
      this.#dueFrom = DUE_ROWS.start;
    }
    const isFar = isInSection(PARENT_ROWS, this.#roundFrom);
    const span = { start: this.#roundFrom, end: (isFar ? PARENT_ROWS : LOCAL_PARENT_ROWS).end };
    const { keys, next } = await this.#backend.listRows(span, STEP_COLLECTIONS);
    const reaped = await this.#reap(keys);
    this.#roundFrom = next ?? (isFar ? LOCAL_PARENT_ROWS.start : undefined);
    if (next !== undefined) return this.#isRoundUrgent || reaped > 0;
    if (isFar) return true;
    this.#isRoundUrgent = false;
    this.#nextRoundMs = this.#clock.monotonicMs() + ROUND_PAUSE_MS;
    return false;
  }

  /**
   * Deletes the dead collections among `rows`, which are due rows or parent rows, and returns their number. These rows
   * are deleted last, so that the work is found again after a crash.
   */
  async #reap(rows: readonly Uint8Array[]): Promise<number> {
    if (rows.length === 0 || this.#isStopped) return 0;
    const backend = this.#backend;
    const parents = rows.map((row) => parentRowKey(idOfRow(row)));
    const canReappear = backend.hasMonotonicTime !== true;
    const dead = await backend.update(parents, (view) => findDead(view, rows, canReappear), this);
    if (dead.length === 0 || this.#isStopped) return 0;
    await backend.dropRows(dead.map((row) => elementSpan(idOfRow(row))));
    const forget = (view: View): void => {
      for (const row of dead) {
        view.deleteRow(row);
        view.deleteRow(parentRowKey(idOfRow(row)));
      }
    };
    await backend.update(dead, forget, this);
    return dead.length;
  }
}

/** Returns the rows whose collection no key refers to any more. That state is final, because an id is never reused. */
function findDead(view: View, rows: readonly Uint8Array[], canReappear: boolean): Uint8Array[] {
  view.counting = COUNT_NONE;
  const values = rows.map((row) => view.getRow(parentRowKey(idOfRow(row))));
  const parents = values.map((value) => value && parentIn(value));
  view.prefetch?.(parents.filter((parent) => parent !== undefined));
  return rows.filter((row, i) => {
    // A hint may be stale, and an ingest or an import writes the parent row after the elements. So a hint alone proves
    // nothing.
    if (values[i] === undefined && isLocalId(idOfRow(row))) {
      if (isInSection(DUE_ROWS, row)) setHint(view, row, false);
      return false;
    }
    const parent = parents[i];
    if (parent === undefined) return true;
    const head = view.peek(parent);
    if (head === undefined) {
      // The key may only have expired. Delete it, so that it cannot reappear without its rows if the clock is set back.
      // A cluster must not get this delete, because `nokv undo` would take it for a client's write and leave the key
      // alone.
      if (canReappear) view.deleteRow(parent);
      return true;
    }
    const id = idOfValue(head.bytes);
    if (id === undefined || compareArrays(id, idOfRow(row)) !== 0) return true;
    if (isLocalId(id)) repairHints(view, row, parent, head);
    return false;
  });
}

/**
 * Corrects the hints of a live local collection, which may have been lost or reordered. `row` is the row that has led
 * to it.
 */
function repairHints(view: View, row: Uint8Array, parent: Uint8Array, head: StoredValue): void {
  if (isInSection(DUE_ROWS, row)) {
    if (compareArrays(row, dueKey(head.expiresAt, idOfRow(row))) !== 0) setHint(view, row, false);
    return;
  }
  const fieldDue = fieldDueKeyOf(head.bytes, view.nowMs);
  if (fieldDue === undefined || earliestExpiryOf(head.bytes) > view.nowMs - OVERDUE_MS) return;
  // An import withholds the row on purpose until the hash is complete.
  if (!watchName(keyOfRow(parent)).startsWith(IMPORTING_PREFIX)) setHint(view, fieldDue, true);
}
