/** The faults of the chaos test. */

import type { NodeProxy } from '../../lib/proxy.js';
import { isStopped } from '../../lib/stopped.js';
import { ACCOUNTS } from './bank.js';
import { COUNTER_CUT } from './counters.js';
import type { DiskImages } from './disk-images.js';
import type { Fault } from './inject.js';
import type { Load } from './load.js';
import { padded, type Random } from './run.js';
import type { Testbed } from './testbed.js';
import { CUTS } from './workloads.js';

export const TIMEOUTS_MS = { short: 300, medium: 5000, long: 30_000 };
/** Delayed replies keep many transactions in each step of their commit when a fault strikes. */
const REPLY_DELAY_MS = 200;
/** The merge fault reduces the number of regions to this, so that it stays bounded in a long run. */
const REGIONS_MAX = 12;

export class Faults {
  readonly kinds: Record<string, Fault> = {
    'lost replies': () => this.#loseReplies(),
    'lost replies during a split': () => this.#loseRepliesDuringSplit(),
    'short timeouts': () => this.#outlastShortTimeouts(),
    split: () => this.#split(),
    merge: () => this.#merge(),
    'store killed': () => this.#bed.killLeader(this.#bed.cluster.stores),
    'PD leader killed': () => this.#bed.killLeader(this.#bed.cluster.pds),
    'gateway killed': () => this.#bed.restart(this.#bed.gateway, 'SIGKILL'),
    'orderly restart': () => this.#bed.restart(this.#random.pick(this.#bed.cluster.all), 'SIGTERM'),
    'all killed, random order': () => this.#killAll(),
    'all killed, PD back last': () => this.#killAllWithPdLast(),
  };
  readonly #bed: Testbed;
  readonly #load: Load;
  readonly #random: Random;
  #splits = 0;

  /** `disks` holds the workdirs. Without it, there is no power loss. */
  constructor(bed: Testbed, load: Load, disks?: DiskImages) {
    if (disks !== undefined) this.kinds['power loss'] = () => this.#losePower(disks);
    this.#bed = bed;
    this.#load = load;
    this.#random = bed.run.random.fork();
  }

  #pause(minMs: number, maxMs = minMs): Promise<void> {
    return this.#bed.run.pause(this.#random.between(minMs, maxMs));
  }

  /** Delays the replies of these stores for a while, and then discards them. Returns true if a reply was lost. */
  async #mute(proxies: readonly NodeProxy[], muteMs: number): Promise<boolean> {
    const lost = (): number => proxies.reduce((sum, proxy) => sum + proxy.lostReplies, 0);
    for (const proxy of proxies) proxy.delayMs = REPLY_DELAY_MS;
    await this.#pause(800, 1200);
    const before = lost();
    for (const proxy of proxies) proxy.mute();
    await this.#pause(muteMs);
    return lost() > before;
  }

  async #loseReplies(): Promise<boolean> {
    const proxies = this.#random.shuffled(this.#bed.proxies).slice(this.#random.below(3));
    const hasStruck = await this.#mute(proxies, this.#random.between(300, 1500));
    this.#bed.cluster.heal();
    return hasStruck;
  }

  /**
   * Commits lose their replies. While the clients are cut off, the primary keys of the counter pairs move to a new
   * region on another store. The clients then reach only the old leader until their calls time out. They must report
   * `unknown` and leave the secondaries alone.
   */
  async #loseRepliesDuringSplit(): Promise<boolean> {
    const bed = this.#bed;
    const [near, far] = this.#random.shuffled([1, 2, 3]) as [number, number];
    // Each key sorts after the previous one and before all counter rows.
    const key = `counter/-${padded(++this.#splits, 6)}`;
    for (const row of [key, COUNTER_CUT]) await bed.moveLeader(row, near);
    const hasLost = await this.#mute(bed.proxies, 300);
    const timedOut = this.#pause(TIMEOUTS_MS.medium);
    timedOut.catch(() => undefined);
    for (const proxy of bed.proxies) proxy.refuse();
    const hasMoved = (await bed.split(key)) && (await bed.moveLeader(key, far));
    bed.proxies[near - 1]!.heal();
    await timedOut;
    this.#bed.cluster.heal();
    return hasLost && hasMoved;
  }

  /** One reply arrives within the short timeout, but two in a row do not. */
  async #outlastShortTimeouts(): Promise<boolean> {
    const before = this.#load.hastyTimeouts;
    for (const proxy of this.#bed.proxies) proxy.delayMs = this.#random.between(160, 290);
    await this.#pause(1500, 2500);
    this.#bed.cluster.heal();
    return this.#load.hastyTimeouts > before;
  }

  async #split(): Promise<boolean> {
    const random = this.#random;
    const keys = [
      random.pick(ACCOUNTS),
      `counter/${random.pick(['a', 'z'])}/${padded(random.below(36))}`,
      `lease/${random.below(3)}`,
      `redis/${random.pick(['a', 'z'])}/${random.below(6)}`,
      `scan/z/${padded(random.below(this.#splits + 3), 5)}/filler/${padded(random.below(120), 3)}`,
    ];
    const taken = new Set((await this.#bed.regions()).map(({ start }) => start));
    let hasStruck = false;
    for (const key of random.shuffled(keys.filter((one) => !taken.has(one))).slice(0, 2)) {
      if (await this.#bed.split(key)) hasStruck = true;
    }
    return hasStruck;
  }

  /** Merges regions into their left neighbours, but never across a boundary that a workload needs. */
  async #merge(): Promise<boolean> {
    let hasStruck = false;
    for (let left = 4; left > 0; left--) {
      const regions = await this.#bed.regions();
      if (hasStruck && regions.length <= REGIONS_MAX) break;
      const sources = regions.slice(1).filter(({ start }) => !CUTS.includes(start));
      if (sources.length === 0) {
        await this.#split();
        continue;
      }
      const source = this.#random.pick(sources);
      if (await this.#bed.merge(source, regions[regions.indexOf(source) - 1]!)) hasStruck = true;
    }
    return hasStruck;
  }

  async #killAll(): Promise<boolean> {
    const { cluster } = this.#bed;
    for (const node of this.#random.shuffled(cluster.all)) {
      await cluster.end(node, 'SIGKILL');
      await this.#pause(0, 200);
    }
    await this.#startAll();
    return true;
  }

  /**
   * All machines lose what they have not synced. No disk is copied until all processes have stopped and can acknowledge
   * nothing more.
   */
  async #losePower(disks: DiskImages): Promise<boolean> {
    const { cluster, run } = this.#bed;
    await this.#pause(0, 1000);
    for (const node of cluster.all) node.process!.kill('SIGSTOP');
    await run.until('all processes have stopped', () => cluster.all.every((node) => isStopped(node.process!.pid!)));
    await disks.copy(run);
    await Promise.all(cluster.all.map((node) => cluster.end(node, 'SIGKILL')));
    disks.restore();
    await this.#startAll();
    return true;
  }

  async #startAll(): Promise<void> {
    const { cluster, gateway } = this.#bed;
    const starts = cluster.all.map(async (node) => {
      await this.#pause(0, node === gateway ? 1000 : 2500);
      await this.#bed.start(node);
    });
    await Promise.all(starts);
  }

  /**
   * The gateway and the clients survive with commits in doubt, and retry them at stores that have not reached PD yet.
   */
  async #killAllWithPdLast(): Promise<boolean> {
    const { cluster, run, proxies } = this.#bed;
    const hasLost = await this.#mute(proxies, 200);
    await Promise.all(cluster.nodes.map((node) => cluster.end(node, 'SIGKILL')));
    this.#bed.cluster.heal();
    await this.#pause(0, 2000);
    for (const store of this.#random.shuffled(cluster.stores)) await this.#bed.start(store);
    await run.until('the stores have elected leaders without PD', async () => {
      const regions = await this.#bed.regions();
      return regions.length > 0 && regions.every(({ leader }) => leader !== 0);
    });
    await this.#pause(1000, 2000);
    for (const pd of this.#random.shuffled(cluster.pds)) await this.#bed.start(pd);
    return hasLost;
  }
}
