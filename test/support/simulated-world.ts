/**
 * Simulated machines in one process, connected by a simulated network. The worlds of several tests build on this class.
 */

import type { Env } from '../../src/base/env.js';
import type { InitialRegion } from '../../src/cluster/raftstore/region/initial-regions.js';
import { startJob } from '../../src/engine/jobs.js';
import type { SimPlatform } from '../../src/tools/sim/env/mem-fs.js';
import type { Link } from '../../src/tools/sim/net/link.js';
import { SimNet } from '../../src/tools/sim/net/sim-net.js';
import { Machine, type MachineOptions } from '../../src/tools/sim/world/machine.js';
import { World } from '../../src/tools/sim/world/world.js';
import { IS_ENCRYPTION_FORCED } from './encryption.js';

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
  /** The platform of the machines that are created from now on. */
  platform: SimPlatform = {};
  readonly #machines: Map<string, Machine>;
  readonly #clients: Env[];

  /** Creates a world from a seed, or shares the time, the network and the machines of another. */
  constructor(seed: number | SimulatedWorld, link = LINK) {
    const other = typeof seed === 'number' ? undefined : seed;
    this.world = typeof seed === 'number' ? new World(seed) : seed.world;
    this.world.isEncrypted ||= IS_ENCRYPTION_FORCED;
    this.net = other?.net ?? new SimNet(this.world, link);
    [this.#machines, this.#clients] = other ? [other.#machines, other.#clients] : [new Map<string, Machine>(), []];
  }

  /** Returns the machine with this address, and creates it on the first call. */
  machineAt(host: string, options: MachineOptions = { startJob }, name = host): Machine {
    const known = this.#machines.get(host);
    if (known !== undefined) return known;
    const machine = new Machine(this.world, this.net, name, host, {
      platform: this.platform,
      ...options,
    });
    this.#machines.set(host, machine);
    return machine;
  }

  /** Returns the environment of a client on a new machine. */
  clientEnv(): Env {
    const { env } = this.machineAt(`10.0.2.${this.#clients.length + 1}`).start();
    this.#clients.push(env);
    return env;
  }

  /** Cuts the links between a machine and some others in both directions, and returns them. */
  cut(one: Machine, others: readonly Machine[]): Link[] {
    const links = others.flatMap(({ address }) => [
      this.net.link(address, one.address),
      this.net.link(one.address, address),
    ]);
    for (const link of links) link.cut();
    return links;
  }

  /** Advances time by `ms`. */
  pass(ms: number): Promise<void> {
    return this.world.run(ms);
  }

  /** Resolves after `ms`, but does not advance time itself. */
  nap(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.world.at(this.world.nowUs + ms * 1000, undefined, 0, resolve);
    });
  }

  /** Advances time until `holds` returns true. Returns the elapsed milliseconds. */
  async until(holds: () => boolean, ms = 300_000): Promise<number> {
    const beganUs = this.world.nowUs;
    await this.world.run(ms, holds);
    if (!holds()) throw new Error(`the condition does not hold after ${ms} ms`);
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

/** Returns regions that are split at `cuts`, in ascending order. `storeIds` lists store ids. */
export function regionsCutAt(cuts: readonly (string | Uint8Array)[], storeIds: readonly number[]): InitialRegion[] {
  const bounds = [undefined, ...cuts.map((cut) => Buffer.from(cut)), undefined];
  return bounds.slice(1).map((end, i) => ({ regionId: i + 1, start: bounds[i], end, storeIds }));
}
