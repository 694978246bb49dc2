/** A simulated cluster whose clocks a test can set, and whose nodes it can restart in any order. */

import { connectWithEnv, type TypedClient } from '../../../src/library/client/index.js';
import type { PdMemberOptions } from '../../../src/server/pd/member.js';
import { WORLD_START_MS } from '../../../src/tools/sim/world/world.js';
import { type NodeName, SimulatedCluster, timesOf } from '../../support/simulated-cluster.js';
import { regionsCutAt } from '../../support/simulated-world.js';

const times = timesOf(100);

export class TimeWorld extends SimulatedCluster {
  readonly all: readonly NodeName[];
  #pdDisks = 0;

  /** `homes` lists the stores of a single region without PD, or those of the two regions below and from "m" with PD. */
  constructor(seed: number, homes: readonly (readonly number[])[]) {
    const [stores, hasPd] = [[...new Set(homes.flat())], homes.length > 1];
    const regions = regionsCutAt(hasPd ? ['m'] : [], []).map((region, i) => {
      return { ...region, storeIds: homes[i] ?? [] };
    });
    super({ seed, stores, regions, times, pdSize: hasPd ? 1 : 0, pd: { times } });
    this.all = hasPd ? ['pd', ...stores] : stores;
  }

  /** The true time of day. */
  get nowMs(): number {
    return Math.floor(WORLD_START_MS + this.world.nowUs / 1000);
  }

  /** Starts the new cluster, PD first, and returns a client of it. */
  async begin(): Promise<TypedClient<string, string>> {
    await this.settled(Promise.all([...this.firstStartsOfPd(), ...this.firstStartsOfStores()]));
    const options = { keyEncoding: 'utf8', valueEncoding: 'utf8', timeoutMs: 5_000 } as const;
    const db = await this.settled(connectWithEnv(this.clientEnv(), this.addresses, options));
    await this.settled(db.getMany(['a', 'z']));
    return db;
  }

  override startPd(own: Partial<PdMemberOptions> = {}) {
    return super.startPd({ workdir: `/pd-${this.#pdDisks}`, ...own });
  }

  /** Starts PD on an empty workdir. */
  async rebuildPd(servesWithoutReports = false): Promise<void> {
    this.#pdDisks++;
    await this.settled(this.startPd({ isFirstStart: true, servesWithoutReports }));
  }

  killAll(nodes = this.all): void {
    for (const node of nodes) this.kill(node);
  }

  jumpClocks(nodes: readonly NodeName[], ms: number): void {
    for (const node of nodes) this.machine(node).jumpClock(ms);
  }
}
