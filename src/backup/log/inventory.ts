/** The chains and the full backups of a target, which a restore reads once to choose a state. */

import type { NokvError } from '../../base/errors.js';
import type { ObjectStore } from '../../base/object-store.js';
import { type FullBackup, readFullBackups } from './bases.js';
import { type Chain, openChains } from './chain.js';

export interface TargetInventory {
  readonly store: ObjectStore;
  readonly signal: AbortSignal | undefined;
  /** Oldest first, like `backups`. */
  readonly chains: readonly Chain[];
  readonly backups: readonly FullBackup[];
  readonly unreadableChains: readonly NokvError[];
  readonly unreadableRecords: readonly NokvError[];
}

/** @throws (rejects) the errors of the store */
export async function readInventory(store: ObjectStore, signal: AbortSignal | undefined): Promise<TargetInventory> {
  const { chains, problems: unreadableChains } = await openChains(store, signal);
  const { backups, problems: unreadableRecords } = await readFullBackups(store, signal);
  return { store, signal, chains, backups, unreadableChains, unreadableRecords };
}
