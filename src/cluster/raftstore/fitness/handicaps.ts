/**
 * The faults that make a replica unfit to lead. A replica's handicap is the sum of its faults, and 0 if it is fit. Each
 * fault outweighs all lesser ones together, and the replica with the lower `rankOf` is the better leader. The numbers
 * are part of the wire protocol.
 */

import { PD_REGION } from '../../rpc/pd-region.js';

/** The disk syncs much more slowly than those of the other stores. */
export const SLOW_DISK = 1;
/**
 * The store gets no timestamps from PD, which transactions across regions need. For a member of PD: no store reaches
 * it.
 */
export const NO_PD = 2;
/** The disk is down to its reserve, so the store's leaders accept only deletes. */
export const FULL_DISK = 4;
/** The data of this replica cannot be trusted. This is the only fault that concerns a single replica. */
export const BAD_REPLICA = 8;
/** The store cannot write its Raft log, apply entries, or open the files that reads need. */
export const STALLED = 16;
/** An administrator keeps leaders off the store (rpc/messages/steering.ts). */
export const EVICTED = 32;

/**
 * Orders the handicaps. An eviction ranks between a slow disk and the other faults: a leader with a slow disk still
 * serves all requests, whereas the evicted store has to lead in place of a store that cannot.
 */
export function rankOf(handicap: number): number {
  const graver = handicap & ~(SLOW_DISK | EVICTED);
  return 2 * graver + (handicap & EVICTED ? 2 : 0) + (handicap & SLOW_DISK);
}

/**
 * The lesser faults can strike all stores at once, and each store notices them at a different time. A difference in
 * these faults counts only when it has lasted for a while.
 */
export const LESSER_FAULTS = SLOW_DISK | EVICTED | NO_PD;

export const DISK_FAULTS = SLOW_DISK | FULL_DISK | STALLED;

const DESCRIPTIONS: readonly (readonly [number, string])[] = [
  [STALLED, 'cannot use its disk'],
  [BAD_REPLICA, 'has a corrupt replica'],
  [FULL_DISK, 'has a full disk'],
  [NO_PD, 'cannot reach PD'],
  [EVICTED, 'is kept free of leaders by an administrator'],
  [SLOW_DISK, 'has a slow disk'],
];

/** Describes the worst fault of a region's replica, in words that follow "the store". */
export function describeHandicap(handicap: number, regionId: number): string {
  if (regionId === PD_REGION && handicap >= NO_PD && handicap < FULL_DISK) return 'gets no requests from the stores';
  return DESCRIPTIONS.find(([fault]) => (handicap & fault) !== 0)?.[1] ?? 'is unfit to lead';
}
