/**
 * The cross-version test: a cluster of the previous release is upgraded to this build, first all at once and then node
 * by node under load.
 */

import { cpSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { VERSIONS } from '../../../src/base/features.js';
import { type Node, THIS_BUILD } from '../../lib/cluster-plan.js';
import { RELEASES } from '../../lib/releases.mjs';
import { type Db, Load } from '../chaos/load.js';
import { startJournals } from '../chaos/redis-journals.js';
import { RedisConnection } from '../chaos/redis.js';
import { check, checkEqual, type Run } from '../chaos/run.js';
import { Testbed } from '../chaos/testbed.js';
import { CLUSTER, CUTS, startWorkloads } from '../chaos/workloads.js';
import { abandonLocks, checkLocksResolve, LOCK_CUTS } from './abandoned-locks.js';
import { checkSharedHistory } from './change-history.js';
import { IndexedRows } from './indexed-rows.js';
import { checkKeylessStoreIsRefused } from './keyless-store.js';
import { checkEmbedded, ClusterTarget } from './old-backups.js';
import { DATA_CUT, OldData } from './old-data.js';
import { checkRaisingIsRefused, operate } from './operator.js';
import { RedisData } from './redis-data.js';
import { checkMixedMembers } from './shared-workdir.js';

const TIMEOUT_MS = 30_000;
const HAS_NEWER_VERSION = RELEASES[0].clusterVersion < VERSIONS.cluster.newest;
/** This row compresses well, and its value goes to the value log. */
const LARGE = { key: 'new/large', value: 'compressible '.repeat(1000) };
type Release = 'old' | 'new';

interface Settings {
  readonly pauseMs: number;
  /** The least number of regions with which the cluster starts. */
  readonly regions: number;
  /** Ends the rolling upgrade while the cluster is mixed. */
  readonly isShort: boolean;
  /** Gives all nodes a key, and leaves out the steps before the rolling upgrade. */
  readonly isEncrypted: boolean;
  /** A built checkout of the old release. */
  readonly oldBuild: string;
}

export function test(run: Run, settings: Settings): Promise<void> {
  const cuts = [...CUTS, ...LOCK_CUTS, DATA_CUT];
  const length = Math.max(0, settings.regions - cuts.length - 1);
  const splitKeys = [...cuts, ...Array.from({ length }, (_, i) => `idle/${String(i).padStart(4, '0')}`)];
  const options = { ...CLUSTER, splitKeys, gateways: 2, build: settings.oldBuild };
  if (!settings.isEncrypted) return Testbed.use(run, options, (bed) => new UpgradeTest(bed, settings).run());
  const keyFile = join(run.home, 'data.key');
  writeFileSync(keyFile, `${'a1'.repeat(32)}\n`);
  return Testbed.use(run, { ...options, keyFile }, (bed) => new UpgradeTest(bed, settings).runEncrypted());
}

class UpgradeTest {
  readonly #settings: Settings;
  readonly #builds: Readonly<Record<Release, string>>;
  readonly #bed: Testbed;
  readonly #data: OldData;
  readonly #indexed = new IndexedRows('old');
  #load: Load | undefined;
  /**
   * Connections to the two gateways. The second gateway is upgraded first of all processes, and the first one after
   * most of them.
   */
  readonly #gateways: readonly [RedisConnection, RedisConnection];
  /** The Redis data that is changed during the upgrade, from each stage so far. */
  readonly #redisData: RedisData[] = [];

  constructor(bed: Testbed, settings: Settings) {
    this.#bed = bed;
    this.#settings = settings;
    this.#builds = { old: settings.oldBuild, new: THIS_BUILD };
    const [first, second] = bed.cluster.gateways.map(({ port }) => new RedisConnection(bed.run, port));
    this.#gateways = [first!, second!];
    this.#data = new OldData(bed.run, first!);
  }

  async run(): Promise<void> {
    const { cluster, run } = this.#bed;
    const target = new ClusterTarget(this.#bed);
    await this.#step('an embedded workdir and its change log are upgraded', () =>
      checkEmbedded(this.#bed, this.#builds.old),
    );
    await this.#step('the backups of an old follower are restored', () => this.#follow(target, 'old'));
    await this.#step('both releases resume a watch across the ingests of the other', () =>
      checkSharedHistory(run.home, this.#builds.old),
    );
    await this.#step('members of both releases share a workdir, and take it over', () =>
      checkMixedMembers(run.home, this.#builds.old),
    );
    await this.#step('the old release writes rows, TTL rows, Redis data and locks', () => this.#writeOldData());
    await this.#step('new nodes open the workdirs of a killed old cluster', () => this.#upgradeAllAtOnce());
    await this.#upgradeUnderLoad();
    await this.#step('a new follower continues the old target', () => this.#follow(target, 'new'));
    await cluster.stop();
    await this.#step('no node has logged an error', () => Promise.resolve(this.#checkLogs()));
  }

  /** A node whose background work fails, such as its flushes, still answers every call for a while. */
  #checkLogs(): void {
    const { cluster } = this.#bed;
    for (const node of cluster.all) {
      const lines = readFileSync(cluster.logOf(node), 'utf8').split('\n');
      const errors = lines.filter((line) => line.includes('"level":"error"'));
      check(errors.length === 0, () => `${node.name} has logged:\n${errors.slice(0, 5).join('\n')}`);
    }
  }

  async runEncrypted(): Promise<void> {
    await this.#step('the old release writes rows, TTL rows, Redis data and locks', () => this.#writeOldData());
    await this.#upgradeUnderLoad();
    await this.#step('a store without a key is refused', () => checkKeylessStoreIsRefused(this.#bed));
    await this.#bed.cluster.stop();
  }

  async #upgradeUnderLoad(): Promise<void> {
    const finish = await this.#step('old and new clients work with old nodes', () => this.#startLoad());
    const { isShort } = this.#settings;
    if (isShort) await this.#step('one process of each kind is upgraded under load', () => this.#upgradeOneOfEach());
    else await this.#upgradeAll();
    await this.#step('no write was lost or repeated', finish);
    await this.#step('no call of a client has failed', () => {
      const { failedCalls } = this.#load!;
      check(failedCalls.length === 0, () => `these calls have failed:\n${failedCalls.join('\n')}`);
      return Promise.resolve();
    });
    await this.#step('new gateways read all Redis data', async () => {
      await this.#data.verifyRedis();
      await this.#verifyRedisData();
    });
    if (!isShort) await this.#step('an old gateway changes the data of new ones', () => this.#tryOldGateway());
    await this.#step('the old data is whole', () => this.#verifyOldData());
  }

  async #upgradeAll(): Promise<void> {
    await this.#step('nodes are upgraded one by one under load', () => this.#upgradeAllButOne());
    await this.#step('the last store is upgraded, and the version cannot be raised before that', () =>
      this.#upgradeLastStore(),
    );
    await this.#step('a store and a PD member go back to the old release', () => this.#goBack());
    if (HAS_NEWER_VERSION) {
      await this.#step('the version is raised, and old nodes are refused', async () => {
        await this.#raiseVersion();
        await this.#refuseOldNodes();
      });
    }
    await this.#step('Redis data of all stages is changed at the new version', () => this.#changeRedisData('new', 'b'));
  }

  async #upgradeOneOfEach(): Promise<void> {
    const { cluster } = this.#bed;
    for (const node of [cluster.gateways[1]!, cluster.stores[0]!, cluster.pds[0]!]) await this.#replace(node, 'new');
    await this.#splitAndMerge(1);
  }

  async #step<T>(name: string, work: () => Promise<T>): Promise<T> {
    const { run } = this.#bed;
    run.note(name);
    run.table('steps')[name] = { result: 'FAILED' };
    const result = await work();
    run.table('steps')[name] = { result: 'passed' };
    return result;
  }

  #follow(target: ClusterTarget, release: Release): Promise<void> {
    return this.#withClient(release, (db) => target.follow(this.#builds[release], db));
  }

  #connect(release: Release): Promise<Db> {
    return this.#bed.connect({ build: this.#builds[release], timeoutMs: TIMEOUT_MS });
  }

  async #withClient<T>(release: Release, work: (db: Db) => Promise<T>): Promise<T> {
    const db = await this.#connect(release);
    const result = await work(db);
    await db.close();
    return result;
  }

  async #writeOldData(): Promise<void> {
    await this.#addRedisData('released');
    await this.#withClient('old', (db) => this.#data.write(db));
    await this.#withClient('old', (db) =>
      this.#bed.run.retry('writing indexed rows', () => this.#indexed.write(db, 0)),
    );
    await abandonLocks(this.#bed, this.#builds.old);
  }

  async #addRedisData(prefix: string): Promise<void> {
    const data = new RedisData(prefix);
    await data.write(this.#gateways[1]);
    this.#redisData.push(data);
  }

  /**
   * Writes further keys under `prefix`, changes all keys and renames them to begin with `renamed`, and reads them at
   * both gateways.
   */
  async #changeRedisData(prefix: string, renamed: string): Promise<void> {
    await this.#addRedisData(prefix);
    for (const [i, data] of this.#redisData.entries()) await data.change(this.#gateways[(i + 1) % 2]!, renamed);
    await this.#verifyRedisData();
  }

  async #verifyRedisData(): Promise<void> {
    for (const data of this.#redisData) {
      await Promise.all(this.#gateways.map((gateway) => data.verify(gateway)));
    }
  }

  async #verifyOldData(): Promise<void> {
    for (const release of ['new', 'old'] as const) {
      await this.#withClient(release, async (db) => {
        await checkLocksResolve((key) => this.#bed.run.retry(`reading ${key}`, () => db.get(key)));
        await this.#data.verify(db);
        await this.#bed.run.retry('reading the indexes', () => this.#indexed.verify(db));
      });
    }
    await this.#data.verifyRedis();
  }

  /**
   * The workdirs are then restored from a copy, so that the rolling upgrade also begins with what only the old release
   * wrote.
   */
  async #upgradeAllAtOnce(): Promise<void> {
    const { cluster } = this.#bed;
    const workdirs = cluster.nodes.map((node) => cluster.workdirOf(node));
    await cluster.stop('SIGKILL');
    for (const workdir of workdirs) cpSync(workdir, `${workdir}.old`, { recursive: true });
    await this.#startAll('new');
    await this.#verifyOldData();
    await cluster.stop('SIGKILL');
    for (const workdir of workdirs) {
      rmSync(workdir, { recursive: true });
      renameSync(`${workdir}.old`, workdir);
    }
    await this.#startAll('old');
  }

  async #startAll(release: Release): Promise<void> {
    for (const node of this.#bed.cluster.all) {
      node.build = this.#builds[release];
      await this.#bed.start(node);
    }
    await this.#bed.untilReady();
  }

  async #startLoad(): Promise<() => Promise<void>> {
    const clients = [];
    for (const release of ['old', 'new'] as const) {
      clients.push({
        name: `${release} release`,
        db: await this.#connect(release),
        isHasty: false,
      });
    }
    this.#load = new Load(this.#bed.run, clients, this.#settings.pauseMs);
    const ports = this.#bed.cluster.gateways.map(({ port }) => port);
    const verifyJournals = startJournals(this.#load, ports);
    const finish = await startWorkloads(this.#load, clients[0]!.db, ports[0]!, ['scan', 'count', 'view']);
    return () => finish().then(verifyJournals);
  }

  /**
   * Restarts one process from the given release, and waits until old and new clients have made progress in every
   * workload.
   */
  async #replace(node: Node, release: Release, signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    this.#bed.run.note(`  ${node.name}: ${signal}, then the ${release} release`);
    await this.#bed.cluster.end(node, signal);
    node.build = this.#builds[release];
    await this.#bed.start(node);
    await this.#bed.untilReady();
    await this.#load!.untilProgress();
  }

  /** Old and new stores both lead regions on the way, and regions split and merge while the releases are mixed. */
  async #upgradeAllButOne(): Promise<void> {
    const { cluster, run, gateway } = this.#bed;
    await this.#replace(cluster.gateways[1]!, 'new');
    await this.#replace(cluster.stores[0]!, 'new');
    await this.#splitAndMerge(1);
    const others = run.random.shuffled([cluster.stores[1]!, ...cluster.pds]);
    for (const [i, node] of others.entries()) await this.#replace(node, 'new', i % 2 === 0 ? 'SIGKILL' : 'SIGTERM');
    await this.#splitAndMerge(3);
    await this.#changeRedisData('mixed', 'y');
    await this.#replace(gateway, 'new');
  }

  /**
   * Makes a store the leader of the region with the primary keys of the counter pairs, splits that region, and merges
   * it again.
   */
  async #splitAndMerge(storeId: number): Promise<void> {
    const bed = this.#bed;
    const key = 'counter/a/18';
    const isSplit = async (): Promise<boolean> => (await bed.regionOf(key)).start === key;
    await bed.run.until(`store ${storeId} leads`, () => bed.moveLeader(key, storeId));
    await bed.run.until('the region has split', async () => (await isSplit()) || bed.split(key));
    await this.#load!.untilProgress();
    await bed.run.until('the regions have merged', async () => {
      return !(await isSplit()) || bed.merge(await bed.regionOf(key), await bed.regionOf('counter/a/17'));
    });
  }

  async #upgradeLastStore(): Promise<void> {
    const store = this.#bed.cluster.stores[2]!;
    if (HAS_NEWER_VERSION) await checkRaisingIsRefused(this.#bed, store);
    await this.#replace(store, 'new');
  }

  /** The workdirs now hold everything that new nodes write before the version is raised. */
  async #goBack(): Promise<void> {
    const { cluster, run } = this.#bed;
    const [store, pd] = [cluster.stores[0]!, await cluster.busiest(cluster.pds)];
    await this.#withClient('new', (db) => run.retry('writing a large row', () => db.put(LARGE.key, LARGE.value)));
    await this.#replace(pd, 'old');
    if (HAS_NEWER_VERSION) await checkRaisingIsRefused(this.#bed, pd);
    await this.#replace(store, 'old');
    await run.until('the old store leads', () => this.#bed.moveLeader(LARGE.key, 1));
    const value = await this.#withClient('old', (db) => run.retry('reading the large row', () => db.get(LARGE.key)));
    checkEqual(value, LARGE.value, 'the large row on the old store');
    await this.#splitAndMerge(1);
    await this.#replace(store, 'new');
    await this.#replace(pd, 'new');
  }

  async #raiseVersion(): Promise<void> {
    const { version } = await operate(this.#bed, 'upgrade');
    checkEqual(version, VERSIONS.cluster.newest, 'the cluster version after the upgrade');
  }

  async #refuseOldNodes(): Promise<void> {
    const { cluster } = this.#bed;
    await this.#load!.untilProgress();
    await Promise.all([cluster.stores[1]!, cluster.pds[1]!].map((node) => this.#checkOldNodeExits(node)));
    await this.#bed.untilReady();
    await this.#load!.untilProgress();
  }

  /** The old release must refuse the workdir and leave it intact, so that the new release can open it again. */
  async #checkOldNodeExits(node: Node): Promise<void> {
    const { cluster, run } = this.#bed;
    await cluster.end(node, 'SIGTERM');
    const logBytes = statSync(cluster.logOf(node)).size;
    node.build = this.#builds.old;
    const child = cluster.run(node, ['--json'], true);
    await run.until(`the old release exits on the workdir of ${node.name}`, () => node.process === undefined);
    const log = readFileSync(cluster.logOf(node)).subarray(logBytes).toString();
    check(
      child.exitCode !== 0 && log.includes('NOKV_FORMAT'),
      () => `${node.name} exited with status ${child.exitCode}: ${log}`,
    );
    node.build = this.#builds.new;
    await this.#bed.start(node);
  }

  async #tryOldGateway(): Promise<void> {
    const { cluster, gateway } = this.#bed;
    await cluster.end(gateway, 'SIGTERM');
    gateway.build = this.#builds.old;
    await this.#bed.start(gateway);
    await this.#changeRedisData('returned', 'c');
  }
}
