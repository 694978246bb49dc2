/**
 * `nokv recover apply` (docs/internals/recovery.md). It bans the lost stores, and then repeats one round until regions serve all keys:
 *
 * 1. Survey the survivors, and find the ranges that no region serves.
 * 2. If a replica of such a range still runs, freeze it and begin again.
 * 3. Decide the transactions of those ranges, and have each store replace its frozen replicas with new regions.
 *
 * The command keeps no state of its own. Each round starts from what the stores report, so another run continues wherever one stopped.
 */
import type { Env } from '../../base/env.js';
import { hasCode, NokvError } from '../../base/errors.js';
import { readableKey } from '../../base/escaped-text.js';
import { AdminSession } from '../../client/admin/admin-session.js';
import { identityText, mergeRecords } from '../../rpc/messages/cluster-record.js';
import type { RebuildStep } from '../../rpc/messages/recover.js';
import type { StoreAddress } from '../../rpc/messages/status.js';
import { comparePositions, type Replica } from './assessment.js';
import { decideTransactions } from './decide-transactions.js';
import {
  clocksOf,
  isSameSpan,
  planFor,
  type RecoverOptions,
  type RecoveryPlan,
  shownSpan,
  type ShownSpan,
  spanText,
} from './plan.js';
import { rebuildSteps } from './rebuild-steps.js';
import { findSurvivors, sendStep, storesText, type Survivors } from './survivors.js';
import { POLL_MS, RangeWatch, type Survey } from './watch-ranges.js';

export interface ApplyOptions extends RecoverOptions {
  /** Lets the plan's ranges without a survivor become empty regions. */
  readonly allowEmptyRanges?: boolean | undefined;
  /** How long the command waits for the next step to succeed, in milliseconds. Default: two minutes. */
  readonly waitMs?: number | undefined;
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
const NEW_PLAN = 'Write a new plan with "nokv recover plan", and read it';

/**
 * @throws NokvError NOKV_REFUSED if the plan does not fit the cluster any more, or has empty ranges that are not allowed; NOKV_TIMEOUT; as
 * `findSurvivors`; the reason of `signal`
 */
export async function applyRecovery(
  env: Env,
  plan: RecoveryPlan,
  options: ApplyOptions,
): Promise<RecoveryReport> {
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
  // The plan may know survivors that the given addresses do not lead to. They are asked only once the cluster is known to be the plan's.
  const all = new AdminSession(
    env,
    [...options.addresses, ...plan.survivors.map(({ address }) => address)],
    options,
  );
  try {
    await checkIdentity(session, plan);
    const survivors = await findSurvivors(all, plan.lostStores);
    await checkPlan(all, survivors, plan, options.signal);
    return await new Rounds(all, survivors, plan, options).run();
  } finally {
    session.close();
    all.close();
  }
}

async function checkIdentity(session: AdminSession, plan: RecoveryPlan): Promise<void> {
  const calls = session.addresses.map((address) =>
    session.call('record', address, { kind: 'record', merge: undefined }),
  );
  const results = await Promise.allSettled(calls);
  const records = results.flatMap((result) =>
    result.status === 'fulfilled' ? [result.value.record] : [],
  );
  if (records.length === 0) throw (results[0] as PromiseRejectedResult).reason;
  const other = records.find(
    ({ identity }) => identity !== 0 && identityText(identity) !== plan.identity,
  );
  if (other === undefined) return;
  const message = `Cannot recover: the plan is for another cluster (identity ${plan.identity}, not ${identityText(other.identity)})`;
  throw new NokvError('NOKV_REFUSED', message, {
    hint: 'Check --cluster and the name of the plan',
  });
}

/** The operator has agreed to the losses in the plan, and to no others. Once a store has the ban, the recovery can only go forward. */
async function checkPlan(
  session: AdminSession,
  survivors: Survivors,
  plan: RecoveryPlan,
  signal: AbortSignal | undefined,
): Promise<void> {
  const stale = (reason: string): NokvError =>
    new NokvError('NOKV_REFUSED', `Cannot recover: the plan is out of date: ${reason}`, {
      hint: NEW_PLAN,
    });
  if (plan.lostStores.every((storeId) => survivors.record.bannedStores.includes(storeId))) return;
  const { ranges } = await planFor(session, survivors, plan.lostStores, signal);
  for (const [i, planned] of plan.ranges.entries()) {
    const now = ranges[i];
    if (now === undefined || !isSameSpan(now, planned))
      throw stale(`the region of ${spanText(planned)} has changed`);
    const isOlder =
      planned.source !== null &&
      (now.source === null || comparePositions(now.source, planned.source) < 0);
    if (isOlder) throw stale(`the survivors now have less of ${spanText(planned)}`);
  }
  const added = ranges[plan.ranges.length];
  if (added !== undefined) throw stale(`${spanText(added)} has lost its majority too`);
}

class Rounds {
  readonly #session: AdminSession;
  readonly #survivors: Survivors;
  readonly #plan: RecoveryPlan;
  readonly #options: ApplyOptions;
  readonly #watch: RangeWatch;
  readonly #regions: RecoveredRegion[] = [];
  readonly #transactions: DecidedTransaction[] = [];
  #isBanned = false;

  constructor(
    session: AdminSession,
    survivors: Survivors,
    plan: RecoveryPlan,
    options: ApplyOptions,
  ) {
    const { record } = survivors;
    this.#session = session;
    this.#survivors = {
      ...survivors,
      record: mergeRecords(record, { ...record, bannedStores: plan.lostStores }),
    };
    this.#plan = plan;
    this.#options = options;
    this.#watch = new RangeWatch(session, survivors.stores);
  }

  async run(): Promise<RecoveryReport> {
    const { signal, onProgress, waitMs = WAIT_MS } = this.#options;
    let pause = this.#session.poll(waitMs, POLL_MS);
    for (let last = ''; ; await pause.sleep()) {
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
      if (this.#regions.length > rebuilt) pause = this.#session.poll(waitMs, POLL_MS);
      if (!pause.isOver) continue;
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
    const running = [...new Set(stuck.flatMap((range) => [...range.replicas]))].filter(
      ({ state }) => state !== 'frozen',
    );
    // A replica that lags behind a split of a healthy region gives up the lost half by itself.
    const lagging = running.find(({ regionId, peerId }) =>
      leaders.get(regionId)?.peers.some((peer) => peer.peerId === peerId),
    );
    if (lagging)
      return `waiting for store ${lagging.storeId} to catch up in region ${lagging.regionId}`;
    this.#checkEmptyRanges(survey);
    if (running.length > 0) return this.#freeze(running);
    if (stuck.length > 0 || replicas.some(({ state }) => state === 'frozen'))
      return this.#rebuild(survey);
    if (unserved.length > 0) return 'waiting for all regions to have a leader';
    const { bannedStores } = this.#survivors.record;
    const isClean = [...leaders.values()].every(({ peers }) =>
      peers.every(({ storeId }) => !bannedStores.includes(storeId)),
    );
    return isClean ? undefined : 'waiting for the other regions to remove their lost replicas';
  }

  /** Every survivor has the ban before any replica is frozen. PD and the clients learn of it from the survivors. */
  async #ban(): Promise<string> {
    const { stores, record } = this.#survivors;
    const call = { kind: 'record', merge: record } as const;
    await this.#onEach(stores, ({ storeId, address }) =>
      this.#session.call('record', address, call, { expected: { clusterId: '', storeId } }),
    );
    this.#isBanned = true;
    return `banning ${storesText(this.#plan.lostStores)}`;
  }

  #checkEmptyRanges({ stuck }: Survey): void {
    for (const span of stuck.filter(({ source }) => source === undefined).map(shownSpan)) {
      if (this.#plan.ranges.some((planned) => planned.source === null && isSameSpan(planned, span)))
        continue;
      const message = `Cannot recover: the plan is out of date: no surviving store has the keys in ${spanText(span)} any more`;
      throw new NokvError('NOKV_REFUSED', message, { hint: NEW_PLAN });
    }
  }

  async #freeze(replicas: readonly Replica[]): Promise<string> {
    await this.#onEach(this.#survivors.stores, async (store) => {
      const peerIds = replicas
        .filter(({ storeId }) => storeId === store.storeId)
        .map(({ peerId }) => peerId);
      if (peerIds.length > 0) await sendStep(this.#session, store, { step: 'freeze', peerIds });
    });
    return 'freezing the replicas of the ranges without a majority';
  }

  async #rebuild(survey: Survey): Promise<string> {
    const [session, { stores }] = [this.#session, this.#survivors];
    const decisions = await decideTransactions(session, stores, survey.stuck);
    const clocks = await clocksOf(session, stores);
    const steps = rebuildSteps({ survey, stores, clocks, decisions, random: session.env.random });
    await this.#onEach(stores, async (store) => {
      const step = steps.get(store.storeId);
      if (step === undefined) return;
      await sendStep(session, store, step);
      this.#record(store.storeId, step);
    });
    return 'rebuilding the regions from the most recent copies';
  }

  #record(storeId: number, { regions, decisions }: RebuildStep): void {
    for (const region of regions)
      this.#regions.push({
        regionId: region.regionId,
        ...shownSpan(region),
        storeId,
        isEmpty: region.source === 0,
      });
    for (const { transaction, commitTs } of decisions)
      this.#transactions.push({
        startTs: transaction.startTs,
        primaryKey: readableKey(transaction.primary.key),
        commitTs,
      });
  }

  /** Waits for all calls even if one fails, so that the next round does not overtake a step of this one. */
  async #onEach(
    stores: readonly StoreAddress[],
    call: (store: StoreAddress) => Promise<unknown>,
  ): Promise<void> {
    for (const result of await Promise.allSettled(stores.map(call)))
      if (result.status === 'rejected') throw result.reason;
  }
}
