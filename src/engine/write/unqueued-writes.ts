/**
 * The writes of defined collections that have been called, but are not in the write queue yet (indexes/embedded). The
 * other calls of the database consult this object, so that they do not overtake those writes.
 */

import { coversEarlierWrites } from '../../base/arguments/checks.js';
import type { WriteOptions } from '../../base/arguments/types.js';
import type { LoneAttempt } from '../concurrency/modify.js';
import type { PlainWriter } from '../core/remote-writer.js';

/** Calls that will share a batch. A put or a delete without a condition joins them through `write`. */
export interface OpenCallGroup extends Pick<PlainWriter, 'write'> {
  /** Queues the batch. Every write that does not join the call group calls this first. */
  seal(): void;
}

/** A `clear` that works in steps, together with the writes that it holds back. */
export interface RunningClear {
  /** Resolves when the calls so far have ended, and their changes are durable. */
  sync(): Promise<void>;
}

export class UnqueuedWrites {
  callGroup: OpenCallGroup | undefined = undefined;
  /**
   * The open stand-in of a `modify`, which cannot detect conflicts. A call group and a stand-in never exist together.
   */
  lone: LoneAttempt | undefined = undefined;
  readonly clears = new Set<RunningClear>();

  /** Every call that is about to use the write queue calls this first. */
  beforeWrite(): void {
    this.callGroup?.seal();
    this.lone?.promote();
  }

  /**
   * Returns the result of a call. If the call has asked for the durability `disk`, its success waits for the clears
   * before it.
   */
  afterClears<T>(result: Promise<T>, options: WriteOptions = { durability: 'disk' }): Promise<T> {
    if (this.clears.size === 0 || !coversEarlierWrites(options)) return result;
    const synced = Promise.all([...this.clears].map((clear) => clear.sync()));
    // If the call itself fails, nothing else handles this promise.
    synced.catch(() => undefined);
    return result.then((value) => synced.then(() => value));
  }
}
