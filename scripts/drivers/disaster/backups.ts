/** Backs up and follows a cluster under splits and kills, loses all its disks, and restores each backup and random points in time. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { ClusterAdmin } from '../../../src/client/admin/cluster-admin.js';
import { freePorts } from '../../../test/port-blocks.js';
import { type Cluster, withCluster } from '../../lib/cluster.js';
import { HOST } from '../../lib/proxy.js';
import { check, codeOf, range } from '../chaos/run.js';
import { Bank, CUTS, type Moment } from './bank.js';
import type { Started } from './commands.js';
import type { Drill } from './drill.js';

/** A state that can be restored. */
interface Point extends Moment {
  /** The flags of `backup restore` that select it. */
  readonly flags: readonly [string, string];
}

interface Listing {
  readonly backups: readonly { readonly id: number }[];
  readonly log?: { readonly windows: readonly { readonly from: string; readonly to: string }[] };
}

/** Timestamps may be up to a second ahead of the clocks. */
const CLOCK_SLACK_MS = 1100;
const LOST_MS_MAX = 5000;
/** The clusters that are restored into, in turn. */
const SHAPES = [
  { stores: 3, pdMembers: 1 },
  { stores: 1, pdMembers: 0 },
  { stores: 1, pdMembers: 1 },
] as const;

export class BackupDrill {
  readonly #drill: Drill;
  readonly #target: string;
  readonly #bank: Bank;
  readonly #points: Point[] = [];
  #follower: Started | undefined;

  constructor(drill: Drill) {
    this.#drill = drill;
    this.#target = join(drill.home, 'backups');
    this.#bank = new Bank(drill.run);
  }

  /** Returns the lines of the summary. */
  async run(): Promise<string[]> {
    const { settings, commands, run } = this.#drill;
    const options = { stores: settings.stores, gateways: 1, port: settings.port };
    const lostAtMs = await withCluster(options, (cluster) => this.#backUp(cluster));
    await commands.call(['backup', 'verify', '--from', this.#target]);
    const windows = await this.#windows();
    const times = windows.flatMap(([fromMs, toMs]) =>
      range(Math.ceil((toMs - fromMs) / 10)).map((i) => fromMs + 10 * i),
    );
    const atTimes = range(settings.points).map(() => pointAt(run.random.pick(times)));
    for (const [i, point] of [...this.#points, ...atTimes].entries()) {
      await this.#restoreWorkdir(point);
      await this.#restoreCluster(point, SHAPES[i % SHAPES.length]!);
    }
    await this.#prune();
    const firstLostMs = await this.#restoreWorkdir(pointAt(windows.at(-1)![1]));
    const lostMs = Math.max(0, lostAtMs - firstLostMs);
    check(lostMs <= LOST_MS_MAX, () => `the loss of all disks cost ${lostMs} ms of writes`);
    return [
      `${this.#points.length} backups and ${atTimes.length} points in time of ${this.#bank.acknowledged} transfers are exact`,
      `the log covers ${(times.length / 100).toFixed(1)} s in ${windows.length} windows; the loss of all disks cost ${lostMs} ms of writes`,
    ];
  }

  /** Returns the time at which the cluster and its follower were lost. */
  async #backUp(cluster: Cluster): Promise<number> {
    const { settings, commands, run } = this.#drill;
    const where = ['--cluster', cluster.addresses.join(','), '--to', this.#target];
    await this.#bank.start(cluster.addresses, cluster.gateways[0]!.port);
    await this.#restartFollower(where);
    const admin = new ClusterAdmin(cluster.addresses);
    for (const i of range(settings.backups)) {
      const split = admin.split(Buffer.from(run.random.pick(CUTS))).catch((error: unknown) => {
        if (!codeOf(error).startsWith('NOKV_')) throw error;
      });
      if (i % 2 === 1) cluster.killLeader(run.random.below(2000));
      const fromMs = Date.now();
      const { id } = await commands.callAfterKills<{ id: number }>('create', [
        'backup',
        'create',
        ...where,
      ]);
      run.note(`backup ${id}`);
      this.#points.push({ flags: ['--id', String(id)], fromMs, toMs: Date.now() });
      await split;
      if (settings.kills > 0) await this.#restartFollower(where);
    }
    await cluster.untilKilled();
    await this.#untilCovered();
    await run.pause(run.random.below(2000));
    const lostAtMs = Date.now();
    const stopped = this.#bank.stop();
    await Promise.all([
      commands.kill('follow', this.#follower!),
      ...cluster.nodes.map((node) => cluster.end(node, 'SIGKILL')),
    ]);
    await stopped;
    return lostAtMs;
  }

  /** Kills the follower if there is one, and starts another. The first one is awaited, because it takes a full backup. */
  async #restartFollower(where: readonly string[]): Promise<void> {
    const { commands, run } = this.#drill;
    const earlier = this.#follower;
    if (earlier !== undefined) await commands.kill('follow', earlier);
    this.#follower = commands.start(['backup', 'follow', ...where]);
    void this.#follower.ended.then(({ status, errors }) => {
      if (status !== null) run.fail(new Error(`follow ended with status ${status}: ${errors}`));
    });
    if (earlier === undefined) await this.#untilCovered();
  }

  async #untilCovered(): Promise<void> {
    const nowMs = Date.now();
    await this.#drill.run.until('the log covers the present', async () => {
      const windows = await this.#windows().catch(() => []);
      return (windows.at(-1)?.[1] ?? 0) >= nowMs;
    });
  }

  #list(): Promise<Listing> {
    return this.#drill.commands.call<Listing>(['backup', 'list', '--from', this.#target]);
  }

  async #windows(): Promise<[fromMs: number, toMs: number][]> {
    const windows = (await this.#list()).log?.windows ?? [];
    return windows.map(({ from, to }) => [Date.parse(from), Date.parse(to)]);
  }

  /** Removes the backups one by one. Those that stay must be unharmed. */
  async #prune(): Promise<void> {
    const { commands } = this.#drill;
    for (let keep = (await this.#list()).backups.length - 1; keep >= 1; keep--) {
      await commands.callAfterKills('prune', [
        'backup',
        'prune',
        '--from',
        this.#target,
        '--keep',
        `${keep}`,
      ]);
      await commands.call(['backup', 'verify', '--from', this.#target]);
    }
  }

  /** Returns what `Bank.audit` returns. */
  async #restoreWorkdir(point: Point): Promise<number> {
    const { commands, run, home } = this.#drill;
    const what = `the workdir of ${point.flags.join(' ')}`;
    run.note(what);
    const workdir = join(home, 'restored');
    const args = ['backup', 'restore', '--from', this.#target, ...point.flags, '--to', workdir];
    await commands.callAfterKills('restore into a workdir', args);
    const [port] = (await freePorts(1)) as [number];
    const gateway = commands.start(['redis', '--workdir', workdir, '--addr', `${HOST}:${port}`]);
    const lostMs = await this.#bank.audit(port, point, what);
    gateway.child.kill('SIGKILL');
    await gateway.ended;
    rmSync(workdir, { recursive: true });
    return lostMs;
  }

  #restoreCluster(point: Point, shape: (typeof SHAPES)[number]): Promise<void> {
    const { commands, run, settings } = this.#drill;
    const what = `the cluster of ${point.flags.join(' ')} with ${shape.stores} stores and ${shape.pdMembers} PD members`;
    run.note(what);
    return withCluster({ ...shape, hasRedisPorts: true, port: settings.port }, async (cluster) => {
      const args = ['backup', 'restore', '--from', this.#target, ...point.flags];
      await commands.callAfterKills('restore into a cluster', [
        ...args,
        '--cluster',
        cluster.addresses.join(','),
      ]);
      await this.#bank.audit(cluster.stores[0]!.redisPort!, point, what);
    });
  }
}

function pointAt(timeMs: number): Point {
  const flags = ['--at', String(timeMs)] as const;
  return { flags, fromMs: timeMs - CLOCK_SLACK_MS, toMs: timeMs + CLOCK_SLACK_MS };
}
