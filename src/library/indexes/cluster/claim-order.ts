/**
 * Orders the batches of a group (batch-group.ts) that take or free the same unique value. A batch knows its claims only
 * when it has read the definition and its old rows. The batches therefore read side by side, and then declare their
 * claims in the order of their calls.
 */

import { hasCode, TimeoutError } from '../../../base/errors.js';

/** Resolves to false if an earlier batch has one of the claims. The caller must then return without a write. */
export type MayCommit = (claims: readonly string[]) => Promise<boolean>;

export class ClaimOrder {
  /** The result of the latest batch that has declared each claim. */
  readonly #latest = new Map<string, Promise<void>>();
  /** Resolves when each batch so far has declared its claims or has failed. */
  #declared: Promise<void> = Promise.resolve();

  /**
   * Calls `commit`. If `mayCommit` has stopped it, calls it again when the earlier batches with its claims have
   * settled.
   */
  run(commit: (mayCommit: MayCommit) => Promise<void>): Promise<void> {
    const predecessor = this.#declared;
    const { promise: declared, resolve: pass } = Promise.withResolvers<void>();
    this.#declared = declared;
    let earlier: Promise<void>[] | undefined;
    const mayCommit: MayCommit = async (claims) => {
      if (earlier !== undefined) return true;
      if (claims.length > 0) await predecessor;
      earlier = claims.flatMap((claim) => this.#latest.get(claim) ?? []);
      for (const claim of claims) this.#latest.set(claim, done);
      pass(predecessor);
      return earlier.length === 0;
    };
    const done: Promise<void> = commit(mayCommit)
      .finally(() => pass(predecessor))
      .then(async () => {
        if (earlier === undefined || earlier.length === 0) return;
        await settledInTime(earlier);
        await commit(mayCommit);
      });
    return done;
  }
}

/**
 * Rejects if one of the batches times out, because each batch behind it would otherwise take another timeout during an
 * outage.
 */
async function settledInTime(batches: readonly Promise<void>[]): Promise<void> {
  for (const result of await Promise.allSettled(batches)) {
    if (result.status === 'rejected' && hasCode(result.reason, 'NOKV_TIMEOUT')) {
      throw new TimeoutError('Cannot write: an earlier write to the collection has timed out', {
        outcome: 'none',
        retryable: true,
        cause: result.reason,
      });
    }
  }
}
