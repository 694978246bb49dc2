/**
 * Leader election. The leader is the holder of the lock with the election's name, and its value is stored in the holder
 * row.
 */

import { checkNames } from '../../base/arguments/option-names.js';
import { rangeError, typeError } from '../../base/errors.js';
import { KIB } from '../../base/limits.js';
import { unlessAborted } from '../../base/time/aborted.js';
import { HeldLock } from './held-lock.js';
import type { LockHost } from './host.js';
import { waitForGrant } from './lock-line.js';
import { LockRows } from './lock-rows.js';
import { requestOf, signalOf } from './lock.js';
import type { Election, Leader, Leadership, LockOptions } from './types.js';
import { POLL_MS_MAX, Wakeup } from './wakeup.js';

const VALUE_BYTES_MAX = 64 * KIB;
const OBSERVE_NAMES = new Set(['signal']);

class HeldLeadership<Txn> extends HeldLock<Txn> implements Leadership<Txn> {
  async proclaim(value: string): Promise<void> {
    await this.publish(checkValue(value));
  }

  resign(): Promise<void> {
    return this.unlock();
  }
}

export class LockElection<Txn> implements Election<Txn> {
  readonly #rows: LockRows<Txn>;

  /** @throws TypeError, RangeError for an invalid name */
  constructor(host: LockHost<Txn>, name: string) {
    this.#rows = new LockRows(host, name);
  }

  async campaign(value: string, options?: LockOptions): Promise<Leadership<Txn>> {
    const [rows, request] = [this.#rows, requestOf(checkValue(value), options)];
    return waitForGrant(rows, request, (grant) => new HeldLeadership(rows, grant, request.ttlMs));
  }

  async leader(): Promise<Leader | undefined> {
    const { holder, lease } = await this.#rows.read();
    return lease === undefined ? undefined : { value: holder.value ?? '', token: holder.token };
  }

  observe(options: Pick<LockOptions, 'signal'> = {}): AsyncGenerator<Leader | undefined, void, void> {
    checkNames(options, OBSERVE_NAMES);
    return this.#observe(signalOf(options));
  }

  async *#observe(signal: AbortSignal | undefined): AsyncGenerator<Leader | undefined, void, void> {
    let state = await this.#nextState(undefined, signal);
    while (state !== undefined) {
      yield state.token === 0 ? undefined : { ...state };
      state = await this.#nextState(state, signal);
    }
  }

  /**
   * Waits for a state other than `last`, and resolves to undefined if the database closes first. Token 0 stands for no
   * leader. The watch lasts only for this wait, so an observer that the program has abandoned does not keep the process
   * alive.
   */
  async #nextState(last: Leader | undefined, signal: AbortSignal | undefined): Promise<Leader | undefined> {
    const abortable = <T>(work: Promise<T>): Promise<T> => (signal === undefined ? work : unlessAborted(work, signal));
    const wakeup = new Wakeup(this.#rows);
    try {
      while (!this.#rows.events.isClosing) {
        const state = await abortable(this.#poll());
        if (state !== undefined && (state.token !== last?.token || state.value !== last.value)) return state;
        if (!wakeup.watch(this.#rows.holderKey)) await abortable(wakeup.wait(POLL_MS_MAX));
      }
      return undefined;
    } finally {
      wakeup.close();
    }
  }

  /** Returns the leader, token 0 if there is none, or undefined if the database cannot tell now. */
  async #poll(): Promise<Leader | undefined> {
    try {
      return (await this.leader()) ?? { value: '', token: 0 };
    } catch (error) {
      if (this.#rows.isTransient(error) || this.#rows.events.isClosing) return undefined;
      throw error;
    }
  }
}

/** @throws TypeError, RangeError */
function checkValue(value: string): string {
  if (typeof value !== 'string') throw typeError("Cannot use a leader's value: it must be a string");
  if (Buffer.byteLength(value) <= VALUE_BYTES_MAX) return value;
  throw rangeError(`Cannot use a leader's value: it has more than ${VALUE_BYTES_MAX} bytes`);
}
