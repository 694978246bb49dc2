/** The error for a time that the change log cannot restore. */

import { NokvError } from '../../base/errors.js';
import { isForbidden } from '../../base/files/file-access.js';
import { timeText } from '../../base/text/time-text.js';
import type { CoveredWindow } from './coverage.js';
import type { TargetInventory } from './inventory.js';
import { isLostChain, unreadableLogAdvice } from './unreadable-log.js';

const WINDOWS_SHOWN = 5;
const OTHERWISE = 'Until then, you can restore a covered time, or a full backup by its id';

/** The code is NOKV_NOT_FOUND, unless `damage` may be the reason. */
export function notCovered(
  { store: { location }, unreadableChains }: TargetInventory,
  time: string,
  windows: readonly CoveredWindow[],
  damage: NokvError | undefined,
): NokvError {
  if (damage !== undefined && isForbidden(damage)) return damage;
  const shown = windows.slice(-WINDOWS_SHOWN).map(({ fromMs, toMs }) => `${timeText(fromMs)} to ${timeText(toMs)}`);
  const more = windows.length > WINDOWS_SHOWN ? ', and earlier windows' : '';
  const covers = shown.length === 0 ? 'covers no time' : `covers only ${shown.join(', ')}${more}`;
  const message = `Cannot restore to ${time}: the change log in ${location} ${covers}`;
  const details = { directory: location, latestMs: windows.at(-1)?.toMs ?? null };
  const hint =
    shown.length === 0
      ? 'Restore a full backup instead; a log needs "nokv backup follow" and its first full backup'
      : 'Choose a time that "nokv backup list" shows as covered, or restore a full backup by its id';
  if (damage === undefined) return new NokvError('NOKV_NOT_FOUND', message, { hint, details });
  return new NokvError('NOKV_CORRUPTION', `${message}. ${damage.message}`, {
    hint:
      unreadableChains.includes(damage) || isLostChain(damage) ? `${unreadableLogAdvice(damage)}. ${OTHERWISE}` : hint,
    details,
    cause: damage,
  });
}
