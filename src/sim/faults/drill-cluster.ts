/** A cluster without clients, for the drills of membership-drills.ts. Nothing happens in it unless the drill or PD makes it happen. */
import { NokvError } from '../../base/errors.js';
import { STORE_PORT } from '../cluster.js';
import { Machine } from '../world/machine.js';
import { MembershipWatch } from '../check/membership-watch.js';
import type { LinkOptions } from '../net/link.js';
import { SimNet } from '../net/sim-net.js';
import type { ClusterProgram, PdStart, SimOperator, SimRegion } from '../program.js';
import { Violation } from '../violation.js';
import type { World } from '../world/world.js';

export interface DrillSetup {
  /** The host label of each store. Store ids count from 1. */
  readonly hosts: readonly string[];
  readonly regions: readonly SimRegion[];
  readonly schedule: NonNullable<PdStart['schedule']>;
}

const LINK: LinkOptions = { delayUs: 100, jitterUs: 200, bytesPerUs: 100, lossPerMille: 0 };
const PD_ADDRESS = `10.1.3.1:${STORE_PORT}`;
const CALL_MS_MAX = 60_000;
const ATTEMPTS_MAX = 20;
const RETRY_MS = 500;

const ignore = (): void => undefined;

export class DrillCluster {
  readonly storeIds: readonly number[];
  readonly #world: World;
  readonly #program: ClusterProgram;
  readonly #setup: DrillSetup;
  readonly #net: SimNet;
  readonly #pd: Machine;
  readonly #stores: ReadonlyMap<number, Machine>;
  readonly #console: Machine;
  readonly #operator: SimOperator;
  #violation: Violation | undefined = undefined;

  /** Starts PD and all stores. Requires a program that has a PD and an operator. */
  constructor(world: World, program: ClusterProgram, setup: DrillSetup) {
    this.#world = world;
    this.#setup = setup;
    this.#program = new MembershipWatch((violation) => this.#fail(violation)).around(program);
    this.#net = new SimNet(world, LINK);
    this.storeIds = setup.hosts.map((_, i) => i + 1);
    this.#pd = this.#newMachine('drill-pd', '10.1.3.1');
    this.#stores = new Map(
      this.storeIds.map((id) => [id, this.#newMachine(`drill-store-${id}`, `10.1.0.${id}`)]),
    );
    this.#console = this.#newMachine('drill-operator', '10.1.2.1');
    const addresses = this.storeIds.map((id) => this.addressOf(id));
    this.#operator = this.#program.operate?.(this.#console.start().env, addresses) as SimOperator;
    const start = {
      env: this.#pd.start().env,
      member: 1,
      members: new Map([[1, PD_ADDRESS]]),
      isNew: true,
      isSpreading: true,
      schedule: setup.schedule,
      onMove: ignore,
    };
    this.#program.runPd?.(start, ignore).catch((error: unknown) => this.#onEnd(error));
    for (const id of this.storeIds) this.#startStore(id, true);
  }

  #newMachine(name: string, address: string): Machine {
    const { startJob } = this.#program;
    return new Machine(this.#world, this.#net, name, address, startJob ? { startJob } : {});
  }

  #machineOf(storeId: number): Machine {
    return this.#stores.get(storeId) as Machine;
  }

  addressOf(storeId: number): string {
    return `${this.#machineOf(storeId).address}:${STORE_PORT}`;
  }

  #startStore(storeId: number, isNew: boolean): void {
    const { env, process } = this.#machineOf(storeId).start();
    const start = {
      ...{ env, storeId, isNew, isJoining: !isNew, pd: [PD_ADDRESS] },
      host: this.#setup.hosts[storeId - 1] ?? '',
      regions: this.#setup.regions,
      stores: new Map(this.storeIds.map((id) => [id, this.addressOf(id)])),
      ...{ onCopy: ignore, onMembers: ignore, onRemoved: ignore },
    };
    this.#program.runStore(start, ignore).catch((error: unknown) => {
      if (!process.isDead) this.#onEnd(error);
    });
  }

  #onEnd(error: unknown): void {
    this.#fail(new Violation('store-runs', `a node ended by itself: ${String(error)}`));
  }

  #fail(violation: Violation): void {
    this.#violation ??= violation;
  }

  /** The store and PD stop reaching each other for the rest of the drill. The store still reaches the other stores. */
  cutOffFromPd(storeId: number): void {
    this.#world.note(`store ${storeId} is cut off from PD`);
    const { address } = this.#machineOf(storeId);
    this.#net.link(address, this.#pd.address).cut();
    this.#net.link(this.#pd.address, address).cut();
  }

  /** The store restarts at once with an empty disk, and waits to be added. */
  loseDisk(storeId: number): void {
    this.#world.note(`store ${storeId} restarts with an empty disk`);
    const machine = this.#machineOf(storeId);
    machine.die({ kind: 'kill' });
    machine.replaceDisk();
    this.#startStore(storeId, false);
  }

  /** Lets time pass. @throws Violation */
  async pass(ms: number, isDone: () => boolean = () => false): Promise<void> {
    await this.#world.run(ms, () => this.#violation !== undefined || isDone());
    if (this.#violation !== undefined) throw this.#violation;
  }

  /** Runs one command of the operator, and returns false if the cluster refuses it. @throws Violation */
  async attempt(what: string, call: (operator: SimOperator) => Promise<unknown>): Promise<boolean> {
    this.#world.note(`the operator tries to ${what}`);
    let isDone: boolean | undefined;
    call(this.#operator).then(
      () => (isDone = true),
      (error: unknown) => {
        isDone = false;
        if (error instanceof NokvError) this.#world.note(`the operator hears: ${error.message}`);
        else this.#fail(new Violation('typed-errors', `the operator ended with ${String(error)}`));
      },
    );
    await this.pass(CALL_MS_MAX, () => isDone !== undefined);
    return isDone === true;
  }

  /** Repeats a command until it succeeds. @throws Violation if it never does */
  async insist(what: string, call: (operator: SimOperator) => Promise<unknown>): Promise<void> {
    for (let i = 0; i < ATTEMPTS_MAX; i++) {
      if (await this.attempt(what, call)) return;
      await this.pass(RETRY_MS);
    }
    throw new Violation('progress', `the operator cannot ${what}`);
  }

  /** Kills every process of the drill. */
  close(): void {
    for (const machine of [this.#pd, this.#console, ...this.#stores.values()]) {
      if (machine.isRunning) machine.die({ kind: 'kill' });
    }
  }
}
