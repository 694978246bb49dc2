/**
 * A member as the workloads of the scenario `members` see it, and the rules for the errors that its calls may end with.
 */

import type { Clock } from '../../../../base/env.js';
import { hasCode, NokvError, TransactionDoneError } from '../../../../base/errors.js';
import type { Prng } from '../../../../base/prng.js';
import { SILENCE_MS_MAX } from '../../../../library/multi-process/protocol.js';
import type { Db } from '../../../../library/types/embedded.js';
import type { Counts, Outcome } from '../../counts.js';
import { stackOf, Violation } from '../../violation.js';

/** All methods throw a Violation when they find one. */
export interface Workload {
  /** Makes a few calls through a member that may write. */
  step(user: User): Promise<void>;
  /** Reads synchronously. This may happen between any two steps of the owner. */
  look?(user: User): void;
  /** Checks the whole history against the final state, which a program without `multiProcess` has opened. */
  audit?(db: Db): Promise<void> | void;
  /** Checks that a power loss has left all that was acknowledged or delivered with the durability `disk`. */
  auditSurvivors?(db: Db): void;
}

/** The wall times until which faults have lasted, or will last. */
export interface Excuses {
  /** Any fault, or a member that has left. A transaction may then run out of retries. */
  disturbedMs: number;
  /** A freeze that is long enough for a timeout. */
  silentMs: number;
}

export type Result<T> =
  | { readonly outcome: 'done'; readonly value: T }
  | { readonly outcome: Exclude<Outcome, 'done'>; readonly error: NokvError };

export interface UserParts {
  /** The name of the process. A process that replaces it has another name, but the same slot. */
  readonly name: string;
  readonly slot: number;
  readonly db: Db;
  readonly clock: Clock;
  readonly random: Prng;
  readonly counts: Counts;
}

export interface User extends UserParts {
  /** True once the member has begun to close. */
  isLeaving: boolean;
  readonly excuses: Readonly<Excuses>;
}

export const textOf = (bytes: Uint8Array | undefined): string | undefined => bytes && Buffer.from(bytes).toString();

export const numberOf = (bytes: Uint8Array | undefined): number => Number(textOf(bytes) ?? 0);

/** True if the condition of a write did not hold. After a takeover, the reason of a refusal may be lost. */
export const isRefusal = (error: unknown): boolean => hasCode(error, 'NOKV_CONFLICT') || hasCode(error, 'NOKV_CHANGED');

/** True for the errors of the calls that `close` ends. */
export const isOfClose = (error: unknown): boolean =>
  hasCode(error, 'NOKV_CLOSED') || error instanceof TransactionDoneError;

/**
 * Makes a call, and returns its outcome. `isAllowed` accepts the errors that belong to the call itself, which must have
 * the outcome "none". A takeover is no reason for any error. @throws (rejects) Violation for an error that no fault
 * explains
 */
export async function call<T>(
  user: User,
  work: () => Promise<T>,
  isAllowed: (error: NokvError, isDisturbed: boolean) => boolean = () => false,
): Promise<Result<T>> {
  const { clock, counts, excuses } = user;
  const beganMs = clock.nowMs();
  try {
    const value = await work();
    counts.tally('done');
    return { outcome: 'done', value };
  } catch (error) {
    if (!(error instanceof NokvError)) throw error;
    const outcome = error.outcome === 'none' ? 'none' : 'unknown';
    const tookMs = clock.nowMs() - beganMs;
    const isExplained =
      (error.code === 'NOKV_TIMEOUT' && tookMs >= SILENCE_MS_MAX - 1000 && excuses.silentMs >= beganMs) ||
      (outcome === 'none' && isOfClose(error) && user.isLeaving) ||
      (outcome === 'none' && isAllowed(error, excuses.disturbedMs >= beganMs));
    counts.tally(outcome);
    if (isExplained) return { outcome, error };
    const what = `a call of ${user.name} fails after ${tookMs} ms with the outcome "${outcome}"`;
    throw new Violation('progress', `${what}: ${stackOf(error)}`);
  }
}
