/** The last step of every backup scenario: each stretch of the target's log must turn one full backup into the next. */

import { verifyWith } from '../../../../backup/verify-backups.js';
import type { Env } from '../../../../base/env.js';
import { hasCode } from '../../../../base/errors.js';
import { readableKey } from '../../../../base/text/escaped-text.js';
import { ENGINE } from '../../nodes/workdir.js';
import type { SimRun } from '../../run.js';
import { Violation } from '../../violation.js';
import { TARGET } from './backup-host.js';
import { isIntact } from './intact-target.js';

/**
 * A gap may leave a seed without a stretch. The scenarios therefore require `replays` only of a series of
 * seeds. @throws Violation
 */
export async function auditReplays({ world, counts }: SimRun, env: Env): Promise<void> {
  world.note('the log is replayed');
  const options = { replay: true, maxLagMs: Infinity, tempDirectory: '/' };
  const report = await verifyWith(env, TARGET, options, ENGINE).catch((error: unknown) => {
    if (hasCode(error, 'NOKV_NOT_FOUND')) return undefined;
    throw error;
  });
  counts.replays += report?.replay?.stretches.length ?? 0;
  if (report === undefined || isIntact(report)) return;
  const text = JSON.stringify(report, (_, value: unknown) =>
    value instanceof Uint8Array ? readableKey(value) : value,
  );
  throw new Violation('restored-whole', `the target fails the replay check: ${text}`);
}
