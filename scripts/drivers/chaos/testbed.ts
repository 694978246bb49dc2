/** The cluster of a chaos or upgrade test: three stores behind proxies, three PD members and Redis gateways, with small regions. */
import type { Env } from '../../../src/base/env.js';
import { REGION_BYTES_MIN } from '../../../src/base/limits.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { type AdminOptions, ClusterAdmin } from '../../../src/client/admin/cluster-admin.js';
import { observedRegions } from '../../../src/client/admin/cluster-status.js';
import { Cluster, type Node } from '../../lib/cluster.js';
import type { NodeProxy } from '../../lib/proxy.js';
import { RedisConnection } from './redis.js';
import { codeOf, type Run, Violation } from './run.js';

export interface Region {
  readonly id: number;
  /** The first key, with one character for each byte. */
  readonly start: string;
  /** The id of the store that leads the region, or 0. */
  readonly leader: number;
  readonly hasLocks: boolean;
}

/** A node may refuse an admin command while a region elects a leader, splits, merges or catches up. */
const REFUSALS = new Set([
  'NOKV_TIMEOUT',
  'NOKV_BUSY',
  'NOKV_EPOCH',
  'NOKV_NOT_LEADER',
  'NOKV_NOT_FOUND',
  'NOKV_INVALID',
  'NOKV_REFUSED',
  'NOKV_UNHEALTHY',
  'NOKV_PROPOSAL_DROPPED',
  'NOKV_IO',
]);

export class Testbed {
  readonly run: Run;
  readonly cluster: Cluster;
  /** The proxy of store n has index n - 1. */
  readonly proxies: readonly NodeProxy[];
  readonly #adminOptions: AdminOptions;

  private constructor(run: Run, cluster: Cluster, proxies: readonly NodeProxy[]) {
    this.run = run;
    this.cluster = cluster;
    this.proxies = proxies;
    this.#adminOptions = { env: envWithout(proxies) };
    setInterval(() => {
      if (cluster.problem !== undefined) run.fail(new Violation(cluster.problem));
    }, 100).unref();
  }

  static async start(
    run: Run,
    home: string,
    port: number | undefined,
    cuts: readonly string[],
    build: string,
    gateways = 1,
    prepareWorkdir?: (workdir: string) => void,
  ): Promise<Testbed> {
    const cluster = await Cluster.start(home, {
      build,
      port,
      splitKeys: cuts,
      pdMembers: 3,
      regionBytes: REGION_BYTES_MIN,
      gateways,
      proxied: 'stores',
      prepareWorkdir,
    });
    const proxies = cluster.stores.map((store) => store.proxy!);
    return new Testbed(run, cluster, proxies);
  }

  /** The first gateway. */
  get gateway(): Node {
    return this.cluster.gateways[0]!;
  }

  /** Starts a stopped process. A gateway exits when no store answers, so its start waits for one. */
  async start(node: Node): Promise<void> {
    await this.run.pause(0);
    if (this.cluster.gateways.includes(node)) {
      await this.run.until('a store answers', async () => {
        const statuses = await this.cluster.statuses(this.cluster.stores);
        return [...statuses.values()].some((status) => status !== undefined);
      });
    }
    this.cluster.run(node);
  }

  /** Resolves when all regions have leaders and the gateways answer. */
  async untilReady(): Promise<void> {
    await this.cluster.untilReady();
    for (const { port } of this.cluster.gateways) {
      const connection = new RedisConnection(this.run, port);
      await connection.retry((redis) => redis.ping());
      connection.close();
    }
  }

  /** The regions in key order. */
  async regions(): Promise<Region[]> {
    const seen = observedRegions(await this.cluster.statuses(this.cluster.stores));
    const regions = seen
      .map(({ best }) => best.status)
      .filter(({ role }) => role !== 'waiting' && role !== 'removed')
      .map(({ regionId, start, leaderStore, oldestLock }) => ({
        id: regionId,
        start: Buffer.from(start ?? []).toString('latin1'),
        leader: leaderStore,
        hasLocks: oldestLock > 0,
      }));
    return regions.sort((a, b) => (a.start < b.start ? -1 : 1));
  }

  async regionOf(key: string): Promise<Region> {
    let region: Region | undefined;
    await this.run.until(`a store reports the region of ${key}`, async () => {
      region = (await this.regions()).filter(({ start }) => start <= key).at(-1);
      return region !== undefined;
    });
    return region!;
  }

  /** The admin commands return false when the cluster refuses them. */
  split(key: string): Promise<boolean> {
    return this.#admin(
      new ClusterAdmin(this.cluster.addresses, this.#adminOptions).split(Buffer.from(key)),
    );
  }

  merge(source: Region, target: Region): Promise<boolean> {
    return this.#admin(
      new ClusterAdmin(this.cluster.addresses, this.#adminOptions).merge(source.id, target.id),
    );
  }

  async moveLeader(key: string, storeId: number): Promise<boolean> {
    const { id } = await this.regionOf(key);
    return this.#admin(
      new ClusterAdmin(this.cluster.addresses, this.#adminOptions).transferLeader(id, storeId),
    );
  }

  async #admin(command: Promise<unknown>): Promise<boolean> {
    try {
      await command;
      return true;
    } catch (error) {
      if (!REFUSALS.has(codeOf(error))) throw error;
      this.run.note(`  refused: ${String(error)}`);
      return false;
    }
  }
}

/** An environment whose connections bypass the proxies, so that admin commands work while clients are cut off. */
function envWithout(proxies: readonly NodeProxy[]): Env {
  const env = createNodeEnv();
  const net = env.net!;
  return {
    ...env,
    log: { write: () => undefined },
    net: {
      listen: (...args) => net.listen(...args),
      dial: (address, ...rest) => {
        const proxy = proxies.find(({ port }) => 'port' in address && port === address.port);
        return net.dial!(
          proxy === undefined ? address : { ...address, port: proxy.nodePort },
          ...rest,
        );
      },
    },
  };
}
