/** Measures a store at every tick, raises the alarms of its disk, and passes the results to fitness.ts. */
import type { LogSyncer } from '../lifecycle/log-syncer.js';
import type { Regions } from '../regions.js';
import type { WriteStall } from './write-stall.js';

export function checkSelf(
  { alarms, fitness, space, timestamps }: Regions,
  syncer: LogSyncer,
  stall: WriteStall,
): void {
  syncer.checkHung();
  stall.tick(alarms);
  space.tick();
  // A quota refuses writes although the file system reports free space.
  const isFull = space.isFull || stall.isOutOfSpace;
  if (isFull) alarms.raise('disk-full', space.isFull ? space.description : stall.reason);
  else alarms.clear('disk-full');
  const vitals = {
    // A brimful store that took over would depose the leader, and then fail to store its own vote.
    isStalled: stall.reason !== '' || stall.cannotOpenFiles || space.isBrimful,
    isFull,
    spareBytes: isFull ? 0 : space.spareBytes,
    syncs: syncer.recent,
    pdSilentMs: timestamps?.silentMs ?? 0,
    hasReachedPd: (timestamps?.latest ?? 0) > 0,
  };
  fitness.tick(vitals, alarms);
}
