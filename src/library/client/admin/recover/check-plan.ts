/** Refuses a plan that is for another cluster, or that no longer says what the recovery would lose. */

import { NokvError } from '../../../../base/errors.js';
import { identityText } from '../../../../cluster/rpc/messages/cluster-record.js';
import type { AdminSession } from '../admin-session.js';
import { comparePositions } from './assessment.js';
import { isSameSpan, type RecoveryPlan, shownSpan, spanText } from './plan.js';
import type { Survivors } from './survivors.js';
import type { Survey } from './watch-ranges.js';

const outOfDate = (reason: string): NokvError =>
  new NokvError('NOKV_REFUSED', `Cannot recover: the plan is out of date: ${reason}`, {
    hint: 'Write a new plan with "nokv recover plan", and read it',
  });

const otherCluster = (reason: string): NokvError =>
  new NokvError('NOKV_REFUSED', `Cannot recover: the plan is for another cluster (${reason})`, {
    hint: 'Check --cluster and the name of the plan, or write a new plan',
  });

function checkIdentity(identity: number, plan: RecoveryPlan): void {
  if (identity !== 0 && identityText(identity) !== plan.identity) {
    throw otherCluster(`identity ${plan.identity}, not ${identityText(identity)}`);
  }
}

/** Checks the nodes at the session's addresses. @throws NokvError NOKV_REFUSED; the first failure if no node answers */
export async function checkAddresses(session: AdminSession, plan: RecoveryPlan): Promise<void> {
  const results = await Promise.allSettled(
    session.addresses.map((address) => session.call('record', address, { kind: 'record', merge: undefined })),
  );
  const records = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value.record] : []));
  if (records.length === 0) throw (results[0] as PromiseRejectedResult).reason;
  for (const { identity } of records) checkIdentity(identity, plan);
}

/** A cluster without an identity is recognized by the addresses of its survivors. @throws NokvError NOKV_REFUSED */
export function checkSurvivors({ record, stores }: Survivors, plan: RecoveryPlan): void {
  checkIdentity(record.identity, plan);
  if (record.identity === 0 && JSON.stringify(stores) !== JSON.stringify(plan.survivors)) {
    throw otherCluster('it names other surviving stores');
  }
}

/**
 * The operator has agreed to the losses in the plan, and to no others. A ban does not prove that the recovery is under
 * way, because the plan may have been carried out long before another loss. A rebuilt region has a new epoch version,
 * so such a plan does not fit it.
 * @throws NokvError NOKV_REFUSED
 */
export function checkRanges({ record }: Survivors, { replicas, stuck }: Survey, plan: RecoveryPlan): void {
  const hasBegun = plan.lostStores.every((storeId) => record.bannedStores.includes(storeId));
  // Once a replica is frozen, the recovery can only go forward.
  if (hasBegun && replicas.some(({ state }) => state === 'frozen')) return;
  const planned = new Map(plan.ranges.map((range) => [spanText(range), range.source]));
  for (const range of stuck) {
    const span = spanText(shownSpan(range));
    const [before, now] = [planned.get(span), range.source?.copy];
    if (before === undefined) throw outOfDate(`it does not list ${span}, which has no majority`);
    if (before !== null && (now === undefined || comparePositions(now, before) < 0)) {
      throw outOfDate(`the survivors now have less of ${span}`);
    }
    if (now?.rangeVersion !== before?.rangeVersion) throw outOfDate(`the region of ${span} has changed`);
  }
  if (!hasBegun && stuck.length < plan.ranges.length) throw outOfDate('some of its ranges have a majority again');
}

/** @throws NokvError NOKV_REFUSED if no survivor has a range that the plan does not give up */
export function checkEmptyRanges({ stuck }: Survey, plan: RecoveryPlan): void {
  for (const span of stuck.filter(({ source }) => source === undefined).map(shownSpan)) {
    if (!plan.ranges.some((planned) => planned.source === null && isSameSpan(planned, span))) {
      throw outOfDate(`no surviving store has the keys in ${spanText(span)} any more`);
    }
  }
}
