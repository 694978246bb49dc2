/** Carries out a recovery, and marks the indexes in its ranges, which may have lost some keys of a transaction. */
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { gapsBetween, overlaps, type UserRange } from '../../base/key-range.js';
import { COLLECTIONS_MARK } from '../../base/rows/collection-key.js';
import { unescapeText } from '../../base/text/escaped-text.js';
import {
  type ApplyOptions,
  applyRecovery,
  type RecoveryReport,
} from '../../client/admin/recover/apply.js';
import type { RecoveryPlan, ShownSpan } from '../../client/admin/recover/plan.js';
import { type ClusterFlags, clusterOf } from '../../client/connect-to.js';
import type { Credentials } from '../../client/credentials.js';
import { createNodeEnv } from '../../env/node-env.js';
import { ClusterClient } from '../../client/cluster-client.js';
import { reachCluster } from '../../client/reach-cluster.js';
import { bytePlaceOf } from '../../client/typed/byte-place.js';
import { type MarkedIndexes, markForRebuild } from '../../indexes/tools.js';

/** The time limit of each call before the recovery, when PD may be lost too. */
const EARLY_TIMEOUT_MS = 2000;

export interface MarkingOptions extends Pick<
  ApplyOptions,
  'signal' | 'allowEmptyRanges' | 'waitMs' | 'onProgress'
> {
  readonly onMarked: (marked: MarkedIndexes) => void;
  /** Called if the recovery has succeeded, but the marks have not. */
  readonly onUnmarked: (error: NokvError) => void;
}

type Connection = Credentials & { readonly addresses: readonly string[] };

/**
 * The definitions outside the lost ranges are marked first, if the cluster serves them. All are marked afterwards. The ranges come from
 * the plan, so a run that follows an interruption marks them too.
 * @throws (rejects) the errors of `applyRecovery`
 */
export async function recoverAndMark(
  env: Env,
  plan: RecoveryPlan,
  connection: Connection,
  { onMarked, onUnmarked, ...options }: MarkingOptions,
): Promise<RecoveryReport> {
  const { addresses: given, ...credentials } = connection;
  const addresses = plan.survivors.map(({ address }) => address);
  const mark = async (ranges: readonly UserRange[], isEarly: boolean): Promise<void> => {
    if (!ranges.some((range) => overlaps(range, { start: COLLECTIONS_MARK, end: undefined })))
      return;
    const settings = { ...credentials, ...(isEarly && { timeoutMs: EARLY_TIMEOUT_MS }) };
    const { calls, nodes } = await reachCluster(env, [...given, ...addresses], settings);
    const client = new ClusterClient(env, calls, nodes);
    try {
      const searched = isEarly ? gapsBetween(ranges) : undefined;
      for (const one of await markForRebuild(bytePlaceOf(client), ranges, searched)) onMarked(one);
    } finally {
      await client.close();
    }
  };
  const planned = plan.ranges.map(rangeOf);
  const report = await applyRecovery(env, plan, {
    ...options,
    ...connection,
    beforeChanges: () => mark(planned, true).catch(onlyOperational),
  });
  await mark([...planned, ...report.regions.map(rangeOf)], false).catch((error: unknown) => {
    onlyOperational(error);
    onUnmarked(error as NokvError);
  });
  return report;
}

/** Calls `recoverAndMark` on this machine. */
export function recoverAndMarkAt(
  flags: ClusterFlags,
  plan: RecoveryPlan,
  options: MarkingOptions,
): Promise<RecoveryReport> {
  return recoverAndMark(createNodeEnv(), plan, clusterOf(flags), options);
}

function onlyOperational(error: unknown): void {
  if (!(error instanceof NokvError)) throw error;
}

function rangeOf({ start, end }: ShownSpan): UserRange {
  return {
    start: start === null ? undefined : unescapeText(start),
    end: end === null ? undefined : unescapeText(end),
  };
}
