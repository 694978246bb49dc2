/** The last state of a history, which is the end of a change log or a full backup, and how a message names it. */

import { timeText } from '../../base/text/time-text.js';
import { formatBytes } from '../../base/text/units.js';
import type { FullBackup } from '../log/bases.js';
import type { Chain } from '../log/chain.js';
import { windowsOf } from '../log/coverage.js';
import { type Plan, planIn } from '../log/plan.js';

/** A message lists this many states. */
const STATES_SHOWN = 10;

export interface BackupAlone {
  readonly backup: FullBackup;
  readonly chain?: undefined;
}

export type HistoryEnd = Plan | BackupAlone;

export const timeOf = (end: HistoryEnd): number => (end.chain === undefined ? end.backup.createdMs : end.timeMs);

/** Returns the last state that a chain can restore from one of `backups`, or undefined if there is none. */
export async function endOfChain(chain: Chain, backups: readonly FullBackup[]): Promise<Plan | undefined> {
  const timeMs = (await windowsOf([chain], backups)).windows.at(-1)?.toMs;
  return timeMs === undefined ? undefined : planIn(chain, backups, timeMs);
}

/** Returns the end of the last chain that continues a backup, or else the backup alone. */
export async function endAfter(backup: FullBackup, chains: readonly Chain[]): Promise<HistoryEnd> {
  for (const chain of chains.toReversed()) {
    const plan = await endOfChain(chain, [backup]);
    if (plan !== undefined) return plan;
  }
  return { backup };
}

/** Lists states, oldest first, each with the flags that restore it. */
export function listStates(states: readonly HistoryEnd[], flagsOf: (state: HistoryEnd) => string): string {
  const sorted = states.toSorted((a, b) => a.backup.id - b.backup.id);
  // The first state is always shown, because a series of starts on an empty volume follows the real database.
  const shown = sorted.filter((_, i) => i === 0 || i > sorted.length - STATES_SHOWN);
  const items = shown.map((state) => `${describe(state)} (${flagsOf(state)})`);
  if (shown.length < sorted.length) items.push(`${sorted.length - shown.length} more`);
  return items.join('; ');
}

function describe(state: HistoryEnd): string {
  const { id, createdMs, bytes, source } = state.backup;
  const backup = `backup ${id} of ${timeText(createdMs)}, ${formatBytes(bytes)}`;
  if (state.chain === undefined) return `${backup}, of ${source.kind} ${source.id}`;
  const changes = `${formatBytes(state.logBytes)} of changes up to ${timeText(state.timeMs)}`;
  return `${backup}, and ${changes}, of ${source.kind} ${source.id} at ${state.source.name}`;
}
