/** Starts the drain of a store, and follows it through PD's list of stores and operators. */

import { NokvError } from '../../../base/errors.js';
import { formatCountOf } from '../../../base/text/units.js';
import type { ReportedOperator, ReportedStore, StoresReport } from '../../../cluster/rpc/messages/pd.js';
import { snapshotText } from '../../../cluster/rpc/messages/snapshot-text.js';
import { byProgress, findSnapshot } from '../../../cluster/rpc/snapshot-watch.js';
import type { AdminSession } from './admin-session.js';
import { callPd, LIST_STORES } from './stores.js';

const POLL_MS = 500;
/** PD plans after each report of a store, and a store reports every second. */
const PLAN_MS = 1000;
const PLAN_POLL_MS = 100;
/** PD gives a region no operator for this long after a failed one. */
const FAILURE_SHOWN_MS = 30_000;

export interface DrainProgress {
  readonly store: ReportedStore;
  /** A short description of the move that has come furthest, or '' if none runs. */
  readonly move: string;
  /** Why PD refuses moves. Such a refusal lasts until an operator changes the cluster. */
  readonly refusals: readonly string[];
  /** The recent failures of moves, which PD tries again. */
  readonly failures: readonly string[];
}

export interface DrainWait {
  readonly storeId: number;
  readonly waitMs: number;
  readonly signal: AbortSignal;
  /** Called after each poll that finds replicas on the store. */
  readonly onProgress: (progress: DrainProgress) => void;
}

/** Marks a store as drained, and returns PD's first plan for it. It waits for no move. @throws as `callPd` */
export async function beginDrain(session: AdminSession, storeId: number): Promise<DrainProgress> {
  const { addresses } = session;
  let report = await callPd(session, addresses, { kind: 'stores', step: 'drain', storeId });
  const isPlanned = ({ stores, operators }: StoresReport): boolean =>
    stores.some((one) => one.storeId === storeId && one.replicas === 0) ||
    operators.some((one) => one.from === storeId && !hasEnded(one));
  for (const poller = session.poll(PLAN_MS, PLAN_POLL_MS); !isPlanned(report) && !poller.isOver;) {
    await poller.sleep();
    // The drain is recorded, so a PD that stops answering now is no failure of this operation.
    const next = await callPd(session, addresses, LIST_STORES, 0).catch(() => undefined);
    report = next ?? report;
  }
  return drainProgressOf(report, storeId);
}

/** Polls PD until the store holds no replica. @throws NokvError NOKV_TIMEOUT; the reason of `signal`; as `callPd` */
export async function waitUntilDrained(
  session: AdminSession,
  { storeId, waitMs, signal, onProgress }: DrainWait,
): Promise<ReportedStore> {
  const poller = session.poll(waitMs, POLL_MS);
  for (;;) {
    signal.throwIfAborted();
    const progress = drainProgressOf(await callPd(session, session.addresses, LIST_STORES), storeId);
    const { store, move, refusals, failures } = progress;
    if (store.replicas === 0) return store;
    onProgress(progress);
    if (poller.isOver) {
      const why = refusals[0] ?? failures[0] ?? move;
      const left = formatCountOf(store.replicas, 'replica');
      throw new NokvError('NOKV_TIMEOUT', `Store ${storeId} still has ${left}${why && `: ${why}`}`, {
        hint: 'The drain continues in the background: see nokv pd operators',
      });
    }
    await poller.sleep();
  }
}

const hasEnded = ({ state }: ReportedOperator): boolean => state === 'done' || state === 'failed';

function drainProgressOf({ stores, operators, snapshots = [] }: StoresReport, storeId: number): DrainProgress {
  const store = stores.find((one) => one.storeId === storeId) ?? removedStore(storeId);
  const own = operators.filter(({ from }) => from === storeId);
  const moves = own.filter(({ state, kind }) => state === 'running' && kind === 'move');
  const copies = moves.flatMap(({ regionId, to }) => findSnapshot(snapshots, regionId, to) ?? []);
  const [[copy], [first]] = [copies.sort(byProgress), moves];
  const unreported = first === undefined ? '' : `region ${first.regionId} moves to store ${first.to}`;
  // The refusal for a region without a leader names no store. It may be the cause if PD does nothing else for this one.
  const leaderless = operators.filter(({ kind, from }) => kind === 'lead' && from === 0);
  const refused = (own.every(hasEnded) ? leaderless : own).filter((one) => one.state === 'refused');
  const failed = own.filter(({ state, agoMs }) => state === 'failed' && agoMs < FAILURE_SHOWN_MS);
  const problems = [...failed, ...copies].filter(({ problem }) => problem !== '');
  return {
    store,
    move: copy === undefined ? unreported : `region ${copy.regionId}, ${snapshotText(copy)}`,
    refusals: refused.map(({ reason }) => reason),
    failures: problems.map(({ regionId, problem }) => `region ${regionId}: ${problem}`),
  };
}

/** Stands in for a store that another command has removed from PD during the wait. */
const removedStore = (storeId: number): ReportedStore => ({
  storeId,
  address: '',
  host: '',
  state: 'drained',
  replicas: 0,
  leaders: 0,
  bytes: 0,
  freeBytes: 0,
  silentMs: 0,
});
