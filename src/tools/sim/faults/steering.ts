/**
 * The fault `steer`: an administrator evicts leaders and pauses balancing. During the storm, the checks of the scenario
 * show whether that costs a row or the service. A storm cannot show that the commands have their effect, because faults
 * rightly move leaders and replicas too, so a drill checks that on an idle cluster of its own.
 */

import { NokvError } from '../../../base/errors.js';
import { MIB } from '../../../base/limits.js';
import type { Prng } from '../../../base/prng.js';
import { ClusterAdmin } from '../../../library/client/admin/cluster-admin.js';
import type { SteeringChange } from '../../../library/client/admin/steer.js';
import type { Store } from '../cluster.js';
import type { Counts } from '../counts.js';
import { pick, sample } from '../pick.js';
import { drawQuietPlan, type FaultKind, FEW_KINDS } from '../plan.js';
import { type AdminWork, SimRun, type Task } from '../run.js';
import { Violation } from '../violation.js';
import type { World } from '../world/world.js';

const INTERVAL_MS_MAX = 4_000;
const HOUR_MS = 3_600_000;
/** One of this many consecutive seeds has the administrator in its storm, and another one has the drill. */
const SEEDS_PER_ROUND = 6;
const STORM_SEED = 2;
const DRILL_SEED = 4;

const hasTurn = ({ seed }: World, kinds: readonly FaultKind[], turn: number): boolean =>
  kinds.includes('steer') && (kinds.length <= FEW_KINDS || seed % SEEDS_PER_ROUND === turn);

/** Starts the administrator if this seed has one. Some evictions and pauses outlast the run. */
export function startSteering(run: SimRun, kinds: readonly FaultKind[], isOver: () => boolean): Task[] {
  const { cluster, counts, world } = run;
  if (!hasTurn(world, kinds, STORM_SEED)) return [];
  const work: AdminWork = async ({ name, random, sleep }, admin) => {
    for (await sleep(random.below(INTERVAL_MS_MAX)); !isOver(); await sleep(random.below(INTERVAL_MS_MAX))) {
      const durationMs = pick(random, 0, 3_000, 10_000, HOUR_MS);
      const eviction = { kind: 'evict', storeId: pick(random, ...cluster.stores).id, durationMs } as const;
      const rate = { kind: 'snapshot-rate', value: random.chance(1, 2) ? MIB : 'default' } as const;
      const change = pick<SteeringChange>(random, eviction, eviction, eviction, { kind: 'pause', durationMs }, rate);
      world.note(`${name} steers: ${JSON.stringify(change)}`);
      try {
        await admin.steer(change);
        counts.steerings++;
      } catch (error) {
        if (!(error instanceof NokvError)) throw error;
        world.note(`the command of ${name} fails: ${error.message}`);
      }
    }
  };
  return [run.startOperator('administrator', work, '10.0.2.41')];
}

const REGIONS = 6;
/** The duration of the drill's pause and eviction. It exceeds the sum of the drill's steps. */
const STEERED_MS = 75_000;
const COMMAND_MS_MAX = 15_000;
const HANDOVER_MS_MAX = 8_000;
/** PD elects a leader in this time, and would begin to balance. */
const WATCH_MS = 10_000;
const REPAIR_MS_MAX = 25_000;
const BALANCE_MS_MAX = 40_000;
const POLL_MS = 1_000;

/** Runs the drill if this seed has one. `storm` is the finished world of the seed. @throws Violation */
export async function maybeRunSteeringDrill(storm: World, kinds: readonly FaultKind[], counts: Counts): Promise<void> {
  if (!hasTurn(storm, kinds, DRILL_SEED)) return;
  storm.note('a steering drill begins on a new cluster');
  const world = storm.again();
  const random = world.random('steering drill');
  const placements = Array.from({ length: REGIONS }, () => [1, 2, 3]);
  const cuts = placements.slice(1).map((_, i) => `k${i + 1}`);
  const plan = { ...drawQuietPlan(random), stores: 5, pdMembers: 3, isSpread: true, cuts };
  const schedule = { mergeMs: HOUR_MS };
  const run = new SimRun(world, plan, { placements, schedule, nameOf: (name) => `steered-${name}`, isWatched: true });
  try {
    await new SteeringDrill(run).run(random);
    counts.steerings++;
  } finally {
    run.stopAll();
  }
}

/** All regions begin on the first three of five stores, so PD has every reason to balance. */
class SteeringDrill {
  readonly #run: SimRun;
  readonly #admin: ClusterAdmin;

  constructor(run: SimRun) {
    this.#run = run;
    this.#admin = new ClusterAdmin(run.cluster.addresses, { env: run.newMachine('steered-admin').start().env });
  }

  async run(random: Prng): Promise<void> {
    const [run, { cluster, world }] = [this.#run, this.#run];
    const [evicted, lost] = sample(random, cluster.stores.slice(0, 3)) as [Store, Store];
    const empty = cluster.stores.slice(3);
    for (const node of [...cluster.pdMembers, ...cluster.stores.slice(0, 3)]) cluster.start(node);
    await run.pass(3_000 + random.below(3_000));
    const isEndedEarly = random.chance(1, 2);
    const endUs = world.nowUs + STEERED_MS * 1000;
    await this.#steer(evicted, isEndedEarly ? HOUR_MS : STEERED_MS);
    for (const store of empty) cluster.start(store);
    cluster.endBootstrap();
    await this.#until('the evicted store keeps its leaders', HANDOVER_MS_MAX, () => this.#leaders(evicted) === 0);

    cluster.onElection = (leader) => {
      if (leader === evicted) cluster.fail(new Violation('steered', 'the evicted store has become a leader'));
    };
    const failing = random.chance(1, 3) ? cluster.pdMembers : [cluster.pdLeader as Store];
    world.note(`PD's leader fails, ${failing.length} members lose their power`);
    for (const member of failing) cluster.kill(member, { kind: 'power', policy: { seed: random.u32() } }, 3_000);
    await run.pass(WATCH_MS);
    if (empty.some((store) => this.#replicas(store) > 0)) throw new Violation('steered', 'PD balances during a pause');

    // The evicted store may now be the only one with all entries, and then has to lead for a moment.
    cluster.onElection = undefined;
    cluster.hold(lost);
    const isRepaired = (): boolean => empty.reduce((sum, store) => sum + this.#replicas(store), 0) === REGIONS;
    await this.#until('a pause stops the repair', REPAIR_MS_MAX, isRepaired);
    await this.#until('the evicted store leads again', HANDOVER_MS_MAX, () => this.#leaders(evicted) === 0);

    if (isEndedEarly) await this.#steer(evicted, 0);
    else await run.pass(Math.max(0, (endUs - world.nowUs) / 1000 - POLL_MS));
    if (!isEndedEarly && (this.#leaders(evicted) > 0 || !isRepaired())) {
      throw new Violation('steered', 'the eviction or the pause has ended too early');
    }
    await this.#until('the pause does not end', BALANCE_MS_MAX, () => !isRepaired());
    await this.#until('the eviction does not end', BALANCE_MS_MAX, () => this.#leaders(evicted) > 0);
  }

  /** Pauses balancing and evicts the leaders of a store. @throws Violation */
  async #steer({ id: storeId }: Store, durationMs: number): Promise<void> {
    const changes: SteeringChange[] = [
      { kind: 'pause', durationMs },
      { kind: 'evict', storeId, durationMs },
    ];
    for (const change of changes) {
      this.#run.world.note(`the administrator steers: ${JSON.stringify(change)}`);
      const problem = await this.#run.problemOf(this.#admin.steer(change), COMMAND_MS_MAX);
      if (problem !== '') throw new Violation('steered', problem);
    }
  }

  /** @throws Violation with the message `otherwise` */
  async #until(otherwise: string, ms: number, isDone: () => boolean): Promise<void> {
    for (let leftMs = ms; !isDone(); leftMs -= POLL_MS) {
      if (leftMs <= 0) throw new Violation('steered', `${otherwise} (${ms / 1000} s)`);
      await this.#run.pass(POLL_MS);
    }
  }

  #leaders(store: Store): number {
    return this.#run.cluster.peersOf(store).filter(({ isLeader }) => isLeader).length;
  }

  /** The number of regions in which the store votes. */
  #replicas(store: Store): number {
    return this.#run.cluster.peersOf(store).filter(({ region }) => region.confState.voters.includes(region.peerId))
      .length;
  }
}
