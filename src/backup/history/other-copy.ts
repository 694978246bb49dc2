/**
 * Recognizes that another copy of a database has continued its change log. A drill whose copy follows the target of a
 * stopped original takes the same steps as a redeployment, so only the return of the original reveals it.
 */

import { NokvError } from '../../base/errors.js';
import type { Chain } from '../log/chain.js';
import { type ForkPoint, isOfRestore } from './fork-point.js';
import { forkPointIn, type Origin } from './origin.js';

export const OTHER_COPY = 'another copy of this database has continued the log';

/**
 * Returns the gap to report if a database cannot resume the newest chain because a copy has written its end, and
 * otherwise undefined. `ids` are the ids of all chains in the target.
 */
export function gapByOtherCopy(chain: Chain, ids: readonly string[], note: Origin | undefined): NokvError | undefined {
  const point = forkPointIn(note, new Set(ids));
  // A point in another target says nothing about this one.
  if (point?.chain === undefined || !ids.includes(point.chain) || !endsWithOtherCopy(chain, point)) return undefined;
  const message = `Cannot continue the change log: ${OTHER_COPY}, at ${chain.source.name}, since this workdir last followed it`;
  return new NokvError('NOKV_HISTORY_GONE', message, {
    hint:
      'If that copy was a drill, keep this database running, and give the copy a target of its own. If that copy has replaced ' +
      'this database, stop this one. In both cases, restore the latest state into a scratch directory. If that restore ' +
      'lists several histories, repeat it with --choose and the id of the right one',
  });
}

function endsWithOtherCopy({ id, origin, tip }: Chain, point: ForkPoint): boolean {
  if (isOfRestore(point) || tip === undefined) return false;
  // A follower notes each chain before it logs a change there, so only an unused chain can be its own and not be noted.
  if (point.chain !== id) return isOfRestore(origin?.forkPoint) || tip.end.sequence > (origin?.sequence ?? Infinity);
  if (point.kind === 'stopped') return tip.end.sequence > point.sequence;
  return point.opened !== undefined && tip.end.run !== point.opened.run && tip.end.sequence > point.opened.sequence;
}
