/** How much a subscriber or a monitor may leave unread: the class pubsub of the setting client-output-buffer-limit. */

import { MIB } from '../../base/limits.js';

/** A byte limit of 0 disables that limit. */
export interface PushLimit {
  /** Above it the client is cut off at once. */
  readonly hardBytes: number;
  /** Above it the client is cut off after `softSeconds`. */
  readonly softBytes: number;
  readonly softSeconds: number;
}

export const PUSH_LIMIT_DEFAULT: PushLimit = {
  hardBytes: 32 * MIB,
  softBytes: 8 * MIB,
  softSeconds: 60,
};

/** The backlog of one client over time. */
export class Backlog {
  /** The wall time in milliseconds since which the backlog has been above the soft limit. */
  #aboveSinceMs: number | undefined;

  isTooMuch({ hardBytes, softBytes, softSeconds }: PushLimit, bytes: number, nowMs: number): boolean {
    if (hardBytes > 0 && bytes > hardBytes) return true;
    if (softBytes === 0 || bytes <= softBytes) {
      this.#aboveSinceMs = undefined;
      return false;
    }
    this.#aboveSinceMs ??= nowMs;
    return nowMs - this.#aboveSinceMs > 1000 * softSeconds;
  }
}
