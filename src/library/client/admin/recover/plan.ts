/**
 * `nokv recover plan`: says which ranges have lost their majority, and what a recovery would keep of them. It changes
 * nothing.
 */

import { drawIdentity } from '../../../../base/cluster-ids.js';
import type { Env } from '../../../../base/env.js';
import { NokvError } from '../../../../base/errors.js';
import type { UserRange } from '../../../../base/key-range.js';
import { readableKey } from '../../../../base/text/escaped-text.js';
import { NODE_SILENCE_MS_MAX } from '../../../../cluster/rpc/format.js';
import { identityText } from '../../../../cluster/rpc/messages/cluster-record.js';
import type { NodeClock, StoreAddress } from '../../../../cluster/rpc/messages/status.js';
import { isPdStore } from '../../../../cluster/rpc/pd-region.js';
import { type AdminCredentials, AdminSession } from '../admin-session.js';
import type { UnservedRange } from './assessment.js';
import { findSurvivors, storesText, type Survivors } from './survivors.js';
import { POLL_MS, RangeWatch, type Survey } from './watch-ranges.js';

/** The copy from which a range is rebuilt. */
export interface PlannedSource {
  readonly storeId: number;
  readonly regionId: number;
  readonly rangeVersion: number;
  readonly lastTerm: number;
  readonly lastIndex: number;
  /** The wall time of the copy's last entry in milliseconds, or 0 if it has none. Later writes may be lost. */
  readonly lastWriteMs: number;
  readonly isCorrupt: boolean;
}

/** The bounds are formatted by `readableKey`. Null is an open bound. */
export interface ShownSpan {
  readonly start: string | null;
  readonly end: string | null;
}

export interface PlannedRange extends ShownSpan {
  /** Null if no survivor has the range. */
  readonly source: PlannedSource | null;
}

/** A plan is plain JSON data. */
export interface RecoveryPlan {
  readonly clusterId: string;
  /** The cluster's identity, or the one that the recovery gives to an upgraded cluster that has none yet. */
  readonly identity: string;
  readonly clusterVersion: number;
  readonly lostStores: readonly number[];
  readonly survivors: readonly StoreAddress[];
  readonly ranges: readonly PlannedRange[];
}

export interface RecoverOptions extends AdminCredentials {
  /** Some nodes of the cluster. Without PD, each store that shares no region with the others must be among them. */
  readonly addresses: readonly string[];
  readonly signal?: AbortSignal | undefined;
}

export interface PlanOptions extends RecoverOptions {
  /**
   * Accepts lost stores that no node knows of. Without PD, a survivor may know only the stores with which it shares a
   * region.
   */
  readonly allowUnknownStores?: boolean | undefined;
}

/**
 * @throws NokvError NOKV_INVALID for a wrong list of stores; as `findSurvivors` and `surveyLoss`; the reason of
 * `signal`
 */
export async function planRecovery(
  env: Env,
  lostStores: readonly number[],
  options: PlanOptions,
): Promise<RecoveryPlan> {
  const lost = [...new Set(lostStores)].sort((a, b) => a - b);
  if (lost.length === 0 || !lost.every((id) => Number.isSafeInteger(id) && id > 0 && !isPdStore(id))) {
    throw new NokvError('NOKV_INVALID', 'Cannot plan a recovery: give the ids of the lost stores');
  }
  const session = new AdminSession(env, options.addresses, options);
  try {
    const survivors = await findSurvivors(session, lost);
    if (options.allowUnknownStores !== true) checkKnown(survivors, lost);
    const { clusterId, record, stores } = survivors;
    const { stuck } = await surveyLoss(session, survivors, lost, options.signal);
    if (stuck.some(({ source }) => source === undefined)) checkAllAnswer(survivors);
    const offsetMs = Math.max(0, ...(await clocksOf(session, stores)).map((clock) => clock.offsetMs));
    return {
      clusterId,
      identity: identityText(record.identity || drawIdentity(env.random)),
      clusterVersion: record.version,
      lostStores: lost,
      survivors: stores,
      ranges: stuck.map((range) => plannedRange(range, offsetMs)),
    };
  } finally {
    session.close();
  }
}

/** A mistyped id would be banned for good, and the store that was meant would not. @throws NokvError NOKV_INVALID */
function checkKnown({ known, record }: Survivors, lostStores: readonly number[]): void {
  const unknown = lostStores.filter((id) => !known.has(id) && !record.bannedStores.includes(id));
  if (unknown.length === 0) return;
  const ids = [...known].filter((id) => !isPdStore(id)).sort((a, b) => a - b);
  const message = `Cannot plan a recovery: no node knows of ${storesText(unknown)}, only of ${storesText(ids)}`;
  throw new NokvError('NOKV_INVALID', message, {
    hint: 'Check --lost-stores. If the ids are right, give --allow-unknown-stores',
  });
}

/**
 * A node that is only restarting may have the keys that all others lack, and would serve them beside the empty region.
 */
function checkAllAnswer({ unidentified }: Survivors): void {
  if (unidentified.length === 0) return;
  const message = `Cannot recover: no answer from ${unidentified.join(', ')}, which may have keys that no other store has`;
  throw new NokvError('NOKV_REFUSED', message, {
    hint: 'Start that node. If it is lost, take its address out of --cluster',
    retryable: true,
  });
}

/**
 * Surveys the survivors until it is clear which ranges need a recovery. A store that the operator's machine cannot
 * reach, for example behind a firewall, is not lost while a survivor is connected to it.
 * @throws NokvError NOKV_REFUSED for such a store; as `sendStep`; the reason of `signal`
 */
export async function surveyLoss(
  session: AdminSession,
  { record, stores }: Survivors,
  lostStores: readonly number[],
  signal: AbortSignal | undefined,
): Promise<Survey> {
  const watch = new RangeWatch(session, stores);
  // A survivor needs a few seconds to close its connection to a machine that has lost its power.
  for (const poller = session.poll(2 * NODE_SILENCE_MS_MAX, POLL_MS); ; await poller.sleep()) {
    const survey = await watch.settledSurvey(signal);
    const alive = lostStores.filter((id) => survey.connected.has(id) && !record.bannedStores.includes(id));
    if (alive.length === 0) return survey;
    if (!poller.isOver) continue;
    const message = `Cannot recover: a store that is named as lost is running: the survivors are connected to ${storesText(alive)}`;
    throw new NokvError('NOKV_REFUSED', message, {
      hint: 'Run the command on a machine that reaches all stores',
    });
  }
}

export async function clocksOf(session: AdminSession, stores: readonly StoreAddress[]): Promise<NodeClock[]> {
  const statuses = await Promise.all(stores.map(({ address }) => session.nodeStatus(address)));
  return statuses.flatMap(({ clock }) => clock ?? []);
}

export function shownSpan({ start, end }: UserRange): ShownSpan {
  return { start: start ? readableKey(start) : null, end: end ? readableKey(end) : null };
}

export const isSameSpan = (a: ShownSpan, b: ShownSpan): boolean => a.start === b.start && a.end === b.end;

export const spanText = ({ start, end }: ShownSpan): string => `[${start ?? '(start)'}, ${end ?? '(end)'})`;

function plannedRange(range: UnservedRange, offsetMs: number): PlannedRange {
  if (range.source === undefined) return { ...shownSpan(range), source: null };
  const { storeId, isCorrupt } = range.source.replica;
  const { regionId, rangeVersion, lastTerm, lastIndex, timeMs } = range.source.copy;
  const lastWriteMs = Math.max(0, timeMs - offsetMs);
  const source = { storeId, regionId, rangeVersion, lastTerm, lastIndex, lastWriteMs, isCorrupt };
  return { ...shownSpan(range), source };
}
