/**
 * Reports the changes after the latest state that no restore can reach. They were lost with their source, before any
 * checkpoint had covered them, so a refusal would save nothing.
 */

import { timeText } from '../../base/text/time-text.js';
import type { Chain } from '../log/chain.js';
import { folderOf } from '../log/layout.js';
import type { LoggedState } from '../log/plan.js';
import { type HistoryEnd, timeOf } from './history-end.js';

/**
 * The last chunk of a busy source has a few writes after its checkpoint. No restore reaches them, and every crash loses
 * as many.
 */
const CHECKPOINT_LEAD_MS = 1000;

/** `last` is the newest chain, unless a choice has given it up. @throws (rejects) the errors of the store */
export async function unreachableWarning(state: HistoryEnd, last: Chain | undefined): Promise<string | undefined> {
  const timeMs = timeOf(state);
  const items = state.chain === undefined ? [] : await restOfChain(state);
  if (last === state.chain) {
    if (last?.endReason !== undefined) items.push(`the writes after a gap in the log (${last.endReason})`);
  } else if (last !== undefined && last.baseId === undefined) {
    const isLater = state.chain !== undefined || (last.tip?.end.checkpointMs ?? 0) > timeMs;
    if (isLater) items.push(`a later change log of ${last.source.name}, which has no full backup to start from`);
  }
  if (items.length === 0) return undefined;
  return `the latest state is that of ${timeText(timeMs)}, because no restore can reach ${items.join('; ')}`;
}

async function restOfChain({ chain, timeMs }: LoggedState): Promise<string[]> {
  const { tip } = chain;
  if (tip === undefined) return [];
  const items: string[] = [];
  const lastMs = (await chain.readIfIntact(tip))?.header.lastMs ?? 0;
  const leadMs = timeMs < tip.end.checkpointMs ? 0 : CHECKPOINT_LEAD_MS;
  if (lastMs > timeMs + leadMs) items.push(`the logged changes up to ${timeText(lastMs)}`);
  // A running follower gives its next chunk the place of the head, and a resumed one continues after the head.
  const isNext = (number: number, previous: number): boolean =>
    number === tip.number + 1
      ? previous === tip.sum
      : number === tip.number && previous === tip.previous && chain.isHead(tip);
  const near = [...(await chain.chunksIn(folderOf(tip.number))), ...(await chain.chunksIn(folderOf(tip.number + 1)))];
  if (near.some(({ number, previous, end }) => end === undefined && isNext(number, previous))) {
    items.push('changes that were logged only in part');
  }
  return items;
}
