/**
 * Moments that all regions of a cluster know, for batches that read in several. They come from the control plane. While that is away nobody
 * waits for it in the way of others: what lies in one region goes on without.
 */
import { hasCode, type NokvError } from '../../../base/errors.js';
import { type ClusterCalls, isGivenUp } from '../../../client/routing/cluster-calls.js';
import type { ReadMoment } from '../../../rpc/messages/calls.js';

/** Then it is away. */
const PATIENCE_MS = 500;
/** Between two looks whether it is back. */
const LOOK_MS = 1_000;

export class CommonMoments {
  readonly #calls: ClusterCalls;
  #isAway: boolean;
  #isAsking: boolean;

  constructor(calls: ClusterCalls) {
    this.#calls = calls;
    this.#isAway = false;
    this.#isAsking = false;
  }

  get isAway(): boolean {
    return this.#isAway;
  }

  /** @throws (rejects) NoCommonMoment */
  async next(): Promise<ReadMoment | undefined> {
    try {
      return await this.#ask(PATIENCE_MS);
    } catch (error) {
      this.#isAway = true;
      if (!this.#isAsking) void this.#askOn();
      throw new NoCommonMoment(error);
    }
  }

  /** Default: as long as any call may take. */
  async #ask(patienceMs?: number): Promise<ReadMoment | undefined> {
    const moment = await this.#calls.moment(patienceMs);
    this.#isAway = false;
    return moment;
  }

  /** Until it answers: then all goes its usual way again. */
  async #askOn(): Promise<void> {
    this.#isAsking = true;
    while (this.#isAway && !this.#calls.isClosed) await this.#ask(LOOK_MS).catch(() => undefined);
    this.#isAsking = false;
  }

  /** Resolves when it answers. @throws (rejects) as the calls of a client */
  async untilBack(): Promise<void> {
    await this.#ask();
  }
}

/** The control plane is away. */
export class NoCommonMoment extends Error {
  readonly error: unknown;

  constructor(error: unknown) {
    super('no moment that all regions know');
    this.error = error;
  }
}

/** True if a call has had no effect, and may succeed with a later snapshot. */
export function isOtherMoment(error: unknown): boolean {
  const isRefused = isGivenUp(error) || hasCode(error, 'NOKV_CHANGED');
  return isRefused && (error as NokvError).outcome === 'none';
}
