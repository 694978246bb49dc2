/**
 * Admits a restored database to the change log of a target. The copy of a drill has the identity of its original, and
 * its log would become the newest one, so it must not begin where the original has gone on.
 */

import { NokvError } from '../../base/errors.js';
import type { ObjectStore } from '../../base/object-store.js';
import { isSameSource } from '../log/bases.js';
import type { SourceIdentity } from '../log/change-source.js';
import { readInventory } from '../log/inventory.js';
import { ifReadable } from './chain-origin.js';
import type { Choice } from './choice-record.js';
import { chainsLeftBy, readChoice, unrecordedChoice, writeChoice } from './choice.js';
import { isOfRestore, type RestoreFork } from './fork-point.js';
import { type HistoryEnd, listStates } from './history-end.js';
import { forkPointIn, type Origin } from './origin.js';
import { OTHER_COPY } from './other-copy.js';
import { lackedBy, rivalChains } from './rivals.js';

export interface StartingFollower {
  readonly store: ObjectStore;
  readonly signal: AbortSignal;
  readonly source: SourceIdentity;
  /** The ids of the chains in the target. */
  readonly earlier: readonly string[];
}

/**
 * Refuses a restored database that lacks logged changes which no choice has given up, and otherwise records the choice
 * of its restore. The caller holds the lock of the log, and has written nothing yet. An unreadable chain refuses
 * nothing, because it must not prevent a new one.
 * @throws (rejects) NokvError NOKV_REFUSED; the errors of the store
 */
export async function admitFollower(follower: StartingFollower, note: Origin | undefined): Promise<void> {
  const { store, signal, earlier } = follower;
  const noted = await unrecordedChoice(store, note?.choice, signal);
  const forkPoint = forkPointIn(note, new Set(earlier));
  if (isOfRestore(forkPoint) && earlier.length > 0) {
    const rivals = (await ifReadable(rivalsOfRestore(follower, forkPoint, noted), signal)) ?? [];
    if (rivals.length > 0) throw wouldReplace(store.location, rivals);
  }
  if (noted !== undefined) await writeChoice(store, noted, signal);
}

async function rivalsOfRestore(
  { store, signal, source }: StartingFollower,
  forkPoint: RestoreFork,
  noted: Choice | undefined,
): Promise<HistoryEnd[]> {
  const inventory = await readInventory(store, signal);
  const own = inventory.chains.filter((chain) => isSameSource(chain.source, source));
  const lacked = await lackedBy(inventory, own, { forkPoint, sequence: Infinity });
  if (lacked.length === 0) return [];
  return rivalChains(inventory, await chainsLeftBy(noted ?? (await readChoice(store, signal)), own), lacked);
}

function wouldReplace(location: string, rivals: readonly HistoryEnd[]): NokvError {
  const states = listStates(rivals, ({ backup }) => `--id ${backup.id} --at latest`);
  return new NokvError(
    'NOKV_REFUSED',
    `Cannot follow into ${location}: ${OTHER_COPY}, with changes that this restored one lacks: ${states}`,
    {
      hint:
        'If the other copy was a drill, keep this workdir: take a full backup of it into the target, and restore that backup ' +
        'into a scratch directory with --choose, which gives up those changes. If this copy is the drill, give it a target of ' +
        'its own. Only if the other copy has the right data, and this one is to replace it, move this workdir aside and restore again',
      details: { directory: location },
    },
  );
}
