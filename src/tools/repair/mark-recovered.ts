/** Carries out a recovery, and marks the indexes in its ranges, which may have lost some keys of a transaction. */

import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { gapsBetween, overlaps, type UserRange } from '../../base/key-range.js';
import { COLLECTIONS_MARK } from '../../base/rows/collection-key.js';
import { unescapeText } from '../../base/text/escaped-text.js';
import { unlessAborted } from '../../base/time/aborted.js';
import { createNodeEnv } from '../../env/node-env.js';
import { type ApplyOptions, applyRecovery, type RecoveryReport } from '../../library/client/admin/recover/apply.js';
import type { RecoveryPlan, ShownSpan } from '../../library/client/admin/recover/plan.js';
import { ClusterClient } from '../../library/client/cluster-client.js';
import { type ClusterFlags, clusterOf } from '../../library/client/connect-to.js';
import type { Credentials } from '../../library/client/credentials.js';
import { reachCluster } from '../../library/client/reach-cluster.js';
import { bytePlaceOf } from '../../library/client/typed/byte-place.js';
import { markAfterChanges, type MarkedIndexes, markForRebuild } from '../../library/indexes/tools/tools.js';

/** The time limit of each call while the cluster may lack regions or PD. */
const EARLY_TIMEOUT_MS = 2000;

export interface MarkingOptions extends Pick<ApplyOptions, 'signal' | 'allowEmptyRanges' | 'waitMs' | 'onProgress'> {
  readonly onMarked: (marked: MarkedIndexes) => void;
  /** Called if the recovery has changed the cluster, but the marks have failed. */
  readonly onUnmarked: (error: NokvError) => void;
}

type Connection = Credentials & { readonly addresses: readonly string[] };

/**
 * The definitions outside the lost ranges are marked first, if the cluster serves them. All are marked afterwards, also
 * after a failure or an abort, because the rebuilt regions may serve by then. The ranges come from the plan, so a run
 * that follows a kill marks them too.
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
  const mark = async (ranges: readonly UserRange[], stage: 'before' | 'failed' | 'done'): Promise<void> => {
    if (!ranges.some((range) => overlaps(range, { start: COLLECTIONS_MARK, end: undefined }))) return;
    const settings = { ...credentials, ...(stage !== 'done' && { timeoutMs: EARLY_TIMEOUT_MS }) };
    const { calls, nodes } = await reachCluster(env, [...given, ...addresses], settings);
    const client = new ClusterClient(env, calls, nodes);
    try {
      const place = bytePlaceOf(client);
      const marked = await (stage === 'before'
        ? markForRebuild(place, ranges, gapsBetween(ranges))
        : markAfterChanges(place, ranges));
      for (const one of marked) onMarked(one);
    } finally {
      await client.close();
    }
  };
  const noteUnmarked = (error: unknown): void => {
    onlyOperational(error);
    onUnmarked(error as NokvError);
  };
  const planned = plan.ranges.map(rangeOf);
  const { signal } = options;
  let hasBegun = false;
  const beforeChanges = async (): Promise<void> => {
    await mark(planned, 'before').catch(onlyOperational);
    signal?.throwIfAborted();
    hasBegun = true;
  };
  const applying = applyRecovery(env, plan, { ...options, ...connection, beforeChanges });
  // Before the first change, an abort need not wait for nodes that do not answer. Afterwards the marks must follow the
  // last step.
  const ending = signal === undefined ? applying : unlessAborted(applying, signal);
  const report = await ending
    .catch((error: unknown) => {
      if (!hasBegun) throw error;
      return applying;
    })
    .catch(async (error: unknown) => {
      if (hasBegun) await mark(planned, 'failed').catch(noteUnmarked);
      throw error;
    });
  await mark([...planned, ...report.regions.map(rangeOf)], 'done').catch(noteUnmarked);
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
