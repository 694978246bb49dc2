/**
 * The cluster launcher of all drivers and benchmarks. Stores, PD members and Redis gateways are child processes on
 * loopback. A driver can kill, freeze, partition and restart them, or run them from another build.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, mkdtempSync, openSync, rmSync, writeSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { Env } from '../../src/base/env.js';
import { isPdStore, PD_REGION } from '../../src/cluster/rpc/pd-region.js';
import { createNodeEnv } from '../../src/env/node-env.js';
import { ClusterAdmin } from '../../src/library/client/admin/cluster-admin.js';
import type { Statuses } from '../../src/library/client/admin/cluster-status.js';
import { healthProblem } from '../../src/tools/diagnose/readiness.js';
import { type ClusterOptions, type ClusterPlan, type Node, planCluster } from './cluster-plan.js';
import { addressOf, HOST } from './proxy.js';

export type { Node };

/** These limits only end a run that hangs, so they are generous enough for a very busy machine. */
const READY_MS = 300_000;
const STOP_MS = 300_000;

/** An environment that logs nothing. */
export const QUIET_ENV: Env = { ...createNodeEnv(), log: { write: () => undefined } };

type EndSignal = 'SIGTERM' | 'SIGKILL';

export class Cluster {
  /** The first failure of a process, such as an exit that the driver did not ask for. */
  problem: string | undefined = undefined;
  readonly stores: readonly Node[];
  readonly pds: readonly Node[];
  readonly gateways: readonly Node[];
  /** The addresses that the stores advertise. */
  readonly addresses: readonly string[];
  readonly #home: string;
  /** The signal with which each process was asked to end. */
  readonly #ending = new WeakMap<ChildProcess, EndSignal>();
  readonly #onExit = (): void => {
    this.kill();
  };

  private constructor(home: string, plan: ClusterPlan) {
    this.#home = home;
    this.stores = plan.stores;
    this.pds = plan.pds;
    this.gateways = plan.gateways;
    this.addresses = plan.addresses;
  }

  /** Creates a cluster in the folder `home`, and resolves when it serves. If it does not start, `problem` is set. */
  static async start(home: string, options: ClusterOptions = {}): Promise<Cluster> {
    mkdirSync(home, { recursive: true });
    const cluster = new Cluster(home, await planCluster(home, options));
    process.once('exit', cluster.#onExit);
    for (const node of cluster.nodes) options.prepareWorkdir?.(cluster.workdirOf(node));
    for (const node of cluster.nodes) cluster.run(node, ['--init']);
    await cluster.untilReady();
    for (const gateway of cluster.gateways) cluster.run(gateway);
    await cluster.#until(async () => {
      const answers = await Promise.all(cluster.gateways.map(({ port }) => isListening(port)));
      return answers.every(Boolean) ? '' : 'a gateway does not listen';
    });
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

  /** The nodes and the gateways. */
  get all(): readonly Node[] {
    return [...this.nodes, ...this.gateways];
  }

  /** Starts the process of a node. An exit that the driver did not ask for sets `problem`, unless `mayExit` is true. */
  run(node: Node, flags: readonly string[] = [], mayExit = false): ChildProcess {
    const log = openSync(this.logOf(node), 'a');
    writeSync(log, `== ${new Date().toISOString()} the test starts ${node.build}\n`);
    const args = [join(node.build, 'bin/run.js'), ...node.command, ...flags];
    const child = spawn(process.execPath, args, {
      stdio: ['ignore', log, log],
      env: { ...process.env, ...node.env },
    });
    closeSync(log);
    node.process = child;
    child.once('exit', (status, signal) => {
      if (node.process === child) node.process = undefined;
      const asked = this.#ending.get(child);
      const isExpected = asked === 'SIGKILL' || (asked === 'SIGTERM' && status === 0);
      if (!isExpected && !mayExit) {
        this.problem ??= `${node.name} ended by itself, status ${status ?? signal}`;
      }
    });
    return child;
  }

  /** Resolves when every region has a leader that all its replicas know. Sets `problem` when that takes too long. */
  untilReady(): Promise<void> {
    return this.#until(async () => healthProblem(await this.statuses()));
  }

  /** Polls until `obstacle` returns ''. */
  async #until(obstacle: () => Promise<string>): Promise<void> {
    const endMs = performance.now() + READY_MS;
    while (this.problem === undefined) {
      const found = await obstacle();
      if (found === '') return;
      if (performance.now() > endMs) {
        this.problem ??= `the cluster is not ready within ${READY_MS / 1000} s: ${found}`;
      }
      await pause(100);
    }
  }

  /** The status of each node by its name, or undefined for a node that does not answer. The requests bypass proxies. */
  async statuses(nodes: readonly Node[] = this.nodes): Promise<Statuses> {
    const admin = new ClusterAdmin([], { env: QUIET_ENV });
    const asked = nodes.map(async (node) => {
      // A PD member reports its own Raft group only if the request names it.
      const options = isPdStore(node.storeId) ? { regionId: PD_REGION } : {};
      const status = await admin.nodeStatus(addressOf(node), options).catch(() => undefined);
      return [node.name, status] as const;
    });
    return new Map(await Promise.all(asked));
  }

  /** The one of `nodes` that leads most regions. */
  async busiest(nodes: readonly Node[]): Promise<Node> {
    const statuses = await this.statuses(nodes);
    const led = ({ name }: Node): number =>
      statuses.get(name)?.regions.filter(({ role }) => role === 'leader').length ?? 0;
    return [...nodes].sort((a, b) => led(b) - led(a))[0]!;
  }

  /** Ends all faults of the proxies. */
  heal(): void {
    for (const { proxy } of this.nodes) proxy?.heal();
  }

  /** Resolves when the process has exited. After SIGTERM it must exit with status 0, or `problem` is set. */
  async end(node: Node, signal: EndSignal): Promise<void> {
    const child = node.process;
    if (child === undefined) return;
    const gone = once(child, 'exit');
    const timer = setTimeout(() => {
      this.problem ??= `${node.name} does not end within ${STOP_MS / 1000} s`;
      child.kill('SIGKILL');
    }, STOP_MS);
    this.#signal(child, signal);
    await gone;
    clearTimeout(timer);
  }

  /** Ends all processes. They can be started again with `run`. */
  async stop(signal: EndSignal = 'SIGTERM'): Promise<void> {
    await Promise.all(this.all.map((node) => this.end(node, signal)));
  }

  /** Kills all processes without waiting, and closes the proxies. The cluster cannot be used afterwards. */
  kill(): void {
    process.off('exit', this.#onExit);
    for (const { process: child, proxy } of this.all) {
      if (child !== undefined) this.#signal(child, 'SIGKILL');
      proxy?.close();
    }
  }

  #signal(child: ChildProcess, signal: EndSignal): void {
    this.#ending.set(child, signal);
    child.kill(signal);
  }
}

/**
 * Runs `use` on a cluster in a temporary folder, and then removes both. Rejects if a process has failed; the folder
 * with the logs is then kept.
 */
export async function withCluster<T>(options: ClusterOptions, use: (cluster: Cluster) => Promise<T>): Promise<T> {
  // The default action of SIGTERM would skip the exit handler that kills the nodes.
  if (!process.listeners('SIGTERM').includes(exitAsFailed)) process.once('SIGTERM', exitAsFailed);
  const home = mkdtempSync(join(tmpdir(), 'nokv-cluster-'));
  const cluster = await Cluster.start(home, options);
  const check = (): void => {
    if (cluster.problem !== undefined) throw new Error(cluster.problem);
  };
  try {
    check();
    const result = await use(cluster);
    check();
    return result;
  } finally {
    await cluster.stop('SIGKILL');
    cluster.kill();
    if (cluster.problem === undefined) rmSync(home, { recursive: true, force: true });
    else console.error(`The logs and workdirs are in ${home}`);
  }
}

function exitAsFailed(): void {
  process.exit(1);
}

function isListening(port: number): Promise<boolean> {
  const socket = connect(port, HOST);
  return once(socket, 'connect')
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}
