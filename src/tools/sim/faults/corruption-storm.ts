/**
 * The fault `corrupt`: stored bytes flip in the tables and value-log segments of one store while it runs. Clients must
 * never see that, and the store must repair itself. The same store is hit throughout a seed, so that every region keeps
 * a healthy majority.
 */

import { WORKDIR } from '../nodes/workdir.js';
import { pick } from '../pick.js';
import type { SimRun } from '../run.js';
import type { Machine } from '../world/machine.js';
import { later } from './actions.js';
import { Flips } from './flips.js';

export function startCorruption({ world, cluster, counts }: SimRun, isOver: () => boolean): void {
  const random = world.random('storm of corruption');
  const store = cluster.leader ?? pick(random, ...cluster.stores);
  const flips = (store.flips = new Flips());
  const everyMs = pick(random, 500, 2_000, 5_000);
  const strike = ({ disk, name }: Machine): void => {
    const suffix = pick(random, '.sst', '.sst', '.vlog');
    const paths = disk.paths().filter((path) => path.endsWith(suffix) && isInTree(path));
    if (paths.length === 0) return;
    const path = pick(random, ...paths);
    const bytes = disk.peek(path)?.length ?? 0;
    if (bytes === 0) return;
    const offset = random.below(bytes);
    counts.flippedBytes++;
    world.note(`byte ${offset} of ${bytes} flips in ${path} of ${name}`);
    flips.add(disk, path, offset, 1 + random.below(255));
  };
  const next = (): void =>
    later(world, random.below(2 * everyMs), () => {
      if (isOver()) return;
      if (store.machine.isRunning) strike(store.machine);
      next();
    });
  next();
}

/** False for the tables of a snapshot transfer, and for the corrupt files that the store keeps. */
export const isInTree = (path: string): boolean =>
  path.startsWith(`${WORKDIR}/vlog/`) || path.lastIndexOf('/') === WORKDIR.length;
