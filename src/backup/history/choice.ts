/**
 * Records a choice between histories (choice-record.ts) in a target, and tells what it has given up.
 *
 * A restore with `choose` records its choice itself. A restore with an id or a time may be a drill, so it only notes
 * the choice in the new workdir. That database records it when it first writes to the target. A choice deletes nothing,
 * and it covers no change that was stored after it.
 */

import type { ObjectStore } from '../../base/object-store.js';
import { readEntry } from '../catalog.js';
import type { FullBackup } from '../log/bases.js';
import { type Chain, isUnreadable } from '../log/chain.js';
import { versionedJson, versionedLine } from '../log/chunk.js';
import type { TargetInventory } from '../log/inventory.js';
import { counterOf } from '../log/layout.js';
import { type Choice, CHOICE_NAME, decodeChoice } from './choice-record.js';
import { lastChangeOf } from './last-change.js';

/** Returns the choice of a state from among all that `inventory` has. */
export function choiceOf(
  { backups, chains }: TargetInventory,
  selected: Pick<Choice, 'madeMs' | 'backup' | 'chain' | 'isWhole'>,
): Choice {
  const [backup, chain] = [newestOf(backups), chains.at(-1)];
  return {
    ...selected,
    lastBackup: backup?.id ?? 0,
    lastBackupMs: backup?.createdMs ?? 0,
    lastChain: counterOf(chain?.id ?? '0'),
    lastChainMs: chain?.tip?.end.checkpointMs ?? 0,
  };
}

/** Returns the flags that restore the selected state without recording a choice at once. */
export function flagsOfChoice({ backup, chain }: Pick<Choice, 'backup' | 'chain'>): string {
  return `--id ${backup}${chain === undefined ? '' : ' --at latest'}`;
}

/** Returns the backup with the highest id, because a wrong clock may have dated the others. */
export function newestOf(backups: readonly FullBackup[]): FullBackup | undefined {
  return backups.toSorted((a, b) => a.id - b.id).at(-1);
}

/**
 * A corrupt choice counts as absent, so a restore of the latest state refuses again.
 * @throws (rejects) the errors of the store
 */
export async function readChoice(store: ObjectStore, signal: AbortSignal | undefined): Promise<Choice | undefined> {
  try {
    const bytes = await store.get(CHOICE_NAME, signal);
    return bytes && decodeChoice(versionedJson(bytes, CHOICE_NAME));
  } catch (error) {
    if (isUnreadable(error)) return undefined;
    throw error;
  }
}

/** @throws (rejects) the errors of the store */
export function writeChoice(store: ObjectStore, choice: Choice, signal: AbortSignal | undefined): Promise<void> {
  return store.put(CHOICE_NAME, versionedLine(choice), signal);
}

/**
 * Returns the choice of a workdir's note if it was made among the backups of this target, and the target has no later
 * one. @throws (rejects) the errors of the store
 */
export async function unrecordedChoice(
  store: ObjectStore,
  noted: Choice | undefined,
  signal: AbortSignal | undefined,
): Promise<Choice | undefined> {
  if (noted === undefined) return undefined;
  const entry = await readEntry(store, noted.lastBackup, signal);
  if (entry === undefined || entry.kind === 'unreadable') return undefined;
  if (entry.record.createdMs !== noted.lastBackupMs) return undefined;
  const stored = await readChoice(store, signal);
  return stored === undefined || replaces(noted, stored) ? noted : undefined;
}

/** What the target held decides before the clocks do. One restore may record a whole history, and then leave it. */
function replaces(next: Choice, stored: Choice): boolean {
  const order = ['lastBackup', 'lastChain', 'lastChainMs', 'madeMs'] as const;
  const field = order.find((name) => next[name] !== stored[name]);
  return field === undefined ? stored.isWhole && !next.isWhole : next[field] > stored[field];
}

/** Records the choice of a workdir's note, if that is due. @throws (rejects) the errors of the store */
export async function recordChoice(
  store: ObjectStore,
  noted: Choice | undefined,
  signal: AbortSignal | undefined,
): Promise<void> {
  const choice = await unrecordedChoice(store, noted, signal);
  if (choice !== undefined) await writeChoice(store, choice, signal);
}

export function isBackupGivenUp(choice: Choice | undefined, id: number): boolean {
  if (choice === undefined || id > choice.lastBackup) return false;
  return !(choice.isWhole && id === choice.backup);
}

/** Returns the chains that a choice has not given up. A chain that has had further changes since is one of them. */
export async function chainsLeftBy(choice: Choice | undefined, chains: readonly Chain[]): Promise<Chain[]> {
  if (choice === undefined) return [...chains];
  const left: Chain[] = [];
  for (const chain of chains) {
    const lead = counterOf(chain.id) - choice.lastChain;
    const isNew = lead > 0 || (lead === 0 && (await lastChangeOf(chain, 0, choice.lastChainMs)) !== undefined);
    if (isNew || (choice.isWhole && chain.id === choice.chain)) left.push(chain);
  }
  return left;
}
