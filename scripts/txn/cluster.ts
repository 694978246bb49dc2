/** Three stores, PD and optionally a Redis gateway, each a process on loopback that a test may kill, restart or run from another build. */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { createNodeEnv } from '../../src/env/node-env.js';
import { freePorts } from '../../src/env/node-processes.js';
import { askNode } from '../../src/client/admin/ask-node.js';
import { healthProblem } from '../../src/tools/playground/playground-health.js';
import type { Statuses } from '../../src/client/admin/cluster-status.js';
import { newTopology, writeTopology } from '../../src/config/topology-file.js';

/** The root of this checkout. */
export const THIS_BUILD = fileURLToPath(new URL('../..', import.meta.url));
export const HOST = '127.0.0.1';
const IDS = [1, 2, 3];
/** On a machine that is very busy. */
const READY_MS = 300_000;
const STOP_MS = 300_000;
const pause = (ms: number): Promise<void> => new Promise((done) => setTimeout(done, ms));

export interface Node {
  readonly name: string;
  /** The port on which the process listens. */
  readonly port: number;
  readonly command: readonly string[];
  /** The built checkout from which the next start runs. */
  build: string;
  process: ChildProcess | undefined;
}

export interface ClusterOptions {
  /** The built checkout from which all processes run at first. Default: this one. */
  readonly build?: string;
  /** 1, the default, or 3. */
  readonly pdMembers?: number;
  readonly regionBytes?: number;
  readonly hasGateway?: boolean;
  /** Starts a proxy for the port of a store and returns the proxy's port, which the store then advertises. */
  readonly proxy?: (port: number) => Promise<number>;
}

export const addressOf = ({ port }: Pick<Node, 'port'>): string => `${HOST}:${port}`;

export class Cluster {
  /** The first failure of a process, such as an exit that the test did not ask for. */
  problem: string | undefined = undefined;
  kills = 0;
  readonly stores: readonly Node[];
  readonly pds: readonly Node[];
  readonly gateways: readonly Node[];
  /** The addresses that the stores advertise. */
  readonly addresses: readonly string[];
  readonly #home: string;
  readonly #config: string;
  /** Processes that were asked to stop with SIGTERM. */
  readonly #stopping = new WeakSet<ChildProcess>();
  readonly #onExit = (): void => {
    this.kill();
  };
  #killing: Promise<void> | undefined = undefined;

  private constructor(
    home: string,
    ports: readonly number[],
    advertised: readonly number[],
    { build = THIS_BUILD, pdMembers = 1, hasGateway = false }: ClusterOptions,
  ) {
    this.#home = home;
    this.#config = join(home, 'raft_config.json');
    this.addresses = advertised.map((port) => addressOf({ port }));
    let next = 0;
    const nodeOf = (name: string, command: (port: number) => readonly string[]): Node => {
      const port = ports[next++]!;
      return { name, port, command: command(port), build, process: undefined };
    };
    const config = ['--config', this.#config];
    this.stores = IDS.map((id) =>
      nodeOf(`node-${id}`, () => [
        'serve',
        '--store-id',
        `${id}`,
        '--host',
        `host-${id}`,
        ...config,
      ]),
    );
    this.pds = IDS.slice(0, pdMembers).map((id) =>
      nodeOf(pdMembers === 1 ? 'pd' : `pd-${id}`, () => ['pd', '--id', `${id}`, ...config]),
    );
    const redis = ['redis', '--cluster', this.addresses.join(','), '--addr'];
    this.gateways = hasGateway ? [nodeOf('redis', (port) => [...redis, addressOf({ port })])] : [];
  }

  /**
   * Creates a cluster in the empty folder `home`, on free ports from `port` on, and resolves when it is ready.
   * `cuts` holds the first keys of all regions but the first.
   */
  static async start(
    home: string,
    port: number,
    cuts: readonly string[],
    options: ClusterOptions = {},
  ): Promise<Cluster> {
    const { pdMembers = 1, regionBytes, proxy } = options;
    const ports = await freePorts(port, IDS.length + pdMembers + 1);
    const advertised = ports.slice(0, IDS.length);
    for (const [i, own] of advertised.entries()) advertised[i] = (await proxy?.(own)) ?? own;
    const topology = newTopology({
      nodes: IDS.length,
      host: HOST,
      ports: advertised,
      workdirTemplate: join(home, 'node-{id}'),
      pd: { ports: ports.slice(IDS.length, -1), workdirTemplate: join(home, '{name}') },
      splitKeys: cuts.map((cut) => Buffer.from(cut)),
      regionBytes,
    });
    const cluster = new Cluster(home, ports, advertised, options);
    const stores = topology.stores.map((store, i) => {
      return { ...store, listen_addr: addressOf(cluster.stores[i]!) };
    });
    writeTopology(cluster.#config, { ...topology, stores });
    process.once('exit', cluster.#onExit);
    for (const node of cluster.nodes) cluster.run(node, ['--init']);
    await cluster.untilReady();
    for (const gateway of cluster.gateways) cluster.run(gateway);
    return cluster;
  }

  get workdirs(): readonly string[] {
    return this.stores.map((store) => this.workdirOf(store));
  }

  workdirOf({ name }: Node): string {
    return join(this.#home, name);
  }

  logOf({ name }: Node): string {
    return join(this.#home, `${name}.log`);
  }

  /** The PD members and the stores. */
  get nodes(): readonly Node[] {
    return [...this.pds, ...this.stores];
  }

  /** The nodes and the gateway. */
  get all(): readonly Node[] {
    return [...this.nodes, ...this.gateways];
  }

  /** Starts the process of a node. An exit that the test did not ask for sets `problem`, unless `mayExit` is true. */
  run(node: Node, flags: readonly string[] = [], mayExit = false): ChildProcess {
    const log = openSync(this.logOf(node), 'a');
    writeSync(log, `== ${new Date().toISOString()} the test starts ${node.build}\n`);
    const args = [join(node.build, 'bin/run.js'), ...node.command, ...flags];
    const child = spawn(process.execPath, args, { stdio: ['ignore', log, log] });
    closeSync(log);
    node.process = child;
    child.once('exit', (status, signal) => {
      if (node.process === child) node.process = undefined;
      const isAsked = this.#stopping.has(child) ? status === 0 : child.killed;
      if (!isAsked && !mayExit) {
        this.problem ??= `${node.name} ended by itself, status ${status ?? signal}`;
      }
    });
    return child;
  }

  /** Resolves when every region has a leader that all its replicas hear. Sets `problem` when that takes too long. */
  async untilReady(): Promise<void> {
    const endMs = performance.now() + READY_MS;
    for (;;) {
      const problem = healthProblem(await this.statuses());
      if (problem === '' || this.problem !== undefined) return;
      if (performance.now() > endMs) {
        this.problem = `the cluster is not ready within ${READY_MS / 1000} s: ${problem}`;
        return;
      }
      await pause(100);
    }
  }

  /** The status of each node by its name, or undefined for a node that does not answer. The requests bypass proxies. */
  async statuses(nodes: readonly Node[] = this.nodes): Promise<Statuses> {
    const asking = { env: { ...createNodeEnv(), log: { write: () => undefined } } };
    const asked = nodes.map(async (node) => {
      return [node.name, await askNode(addressOf(node), asking).catch(() => undefined)] as const;
    });
    return new Map(await Promise.all(asked));
  }

  /** Kills the node that leads most regions, unless one is away already, and starts it again. */
  killLeader(awayMs: number): void {
    this.#killing ??= this.#killBusiest(awayMs).finally(() => {
      this.#killing = undefined;
    });
  }

  /** Everything runs again when it resolves. */
  async untilKilled(): Promise<void> {
    await this.#killing;
  }

  async #killBusiest(awayMs: number): Promise<void> {
    const node = await this.busiest(this.stores);
    if (node.process === undefined) return;
    this.kills++;
    await this.end(node, 'SIGKILL');
    await pause(awayMs);
    this.run(node);
    await this.untilReady();
  }

  /** The one of `nodes` that leads most regions. */
  async busiest(nodes: readonly Node[]): Promise<Node> {
    const statuses = await this.statuses(nodes);
    const led = ({ name }: Node): number =>
      statuses.get(name)?.regions.filter(({ role }) => role === 'leader').length ?? 0;
    return [...nodes].sort((a, b) => led(b) - led(a))[0]!;
  }

  /** Resolves when the process has exited. After SIGTERM it must exit with status 0, or `problem` is set. */
  async end(node: Node, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const child = node.process;
    if (child === undefined) return;
    const gone = new Promise((done) => child.once('exit', done));
    if (signal === 'SIGTERM') this.#stopping.add(child);
    const timer = setTimeout(() => {
      this.problem ??= `${node.name} does not end within ${STOP_MS / 1000} s`;
      child.kill('SIGKILL');
    }, STOP_MS);
    child.kill(signal);
    await gone;
    clearTimeout(timer);
  }

  /** Ends all processes. */
  async stop(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    await Promise.all(this.all.map((node) => this.end(node, signal)));
    process.off('exit', this.#onExit);
  }

  kill(): void {
    for (const { process: child } of this.all) child?.kill('SIGKILL');
  }
}
