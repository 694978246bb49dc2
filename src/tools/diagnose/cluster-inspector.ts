/**
 * Runs `nokv space`, `nokv largest` and `nokv find` on a cluster. The stores do the work at the same time, each on its
 * own files, and send only their reports.
 */

import { hasCode, NokvError } from '../../base/errors.js';
import { containsKey, isEmptyRange, type UserRange } from '../../base/key-range.js';
import { unlessAborted } from '../../base/time/aborted.js';
import type { FindQuestion, LargestQuestion, Question } from '../../cluster/rpc/messages/inspect.js';
import type { StoreAddress } from '../../cluster/rpc/messages/status.js';
import type { AdminSession } from '../../library/client/admin/admin-session.js';
import { ClusterAdmin } from '../../library/client/admin/cluster-admin.js';
import { observedRegions, type Statuses } from '../../library/client/admin/cluster-status.js';
import { selectStores } from '../../library/client/admin/compact.js';
import { inspectStore } from '../../library/client/admin/inspect.js';
import { withoutRemovedStores } from '../../library/client/admin/stores.js';
import type { ClusterFlags } from '../../library/client/connect-to.js';
import { parseTaggedJson } from '../decoded-rows/tagged-json.js';
import type { Answers } from './inspect/store-answers.js';
import { combineParts, type Largest, type LargestPart } from './largest.js';
import { assignRanges } from './range-assignment.js';

/** `largest` plans this many times at most, because stores may fail and regions may move while it runs. */
const ROUNDS_MAX = 5;
const ROUND_PAUSE_MS = 200;

export interface StoreFailure extends StoreAddress {
  readonly error: NokvError;
}

export interface StoreAnswers<T> {
  readonly answers: readonly (StoreAddress & { readonly report: T })[];
  readonly failures: readonly StoreFailure[];
}

export interface ClusterLargest {
  readonly largest: Largest;
  /** False if the rows of some regions are missing, because none of their replicas could be read. */
  readonly isComplete: boolean;
  readonly failures: readonly StoreFailure[];
}

export interface InspectorOptions {
  readonly signal?: AbortSignal;
  /** Receives the sums over the stores. `total` is 0 if it is unknown. */
  readonly onProgress?: (done: number, total: number) => void;
}

/** Connects as the flags of a command say, and calls `work`. */
export function inspectCluster<T>(
  flags: ClusterFlags,
  options: InspectorOptions,
  work: (inspector: ClusterInspector) => Promise<T>,
): Promise<T> {
  return ClusterAdmin.fromFlags(flags).inSession((session) => work(new ClusterInspector(session, options)));
}

/** Each method rejects with NOKV_DENIED, with the reason of the signal, or if no node answers. */
export class ClusterInspector {
  readonly #session: AdminSession;
  readonly #options: InspectorOptions;
  /** The progress of each question that has been sent. */
  readonly #progress: { done: number; total: number }[] = [];

  constructor(session: AdminSession, options: InspectorOptions = {}) {
    this.#session = session;
    this.#options = options;
  }

  async space(): Promise<StoreAnswers<Answers['space']>> {
    const stores = selectStores(await this.#statuses(), undefined);
    return this.#ask(stores, () => ({ subject: 'space', namesKeys: true }));
  }

  /** Asks the stores that have a replica of the key, or all stores if no store that answers has one. */
  async find(question: Omit<FindQuestion, 'subject'>): Promise<StoreAnswers<Answers['find']>> {
    const statuses = await this.#statuses();
    const holders = observedRegions(statuses)
      .filter(({ best }) => best.status.role !== 'waiting' && containsKey(best.status, question.key))
      .flatMap(({ best }) => best.status.members.map(({ storeId }) => storeId));
    const stores = selectStores(statuses, undefined).filter(
      ({ storeId }) => holders.length === 0 || holders.includes(storeId),
    );
    return this.#ask(stores, () => ({ subject: 'find', ...question }));
  }

  /** Counts each row once, on the leader of its region if that store can answer. */
  async largest(range: UserRange, question: Omit<LargestQuestion, 'subject' | 'ranges'>): Promise<ClusterLargest> {
    const parts: LargestPart[] = [];
    const failures: StoreFailure[] = [];
    let left: readonly UserRange[] = isEmptyRange(range) ? [] : [range];
    for (let round = 0; round < ROUNDS_MAX && left.length > 0; round++) {
      if (round > 0) await this.#session.env.clock.sleep(ROUND_PAUSE_MS);
      const statuses = await this.#statuses();
      const stores = selectStores(statuses, undefined);
      if (round === 0) {
        const silent = stores.filter(({ address }) => statuses.get(address) === undefined);
        failures.push(...silent.map((store) => ({ ...store, error: silentError() })));
      }
      const { byStore, unassigned } = assignRanges(statuses, left, new Set(failures.map(({ storeId }) => storeId)));
      const rangesOf = ({ storeId }: StoreAddress): readonly UserRange[] => byStore.get(storeId) ?? [];
      const asked = stores.filter((store) => rangesOf(store).length > 0);
      const outcome = await this.#ask(asked, (store) => ({ subject: 'largest', ...question, ranges: rangesOf(store) }));
      parts.push(...outcome.answers.map(({ report }) => report));
      failures.push(...outcome.failures.filter(({ error }) => !hasCode(error, 'NOKV_EPOCH')));
      left = [...unassigned, ...outcome.failures.flatMap(rangesOf)];
    }
    return { largest: combineParts(parts, question.count), isComplete: left.length === 0, failures };
  }

  #statuses(): Promise<Statuses> {
    const session = this.#session;
    return this.#unlessAborted(session.clusterStatus().then(({ nodes }) => withoutRemovedStores(session, nodes)));
  }

  async #ask<Q extends Question>(
    stores: readonly StoreAddress[],
    questionFor: (store: StoreAddress) => Q,
  ): Promise<StoreAnswers<Answers[Q['subject']]>> {
    const asking = stores.map(async (store) => {
      try {
        const json = await this.#inspect(store, questionFor(store));
        return { ...store, report: parseTaggedJson(json) as Answers[Q['subject']] };
      } catch (error) {
        if (!(error instanceof NokvError) || hasCode(error, 'NOKV_DENIED')) throw error;
        return { ...store, error };
      }
    });
    const outcomes = await this.#unlessAborted(Promise.all(asking));
    return {
      answers: outcomes.flatMap((one) => ('report' in one ? [one] : [])),
      failures: outcomes.flatMap((one) => ('error' in one ? [one] : [])),
    };
  }

  async #inspect(store: StoreAddress, question: Question): Promise<string> {
    const { signal, onProgress } = this.#options;
    const own = { done: 0, total: 0 };
    const sumOf = (field: 'done' | 'total'): number => this.#progress.reduce((sum, one) => sum + one[field], 0);
    this.#progress.push(own);
    const json = await inspectStore(this.#session, store, question, {
      signal,
      onProgress: ({ done, total }) => {
        Object.assign(own, { done, total });
        onProgress?.(sumOf('done'), sumOf('total'));
      },
    });
    own.done = Math.max(own.done, own.total);
    return json;
  }

  #unlessAborted<T>(work: Promise<T>): Promise<T> {
    const { signal } = this.#options;
    return signal === undefined ? work : unlessAborted(work, signal);
  }
}

const silentError = (): NokvError =>
  new NokvError('NOKV_IO', 'Cannot reach the store', { hint: 'Run "nokv doctor --cluster ADDRESSES"' });
