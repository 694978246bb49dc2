/**
 * Refuses a restore to a time that several change logs claim. One follower writes to a target at a time, so with right
 * clocks each chain ends before the next one begins. Nothing shows which clock was right.
 */

import { NokvError } from '../../base/errors.js';
import { timeText } from '../../base/text/time-text.js';
import { isSameSource } from '../log/bases.js';
import type { TargetInventory } from '../log/inventory.js';
import { type Plan, planIn } from '../log/plan.js';
import { endOfChain, type HistoryEnd, listStates } from './history-end.js';

/**
 * `plans` are those of all chains that can restore the time, oldest first.
 * @throws (rejects) NokvError NOKV_INVALID; the errors of the store
 */
export async function mustBeOnlyClaim(
  { store: { location }, chains, backups }: TargetInventory,
  plans: readonly Plan[],
  chosen: Plan,
): Promise<void> {
  const { timeMs } = chosen;
  const states: HistoryEnd[] = [chosen];
  for (const [i, chain] of chains.entries()) {
    if (chain === chosen.chain || chain.tip === undefined) continue;
    const plan = plans.find((one) => one.chain === chain);
    const claims =
      i < chains.indexOf(chosen.chain)
        ? chain.tip.end.checkpointMs >= timeMs
        : ((await chain.first(() => true))?.end.checkpointMs ?? Infinity) < timeMs;
    if (!claims && (plan === undefined || isSameSource(plan.source, chosen.source))) continue;
    const state = plan ?? (await endOfChain(chain, backups));
    if (state === undefined) continue;
    // An id and a time select the last chain that starts from that backup. If that is a later chain, then this one has
    // ended without a write after the backup, so the backup alone has its state.
    const isShared =
      i < chains.indexOf(chosen.chain) && (await planIn(chosen.chain, [state.backup], state.timeMs)) !== undefined;
    states.push(isShared ? { backup: state.backup } : state);
  }
  if (states.length === 1) return;
  const flagsOf = (state: HistoryEnd): string =>
    `--id ${state.backup.id}${state.chain === undefined ? '' : ` --at ${timeText(state.timeMs)}`}`;
  throw new NokvError(
    'NOKV_INVALID',
    `Cannot restore to ${timeText(timeMs)}: several change logs in ${location} claim that time: ${listStates(states, flagsOf)}`,
    {
      hint: 'A clock was wrong, or the logs are of several sources. Give the flags of the right one',
      details: { directory: location },
    },
  );
}
