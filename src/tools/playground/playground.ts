/**
 * A cluster on this machine, each node a process of its own: `nokv cluster`. Its home folder has everything, and stays until it is
 * deleted by name:
 *
 *   raft_config.json      the topology, as for real machines
 *   node-N/               a store
 *   pd/, or pd-N/         a process of the control plane
 *   lock/                 held by the command that starts, stops or deletes; others wait for it
 *
 * Each of these nodes has
 *
 *   data                  its workdir
 *   log                   what it says
 *   pid                   of its process, with the moment at which that began
 *   member                it has been a member: an empty workdir is a lost disk from then on
 */
import { NokvError } from '../../base/errors.js';
import { settledPath } from '../../engine/files/settled-path.js';
import { createNodeEnv } from '../../env/node-env.js';
import {
  type KnownProcess,
  processState,
  removeTree,
  signalProcess,
  startDetached,
} from '../../env/node-processes.js';
import { writeWhole } from '../../log/write-whole.js';
import { isPdStore, PD_REGION, pdStoreId } from '../../rpc/pd-region.js';
import { ClusterAdmin } from '../../client/admin/cluster-admin.js';
import { HOME_LOCK_NAME, withHomeLock } from './home-lock.js';
import {
  mustMatch,
  newLocalTopology,
  type WantedPlayground,
  withOtherPorts,
} from './local-topology.js';
import { LogTail } from './log-tail.js';
import { healthProblem } from './playground-health.js';
import type { Statuses } from '../../client/admin/cluster-status.js';
import {
  resolvePd,
  type ResolvedStore,
  resolveStore,
  type Topology,
} from '../../config/topology.js';
import {
  readTopology,
  replaceTopology,
  TOPOLOGY_NAME,
  writeTopology,
} from '../../config/topology-file.js';

const { fs, clock, log } = createNodeEnv();

/** Between the look for free ports and their use somebody else may take them: so often others are chosen. */
const PORT_ATTEMPTS = 8;
const STOP_MS = 10_000;
/** Nobody waits for half an hour to see that others take the place of a node. */
const DEAD_AFTER = '1m';

export type NodeState = 'running' | 'stopped' | 'dead';

export interface PlaygroundNode {
  readonly name: string;
  readonly kind: 'store' | 'pd';
  /** null: it does not run. */
  readonly pid: number | null;
  readonly address: string;
  readonly metrics: string | null;
  /** Where it serves Redis clients. */
  readonly redis: string | null;
  readonly workdir: string;
  readonly state: NodeState;
}

/** What the topology says of a node. */
interface KnownNode extends Omit<PlaygroundNode, 'pid' | 'state'> {
  /** Who answers at its address. */
  readonly storeId: number;
  /** The command that runs it, without --config. */
  readonly command: readonly string[];
}

/** A directory that is, or is about to become, the first replica. */
export interface AdoptedWorkdir {
  readonly workdir: string;
  /** undefined: drawn. */
  readonly clusterId: string | undefined;
  readonly storeId: number;
}

/** What came of `Playground.up`. */
export interface Raised {
  readonly cluster: Playground;
  /** Names of the nodes that did not run before. */
  readonly started: readonly string[];
  /** '' when the cluster is ready. */
  readonly problem: string;
}

export class Playground {
  readonly home: string;
  readonly topology: Topology;
  readonly stores: readonly ResolvedStore[];
  readonly #known: readonly KnownNode[];
  /** Nodes that were started here, and how long their logs were before. */
  readonly #started: Map<string, number>;

  private constructor(home: string, topology: Topology) {
    this.home = home;
    this.topology = topology;
    this.stores = topology.stores.map((store) => resolveStore(topology, store, 'host'));
    this.#known = [...this.stores.map(storeNode), ...pdNodes(topology)];
    this.#started = new Map();
  }

  /** @throws NokvError NOKV_NOT_FOUND when there is no cluster */
  static open(home: string): Playground {
    const path = settledPath(fs, home);
    if (fs.stat(fs.join(path, TOPOLOGY_NAME)) === undefined) {
      throw new NokvError('NOKV_NOT_FOUND', `There is no cluster in ${path}`, {
        hint: 'Start one with "nokv cluster up", or name its folder with --home',
        details: { home: path },
      });
    }
    return new Playground(path, readTopology(fs.join(path, TOPOLOGY_NAME)));
  }

  /**
   * Starts the nodes that do not run, of the cluster that is there or of a new one, and waits until they are ready.
   * @throws NokvError NOKV_INVALID, LockedError, IoError
   */
  static up(
    home: string,
    wanted: WantedPlayground,
    waitMs: number,
    signal: AbortSignal,
  ): Promise<Raised> {
    const path = settledPath(fs, home);
    checkHome(path);
    return withHomeLock(path, async () => {
      let cluster = await Playground.#openOrCreate(path, wanted);
      // Later its ports are kept: programs know them.
      const isNew = !cluster.#hasMembers();
      for (let attempt = 1; ; attempt++) {
        const started = await cluster.#startAll();
        const problem = await cluster.untilHealthy(waitMs, undefined, signal);
        const isLast = !isNew || attempt === PORT_ATTEMPTS || signal.aborted;
        if (isLast || !cluster.#hasLostPort()) return { cluster, started, problem };
        await cluster.#stopNodes(cluster.nodes(), STOP_MS);
        const moved = await withOtherPorts(cluster.topology);
        replaceTopology(fs.join(path, TOPOLOGY_NAME), moved);
        cluster = new Playground(path, moved);
      }
    });
  }

  /**
   * The cluster whose first node has a workdir elsewhere: the one that is there, or a new one, of which nothing runs yet.
   * @throws NokvError NOKV_INVALID when the folder holds something else
   */
  static adopt(home: string, adopted: AdoptedWorkdir, nodes: number, pd = 0): Promise<Playground> {
    const path = settledPath(fs, home);
    checkHome(path);
    return withHomeLock(path, async () => {
      const { workdir, clusterId, storeId } = adopted;
      if (fs.stat(fs.join(path, TOPOLOGY_NAME)) !== undefined) {
        const there = Playground.open(path);
        if (there.stores.some((store) => store.workdir === workdir)) return there;
        throw new NokvError('NOKV_INVALID', `The cluster in ${path} is another one`, {
          hint: 'Name a new folder with --home',
        });
      }
      const topology = await newLocalTopology(path, { nodes, pd });
      const stores = topology.stores.map((store, i) => ({
        ...store,
        store_id: storeId + i,
        ...(i === 0 ? { work_dir: workdir } : {}),
      }));
      const peers = stores.map(({ store_id: id }) => ({ store_id: id }));
      const regions = [{ id: 1, peers }];
      const cluster_id = clusterId ?? topology.cluster_id;
      writeTopology(fs.join(path, TOPOLOGY_NAME), { ...topology, cluster_id, stores, regions });
      const cluster = new Playground(path, readTopology(fs.join(path, TOPOLOGY_NAME)));
      const name = storeName(storeId);
      fs.makeDirectory(fs.join(path, name));
      writeText(cluster.#file(name, 'member'), '');
      return cluster;
    });
  }

  /** Requires: the lock of the folder. */
  static async #openOrCreate(path: string, wanted: WantedPlayground): Promise<Playground> {
    checkHome(path);
    if (fs.stat(fs.join(path, TOPOLOGY_NAME)) !== undefined) {
      const there = Playground.open(path);
      mustMatch(path, there.topology, wanted);
      return there;
    }
    const topology = await newLocalTopology(path, wanted);
    writeTopology(fs.join(path, TOPOLOGY_NAME), topology);
    return new Playground(path, topology);
  }

  #hasMembers(): boolean {
    return this.#known.some(({ name }) => fs.stat(this.#file(name, 'member')) !== undefined);
  }

  #hasLostPort(): boolean {
    return this.#endedNodes().some((node) => this.#lastError(node).includes('EADDRINUSE'));
  }

  nodes(): PlaygroundNode[] {
    return this.#known.map(({ storeId: _id, command: _command, ...node }) => {
      const pid = this.#pidOf(node.name);
      const isRunning = pid !== undefined && processState(pid) !== 'ended';
      const state = isRunning ? 'running' : pid === undefined ? 'stopped' : 'dead';
      return { ...node, pid: isRunning ? pid.pid : null, state };
    });
  }

  /** Starts the nodes that do not run: all, or the one of this name. Returns those that were started. */
  start(name?: string): Promise<readonly string[]> {
    this.#named(name);
    return withHomeLock(this.home, () => this.#startAll(name));
  }

  async #startAll(name?: string): Promise<readonly string[]> {
    await this.#forgetForeignPids(this.#named(name));
    const due = this.#named(name).filter(({ state }) => state !== 'running');
    for (const node of due) {
      this.#started.set(node.name, fs.stat(this.logFile(node.name))?.bytes ?? 0);
      this.#spawn(node);
    }
    return due.map((node) => node.name);
  }

  /** Ends nodes in order; one that does not end within `graceMs` is killed: nothing is lost by it. */
  stop(names: readonly string[] | undefined, graceMs: number): Promise<readonly string[]> {
    const named = (): readonly PlaygroundNode[] =>
      names === undefined ? this.nodes() : names.flatMap((name) => this.#named(name));
    named();
    return withHomeLock(this.home, () => this.#stopNodes(named(), graceMs));
  }

  async #stopNodes(nodes: readonly PlaygroundNode[], graceMs: number): Promise<readonly string[]> {
    const foreign = await this.#forgetForeignPids(nodes);
    const running = nodes.filter(({ state, name }) => state === 'running' && !foreign.has(name));
    for (const { name } of running) this.#signal(name, 'SIGTERM');
    const endMs = clock.monotonicMs() + graceMs;
    const isLeft = (): boolean => running.some((node) => this.#isRunning(node.name));
    while (isLeft() && clock.monotonicMs() < endMs) await clock.sleep(50);
    for (const node of running) {
      this.#signal(node.name, 'SIGKILL');
      if (fs.stat(this.#file(node.name, 'pid')) !== undefined)
        fs.remove(this.#file(node.name, 'pid'));
    }
    return running.map((node) => node.name);
  }

  #signal(name: string, signal: 'SIGTERM' | 'SIGKILL'): void {
    const pid = this.#pidOf(name);
    if (pid !== undefined) signalProcess(pid, signal);
  }

  /**
   * If the system cannot verify a recorded pid, the pid counts as the node's only while the node answers at its address. This
   * method deletes the other unverified pid files, and returns the names of their nodes.
   */
  async #forgetForeignPids(nodes: readonly PlaygroundNode[]): Promise<ReadonlySet<string>> {
    const unverified = nodes.filter(({ name }) => {
      const pid = this.#pidOf(name);
      return pid !== undefined && processState(pid) === 'unverified';
    });
    if (unverified.length === 0) return new Set();
    const statuses = await this.statuses();
    const silent = unverified.filter(({ name }) => statuses.get(name) === undefined);
    for (const { name, pid } of silent) {
      log.write('warn', 'unverified_pid_ignored', { node: name, pid: pid ?? 0 });
      fs.remove(this.#file(name, 'pid'));
    }
    return new Set(silent.map(({ name }) => name));
  }

  /**
   * Waits until the nodes answer, or the one of this name, and each region has a leader, if enough of them run. Returns what is missing
   * then; '' for nothing. A node that was started here and ends by itself is not waited for.
   */
  async untilHealthy(waitMs: number, name?: string, signal?: AbortSignal): Promise<string> {
    const endMs = clock.monotonicMs() + waitMs;
    for (;;) {
      const statuses = await this.statuses();
      this.#noteMembers(statuses);
      const ended = this.#endedProblem();
      const problem = ended === '' ? healthProblem(statuses, name) : ended;
      const isOver = clock.monotonicMs() >= endMs || signal?.aborted === true;
      if (problem === '' || ended !== '' || isOver) return problem;
      await clock.sleep(100);
    }
  }

  /** What a command says that finds `problem`. */
  unhealthy(problem: string): NokvError {
    const where = `--home ${this.home}`;
    const hint = problem.includes('EADDRINUSE')
      ? `Another program has the port: end it, or write another one into ${fs.join(this.home, TOPOLOGY_NAME)}`
      : `"nokv cluster start ${where}" starts what does not run, "nokv cluster logs ${where}" says more`;
    return new NokvError('NOKV_UNHEALTHY', `The cluster is not healthy: ${problem}`, { hint });
  }

  #endedProblem(): string {
    const [ended] = this.#endedNodes();
    if (ended === undefined) return '';
    const reason = this.#lastError(ended);
    return `${ended.name} has ended${reason === '' ? '' : ': '}${reason}`;
  }

  /** Those that were started here, and ended by themselves. */
  #endedNodes(): readonly PlaygroundNode[] {
    return this.nodes().filter(({ state, name }) => state === 'dead' && this.#started.has(name));
  }

  /** Why a node has ended, if it could say so; of this start, not of earlier ones. */
  #lastError({ name }: PlaygroundNode): string {
    const tail = new LogTail(name, this.logFile(name), Infinity, this.#started.get(name));
    const last = tail.read().findLast((line) => line.startsWith(ERROR_PREFIX)) ?? '';
    return last.slice(ERROR_PREFIX.length);
  }

  #noteMembers(statuses: Statuses): void {
    for (const [name, status] of statuses) {
      // One region is enough: a disk that is lost from then on must not vote again.
      const isMember = status?.regions.some(({ members }) => members.length > 0) === true;
      if (isMember) writeText(this.#file(name, 'member'), '');
    }
  }

  /** By name; undefined for those that do not answer. */
  async statuses(): Promise<Statuses> {
    const { cluster_id: clusterId } = this.topology;
    const admin = new ClusterAdmin([]);
    const asked = this.#known.map(async ({ name, address, storeId }) => {
      if (!this.#isRunning(name)) return [name, undefined] as const;
      // Another cluster may have the port.
      const expected = { clusterId, storeId };
      // Of the control plane its own region: else it tells of those of the stores.
      const options = { expected, regionId: isPdStore(storeId) ? PD_REGION : 0 };
      return [name, await admin.nodeStatus(address, options).catch(() => undefined)] as const;
    });
    return new Map(await Promise.all(asked));
  }

  /** What a node has said: the path of its log. */
  logFile(name: string): string {
    return this.#file(this.#named(name)[0]?.name ?? name, 'log');
  }

  /** Ends all nodes, and deletes the home folder with all data. */
  down(graceMs: number): Promise<void> {
    return withHomeLock(this.home, async () => {
      await this.#stopNodes(this.nodes(), graceMs);
      removeTree(this.home);
    });
  }

  #named(name: string | undefined): readonly PlaygroundNode[] {
    const nodes = this.nodes();
    if (name === undefined) return nodes;
    const found = nodes.filter((node) => node.name === name);
    if (found.length > 0) return found;
    throw new NokvError('NOKV_NOT_FOUND', `There is no node ${name}`, {
      hint: `There are ${nodes.map((node) => node.name).join(', ')}`,
    });
  }

  #isRunning(name: string): boolean {
    const pid = this.#pidOf(name);
    return pid !== undefined && processState(pid) !== 'ended';
  }

  #file(name: string, file: string): string {
    return fs.join(this.home, name, file);
  }

  #spawn({ name }: PlaygroundNode): void {
    fs.makeDirectory(fs.join(this.home, name));
    const config = fs.join(this.home, TOPOLOGY_NAME);
    const { command = [] } = this.#known.find((node) => node.name === name) ?? {};
    const args = [...command, '--config', config];
    if (fs.stat(this.#file(name, 'member')) === undefined) args.push('--init');
    const { pid, start } = startDetached(args, this.#file(name, 'log'), this.home);
    writeText(this.#file(name, 'pid'), `${pid} ${start}\n`);
  }

  #pidOf(name: string): KnownProcess | undefined {
    const path = this.#file(name, 'pid');
    if (fs.stat(path) === undefined) return undefined;
    const [pid, start = ''] = new TextDecoder().decode(fs.readFile(path)).trim().split(' ');
    return { pid: Number(pid), start };
  }
}

const ERROR_PREFIX = 'Error: ';

const storeName = (storeId: number): string => `node-${storeId}`;

/** Each counts as a machine of its own: the replicas of a region are never on one. */
function storeNode(store: ResolvedStore): KnownNode {
  const { storeId, address, metrics, redis, workdir, host = `host-${storeId}` } = store;
  return {
    name: storeName(storeId),
    kind: 'store',
    address,
    metrics: urlOf(metrics),
    redis: redis ?? null,
    workdir: workdir ?? '',
    storeId,
    command: ['serve', '--store', String(storeId), '--host', host],
  };
}

function pdNodes(topology: Topology): readonly KnownNode[] {
  const all = resolvePd(topology, 'host');
  return all.map(({ id, address, http, workdir }) => ({
    name: all.length === 1 ? 'pd' : `pd-${id}`,
    kind: 'pd',
    address,
    metrics: urlOf(http),
    redis: null,
    workdir: workdir ?? '',
    storeId: pdStoreId(id),
    command: ['pd', '--id', String(id), '--dead-after', DEAD_AFTER],
  }));
}

const urlOf = (address: string | undefined): string | null =>
  address === undefined ? null : `http://${address}`;

/** @throws NokvError NOKV_INVALID for a folder of somebody else */
function checkHome(path: string): void {
  if (fs.stat(path) === undefined || fs.stat(fs.join(path, TOPOLOGY_NAME)) !== undefined) return;
  if (fs.list(path).every((name) => name === HOME_LOCK_NAME)) return;
  throw new NokvError('NOKV_INVALID', `Cannot begin a cluster in ${path}: it holds other files`, {
    hint: 'Name a new folder with --home',
  });
}

/** Replaces a small file: who reads it meanwhile finds the old one, or the new one. */
function writeText(path: string, text: string): void {
  const draft = `${path}.new`;
  if (fs.stat(draft) !== undefined) fs.remove(draft);
  const file = fs.open(draft, 'create');
  try {
    const bytes = new TextEncoder().encode(text);
    if (bytes.length > 0) writeWhole(file, bytes, 0, bytes.length, 0);
  } finally {
    file.close();
  }
  fs.rename(draft, path);
}
