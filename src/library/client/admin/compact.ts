/** `nokv compact --cluster`: compacts the stores one after another. rpc/messages/compact.ts describes the protocol. */

import { hasCode, NokvError } from '../../../base/errors.js';
import type { UserRange } from '../../../base/key-range.js';
import { formatBytes } from '../../../base/text/units.js';
import { unlessAborted } from '../../../base/time/aborted.js';
import type { CompactResult, CompactStep, ReplicatedIndex } from '../../../cluster/rpc/messages/compact.js';
import type { StoreAddress } from '../../../cluster/rpc/messages/status.js';
import { isPdStore } from '../../../cluster/rpc/pd-region.js';
import { type AdminSession, errorOf } from './admin-session.js';
import { answeredNodes, observedRegions, type Statuses } from './cluster-status.js';
import { withoutRemovedStores } from './stores.js';

/** A store that has answered before gets this long to return, which is enough for most restarts. */
const RETURN_MS = 30_000;
const RETRY_MS = 250;
/** The limit on the starts of one store's run. The compaction itself could be what makes the store restart. */
const STARTS_MAX = 5;

export interface CompactOptions {
  /** Default: all stores. */
  readonly storeId?: number | undefined;
  /** Default: all keys. */
  readonly range?: UserRange;
  readonly signal?: AbortSignal;
  /** Called before the work on a store. `index` counts from 0. */
  readonly onStore?: (store: StoreAddress, index: number, count: number) => void;
  readonly onProgress?: (progress: CompactResult) => void;
  readonly onOutcome?: (outcome: StoreOutcome) => void;
}

export interface StoreOutcome extends StoreAddress {
  readonly state: 'compacted' | 'failed';
  /**
   * Set if the store has reached the end of its run. It has then failed only if it has left out work for lack of space.
   */
  readonly result?: CompactResult;
  readonly error?: NokvError;
  readonly elapsedMs: number;
}

/**
 * A store that fails does not keep the others from being compacted. Closing the session stops the work of the current
 * store.
 * @throws NokvError NOKV_NOT_FOUND for an unknown store; NOKV_BUSY if another command compacts one of the stores;
 * NOKV_DENIED; the reason of the signal
 */
export function compactStores(session: AdminSession, options: CompactOptions): Promise<StoreOutcome[]> {
  const work = new ClusterCompaction(session, options).run();
  return options.signal === undefined ? work : unlessAborted(work, options.signal);
}

class ClusterCompaction {
  readonly #session: AdminSession;
  readonly #options: CompactOptions;
  readonly #runId: number;

  constructor(session: AdminSession, options: CompactOptions) {
    const { random } = session.env;
    this.#session = session;
    this.#options = options;
    this.#runId = random.u32() * 0x10_0000 + (random.u32() & 0xf_ffff);
  }

  async run(): Promise<StoreOutcome[]> {
    const session = this.#session;
    const { storeId, signal, onStore, onOutcome } = this.#options;
    const statuses = await withoutRemovedStores(session, (await session.clusterStatus()).nodes);
    const stores = selectStores(statuses, storeId);
    const isUp = ({ address }: StoreAddress): boolean => statuses.get(address) !== undefined;
    await this.#refuseOtherRuns(stores.filter(isUp));
    const outcomes: StoreOutcome[] = [];
    for (const [index, store] of stores.entries()) {
      signal?.throwIfAborted();
      onStore?.(store, index, stores.length);
      const startMs = session.env.clock.monotonicMs();
      const ending = await this.#compact(store, isUp(store) ? RETURN_MS : 0).then(
        (result) => endingOfResult(store, result),
        endingOfError,
      );
      signal?.throwIfAborted();
      const elapsedMs = Math.round(session.env.clock.monotonicMs() - startMs);
      const outcome = { ...store, ...ending, elapsedMs };
      outcomes.push(outcome);
      onOutcome?.(outcome);
    }
    return outcomes;
  }

  /**
   * Two commands would compact two stores at once, and so slow down a majority. A command that is between two stores is
   * not seen.
   */
  async #refuseOtherRuns(stores: readonly StoreAddress[]): Promise<void> {
    const polls = stores.map((store) =>
      this.#send(store, { step: 'poll', runId: this.#runId }, 0).catch((error: unknown) => {
        if (error instanceof NokvError && !hasCode(error, 'NOKV_DENIED')) return undefined;
        throw error;
      }),
    );
    const busy = stores[(await Promise.all(polls)).findIndex((result) => result?.state === 'busy')];
    if (busy !== undefined) throw busyError(busy.storeId);
  }

  /** Resolves with the last result of the run. The sizes span all its starts. Its state is `done` or `busy`. */
  async #compact(store: StoreAddress, returnMs: number): Promise<CompactResult> {
    const { range = { start: undefined, end: undefined }, onProgress } = this.#options;
    const runId = this.#runId;
    // This finds a store that is down before the statuses are fetched.
    await this.#send(store, { step: 'poll', runId }, returnMs);
    let beforeBytes: number | undefined;
    for (let starts = 0; starts < STARTS_MAX; starts++) {
      const replicated = await this.#replicatedIndexes(store.storeId);
      let result = await this.#send(store, { step: 'start', runId, ...range, replicated }, RETURN_MS);
      while (result.state !== 'absent' && result.state !== 'busy') {
        beforeBytes ??= result.beforeBytes;
        if (result.state === 'done') return { ...result, beforeBytes };
        onProgress?.(result);
        result = await this.#send(store, { step: 'poll', runId }, RETURN_MS);
      }
      if (result.state === 'busy') return result;
    }
    throw new NokvError('NOKV_IO', `Cannot compact: the work was interrupted ${STARTS_MAX} times`, {
      hint: 'Check the log of the store and the network, and run the command again',
    });
  }

  /**
   * Only a leader knows how far all replicas are. A region whose leader does not answer is left out, and keeps its log.
   */
  async #replicatedIndexes(storeId: number): Promise<ReplicatedIndex[]> {
    const session = this.#session;
    this.#options.signal?.throwIfAborted();
    const cluster = await session.clusterStatus().catch((error: unknown) => {
      if (error instanceof NokvError) return undefined;
      throw error;
    });
    return observedRegions(cluster?.nodes ?? new Map()).flatMap(({ regionId, best }) => {
      const { role, progress } = best.status;
      if (role !== 'leader' || !progress.some((peer) => peer.storeId === storeId)) return [];
      return [{ regionId, index: Math.min(...progress.map(({ match }) => match)) }];
    });
  }

  /** Repeats the request for up to `returnMs` while the store is unreachable, or refuses it for the moment. */
  async #send(store: StoreAddress, step: CompactStep, returnMs: number): Promise<CompactResult> {
    const session = this.#session;
    const options = { expected: { clusterId: '', storeId: store.storeId } };
    const { result, failure } = await session.poll(returnMs, RETRY_MS, this.#options.signal).retry(
      async () => {
        const response = await session.send(store.address, { kind: 'compact', ...step }, options);
        if (response.failure?.isRetryable === true) throw errorOf(response.failure);
        return response;
      },
      (error) => error instanceof NokvError && !hasCode(error, 'NOKV_REFUSED') && !hasCode(error, 'NOKV_DENIED'),
    );
    if (result?.kind === 'compact') return result;
    throw errorOf(failure);
  }
}

type Ending = Pick<StoreOutcome, 'state' | 'result' | 'error'>;

/** @throws NokvError NOKV_BUSY, which ends the command, because the next store would be compacted beside this one */
function endingOfResult({ storeId }: StoreAddress, result: CompactResult): Ending {
  if (result.state === 'busy') throw busyError(storeId);
  if (result.lackingBytes === 0) return { state: 'compacted', result };
  const message = `Cannot compact all files: that needs ${formatBytes(result.lackingBytes)} more free disk space beside the reserve`;
  const hint =
    'Free or add disk space, and run the command again. That frees only rows that were deleted or overwritten before the window of ' +
    '"nokv cluster history". "nokv space --cluster" shows what takes the space';
  return { state: 'failed', result, error: new NokvError('NOKV_NO_SPACE', message, { hint }) };
}

function endingOfError(error: unknown): Ending {
  if (!(error instanceof NokvError)) throw error;
  return { state: 'failed', error };
}

/**
 * Returns the stores in the order of their ids, including those that do not answer. @throws NokvError NOKV_NOT_FOUND
 */
export function selectStores(statuses: Statuses, wanted: number | undefined): StoreAddress[] {
  const listed = answeredNodes(statuses).flatMap(({ status }) => status.stores);
  const ids = new Map(listed.map(({ address, storeId }) => [address, storeId]));
  const stores = [...statuses]
    .map(([address, status]) => ({ storeId: ids.get(address) ?? status?.storeId ?? 0, address }))
    .filter(({ storeId }) => storeId !== 0 && !isPdStore(storeId))
    .filter(({ storeId }) => storeId === (wanted ?? storeId));
  if (stores.length > 0) return stores;
  const message = wanted === undefined ? 'No store answers' : `There is no store ${wanted}`;
  throw new NokvError('NOKV_NOT_FOUND', message, { hint: 'List the stores with "nokv stores"' });
}

function busyError(storeId: number): NokvError {
  const message = `Cannot compact: another command is compacting store ${storeId}`;
  return new NokvError('NOKV_BUSY', message, { hint: 'Wait for that command to end, or stop it' });
}
