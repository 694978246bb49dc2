/**
 * Finds the rivals of a state: the other histories of a target that have changes which this state lacks. A rival can be
 * restored, and no choice has given it up (choice.ts).
 */

import { readCatalog } from '../catalog.js';
import { mayBeOfOneSource } from '../lineage.js';
import { forkPointOfBackup, type FullBackup, isSameSource } from '../log/bases.js';
import { type Chain, chainIds } from '../log/chain.js';
import type { TargetInventory } from '../log/inventory.js';
import { counterOf } from '../log/layout.js';
import { unreadableLogAdvice } from '../log/unreadable-log.js';
import type { Choice } from './choice-record.js';
import { chainsLeftBy, isBackupGivenUp, newestOf } from './choice.js';
import { endAfter, endOfChain, type HistoryEnd } from './history-end.js';
import { lastChangeOf } from './last-change.js';
import { type ForkedState, lackedChains, startOfChain } from './omitted-changes.js';

/** The operating system writes back its cache within this time, so a power loss takes back no older write. */
const POWER_LOSS_MS_MAX = 60_000;

/** @throws (rejects) CorruptionError, FormatError; the errors of the store */
export async function rivalsOf(
  inventory: TargetInventory,
  choice: Choice | undefined,
  state: HistoryEnd,
): Promise<HistoryEnd[]> {
  const { backup: base, chain } = state;
  const own = inventory.chains.filter(({ source }) => isSameSource(source, base.source));
  const left = await chainsLeftBy(choice, inventory.chains);
  const backups = inventory.backups.filter(({ id }) => !isBackupGivenUp(choice, id));
  const ids =
    chain === undefined
      ? await lackedBy(inventory, own, { forkPoint: forkPointOfBackup(base), sequence: base.sequence })
      : (chain.origin?.lacks ??
        (await lackedBy(inventory, own.slice(0, own.indexOf(chain)), await startOfChain(chain))));
  await mustLackNoUnreadable(inventory, choice, ids);
  const rivals: HistoryEnd[] = await rivalChains(inventory, left, ids);
  for (const backup of backups.filter((one) => isAhead(one, state, own))) {
    const end = await endAfter(backup, own);
    // A backup that a chain continues stands or falls with that chain.
    if (end.chain !== undefined && (end.chain === chain || !left.includes(end.chain))) continue;
    if (end.chain === undefined || !rivals.some((one) => one.chain === end.chain)) rivals.push(end);
  }
  return [...rivals, ...(await otherSources(inventory, left, backups, base))];
}

/** An unreadable chain is a rival if the state is known to lack its changes. */
async function mustLackNoUnreadable(
  { store, signal, chains, unreadableChains: [problem] }: TargetInventory,
  choice: Choice | undefined,
  lacked: readonly string[],
): Promise<void> {
  if (problem === undefined) return;
  const unreadable = (await chainIds(store, signal)).filter((id) => !chains.some((chain) => chain.id === id));
  if (!unreadable.some((id) => lacked.includes(id) && counterOf(id) > (choice?.lastChain ?? 0))) return;
  throw Object.assign(problem, { hint: unreadableLogAdvice(problem) });
}

/** Returns the ids of those of `own`, the chains of a state's source, that have changes which the state lacks. */
export function lackedBy({ chains }: TargetInventory, own: readonly Chain[], state: ForkedState): Promise<string[]> {
  return lackedChains(own.toReversed(), new Set(chains.map(({ id }) => id)), state);
}

/** Returns the ends of the rivals among the chains in `left` that have one of the `lacked` ids. */
export async function rivalChains(
  { chains, backups }: TargetInventory,
  left: readonly Chain[],
  lacked: readonly string[],
): Promise<HistoryEnd[]> {
  const rivals: HistoryEnd[] = [];
  for (const chain of left) {
    if (!lacked.includes(chain.id) || (await endsInPowerLoss(chain, chains))) continue;
    const end = await endOfChain(chain, backups);
    if (end !== undefined) rivals.push(end);
  }
  return rivals;
}

/**
 * True if the workdir that wrote a chain has gone on without the last seconds of that same run. The durability 'os'
 * allows that loss, so the two chains are one history.
 */
async function endsInPowerLoss(chain: Chain, chains: readonly Chain[]): Promise<boolean> {
  for (const { source, origin } of chains) {
    const { forkPoint, sequence = 0 } = origin ?? {};
    if (forkPoint?.kind !== 'following' || forkPoint.chain !== chain.id || source.name !== chain.source.name) continue;
    const last = await lastChangeOf(chain, sequence);
    if (last === undefined || last.header.run !== forkPoint.opened?.run) continue;
    const first = await chain.first((end) => end.sequence > sequence);
    if (last.transaction.timeMs - (first?.end.checkpointMs ?? 0) <= POWER_LOSS_MS_MAX) return true;
  }
  return false;
}

/**
 * True if a backup of the same database has writes that the state lacks. A restore continues with the sequence numbers
 * of its base, so a higher number shows that. The state may have passed the backup's number since it forked, so the
 * backup is also compared with the number at that fork.
 */
function isAhead(backup: FullBackup, state: HistoryEnd, own: readonly Chain[]): boolean {
  const { id, source, sequence, run, forkPoint } = backup;
  const base = state.backup;
  if (source.kind !== 'database' || !isSameSource(source, base.source) || id === base.id) return false;
  if (sequence > (state.chain === undefined ? base : state.end).sequence) return true;
  if (id > base.id) return false;
  const fork = base.forkPoint;
  if (fork?.kind === 'backup' && sequence > fork.sequence && JSON.stringify(fork) !== JSON.stringify(forkPoint)) {
    return true;
  }
  const index = own.findLastIndex((chain) =>
    run === undefined ? chain.id === forkPoint?.chain : chain.tip?.end.run === run,
  );
  // If no chain ends with the backup's run, a later follower has continued that chain, which therefore has the
  // backup's writes.
  if (index < 0 && run !== undefined) return false;
  if ((own[index]?.tip?.end.sequence ?? 0) >= sequence) return false;
  const next = own.slice(index + 1).find(({ baseId = 0 }) => baseId > id);
  return sequence > (next?.origin?.sequence ?? Infinity);
}

/**
 * Returns the last state of each other source that has rows. Even an old one is a rival, because the source of `base`
 * may be a program that has started on an empty volume.
 */
async function otherSources(
  { store, signal, chains, backups: all }: TargetInventory,
  left: readonly Chain[],
  backups: readonly FullBackup[],
  base: FullBackup,
): Promise<HistoryEnd[]> {
  // A repair gives a database a new identity.
  const ancestors = chains.flatMap(({ source, origin }) =>
    isSameSource(source, base.source) ? (origin?.ancestors ?? []) : [],
  );
  const others = new Map(all.map(({ source }) => [source.id, source]));
  const rivals: HistoryEnd[] = [];
  let isOneSource: boolean | undefined;
  for (const source of others.values()) {
    const isSameKind = source.kind === base.source.kind;
    if (isSameSource(source, base.source) || (isSameKind && ancestors.includes(source.id))) continue;
    const backup = newestOf(backups.filter((one) => isSameSource(one.source, source)));
    let log: HistoryEnd | undefined;
    for (const chain of left.filter((one) => isSameSource(one.source, source))) {
      const end = await endOfChain(chain, all);
      if (end !== undefined && (end.backup.bytes > 0 || (await lastChangeOf(chain)) !== undefined)) log = end;
    }
    if (log !== undefined) rivals.push(log);
    if (backup === undefined || (isSameKind && backup.bytes === 0) || backup.id <= (log?.backup.id ?? 0)) continue;
    if (log === undefined && backup.id < base.id) {
      // Older backups of the other shape are what a migration leaves. Older builds gave one database several
      // identities.
      if (!isSameKind || (isOneSource ??= mayBeOfOneSource(await readCatalog(store, signal)))) continue;
    }
    rivals.push({ backup });
  }
  return rivals;
}
