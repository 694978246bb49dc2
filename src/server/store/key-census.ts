/**
 * Advances the encryption rule from `backups` to `all` once every store has had a key (rpc/messages/key-rule.ts). It
 * runs on each encrypted store, and sends requests only while the rule is `backups`.
 *
 * The proof is that the reported regions cover all keys, and that each store which the regions, the stores or PD know
 * has reported a key. A store that is down counts only if it has reported one earlier. If the cluster has a PD, the
 * proof waits for its list of stores.
 */

import type { Env, Timer } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { gapsBetween } from '../../base/key-range.js';
import { backoffMs } from '../../base/time/backoff.js';
import type { ClusterState } from '../../cluster/raftstore/cluster/cluster-state.js';
import { encryptionRuleOf, withEncryptionRule } from '../../cluster/rpc/messages/key-rule.js';
import type { StoreAddress } from '../../cluster/rpc/messages/status.js';
import { isPdStore } from '../../cluster/rpc/pd-region.js';
import type { AdminSession } from '../../library/client/admin/admin-session.js';
import { readSettings } from '../../library/client/admin/cluster-settings.js';
import { type AnsweredNode, answeredNodes, observedRegions } from '../../library/client/admin/cluster-status.js';

const PAUSE_MS_MIN = 50;
const PAUSE_MS_MAX = 10_000;
const WITHOUT_REGIONS = { kind: 'status', near: { keys: [], count: 0 } } as const;

export class KeyCensus {
  readonly #env: Env;
  readonly #cluster: ClusterState;
  readonly #openSession: () => AdminSession;
  /** The ids of the stores whose last answer has reported a key. */
  readonly #withKey = new Set<number>();
  /** A plain store. While it stays plain, the census asks no other store. */
  #plainStore: StoreAddress | undefined;
  #attempts = 0;
  /** Set from the scheduling of an attempt until its end. */
  #timer: Timer | undefined;
  #session: AdminSession | undefined;
  #isClosed = false;

  constructor(env: Env, cluster: ClusterState, openSession: () => AdminSession) {
    this.#env = env;
    this.#cluster = cluster;
    this.#openSession = openSession;
    cluster.onChange = () => this.#schedule();
    // A migration writes the record without a merge, so that record does not mention the key of this store yet.
    cluster.learn(cluster.record);
    this.#schedule();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#session?.close();
  }

  #schedule(): void {
    if (this.#isClosed || this.#timer !== undefined) return;
    if (encryptionRuleOf(this.#cluster.record) === 'backups') {
      const delayMs = backoffMs(this.#attempts++, PAUSE_MS_MIN, PAUSE_MS_MAX);
      this.#timer = this.#env.clock.setTimer(delayMs, () => void this.#attempt());
    } else {
      this.#attempts = 0;
      this.#withKey.clear();
    }
  }

  async #attempt(): Promise<void> {
    const session = (this.#session = this.#openSession());
    // The result has the revision from before the requests, so a later change by an administrator wins.
    const { record } = this.#cluster;
    try {
      if (encryptionRuleOf(record) === 'backups' && (await this.#haveAllKeys(session))) {
        await this.#cluster.merge(withEncryptionRule(record, 'all'));
      }
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      this.#env.log.write('debug', 'cannot check the keys of the stores', {
        message: error.message,
      });
    } finally {
      session.close();
    }
    this.#timer = undefined;
    this.#schedule();
  }

  async #haveAllKeys(session: AdminSession): Promise<boolean> {
    const suspect = this.#plainStore;
    this.#plainStore = undefined;
    if (suspect !== undefined) {
      this.#count(await statusOf(session, suspect));
      if (this.#plainStore !== undefined) return false;
    }
    const { nodes } = await session.clusterStatus();
    const answered = answeredNodes(nodes);
    for (const node of answered) this.#count(node);
    const regions = observedRegions(nodes)
      .map(({ best }) => best.status)
      .filter(({ members }) => members.length > 0);
    return (
      this.#plainStore === undefined &&
      gapsBetween(regions).length === 0 &&
      regions.every(({ members }) => members.every(({ storeId }) => this.#withKey.has(storeId))) &&
      (await this.#haveOthersKeys(session, new Set(answered.map(({ status }) => status.storeId))))
    );
  }

  /**
   * Checks the known stores that are not in `counted`. Only PD may know a store that has joined and has no replica yet.
   */
  async #haveOthersKeys(session: AdminSession, counted: ReadonlySet<number>): Promise<boolean> {
    const { nodes, pdProblem } = await readSettings(session);
    const others = nodes.filter(({ storeId }) => !isPdStore(storeId) && !counted.has(storeId));
    for (const { storeId, address, problem } of others) {
      if (problem !== '') continue;
      this.#count(await statusOf(session, { storeId, address }));
    }
    return pdProblem === '' && others.every(({ storeId }) => this.#withKey.has(storeId));
  }

  #count({ address, status }: AnsweredNode): void {
    if (isPdStore(status.storeId)) return;
    if (status.isEncrypted === true) {
      this.#withKey.add(status.storeId);
    } else {
      this.#withKey.delete(status.storeId);
      this.#plainStore = { storeId: status.storeId, address };
    }
  }
}

/** The request expects no cluster id, because a store has none before its first replica. */
async function statusOf(session: AdminSession, { storeId, address }: StoreAddress): Promise<AnsweredNode> {
  const expected = { clusterId: '', storeId };
  const { status } = await session.call('status', address, WITHOUT_REGIONS, { expected });
  return { address, status };
}
