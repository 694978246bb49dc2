/**
 * `nokv recover apply` (docs/internals/repair.md). It bans the lost stores, and then repeats one round until regions
 * serve all keys:
 *
 * 1. Survey the survivors, and find the ranges that no region serves.
 * 2. If a replica of such a range still runs, freeze it and begin again.
 * 3. Decide the transactions of those ranges, and have each store replace its frozen replicas with new regions.
 *
 * The command keeps no state of its own. Each round starts from what the stores report, so another run continues
 * wherever one stopped.
 */

import type { Env } from '../../../../base/env.js';
import { hasCode, NokvError } from '../../../../base/errors.js';
import { readableKey } from '../../../../base/text/escaped-text.js';
import type { RebuildStep } from '../../../../cluster/rpc/messages/recover.js';
import { AdminSession } from '../admin-session.js';
import type { Replica } from './assessment.js';
import { checkAddresses, checkEmptyRanges, checkRanges, checkSurvivors } from './check-plan.js';
import { decideTransactions } from './decide-transactions.js';
import {
  clocksOf,
  type RecoverOptions,
  type RecoveryPlan,
  shownSpan,
  type ShownSpan,
  spanText,
  surveyLoss,
} from './plan.js';
import { rebuildSteps } from './rebuild-steps.js';
import { abandonRestore, banStores } from './record-changes.js';
import { findSurvivors, onEach, sendStep, storesText, type Survivors } from './survivors.js';
import { POLL_MS, RangeWatch, type Survey } from './watch-ranges.js';

export interface ApplyOptions extends RecoverOptions {
  /** Lets the plan's ranges without a survivor become empty regions. */
  readonly allowEmptyRanges?: boolean | undefined;
  /** How long the command waits for the next step to succeed, in milliseconds. Default: two minutes. */
  readonly waitMs?: number | undefined;
  /** Awaited when the plan has been checked against the cluster, before anything is changed. */
  readonly beforeChanges?: (() => Promise<void>) | undefined;
  /** Called with a sentence whenever the command has done something, or starts to wait for something else. */
  readonly onProgress?: ((text: string) => void) | undefined;
}

export interface RecoveredRegion extends ShownSpan {
  readonly regionId: number;
  readonly storeId: number;
  readonly isEmpty: boolean;
}

export interface DecidedTransaction {
  readonly startTs: number;
  readonly primaryKey: string;
  /** 0 if the transaction was rolled back. */
  readonly commitTs: number;
}

/** What this run has done. The logs of the stores also have what an interrupted run did. */
export interface RecoveryReport {
  readonly bannedStores: readonly number[];
  readonly regions: readonly RecoveredRegion[];
  readonly transactions: readonly DecidedTransaction[];
}

const WAIT_MS = 120_000;

/**
 * @throws NokvError NOKV_REFUSED if the plan does not fit the cluster any more, or has empty ranges that are not
 * allowed; NOKV_TIMEOUT; as `findSurvivors`; the reason of `signal`
 */
export async function applyRecovery(env: Env, plan: RecoveryPlan, options: ApplyOptions): Promise<RecoveryReport> {
  const empty = plan.ranges.filter(({ source }) => source === null);
  if (empty.length > 0 && options.allowEmptyRanges !== true) {
    throw new NokvError(
      'NOKV_REFUSED',
      `Cannot recover: no surviving store has the keys in ${empty.map(spanText).join(', ')}`,
      {
        hint: 'Restore a backup into a new cluster, or give up these keys with --allow-empty-ranges',
      },
    );
  }
  const session = new AdminSession(env, options.addresses, options);
  // The plan may know survivors that the given addresses do not lead to. They are asked only once the cluster is known
  // to be the plan's.
  const all = new AdminSession(env, [...options.addresses, ...plan.survivors.map(({ address }) => address)], options);
  try {
    await checkAddresses(session, plan);
    const survivors = await findSurvivors(all, plan.lostStores, plan.survivors);
    checkSurvivors(survivors, plan);
    checkRanges(survivors, await surveyLoss(all, survivors, plan.lostStores, options.signal), plan);
    await options.beforeChanges?.();
    return await new Rounds(all, survivors, plan, options).run();
  } finally {
    session.close();
    all.close();
  }
}

class Rounds {
  readonly #session: AdminSession;
  readonly #plan: RecoveryPlan;
  readonly #options: ApplyOptions;
  readonly #regions: RecoveredRegion[] = [];
  readonly #transactions: DecidedTransaction[] = [];
  #survivors: Survivors;
  #watch: RangeWatch;
  #isBanned = false;

  constructor(session: AdminSession, survivors: Survivors, plan: RecoveryPlan, options: ApplyOptions) {
    this.#session = session;
    this.#survivors = survivors;
    this.#plan = plan;
    this.#options = options;
    this.#watch = new RangeWatch(session, survivors.stores);
  }

  async run(): Promise<RecoveryReport> {
    const { signal, onProgress, waitMs = WAIT_MS } = this.#options;
    let poller = this.#session.poll(waitMs, POLL_MS);
    for (let last = ''; ; await poller.sleep()) {
      signal?.throwIfAborted();
      const rebuilt = this.#regions.length;
      const state = await this.#round().catch((error: unknown) => {
        const isTransient =
          error instanceof NokvError &&
          (error.retryable || hasCode(error, 'NOKV_IO') || hasCode(error, 'NOKV_TIMEOUT'));
        if (!isTransient) throw error;
        return `waiting for a store: ${error.message}`;
      });
      if (state === undefined) break;
      if (state !== last) onProgress?.(state);
      last = state;
      if (this.#regions.length > rebuilt) poller = this.#session.poll(waitMs, POLL_MS);
      if (!poller.isOver) continue;
      throw new NokvError('NOKV_TIMEOUT', `The recovery has not finished: it is ${state}`, {
        hint: 'Check the surviving stores with "nokv doctor", and run the command again',
      });
    }
    return {
      bannedStores: this.#plan.lostStores,
      regions: this.#regions,
      transactions: this.#transactions,
    };
  }

  /** Takes the next step, and describes it. Returns undefined if the cluster is whole. */
  async #round(): Promise<string | undefined> {
    if (!this.#isBanned) return this.#ban();
    const survey = await this.#watch.survey();
    const { replicas, leaders, unserved, stuck } = survey;
    if (unserved.length > 0 && (await this.#includeNewStores(survey))) return 'including the stores that have joined';
    const running = [...new Set(stuck.flatMap((range) => [...range.replicas]))].filter(
      ({ state }) => state !== 'frozen',
    );
    // A replica that lags behind a split of a healthy region gives up the lost half by itself.
    const lagging = running.find(({ regionId, peerId }) =>
      leaders.get(regionId)?.peers.some((peer) => peer.peerId === peerId),
    );
    if (lagging) return `waiting for store ${lagging.storeId} to catch up in region ${lagging.regionId}`;
    checkEmptyRanges(survey, this.#plan);
    if (stuck.length > 0 && (await abandonRestore(this.#session, this.#survivors))) {
      return 'abandoning the unfinished restore; delete its rows afterwards with "nokv backup restore --abandon"';
    }
    if (running.length > 0) return this.#freeze(running);
    if (stuck.length > 0 || replicas.some(({ state }) => state === 'frozen')) return this.#rebuild(survey);
    if (unserved.length > 0) return 'waiting for all regions to have a leader';
    const isClean = [...leaders.values()].every(({ peers }) => peers.every(({ storeId }) => !this.#isLost(storeId)));
    return isClean ? undefined : 'waiting for the other regions to remove their lost replicas';
  }

  #isLost(storeId: number): boolean {
    return this.#plan.lostStores.includes(storeId) || this.#survivors.record.bannedStores.includes(storeId);
  }

  /** Every survivor has the ban before any replica is frozen. */
  async #ban(): Promise<string> {
    await banStores(this.#session, this.#survivors, this.#plan);
    this.#isBanned = true;
    return `banning ${storesText(this.#plan.lostStores)}`;
  }

  /**
   * Returns true if stores have joined since the survivors were found. Their replicas would count as lost, and would
   * keep serving beside a region that is rebuilt without them.
   */
  async #includeNewStores({ replicas }: Survey): Promise<boolean> {
    const isNew = ({ storeId }: { readonly storeId: number }): boolean =>
      !this.#isLost(storeId) && this.#survivors.stores.every((store) => store.storeId !== storeId);
    if (!replicas.some(({ peers }) => peers.some(isNew))) return false;
    const survivors = await findSurvivors(this.#session, this.#plan.lostStores, this.#survivors.stores);
    if (!survivors.stores.some(isNew)) return false;
    this.#survivors = survivors;
    this.#watch = new RangeWatch(this.#session, survivors.stores);
    this.#isBanned = false;
    return true;
  }

  async #freeze(replicas: readonly Replica[]): Promise<string> {
    await onEach(this.#survivors.stores, async (store) => {
      const peerIds = replicas.filter(({ storeId }) => storeId === store.storeId).map(({ peerId }) => peerId);
      if (peerIds.length > 0) await sendStep(this.#session, store, { step: 'freeze', peerIds });
    });
    return 'freezing the replicas of the ranges without a majority';
  }

  async #rebuild(survey: Survey): Promise<string> {
    const [session, { stores }] = [this.#session, this.#survivors];
    const decisions = await decideTransactions(session, stores, survey.stuck);
    const clocks = await clocksOf(session, stores);
    const steps = rebuildSteps({ survey, stores, clocks, decisions, random: session.env.random });
    await onEach(stores, async (store) => {
      const step = steps.get(store.storeId);
      if (step === undefined) return;
      await sendStep(session, store, step);
      this.#record(store.storeId, step);
    });
    return 'rebuilding the regions from the most recent copies';
  }

  #record(storeId: number, { regions, decisions }: RebuildStep): void {
    for (const region of regions) {
      this.#regions.push({
        regionId: region.regionId,
        ...shownSpan(region),
        storeId,
        isEmpty: region.source === 0,
      });
    }
    for (const { transaction, commitTs } of decisions) {
      this.#transactions.push({
        startTs: transaction.startTs,
        primaryKey: readableKey(transaction.primary.key),
        commitTs,
      });
    }
  }
}
