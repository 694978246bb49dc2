/**
 * Finds what may be newer than the state that "latest" restores, for alternatives.ts. The burden of proof is on the
 * restore: whatever is not shown to be at most as new as that state is reported, from any source, and whether or not it
 * can be restored.
 */

import type { ObjectStore } from '../../base/object-store.js';
import { neededObjects, readEntries } from '../catalog.js';
import { FILES_FOLDER, TABLES_FOLDER } from '../format.js';
import { type FullBackup, isSameSource } from '../log/bases.js';
import type { Chain } from '../log/chain.js';
import { folderOf } from '../log/layout.js';
import type { LoggedState } from '../log/plan.js';
import { isOwnName } from '../target/own-names.js';

/** The clocks of two sources are trusted to differ by less than this. */
const CLOCK_SKEW_MS = 60_000;
/**
 * The last chunk of a busy source has a few writes after its checkpoint. No restore reaches them, and every crash loses
 * as many.
 */
const CHECKPOINT_LEAD_MS = 1000;

/** Data that may be newer than the restored state, and that no restore can reach. */
export type UnreachableData =
  | { readonly kind: 'after-checkpoint'; readonly lastMs: number }
  | { readonly kind: 'partial-transaction' }
  | { readonly kind: 'after-gap'; readonly reason: string }
  | { readonly kind: 'unrecorded-files'; readonly count: number };

export function newerBackups(
  { chain, backup: base, timeMs, end }: LoggedState,
  backups: readonly FullBackup[],
): FullBackup[] {
  const isOlder = ({ id, createdMs, source, run, sequence }: FullBackup): boolean => {
    // A run sees only one history of a database, so the sequence number decides.
    if (source.kind === 'database' && run === end.run && sequence <= end.sequence && timeMs >= end.checkpointMs) {
      return true;
    }
    // A clock that was ahead may have dated it. alternatives.ts compares the sequence numbers of such backups.
    if (id <= base.id && source.kind === 'database' && hasOrigin(chain, source)) return true;
    if (createdMs > timeMs) return false;
    // The lock of the target orders its backups.
    if (id <= base.id) return true;
    return isSameSource(source, chain.source) ? sequence <= end.sequence : createdMs <= timeMs - CLOCK_SKEW_MS;
  };
  return backups.filter((one) => !isOlder(one));
}

/** True if `chain` has recorded what it lacks of the earlier history of `source`. That record needs no clock. */
function hasOrigin(chain: Chain, source: FullBackup['source']): boolean {
  return chain.origin !== undefined && isSameSource(source, chain.source);
}

/**
 * A chain that was begun later is newer whatever its clock says, and even without changes, because it shows that a
 * source has gone on.
 */
export function newerChains({ chain, timeMs }: LoggedState, chains: readonly Chain[]): Chain[] {
  const own = chains.indexOf(chain);
  const reachesFurther = ({ source, tip }: Chain): boolean =>
    !hasOrigin(chain, source) && (tip?.end.checkpointMs ?? 0) > timeMs;
  return chains.filter((one, i) => i > own || (i < own && reachesFurther(one)));
}

/**
 * Returns what follows the state in its own chain. @throws (rejects) CorruptionError if the end of the chain is not
 * known
 */
export async function restOfChain(
  { chain, timeMs }: LoggedState,
  chains: readonly Chain[],
): Promise<UnreachableData[]> {
  const { tip, headProblem, endReason } = chain;
  if (headProblem !== undefined) throw headProblem;
  if (tip === undefined) return [];
  const items: UnreachableData[] = [];
  const { lastMs } = (await chain.read(tip)).header;
  const leadMs = timeMs < tip.end.checkpointMs ? 0 : CHECKPOINT_LEAD_MS;
  if (lastMs > timeMs + leadMs) items.push({ kind: 'after-checkpoint', lastMs });
  // A running follower gives its next chunk the place of the head, and a resumed one continues after the head.
  const isNext = (number: number, previous: number): boolean =>
    number === tip.number + 1
      ? previous === tip.sum
      : number === tip.number && previous === tip.previous && chain.isHead(tip);
  const near = [...(await chain.chunksIn(folderOf(tip.number))), ...(await chain.chunksIn(folderOf(tip.number + 1)))];
  if (near.some(({ number, previous, end }) => end === undefined && isNext(number, previous))) {
    items.push({ kind: 'partial-transaction' });
  }
  // Whatever follows the gap of an earlier chain is in a later one, which is reported itself.
  if (endReason !== undefined && chain === chains.at(-1)) items.push({ kind: 'after-gap', reason: endReason });
  return items;
}

/** The files of a backup that is running, was interrupted or has lost its record have no known time. */
export async function unrecordedFiles(store: ObjectStore, signal: AbortSignal | undefined): Promise<UnreachableData[]> {
  const names = new Set<string>();
  for (const folder of [FILES_FOLDER, TABLES_FOLDER]) {
    for (const { name } of await store.list(folder, signal)) if (isOwnName(name)) names.add(name);
  }
  for await (const entry of readEntries(store, signal)) for (const { name } of neededObjects(entry)) names.delete(name);
  if (names.size === 0) return [];
  return [{ kind: 'unrecorded-files', count: names.size }];
}
