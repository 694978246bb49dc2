/**
 * The stores and PD members of a run, each on its own machine, and their supervisor, which restarts dead processes by
 * the rules that an operator would follow.
 */

import { AssertionError } from '../../base/assert.js';
import type { Env, LogFields, SharedSecret } from '../../base/env.js';
import { CorruptionError, NokvError } from '../../base/errors.js';
import { KIB } from '../../base/limits.js';
import type { Peer } from '../../cluster/raftstore/peer.js';
import type { InitialRegion } from '../../cluster/raftstore/region/initial-regions.js';
import type { Regions } from '../../cluster/raftstore/regions.js';
import { addressOf } from '../../cluster/rpc/address.js';
import { startJob } from '../../engine/jobs.js';
import type { Nodes } from '../../library/client/routing/nodes.js';
import { MembershipWatch } from './check/membership-watch.js';
import { mustBeKept, ReplicaComparison } from './check/replica-comparison.js';
import type { Counts } from './counts.js';
import type { MemFs } from './env/mem-fs.js';
import { later } from './faults/actions.js';
import type { Flips } from './faults/flips.js';
import { SimNet } from './net/sim-net.js';
import { type PdStart, runPd, runStore, type StoreStart, tapLog } from './nodes/start.js';
import { type KeptRow, readReplicas, type WrittenRow } from './nodes/workdir.js';
import { type Plan, SPREAD_REPLICAS } from './plan.js';
import { blockingSync, stackOf, Violation } from './violation.js';
import { type Death, Machine } from './world/machine.js';
import type { SimProcess } from './world/process.js';
import type { World } from './world/world.js';

/** The errors with which a store may exit while its disk is full or has failed a sync. */
const DISK_ERRORS: ReadonlySet<string> = new Set(['NOKV_IO', 'NOKV_NO_SPACE', 'NOKV_READ_ONLY']);

const LOG_MISMATCH = 'raft log does not have the applied entry';

const STORE_PORT = 20_170;

/** The scheduling timeouts of PD are short, because simulated outages last only seconds. The disks are small too. */
const SCHEDULE = { deadMs: 4_000, mergeMs: 6_000, regionsMin: 2, reserveBytesMin: 512 * KIB };

/** What distinguishes a cluster from the usual one of its plan. */
export interface ClusterOptions {
  /**
   * Renames the machines. A second cluster of a seed needs its own names, because the names select the random numbers.
   */
  readonly nameOf?: (name: string) => string;
  /** The first half of the machines' addresses. Default: 10.0. */
  readonly subnet?: string;
  /** The host label of each store. Default: its address. */
  readonly hosts?: readonly string[];
  /** The store ids of each initial region. */
  readonly placements?: readonly (readonly number[])[];
  readonly schedule?: PdStart['schedule'];
  readonly secretOf?: (node: Store) => SharedSecret;
  /** True if a MembershipWatch checks every membership change. */
  readonly isWatched?: boolean | undefined;
}

export interface Store {
  readonly id: number;
  /** True for a PD member. */
  readonly isPd: boolean;
  readonly machine: Machine;
  /** True if the disk was lost or never used. The store has no replicas until an operator adds it. */
  isLost: boolean;
  /** True while an operator is adding the store. The supervisor then restarts it like any other. */
  isAwaited: boolean;
  /** True if the store joined after the bootstrap, so it learns the other stores' addresses only from the cluster. */
  hasJoined: boolean;
  /**
   * True if the store lost its disk and is started with `--join` since, so that the cluster refills it without an
   * operator.
   */
  isWiped?: boolean;
  /** True if the disk has been set back to an older image. */
  isRestored?: boolean;
  /** The number of active injected faults that may legitimately make the store exit or refuse to start. */
  excuses: number;
  /** The corruption that has been injected into the store's files. */
  flips?: Flips;
}

/** A copy of the disk that a dead process left, with the name of its store. */
interface LeftDisk {
  readonly store: string;
  readonly disk: MemFs;
}

export class Cluster {
  readonly net: SimNet;
  readonly stores: readonly Store[];
  readonly pdMembers: readonly Store[];
  /** Machines of clients. */
  readonly clients: Machine[] = [];
  /** The clients that run workloads, without the operators. */
  readonly users: Machine[] = [];
  readonly watch: MembershipWatch | undefined;
  readonly #world: World;
  readonly #plan: Plan;
  readonly #counts: Counts;
  readonly #options: ClusterOptions;
  /** The initial regions, or undefined if one region covers all keys. */
  readonly #regions: readonly InitialRegion[] | undefined;
  /** Disk copies to read and compare when the run is over. */
  readonly #leftDisks: LeftDisk[] = [];
  /** True if enough intact replicas exist for the cluster to survive the loss of a disk. */
  mayLoseDisk: boolean;
  /** The peer ids of removed replicas. */
  readonly #removed = new Set<number>();
  /** The stores that the supervisor must not start, because their disks are being exchanged. */
  readonly #held = new Set<Store>();
  #isNew = true;
  /** The rows of the embedded database from which the cluster was migrated. */
  kept: readonly KeptRow[] | undefined = undefined;
  /** The row versions that recorded transactions wrote. `compareReplicas` reads them from the disks. */
  written: WrittenRow[] = [];
  violation: Violation | undefined = undefined;
  /** The store and the PD member that most recently won an election. */
  leader: Store | undefined = undefined;
  pdLeader: Store | undefined = undefined;
  /** Called when a store wins an election. */
  onElection: ((leader: Store) => void) | undefined = undefined;
  /** Called when a membership change takes effect on a store. */
  onChange: (() => void) | undefined = undefined;
  /** The replicas of each store's latest process, once it has started. */
  readonly #replicas = new Map<Store, Regions>();
  /** The leader of each region and term. */
  readonly #leaders = new Map<string, Store>();

  constructor(world: World, plan: Plan, counts: Counts, options: ClusterOptions = {}) {
    this.#world = world;
    this.#plan = plan;
    this.#counts = counts;
    this.#options = options;
    this.net = new SimNet(world, plan.link);
    this.watch = options.isWatched ? new MembershipWatch((found) => this.fail(found)) : undefined;
    const { nameOf = String, subnet = '10.0' } = options;
    const random = world.random('cluster');
    const between = (max: number): number => random.below(2 * max + 1) - max;
    const newNode = (id: number, isPd: boolean): Store => {
      const [name, address] = isPd ? [`pd-${id}`, `3.${id}`] : [`store-${id}`, `0.${id}`];
      const machine = new Machine(world, this.net, nameOf(name), `${subnet}.${address}`, {
        wallOffsetMs: between(plan.wallOffsetMsMax),
        driftPpm: between(plan.driftPpmMax),
        syncUs: plan.syncUs,
        syncSpreadUs: plan.syncUs * 3,
        startJob,
      });
      const isLost = !isPd && id > (plan.isMigrated ? 1 : plan.stores);
      const hasJoined = plan.isMigrated || isLost;
      return { id, isPd, machine, isLost, hasJoined, isAwaited: false, excuses: 0 };
    };
    // A run with an operator has one spare store for the operator to add.
    const length = plan.stores + (plan.hasOperator ? 1 : 0);
    this.stores = Array.from({ length }, (_, i) => newNode(i + 1, false));
    this.pdMembers = Array.from({ length: plan.pdMembers }, (_, i) => newNode(i + 1, true));
    this.#regions = regionsOf(plan, options.placements);
    this.mayLoseDisk =
      !plan.hasOperator && plan.splitEveryMs === 0 && !plan.isSpread && !plan.hasOldImages && !plan.hasCorruption;
    world.onUncaught = (process, error) => {
      const store = this.#all.find(({ machine }) => machine.process === process);
      if (store === undefined) throw error;
      this.#onEnd(store, process, error);
    };
  }

  get #all(): readonly Store[] {
    return [...this.stores, ...this.pdMembers];
  }

  get addresses(): readonly string[] {
    return this.stores.map((store) => this.addressOf(store));
  }

  /** The ids of the initial regions. */
  get regionIds(): readonly number[] {
    return this.#regions?.map(({ regionId }) => regionId) ?? [1];
  }

  startAll(): void {
    for (const store of this.#all) this.#startAgain(store);
  }

  stopAll(): void {
    for (const { machine } of this.#all) machine.die({ kind: 'kill' });
  }

  /** Ends the bootstrap phase. From now on an empty disk counts as lost. */
  endBootstrap(): void {
    this.#isNew = false;
  }

  /** Kills the store now and restarts it after `afterMs`. */
  kill(store: Store, death: Death, afterMs: number): void {
    store.machine.die(death);
    this.revive(store, afterMs);
  }

  /**
   * All members of PD lose their disks, and begin again with `--init` after `afterMs`. Terms and log indexes start
   * over.
   */
  rebuildPd(afterMs: number): void {
    const names = this.pdMembers.map(({ machine }) => machine.name);
    const kept = this.#leftDisks.splice(0).filter(({ store }) => !names.includes(store));
    this.#leftDisks.push(...kept);
    for (const [term, leader] of this.#leaders) if (leader.isPd) this.#leaders.delete(term);
    for (const member of this.pdMembers) {
      member.machine.die({ kind: 'kill' });
      member.machine.replaceDisk();
      this.#startLater(member, afterMs);
    }
  }

  /**
   * Starts a node unless it runs. A store whose disk was lost has no replicas, so it may either exit with an error or
   * stay idle.
   */
  start(store: Store): void {
    if (!store.machine.isRunning) this.#start(store);
  }

  /** Starts a store that an operator is about to add. With an empty disk, the store waits to be added. */
  startToJoin(store: Store): void {
    if (store.isLost) store.hasJoined = true;
    store.isAwaited = true;
    this.start(store);
  }

  /** Starts each store that a lost disk has taken out of the cluster with `--join`. */
  rejoinLost(): void {
    for (const store of this.stores.filter(({ isLost }) => isLost)) {
      store.machine.die({ kind: 'kill' });
      store.isLost = false;
      store.isWiped = true;
      this.#start(store);
    }
  }

  /** Gives a stopped store an empty disk, with which it joins again. */
  wipe(store: Store): void {
    this.#counts.lostDisks++;
    this.#world.note(`the disk of ${store.machine.name} is lost, and the store joins again`);
    store.machine.replaceDisk();
    store.isWiped = true;
  }

  /** Gives a stopped store an older image of its disk. */
  restore(store: Store, image: MemFs): void {
    this.#counts.oldImages++;
    this.#world.note(`${store.machine.name} gets an older image of its disk`);
    image.setCapacity(undefined);
    store.machine.replaceDisk(image);
    store.isRestored = true;
  }

  /** Stops all nodes, and returns a cold copy of their disks. `startAll` starts them again. */
  copyAll(): readonly MemFs[] {
    this.#world.note('all nodes are stopped, and their disks are copied');
    this.stopAll();
    return this.#all.map(({ machine }) => machine.disk.clone());
  }

  /**
   * Stops all nodes, and puts back the disks of `copyAll`, or only those of the chosen nodes. Terms and log indexes are
   * then used a second time. The copy can be used again.
   */
  rollBack(copy: readonly MemFs[], nodes = this.#all): void {
    this.#world.note(`put back to a copy: ${nodes.map(({ machine }) => machine.name).join(', ')}`);
    this.#counts.oldImages += nodes.length;
    this.stopAll();
    for (const node of nodes) node.machine.replaceDisk(copy[this.#all.indexOf(node)]?.clone());
    this.#leaders.clear();
    this.#removed.clear();
    this.#leftDisks.length = 0;
  }

  /** Kills the store, and keeps it down until `release`. */
  hold(store: Store): void {
    this.#world.note(`${store.machine.name} is stopped`);
    this.#held.add(store);
    store.machine.die({ kind: 'kill' });
    this.#keepDisk(store);
  }

  release(store: Store, afterMs: number): void {
    this.#held.delete(store);
    this.#startLater(store, afterMs);
  }

  addressOf({ machine }: Store): string {
    return `${machine.address}:${STORE_PORT}`;
  }

  /** Keeps a copy of the dead process's disk for the final check, and restarts the store after `afterMs`. */
  revive(store: Store, afterMs: number): void {
    this.#keepDisk(store);
    this.#startLater(store, afterMs);
  }

  #startLater(store: Store, afterMs: number): void {
    later(this.#world, afterMs, () => this.#startAgain(store));
  }

  #startAgain(store: Store): void {
    const isOut = (store.isLost && !store.isAwaited) || this.#held.has(store);
    if (!isOut) this.start(store);
  }

  #start(node: Store): void {
    const { env, process } = node.machine.start();
    node.machine.disk.onHostSync = (path) => this.fail(blockingSync(process.name, path));
    // A store that hit a disk error may stay stuck on that error until the disk recovers.
    const hadExcuse = node.excuses > 0;
    this.#world.note(`${process.name} starts`);
    const observed = tapLog(env, this.#observer(node, process));
    const running = node.isPd ? this.#runPd(node, observed) : this.runStore(node, observed);
    running.catch((error: unknown) => this.#onEnd(node, process, error, hadExcuse));
  }

  #runPd(node: Store, env: Env): Promise<never> {
    return runPd(env, {
      member: node.id,
      listen: addressOf(this.addressOf(node)),
      addresses: new Map(this.pdMembers.map((one) => [one.id, this.addressOf(one)])),
      // A member's disk is empty only at the first start and after `rebuildPd`.
      isFirstStart: true,
      secret: this.#options.secretOf?.(node),
      schedule: this.#plan.isSpread ? { ...SCHEDULE, ...this.#options.schedule } : undefined,
    });
  }

  /** Runs a store in a process of its machine. Rejects if the store cannot start, or stops by itself. */
  runStore(store: Store, env: Env, isFirstStart = this.#isNew): Promise<never> {
    const known = store.hasJoined ? [store] : this.stores.slice(0, this.#plan.stores);
    const start: StoreStart = {
      storeId: store.id,
      listen: addressOf(this.addressOf(store)),
      host: this.#options.hosts?.[store.id - 1],
      stores: known.map((one) => ({ storeId: one.id, address: this.addressOf(one) })),
      pd: this.pdMembers.map((one) => this.addressOf(one)),
      regions: this.#regions,
      isFirstStart,
      isJoining: (store.hasJoined && store.isLost) || store.isWiped === true,
      secret: this.#options.secretOf?.(store),
    };
    // After a crash, recovery drops the batches behind a corrupt value at the end of the WAL, which also sets the disk
    // back.
    const isRestored = store.isRestored === true || store.flips !== undefined;
    this.#replicas.delete(store);
    const watched = this.watch?.watchStore(env, start, isRestored) ?? env;
    return runStore(watched, start, ({ regions }) => void this.#replicas.set(store, regions));
  }

  /** The peers of a store's latest process. */
  peersOf(store: Store): Peer[] {
    return [...(this.#replicas.get(store)?.peers.values() ?? [])];
  }

  /** Makes the replicas of a store the witnesses of a client's reads, as if the client ran in that store's process. */
  lendWitnesses(store: Store, nodes: Nodes): void {
    nodes.witnessOf = (regionId) =>
      store.machine.isRunning ? this.#replicas.get(store)?.witnessOf(regionId) : undefined;
  }

  /** Returns the function that follows the log of one process. */
  #observer(node: Store, process: SimProcess): (event: string, fields: LogFields) => void {
    // The store is about to destroy its replicas of these regions, because they have lost data.
    const lostRegions = new Set<number>();
    // The store may crash before it has recorded that it gave up a replica. That replica is still a member, and may
    // catch up and lead.
    const givenUp = new Set<number>();
    return (event, { region, peer, term, isHere }) => {
      const [regionId, peerId] = [Number(region), Number(peer)];
      if (event === 'region has a leader' && isHere === true && !process.isDead) {
        const where = this.#regions === undefined ? '' : ` of region ${regionId}`;
        this.#world.note(`${process.name} leads in term ${term}${where}`);
        this.#onLeader(node, regionId, Number(term));
        if (this.#removed.has(peerId) || givenUp.has(peerId)) {
          this.fail(new Violation('removed-for-good', `${process.name} leads as peer ${peerId}`));
        }
      } else if (node.isPd) {
        if (event === 'operator done') this.#counts.operators++;
      } else if (event === 'snapshot installed') {
        this.#counts.copies++;
      } else if (event === 'region membership changed') {
        this.onChange?.();
      } else if (event === 'replica has lost data') {
        lostRegions.add(regionId);
      } else if (event === 'replica removed') {
        (lostRegions.delete(regionId) ? givenUp : this.#removed).add(peerId);
      }
    };
  }

  #onLeader(store: Store, regionId: number, term: number): void {
    this.#counts.elections++;
    const other = this.#leaders.get(`${regionId} ${term}`);
    this.#leaders.set(`${regionId} ${term}`, store);
    if (other !== undefined && other !== store) {
      const text = `${other.machine.name} and ${store.machine.name} both lead region ${regionId} in term ${term}`;
      this.fail(new Violation('one-leader', text));
    }
    this[store.isPd ? 'pdLeader' : 'leader'] = store;
    if (!store.isPd) this.onElection?.(store);
  }

  /** Handles a process that exited without being killed. */
  #onEnd(store: Store, process: SimProcess, error: unknown, hadExcuse = false): void {
    if (process.isDead) return;
    const text = stackOf(error);
    this.#world.note(`${process.name} ends: ${text.split('\n')[0]}`);
    store.machine.die({ kind: 'kill' });
    // No fault excuses a failed assertion.
    if (store.isLost && !store.isAwaited && !(error instanceof AssertionError)) return;
    const isOfDisk = error instanceof NokvError && DISK_ERRORS.has(error.code);
    // A store cannot open with corrupt system rows or footers. The corruption then turns out to have been in the page
    // cache only.
    const isUndone = error instanceof CorruptionError && store.flips?.undo(store.machine.disk) === true;
    // Recovery takes a corrupt value at the end of the WAL for a torn write, and drops the batches from there on. If
    // the Raft log no longer has their entries, the store refuses to start, and its operator lets it rejoin with an
    // empty disk.
    const isBehindLog = !isUndone && store.flips !== undefined && text.includes(LOG_MISMATCH);
    if (isBehindLog) this.wipe(store);
    if (isUndone || isBehindLog || ((store.excuses > 0 || hadExcuse) && isOfDisk)) this.#startLater(store, 1000);
    else this.fail(new Violation('store-runs', `${process.name} ended by itself: ${text}`));
  }

  /** Records a violation. Only the first one is kept. */
  fail(violation: Violation): void {
    this.violation ??= violation;
  }

  #keepDisk({ machine, flips }: Store): void {
    const disk = machine.disk.clone();
    flips?.undo(disk);
    this.#leftDisks.push({ store: machine.name, disk });
  }

  /**
   * Stops all stores and compares their replicas, on the final disks and on the copies taken at each crash.
   * `hasIngests` is true if the run has ingested tables. @throws Violation
   */
  async compareReplicas(hasIngests = false): Promise<void> {
    for (const store of this.#all) {
      store.machine.die({ kind: 'kill' });
      if (!store.isLost) this.#keepDisk(store);
    }
    const comparison = new ReplicaComparison();
    for (const { store, disk } of this.#leftDisks.splice(0)) {
      // The event loop of the world has stopped, so syncs must complete by themselves.
      disk.syncMode = 'microtask';
      for (const replica of await readReplicas(disk, hasIngests)) {
        this.#counts.replicas++;
        const { nowMs, collectedMs, written } = replica;
        for (const row of written) this.written.push(row);
        if (this.kept !== undefined) {
          mustBeKept(this.kept, replica.kept, Math.max(nowMs, collectedMs), `the end on ${store}`);
        }
        comparison.add(store, replica);
      }
    }
  }
}

/** Returns the initial regions, or undefined if one region covers all keys. */
function regionsOf(
  { cuts, isSpread, isUnreplicated, stores }: Plan,
  placements: ClusterOptions['placements'],
): readonly InitialRegion[] | undefined {
  if (cuts.length === 0 && !isSpread) return undefined;
  const ids = Array.from({ length: stores }, (_, i) => i + 1);
  const bounds = [undefined, ...cuts.map((key) => Buffer.from(key)), undefined];
  return bounds.slice(1).map((end, i) => {
    const first = i % stores;
    const spread = [...ids.slice(first), ...ids.slice(0, first)].slice(0, SPREAD_REPLICAS);
    const usual = isSpread ? spread : ids;
    const storeIds = placements?.[i] ?? (isUnreplicated === true ? [first + 1] : usual);
    return { regionId: i + 1, start: bounds[i], end, storeIds };
  });
}
