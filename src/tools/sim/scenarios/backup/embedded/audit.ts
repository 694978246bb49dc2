/**
 * Restores from a copy of the application's target. A restore must equal the database at the time that its result
 * names, and `latest` must be the last state of the target that can be restored. It may refuse only if the target has
 * several histories.
 */

import { describeWith } from '../../../../../backup/list-backups.js';
import { openChains } from '../../../../../backup/log/chain.js';
import type { RestoredBackup } from '../../../../../backup/restore/restore-result.js';
import { chooseRequested, recordChosen, type RestoreChoice } from '../../../../../backup/restore/restore-source.js';
import { restoreWith } from '../../../../../backup/restore/restore-workdir.js';
import { openTarget } from '../../../../../backup/target/target.js';
import { verifyWith } from '../../../../../backup/verify-backups.js';
import type { Env } from '../../../../../base/env.js';
import { hasCode, NokvError } from '../../../../../base/errors.js';
import type { Prng } from '../../../../../base/prng.js';
import { openDb } from '../../../../../engine/db.js';
import type { MemFs } from '../../../env/mem-fs.js';
import { ENGINE } from '../../../nodes/workdir.js';
import { pick } from '../../../pick.js';
import type { SimRun } from '../../../run.js';
import { Violation } from '../../../violation.js';
import { type FoundRows, scanRows } from '../../../workloads/values.js';
import type { Machine } from '../../../world/machine.js';
import { CLOCK_SLACK_MS, TARGET } from '../backup-host.js';
import { isIntact } from '../intact-target.js';
import { auditReplays } from '../replay-audit.js';
import { STEP_MS_MAX } from '../restores.js';
import type { Timeline } from './timeline.js';

const RESTORED = '/restored';

interface Restored extends RestoredBackup {
  readonly rows: FoundRows;
  readonly timeMs: number;
}

const wrong = (text: string): Violation => new Violation('restored-whole', text);

/**
 * Restores like an operator, who chooses the newest history if a power loss may have left two. That choice must end the
 * refusal.
 */
export async function restoreOrChoose(
  env: Env,
  workdir: string,
  request: RestoreChoice,
  { mayHaveForked, losses }: Timeline,
): Promise<RestoredBackup> {
  const restore = (): Promise<RestoredBackup> => restoreWith(env, TARGET, workdir, request, ENGINE);
  return restore().catch(async (error: unknown) => {
    const choices = error instanceof NokvError ? error.details['choices'] : undefined;
    if (typeof choices !== 'string' || !mayHaveForked || losses === 0) throw error;
    // The choice between a database and the cluster that it was migrated to would give up the later one.
    if (String(error).includes('of cluster')) throw error;
    const store = await openTarget(env, TARGET);
    await recordChosen(await chooseRequested(env, store, { choose: Number.parseInt(choices, 10) }));
    return restore();
  });
}

/** All methods take the disk that has the target, and throw Violation. */
export class TimelineAudit {
  readonly #run: SimRun;
  readonly #timeline: Timeline;
  readonly #random: Prng;
  readonly #machine: Machine;

  constructor(run: SimRun, timeline: Timeline) {
    this.#run = run;
    this.#timeline = timeline;
    this.#random = run.world.random('restore audit');
    this.#machine = run.newMachine('restore-host');
  }

  /** Restores a log that has just caught up. It needs no warning. */
  restoreCheckpoint(disk: MemFs, checkpointMs: number): Promise<void> {
    return this.#onCopy(disk, async (env) => {
      const at = pick<number | 'latest'>(this.#random, checkpointMs, 'latest');
      const { timeMs, warning } = await this.#restore(env, { at });
      if (timeMs < checkpointMs) throw wrong(`the log ends before its checkpoint ${checkpointMs}`);
      if (warning !== undefined) throw wrong(`the restore of a complete log warns: ${warning}`);
    });
  }

  /** Restores a random full backup, or a random time that the target lists as covered. */
  restoreAny(disk: MemFs): Promise<void> {
    const random = this.#random;
    return this.#onCopy(disk, async (env) => {
      const { backups, log } = await describeWith(env, TARGET);
      const { fromMs, toMs } = pick(random, ...(log?.windows ?? []));
      const at = pick(random, fromMs, toMs, fromMs + random.below(toMs - fromMs + 1));
      await this.#restore(env, random.chance(1, 4) ? { id: pick(random, ...backups).id } : { at });
    });
  }

  async restoreAt(disk: MemFs, at: number): Promise<void> {
    await this.#onCopy(disk, (env) => this.#restore(env, { at }));
  }

  async restoreBackup(disk: MemFs, id: number): Promise<void> {
    await this.#onCopy(disk, (env) => this.#restore(env, { id }));
  }

  /**
   * Restores `latest` from a target that may have something newer than its last covered time, or the logs of several
   * sources.
   */
  restoreLatest(disk: MemFs): Promise<void> {
    return this.#onCopy(disk, async (env) => {
      const { backups } = await describeWith(env, TARGET);
      const { chains } = await openChains(await openTarget(env, TARGET));
      const newestMs = Math.max(
        ...backups.map((backup) => ('createdMs' in backup ? backup.createdMs : 0)),
        ...chains.map(({ tip }) => tip?.end.checkpointMs ?? 0),
      );
      const mayRefuse =
        chains.some(({ source }) => source.kind === 'cluster') || backups.some((backup) => 'cluster' in backup);
      const restored = await this.#restore(env, {}).catch((error: unknown) => {
        if (mayRefuse && hasCode(error, 'NOKV_INVALID')) return undefined;
        throw error;
      });
      if (restored === undefined || restored.warning !== undefined) {
        this.#run.counts.reportedRestores++;
      } else if (newestMs > restored.timeMs) {
        const difference = this.#timeline.differenceAt(newestMs, restored.rows);
        if (difference === '') return;
        throw wrong(
          `"latest" silently ends ${newestMs - restored.timeMs} ms before the target does, and ${difference}`,
        );
      }
    });
  }

  verify(disk: MemFs): Promise<void> {
    return this.#onCopy(disk, async (env) => {
      const report = await verifyWith(env, TARGET, { maxLagMs: Infinity });
      if (!isIntact(report)) throw wrong(`the target is not sound: ${JSON.stringify(report)}`);
    });
  }

  replay(disk: MemFs): Promise<void> {
    return this.#onCopy(disk, (env) => auditReplays(this.#run, env));
  }

  #onCopy<T>(disk: MemFs, work: (env: Env) => Promise<T>): Promise<T> {
    this.#machine.replaceDisk(disk.killClone());
    return this.#run.call(this.#machine, STEP_MS_MAX, work);
  }

  async #restore(env: Env, choice: RestoreChoice): Promise<Restored> {
    const what = `the restore of ${JSON.stringify(choice)}`;
    this.#run.world.note(what);
    const result = await restoreOrChoose(env, RESTORED, choice, this.#timeline);
    const db = await openDb(env, RESTORED, { ...ENGINE, readOnly: true });
    const rows = await scanRows(db.scan());
    const timeMs = result.atMs ?? result.createdMs;
    if (typeof choice.at === 'number' && timeMs !== choice.at) throw wrong(`${what} names ${timeMs}`);
    const slackMs = result.cluster === undefined ? 0 : CLOCK_SLACK_MS;
    const difference = this.#timeline.differenceAt(timeMs, rows, slackMs);
    if (difference !== '') throw wrong(`${what} is not the database at ${timeMs}: ${difference}`);
    this.#run.counts.restores++;
    return { rows, timeMs, ...result };
  }
}
