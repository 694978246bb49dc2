/**
 * A playground is a cluster on this machine in which each node is a separate process; `nokv cluster` manages it. All
 * its state is in a home folder, which stays until `nokv cluster down` deletes it:
 *
 *   raft_config.json      the topology file, in the same format as for real machines
 *   nokv-*.json           replace that file in a cluster that was created from the user's file (home-files.ts)
 *   redis_flags           the size limit of the Redis gateways, if one was given (cache-file.ts)
 *   let_everybody_in      exists if the nodes serve all users of the machine (open-file.ts)
 *   pending_member        exists while a migration creates the folder, and becomes the `member` file of its store
 *   node-N/               a store
 *   pd/, or pd-N/         a PD member
 *   lock/                 held by a command while it starts, stops or deletes nodes; other commands wait
 *
 * Each node's folder holds:
 *
 *   data                  its workdir
 *   log                   its output
 *   pid                   its process id, and the start time of that process
 *   stop                  asks the node to stop, where no signal can; the next start removes it
 *   member                marks that the node has been bootstrapped; from then on, an empty workdir means a lost disk
 */

import { NokvError } from '../../base/errors.js';
import { privateLimit } from '../../base/files/file-access.js';
import { shellWord } from '../../base/text/shell-word.js';
import { unlessAborted } from '../../base/time/aborted.js';
import { Poller } from '../../base/time/poll.js';
import {
  readTopology,
  readTopologySource,
  replaceTopology,
  TOPOLOGY_NAME,
} from '../../cluster/config/topology-file.js';
import { type ResolvedStore, resolveStore, type Topology } from '../../cluster/config/topology.js';
import { isPdStore, PD_REGION } from '../../cluster/rpc/pd-region.js';
import { hasDatabase } from '../../engine/files/mode-file.js';
import { settledPath } from '../../engine/files/settled-path.js';
import { limitOfWorkdir } from '../../engine/files/workdir-access.js';
import { createNodeEnv } from '../../env/node-env.js';
import { isInside, pathSeenFrom } from '../../env/node-processes.js';
import { ClusterAdmin } from '../../library/client/admin/cluster-admin.js';
import type { Statuses } from '../../library/client/admin/cluster-status.js';
import { healthProblem } from '../diagnose/readiness.js';
import { CACHE_FILE_NAME, cacheFileText, readCacheFile } from './cache-file.js';
import { closeFolders } from './close-folders.js';
import { checkHome, createHome, isAdoptionPending, PENDING_MEMBER_NAME } from './create-home.js';
import { COMPLETED_NAME, topologyFileIn, usersFileError } from './home-files.js';
import { withHomeLock } from './home-lock.js';
import { type KnownNode, knownNodes, storeName } from './known-nodes.js';
import { mustMatch, newLocalTopology, type PlaygroundSpec, withOtherPorts } from './local-topology.js';
import { LogTail } from './log-tail.js';
import { type NodePlace, NodeProcess } from './node-process.js';
import { letsEverybodyIn, OPEN_FILE_NAME } from './open-file.js';
import { mustBeHome, nodesToDelete, removeCluster, removeEmptyHome, wasStarted } from './remove-home.js';
import { stopNodes } from './stop-nodes.js';
import { removeText, writeText } from './text-file.js';
import { holderText, mustBeUnheld } from './workdir-holders.js';

const { fs, clock } = createNodeEnv();

/**
 * Another process may take a port between the search and its use. A new cluster then tries other ports, up to this many
 * times.
 */
const PORT_ATTEMPTS = 8;
const STOP_MS = 10_000;

export type NodeState = 'running' | 'stopped' | 'dead';

export interface PlaygroundNode {
  readonly name: string;
  readonly kind: 'store' | 'pd';
  /** Null if the node is not running. */
  readonly pid: number | null;
  readonly address: string;
  readonly metrics: string | null;
  /** The address of its Redis gateway. */
  readonly redis: string | null;
  readonly workdir: string;
  readonly state: NodeState;
}

/** An existing workdir that is, or is about to become, the first replica of the cluster. */
export interface AdoptedWorkdir {
  readonly workdir: string;
  /** If undefined, a random id is chosen. */
  readonly clusterId: string | undefined;
  readonly storeId: number;
  /** True if the workdir is a replica already. */
  readonly isMember: boolean;
  /** See PlaygroundSpec. */
  readonly allowEverybody?: boolean | undefined;
}

/** The result of `Playground.up`. */
export interface UpResult {
  readonly cluster: Playground;
  /** The names of the nodes that this call started. */
  readonly started: readonly string[];
  /** Why the cluster is not ready, or ''. */
  readonly problem: string;
}

export class Playground {
  readonly home: string;
  /** The path of the topology file with which the nodes run. */
  readonly file: string;
  readonly topology: Topology;
  readonly stores: readonly ResolvedStore[];
  readonly #known: readonly KnownNode[];
  /** The nodes that this instance has started, each with the size of its log before the start. */
  readonly #started = new Map<string, number>();
  #silentNodes: readonly string[] = [];

  private constructor(home: string, topology: Topology, file = fs.join(home, TOPOLOGY_NAME)) {
    this.home = home;
    this.file = file;
    this.topology = topology;
    this.stores = topology.stores.map((store) => resolveStore(topology, store, 'host'));
    this.#known = knownNodes(home, topology);
  }

  /**
   * True if the cluster was created from the user's topology file. Its nodes never move to other ports, and never start
   * with --init.
   */
  get isFromFile(): boolean {
    return this.file === fs.join(this.home, COMPLETED_NAME);
  }

  /** The workdirs that exist. After `down`, these are the ones that it has kept. */
  get existingWorkdirs(): readonly string[] {
    return this.#known
      .filter(({ workdir }) => workdir !== '')
      .map(({ workdir }) => pathSeenFrom(this.home, workdir))
      .filter((path) => fs.stat(path) !== undefined);
  }

  /** True if `home` holds a cluster. */
  static exists(home: string): boolean {
    return topologyFileIn(settledPath(fs, home)) !== undefined;
  }

  /** @throws NokvError NOKV_NOT_FOUND when there is no cluster */
  static open(home: string): Playground {
    const path = settledPath(fs, home);
    const file = topologyFileIn(path);
    if (file === undefined) {
      throw new NokvError('NOKV_NOT_FOUND', `There is no cluster in ${path}`, {
        hint: 'Start one with "nokv cluster up", or name its folder with --home',
        details: { home: path },
      });
    }
    const { topology, mayBeGenerated } = readTopologySource(file);
    const cluster = new Playground(path, topology, file);
    // A playground may rewrite and delete its own topology file, so it must not take over a file that only a user can
    // have written.
    if (mayBeGenerated || cluster.#known.some((node) => wasStarted(fs, path, node))) return cluster;
    throw usersFileError(path);
  }

  /**
   * Opens or creates the cluster, starts the nodes that are not running, and waits until they are ready.
   * @throws NokvError NOKV_INVALID, LockedError, IoError
   */
  static async up(home: string, wanted: PlaygroundSpec, waitMs: number, signal: AbortSignal): Promise<UpResult> {
    const path = settledPath(fs, home);
    const { source, report } = wanted;
    const plan = source && (await import('./from-file.js')).planFromFile(path, source, report);
    if (plan === undefined) checkHome(path);
    return withHomeLock(
      path,
      async () => {
        await plan?.(signal);
        let cluster = await Playground.#openOrCreate(path, wanted);
        if (wanted.cache !== undefined) cluster.#setCacheFile(cacheFileText(wanted.cache));
        cluster.#setAccess(wanted);
        // Only a new cluster may move to other ports, because applications may know the addresses of an existing one.
        const isNew = !cluster.isFromFile && !cluster.#hasMembers();
        for (let attempt = 1; ; attempt++) {
          const started = cluster.#startAll();
          const problem = await cluster.untilHealthy(waitMs, undefined, signal);
          const isLast = !isNew || attempt === PORT_ATTEMPTS || signal.aborted;
          if (isLast || !cluster.#hasLostPort()) return { cluster, started, problem };
          await cluster.#stopNodes(cluster.nodes(), STOP_MS);
          const moved = await withOtherPorts(cluster.topology);
          replaceTopology(fs.join(path, TOPOLOGY_NAME), moved);
          cluster = new Playground(path, moved);
        }
      },
      signal,
    );
  }

  /**
   * Opens or creates a cluster whose first store uses an existing workdir outside the home folder. No node is started.
   * @throws as `toContinue`
   */
  static adopt(home: string, adopted: AdoptedWorkdir, nodes: number, pd = 0): Promise<Playground> {
    const path = settledPath(fs, home);
    checkHome(path);
    return withHomeLock(path, async () => {
      const cluster =
        Playground.toContinue(path, adopted) ?? (await Playground.#createAround(path, adopted, nodes, pd));
      cluster.#finishAdoption(adopted.workdir);
      cluster.#setAccess(adopted);
      return cluster;
    });
  }

  /** Writes the topology of a cluster whose first store uses the adopted workdir. The caller holds the lock. */
  static async #createAround(path: string, adopted: AdoptedWorkdir, nodes: number, pd: number): Promise<Playground> {
    const { workdir, clusterId, storeId } = adopted;
    const topology = await newLocalTopology(path, { nodes, pd });
    const stores = topology.stores.map((store, i) => ({
      ...store,
      store_id: storeId + i,
      ...(i === 0 ? { work_dir: workdir } : {}),
    }));
    const peers = stores.map(({ store_id: id }) => ({ store_id: id }));
    const regions = [{ id: 1, peers }];
    const cluster_id = clusterId ?? topology.cluster_id;
    createHome(path, { ...topology, cluster_id, stores, regions }, { isAdoption: true });
    return new Playground(path, readTopology(fs.join(path, TOPOLOGY_NAME)));
  }

  /**
   * Creates the folders of the stores, and renames `pending_member` to the `member` file of the first store. An earlier
   * run may have been killed before this step. With that `member` file, `#mustNotBePartlyEmpty` lets the other nodes
   * start with --init, which is safe only for a topology that an adoption has created.
   */
  #finishAdoption(workdir: string): void {
    const [first] = this.#known;
    if (first === undefined || !isAdoptionPending(this.home)) return;
    const limit = privateLimit(limitOfWorkdir(fs, workdir));
    for (const { storeId } of this.stores) fs.makeDirectory(fs.join(this.home, storeName(storeId)), limit);
    fs.rename(fs.join(this.home, PENDING_MEMBER_NAME), this.#file(first.name, 'member'));
  }

  /**
   * Returns the cluster that an earlier `adopt` of this workdir has created, or undefined if the folder has none. It
   * changes nothing.
   * @throws NokvError NOKV_INVALID if the folder holds other files, another cluster, or a cluster that the workdir has
   * left
   */
  static toContinue(home: string, adopted: AdoptedWorkdir): Playground | undefined {
    const path = settledPath(fs, home);
    checkHome(path);
    if (topologyFileIn(path) === undefined) return undefined;
    const there = Playground.open(path);
    const { workdir, isMember, clusterId = there.topology.cluster_id } = adopted;
    const hint = 'Name a new folder with --home';
    if (there.stores.every((store) => store.workdir !== workdir)) {
      throw new NokvError('NOKV_INVALID', `The cluster in ${path} does not use this workdir`, {
        hint,
      });
    }
    // A migration starts the other nodes only after it has converted the workdir, so their data is from before a
    // rollback.
    const hasOldData =
      !isMember && there.#known.some((node) => node.workdir !== workdir && hasDatabase(fs, node.workdir));
    if (!hasOldData && clusterId === there.topology.cluster_id) return there;
    const down = `, or delete that cluster with "nokv cluster down --yes --home ${shellWord(path)}", which keeps this workdir`;
    throw new NokvError('NOKV_INVALID', `Cannot migrate ${workdir}: it has left the cluster in ${path}`, {
      hint: isInside(path, workdir) ? hint : hint + down,
    });
  }

  /** The caller must hold the lock of the home folder. */
  static async #openOrCreate(path: string, wanted: PlaygroundSpec): Promise<Playground> {
    checkHome(path);
    if (topologyFileIn(path) !== undefined) {
      const there = Playground.open(path);
      mustMatch(path, there.topology, wanted);
      return there;
    }
    const topology = await newLocalTopology(path, wanted);
    createHome(path, topology, { isAdoption: false });
    return new Playground(path, topology);
  }

  /** @throws NokvError NOKV_INVALID if a running gateway has another limit */
  #setCacheFile(text: string): void {
    if (text === readCacheFile(fs, this.home)) return;
    if (this.nodes().some(({ redis, state }) => redis !== null && state === 'running')) {
      throw new NokvError('NOKV_INVALID', 'Cannot change --maxmemory while the cluster runs', {
        hint: `Run "nokv cluster stop --home ${shellWord(this.home)}" first`,
      });
    }
    writeText(fs.join(this.home, CACHE_FILE_NAME), text);
  }

  /** True if the nodes serve all users of the machine. */
  get letsEverybodyIn(): boolean {
    return letsEverybodyIn(this.home);
  }

  /** @throws NokvError NOKV_INVALID if a running node follows the other choice */
  #setAccess({ allowEverybody = false }: Pick<PlaygroundSpec, 'allowEverybody'>): void {
    if (allowEverybody === this.letsEverybodyIn) return;
    if (this.nodes().some(({ state }) => state === 'running')) {
      const [state, step] = allowEverybody ? ['without', 'Omit'] : ['with', 'Give'];
      throw new NokvError('NOKV_INVALID', `The cluster in ${this.home} runs ${state} --let-everybody-in`, {
        hint: `${step} that flag, or run "nokv cluster stop --home ${shellWord(this.home)}" first`,
      });
    }
    const path = fs.join(this.home, OPEN_FILE_NAME);
    if (allowEverybody) writeText(path, '');
    else removeText(path);
  }

  #hasMembers(): boolean {
    return this.#known.some(({ name }) => fs.stat(this.#file(name, 'member')) !== undefined);
  }

  #hasLostPort(): boolean {
    return this.#exitedNodes().some((node) => this.#lastLogged(node, ERROR_PREFIX).includes('EADDRINUSE'));
  }

  nodes(): PlaygroundNode[] {
    return this.#known.map(({ storeId: _id, command: _command, ...node }) => {
      const found = NodeProcess.find(this.home, node);
      const isRunning = found !== undefined && !found.hasEnded();
      const state = isRunning ? 'running' : found === undefined ? 'stopped' : 'dead';
      return { ...node, pid: isRunning ? found.pid : null, state };
    });
  }

  /** Starts the named node, or all nodes, unless they are running. Returns the names of those that it started. */
  start(name?: string): Promise<readonly string[]> {
    this.#named(name);
    return withHomeLock(this.home, () => this.#startAll(name));
  }

  /**
   * The first start uses --init. If the user's nodes have already run elsewhere, an empty workdir among them may be a
   * lost disk.
   */
  #mustNotBePartlyEmpty(): void {
    if (this.isFromFile || this.#known.some((node) => wasStarted(fs, this.home, node))) return;
    const filled = this.existingWorkdirs.filter((workdir) => hasDatabase(fs, workdir));
    if (filled.length > 0 && filled.length < this.#known.length) throw usersFileError(this.home);
  }

  #startAll(name?: string): readonly string[] {
    this.#mustNotBePartlyEmpty();
    if (!this.letsEverybodyIn) closeFolders(fs, this.home, this.#known);
    const due = this.#named(name).filter(({ state }) => state !== 'running');
    for (const node of due) {
      this.#started.set(node.name, fs.stat(this.logFile(node.name))?.bytes ?? 0);
      this.#spawn(node);
    }
    return due.map((node) => node.name);
  }

  /**
   * Asks the named nodes, or all nodes, to stop, and kills them after `graceMs`. @throws (rejects) the errors of
   * `stopNodes`
   */
  stop(names: readonly string[] | undefined, graceMs: number): Promise<readonly string[]> {
    const nodes = names?.flatMap((name) => this.#named(name)) ?? this.#known;
    // Another command may have deleted the cluster, and taking the lock would create its folder again.
    if (fs.stat(this.home) === undefined) return Promise.resolve([]);
    return withHomeLock(this.home, () => this.#stopNodes(nodes, graceMs));
  }

  #stopNodes(nodes: readonly NodePlace[], graceMs: number): Promise<readonly string[]> {
    const recorded = nodes.flatMap((node) => NodeProcess.find(this.home, node) ?? []);
    return stopNodes(recorded, graceMs, async (name) => (await this.statuses(name)).get(name) !== undefined);
  }

  /**
   * Waits until all nodes, or the named one, pass `healthProblem`. Returns the remaining problem, or '' if there is
   * none. It returns early if a node that this instance started has exited.
   */
  async untilHealthy(waitMs: number, name?: string, signal?: AbortSignal): Promise<string> {
    const poller = new Poller(clock, { timeoutMs: waitMs, delayMs: 100 });
    for (; ; await poller.sleep()) {
      const asking = this.statuses();
      // A node that does not answer delays the statuses by seconds.
      const statuses = await (signal === undefined ? asking : unlessAborted(asking, signal)).catch((error: unknown) => {
        if (error !== signal?.reason) throw error;
      });
      if (statuses === undefined) return 'the wait was interrupted';
      this.#markBootstrapped(statuses);
      this.#silentNodes = [...statuses.keys()].filter((node) => statuses.get(node) === undefined);
      const ended = this.#exitProblem();
      const problem = ended === '' ? healthProblem(statuses, name) : ended;
      const isOver = poller.isOver || signal?.aborted === true;
      if (problem === '' || ended !== '' || isOver) return problem;
    }
  }

  /** The names of the nodes that did not answer in the last check of `untilHealthy`. */
  get silentNodes(): readonly string[] {
    return this.#silentNodes;
  }

  /** Returns the error that a command reports for `problem`. */
  unhealthy(problem: string): NokvError {
    const hint = this.#hintFor(problem);
    return new NokvError('NOKV_UNHEALTHY', `The cluster is not healthy: ${problem}`, { hint });
  }

  #hintFor(problem: string): string {
    const where = `--home ${shellWord(this.home)}`;
    const start = `"nokv cluster start ${where}"`;
    const [holder] = this.otherHolders();
    if (holder !== undefined) {
      return `This command checks only its own processes, and ${holder}. Stop that process, and run ${start}`;
    }
    // The running nodes must restart too, because they know the old address.
    if (problem.includes('EADDRINUSE')) {
      return (
        `Another program uses the port: stop it, or run "nokv cluster stop ${where}" ` +
        `and change the port in ${this.file}. Then run ${start}`
      );
    }
    const [ended] = this.#exitedNodes();
    if (ended?.kind === 'store' && problem.includes('the workdir is empty')) {
      return (
        `If the disk of ${ended.name} is lost and the other stores have its data, run "${this.#joinCommand(ended)}". ` +
        `When it prints "serves at", press Ctrl-C and run ${start}. See docs/operations/disasters.md`
      );
    }
    // A node that has refused to start would refuse again, so its own advice comes first.
    const advice = ended === undefined ? '' : this.#lastLogged(ended, HINT_PREFIX);
    return advice === ''
      ? `${start} starts the stopped nodes, and "nokv cluster logs ${where}" shows their logs`
      : `${advice}. "nokv cluster logs ${where}" shows the logs`;
  }

  #joinCommand({ name, workdir }: PlaygroundNode): string {
    const path = pathSeenFrom(this.home, workdir);
    // The user may run the command in any directory, and the file's path may be relative to the home folder.
    const place = path === workdir ? [] : ['--workdir', path];
    return ['nokv', ...this.#commandOf(name), ...place, '--join'].map((word) => shellWord(word)).join(' ');
  }

  /** Returns a sentence for each node that is not running, and whose workdir another process holds. */
  otherHolders(): readonly string[] {
    return this.#idleNodes().flatMap((node) => holderText(this.home, node) ?? []);
  }

  #exitProblem(): string {
    const [ended] = this.#exitedNodes();
    if (ended === undefined) return '';
    const reason = this.#lastLogged(ended, ERROR_PREFIX);
    return `${ended.name} has ended${reason === '' ? '' : ': '}${reason}`;
  }

  /** Returns the nodes that this instance started and that have exited by themselves. */
  #exitedNodes(): readonly PlaygroundNode[] {
    return this.nodes().filter(({ state, name }) => state === 'dead' && this.#started.has(name));
  }

  /** Returns the rest of the last line with `prefix` that a node has logged since this instance started it, or ''. */
  #lastLogged({ name }: PlaygroundNode, prefix: string): string {
    const tail = new LogTail(name, this.logFile(name), Infinity, this.#started.get(name));
    const last = tail.read().findLast((line) => line.startsWith(prefix)) ?? '';
    return last.slice(prefix.length);
  }

  #markBootstrapped(statuses: Statuses): void {
    for (const [name, status] of statuses) {
      // One initialized replica is enough. From then on the node starts without --init, so it cannot vote again after
      // losing its disk.
      const isMember = status?.regions.some(({ members }) => members.length > 0) === true;
      if (isMember) writeText(this.#file(name, 'member'), '');
    }
  }

  /**
   * Returns the status of each node, or of the node `only`, by name. It is undefined for a node that does not answer.
   */
  async statuses(only?: string): Promise<Statuses> {
    const { cluster_id: clusterId } = this.topology;
    const admin = new ClusterAdmin([]);
    const nodes = this.#known.filter(({ name }) => name === (only ?? name));
    const asked = nodes.map(async ({ name, workdir, address, storeId }) => {
      if (NodeProcess.find(this.home, { name, workdir })?.hasEnded() ?? true) return [name, undefined] as const;
      // A node of another cluster may have taken the port.
      const expected = { clusterId, storeId };
      // Without the id of its own region, a PD member would report the regions of the stores.
      const options = { expected, regionId: isPdStore(storeId) ? PD_REGION : 0 };
      return [name, await admin.nodeStatus(address, options).catch(() => undefined)] as const;
    });
    return new Map(await Promise.all(asked));
  }

  /** Returns the path of a node's log file. */
  logFile(name: string): string {
    return this.#file(this.#named(name)[0]?.name ?? name, 'log');
  }

  /**
   * Stops all nodes, and deletes the cluster with all data. Returns the names of the other files in the home folder,
   * which stay.
   * @throws (rejects) the errors of `mustBeHome`, `mustBeUnheld` and `stopNodes`
   */
  async down(graceMs: number): Promise<readonly string[]> {
    if (!this.isFromFile) mustBeHome(fs, this.home, this.#known);
    await withHomeLock(this.home, async () => {
      // The first check lets a refusal leave the cluster running. The second one is the proof for the deletion.
      const idle = new Set(this.#idleNodes().map(({ name }) => name));
      await mustBeUnheld(
        this.home,
        nodesToDelete(fs, this.home, this.#known).filter(({ name }) => idle.has(name)),
      );
      await this.#stopNodes(this.#known, graceMs);
      await mustBeUnheld(this.home, nodesToDelete(fs, this.home, this.#known));
      removeCluster(fs, this.home, this.#known);
    });
    return removeEmptyHome(fs, this.home);
  }

  #idleNodes(): readonly PlaygroundNode[] {
    return this.nodes().filter(({ state }) => state !== 'running');
  }

  #named(name: string | undefined): readonly PlaygroundNode[] {
    const nodes = this.nodes();
    if (name === undefined) return nodes;
    const found = nodes.filter((node) => node.name === name);
    if (found.length > 0) return found;
    throw new NokvError('NOKV_NOT_FOUND', `There is no node ${name}`, {
      hint: `The nodes are ${nodes.map((node) => node.name).join(', ')}`,
    });
  }

  #file(name: string, file: string): string {
    return fs.join(this.home, name, file);
  }

  #commandOf(name: string): string[] {
    const { command = [] } = this.#known.find((node) => node.name === name) ?? {};
    return [...command, '--config', this.file, ...(this.letsEverybodyIn ? [] : ['--own-user-only'])];
  }

  #spawn({ name, redis }: PlaygroundNode): void {
    const args = this.#commandOf(name);
    if (redis !== null) args.push(...(readCacheFile(fs, this.home).match(/\S+/g) ?? []));
    if (!this.isFromFile && fs.stat(this.#file(name, 'member')) === undefined) args.push('--init');
    NodeProcess.start(this.home, name, args);
  }
}

const ERROR_PREFIX = 'Error: ';
const HINT_PREFIX = '  hint: ';
