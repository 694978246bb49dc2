/**
 * The fault `corrupt`: stored bytes flip in the tables and value-log segments of one store while it runs. Clients must never see that,
 * and the store must repair itself. The same store is hit throughout a seed, so that every region keeps a healthy majority.
 */
import type { Prng } from '../../base/prng.js';
import type { Cluster, Store } from '../cluster.js';
import type { Counts } from '../counts.js';
import { WORKDIR } from '../nokv/rows.js';
import { pick } from '../pick.js';
import { EVENT_KINDS } from '../world/event-kind.js';
import type { World } from '../world/world.js';
import { Flips } from './flips.js';

export class CorruptionStorm {
  readonly store: Store;
  readonly #world: World;
  readonly #counts: Counts;
  readonly #random: Prng;
  readonly #flips: Flips;
  readonly #everyMs: number;

  constructor(world: World, cluster: Cluster, counts: Counts) {
    this.#world = world;
    this.#counts = counts;
    this.#random = world.random('storm of corruption');
    this.store = cluster.leader ?? pick(this.#random, ...cluster.stores);
    this.#flips = this.store.flips = new Flips();
    this.#everyMs = pick(this.#random, 500, 2_000, 5_000);
  }

  run(isOver: () => boolean): void {
    const atUs = this.#world.nowUs + 1000 * this.#random.below(2 * this.#everyMs);
    this.#world.at(atUs, undefined, EVENT_KINDS.fault, () => {
      if (isOver()) return;
      if (this.store.machine.isRunning) this.#strike();
      this.run(isOver);
    });
  }

  #strike(): void {
    const { disk, name } = this.store.machine;
    const suffix = pick(this.#random, '.sst', '.sst', '.vlog');
    const paths = disk.paths().filter((path) => path.endsWith(suffix) && isInTree(path));
    if (paths.length === 0) return;
    const path = pick(this.#random, ...paths);
    const bytes = disk.peek(path)?.length ?? 0;
    if (bytes === 0) return;
    const offset = this.#random.below(bytes);
    this.#counts.flippedBytes++;
    this.#world.note(`byte ${offset} of ${bytes} flips in ${path} of ${name}`);
    this.#flips.add(disk, path, offset, 1 + this.#random.below(255));
  }
}

/** False for the tables of a snapshot transfer, and for the corrupt files that the store keeps. */
export const isInTree = (path: string): boolean =>
  path.startsWith(`${WORKDIR}/vlog/`) || path.lastIndexOf('/') === WORKDIR.length;
