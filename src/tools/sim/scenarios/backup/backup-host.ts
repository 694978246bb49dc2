/**
 * The machine that holds the backups of a run. Its process follows the cluster, and takes and prunes full backups
 * beside that.
 */

import { pruneStore } from '../../../../backup/prune-backups.js';
import { openTarget } from '../../../../backup/target/target.js';
import type { Env } from '../../../../base/env.js';
import { hasCode } from '../../../../base/errors.js';
import type { ObjectStore } from '../../../../base/object-store.js';
import type { Prng } from '../../../../base/prng.js';
import { reachCluster } from '../../../../library/client/reach-cluster.js';
import { backupCluster } from '../../../cluster-backup/backup-cluster.js';
import { followCluster } from '../../../cluster-backup/follow/follow-cluster.js';
import { pick } from '../../pick.js';
import { isExpected, retryOn } from '../../retry.js';
import type { SimRun } from '../../run.js';
import type { Machine } from '../../world/machine.js';
import type { TimeRange, Receipts } from './receipts.js';
import { RetentionAudit } from './retention-audit.js';

export const TARGET = '/backups';
/** Timestamps may be up to a second ahead of the clocks. */
export const CLOCK_SLACK_MS = 1100;
/** The follower pauses for up to ten minutes after gaps in quick succession. */
const CATCH_UP_MS_MAX = 780_000;
const RETRY_MS = 300;
const BACKUP_EVERY_MS = 3000;
const PRUNE_EVERY_MS = 2000;

/** The process meets its own lock of the target, a backup loses its snapshot, or a restore cannot reach every node. */
const PASSING = ['NOKV_LOCKED', 'NOKV_HISTORY_GONE', 'NOKV_REFUSED'] as const;

export const { insist } = retryOn(
  (error) => isExpected(error) || PASSING.some((code) => hasCode(error, code)),
  RETRY_MS,
);

export class BackupHost {
  readonly machine: Machine;
  /** The backups whose creation was acknowledged, by id, unless a prune may have removed them. */
  readonly backups = new Map<number, TimeRange>();
  /** The latest checkpoint that a follower has reported. */
  checkpointMs = 0;
  /** The number of full backups that have stored their first table. */
  begunBackups = 0;
  /** After this is set, no further full backup begins. */
  isCalm = false;
  /** The target as the running process has opened it. */
  store: ObjectStore | undefined;
  readonly #run: SimRun;
  readonly #receipts: Receipts;
  readonly #random: Prng;
  readonly #retention: RetentionAudit;

  constructor(run: SimRun, receipts: Receipts) {
    this.#run = run;
    this.#receipts = receipts;
    this.#random = run.world.random('backup host');
    this.#retention = new RetentionAudit(run, TARGET);
    this.machine = run.newMachine('backup-host');
  }

  /** Starts the process unless it is running. */
  start(): void {
    if (this.machine.isRunning) return;
    this.store = undefined;
    this.#run.start(this.machine, async (env) => {
      const store = await openTarget(env, TARGET);
      this.store = store;
      await Promise.all([this.#follow(env, store), this.#takeBackups(env, store), this.#pruneByAge(env, store)]);
    });
  }

  /** Starts the process, and waits until its log has every write so far. @throws Violation */
  catchUp(): Promise<void> {
    return this.pass(this.#receipts.nowMs);
  }

  /** Starts the process, and waits until its log has passed a time of the world. @throws Violation */
  async pass(timeMs: number): Promise<void> {
    this.start();
    await this.#run.until('the log does not catch up', CATCH_UP_MS_MAX, () => this.hasPassed(timeMs));
  }

  /**
   * Starts the process, and waits for one more full backup, which gives the replay check an end for the log so
   * far. @throws Violation
   */
  async takeLastBackup(): Promise<void> {
    const { counts } = this.#run;
    const { backups } = counts;
    this.isCalm = false;
    this.start();
    await this.#run.until('no full backup ends', CATCH_UP_MS_MAX, () => counts.backups > backups);
    this.isCalm = true;
  }

  hasPassed(timeMs: number): boolean {
    return this.checkpointMs >= timeMs + CLOCK_SLACK_MS;
  }

  async #follow(env: Env, store: ObjectStore): Promise<void> {
    const { addresses } = this.#run.cluster;
    const options = { sortBytes: pick(this.#random, 2000, 20_000, undefined) };
    const follower = await insist(env, () => followCluster(env, addresses, store, options));
    const watch = async (): Promise<never> => {
      for (;;) {
        await env.clock.sleep(100);
        this.checkpointMs = Math.max(this.checkpointMs, follower.stats().checkpointMs ?? 0);
      }
    };
    await Promise.race([watch(), follower.done]);
  }

  async #takeBackups(env: Env, store: ObjectStore): Promise<void> {
    const random = this.#random;
    const cluster = await insist(env, () => reachCluster(env, this.#run.cluster.addresses, {}));
    for (;;) {
      await env.clock.sleep(random.below(2 * BACKUP_EVERY_MS));
      if (this.isCalm) return;
      // Small tables and a low rate make a backup last through splits, merges and elections.
      let reports = 0;
      const options = {
        // The first report comes before any table.
        onProgress: (): void => {
          if (++reports === 2) this.begunBackups++;
        },
        tableBytes: pick(random, 1024, 4096, undefined),
        bytesPerSecond: pick(random, 10_000, undefined),
      };
      const fromMs = this.#receipts.nowMs;
      const { id } = await insist(env, () => backupCluster(env, cluster, store, options));
      this.#run.world.note(`backup ${id} is complete`);
      this.#run.counts.backups++;
      this.backups.set(id, { fromMs, toMs: this.#receipts.nowMs });
      if (!random.chance(1, 4)) continue;
      await this.prune(env, store, 2);
    }
  }

  async prune(env: Env, store: ObjectStore, keep: number): Promise<void> {
    await insist(env, () => {
      this.backups.clear();
      this.#retention.notePruneByCount();
      return pruneStore(env, store, keep).finally(() => this.#retention.notePruneByCount());
    });
  }

  /** Prunes at random times, also while the follower begins a chain. It skips its turn if the target is locked. */
  async #pruneByAge(env: Env, store: ObjectStore): Promise<void> {
    for (;;) {
      await env.clock.sleep(this.#random.below(2 * PRUNE_EVERY_MS));
      if (this.isCalm) return;
      if (this.checkpointMs === 0) continue;
      await this.#retention
        .prune(env, store, (id) => this.backups.delete(id))
        .catch((error: unknown) => {
          if (!isExpected(error) && !hasCode(error, 'NOKV_LOCKED')) throw error;
        });
    }
  }
}
