/** Checks that the replicas of a region have the same content whenever they have the same applied index. */

import type { KeptRow, Replica } from '../nodes/workdir.js';
import { Violation } from '../violation.js';

export class ReplicaComparison {
  /** The replicas that were added, by region and applied index. */
  readonly #seen = new Map<string, { readonly store: string; readonly replica: Replica }[]>();

  /** Compares a replica with the earlier ones. @throws Violation */
  add(store: string, replica: Replica): void {
    const state = `index ${replica.applied} of region ${replica.regionId}`;
    const others = this.#seen.get(state) ?? [];
    for (const other of others) {
      // The safe point floor of a store can pass the time of a replica that lags, and lets compaction drop rows that
      // have expired since.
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

/** Checks that all unexpired rows of a migrated database exist, and no others. @throws Violation */
export function mustBeKept(before: readonly KeptRow[], found: readonly KeptRow[], nowMs: number, where: string): void {
  const lines = (rows: readonly KeptRow[]): string[] =>
    rows
      .filter(({ expiresAt }) => expiresAt === 0 || expiresAt > nowMs)
      .map(({ text, expiresAt }) => `${text} until ${expiresAt}`);
  const [wanted, there] = [lines(before), lines(found)];
  const missing = wanted.filter((line) => !there.includes(line));
  const strange = there.filter((line) => !wanted.includes(line));
  if (missing.length + strange.length === 0) return;
  const text = `after ${where} rows are missing: ${missing.join(', ')}; and strange: ${strange.join(', ')}`;
  throw new Violation('migrated-whole', text);
}
