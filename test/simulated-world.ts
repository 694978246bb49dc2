/** Simulated machines in one process, connected by a simulated network. The worlds of several tests build on this class. */
import type { Env } from '../src/base/env.js';
import { startJob } from '../src/engine/jobs.js';
import type { InitialRegion } from '../src/raftstore/region/initial-regions.js';
import { Machine, type MachineOptions } from '../src/sim/world/machine.js';
import { SimNet } from '../src/sim/net/sim-net.js';
import { World } from '../src/sim/world/world.js';

const LINK = { delayUs: 100, jitterUs: 400, bytesPerUs: 100, lossPerMille: 0 };
/** Engine options for nodes that hold little data. */
export const ENGINE = {
  memtableBytes: 65_536,
  memtableCount: 3,
  cacheBytes: 262_144,
  compression: 'none',
} as const;

export class SimulatedWorld {
  readonly world: World;
  readonly net: SimNet;
  readonly #machines = new Map<string, Machine>();
  #clients = 0;

  constructor(seed: number, link = LINK) {
    this.world = new World(seed);
    this.net = new SimNet(this.world, link);
  }

  /** Returns the machine with this address, and creates it on the first call. */
  machineAt(host: string, options: MachineOptions = { startJob }): Machine {
    const known = this.#machines.get(host);
    if (known !== undefined) return known;
    const machine = new Machine(this.world, this.net, host, host, options);
    this.#machines.set(host, machine);
    return machine;
  }

  /** Returns the environment of a client on a new machine. */
  clientEnv(): Env {
    return this.machineAt(`10.0.2.${++this.#clients}`).start().env;
  }

  nap(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.world.at(this.world.nowUs + ms * 1000, undefined, 0, resolve);
    });
  }

  /** Advances time until `holds` returns true. Returns the elapsed milliseconds. */
  async until(holds: () => boolean, ms = 300_000): Promise<number> {
    const beganUs = this.world.nowUs;
    await this.world.run(ms, holds);
    if (!holds()) throw new Error(`not so after ${ms} ms`);
    return (this.world.nowUs - beganUs) / 1000;
  }

  /** Advances time until the promise settles. */
  async settled<T>(promise: Promise<T>, ms = 120_000): Promise<T> {
    let isSettled = false;
    const note = (): void => void (isSettled = true);
    promise.then(note, note);
    await this.world.run(ms, () => isSettled);
    if (!isSettled) throw new Error(`not settled after ${ms} ms`);
    return promise;
  }
}

/** Returns regions that are split at `cuts`, in ascending order. `members` lists store ids. */
export function regionsCutAt(cuts: readonly string[], members: readonly number[]): InitialRegion[] {
  const bounds = [undefined, ...cuts.map((cut) => Buffer.from(cut)), undefined];
  return bounds.slice(1).map((end, i) => ({ regionId: i + 1, start: bounds[i], end, members }));
}
