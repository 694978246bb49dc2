/**
 * Restores from the target of a cluster that has had several histories. Every restore must give a state that one of
 * them had, or refuse. A time that the target lists as covered must not be refused.
 */

import { describeWith, type TargetDescription } from '../../../../backup/list-backups.js';
import { openChains } from '../../../../backup/log/chain.js';
import { GONE_BACK } from '../../../../backup/log/change-source.js';
import { planRestoreAt } from '../../../../backup/log/restore-plan.js';
import {
  chooseRequested,
  chooseSource,
  type ChosenBackup,
  recordChosen,
  type RestoreChoice,
} from '../../../../backup/restore/restore-source.js';
import { openTarget } from '../../../../backup/target/target.js';
import type { Env } from '../../../../base/env.js';
import { hasCode } from '../../../../base/errors.js';
import type { Prng } from '../../../../base/prng.js';
import { pick } from '../../pick.js';
import type { SimRun } from '../../run.js';
import { Violation } from '../../violation.js';
import type { Machine } from '../../world/machine.js';
import { type BackupHost, CLOCK_SLACK_MS, TARGET } from './backup-host.js';
import type { Receipts, Rows } from './receipts.js';
import { restoreWorkdir, STEP_MS_MAX } from './restores.js';

/** A rollback takes back acknowledged transfers, so the audit requires only that the rows match their receipts. */
const ANY_TIME = { fromMs: -Infinity, toMs: Infinity };
/** A run proves nothing unless this many of its restores had rows. */
const RESTORES_MIN = 2;
const FURTHER_RESTORES_MAX = 10;

export const isSame = (a: Rows, b: Rows): boolean => String([...a]) === String([...b]);

export class RestoreAudit {
  /** The ids of the backups that may not have the history of the log, and that no restore has been aimed at yet. */
  readonly suspects: number[] = [];
  readonly #run: SimRun;
  readonly #receipts: Receipts;
  readonly #host: BackupHost;
  readonly #random: Prng;
  /** The restores run on a copy of the host's disk, so that their crashes do not stop the follower. */
  readonly #machine: Machine;
  #restoresWithRows = 0;

  constructor(run: SimRun, receipts: Receipts, host: BackupHost) {
    this.#run = run;
    this.#receipts = receipts;
    this.#host = host;
    this.#random = run.world.random('restore audit');
    this.#machine = run.newMachine('restore-host');
  }

  /** Restores the last covered time before the successor of each suspect, and one random choice. @throws Violation */
  async restoreSome(): Promise<void> {
    const random = this.#random;
    this.#copyDisk();
    const target = await this.#call((env) => describeWith(env, TARGET));
    for (const id of this.suspects.splice(0)) {
      const at = lastTimeFrom(target, id);
      if (at !== undefined) await this.#restore({ at });
    }
    const windows = target.log?.windows ?? [];
    if (windows.length > 0 && random.chance(1, 2)) {
      const { fromMs, toMs } = pick(random, ...windows);
      await this.#restore({ at: pick(random, toMs, fromMs + random.below(toMs - fromMs + 1)) });
      return;
    }
    const { id } = pick(random, ...target.backups);
    const choice = pick<RestoreChoice>(random, { at: 'latest' }, { id, at: 'latest' }, { id });
    this.#copyDisk();
    if ((await this.#baseOf(choice)) !== undefined) await this.#restore(choice);
  }

  /** Restores a choice that the target must accept. @throws Violation */
  async restore(choice: RestoreChoice): Promise<Rows> {
    this.#copyDisk();
    return this.#restore(choice);
  }

  /**
   * Restores the latest state. The target may ask for a choice only if the cluster has lost logged writes, and one
   * choice must end that refusal. @throws Violation
   */
  async restoreLatest(): Promise<Rows> {
    this.#copyDisk();
    if ((await this.#baseOf({ at: 'latest' })) === undefined) {
      await this.#call(async (env) => {
        const store = await openTarget(env, TARGET);
        const { chains } = await openChains(store);
        if (!chains.some(({ endReason }) => endReason?.includes(GONE_BACK) === true)) {
          throw new Violation('restored-whole', '"latest" is refused, although the cluster has lost no logged write');
        }
        const { backupId } = await planRestoreAt(store, 'latest');
        await recordChosen(await chooseRequested(env, store, { choose: backupId }));
      });
    }
    return this.#restore({});
  }

  /**
   * Restores the end of a log whose cluster has had mixed disks since a time of the world, and then the end of the log
   * that continues the last base before that time. Only the second restore reliably shows a chain that has joined two
   * histories: the first one may start from a later base, and is refused if an earlier rollback has left a rival.
   * @throws Violation
   */
  async restoreMixed(sinceMs: number): Promise<void> {
    const choice = { at: 'latest' } as const;
    this.#copyDisk();
    const backups = readableOf(await this.#call((env) => describeWith(env, TARGET)));
    if (!this.#receipts.hasRecorded) {
      // The snapshots of these backups are certainly of the mixed disks.
      for (const { id } of backups.filter(({ createdMs }) => createdMs >= sinceMs + CLOCK_SLACK_MS)) {
        this.#receipts.record(await restoreWorkdir(this.#run, this.#machine, { id }));
      }
    }
    if ((await this.#baseOf(choice)) !== undefined) await this.#restore(choice);
    for (const { id } of backups.filter(({ createdMs }) => createdMs < sinceMs).reverse()) {
      if ((await this.#baseOf({ ...choice, id })) === undefined) continue;
      await this.#restore({ ...choice, id });
      return;
    }
  }

  /** Restores again while too few restores had rows, as a random choice may be refused. @throws Violation */
  async mustHaveRestored(): Promise<void> {
    for (let i = 0; i < FURTHER_RESTORES_MAX && this.#restoresWithRows < RESTORES_MIN; i++) await this.restoreSome();
    if (this.#restoresWithRows >= RESTORES_MIN) return;
    const text = `only ${this.#restoresWithRows} restores had rows, which proves nothing`;
    throw new Violation('progress', text);
  }

  #copyDisk(): void {
    this.#machine.replaceDisk(this.#host.machine.disk.killClone());
  }

  #call<T>(work: (env: Env) => Promise<T>): Promise<T> {
    return this.#run.call(this.#machine, STEP_MS_MAX, work);
  }

  /** Returns the full backup from which a restore would start, or undefined if it refuses. */
  #baseOf(choice: RestoreChoice): Promise<ChosenBackup | undefined> {
    return this.#call(async (env) => {
      try {
        return (await chooseSource(await openTarget(env, TARGET), choice)).backup;
      } catch (error) {
        if (hasCode(error, 'NOKV_NOT_FOUND') || hasCode(error, 'NOKV_INVALID')) return undefined;
        throw error;
      }
    });
  }

  async #restore(choice: RestoreChoice): Promise<Rows> {
    const rows = await restoreWorkdir(this.#run, this.#machine, choice);
    this.#receipts.audit(rows, ANY_TIME, `the restore of ${JSON.stringify(choice)}`);
    if (rows.size > 0) this.#restoresWithRows++;
    return rows;
  }
}

const readableOf = ({ backups }: TargetDescription): { readonly id: number; readonly createdMs: number }[] =>
  backups.flatMap((one) => ('createdMs' in one ? [one] : []));

/** Returns the last covered time at which a backup is the newest one. */
function lastTimeFrom(target: TargetDescription, id: number): number | undefined {
  const times = readableOf(target);
  const createdMs = times.find((one) => one.id === id)?.createdMs ?? Infinity;
  const nextMs = Math.min(...times.map((one) => one.createdMs).filter((ms) => ms > createdMs));
  const window = target.log?.windows.findLast(({ fromMs, toMs }) => fromMs < nextMs && toMs >= createdMs);
  return window && Math.min(window.toMs, nextMs - 1);
}
