/**
 * Decides what a restore of the latest state means: the end of the newest change log, or a later full backup of the
 * same source. It refuses if that state has a rival (rivals.ts), or if damage may hide a later state.
 */

import { NokvError } from '../../base/errors.js';
import { isForbidden } from '../../base/files/file-access.js';
import type { ObjectStore } from '../../base/object-store.js';
import { type FullBackup, isSameSource, lostBaseOf } from '../log/bases.js';
import type { Chain } from '../log/chain.js';
import { corruptLog } from '../log/chunk.js';
import { type CoveredWindow, windowsOf } from '../log/coverage.js';
import { readInventory, type TargetInventory } from '../log/inventory.js';
import { notCovered } from '../log/not-covered.js';
import { type Plan, planIn } from '../log/plan.js';
import { hidingChainOf } from '../log/unreadable-log.js';
import { backupIds } from '../target/target.js';
import type { Choice } from './choice-record.js';
import { chainsLeftBy, flagsOfChoice, isBackupGivenUp, newestOf, readChoice } from './choice.js';
import { isOfRestore } from './fork-point.js';
import { type HistoryEnd, listStates } from './history-end.js';
import { rivalsOf } from './rivals.js';
import { unreachableWarning } from './unreachable.js';

const NO_PATH = 'the log does not connect to its full backup';

export interface Latest {
  readonly state: HistoryEnd;
  /** Set if the source had later changes that no restore can reach. */
  readonly warning: string | undefined;
}

/**
 * Returns undefined if the target has no readable backup.
 * @throws (rejects) NokvError NOKV_INVALID if the target has several histories; NOKV_CORRUPTION; the errors of the
 * store
 */
export async function latestOf(inventory: TargetInventory): Promise<Latest | undefined> {
  const choice = await readChoice(inventory.store, inventory.signal);
  const { states, lastChain } = await historiesOf(inventory, choice);
  const [state] = states;
  if (state === undefined) return undefined;
  if (states.length > 1) throw severalHistories(inventory.store.location, states, choice);
  return { state, warning: await unreachableWarning(state, lastChain) };
}

/**
 * Refuses to repeat the recorded choice of backup `id` once another history has a later state. A command from a
 * shell's history, or a variable that is still set, would otherwise give up all changes since the first choice.
 * `chain` continues that backup.
 * @throws (rejects) NokvError NOKV_INVALID, NOKV_CORRUPTION; the errors of the store
 */
export async function mustNotChooseAgain(
  inventory: TargetInventory,
  id: number,
  chain: string | undefined,
): Promise<void> {
  const { store, signal } = inventory;
  const choice = await readChoice(store, signal);
  if (!isChosen(choice, id)) return;
  const { states } = await historiesOf(inventory, choice);
  if (states.every((one) => one.chain?.id === chain && (chain !== undefined || one.backup.id === id))) return;
  throw new NokvError(
    'NOKV_INVALID',
    `Cannot choose backup ${id} in ${store.location}: it was already chosen, and the target has a later state`,
    {
      hint:
        'Leave out --choose, or unset NOKV_RESTORE_CHOOSE, to restore the latest state. To return to the earlier state, give ' +
        flagsOfChoice({ backup: id, chain }),
      details: { directory: store.location, id },
    },
  );
}

const isChosen = (choice: Choice | undefined, id: number): boolean => choice?.isWhole === true && choice.backup === id;

/**
 * Returns the id of the full backup that a restore of the latest state reads, or the ids between which it refuses to
 * choose. If damage hides the latest state, `ids` is empty and `damage` is the error of that restore.
 * @throws (rejects) the errors of the store that a retry may cure
 */
export async function latestIds(
  store: ObjectStore,
  signal: AbortSignal | undefined,
): Promise<{ readonly ids: readonly number[]; readonly damage?: NokvError }> {
  try {
    const { states } = await historiesOf(await readInventory(store, signal), await readChoice(store, signal));
    return { ids: states.map(({ backup }) => backup.id) };
  } catch (error) {
    signal?.throwIfAborted();
    if (error instanceof NokvError && !error.retryable) return { ids: [], damage: error };
    throw error;
  }
}

interface Histories {
  /** The newest state, followed by its rivals. Empty if the target has no readable backup. */
  readonly states: readonly HistoryEnd[];
  /** The newest chain, unless the choice has given it up. */
  readonly lastChain?: Chain | undefined;
}

async function historiesOf(inventory: TargetInventory, choice: Choice | undefined): Promise<Histories> {
  const left = await chainsLeftBy(choice, inventory.chains);
  // The selected state stays the latest one until the database that was restored from it has stored a later one.
  const chains = inventory.chains.filter((chain) => left.includes(chain) || chain.id === choice?.chain);
  const backups = inventory.backups.filter(({ id }) => !isBackupGivenUp(choice, id) || id === choice?.backup);
  const log = await logEndOf(inventory, undefined, chains);
  const backup = newestOf(log === undefined ? backups : backups.filter((one) => isLater(one, log)));
  const alone = log === undefined ? (backup ?? newestOf(inventory.backups)) : backup;
  const state = alone === undefined ? log : { backup: alone };
  if (state === undefined) return { states: [] };
  await mustHideNoBackup(inventory, Math.max(state.backup.id, choice?.lastBackup ?? 0));
  const rivals = await rivalsOf(inventory, choice, state);
  // The follower could not confirm that the cluster still had the writes of this backup.
  if (backup !== undefined && log?.chain.unproven.has(backup.sequence) === true) rivals.push(log);
  return { states: [state, ...rivals], lastChain: chains.find((one) => one === inventory.chains.at(-1)) };
}

/**
 * Returns the end of the last window of `chains`, or undefined if they have none. It refuses if damage may hide later
 * changes, because the caller would otherwise take an older state for the last one. If the caller has named the full
 * backup, only the chains that it is a base of count.
 * @throws (rejects) NokvError NOKV_CORRUPTION; the errors of the store
 */
export async function logEndOf(
  inventory: TargetInventory,
  backupId: number | undefined,
  chains: readonly Chain[] = inventory.chains,
): Promise<Plan | undefined> {
  const { unreadableRecords } = inventory;
  const isBackupNamed = backupId !== undefined;
  const backups = inventory.backups.filter(({ id }) => !isBackupNamed || id === backupId);
  const windows: CoveredWindow[] = [];
  let last: { readonly chain: Chain; readonly timeMs: number } | undefined;
  let damage: NokvError | undefined;
  for (const chain of chains) {
    const found = await windowsOf([chain], backups);
    windows.push(...found.windows);
    const timeMs = found.windows.at(-1)?.toMs;
    if (timeMs !== undefined) {
      last = { chain, timeMs };
      damage = isBackupNamed ? undefined : chain.headProblem;
    } else if (isBackupNamed) {
      continue;
    }
    if (timeMs !== chain.tip?.end.checkpointMs) damage ??= found.problems[0] ?? unreadableRecords[0];
  }
  damage ??= await hidingChainOf(inventory, last?.chain);
  const [lost] = isBackupNamed ? [] : await lostBaseOf(chains, backups);
  damage ??= lost && (unreadableRecords.find(isForbidden) ?? lost);
  if (damage !== undefined) throw notCovered(inventory, 'the end of the log', windows, damage);
  if (last === undefined) return undefined;
  const plan = await planIn(last.chain, backups, last.timeMs);
  if (plan !== undefined) return plan;
  // `windowsOf` has checked only the recent chunks, so an older one is missing.
  const all = await windowsOf([last.chain], backups, Infinity);
  throw notCovered(
    inventory,
    'the end of the log',
    all.windows,
    all.problems[0] ?? unreadableRecords[0] ?? corruptLog(NO_PATH, inventory.store.location),
  );
}

/** True if a full backup has a later state of the log's source than the end of that log. */
function isLater(backup: FullBackup, { chain, backup: base, timeMs, end }: Plan): boolean {
  const { id, source, createdMs, run, sequence, forkPoint } = backup;
  if (id <= base.id || !isSameSource(source, base.source)) return false;
  if (source.kind === 'cluster') return createdMs > timeMs;
  // The sequence numbers of the database that has written the log decide without a clock (run-note.ts).
  const isOfWriter = run === end.run || (!isOfRestore(forkPoint) && forkPoint?.chain === chain.id);
  if (!isOfWriter || timeMs < end.checkpointMs) return createdMs >= timeMs;
  // Between two followers, a power loss or an older copy may have taken the sequence number back. Only the clock shows
  // that. If the clock is wrong, the log is a rival of the backup, so the restore refuses and loses nothing.
  return sequence > end.sequence || (run === undefined && createdMs > timeMs);
}

/** Refuses if a backup with a higher id than `newestId` cannot be read, because it may be the latest state. */
async function mustHideNoBackup(inventory: TargetInventory, newestId: number): Promise<void> {
  const { store, signal, backups, unreadableRecords } = inventory;
  const problem = unreadableRecords.at(-1);
  if (problem === undefined) return;
  const known = backups.map(({ id }) => id);
  const hidden = (await backupIds(store, signal)).filter((id) => !known.includes(id));
  if (hidden.some((id) => id > newestId)) throw problem;
}

function severalHistories(location: string, states: readonly HistoryEnd[], choice: Choice | undefined): NokvError {
  // `mustNotChooseAgain` would refuse the recorded choice.
  const choices = listStates(states, ({ backup: { id }, chain }) =>
    isChosen(choice, id) ? flagsOfChoice({ backup: id, chain: chain?.id }) : `--choose ${id}`,
  );
  return new NokvError(
    'NOKV_INVALID',
    `Cannot restore the latest state: ${location} has several histories, and the newest one lacks changes of another: ${choices}`,
    {
      hint:
        'Restore with --choose and the id of the right one, which records the choice in the target. The newest one may be that of a ' +
        'drill, or of a start on an empty volume. To look at one first, give its id with --id, and add --at latest if it has changes',
      details: { directory: location, choices: states.map(({ backup }) => backup.id).join(' ') },
    },
  );
}
