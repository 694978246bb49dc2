/**
 * The commit of one attempt of a managed transaction, or of a batch of Redis commands, on a cluster. After a conflict,
 * the retry waits for its grant in the leaders' queues (contention.ts). The retries of one client first line up by key
 * (engine/concurrency/wait-lines.ts), so only the oldest of them queues there.
 */

import { ConflictError } from '../../../base/errors.js';
import {
  containsKey,
  FIRST_KEY,
  intersectRanges,
  overlaps,
  type RowRange,
  type UserRange,
} from '../../../base/key-range.js';
import type { Result } from '../../../cluster/rpc/messages/calls.js';
import { isAtomicOperation, type Unchanged, type WriteCall } from '../../../cluster/rpc/messages/kv.js';
import { CONTENDED_KEYS_MAX, type Ticket } from '../../../engine/concurrency/wait-lines.js';
import { conflictOn } from '../../../engine/shown-key.js';
import { contendedKey, readsOf } from '../write/contended-writes.js';
import { type Contention, isGuard } from '../write/contention.js';
import { rangeAsRead } from '../write/reserve-rows.js';
import { rowName } from './write-buffer.js';

/** An attempt remembers the bounds of this many scans. */
const SCANS_MAX = 100;

/** The part of ClusterCalls that an attempt needs. */
export interface AttemptCalls {
  nowMs(): number;
  rangeOf(key: Uint8Array | undefined): UserRange | undefined;
}

export class ManagedAttempt {
  readonly #contention: Contention;
  readonly #calls: AttemptCalls;
  readonly #startedMs: number;
  readonly #scans: RowRange[] = [];

  constructor(contention: Contention, calls: AttemptCalls) {
    this.#contention = contention;
    this.#calls = calls;
    this.#startedMs = calls.nowMs();
  }

  /** The reads of this attempt name it, so that they count as those of a holder during its grant. */
  get contention(): Contention {
    return this.#contention;
  }

  /** Records the bounds of a scan. The read set has only the part that the scan has covered. */
  onScan(range: RowRange): void {
    if (this.#scans.length < SCANS_MAX) this.#scans.push(range);
  }

  /** @throws (rejects) ConflictError if the commit has to yield; the errors of `send` */
  async commit(ticket: Ticket, call: WriteCall, send: (contention: Contention) => Promise<Result>): Promise<Result> {
    // A write without a read set cannot conflict with the holder of a line. The transaction to which the holder of a
    // reservation would yield may be waiting for that reservation.
    const isBlind = (call.unchanged ?? []).length === 0;
    if (!isBlind && this.#contention.holder === undefined) checkGrant(ticket, call);
    try {
      const result = await send(this.#contention);
      const changed = result.kind === 'write' ? call.unchanged?.[result.unmet] : undefined;
      if (changed !== undefined) this.#onConflict(ticket, call, changed);
      return result;
    } catch (error) {
      const key = error instanceof ConflictError ? contendedKey(error) : undefined;
      if (key !== undefined) this.#onConflict(ticket, call, readsOf(call, key)[0]);
      throw error;
    }
  }

  /** Ends the reservation of this attempt, if it has one. */
  end(): void {
    this.#contention.release();
  }

  #onConflict(ticket: Ticket, call: WriteCall, changed: Unchanged | undefined): void {
    wantWrittenKeys(ticket, call);
    if (changed !== undefined && !isGuard(changed)) {
      const { family, rows } = changed;
      // Transactions that scan one range and insert different keys into it meet in the line of its lower bound.
      ticket.want(rowName(family, 'key' in rows ? rows.key : (rows.start ?? FIRST_KEY)));
    }
    const lostOn = changed === undefined ? [] : [changed, ...this.#scansAround(changed)];
    this.#contention.onConflict(call, lostOn, this.#calls.nowMs() - this.#startedMs);
  }

  /**
   * Returns the bounds of the scans that have found a changed row, within the regions of that read. The next attempt
   * may find other rows there, as a consumer does when the head of its queue has moved.
   */
  #scansAround({ family, rows }: Unchanged): Unchanged[] {
    const isKey = 'key' in rows;
    const [first, last] = isKey ? [rows.key, rows.key] : [rows.start, rows.end];
    const regions = {
      start: this.#calls.rangeOf(first)?.start,
      end: last && this.#calls.rangeOf(last)?.end,
    };
    return this.#scans
      .filter((scan) => scan.family === family && (isKey ? containsKey(scan, rows.key) : overlaps(scan, rows)))
      .map((scan) => rangeAsRead({ family, ...intersectRanges(scan, regions) }));
  }
}

/**
 * @throws ConflictError if the commit would overtake a transaction of this client that has waited for one of its keys
 */
function checkGrant(ticket: Ticket, call: WriteCall): void {
  if (!ticket.mayHaveToYield) return;
  const held = call.operations.find((one) => !isAtomicOperation(one) && ticket.mustYield(rowName(one.family, one.key)));
  if (held === undefined) return;
  ticket.want(rowName(held.family, held.key));
  wantWrittenKeys(ticket, call);
  const startTs = call.unchanged?.[0]?.since ?? 0;
  throw conflictOn(held.key, { reason: 'write', startTs, conflictTs: 0 });
}

function wantWrittenKeys(ticket: Ticket, { operations }: WriteCall): void {
  const exclusive = operations.filter((one) => !isAtomicOperation(one));
  for (const { family, key } of exclusive.slice(0, CONTENDED_KEYS_MAX)) ticket.want(rowName(family, key));
}
