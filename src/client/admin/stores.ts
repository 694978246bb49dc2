/** Asks the control plane about stores, or to empty one: by a store, or by any of its own members. */
import { hasCode, NokvError } from '../../base/errors.js';
import { createNodeEnv } from '../../env/node-env.js';
import { PD_REGION } from '../../rpc/pd-region.js';
import type { ReportedStore, StoresCall, StoresReport } from '../../rpc/messages/pd.js';
import { type ClusterPlace, credentialsOf, nodesOf } from '../connect-to.js';
import { askCluster, askFor, type Asking } from './ask-node.js';

/** An election may be under way. */
const WAIT_MS = 10_000;
const PAUSE_MS = 200;
const DRAIN_PAUSE_MS = 500;

/** How are they, and what is under way? */
export const LOOK: StoresCall = { kind: 'stores', step: 'look', storeId: 0 };

/** What a command asks of its cluster. @throws as askStores */
export const storesOf = (place: ClusterPlace, call = LOOK): Promise<StoresReport> =>
  askStores(nodesOf(place), credentialsOf(place), call);

/** @throws NokvError as the control plane says it; what the last address failed with, when none answers */
export async function askStores(
  addresses: readonly string[],
  asking: Asking,
  call: StoresCall,
  waitMs = WAIT_MS,
): Promise<StoresReport> {
  const { clock } = asking.env ?? createNodeEnv();
  const endMs = clock.monotonicMs() + waitMs;
  let known = addresses;
  for (;;) {
    let reason: unknown;
    for (const address of known) {
      try {
        return await askFor('stores', address, asking, { call });
      } catch (error) {
        if (!(error instanceof NokvError)) throw error;
        if (!error.retryable && !hasCode(error, 'NOKV_IO')) throw error;
        reason = error;
      }
    }
    // A member that does not lead knows the others.
    if (hasCode(reason, 'NOKV_NOT_LEADER')) {
      known = [...(await askCluster(addresses, asking, PD_REGION)).keys()];
    }
    if (clock.monotonicMs() > endMs) throw reason;
    await clock.sleep(PAUSE_MS);
  }
}

export interface DrainWait {
  readonly storeId: number;
  readonly waitMs: number;
  readonly signal: AbortSignal;
  /** Hears how many replicas are left. */
  readonly onProgress: (replicas: number) => void;
}

/** Until the store has nothing any more. @throws as askStores; NokvError NOKV_TIMEOUT; the reason of `signal` */
export async function untilDrained(
  place: ClusterPlace,
  { storeId, waitMs, signal, onProgress }: DrainWait,
): Promise<ReportedStore> {
  const { clock } = createNodeEnv();
  const endMs = clock.monotonicMs() + waitMs;
  for (;;) {
    signal.throwIfAborted();
    const report = await storesOf(place);
    const store = report.stores.find((one) => one.storeId === storeId);
    if (store === undefined || store.replicas === 0) return store ?? gone(storeId);
    onProgress(store.replicas);
    if (clock.monotonicMs() > endMs) {
      const refused = report.operators.find(
        (one) => one.state === 'refused' && one.from === storeId,
      );
      const why = refused === undefined ? '' : `: ${refused.reason}`;
      const left = store.replicas === 1 ? '1 replica' : `${store.replicas} replicas`;
      throw new NokvError('NOKV_TIMEOUT', `Store ${storeId} still has ${left}${why}`, {
        hint: 'It goes on without you: see nokv pd operators',
      });
    }
    await clock.sleep(DRAIN_PAUSE_MS);
  }
}

/** Somebody has removed it meanwhile. */
const gone = (storeId: number): ReportedStore => ({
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
