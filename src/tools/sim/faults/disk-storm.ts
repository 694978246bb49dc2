/**
 * The fault `image`: a store comes back from an older image of its disk, or with an empty disk. Sometimes PD dies or
 * loses its disks at the same time. No operator helps, and the next disk is hit only when the cluster has repaired
 * itself.
 *
 * Until its loss is detected, a restored replica can vote as if it had never acknowledged its later entries. No
 * protocol can survive that together with a second fault (docs/internals/repair.md). An image is therefore restored
 * only after all other replicas have everything that the store has acknowledged.
 */

import { NokvError } from '../../../base/errors.js';
import type { SimAdmin } from '../admin.js';
import { type ClusterHealth, type RegionHealth, shortfallOf } from '../check/redundancy.js';
import type { Store } from '../cluster.js';
import { KEEP_UNSYNCED, LOSE_UNSYNCED } from '../env/mem-crash.js';
import { pick } from '../pick.js';
import { mayRebuildPd, replicasOf } from '../plan.js';
import type { Actor, AdminWork, SimRun, Task } from '../run.js';
import { REBUILD_MS_MIN } from './time-storm.js';

const POLL_MS = 200;
/** A stopped store starts again with its own disk if the other replicas have not caught up after this many polls. */
const POLLS_MAX = 10;

/** Starts the faults if the plan has them, and has no operator. */
export function startDiskStorm(run: SimRun, isOver: () => boolean): Task[] {
  if (!run.plan.hasOldImages || run.plan.hasOperator) return [];
  const work: AdminWork = (actor, admin) => new DiskStorm(run, actor, admin).run(isOver);
  return [run.startOperator('disk-storm', work, '10.0.2.21')];
}

class DiskStorm {
  readonly #run: SimRun;
  readonly #actor: Actor;
  readonly #admin: SimAdmin;

  constructor(run: SimRun, actor: Actor, admin: SimAdmin) {
    this.#run = run;
    this.#actor = actor;
    this.#admin = admin;
  }

  async run(isOver: () => boolean): Promise<void> {
    const { cluster } = this.#run;
    const { random, sleep } = this.#actor;
    while (!isOver()) {
      const store = pick(random, ...cluster.stores);
      const image = store.machine.disk.crashClone(pick(random, KEEP_UNSYNCED, LOSE_UNSYNCED));
      await sleep(random.below(pick(random, 300, 2_000, 6_000)));
      while (!isOver() && !(await this.#isRepaired())) await sleep(POLL_MS);
      if (isOver()) return;
      cluster.hold(store);
      if (random.chance(1, 3)) {
        cluster.wipe(store);
        this.#maybeStrikePd();
      } else if (await this.#othersCatchUp(store)) {
        cluster.restore(store, image);
        this.#maybeStrikePd();
      }
      cluster.release(store, random.below(400));
    }
  }

  /**
   * A restored replica looks healthy until its leader notices the loss, so each replica must also have what it had
   * acknowledged.
   */
  async #isRepaired(): Promise<boolean> {
    const reports = [await this.#health(), await this.#health()];
    if (reports.some((health) => shortfallOf(health, replicasOf(this.#run.plan)) !== '')) return false;
    const [before = [], now = []] = reports.map((health) => health?.groups.flatMap(({ members }) => members));
    return before.every(({ peerId, match }) => now.some((one) => one.peerId === peerId && one.lastIndex >= match));
  }

  #maybeStrikePd(): void {
    const { cluster, counts, plan, world } = this.#run;
    const { random } = this.#actor;
    if (plan.pdMembers === 0 || !random.chance(1, 3)) return;
    const downMs = REBUILD_MS_MIN + random.below(2_000);
    if (mayRebuildPd(plan)) {
      counts.pdRebuilds++;
      world.note('PD loses all its disks');
      cluster.rebuildPd(downMs);
    } else if (plan.faults.includes('pd')) {
      counts.pdFaults++;
      world.note('PD dies');
      for (const member of cluster.pdMembers) cluster.kill(member, { kind: 'kill' }, downMs);
    }
  }

  /**
   * Waits until the stopped store has no entry, vote or configuration that another replica lacks. Returns false if that
   * takes too long.
   */
  async #othersCatchUp({ id }: Store): Promise<boolean> {
    const { cluster } = this.#run;
    const { sleep } = this.#actor;
    let before: ClusterHealth | undefined;
    for (let i = 0; i < POLLS_MAX; i++) {
      const now = await this.#health();
      const isCovered = ({ regionId, epoch, members }: RegionHealth): boolean => {
        const earlier = before?.groups.find((one) => one.regionId === regionId);
        if (earlier?.epoch !== epoch) return false;
        const others = members.filter(({ storeId }) => storeId !== id);
        return others.every(({ isHealthy, match }) => isHealthy && match >= earlier.lastIndex);
      };
      const isComplete = now?.stores === cluster.stores.length - 1 && now.strays.length === 0;
      if (isComplete && now.groups.every(isCovered)) return true;
      before = now;
      await sleep(POLL_MS);
    }
    return false;
  }

  #health(): Promise<ClusterHealth | undefined> {
    return this.#admin.health().catch((error: unknown) => {
      if (error instanceof NokvError) return undefined;
      throw error;
    });
  }
}
