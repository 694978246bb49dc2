/** Words the warning of a restore about the other answers that alternatives.ts has found. */

import { timeText } from '../../base/text/time-text.js';
import { formatBytes, formatCountOf } from '../../base/text/units.js';
import { type FullBackup, isSameSource } from '../log/bases.js';
import type { TargetInventory } from '../log/inventory.js';
import {
  type Advice,
  type Alternative,
  type ChosenState,
  findAlternatives,
  type RestoreRequest,
} from './alternatives.js';

/** The warning shows this many alternatives of each group. */
const ITEMS_SHOWN = 5;

type Source = FullBackup['source'];

/**
 * Returns the warning that names the other answers, or undefined if there are none. @throws (rejects) the signal's
 * reason
 */
export async function alternativesWarning(
  inventory: TargetInventory,
  request: RestoreRequest,
  state: ChosenState,
): Promise<string | undefined> {
  const { id, createdMs, source } = state.backup;
  const groups = await findAlternatives(inventory, request, state);
  const items = groups.flatMap((group) => abridged(group.map((one) => describe(one, source))));
  const isLatest = request.at === 'latest';
  if (state.chain === undefined) {
    const backup = `backup ${id} of ${timeText(createdMs)}`;
    const warning = sentence(`${backup} leaves out data that may be newer`, items);
    if (!isLatest) return warning;
    const note = `the target has no change log that can be restored, so the latest state is ${backup}`;
    return warning === undefined ? note : `${note}; also, ${warning}`;
  }
  const problem = isLatest
    ? 'leaves out data that may be newer'
    : 'may be the wrong one, because a wrong clock has made the times of the change logs overlap';
  return sentence(`the restored state of ${timeText(state.timeMs)} ${problem}`, items);
}

function sentence(lead: string, items: readonly string[]): string | undefined {
  return items.length === 0 ? undefined : `${lead}: ${items.join('; ')}; see "nokv backup list"`;
}

/** `own` is the source of the restored state. */
function describe(one: Alternative, own: Source): string {
  switch (one.kind) {
    case 'backup': {
      const { id, createdMs, source, bytes } = one.backup;
      return `backup ${id} of ${timeText(createdMs)} with ${formatBytes(bytes)}${from(source, own)} (${howToRestore(id)})`;
    }
    case 'overlapping-log': {
      const log = `${one.isEarlier ? 'an earlier' : 'a later'} log of ${one.chain.source.name}`;
      return `${log}${one.hasTime ? '' : ', which cannot restore that time'} (${adviceText(one.advice)})`;
    }
    case 'other-log': {
      const { source, tip } = one.chain;
      const reach = tip === undefined ? '' : ` up to ${timeText(tip.end.checkpointMs)}`;
      return `another change log, of ${source.name}${reach}${from(source, own)} (${adviceText(one.advice)})`;
    }
    case 'omitted-changes':
      return `the changes up to ${timeText(one.lastMs)} in the log of ${one.chain.source.name} (${adviceText(one.advice)})`;
    case 'after-checkpoint':
      return `logged changes up to ${timeText(one.lastMs)}`;
    case 'partial-transaction':
      return 'changes that were logged only in part';
    case 'after-gap':
      return `the writes after a gap in the log (${one.reason})`;
    case 'unrecorded-files':
      return `${formatCountOf(one.count, 'file')} of a backup that is unfinished or unreadable`;
    case 'unreadable':
      return `data that cannot be read (${one.error.message})`;
  }
}

function from(source: Source, own: Source): string {
  if (isSameSource(source, own)) return '';
  return `, from ${source.kind === own.kind ? 'another' : 'a'} ${source.kind}`;
}

function adviceText(advice: Advice): string {
  if (advice === 'no-base') return 'it has no full backup to start from';
  return advice === 'latest' ? 'restore it with --at latest' : howToRestore(advice.id, advice.atMs);
}

export function howToRestore(id: number, timeMs?: number): string {
  return `restore it with --id ${id} ${timeMs === undefined ? 'alone' : `--at ${timeText(timeMs)}`}`;
}

/** Keeps the newest of `items`, which are given oldest first. */
function abridged(items: readonly string[]): string[] {
  const more = items.length > ITEMS_SHOWN ? [`${items.length - ITEMS_SHOWN} more of these`] : [];
  return [...items.slice(-ITEMS_SHOWN).reverse(), ...more];
}
