/** The cluster of a test, with its clients, its admin commands and the faults that strike one process. */

import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Redis, type RedisOptions } from 'ioredis';
import type { Env } from '../../../src/base/env.js';
import { ClusterAdmin } from '../../../src/library/client/admin/cluster-admin.js';
import { observedRegions } from '../../../src/library/client/admin/cluster-status.js';
import { type ClusterOptions, THIS_BUILD } from '../../lib/cluster-plan.js';
import { Cluster, type Node, QUIET_ENV } from '../../lib/cluster.js';
import { HOST, type NodeProxy } from '../../lib/proxy.js';
import { type Db, libraryOf } from './load.js';
import { NODE_FAULTS, type NodeFault } from './node-faults.js';
import { RedisConnection } from './redis.js';
import { check, codeOf, type Random, type Run, Violation } from './run.js';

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
  /** If the stores have proxies, that of store n has index n - 1. */
  readonly proxies: readonly NodeProxy[];
  readonly #random: Random;
  readonly #clients: Db[] = [];

  private constructor(run: Run, cluster: Cluster) {
    this.run = run;
    this.cluster = cluster;
    this.proxies = cluster.stores.flatMap(({ proxy }) => proxy ?? []);
    this.#random = run.random.fork();
  }

  /**
   * Runs `work` on a new cluster, and then kills the cluster. The run fails as soon as a process exits by itself. The
   * logs and workdirs are removed unless the run has failed.
   */
  static async use<T>(run: Run, options: ClusterOptions, work: (bed: Testbed) => Promise<T>): Promise<T> {
    const home = mkdtempSync(join(run.home, 'cluster-'));
    const cluster = await Cluster.start(home, { ...options, port: run.settings.port });
    const bed = new Testbed(run, cluster);
    const watch = setInterval(() => {
      if (cluster.problem !== undefined) run.fail(new Violation(cluster.problem));
    }, 100);
    try {
      check(cluster.problem === undefined, () => cluster.problem!);
      const result = await Promise.race([run.failed, work(bed)]);
      await cluster.stop('SIGKILL');
      check(cluster.problem === undefined, () => cluster.problem!);
      rmSync(home, { recursive: true });
      return result;
    } catch (error) {
      run.fail(error);
      throw error;
    } finally {
      clearInterval(watch);
      cluster.kill();
      for (const db of bed.#clients) void db.close();
    }
  }

  /** Connects with the client library of the checkout `build`. The client is closed when the cluster ends. */
  async connect({ build = THIS_BUILD, addresses = this.cluster.addresses, timeoutMs = 10_000 } = {}): Promise<Db> {
    const options = { keyEncoding: 'utf8', valueEncoding: 'utf8', timeoutMs } as const;
    const db = await this.run.retry('connect', () => libraryOf(build).connect(addresses, options));
    this.#clients.push(db);
    return db;
  }

  /**
   * Returns an ordinary ioredis client, which by default reconnects and resends. Its commands report the errors of its
   * connection.
   */
  redis(port: number, options: Omit<RedisOptions, 'replyMapping'> = {}): Redis {
    return new Redis(port, HOST, options).on('error', () => undefined);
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

  /**
   * Ends a process, and starts it again after a random time. Like the next two methods, it is a fault that always
   * strikes.
   */
  async restart(node: Node, signal: 'SIGKILL' | 'SIGTERM', awayMsMax = 1500): Promise<true> {
    await this.cluster.end(node, signal);
    await this.run.pause(this.#random.between(0, awayMsMax));
    await this.start(node);
    return true;
  }

  /** Kills and restarts the one of `nodes` that leads most regions. */
  async killLeader(nodes: readonly Node[], awayMsMax?: number): Promise<true> {
    return this.restart(await this.cluster.busiest(nodes), 'SIGKILL', awayMsMax);
  }

  /** Keeps a node frozen or partitioned for a random time. */
  async inflict(name: 'freeze' | 'cut-from-peers', node: Node, minMs: number, maxMs: number): Promise<true> {
    const fault: NodeFault = NODE_FAULTS[name];
    fault.strike(this.cluster, node);
    await this.run.pause(this.#random.between(minMs, maxMs));
    fault.end?.(this.cluster, node);
    return true;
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

  regionOf(key: string): Promise<Region> {
    return this.run.until(`a store reports the region of ${key}`, async () =>
      (await this.regions()).filter(({ start }) => start <= key).at(-1),
    );
  }

  /** The admin commands return false when the cluster refuses them. */
  split(key: string): Promise<boolean> {
    return this.#admin((admin) => admin.split(Buffer.from(key)));
  }

  merge(source: Region, target: Region): Promise<boolean> {
    return this.#admin((admin) => admin.merge(source.id, target.id));
  }

  async moveLeader(key: string, storeId: number): Promise<boolean> {
    const { id } = await this.regionOf(key);
    return this.#admin((admin) => admin.transferLeader(id, storeId));
  }

  async #admin(command: (admin: ClusterAdmin) => Promise<unknown>): Promise<boolean> {
    try {
      await command(new ClusterAdmin(this.cluster.addresses, { env: envWithout(this.proxies) }));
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
  const net = QUIET_ENV.net!;
  return {
    ...QUIET_ENV,
    net: {
      listen: (...args) => net.listen(...args),
      dial: (address, ...rest) => {
        const proxy = proxies.find(({ port }) => 'port' in address && port === address.port);
        return net.dial!(proxy === undefined ? address : { ...address, port: proxy.nodePort }, ...rest);
      },
    },
  };
}
