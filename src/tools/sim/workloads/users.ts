/**
 * The clients of the scenario `cluster` that use registers, the bank and recorded transactions, and the histories that
 * they share.
 */

import type { Env } from '../../../base/env.js';
import { ClusterClient as ByteClient } from '../../../library/client/cluster-client.js';
import { isHistoryGone } from '../../../library/client/history-hold.js';
import type { ClusterClient } from '../../../library/client/index.js';
import { reachCluster } from '../../../library/client/reach-cluster.js';
import { OpenClient } from '../../../library/client/typed/client-view.js';
import { callFormat, ROOT_ROWS } from '../../../library/encoding/call-options.js';
import { History } from '../check/history.js';
import { TransactionHistory } from '../check/transaction-history.js';
import { later } from '../faults/actions.js';
import { pick } from '../pick.js';
import { USUAL_TIMEOUT_MS } from '../plan.js';
import { attempt, type Pace, persist } from '../retry.js';
import type { Actor, SimRun, Task } from '../run.js';
import { Violation } from '../violation.js';
import type { Machine } from '../world/machine.js';
import { Bank } from './bank.js';
import { type RegisterHost, Registers } from './registers.js';
import { Transactor } from './transactor.js';

/** A new or healed cluster must be available within this time. */
export const READY_MS_MAX = 60_000;
/** If client crashes are enabled, a client dies during one in this many commits. */
const DEATH_ONE_IN = 60;
/**
 * Delays from the start of a commit to the crash, which hit the time before the first step, between steps, and during
 * cleanup.
 */
const DEATH_MS = [1, 5, 20, 100];

/** What the three workloads of one client need. */
type Host = RegisterHost & { readonly isSerializable: boolean; readonly onCommit: () => void };
type Work = (db: ClusterClient, host: Host, machine: Machine) => Promise<boolean>;

export class Users {
  readonly history = new History();
  /** Undefined if the cluster has one region. */
  readonly transactions: TransactionHistory | undefined;
  readonly #run: SimRun;
  #count = 0;

  constructor(run: SimRun) {
    this.transactions = run.plan.pdMembers > 0 ? new TransactionHistory() : undefined;
    this.#run = run;
  }

  /** Starts the clients of the plan. Each runs the three workloads side by side on one connection. */
  startAll(isOver: () => boolean): void {
    const { plan, world } = this.#run;
    const start = (part: string): void => {
      this.#start(isOver, plan.timeoutMs, async (db, host, machine) => {
        const onCommit = this.#killer(machine, isOver, () => start(`again ${this.#count}`));
        const hostOf = (workload: string): Host => ({
          ...host,
          onCommit,
          random: world.random(`${workload} ${part}`),
        });
        const bank = new Bank(db, plan.pdMembers > 0);
        await Promise.all([
          bank.open(host).then((isOpen) => (isOpen ? bank.run(hostOf('bank')) : undefined)),
          this.#transactor(db, hostOf('transactions'))?.run(),
          new Registers(db, host).run(),
        ]);
        return true;
      });
    };
    for (let i = 0; i < plan.clients; i++) start(String(i));
  }

  /** Checks that a new client can write and read every register. @throws Violation */
  mustBeServed(what: string): Promise<void> {
    return this.#mustSucceed(what, (db, host) => new Registers(db, host).check());
  }

  /**
   * Checks that the bank's total is intact, and that every row of the recorded transactions can be read. @throws
   * Violation
   */
  mustServeTransactions(): Promise<void> {
    return this.#mustSucceed('transactions without faults', async (db, host) => {
      const [bank, transactor] = [new Bank(db, true), this.#transactor(db, host)];
      if (!(await bank.open(host)) || !(await persist(host, () => bank.check()))) return false;
      return transactor === undefined || persist(host, () => transactor.check());
    });
  }

  /** Checks that a read at a time before the migration is refused. @throws Violation */
  mustNotServeTime(asOf: number): Promise<void> {
    return this.#mustSucceed('the refusal of a time before the migration', (db, host) =>
      persist(host, async () => {
        try {
          await db.get('k0', { asOf });
        } catch (error) {
          return isHistoryGone(error);
        }
        throw new Violation('migrated-whole', 'the cluster serves a time before its migration');
      }),
    );
  }

  hostOf(client: string, pace: Pace): Host {
    const { plan, counts, world } = this.#run;
    const random = world.random(`user ${client}`);
    return {
      ...plan,
      ...pace,
      client,
      counts,
      random,
      history: this.history,
      onCommit: () => undefined,
    };
  }

  #transactor(db: ClusterClient, host: Host): Transactor | undefined {
    const { transactions } = this;
    return transactions && new Transactor(db, { ...host, transactions });
  }

  async #mustSucceed(what: string, check: Work): Promise<void> {
    const { world } = this.#run;
    const endUs = world.nowUs + READY_MS_MAX * 1000;
    const task = this.#start(() => world.nowUs > endUs, USUAL_TIMEOUT_MS, check);
    await this.#run.pass(2 * READY_MS_MAX, () => task.isDone);
    if (task.result !== true) throw new Violation('progress', `${what} takes no calls for ${READY_MS_MAX / 1000} s`);
    world.note(`${what} works`);
  }

  /** In every second seed, each client has the witnesses of one store, as the gateway of that store would. */
  async #connect(env: Env, number: number, timeoutMs: number): Promise<ClusterClient> {
    const { cluster, world } = this.#run;
    const { calls, nodes } = await reachCluster(env, cluster.addresses, { timeoutMs });
    const store = cluster.stores[number % cluster.stores.length];
    if (store !== undefined && world.seed % 2 === 0) cluster.lendWitnesses(store, nodes);
    return new OpenClient(new ByteClient(env, calls, nodes), callFormat(ROOT_ROWS, {})) as unknown as ClusterClient;
  }

  /** Starts a client on a new machine. The task's result is false if the workload ends before a store responds. */
  #start(isOver: () => boolean, timeoutMs: number, work: Work): Task<boolean> {
    const main = async ({ name, machine, env, sleep }: Actor): Promise<boolean> => {
      while (!isOver()) {
        const db = await attempt(env, () => this.#connect(env, number, timeoutMs));
        if (db !== undefined) return work(db, this.hostOf(name, { sleep, isOver }), machine);
      }
      return false;
    };
    const number = ++this.#count;
    return this.#run.startUser(`c${number}`, main, `10.0.1.${number}`);
  }

  /**
   * Returns the function to call when a commit begins. The client may die during the commit, and `replace` then starts
   * another one.
   */
  #killer(machine: Machine, isOver: () => boolean, replace: () => void): () => void {
    const { plan, world, counts } = this.#run;
    if (this.transactions === undefined || !plan.faults.includes('kill')) return () => undefined;
    const random = world.random(`death of ${machine.name}`);
    return () => {
      if (!random.chance(1, DEATH_ONE_IN)) return;
      later(world, random.below(pick(random, ...DEATH_MS) * 1000) / 1000, () => {
        if (isOver() || !machine.isRunning) return;
        world.note(`${machine.name} dies in the middle of a commit`);
        counts.clientKills++;
        machine.die({ kind: 'kill' });
        replace();
      });
    };
  }
}
