/** Decides which source and which time a restore of the latest state means, or refuses. */

import { NokvError } from '../../base/errors.js';
import { isForbidden } from '../../base/files/file-access.js';
import type { ObjectStore } from '../../base/object-store.js';
import { timeText } from '../../base/text/time-text.js';
import { formatBytes } from '../../base/text/units.js';
import { ABANDONED_MS, type FullBackup, isSameSource, lostBaseOf } from '../log/bases.js';
import type { Chain } from '../log/chain.js';
import { type CoveredWindow, windowsOf } from '../log/coverage.js';
import type { TargetInventory } from '../log/inventory.js';
import { counterOf } from '../log/layout.js';
import { notCovered } from '../log/not-covered.js';
import { type LoggedState, type Plan, planIn } from '../log/plan.js';
import { hidingChainOf } from '../log/unreadable-log.js';
import { howToRestore } from './alternatives-warning.js';

const SOURCES_SHOWN = 10;

/** The end of a chain's last window. */
interface LogEnd {
  readonly chain: Chain;
  readonly timeMs: number;
}

/**
 * Returns the end of the last window, and its chain. It refuses if damage may hide later changes, because the caller
 * would otherwise take an older state for the last one. If the caller has named the full backup, only the chains that
 * it is a base of count.
 * @throws (rejects) NokvError NOKV_NOT_FOUND if no log can be restored, NOKV_INVALID if no source can be chosen;
 * CorruptionError
 */
export async function latestOf(
  inventory: TargetInventory,
  backupId: number | undefined,
): Promise<{ readonly timeMs: number; readonly among: readonly Chain[] }> {
  const { chains, unreadableRecords } = inventory;
  const isBackupNamed = backupId !== undefined;
  const backups = inventory.backups.filter(({ id }) => !isBackupNamed || id === backupId);
  const windows: CoveredWindow[] = [];
  const ends: LogEnd[] = [];
  let damage: NokvError | undefined;
  for (const chain of chains) {
    const found = await windowsOf([chain], backups);
    windows.push(...found.windows);
    const timeMs = found.windows.at(-1)?.toMs;
    if (timeMs !== undefined) {
      ends.push({ chain, timeMs });
      damage = undefined;
    } else if (isBackupNamed) {
      continue;
    }
    if (timeMs !== chain.tip?.end.checkpointMs) damage ??= found.problems[0] ?? unreadableRecords[0];
  }
  const last = ends.at(-1);
  damage ??= await hidingChainOf(inventory, last?.chain);
  const [lost] = isBackupNamed ? [] : await lostBaseOf(chains, backups);
  damage ??= lost && (unreadableRecords.find(isForbidden) ?? lost);
  if (last === undefined || damage !== undefined) {
    const error = notCovered(inventory, 'the end of the log', windows, damage);
    if (!isBackupNamed || backups.length === 0 || damage !== undefined) throw error;
    const hint = `No change log continues backup ${backupId}; leave out the time to restore this backup alone`;
    throw new NokvError(error.code, error.message, { hint, details: error.details });
  }
  await mustOutrankOthers(inventory, last.chain, ends);
  return { timeMs: last.timeMs, among: [last.chain] };
}

/**
 * The newest log alone does not decide between sources, because it may be that of a program which has started on an
 * empty volume. Its source must also descend from each other source, or have been logged before it.
 */
async function mustOutrankOthers(
  { store, chains, backups }: TargetInventory,
  newest: Chain,
  ends: readonly LogEnd[],
): Promise<void> {
  const firstCounterOf = (ids: readonly string[]): number =>
    chains
      .filter(({ source }) => ids.includes(source.id))
      .reduce((min, { id, origin }) => Math.min(min, origin?.firstCounter ?? counterOf(id)), Infinity);
  const own = chains.filter(({ source }) => isSameSource(source, newest.source));
  const lineage = [newest.source.id, ...own.flatMap(({ origin }) => origin?.ancestors ?? [])];
  const first = firstCounterOf(lineage);
  const bySource = new Map(ends.map((end) => [end.chain.source.id, end]));
  if ([...bySource.keys()].every((id) => lineage.includes(id) || first < firstCounterOf([id]))) return;
  const plans: Plan[] = [];
  for (const { chain, timeMs } of bySource.values()) {
    const plan = await planIn(chain, backups, timeMs);
    if (plan !== undefined) plans.push(plan);
  }
  throw severalSources(store, plans);
}

/** Returns the refusal to choose between these plans. It has what the operator needs for that choice. */
export function severalSources({ location }: ObjectStore, plans: readonly Plan[]): NokvError {
  // The first source is always shown, because a series of starts on an empty volume follows the real database.
  const shown = plans.filter((_, i) => i === 0 || i > plans.length - SOURCES_SHOWN);
  const items = shown.map(({ source, backup, timeMs, logBytes }) => {
    const base = `${formatBytes(backup.bytes)} in backup ${backup.id} of ${timeText(backup.createdMs)}`;
    const log = `${formatBytes(logBytes)} of changes`;
    return `${source.kind} ${source.id} of ${source.name}, with ${base} and ${log} (${howToRestore(backup.id, timeMs)})`;
  });
  if (shown.length < plans.length) items.push(`${plans.length - shown.length} more`);
  return new NokvError(
    'NOKV_INVALID',
    `Cannot choose a log in ${location}: it has logs of several sources: ${items.join('; ')}`,
    {
      hint: 'Choose by the sizes and times. The newest source may be that of a program which has started on an empty volume',
      details: { directory: location },
    },
  );
}

/**
 * Refuses the end of a log if a later full backup of its source provably continues it, or was taken long after the
 * follower stopped.
 * @throws NokvError NOKV_INVALID
 */
export function mustNotBeSuperseded(
  { location }: ObjectStore,
  { chain, backup, timeMs, end }: LoggedState,
  backups: readonly FullBackup[],
): void {
  // A run sees only one history of a database (run-note.ts). Nothing gives that proof for a cluster's backup beyond the
  // end of the log.
  const continues = ({ source, run, sequence }: FullBackup): boolean =>
    source.kind === 'database' && run === end.run && sequence > end.sequence;
  const newer = backups.findLast(
    (one) =>
      one.id > backup.id &&
      isSameSource(one.source, chain.source) &&
      (one.createdMs > timeMs + ABANDONED_MS || continues(one)),
  );
  if (newer === undefined) return;
  throw new NokvError(
    'NOKV_INVALID',
    `Cannot restore the latest state: the change log in ${location} ends at ${timeText(timeMs)}, and backup ${newer.id} is newer`,
    {
      hint: `Restore backup ${newer.id} of ${timeText(newer.createdMs)} by its id alone, or give the time at which the log ends`,
      details: { directory: location, latestMs: timeMs, id: newer.id },
    },
  );
}
