/**
 * The fault `image`: a store comes back from an older image of its disk, or with an empty disk. Sometimes PD dies or loses its disks at the
 * same time. No operator helps, and the next disk is hit only when the cluster has repaired itself.
 *
 * Until its loss is detected, a restored replica can vote as if it had never acknowledged its later entries. No protocol can survive that
 * together with a second fault (docs/internals/repair.md). An image is therefore restored only after all other replicas have
 * everything that the store has acknowledged.
 */
import { NokvError } from '../../base/errors.js';
import { shortfallOf } from '../check/redundancy.js';
import type { Store } from '../cluster.js';
import { KEEP_UNSYNCED, LOSE_UNSYNCED } from '../env/mem-crash.js';
import { pick } from '../pick.js';
import { mayRebuildPd, replicasOf } from '../plan.js';
import type { SimGroup, SimOperator, SimSurvey } from '../program.js';
import type { OperatorHost } from '../workloads/operator.js';
import { REBUILD_MS_MIN } from './time-storm.js';

const POLL_MS = 200;
/** A stopped store starts again with its own disk if the other replicas have not caught up after this many surveys. */
const SURVEYS_MAX = 10;

export class DiskStorm {
  readonly #host: OperatorHost;
  readonly #operator: SimOperator;

  constructor(host: OperatorHost, operator: SimOperator) {
    this.#host = host;
    this.#operator = operator;
  }

  async run(isOver: () => boolean): Promise<void> {
    const { cluster, random, sleep } = this.#host;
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

  /** A restored replica looks healthy until its leader notices the loss, so each replica must also have what it had acknowledged. */
  async #isRepaired(): Promise<boolean> {
    const surveys = [await this.#survey(), await this.#survey()];
    if (surveys.some((survey) => shortfallOf(survey, replicasOf(this.#host.plan)) !== ''))
      return false;
    const [before = [], now = []] = surveys.map((survey) =>
      survey?.groups.flatMap(({ members }) => members),
    );
    return before.every(({ peerId, match }) =>
      now.some((one) => one.peerId === peerId && one.lastIndex >= match),
    );
  }

  #maybeStrikePd(): void {
    const { cluster, counts, random, plan, note } = this.#host;
    if (plan.pdMembers === 0 || !random.chance(1, 3)) return;
    const downMs = REBUILD_MS_MIN + random.below(2_000);
    if (mayRebuildPd(plan)) {
      counts.pdRebuilds++;
      note('PD loses all its disks');
      cluster.rebuildPd(downMs);
    } else if (plan.faults.includes('pd')) {
      counts.pdFaults++;
      note('PD dies');
      for (const member of cluster.pdMembers) cluster.kill(member, { kind: 'kill' }, downMs);
    }
  }

  /** Waits until the stopped store has no entry, vote or configuration that another replica lacks. Returns false if that takes too long. */
  async #othersCatchUp({ id }: Store): Promise<boolean> {
    const { cluster, sleep } = this.#host;
    let before: SimSurvey | undefined;
    for (let i = 0; i < SURVEYS_MAX; i++) {
      const now = await this.#survey();
      const isCovered = ({ regionId, epoch, members }: SimGroup): boolean => {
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

  #survey(): Promise<SimSurvey | undefined> {
    return this.#operator.survey().catch((error: unknown) => {
      if (error instanceof NokvError) return undefined;
      throw error;
    });
  }
}
