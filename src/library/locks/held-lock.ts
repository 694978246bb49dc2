/**
 * A lock from its acquisition to its end. It renews the lease, and aborts its signal when the lease may have expired.
 *
 * The signal depends on clocks, so it is only a warning: a paused process can act after its lease has ended. The
 * guarded transaction does not depend on clocks. It reads the holder row, which every acquisition overwrites, so it
 * conflicts if the lock changes hands before the commit.
 */

import { checkNames } from '../../base/arguments/option-names.js';
import { guardWrites } from '../../base/arguments/stray-writes.js';
import type { Timer } from '../../base/env.js';
import { ConflictError, NokvError } from '../../base/errors.js';
import { checkBody } from '../../engine/concurrency/attempts.js';
import type { Grant } from './contender.js';
import type { LockReads } from './host.js';
import { CLOSING } from './local-events.js';
import type { Holder, LockRows } from './lock-rows.js';
import type { GuardedTransactionOptions, Lock } from './types.js';

/** The lease is renewed after this share of its length. */
const RENEW_SHARE = 1 / 3;
/**
 * The holder gives the lock up after this share. The rest is a margin for clock drift, and for the holder to stop its
 * work.
 */
const TRUSTED_SHARE = 0.9;
/** A failed renewal is repeated after a tenth of the lease, but no later than this. */
const RETRY_MS_MAX = 1000;
const TRANSACTION_NAMES = new Set(['retries', 'timeoutMs', 'durability']);

const ENDINGS = {
  released: 'it was released',
  expired: 'its lease has expired',
  closed: 'the database is closed',
} as const;

export class HeldLock<Txn> implements Lock<Txn> {
  readonly name: string;
  readonly token: number;
  readonly signal: AbortSignal;
  readonly #rows: LockRows<Txn>;
  readonly #holder: Holder;
  readonly #ttlMs: number;
  readonly #controller = new AbortController();
  readonly #removeListener: () => void;
  /** The monotonic time up to which the holder relies on its lease. */
  #trustedUntilMs = 0;
  #expiry: Timer | undefined;
  #renewal: Timer | undefined;
  /** The error of the last renewal, or undefined if that succeeded. */
  #failure: unknown;

  static {
    guardWrites(this, ['transaction'], (lock) => lock.#rows.host.store.strayWrites);
  }

  /** @throws NokvError NOKV_LOCK_LOST if the lease has ended before its write was acknowledged */
  constructor(rows: LockRows<Txn>, { holder, sentMs }: Grant, ttlMs: number) {
    this.name = rows.name;
    this.token = holder.token;
    this.signal = this.#controller.signal;
    this.#rows = rows;
    this.#holder = holder;
    this.#ttlMs = ttlMs;
    this.#removeListener = rows.events.on(CLOSING, () => this.#end('closed'));
    this.#extend(sentMs);
    this.#mustBeHeld();
  }

  get isHeld(): boolean {
    if (this.#rows.events.isClosing) this.#end('closed');
    else if (this.#nowMs() >= this.#trustedUntilMs) this.#end('expired');
    return !this.signal.aborted;
  }

  async transaction<T>(fn: (transaction: Txn) => T | Promise<T>, options: GuardedTransactionOptions = {}): Promise<T> {
    checkBody(fn);
    checkNames(options, TRANSACTION_NAMES);
    this.#mustBeHeld();
    const { host } = this.#rows;
    try {
      return await host.transaction(
        async (reads, transaction) => {
          const checked = this.#mustBeHolderIn(reads);
          // A nested transaction may only read. Its function runs before the check ends, so that a write fails the
          // enclosing transaction before that one commits.
          if (reads.enclosing === undefined) await checked;
          else checked.catch(() => undefined);
          try {
            return await host.store.strayWrites.run(reads, fn, transaction);
          } finally {
            // A refused write wins over a lost lock, because only that error is reported by the enclosing transaction.
            if (reads.enclosing !== undefined) await (reads.refusal === undefined ? checked : checked.catch(() => 0));
          }
        },
        { ...options, isolation: 'serializable' },
      );
    } catch (error) {
      // No retry is left that could find out whether the conflict was with a new holder.
      if (error instanceof ConflictError) await this.#mustBeHolderIn(host.store);
      throw error;
    }
  }

  async #mustBeHolderIn(reads: LockReads): Promise<void> {
    const { token, owner } = await this.#rows.holderIn(reads);
    if (token !== this.token || owner !== this.#holder.owner) this.#end('expired');
    this.#mustBeHeld();
  }

  async unlock(): Promise<void> {
    const wasHeld = this.isHeld;
    // The signal aborts first, because the holder's work must be told to stop before the next holder can start.
    this.#end('released');
    try {
      await this.#rows.release(this.#holder);
    } catch (error) {
      // The lease may outlast a lock that has ended, so the release is worth trying. Its error would only hide the
      // reason for the end.
      if (wasHeld) throw error;
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.unlock();
  }

  /** Stores a new value in the holder row. @throws (rejects) NokvError NOKV_LOCK_LOST; the errors of the store */
  protected async publish(value: string): Promise<void> {
    this.#mustBeHeld();
    if (await this.#rows.proclaim({ ...this.#holder, value }, this.#ttlMs)) return;
    this.#end('expired');
    this.#mustBeHeld();
  }

  /** Counts the lease from `sentMs`, because the store may have written it at any time since. */
  #extend(sentMs: number): void {
    this.#trustedUntilMs = sentMs + TRUSTED_SHARE * this.#ttlMs;
    this.#failure = undefined;
    this.#expiry?.cancel();
    this.#expiry = this.#at(this.#trustedUntilMs, () => this.#end('expired'));
    this.#renewal = this.#at(sentMs + RENEW_SHARE * this.#ttlMs, () => void this.#renew());
  }

  async #renew(): Promise<void> {
    if (!this.isHeld) return;
    const sentMs = this.#nowMs();
    try {
      if (!(await this.#rows.renew(this.#holder, this.#ttlMs))) this.#end('expired');
      if (!this.signal.aborted) this.#extend(sentMs);
    } catch (error) {
      this.#failure = error;
      if (this.signal.aborted) return;
      const pauseMs = Math.min(this.#ttlMs / 10, RETRY_MS_MAX);
      this.#renewal = this.#at(this.#nowMs() + pauseMs, () => void this.#renew());
    }
  }

  #end(reason: keyof typeof ENDINGS): void {
    if (this.signal.aborted) return;
    this.#expiry?.cancel();
    this.#renewal?.cancel();
    this.#removeListener();
    const { name, token } = this;
    const message = `Cannot use lock ${JSON.stringify(name)}: ${ENDINGS[reason]}`;
    const init = { details: { name, token, reason }, cause: this.#failure };
    this.#controller.abort(new NokvError('NOKV_LOCK_LOST', message, init));
  }

  #mustBeHeld(): void {
    if (!this.isHeld) this.signal.throwIfAborted();
  }

  #at(monotonicMs: number, callback: () => void): Timer {
    return this.#rows.host.env.clock.setTimer(Math.max(0, monotonicMs - this.#nowMs()), callback);
  }

  #nowMs(): number {
    return this.#rows.host.env.clock.monotonicMs();
  }
}
