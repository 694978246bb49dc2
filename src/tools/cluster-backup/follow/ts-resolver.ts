/**
 * Finds, for every key, a leader that has applied all writes up to a timestamp. It asks each store once, and again only
 * while some range is not resolved, so a store that is down delays nothing that has a quorum without it. See
 * docs/internals/backups.md.
 */

import { NokvError } from '../../../base/errors.js';
import { causeClause } from '../../../base/text/one-statement.js';
import type { ResolveTsResult } from '../../../cluster/rpc/messages/follow.js';
import type { AdminSession } from '../../../library/client/admin/admin-session.js';
import type { ClusterCalls } from '../../../library/client/cluster-calls.js';
import type { StoreWitness } from '../store-witness.js';
import { type ResolvedRange, type ResolvedTs, ResolveTsAnswers } from './resolved-ts.js';

const RESOLVE_MS = 10_000;
/**
 * The pause before a store is asked again. It is longer than a store waits for its leaders, so that slower answers
 * arrive first.
 */
const RETRY_MS = 300;

export class TsResolver {
  readonly #session: AdminSession;
  readonly #calls: ClusterCalls;
  readonly #logLagMs: () => number | undefined;
  /** The addresses that the stores advertise, by store id. */
  #stores = new Map<number, string>();
  /** The id of the store that has last answered at each of the user's addresses. That store need not be asked twice. */
  readonly #seeds = new Map<string, number>();

  /** Every request carries the result of `logLagMs`, from which the cluster page and the doctor take the lag. */
  constructor(session: AdminSession, calls: ClusterCalls, logLagMs = (): number | undefined => undefined) {
    this.#logLagMs = logLagMs;
    this.#session = session;
    this.#calls = calls;
  }

  /**
   * The cluster must have given out `timestamp` before this call. With 0, this call only finds the leaders. The witness
   * sees every answer, including those that arrive after the call has ended. `ResolveTsAnswers` explains `read`.
   * @throws (rejects) NokvError NOKV_TIMEOUT if some range stays unresolved, NOKV_HISTORY_GONE if a store has gone
   * back; the reason of the signal
   */
  async resolveTs(
    timestamp: number,
    witness: StoreWitness,
    signal: AbortSignal,
    read?: readonly ResolvedRange[],
  ): Promise<ResolvedTs> {
    signal.throwIfAborted();
    const { clock } = this.#session.env;
    const answers = new ResolveTsAnswers(read);
    const asked = new Set<string>();
    const listed = new Map<number, string>();
    let failure: unknown;
    let isOver = false;
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    const end = (): void => resolve();
    let resolved: ResolvedTs | undefined;

    const poll = async (address: string): Promise<void> => {
      asked.add(address);
      for (; !isOver; await clock.sleep(RETRY_MS)) {
        const result = await witness
          .observe(() => this.#request(address, timestamp))
          .catch((error: unknown) => {
            failure = error;
          });
        if (isOver || result === undefined) continue;
        for (const store of result.stores) listed.set(store.storeId, store.address);
        answers.add(address, result);
        resolved ??= answers.resolveTs();
        if (resolved !== undefined || witness.hasFailed) end();
        for (const other of this.#addressesOf(listed)) if (!asked.has(other)) void poll(other);
      }
    };
    const timer = clock.setTimer(RESOLVE_MS, end);
    signal.addEventListener('abort', end);
    for (const address of this.#addressesOf(this.#stores)) void poll(address);
    await ended;
    isOver = true;
    timer.cancel();
    signal.removeEventListener('abort', end);
    signal.throwIfAborted();
    witness.check();
    // Only a complete result shows that the stores which are no longer listed are not needed.
    this.#stores = resolved === undefined ? new Map([...this.#stores, ...listed]) : listed;
    if (resolved === undefined) throw unresolved(answers.missing, failure);
    return resolved;
  }

  #addressesOf(stores: ReadonlyMap<number, string>): Set<string> {
    const reached = new Set(this.#seeds.values());
    const others = [...stores].filter(([id]) => !reached.has(id)).map(([, address]) => address);
    return new Set([...this.#session.addresses, ...others]);
  }

  async #request(address: string, timestamp: number): Promise<ResolveTsResult> {
    try {
      const call = { kind: 'survey', timestamp, logLagMs: this.#logLagMs() } as const;
      const result = await this.#session.call('survey', address, call);
      const isSeed = this.#session.addresses.includes(address);
      if (isSeed) this.#seeds.set(address, result.stores[0]?.storeId ?? 0);
      // A lock that stays is reported again by the next answer.
      for (const lock of result.locks) this.#calls.resolveLock(lock).catch(() => undefined);
      return result;
    } catch (error) {
      this.#seeds.delete(address);
      throw error;
    }
  }
}

function unresolved(key: Uint8Array | undefined, cause: unknown): NokvError {
  const where = key === undefined ? 'the first region' : `the region at key 0x${Buffer.from(key).toString('hex')}`;
  const last = cause instanceof Error ? `. The last failed request: ${causeClause(cause.message)}` : '';
  const message = `Cannot follow the cluster: ${where} has no leader, no contact with PD, or an open transaction${last}`;
  const hint =
    'Run "nokv doctor". Once the region is back, a running follower continues, and a stopped one can be started again';
  return new NokvError('NOKV_TIMEOUT', message, { retryable: true, cause, hint });
}
