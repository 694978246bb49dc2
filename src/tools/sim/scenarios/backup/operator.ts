/**
 * An operator who gives one cluster many histories. The operator copies its disks, runs clones that back up to the same
 * target, puts any subset of the nodes back to any copy, prunes and restores, in random order. A bank runs between
 * these steps.
 *
 * The disks of a clone count as a copy too. Putting them in place therefore also shows what the clone's own follower
 * would do.
 */

import type { Env } from '../../../../base/env.js';
import type { ObjectStore } from '../../../../base/object-store.js';
import type { Prng } from '../../../../base/prng.js';
import { connectAndBackUp } from '../../../cluster-backup/backup-cluster.js';
import { Cluster, type Store } from '../../cluster.js';
import type { MemFs } from '../../env/mem-fs.js';
import { Storm } from '../../faults/storm.js';
import { pick } from '../../pick.js';
import type { SimRun } from '../../run.js';
import { type Guarantee, Violation } from '../../violation.js';
import { startReshaping } from '../../workloads/splitter.js';
import type { Machine } from '../../world/machine.js';
import { type BackupHost, insist } from './backup-host.js';
import type { Receipts } from './receipts.js';
import type { RestoreAudit } from './restore-audit.js';
import { drawDeath, STEP_MS_MAX } from './restores.js';

const BACKUP_WAIT_MS = 8000;
/** The bank runs for this share of the plan's faults between two steps, on average. */
const WORK_SHARE = 1 / 8;
const TRANSFERS_MIN = 3;
/** A cluster whose nodes have disks of different times runs for this long. */
const MIXED_MS = 4000;
/** The longest wait for transfers, or for the log, in such a cluster. */
const MIXED_WAIT_MS_MAX = 20_000;
/** What the nodes cannot promise while their disks are of different times. */
const VOID_WHEN_MIXED: readonly Guarantee[] = ['one-leader', 'removed-for-good', 'store-runs'];

type Disks = readonly MemFs[];

/** The nodes that go back, and the copy from which they get their disks. */
interface PartialRollback {
  readonly copy: Disks;
  readonly nodes: readonly Store[];
}

/** The first store begins with the region of the marker. */
const storesWithoutMarker = ({ stores }: Cluster): Store[] => stores.slice(1);

export class Operator {
  readonly #run: SimRun;
  readonly #receipts: Receipts;
  readonly #host: BackupHost;
  readonly #audit: RestoreAudit;
  readonly #random: Prng;
  /** Cold copies of all disks, from all histories. */
  readonly #copies: Disks[] = [];
  readonly #copiedMs = new Map<Disks, number>();
  #names = 0;

  constructor(run: SimRun, receipts: Receipts, host: BackupHost, audit: RestoreAudit) {
    this.#run = run;
    this.#receipts = receipts;
    this.#host = host;
    this.#audit = audit;
    this.#random = run.world.random('operator');
  }

  /** Takes every kind of step once, and leaves all nodes running. @throws Violation */
  async run(): Promise<void> {
    const { cluster } = this.#run;
    const random = this.#random;
    await this.#work();
    this.#copy(cluster);
    const steps = [
      () => this.#clone(),
      () => this.#rollBackAll(),
      () => this.#rollBackSome(),
      () => this.#prune(),
      () => this.#audit.restoreSome(),
    ];
    await this.#work();
    while (steps.length > 0) {
      if (random.chance(1, 4)) this.#host.machine.die(drawDeath(random));
      else this.#host.start();
      await steps.splice(random.below(steps.length), 1)[0]?.();
      await this.#work();
    }
  }

  /**
   * Runs the bank, splits and merges, sometimes under faults. Then it stops their clients, which must not outlive a
   * rollback.
   */
  async #work({ reshapes = true } = {}): Promise<void> {
    const run = this.#run;
    const { world, cluster, plan, counts } = run;
    cluster.startAll();
    const endUs = world.nowUs + this.#random.below(Math.ceil(2 * WORK_SHARE * plan.stormMs)) * 1000;
    const isOver = (): boolean => world.nowUs >= endUs;
    const transfers = counts.transfers + TRANSFERS_MIN;
    this.#startTellers();
    if (reshapes) startReshaping(run, isOver, this.#nameOf(''));
    const storm = this.#random.chance(1, 2) ? new Storm(run) : undefined;
    await run.pass(STEP_MS_MAX, isOver);
    storm?.end();
    cluster.startAll();
    await run.until('the bank does not work', STEP_MS_MAX, () => counts.transfers >= transfers);
    this.#stopClients();
  }

  /** Runs a copy on a network of its own, which is how it keeps the addresses and the identity of its original. */
  async #clone(): Promise<void> {
    const run = this.#run;
    const { world, cluster: original, plan, counts } = run;
    const store = await this.#openTarget();
    const { onUncaught } = world;
    const clone = new Cluster(world, plan, counts, { nameOf: (name) => `clone-${name}` });
    const onCloneUncaught = world.onUncaught;
    world.onUncaught = (process, error) =>
      (process.name.startsWith('clone-') ? onCloneUncaught : onUncaught)?.(process, error);
    clone.endBootstrap();
    // A copy that is taken now has the same marker as the log.
    const isFresh = this.#random.chance(1, 2);
    clone.rollBack(isFresh ? original.copyAll() : pick(this.#random, ...this.#copies));
    original.startAll();
    run.cluster = clone;
    await this.#work();
    const access = { addresses: clone.addresses, credentials: {} };
    const { id } = await this.#call((env) => insist(env, () => connectAndBackUp(env, access, store, {})));
    this.#copy(clone);
    run.cluster = original;
    counts.clones++;
    this.#audit.suspects.push(id);
  }

  async #rollBackAll(): Promise<void> {
    const [run, host] = [this.#run, this.#host];
    // The rollback often strikes in the middle of a full backup.
    const { begunBackups } = host;
    if (host.machine.isRunning && this.#random.chance(2, 3)) {
      await run.pass(BACKUP_WAIT_MS, () => host.begunBackups > begunBackups);
    }
    const copy = pick(this.#random, ...this.#copies);
    this.#copy(run.cluster);
    run.cluster.rollBack(copy);
    const lastId = Math.max(0, ...host.backups.keys());
    this.#audit.suspects.push(lastId);
    await this.#work();
    // The first backup that was completed after the rollback may have begun before it.
    const id = [...host.backups.keys()].find((one) => one > lastId);
    if (id !== undefined) await this.#audit.restore({ id });
  }

  /**
   * Puts some nodes back, which Raft does not survive in general. The cluster runs for a while or until a node fails,
   * and the operator then puts all nodes back to one copy.
   *
   * Stores with disks of different times may serve a torn state, with which no receipts agree. One teller therefore
   * records each state that they serve, and a restore may also equal one of those. If a node fails before the teller
   * has read anything, the full backups of that time are the only record.
   */
  async #rollBackSome(): Promise<void> {
    const [run, host, random] = [this.#run, this.#host, this.#random];
    const { cluster } = run;
    const isAimed = run.plan.isUnreplicated === true && random.chance(3, 4);
    const { copy, nodes } = await (isAimed ? this.#prepareLoggedLoss() : this.#drawRollback());
    this.#copy(cluster);
    cluster.rollBack(copy, nodes);
    cluster.startAll();
    host.start();
    const mixedMs = this.#receipts.nowMs;
    const teller = this.#newMachine('teller');
    run.start(teller, (env) => this.#receipts.work(env, run.world.random(teller.name), true));
    try {
      await (isAimed ? this.#passLoggedTransfers() : run.pass(MIXED_MS));
    } catch (error) {
      if (!(error instanceof Violation) || !VOID_WHEN_MIXED.includes(error.promise)) throw error;
      cluster.violation = undefined;
    }
    this.#stopClients();
    cluster.rollBack(pick(random, ...this.#copies));
    cluster.startAll();
    await this.#audit.restoreMixed(mixedMs);
  }

  /**
   * Draws any nodes, and a copy that the log has passed. Writes that are lost before the log has read them leave no
   * evidence (docs/internals/backups.md).
   */
  async #drawRollback(): Promise<PartialRollback> {
    const [{ cluster }, host, random] = [this.#run, this.#host, this.#random];
    const draw = (nodes: readonly Store[]): Store[] => nodes.filter(() => random.chance(1, 2));
    const most = storesWithoutMarker(cluster);
    const stores = pick(random, draw(cluster.stores), draw(cluster.stores), most, most);
    const passed = this.#copies.filter((copy) => host.hasPassed(this.#copiedMs.get(copy) ?? 0));
    const copy = passed.length > 0 ? pick(random, ...passed) : (this.#copies[0] as Disks);
    if (passed.length === 0) await host.pass(this.#copiedMs.get(copy) ?? 0);
    return { copy, nodes: [...stores, ...draw(cluster.pdMembers)] };
  }

  /**
   * Prepares a loss of logged transfers that only the marks of the stores reveal. The marker's store and PD keep their
   * disks, and the log has caught up, so no earlier rollback is left to end the chain. No region is split or merged
   * after the copy, so the routes of PD stay valid and the bank can go on.
   */
  async #prepareLoggedLoss(): Promise<PartialRollback> {
    const { cluster } = this.#run;
    this.#host.start();
    const copy = this.#copy(cluster);
    await this.#work({ reshapes: false });
    await this.#host.catchUp();
    return { copy, nodes: storesWithoutMarker(cluster) };
  }

  /** Runs until the log has a few more transfers. Mixed disks promise no progress, so each wait may give up. */
  async #passLoggedTransfers(): Promise<void> {
    const run = this.#run;
    const transfers = run.counts.transfers + TRANSFERS_MIN;
    await run.pass(MIXED_WAIT_MS_MAX, () => run.counts.transfers >= transfers);
    const { nowMs } = this.#receipts;
    await run.pass(MIXED_WAIT_MS_MAX, () => this.#host.hasPassed(nowMs));
  }

  #copy(cluster: Cluster): Disks {
    const disks = cluster.copyAll();
    this.#copies.push(disks);
    this.#copiedMs.set(disks, this.#receipts.nowMs);
    return disks;
  }

  async #prune(): Promise<void> {
    const store = await this.#openTarget();
    await this.#call((env) => this.#host.prune(env, store, pick(this.#random, 1, 2)));
  }

  /** The operator's commands share the target with the host's process, which has the only disk with backups. */
  async #openTarget(): Promise<ObjectStore> {
    const host = this.#host;
    host.start();
    await this.#run.until('the target does not open', STEP_MS_MAX, () => host.store !== undefined);
    return host.store as ObjectStore;
  }

  #call<T>(work: (env: Env) => Promise<T>): Promise<T> {
    return this.#run.call(this.#newMachine('operator'), STEP_MS_MAX, work);
  }

  #startTellers(): void {
    const { world } = this.#run;
    for (const machine of [this.#newMachine('teller'), this.#newMachine('teller')]) {
      this.#run.start(machine, (env) => this.#receipts.work(env, world.random(machine.name)));
    }
  }

  #stopClients(): void {
    for (const machine of this.#run.cluster.clients) if (machine !== this.#host.machine) machine.die({ kind: 'kill' });
  }

  #newMachine(role: string): Machine {
    return this.#run.newMachine(this.#nameOf(role));
  }

  /** Each machine needs its own name, because the name selects its random numbers. */
  #nameOf(role: string): string {
    return `${role}-${++this.#names}`;
  }
}
