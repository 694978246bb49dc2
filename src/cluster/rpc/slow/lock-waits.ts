/**
 * Tells for how long a client has waited for a lock, and which connection holds it.
 *
 * A leader does not queue a request that meets a lock. It refuses the request at once, and the client tries again, so
 * no single request is slow. The wait is the time since the same transaction first made this connection fail.
 */

import type { SlowCaller } from '../../../base/slow/slow-record.js';
import { TransientMap } from '../../../base/transient-map.js';
import type { ReserveCall } from '../messages/txn.js';
import { LockOwners } from './lock-owners.js';

/** A client that has not met the lock again for this long has given up, and its next attempt begins a new wait. */
const RETRY_MS_MAX = 2_500;
/** Beyond these limits, the oldest entries are dropped. Most belong to transactions that have ended. */
const RESERVATIONS_MAX = 4096;
const WAITS_MAX = 4096;

export interface LockWait {
  holder: SlowCaller | undefined;
  /** The monotonic times of the first and the last refusal. */
  readonly firstMs: number;
  lastMs: number;
  /** The part of the wait that the slow log already has. */
  recordedMs: number;
}

export class LockWaits {
  readonly owners = new LockOwners();
  /** By holder id. Only a transaction that has met a lock or a conflict makes a reservation. */
  readonly #reservations = new TransientMap<number, SlowCaller>();
  readonly #waits = new TransientMap<string, LockWait>();

  /** Notes the holder when its request arrives, because others wait for its rows before it gets the response. */
  onReserve({ holder, reads }: ReserveCall, caller: SlowCaller): void {
    if (reads.length === 0) this.onReleased(holder);
    else setBounded(this.#reservations, holder, caller, RESERVATIONS_MAX);
  }

  onReleased(holder: number): void {
    this.#reservations.delete(holder);
  }

  /** `holder` is the id of a reservation, or the negated startTs of a transaction, as in `holderOfLocks`. */
  holderOf(holder: number): SlowCaller | undefined {
    return holder < 0 ? this.owners.get(-holder)?.owner : this.#reservations.get(holder);
  }

  /** Returns the wait of a caller whose request has just been refused because of the transaction with this startTs. */
  onRefusal({ client }: SlowCaller, startTs: number, nowMs: number): LockWait {
    const name = `${client} ${startTs}`;
    let wait = this.#waits.get(name);
    if (wait === undefined || nowMs - wait.lastMs > RETRY_MS_MAX) {
      wait = { holder: undefined, firstMs: nowMs, lastMs: nowMs, recordedMs: 0 };
      setBounded(this.#waits, name, wait, WAITS_MAX);
    }
    // The owner is unknown until its prewrite has been answered.
    wait.holder ??= this.owners.get(startTs)?.owner;
    wait.lastMs = nowMs;
    return wait;
  }
}

/** A full map drops its older half at once, because finding the first key copies all entries. */
function setBounded<K, V>(map: TransientMap<K, V>, key: K, value: V, sizeMax: number): void {
  map.set(key, value);
  if (map.size <= sizeMax) return;
  for (const [old] of [...map].slice(0, sizeMax / 2)) map.delete(old);
}
