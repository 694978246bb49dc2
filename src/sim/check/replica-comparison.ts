/** Checks that the replicas of a region have the same content whenever they have the same applied index. */
import type { Replica } from '../program.js';
import { Violation } from '../violation.js';

export class ReplicaComparison {
  /** The replicas that were added, by region and applied index. */
  readonly #seen = new Map<string, { readonly store: string; readonly replica: Replica }[]>();

  /** Compares a replica with the earlier ones. @throws Violation */
  add(store: string, replica: Replica): void {
    const state = `index ${replica.applied} of region ${replica.regionId}`;
    const others = this.#seen.get(state) ?? [];
    for (const other of others) {
      // The safe point floor of a store can pass the time of a replica that lags, and lets compaction drop rows that have expired since.
      const collectedMs = Math.max(replica.collectedMs, other.replica.collectedMs);
      const [expected, actual] = [textOf(other.replica, collectedMs), textOf(replica, collectedMs)];
      if (expected === actual) continue;
      const text = `${other.store} and ${store} differ at ${state}:\n  ${expected}\n  ${actual}`;
      throw new Violation('replicas-equal', text);
    }
    this.#seen.set(state, [...others, { store, replica }]);
  }
}

function textOf({ content, kept }: Replica, collectedMs: number): string {
  const live = kept.filter(({ expiresAt }) => expiresAt === 0 || expiresAt > collectedMs);
  return [content, ...live.map(({ text }) => text)].join(' ');
}
