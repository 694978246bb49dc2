/** Combines the stores' answers into a resolved timestamp: leaders that a quorum has confirmed and that cover all keys. Pure. */
import { compareArrays } from '../../base/bytes/bytes.js';
import { compareStarts, containsKey, FIRST_KEY } from '../../base/key-range.js';
import type { ResolvedRegion, ResolveTsResult } from '../../rpc/messages/follow.js';

/** A resolved region, or the part of it that no other resolved range covers, and the address of its leader. */
export interface ResolvedRange extends ResolvedRegion {
  readonly address: string;
}

export interface ResolvedTs extends Pick<
  ResolveTsResult,
  'offsetMs' | 'bans' | 'restoreRevision' | 'isRestoring'
> {
  /** In key order. They cover all keys, and do not overlap. */
  readonly ranges: readonly ResolvedRange[];
}

/** The answers for one timestamp so far. Each was given after the timestamp was issued, so none of them becomes outdated. */
export class ResolveTsAnswers {
  /** The lowest reported term by region id and peer id. */
  readonly #terms = new Map<number, Map<number, number>>();
  /** By region id, epoch version and term. */
  readonly #claims = new Map<string, ResolvedRange>();
  #state = { offsetMs: 0, bans: 0, restoreRevision: 0, isRestoring: false };
  /** The first key that no confirmed leader covers. */
  missing: Uint8Array | undefined;

  add(address: string, result: ResolveTsResult): void {
    for (const { regionId, peerId, term } of result.terms) {
      const terms = this.#terms.get(regionId) ?? new Map<number, number>();
      this.#terms.set(regionId, terms.set(peerId, Math.min(term, terms.get(peerId) ?? term)));
    }
    for (const region of result.resolved) {
      const { regionId, rangeVersion, term } = region;
      this.#claims.set(`${regionId} ${rangeVersion} ${term}`, { ...region, address });
    }
    const latest = result.restoreRevision > this.#state.restoreRevision ? result : this.#state;
    this.#state = {
      offsetMs: Math.max(this.#state.offsetMs, result.offsetMs),
      bans: Math.max(this.#state.bans, result.bans),
      restoreRevision: latest.restoreRevision,
      isRestoring: latest.isRestoring,
    };
  }

  /** Returns undefined while some keys are not covered. */
  resolveTs(): ResolvedTs | undefined {
    const claims = [...this.#claims.values()];
    // Most answers of a large cluster do not close the first hole, and need no sorting.
    const hole = this.missing ?? FIRST_KEY;
    if (!claims.some((claim) => containsKey(claim, hole) && this.#isConfirmed(claim)))
      return undefined;
    const confirmed = claims.filter((claim) => this.#isConfirmed(claim));
    confirmed.sort(
      (a, b) =>
        compareStarts(a.start, b.start) || b.rangeVersion - a.rangeVersion || b.term - a.term,
    );
    const ranges: ResolvedRange[] = [];
    let start: Uint8Array | undefined;
    for (const claim of confirmed) {
      if (compareStarts(claim.start, start) > 0) break;
      const { end } = claim;
      if (end !== undefined && start !== undefined && compareArrays(end, start) <= 0) continue;
      ranges.push({ ...claim, start });
      if (end === undefined) return { ...this.#state, ranges };
      start = end;
    }
    this.missing = start;
    return undefined;
  }

  #isConfirmed({ regionId, term, voters, votersOutgoing }: ResolvedRegion): boolean {
    const terms = this.#terms.get(regionId);
    const hasQuorum = (peers: readonly number[]): boolean =>
      2 * peers.filter((id) => (terms?.get(id) ?? Infinity) <= term).length > peers.length;
    return hasQuorum(voters) && (votersOutgoing.length === 0 || hasQuorum(votersOutgoing));
  }
}
