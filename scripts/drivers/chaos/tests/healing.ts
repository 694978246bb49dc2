/**
 * Each row of the healing table has a new cluster of three stores, one PD member and two regions, and one fault on
 * store 1.
 */

import { fileURLToPath } from 'node:url';
import { ClusterAdmin } from '../../../../src/library/client/admin/cluster-admin.js';
import { observedRegions } from '../../../../src/library/client/admin/cluster-status.js';
import { healthProblem } from '../../../../src/tools/diagnose/readiness.js';
import type { Cluster } from '../../../lib/cluster.js';
import { addressOf } from '../../../lib/proxy.js';
import { type Db, Load } from '../load.js';
import { NODE_FAULTS, type NodeFault } from '../node-faults.js';
import { check, codeOf, range, Run } from '../run.js';
import { Testbed } from '../testbed.js';

interface Settings {
  readonly faults: readonly (keyof typeof NODE_FAULTS)[];
  readonly roles: readonly ('leader' | 'follower')[];
  /** These three are in seconds. */
  readonly seconds: number;
  readonly limit: number;
  readonly healLimit: number;
}

/** `served_s` stays '-' if the clients were still waiting when the fault ended. */
type Row = Record<'served_s' | 'healthy_s' | 'writes' | 'result', string | number>;

const CLUSTER = {
  splitKeys: ['m'],
  proxied: 'all',
  storeFlags: ['--options', fileURLToPath(new URL('healing.toml', import.meta.url))],
  // The balancer would undo the choice of the leader.
  pdFlags: ['--no-balance'],
} as const;
const REPLICAS = 3;
/** How long the clients run before the fault. */
const WARM_UP_MS = 1_000;
/** A call that takes longer does not count as served. */
const SLOW_MS = 400;
const PAUSE_MS = 30;
/** The rows that are loaded first. They fill several memtables, so that every store has tables. */
const PAGES = 20;
const PAGE_ROWS = 100;

const secondsOf = (ms: number): number => Math.round(ms / 100) / 10;
const valueOf = (key: string): string => key.padEnd(500, key);
const pageOf = (page: number): string[] =>
  range(PAGE_ROWS).map((row) => `${page % 2 === 0 ? 'a' : 'z'}/loaded/${page}/${row}`);

export async function test(run: Run, settings: Settings): Promise<void> {
  const problems: string[] = [];
  for (const fault of settings.faults) {
    for (const role of settings.roles) {
      const name = `${fault} on a ${role}`;
      const row: Row = { served_s: '-', healthy_s: '-', writes: 0, result: 'FAILED' };
      run.table('healing')[name] = row;
      // Each row is a run of its own, so that its failure does not end the other rows.
      await Testbed.use(new Run(run.settings, run.home), CLUSTER, async (bed) => {
        const traffic = await setUp(bed, NODE_FAULTS[fault], role === 'leader' ? 1 : 2);
        await measure(bed, traffic, NODE_FAULTS[fault], settings, row);
      }).then(
        () => {
          row.result = 'ok';
          run.progress(`${name}: ok`);
        },
        (error: unknown) => {
          problems.push(`${name}: ${String(error)}`);
          run.progress(problems.at(-1)!);
        },
      );
    }
  }
  check(problems.length === 0, () => problems.join('\n'));
}

async function setUp(bed: Testbed, fault: NodeFault, leader: number): Promise<Traffic> {
  const { cluster, run } = bed;
  // The client learns the other stores from the victim, which so becomes its first choice for requests that any store
  // can answer.
  const traffic = new Traffic(run, await bed.connect({ addresses: cluster.addresses.slice(0, 1) }));
  for (const page of range(PAGES)) await traffic.write(pageOf(page));
  await fault.prepare?.(cluster, cluster.stores[0]!);
  await untilHealthy(bed);
  for (const { start } of await bed.regions()) {
    await run.until(`store ${leader} leads`, () => bed.moveLeader(start, leader));
  }
  traffic.start();
  await run.pause(WARM_UP_MS);
  return traffic;
}

async function measure(bed: Testbed, traffic: Traffic, fault: NodeFault, settings: Settings, row: Row): Promise<void> {
  const { cluster, run } = bed;
  const victim = cluster.stores[0]!;
  const struckMs = performance.now();
  await fault.strike(cluster, victim);
  const observing = run.pause(1000 * settings.seconds).then(() => {
    const sinceMs = traffic.servedSinceMs;
    // Clients that are still waiting have waited for at least the whole fault.
    if (sinceMs === undefined) return settings.seconds;
    return (row.served_s = secondsOf(Math.max(0, sinceMs - struckMs)));
  });
  observing.catch(run.fail);
  let endedMs = struckMs;
  if (fault.end !== undefined) {
    await observing;
    endedMs = performance.now();
    await fault.end(cluster, victim);
  }
  try {
    await untilHealthy(bed, 1000 * settings.healLimit);
    row.healthy_s = secondsOf(performance.now() - endedMs);
  } finally {
    // A lost write is the worse failure, so it replaces a timeout.
    await observing;
    row.writes = await traffic.verify();
  }
  check((await observing) < settings.limit, () => 'the clients were not served in time');
}

/** The client's calls. It connects before the fault, and keeps writing, reading and committing across both regions. */
class Traffic {
  readonly #db: Db;
  readonly #load: Load;
  /** The keys whose writes were acknowledged. No key is written twice. */
  readonly #acknowledged: string[] = [];
  /** When each worker began its current call. */
  readonly #begunMs = new Map<string, number>();
  /** When the last call ended that failed or was slow. */
  #lastBadMs = 0;

  constructor(run: Run, db: Db) {
    this.#db = db;
    this.#load = new Load(run, [], PAUSE_MS);
  }

  start(): void {
    this.#repeat('puts', (i) => this.write([`${i % 2 === 0 ? 'b' : 'y'}/put/${i}`]));
    this.#repeat('pairs', (i) => this.write([`c/pair/${i}`, `x/pair/${i}`]));
    this.#repeat('reads', (i) => this.#read(pageOf(i % PAGES)));
  }

  /** The time since which all calls have been served, or undefined if a slow one is still pending. */
  get servedSinceMs(): number | undefined {
    const isWaiting = [...this.#begunMs.values()].some((ms) => performance.now() - ms > SLOW_MS);
    return isWaiting ? undefined : this.#lastBadMs;
  }

  async write(keys: readonly string[]): Promise<void> {
    await this.#db.batch(keys.map((key) => ({ type: 'put', key, value: valueOf(key) })));
    this.#acknowledged.push(...keys);
  }

  /** Stops the workers, and reads every acknowledged row back. Returns their number. */
  async verify(): Promise<number> {
    await this.#load.stop();
    for (let at = 0; at < this.#acknowledged.length; at += PAGE_ROWS) {
      await this.#read(this.#acknowledged.slice(at, at + PAGE_ROWS));
    }
    return this.#acknowledged.length;
  }

  async #read(keys: readonly string[]): Promise<void> {
    const values = await this.#db.getMany(keys);
    const lost = keys.find((key, i) => values[i] !== valueOf(key));
    check(lost === undefined, () => `the acknowledged write of ${lost} is lost`);
  }

  #repeat(name: string, call: (i: number) => Promise<void>): void {
    this.#load.repeat(name, 'client', async (i) => {
      const begunMs = performance.now();
      this.#begunMs.set(name, begunMs);
      try {
        await call(i);
        if (performance.now() - begunMs > SLOW_MS) this.#lastBadMs = performance.now();
        return 'acknowledged';
      } catch (error) {
        // A store with a bad disk may answer with any of the product's errors.
        if (!codeOf(error).startsWith('NOKV_')) throw error;
        this.#lastBadMs = performance.now();
        return 'unknown';
      } finally {
        this.#begunMs.delete(name);
      }
    });
  }
}

async function untilHealthy({ run, cluster }: Testbed, limitMs = 120_000): Promise<void> {
  let problem = '';
  await run.until(
    () => `the cluster is healthy: ${problem}`,
    async () => (problem = await replicaProblem(cluster).catch(String)) === '',
    { limitMs, pollMs: 200 },
  );
}

/**
 * Returns '' if no node has an alarm, and every region has three voters with equal digests. The digests read every row,
 * so they also make a follower notice a corrupt block without waiting for its scrub.
 */
async function replicaProblem(cluster: Cluster): Promise<string> {
  const statuses = await cluster.statuses(cluster.stores);
  const problem = healthProblem(statuses);
  if (problem !== '') return problem;
  for (const [name, status] of statuses) {
    const [alarm] = status?.alarms ?? [];
    if (alarm !== undefined) return `${name} has the alarm ${alarm.kind}`;
  }
  const regions = observedRegions(statuses);
  for (const { regionId, best, replicas } of regions) {
    const voters = best.status.members.filter(
      ({ role, peerId }) => role === 'voter' && replicas.some(({ status }) => status.peerId === peerId),
    );
    const active = best.status.progress.filter(({ isActive }) => isActive);
    if (Math.min(voters.length, active.length) < REPLICAS) return `region ${regionId} lacks a voter`;
  }
  const { replicas } = await new ClusterAdmin(cluster.stores.map(addressOf)).digest();
  const bad = replicas.find((one) => one.problem !== '' || one.difference !== undefined);
  if (bad !== undefined) return `region ${bad.region} on store ${bad.storeId}: ${bad.problem || 'its rows differ'}`;
  return replicas.length === REPLICAS * regions.length ? '' : 'a replica has no digest';
}
