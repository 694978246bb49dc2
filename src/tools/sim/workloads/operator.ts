/**
 * The simulated operator. During the storm it transfers leaders, removes and adds replicas, and replaces the replicas
 * of a lost disk. Like a careful person, it makes one change at a time.
 */

import { NokvError } from '../../../base/errors.js';
import type { SimAdmin } from '../admin.js';
import type { SimMember } from '../check/redundancy.js';
import type { Store } from '../cluster.js';
import { pick } from '../pick.js';
import type { Actor, AdminWork, SimRun, Task } from '../run.js';
import { Violation } from '../violation.js';

const PAUSE_MS_MAX = 4000;
const RETRY_MS = 300;

/** Starts the operator if the plan has one. */
export function startMembershipChanges(run: SimRun, isOver: () => boolean): Task[] {
  if (!run.plan.hasOperator) return [];
  const work: AdminWork = (actor, admin) => new Operator(run, actor, admin).run(isOver);
  return [run.startOperator('operator', work, '10.0.2.1')];
}

class Operator {
  readonly #run: SimRun;
  readonly #actor: Actor;
  readonly #admin: SimAdmin;
  /** Maps every peer id seen so far to its store. */
  readonly #known = new Map<number, number>();
  /** The peer ids that have been voters. An id that was requested but never took part may be requested again. */
  readonly #voted = new Set<number>();
  /** Peer ids of replicas whose disks were lost. */
  readonly #lost = new Set<number>();
  /** True if the last change failed but may still take effect. */
  #isUnsure = false;

  constructor(run: SimRun, actor: Actor, admin: SimAdmin) {
    this.#run = run;
    this.#actor = actor;
    this.#admin = admin;
  }

  /** Makes changes until the storm is over, then repairs the membership and compares the replicas. @throws Violation */
  async run(isOver: () => boolean): Promise<void> {
    const { cluster, plan } = this.#run;
    const { random, sleep } = this.#actor;
    // While splits create replicas, the operator cannot know for sure which replicas a lost disk had.
    const isGrowing = plan.splitEveryMs > 0;
    while (!isOver()) {
      // A disk may be lost only while nothing is under way, and nothing else is missing.
      cluster.mayLoseDisk = !isGrowing && !this.#isUnsure && (await this.#isHealthy());
      await sleep(random.below(PAUSE_MS_MAX));
      cluster.mayLoseDisk = false;
      await this.#act(false);
    }
    while (!(await this.#isHealthy())) {
      await this.#act(true);
      await sleep(RETRY_MS);
    }
    await this.#compare();
  }

  /** Compares the rows of all replicas while the clients keep running. @throws Violation */
  async #compare(): Promise<void> {
    for (;;) {
      const difference = await this.#try(() => this.#admin.compare());
      if (difference === '') return;
      if (difference !== undefined) throw new Violation('replicas-equal', difference);
    }
  }

  /** Returns the members of a region, or an empty list if it has no leader or no store responds. */
  async #members(regionId: number): Promise<readonly SimMember[]> {
    this.#noteLost();
    const members = await this.#try(() => this.#admin.members(regionId));
    for (const { peerId, storeId, isVoter } of members ?? []) {
      this.#note(peerId, storeId);
      if (isVoter) this.#voted.add(peerId);
      // An addition whose response was lost may have completed.
      const store = this.#run.cluster.stores.find(({ id }) => id === storeId);
      if (store?.isAwaited === true) store.isLost = false;
    }
    return members ?? [];
  }

  /** Marks all replicas on a lost disk as lost, before the store can get new ones. */
  #noteLost(): void {
    for (const { id, isLost, isAwaited } of this.#run.cluster.stores) {
      if (!isLost || isAwaited) continue;
      for (const [peerId, storeId] of this.#known) if (storeId === id) this.#lost.add(peerId);
    }
  }

  #note(peerId: number, storeId: number): void {
    const before = this.#known.get(peerId);
    this.#known.set(peerId, storeId);
    if (before === undefined || before === storeId) return;
    const text = `store ${storeId} has the peer id ${peerId} of store ${before}`;
    throw new Violation('ids-once', text);
  }

  async #isHealthy(): Promise<boolean> {
    for (const regionId of await this.#regionIds()) {
      if (!(await this.#isRegionHealthy(regionId))) return false;
    }
    return true;
  }

  async #regionIds(): Promise<readonly number[]> {
    const { cluster, plan } = this.#run;
    if (plan.splitEveryMs === 0) return cluster.regionIds;
    for (;;) {
      const regions = await this.#try(() => this.#admin.regions());
      if (regions !== undefined && regions.length > 0) return regions;
    }
  }

  async #isRegionHealthy(regionId: number): Promise<boolean> {
    const { cluster, plan } = this.#run;
    const members = await this.#members(regionId);
    const isHealthy = ({ storeId, peerId, isVoter }: SimMember): boolean =>
      isVoter && !this.#lost.has(peerId) && cluster.stores.some(({ id, isLost }) => id === storeId && !isLost);
    return members.length >= plan.stores && members.every(isHealthy);
  }

  /** Makes a change in one region, or in every region that needs repair. */
  async #act(isOver: boolean): Promise<void> {
    const { random } = this.#actor;
    const regionIds = await this.#regionIds();
    const [only = 0] = regionIds;
    if (regionIds.length === 1) {
      await this.#actIn(only, isOver);
    } else if (!isOver) {
      await this.#actIn(pick(random, ...regionIds), isOver);
    } else {
      for (const regionId of regionIds) {
        if (!(await this.#isRegionHealthy(regionId))) await this.#actIn(regionId, isOver);
      }
    }
  }

  async #actIn(regionId: number, isOver: boolean): Promise<void> {
    const { cluster, plan } = this.#run;
    const { random } = this.#actor;
    const voters = plan.stores;
    const members = await this.#members(regionId);
    if (members.length === 0) return;
    const [inside, outside] = [true, false].map((isInside) =>
      cluster.stores.filter(({ id }) => members.some(({ storeId }) => storeId === id) === isInside),
    ) as [Store[], Store[]];
    const oneOf = (stores: readonly Store[]): Store => pick(random, ...stores);
    const isGone = ({ storeId, peerId }: SimMember, { id }: Store): boolean => storeId === id && this.#lost.has(peerId);
    const lost = inside.find((store) => store.isLost || members.some((member) => isGone(member, store)));
    const isReplaced = outside.length > 0 && members.length >= voters && random.chance(1, 2);
    if (isReplaced && (lost !== undefined || !isOver)) {
      await this.#add(regionId, oneOf(outside), lost ?? oneOf(inside));
    } else if (lost !== undefined) {
      await this.#remove(regionId, lost);
    } else if (members.length < voters) {
      await this.#add(regionId, oneOf(outside));
    } else if (isOver) {
      return;
    } else if (random.chance(1, 3)) {
      await this.#lead(regionId, oneOf(inside));
    } else if (outside.length > 0 && random.chance(1, 3)) {
      await this.#add(regionId, oneOf(outside));
    } else {
      await this.#remove(regionId, oneOf(inside.filter((store) => store !== cluster.leader)));
    }
  }

  async #lead(regionId: number, { id }: Store): Promise<void> {
    this.#run.world.note(`the operator asks store ${id} to lead${this.#where(regionId)}`);
    const done = await this.#try(() => this.#admin.lead(regionId, id));
    if (done !== undefined) this.#run.counts.moves++;
  }

  #where(regionId: number): string {
    return this.#run.cluster.regionIds.length === 1 ? '' : ` region ${regionId}`;
  }

  async #remove(regionId: number, { id }: Store): Promise<void> {
    this.#run.world.note(`the operator removes store ${id}${this.#where(regionId)}`);
    const done = await this.#try(() => this.#admin.remove(regionId, id));
    this.#isUnsure = done === undefined;
    if (done !== undefined) this.#run.counts.removals++;
  }

  /** Adds a replica on `store`. If `leaving` is given, the new replica replaces the one on that store. */
  async #add(regionId: number, store: Store, leaving?: Store): Promise<void> {
    const { cluster, counts } = this.#run;
    const place = leaving === undefined ? '' : ` in the place of store ${leaving.id}`;
    this.#run.world.note(`the operator adds store ${store.id}${place}${this.#where(regionId)}`);
    cluster.startToJoin(store);
    const before = new Set(this.#voted);
    const address = cluster.addressOf(store);
    const adding = (): Promise<readonly SimMember[]> => this.#admin.add(regionId, store.id, address, leaving?.id);
    const done = await this.#try(adding);
    this.#isUnsure = done === undefined;
    if (done === undefined) return;
    counts.additions++;
    if (leaving !== undefined) counts.replacements++;
    const peerId = done.find(({ storeId }) => storeId === store.id)?.peerId ?? 0;
    if (before.has(peerId)) {
      throw new Violation('ids-once', `store ${store.id} was added again as peer ${peerId}`);
    }
  }

  /** Runs a command. After a failure, the operator inspects the cluster again. */
  async #try<T>(call: () => Promise<T>): Promise<T | undefined> {
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      this.#run.world.note(`the operator hears: ${error.message}`);
      await this.#actor.sleep(RETRY_MS);
      return undefined;
    }
  }
}
