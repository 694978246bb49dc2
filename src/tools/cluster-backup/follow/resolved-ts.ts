/**
 * Combines the stores' answers into a resolved timestamp: leaders that a quorum has confirmed and that cover all keys.
 * Pure.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import { compareStarts, containsKey, FIRST_KEY } from '../../../base/key-range.js';
import type { AppliedEntry, ResolvedRegion, ResolveTsResult, StoreRuns } from '../../../cluster/rpc/messages/follow.js';

/** A resolved region, or the part of it that no other resolved range covers, and the address of its leader. */
export interface ResolvedRange extends ResolvedRegion {
  readonly address: string;
  /** The index of an entry at which the leader had applied all writes up to the timestamp. */
  readonly applied?: number | undefined;
}

export interface ResolvedTs extends Pick<ResolveTsResult, 'offsetMs' | 'bans' | 'restoreRevision' | 'isRestoring'> {
  /** In key order. They cover all keys, and do not overlap. */
  readonly ranges: readonly ResolvedRange[];
  /** The runs of the stores that have answered. */
  readonly reports: readonly StoreRuns[];
}

const claimName = ({ regionId, rangeVersion, term }: ResolvedRegion): string => `${regionId} ${rangeVersion} ${term}`;

/**
 * The answers for one timestamp so far. Each was given after the timestamp was issued, so none of them becomes
 * outdated.
 */
export class ResolveTsAnswers {
  /** The lowest reported term by region id and peer id. */
  readonly #terms = new Map<number, Map<number, number>>();
  /** By region id, epoch version and term. */
  readonly #claims = new Map<string, ResolvedRange>();
  #state = { offsetMs: 0, bans: 0, restoreRevision: 0, isRestoring: false };
  /** The first key that no confirmed leader covers. */
  missing: Uint8Array | undefined;
  readonly #reports = new Map<number, StoreRuns>();
  /** The last reported entry by region id and peer id. A peer on a store that reports none has no item. */
  readonly #applied = new Map<string, AppliedEntry>();
  /**
   * The index that a quorum must have applied, by the name of a claim. It stays fixed, so that busy replicas can reach
   * it.
   */
  readonly #required: Map<string, number | undefined> | undefined;

  /**
   * With `read`, which are the ranges of earlier answers for this timestamp, a voter confirms its leader only if it has
   * applied the writes up to the timestamp itself. The stores that have answered then include a quorum that has each of
   * those writes.
   */
  constructor(read?: readonly ResolvedRange[]) {
    this.#required = read && new Map(read.map((range) => [claimName(range), range.applied]));
  }

  add(address: string, result: ResolveTsResult): void {
    this.#reports.set(result.runs.storeId, result.runs);
    const entries = new Map(result.applied.map((entry) => [entry.regionId, entry]));
    for (const { regionId, peerId, term } of result.terms) {
      const entry = entries.get(regionId);
      if (entry !== undefined) this.#applied.set(`${regionId} ${peerId}`, entry);
      const terms = this.#terms.get(regionId) ?? new Map<number, number>();
      this.#terms.set(regionId, terms.set(peerId, Math.min(term, terms.get(peerId) ?? term)));
    }
    for (const region of result.resolved) {
      const [name, applied] = [claimName(region), entries.get(region.regionId)?.index];
      this.#claims.set(name, { ...region, address, applied });
      this.#required?.set(name, this.#required.get(name) ?? applied);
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
    if (!claims.some((claim) => containsKey(claim, hole) && this.#isConfirmed(claim))) return undefined;
    const confirmed = claims.filter((claim) => this.#isConfirmed(claim));
    confirmed.sort((a, b) => compareStarts(a.start, b.start) || b.rangeVersion - a.rangeVersion || b.term - a.term);
    const ranges: ResolvedRange[] = [];
    let start: Uint8Array | undefined;
    for (const claim of confirmed) {
      if (compareStarts(claim.start, start) > 0) break;
      const { end } = claim;
      if (end !== undefined && start !== undefined && compareArrays(end, start) <= 0) continue;
      ranges.push({ ...claim, start });
      if (end === undefined) return { ...this.#state, ranges, reports: [...this.#reports.values()] };
      start = end;
    }
    this.missing = start;
    return undefined;
  }

  #isConfirmed(claim: ResolvedRegion): boolean {
    const { regionId, term, voters, votersOutgoing } = claim;
    const terms = this.#terms.get(regionId);
    const required = this.#required?.get(claimName(claim));
    const confirms = (peerId: number): boolean => {
      if ((terms?.get(peerId) ?? Infinity) > term) return false;
      if (required === undefined) return true;
      const entry = this.#applied.get(`${regionId} ${peerId}`);
      return entry?.term === term && entry.index >= required;
    };
    const hasQuorum = (peers: readonly number[]): boolean => 2 * peers.filter(confirms).length > peers.length;
    return hasQuorum(voters) && (votersOutgoing.length === 0 || hasQuorum(votersOutgoing));
  }
}
