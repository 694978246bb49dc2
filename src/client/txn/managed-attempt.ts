/**
 * The commit of one attempt of a managed transaction on a cluster. After a conflict, the retry waits in this client's line for its keys
 * (engine/txn/wait-lines.ts). After a second conflict, the rival is another client or a plain write, so the retry also waits in the
 * leaders' queues (contention.ts).
 */
import type { Clock } from '../../base/env.js';
import { ConflictError } from '../../base/errors.js';
import { conflictOn } from '../../engine/shown-key.js';
import { CONTENDED_KEYS_MAX, type Ticket } from '../../engine/txn/wait-lines.js';
import type { Result } from '../../rpc/messages/calls.js';
import { isAtomicOperation, type Unchanged, type WriteCall } from '../../rpc/messages/kv.js';
import type { Contention } from './contention.js';
import { asRead } from './reserve-rows.js';
import { rowName } from './write-buffer.js';

const NO_KEY = new Uint8Array(0);

/** Sends a commit. If it has to wait for other commits, `afterWait` is called before it is sent, and may throw. */
export type SendCommit = (call: WriteCall, afterWait: (() => void) | undefined) => Promise<Result>;

export class ManagedAttempt {
  readonly #contention: Contention;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #startedMs: number;
  /** A yield says nothing about other clients, so it does not count towards a reservation. */
  #hasYielded = false;

  constructor(contention: Contention, clock: Pick<Clock, 'monotonicMs'>) {
    this.#contention = contention;
    this.#clock = clock;
    this.#startedMs = clock.monotonicMs();
  }

  /** @throws (rejects) ConflictError if the commit has to yield; the errors of `send` */
  async commit(ticket: Ticket, given: WriteCall, send: SendCommit): Promise<Result> {
    const { holder } = this.#contention;
    const call = holder === undefined ? given : { holder, ...given };
    // A write without a read set cannot conflict.
    if ((call.unchanged ?? []).length === 0) return send(call, undefined);
    try {
      this.#checkTurn(ticket, call);
      const result = await send(call, () => this.#checkTurn(ticket, call));
      const changed = result.kind === 'write' ? call.unchanged?.[result.unmet] : undefined;
      if (changed !== undefined) this.#onConflict(ticket, call, changed);
      return result;
    } catch (error) {
      // A prewrite that meets a reservation is refused with such an error.
      const isLost = error instanceof ConflictError && error.details['reason'] !== 'history';
      if (isLost && !this.#hasYielded) this.#onConflict(ticket, call, undefined);
      throw error;
    }
  }

  /** Ends the reservation of this attempt, if it has one. */
  end(): void {
    this.#contention.release();
  }

  /** @throws ConflictError if the commit would overtake a transaction of this client that has waited for one of its keys */
  #checkTurn(ticket: Ticket, call: WriteCall): void {
    if (!ticket.mayHaveToYield) return;
    const held = call.operations.find(
      (one) => !isAtomicOperation(one) && ticket.mustYield(rowName(one.family, one.key)),
    );
    if (held === undefined) return;
    this.#hasYielded = true;
    ticket.want(rowName(held.family, held.key));
    wantWrittenKeys(ticket, call);
    const startTs = call.unchanged?.[0]?.since ?? 0;
    throw conflictOn(held.key, { reason: 'write', startTs, conflictTs: 0 });
  }

  #onConflict(ticket: Ticket, call: WriteCall, changed: Unchanged | undefined): void {
    wantWrittenKeys(ticket, call);
    if (changed !== undefined) {
      const { family, rows } = changed;
      // Transactions that scan one range and insert different keys into it meet in the line of its lower bound.
      ticket.want(rowName(family, 'key' in rows ? rows.key : (rows.start ?? NO_KEY)));
    }
    // A holder whose write had to wait for another reservation could deadlock until its lease ends, so it reserves all that it writes.
    const atomic = call.operations.filter(isAtomicOperation).map(asRead);
    this.#contention.written = call.operations.slice(0, CONTENDED_KEYS_MAX);
    const attemptMs = this.#clock.monotonicMs() - this.#startedMs;
    this.#contention.onConflict([...(call.unchanged ?? []), ...atomic], changed, attemptMs, false);
  }
}

function wantWrittenKeys(ticket: Ticket, { operations }: WriteCall): void {
  const exclusive = operations.filter((one) => !isAtomicOperation(one));
  for (const { family, key } of exclusive.slice(0, CONTENDED_KEYS_MAX))
    ticket.want(rowName(family, key));
}
