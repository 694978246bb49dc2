/** What the backup scenarios require of a verification. */

import type { VerifyReport } from '../../../../backup/verify-backups.js';

/** Like `isSound`, but allows several histories, which a rollback or a restore in a scenario may leave. */
export function isIntact({ damage, log, lag, replay }: VerifyReport): boolean {
  const isEqual = replay?.stretches.every((stretch) => stretch.isEqual) ?? true;
  return damage.length === 0 && (log?.problems.length ?? 0) === 0 && lag?.isRecent !== false && isEqual;
}
