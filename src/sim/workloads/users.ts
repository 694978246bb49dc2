/** The clients of a run, each on its own machine, and the histories that they share. */
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { History } from '../check/history.js';
import { TransactionHistory } from '../check/transaction-history.js';
import type { Cluster } from '../cluster.js';
import type { Counts } from '../counts.js';
import { EVENT_KINDS } from '../world/event-kind.js';
import { Machine } from '../world/machine.js';
import type { Plan } from '../plan.js';
import type { ClusterProgram, SimClient } from '../program.js';
import { Violation } from '../violation.js';
import { SimUser, type Workload } from './workload.js';
import type { World } from '../world/world.js';

export interface UsersHost {
  readonly world: World;
  readonly plan: Plan;
  readonly program: ClusterProgram;
  readonly cluster: Cluster;
  readonly counts: Counts;
}

type Use = (user: SimUser | undefined, machine: Machine) => Promise<void>;

/** If client crashes are enabled, a client dies during one in this many commits. */
const DEATH_ONE_IN = 60;
/**
 * Delays from the start of a commit to the crash, chosen to hit the time before the first step, between steps, and during
 * cleanup.
 */
const DEATH_MS = [1, 5, 20, 100];

export class Users {
  readonly history = new History();
  /** Undefined if the cluster has one region. */
  readonly transactions: TransactionHistory | undefined;
  readonly #host: UsersHost;
  #count = 0;

  constructor(host: UsersHost) {
    this.transactions = host.plan.pdMembers > 0 ? new TransactionHistory() : undefined;
    this.#host = host;
  }

  /** Starts all clients. Returns a function that counts those still running. */
  beginAll(isOver: () => boolean): () => number {
    const { plan, world } = this.#host;
    let running = plan.clients;
    const begin = (part: string): void => {
      this.begin(isOver, async (user, machine) => {
        const again = (): void => begin(`again ${this.#count}`);
        const onCommit = this.#killer(machine, isOver, again);
        const trading = user?.trade(world.random(`bank ${part}`), onCommit);
        const transacting = user?.transact(world.random(`transactions ${part}`), onCommit);
        await Promise.all([user?.run(), trading, transacting]);
        running--;
      });
    };
    for (let i = 0; i < plan.clients; i++) begin(String(i));
    return () => running;
  }

  /** Called when a commit begins: the client may die during it, and another one takes its place. */
  #killer(machine: Machine, isOver: () => boolean, again: () => void): () => void {
    const { plan, world, counts } = this.#host;
    if (this.transactions === undefined || !plan.faults.includes('kill')) return () => undefined;
    const random = world.random(`death of ${machine.name}`);
    return () => {
      if (!random.chance(1, DEATH_ONE_IN)) return;
      const us = random.below((DEATH_MS[random.below(DEATH_MS.length)] as number) * 1000);
      world.at(world.nowUs + us, undefined, EVENT_KINDS.fault, () => {
        if (isOver() || !machine.isRunning) return;
        world.note(`${machine.name} dies in the middle of a commit`);
        counts.clientKills++;
        machine.die({ kind: 'kill' });
        again();
      });
    };
  }

  workload(sleep: Workload['sleep'], isOver: () => boolean): Workload {
    const { plan, counts } = this.#host;
    const { keys, pauseMs, isSerializable } = plan;
    const { history, transactions } = this;
    return { keys, pauseMs, history, counts, sleep, isOver, transactions, isSerializable };
  }

  /** Starts a client on a new machine. */
  begin(isOver: () => boolean, use: Use, timeoutMs = this.#host.plan.timeoutMs): void {
    const { world, cluster } = this.#host;
    const name = `c${++this.#count}`;
    const machine = new Machine(world, cluster.net, name, `10.0.1.${this.#count}`);
    cluster.clients.push(machine);
    cluster.users.push(machine);
    const { env } = machine.start();
    const workload = this.workload((ms) => env.clock.sleep(ms), isOver);
    const start = async (): Promise<void> => {
      const client = await this.#connect(env, isOver, timeoutMs);
      const random = world.random(`user ${name}`);
      const user = client && new SimUser(name, client, workload, random);
      await use(user, machine);
    };
    start().catch((error: unknown) => {
      const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
      const violation = new Violation('typed-errors', `${name} ended with ${text}`);
      cluster.fail(error instanceof Violation ? error : violation);
    });
  }

  /** Retries until a store responds. Returns undefined if the workload ends first. */
  async #connect(
    env: Env,
    isOver: () => boolean,
    timeoutMs: number,
  ): Promise<SimClient | undefined> {
    const { program, cluster, plan } = this.#host;
    while (!isOver()) {
      try {
        return await program.connect(env, cluster.addresses, plan.pdMembers > 0, timeoutMs);
      } catch (error) {
        if (!(error instanceof NokvError)) throw error;
        await env.clock.sleep(100);
      }
    }
    return undefined;
  }
}
