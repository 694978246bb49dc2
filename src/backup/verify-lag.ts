/** The check behind `verify --max-lag`: whether a target can restore a recent time. */

import type { ObjectStore } from '../base/object-store.js';
import { readFullBackups } from './log/bases.js';
import type { LogCoverage } from './log/coverage.js';

/** The default limit for a target with a change log. */
export const LOG_LAG_MS_MAX = 3_600_000;

/** The result of the option `maxLagMs` of `verifyBackups`. */
export interface LagReport {
  /**
   * The newest restorable time, in wall milliseconds: the end of the change log, or the time of the newest full backup
   * if the target has no log. Undefined if the log covers no time.
   */
  readonly newestMs: number | undefined;
  /**
   * The age of that time when the target was read. It is negative if the time lies in the future. Undefined if there is
   * no such time.
   */
  readonly lagMs: number | undefined;
  /**
   * True if the lag is within the limit. A time that is more than the limit in the future fails too, because it would
   * hide any lag.
   */
  readonly isRecent: boolean;
}

/**
 * In a target with a log, only the log counts, because scheduled full backups would otherwise hide that the follower is
 * dead. `log` is the verified log, if there is one.
 */
export async function lagOf(
  store: ObjectStore,
  log: LogCoverage | undefined,
  {
    maxLagMs,
    nowMs,
    signal,
  }: {
    readonly maxLagMs: number;
    readonly nowMs: number;
    readonly signal: AbortSignal | undefined;
  },
): Promise<LagReport> {
  const newestMs = log === undefined ? await lastBackupMs(store, signal) : log.windows.at(-1)?.toMs;
  if (newestMs === undefined) return { newestMs, lagMs: undefined, isRecent: false };
  // Reading a long log takes time, so the lag of a log counts from when its end was found.
  const lagMs = newestMs > nowMs ? nowMs - newestMs : (log?.lagMs ?? nowMs - newestMs);
  return { newestMs, lagMs, isRecent: Math.abs(lagMs) <= maxLagMs };
}

/** The highest id decides, because a wrong clock may have dated an earlier backup. */
async function lastBackupMs(store: ObjectStore, signal: AbortSignal | undefined): Promise<number | undefined> {
  const { backups } = await readFullBackups(store, signal);
  return backups.toSorted((a, b) => a.id - b.id).at(-1)?.createdMs;
}
