/**
 * The one loop in which a write waits for its grant (docs/internals/waiting.md). Batches across regions, commits, range
 * deletes and ingests all need it. An attempt that meets a lock or a reservation has had no effect. The write then
 * waits for its grant in the leaders' queues, and tries again.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import { ConflictError, TimeoutError } from '../../../base/errors.js';
import { containsKey, FIRST_KEY } from '../../../base/key-range.js';
import { rowName } from '../../../base/rows/row-name.js';
import { hasAtomicOperation, type Unchanged } from '../../../cluster/rpc/messages/kv.js';
import { Ticket, WaitLines } from '../../../engine/concurrency/wait-lines.js';
import { reservedConflict } from '../../../engine/shown-key.js';
import { overloaded } from '../routing/backlog.js';
import type { CallContext } from '../routing/call-context.js';
import { STALE_TIME } from '../routing/evaluation-time.js';
import { lockOf } from '../routing/lock-resolver.js';
import { Contention, type ContentionHost, isGuard, WAIT_TIMEOUTS_MAX } from './contention.js';
import { asRead } from './reserve-rows.js';
import type { Write } from './split-write.js';

export interface GrantPlan {
  readonly context: CallContext;
  readonly write: Write;
  /**
   * The place in the queues of a caller that may run again after a conflict. That caller also ends the last
   * reservation.
   */
  readonly contention?: Contention | undefined;
}

/** Sends the write with the id of its reservation, if it has one. */
export type Attempt<T> = (holder: number | undefined) => Promise<T>;

/** Returns the key whose lock or reservation has caused an error, or undefined for any other error. */
export function contendedKey(error: unknown): Uint8Array | undefined {
  const reserved = error instanceof ConflictError ? error.details['reservedKey'] : undefined;
  return typeof reserved === 'string' ? Buffer.from(reserved, 'hex') : lockOf(error)?.key;
}

/**
 * Returns the reads of a write that cover a key. A rival for a written key probably only updates it, which leaves a set
 * of keys valid.
 */
export function readsOf({ unchanged = [], operations }: Write, key: Uint8Array): Unchanged[] {
  const isKey = (row: { readonly key: Uint8Array }): boolean => compareArrays(row.key, key) === 0;
  return unchanged.filter(({ rows, listedAtMs }) =>
    'key' in rows ? isKey(rows) : containsKey(rows, key) && (listedAtMs === undefined || !operations.some(isKey)),
  );
}

/**
 * Returns the refusal that a skipped attempt stands for. It names a point read, if there is one, so that the caller
 * reads again.
 */
function expectedLoss({ unchanged = [], operations }: Write): ConflictError {
  const row = unchanged.map(({ rows }) => rows).find((rows) => 'key' in rows) ?? operations[0];
  return reservedConflict(row?.key ?? FIRST_KEY, 0);
}

/** A skipped attempt has no error of its own, so a timeout reports this cause. */
const NO_GRANT = new Error('a leader has given no grant');

export interface GrantHost extends ContentionHost {
  /**
   * False if a write that has lost on this key, with `leftMs` until its deadline, would have to wait too long for a
   * grant slot.
   */
  admits(key: Uint8Array, leftMs: number): boolean;
}

export class ContendedWrites {
  readonly #host: GrantHost;
  /**
   * The lines of this client's patient writes. They are not those of its transactions, because a commit may hold a
   * grant there.
   */
  readonly #lines: WaitLines;

  constructor(host: GrantHost) {
    this.#host = host;
    this.#lines = new WaitLines(host.clock);
  }

  /**
   * Runs `attempt` until it ends in another way than by a lock or a reservation. It skips the first attempt if the
   * caller expects a loss.
   * @throws (rejects) ConflictError if the caller should read again; TimeoutError if the grant comes too late;
   * BusyError if too many writes wait for a grant; the errors of `attempt`
   */
  async run<T>(plan: GrantPlan, attempt: Attempt<T>): Promise<T> {
    const startMs = this.#host.clock.monotonicMs();
    const isSkipped = plan.contention?.expectedLossMs !== undefined;
    try {
      if (isSkipped) throw expectedLoss(plan.write);
      return await attempt(plan.contention?.holder);
    } catch (error) {
      const key = this.#keyToWaitFor(plan, error);
      if (mayBeRefused(plan) && !this.#host.admits(key, plan.context.leftMs)) {
        throw overloaded(plan.context.name, this.#host.calls.timeoutMs);
      }
      const contention = plan.contention ?? new Contention(this.#host, plan.context.sinceMs);
      // A plain write has no function to rerun.
      if (plan.contention === undefined) contention.mayRerun = false;
      const ticket = new Ticket(this.#lines);
      try {
        this.#onLoss(plan, contention, key, startMs);
        if (isPatient(plan)) ticket.want(rowName(0, key));
        await contend(plan.context, ticket.waitForGrant());
        return await this.#repeat(plan, contention, isSkipped ? NO_GRANT : error, attempt);
      } catch (failure) {
        if (failure instanceof TimeoutError) ticket.dissolveLines();
        throw failure;
      } finally {
        if (plan.contention === undefined) contention.release();
        ticket.leave();
      }
    }
  }

  /** Reserves and tries again, after an attempt has failed with `lost`. */
  async #repeat<T>(plan: GrantPlan, contention: Contention, lost: unknown, attempt: Attempt<T>): Promise<T> {
    const { calls, clock } = this.#host;
    const { context } = plan;
    const patientMs = clock.monotonicMs() + WAIT_TIMEOUTS_MAX * calls.timeoutMs;
    const waiting = isPatient(plan) ? context.step(context.name, patientMs) : context;
    for (let error = lost as Error; ;) {
      if (!(await contend(context, contention.reserve(waiting.deadlineMs)))) throw waiting.timeout(error);
      waiting.mustHaveTime(error);
      if (!context.isInDoubt && contention.evaluation?.takeRepeat() === true) throw STALE_TIME;
      const startMs = clock.monotonicMs();
      if (isPatient(plan)) context.restartTimeout(calls.timeoutMs);
      try {
        return await attempt(contention.holder);
      } catch (cause) {
        this.#onLoss(plan, contention, this.#keyToWaitFor(plan, cause), startMs);
        error = cause as Error;
      }
      // A reservation has no effect if the routes are stale or a leader is at its limits, so the further rounds back
      // off.
      await waiting.wait(error);
    }
  }

  /**
   * @throws `error` unless the write should wait for its grant; ConflictError if the caller should read again instead
   */
  #keyToWaitFor({ write, context, contention }: GrantPlan, error: unknown): Uint8Array {
    const key = contendedKey(error);
    if (key === undefined) throw error;
    // The rival is about to change a row that the caller has read, so a grant for this write would be wasted.
    const [read] = contention?.mayRerun === true ? readsOf(write, key) : [];
    if (read !== undefined && !context.isInDoubt) throw reservedConflict(key, read.since);
    return key;
  }

  #onLoss({ write }: GrantPlan, contention: Contention, key: Uint8Array, startMs: number): void {
    const written = write.operations.filter((one) => compareArrays(one.key, key) === 0);
    const lostOn = [...written.map(asRead), ...readsOf(write, key).filter(isGuard)];
    contention.onConflict(write, lostOn, this.#host.clock.monotonicMs() - startMs);
    contention.release();
  }
}

/** Keeps a call in the state `contending` until `waiting` resolves. It must not reject. */
async function contend<T>(context: CallContext, waiting: T | Promise<T>): Promise<T> {
  context.enter('contending');
  const result = await waiting;
  context.enter('running');
  return result;
}

/**
 * True for the writes that are made for long lines: those of managed transactions and Redis commands, and atomic
 * operations. They first line up within their client, and get a new deadline after each wait. Any other write keeps its
 * deadline.
 */
const isPatient = ({ contention, write }: GrantPlan): boolean => contention !== undefined || hasAtomicOperation(write);

/**
 * True for an application's plain write that keeps its deadline. Admission control decides only after such a write has
 * lost, because the writes that do not lose need no grant, and must not be refused for those that wait for a lock.
 */
function mayBeRefused(plan: GrantPlan): boolean {
  const { isAdmitted, isInDoubt, priority } = plan.context;
  return isAdmitted && priority === 'ordinary' && !isInDoubt && !isPatient(plan);
}
