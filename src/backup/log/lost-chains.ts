/**
 * Finds the chains that have lost their `.chain` object, without which no other reader sees them. A follower stores
 * that object first and a prune removes it last, so neither leaves a head and a base mark without it.
 */

import type { CorruptionError } from '../../base/errors.js';
import type { ObjectStore } from '../../base/object-store.js';
import { exists } from '../target/read-object.js';
import { locationOf } from '../target/target.js';
import { corruptLog } from './chunk.js';
import { ABOVE_ALL, BASE_NAME, chainName, floorName, headName, LOG_FOLDER, MARK_NAME } from './layout.js';

export const LOST_CHAIN_FAULT = 'the file is missing, but the folder of its change log is still there';
export const LOST_CHAIN_ADVICE =
  'Put back a copy of this file, or move the folder of the same name out of the target to give up the times that its change log covers';

export interface LostChain {
  /** The id of a full backup that was a base of the chain. */
  readonly baseId: number;
  readonly problem: CorruptionError;
}

/** Lists the whole log, because a store cannot list folders. @throws (rejects) the errors of the store */
export async function lostChains(store: ObjectStore, signal: AbortSignal | undefined): Promise<LostChain[]> {
  const objects = await store.list(LOG_FOLDER, signal);
  const names = new Set(objects.map(({ name }) => name).filter((name) => !name.endsWith('.chunk')));
  const lost = new Map<string, LostChain>();
  for (const name of names) {
    const baseId = BASE_NAME.exec(name)?.[1];
    if (baseId === undefined || !MARK_NAME.test(name)) continue;
    const id = name.slice(LOG_FOLDER.length, name.lastIndexOf('/'));
    if (names.has(chainName(id)) || names.has(floorName(id, ABOVE_ALL))) continue;
    // A listing is not atomic. In this order, the two reads rule out a chain that was begun or pruned meanwhile.
    if ((await exists(store, chainName(id), signal)) || !(await exists(store, headName(id), signal))) continue;
    const problem = corruptLog(LOST_CHAIN_FAULT, locationOf(store, chainName(id)));
    lost.set(id, { baseId: Number(baseId), problem });
  }
  return [...lost.values()];
}
