/**
 * Active expiry of hash fields. Commands hide an expired field at once; this task deletes it, sends the keyspace
 * events, and deletes a hash that has lost its last field. It holds no state that a crash could lose, and several
 * gateways may run it on one cluster.
 *
 * Field due rows (keyspace/parent-rows.ts) name the hashes in the order of their earliest expiry. A frequent pass
 * handles the rows whose time has come. A slow sweep over all of them finds those that the passes have missed, and
 * deletes those of deleted hashes.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import type { Clock, Log } from '../../base/env.js';
import { type Backend, COUNT_NONE } from '../backend.js';
import type { ClosureRunner } from '../closure-runner.js';
import { deleteExpiredFields } from '../commands/hash/open-hash.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { fieldDueKey, idOfRow, parentIn, parentRowKey } from '../keyspace/parent-rows.js';
import { AbortedError, RedisError } from '../protocol/reply.js';
import { idOfValue } from '../rows/head.js';
import { databaseOf, FIELD_DUE_ROWS, keyOfRow, NO_DATABASE } from '../rows/row-keys.js';
import { MemberTable } from '../types/table/member-table.js';
import { NO_VALUE } from '../types/table/members.js';
import { earliestExpiryOf, fieldDueKeyOf } from '../types/table/table-body.js';

/** The numbers of hashes and of fields that one step handles. Clients are served between the steps. */
const STEP_HASHES = 64;
const STEP_FIELDS = 256;
/**
 * The pause between two steps of a sweep, after a failure, and between two passes on a cluster, where each costs a
 * request.
 */
const PAUSE_MS = 1000;
const SWEEP_PAUSE_MS = 60_000;
/** Each pass repeats this much of the time before it, because a row may commit after its time, and clocks differ. */
const OVERLAP_MS = 1500;
const SCOPE = { db: 0, protocol: 2 } as const;

/**
 * The result of checking one row. `unfinished`: the hash has more expired fields. `stale`: the row was deleted without
 * other work.
 */
type Outcome = 'finished' | 'unfinished' | 'stale';

export interface FieldExpirerHost {
  readonly backend: Backend;
  readonly bodies: ClosureRunner;
  readonly clock: Clock;
}

export class FieldExpirer {
  readonly #host: FieldExpirerHost;
  readonly #log: Log;
  /** False while the data must not change, and after the gateway has begun to close. */
  readonly #mayWork: () => boolean;
  /** Rows before this key are done. A scan from the start would have to skip all their tombstones. */
  #passFrom: Uint8Array = FIELD_DUE_ROWS.start;
  #sweepFrom: Uint8Array = FIELD_DUE_ROWS.start;
  /** Monotonic milliseconds. */
  #nextWorkMs = 0;
  #nextSweepMs: number;
  #hasFailed = false;

  constructor(host: FieldExpirerHost, log: Log, mayWork: () => boolean) {
    this.#host = host;
    this.#log = log;
    this.#mayWork = mayWork;
    this.#nextSweepMs = host.clock.monotonicMs() + PAUSE_MS;
  }

  /** Starts work unless it is running or pausing. A timer calls this several times a second. */
  wake(): void {
    if (this.#host.clock.monotonicMs() >= this.#nextWorkMs) void this.work();
  }

  /** Runs a pass, and a step of the sweep if one is due. It never rejects: failed work is retried later. */
  async work(): Promise<void> {
    const { backend, clock } = this.#host;
    this.#nextWorkMs = Infinity;
    try {
      await this.#pass();
      if (this.#mayWork() && clock.monotonicMs() >= this.#nextSweepMs) await this.#sweep();
      this.#hasFailed = false;
    } catch (error) {
      const message = error instanceof Error ? error.message : String(error);
      if (!this.#hasFailed && this.#mayWork()) this.#log.write('warn', 'redis_expiry_failed', { message });
      this.#hasFailed = true;
    }
    const isCheap = backend.updateAtOnce !== undefined && !this.#hasFailed;
    this.#nextWorkMs = clock.monotonicMs() + (isCheap ? 0 : PAUSE_MS);
  }

  async #pass(): Promise<void> {
    const { backend, clock } = this.#host;
    const nowMs = Math.floor(clock.nowMs());
    const end = fieldDueKey(nowMs + 1);
    let start: Uint8Array | undefined = this.#passFrom;
    while (start !== undefined && compareArrays(start, end) < 0 && this.#mayWork()) {
      const { keys, next } = await backend.listRows({ start, end }, STEP_HASHES);
      await this.#checkAll(keys);
      start = next;
    }
    if (this.#mayWork()) this.#passFrom = fieldDueKey(Math.max(0, nowMs - OVERLAP_MS));
  }

  async #sweep(): Promise<void> {
    const { backend, clock } = this.#host;
    const endMs = clock.monotonicMs() + PAUSE_MS / 10;
    for (;;) {
      const span = { start: this.#sweepFrom, end: FIELD_DUE_ROWS.end };
      const { keys, next } = await backend.listRows(span, STEP_HASHES);
      const hasStale = await this.#checkAll(keys);
      this.#sweepFrom = next ?? FIELD_DUE_ROWS.start;
      const pauseMs = hasStale ? 0 : PAUSE_MS;
      this.#nextSweepMs = clock.monotonicMs() + (next === undefined ? SWEEP_PAUSE_MS : pauseMs);
      // The sweep hurries while it finds garbage, but it must not hold up the next pass.
      if (next === undefined || !hasStale || clock.monotonicMs() >= endMs) return;
    }
  }

  /** Deletes all expired fields of the hashes that `rows` name. Returns true if one of the rows was stale. */
  async #checkAll(rows: readonly Uint8Array[]): Promise<boolean> {
    let hasStale = false;
    for (let left = rows; left.length > 0 && this.#mayWork();) {
      const max = Math.ceil(STEP_FIELDS / left.length);
      const outcomes = await Promise.all(left.map((row) => this.#check(row, max)));
      hasStale ||= outcomes.includes('stale');
      left = left.filter((_, i) => outcomes[i] === 'unfinished');
      await this.#host.clock.nextTurn();
    }
    return hasStale;
  }

  /** Each hash has a closure of its own, so that a corrupt or contended one does not stop the others. */
  async #check(row: Uint8Array, max: number): Promise<Outcome> {
    const { backend, bodies } = this.#host;
    try {
      return await bodies.run(SCOPE, { run: (keyspace) => check(keyspace, row, max) }, (body) =>
        backend.update([parentRowKey(idOfRow(row))], body, this),
      );
    } catch (error) {
      // The row stays, so the sweep tries again.
      if (error instanceof RedisError || error instanceof AbortedError) return 'finished';
      throw error;
    }
  }
}

/**
 * Deletes up to `max` expired fields of the hash that `row` names, and deletes the row once the hash no longer needs
 * it.
 */
function check(keyspace: Keyspace, row: Uint8Array, max: number): Outcome {
  const { view } = keyspace;
  view.counting = COUNT_NONE;
  const id = idOfRow(row);
  const parentRow = view.getRow(parentRowKey(id));
  const parent = parentRow && parentIn(parentRow);
  const head = parent && view.peek(parent)?.bytes;
  const ownId = head && idOfValue(head);
  const needed = ownId && compareArrays(ownId, id) === 0 ? fieldDueKeyOf(head) : undefined;
  if (parent === undefined || head === undefined || needed === undefined) {
    view.deleteRow(row);
    return 'stale';
  }
  if (earliestExpiryOf(head) > keyspace.nowMs) {
    if (compareArrays(needed, row) === 0) return 'finished';
    // This may be the only row of the hash, because an import or an undo dates it by its own clock, which may be ahead.
    view.deleteRow(row);
    view.putRow(needed, NO_VALUE);
    return 'stale';
  }
  // Release 0.10.0 may have stored the hash under a key that lies in a collection of the library.
  if (databaseOf(parent) === NO_DATABASE) {
    view.deleteRow(row);
    return 'finished';
  }
  keyspace.db = databaseOf(parent);
  const key = keyOfRow(parent);
  const hash = MemberTable.open(keyspace, key, 'hash');
  deleteExpiredFields(keyspace, key, hash, max);
  // After an import or an undo, `row` may be dated later than the earliest field, so that the save has not moved it.
  view.deleteRow(row);
  const saved = view.peek(parent);
  const next = saved && fieldDueKeyOf(saved.bytes);
  if (next !== undefined) view.putRow(next, NO_VALUE);
  return hash.expiredCount > 0 ? 'unfinished' : 'finished';
}
