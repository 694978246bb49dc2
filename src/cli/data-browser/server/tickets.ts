/**
 * Random tickets that can be redeemed once, and for a short time. They go where the lasting token must not: into URLs
 * and arguments.
 */

import type { Clock } from '../../../base/env.js';
import { newToken } from '../../../env/shared-secret.js';

export class Tickets<T> {
  readonly #clock: Clock;
  readonly #lifeMs: number;
  readonly #issued = new Map<string, { readonly value: T; readonly endMs: number }>();

  constructor(clock: Clock, lifeMs: number) {
    this.#clock = clock;
    this.#lifeMs = lifeMs;
  }

  issue(value: T): string {
    const ticket = newToken();
    this.#issued.set(ticket, { value, endMs: this.#clock.monotonicMs() + this.#lifeMs });
    return ticket;
  }

  /** Returns the value of a valid ticket. The ticket is void afterwards. */
  redeem(ticket: string): T | undefined {
    const found = this.#issued.get(ticket);
    this.#issued.delete(ticket);
    return found !== undefined && this.#clock.monotonicMs() < found.endMs ? found.value : undefined;
  }
}
