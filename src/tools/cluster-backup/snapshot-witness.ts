/**
 * Proves that a full backup reads one history. A cluster whose stores were put back to an older copy serves other rows
 * at the same timestamp, so the backup must then take a new snapshot. The restart witness covers the stores that have
 * no mark, because they have not answered a survey.
 */

import type { Env } from '../../base/env.js';
import { hasCode, NokvError } from '../../base/errors.js';
import { AdminSession } from '../../library/client/admin/admin-session.js';
import type { ReachedCluster } from '../../library/client/reach-cluster.js';
import type { ResolvedRange } from './follow/resolved-ts.js';
import { TsResolver } from './follow/ts-resolver.js';
import { RestartWitness } from './restart-witness.js';
import { StoreWitness } from './store-witness.js';

const CHECK_EVERY_MS = 1000;

export class SnapshotWitness {
  readonly #session: AdminSession;
  readonly #resolver: TsResolver;
  readonly #restarts: RestartWitness;
  readonly #stores = new StoreWitness();
  readonly #closing = new AbortController();
  #isSurveying = false;
  #timestamp = 0;
  #ranges: readonly ResolvedRange[] = [];

  /** The caller creates the witness before it takes the snapshot, and must close it. */
  constructor(env: Env, { nodes, calls }: ReachedCluster) {
    this.#session = new AdminSession(env, nodes.addresses, {}, nodes.identity);
    this.#resolver = new TsResolver(this.#session, calls);
    this.#restarts = new RestartWitness(env.clock, nodes);
  }

  /**
   * Marks the stores before the first read, when the leaders have applied all writes of the snapshot. @throws (rejects)
   * as `check`
   */
  async begin(timestamp: number): Promise<void> {
    this.#timestamp = timestamp;
    await this.#survey(timestamp).then((ranges) => (this.#ranges = ranges), ignoreTimeout);
  }

  /** Checks about once a second, so that a rolling restart passes. @throws (rejects) as `check` */
  async checkIfDue(): Promise<void> {
    this.#stores.check();
    if (this.#restarts.ageMs < CHECK_EVERY_MS) return;
    await this.#checkRestarts();
    if (!this.#hasMarks || this.#isSurveying) return;
    // The backup does not wait, because a survey is slow while PD is down. The witness keeps a failure for the next
    // check.
    this.#isSurveying = true;
    const onEnd = (): void => void (this.#isSurveying = false);
    this.#survey(0).then(onEnd, onEnd);
  }

  /** @throws (rejects) NokvError NOKV_HISTORY_GONE; NOKV_TIMEOUT if no store answers */
  async check(): Promise<void> {
    await this.#checkRestarts();
    if (this.#hasMarks) await this.#survey(0).catch(ignoreTimeout);
  }

  /**
   * Returns the marks of the stores, once a quorum of each region has the writes of the snapshot. @throws (rejects) as
   * `resolveTs`
   */
  async marks(): Promise<string> {
    if (this.#hasMarks) await this.#survey(this.#timestamp, this.#ranges);
    return this.#stores.text;
  }

  close(): void {
    this.#closing.abort();
    this.#session.close();
  }

  get #hasMarks(): boolean {
    return this.#stores.text !== '';
  }

  async #survey(timestamp: number, read?: readonly ResolvedRange[]): Promise<readonly ResolvedRange[]> {
    const { signal } = this.#closing;
    return (await this.#resolver.resolveTs(timestamp, this.#stores, signal, read)).ranges;
  }

  async #checkRestarts(): Promise<void> {
    if (await this.#restarts.check()) return;
    throw new NokvError('NOKV_HISTORY_GONE', 'All stores have restarted since the snapshot');
  }
}

/**
 * A backup must also work while PD is down, when some regions are never resolved. The stores that answer are checked
 * all the same.
 */
function ignoreTimeout(error: unknown): void {
  if (!hasCode(error, 'NOKV_TIMEOUT')) throw error;
}
