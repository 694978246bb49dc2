/**
 * Tells for how long a client has waited for a lock, and which connection holds it.
 *
 * A leader does not queue a request that meets a lock. It refuses the request at once, and the client tries again, so
 * no single request is slow. The wait is the time since the same transaction first made this connection fail.
 */

import type { SlowCaller } from '../../../base/slow/slow-record.js';
import type { Call, Result } from '../messages/calls.js';

/** A client that has not met the lock again for this long has given up, and its next attempt begins a new wait. */
const RETRY_MS_MAX = 2_500;
/** Beyond these limits, the oldest entries are dropped. Most belong to transactions that have ended elsewhere. */
const HOLDERS_MAX = 16_384;
const WAITS_MAX = 4096;

export interface LockWait {
  readonly holder: SlowCaller | undefined;
  /** The monotonic times of the first and the last refusal. */
  readonly firstMs: number;
  lastMs: number;
  /** The part of the wait that the slow log already has. */
  recordedMs: number;
}

export class LockWaits {
  /** By the holder id of a reservation, or by the negated startTs of a transaction, as in `holderOfLocks`. */
  readonly #holders = new Map<number, SlowCaller>();
  readonly #waits = new Map<string, LockWait>();

  /** Notes the holder when its request arrives, because others meet its locks before it gets the response. */
  onRequest(call: Call, caller: SlowCaller): void {
    if (call.kind === 'prewrite') setBounded(this.#holders, -call.transaction.startTs, caller, HOLDERS_MAX);
    if (call.kind !== 'reserve') return;
    if (call.reads.length === 0) this.#holders.delete(call.holder);
    else setBounded(this.#holders, call.holder, caller, HOLDERS_MAX);
  }

  onResult(call: Call, result: Result): void {
    if (call.kind === 'write' && call.holder !== undefined) this.#holders.delete(call.holder);
    // A status check decides a transaction, but its locks in other regions of this store remain until they are met.
    if (call.kind !== 'resolve' || result.kind !== 'resolve' || call.step === 'ask') return;
    if (result.state !== 'open' && result.hasMore !== true) this.#holders.delete(-call.transaction.startTs);
  }

  holderOf(holder: number): SlowCaller | undefined {
    return this.#holders.get(holder);
  }

  /** Returns the wait of a caller whose request has just been refused because of the transaction with this startTs. */
  onRefusal({ client }: SlowCaller, startTs: number, nowMs: number): LockWait {
    const name = `${client} ${startTs}`;
    let wait = this.#waits.get(name);
    if (wait === undefined || nowMs - wait.lastMs > RETRY_MS_MAX) {
      wait = { holder: this.holderOf(-startTs), firstMs: nowMs, lastMs: nowMs, recordedMs: 0 };
      setBounded(this.#waits, name, wait, WAITS_MAX);
    }
    wait.lastMs = nowMs;
    return wait;
  }
}

/** A full map drops its older half at once, because finding the first key takes long after many deletions. */
function setBounded<K, V>(map: Map<K, V>, key: K, value: V, sizeMax: number): void {
  map.set(key, value);
  if (map.size <= sizeMax) return;
  for (const old of map.keys().take(sizeMax / 2)) map.delete(old);
}
