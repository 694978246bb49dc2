/**
 * Backs up and follows a cluster under splits and kills, loses all its disks, and restores each backup and random
 * points in time.
 */

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../../../test/support/port-blocks.js';
import { HOST } from '../../lib/proxy.js';
import type { Period } from '../chaos/bank.js';
import { dataOf, nokv, type Started, startNokv } from '../chaos/commands.js';
import { check, range, type Run, Violation } from '../chaos/run.js';
import { Testbed } from '../chaos/testbed.js';
import { Banks, CUTS } from './banks.js';
import type { Killer } from './killer.js';

export interface BackupSettings {
  readonly backups: number;
  readonly points: number;
  readonly stores: number;
  readonly kills: number;
}

/** A state that can be restored. */
interface Point extends Period {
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
  readonly #run: Run;
  readonly #settings: BackupSettings;
  readonly #killer: Killer;
  readonly #target: string;
  readonly #banks: Banks;
  readonly #points: Point[] = [];
  #follower: Started | undefined;

  constructor(run: Run, settings: BackupSettings, killer: Killer) {
    this.#run = run;
    this.#settings = settings;
    this.#killer = killer;
    this.#target = join(run.home, 'backups');
    this.#banks = new Banks(run);
  }

  async run(): Promise<void> {
    const run = this.#run;
    const { stores, points } = this.#settings;
    const lostAtMs = await Testbed.use(run, { stores, gateways: 1 }, (bed) => this.#backUp(bed));
    await this.#verifyTarget();
    const windows = await this.#windows();
    const times = windows.flatMap(([fromMs, toMs]) =>
      range(Math.ceil((toMs - fromMs) / 10)).map((i) => fromMs + 10 * i),
    );
    const atTimes = range(points).map(() => pointAt(run.random.pick(times)));
    for (const [i, point] of [...this.#points, ...atTimes].entries()) {
      await this.#restoreWorkdir(point);
      await this.#restoreCluster(point, SHAPES[i % SHAPES.length]!);
    }
    await this.#prune();
    const firstLostMs = await this.#restoreWorkdir(pointAt(windows.at(-1)![1]));
    const lostMs = Math.max(0, lostAtMs - firstLostMs);
    check(lostMs <= LOST_MS_MAX, () => `the loss of all disks cost ${lostMs} ms of writes`);
    Object.assign(run.report, {
      backups_restored: this.#points.length,
      points_restored: atTimes.length,
      log_seconds: times.length / 100,
      log_windows: windows.length,
      lost_with_all_disks_ms: lostMs,
    });
  }

  /** Returns the time at which the cluster and its follower were lost. */
  async #backUp(bed: Testbed): Promise<number> {
    const { cluster, run } = bed;
    const where = ['--cluster', cluster.addresses.join(','), '--to', this.#target];
    await this.#banks.start(bed, bed.gateway.port);
    await this.#restartFollower(where);
    for (const i of range(this.#settings.backups)) {
      await Promise.all([
        bed.split(run.random.pick(CUTS)),
        i % 2 === 1 && bed.killLeader(cluster.stores, 2000).then(() => bed.untilReady()),
        this.#createBackup(where),
      ]);
    }
    await this.#untilCovered();
    await run.pause(run.random.below(2000));
    const lostAtMs = Date.now();
    await Promise.all([
      this.#banks.stop(),
      this.#killer.kill('backup follow', this.#follower!),
      ...cluster.nodes.map((node) => cluster.end(node, 'SIGKILL')),
    ]);
    return lostAtMs;
  }

  async #createBackup(where: readonly string[]): Promise<void> {
    const fromMs = Date.now();
    const { id } = await this.#killer.call<{ id: number }>('backup create', where);
    this.#run.note(`backup ${id}`);
    this.#points.push({ flags: ['--id', String(id)], fromMs, toMs: Date.now() });
    if (this.#settings.kills > 0) await this.#restartFollower(where);
  }

  /**
   * Kills the follower if there is one, and starts another. The first one is awaited, because it takes a full backup.
   */
  async #restartFollower(where: readonly string[]): Promise<void> {
    const earlier = this.#follower;
    if (earlier !== undefined) await this.#killer.kill('backup follow', earlier);
    this.#follower = startNokv('backup', 'follow', ...where);
    void this.#follower.ended.then(({ status, transcript }) => {
      if (status !== null) this.#run.fail(new Violation(transcript));
    });
    if (earlier === undefined) await this.#untilCovered();
  }

  async #untilCovered(): Promise<void> {
    const nowMs = Date.now();
    await this.#run.until('the log covers the present', async () => {
      const windows = await this.#windows().catch(() => []);
      return (windows.at(-1)?.[1] ?? 0) >= nowMs;
    });
  }

  async #verifyTarget(): Promise<void> {
    dataOf(await nokv('backup', 'verify', '--from', this.#target));
  }

  async #list(): Promise<Listing> {
    return dataOf(await nokv<Listing>('backup', 'list', '--from', this.#target));
  }

  async #windows(): Promise<[fromMs: number, toMs: number][]> {
    const windows = (await this.#list()).log?.windows ?? [];
    return windows.map(({ from, to }) => [Date.parse(from), Date.parse(to)]);
  }

  /** Removes the backups one by one. Those that stay must be unharmed. */
  async #prune(): Promise<void> {
    for (let keep = (await this.#list()).backups.length - 1; keep >= 1; keep--) {
      await this.#killer.call('backup prune', ['--from', this.#target, '--keep', `${keep}`]);
      await this.#verifyTarget();
    }
  }

  /** Returns what `Banks.audit` returns. */
  async #restoreWorkdir(point: Point): Promise<number> {
    const what = `the workdir of ${point.flags.join(' ')}`;
    this.#run.note(what);
    const workdir = join(this.#run.home, 'restored');
    await this.#killer.call('backup restore --to', [workdir, '--from', this.#target, ...point.flags]);
    const [port] = (await freePorts(1)) as [number];
    const gateway = startNokv('redis', '--workdir', workdir, '--addr', `${HOST}:${port}`);
    const lostMs = await this.#banks.audit(port, point, what);
    gateway.child.kill('SIGKILL');
    await gateway.ended;
    rmSync(workdir, { recursive: true });
    return lostMs;
  }

  #restoreCluster(point: Point, shape: (typeof SHAPES)[number]): Promise<void> {
    const what = `the cluster of ${point.flags.join(' ')} with ${shape.stores} stores and ${shape.pdMembers} PD members`;
    this.#run.note(what);
    return Testbed.use(this.#run, { ...shape, hasRedisPorts: true }, async ({ cluster }) => {
      const args = [cluster.addresses.join(','), '--from', this.#target, ...point.flags];
      await this.#killer.call('backup restore --cluster', args);
      await this.#banks.audit(cluster.stores[0]!.redisPort!, point, what);
    });
  }
}

function pointAt(timeMs: number): Point {
  const flags = ['--at', String(timeMs)] as const;
  return { flags, fromMs: timeMs - CLOCK_SLACK_MS, toMs: timeMs + CLOCK_SLACK_MS };
}
