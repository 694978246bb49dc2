/**
 * Keeps the rows of encrypted stores out of a plain target, unless the user has asked for one. From cluster version 4
 * on, the cluster record says whether a store has had a key. Below that version, each store says in its status whether
 * its workdir is encrypted. A store that does not answer is then not counted, because a backup must work while a
 * minority is down.
 */

import type { Env } from '../../base/env.js';
import { NokvError, TimeoutError } from '../../base/errors.js';
import type { ObjectStore } from '../../base/object-store.js';
import { CLUSTER_VERSION_OF_PROTOCOL_8 } from '../../cluster/rpc/messages/cluster-record.js';
import { encryptionRuleOf } from '../../cluster/rpc/messages/key-rule.js';
import { isPdStore } from '../../cluster/rpc/pd-region.js';
import type { Nodes } from '../../library/client/routing/nodes.js';

const STATUS_TIMEOUT_MS = 5_000;
/** A cluster may be converted while a follower runs. */
const CHECK_EVERY_MS = 10_000;

export class PlainTargetGuard {
  readonly #env: Env;
  readonly #nodes: Nodes;
  readonly #location: string;
  readonly #isNeeded: boolean;
  #checkedMs = Number.NEGATIVE_INFINITY;
  #refusal: NokvError | undefined;

  /** A plain target counts as wanted if `env` has an empty list for `backupKey`, which `false` and `none` produce. */
  constructor(env: Env, nodes: Nodes, target: ObjectStore) {
    this.#env = env;
    this.#nodes = nodes;
    this.#location = target.location;
    this.#isNeeded = target.sealing === undefined && env.keys?.backupKey === undefined;
  }

  /** @throws (rejects) NokvError NOKV_INVALID if the cluster is encrypted; TimeoutError if no store answers */
  async check(): Promise<void> {
    if (!this.#isNeeded || this.#isSettledByRecord()) return;
    const hasAnswer = await this.#queryStores();
    if (this.#refusal !== undefined) throw this.#refusal;
    if (hasAnswer) return;
    const message = 'Cannot find out whether the cluster is encrypted: no store answers';
    throw new TimeoutError(message, { outcome: 'none' });
  }

  /**
   * Requests the statuses in the background, so that a frozen store cannot delay the log. @throws NokvError
   * NOKV_INVALID
   */
  checkIfDue(): void {
    if (!this.#isNeeded || this.#isSettledByRecord()) return;
    if (this.#refusal !== undefined) throw this.#refusal;
    const isDue = this.#env.clock.monotonicMs() - this.#checkedMs >= CHECK_EVERY_MS;
    if (isDue) void this.#queryStores();
  }

  /**
   * Returns false below cluster version 4. Every connection keeps the record current. @throws NokvError NOKV_INVALID
   */
  #isSettledByRecord(): boolean {
    const { record } = this.#nodes;
    const rule = encryptionRuleOf(record);
    if (rule === 'backups' || rule === 'all') throw plainTarget(this.#location, undefined);
    return record.version >= CLUSTER_VERSION_OF_PROTOCOL_8;
  }

  /** Resolves to true if some store has answered. Never rejects. */
  async #queryStores(): Promise<boolean> {
    this.#checkedMs = this.#env.clock.monotonicMs();
    const statuses = await this.#nodes.statuses(STATUS_TIMEOUT_MS, { keys: [], count: 0 });
    // A store that has joined is asked in the next check, even if no request of this client ever goes to it.
    for (const status of statuses) this.#nodes.learnStores(status);
    const stores = statuses.filter(({ storeId }) => !isPdStore(storeId));
    const encrypted = stores.find(({ isEncrypted }) => isEncrypted === true);
    if (encrypted !== undefined) this.#refusal ??= plainTarget(this.#location, encrypted.storeId);
    return stores.length > 0;
  }
}

function plainTarget(location: string, storeId: number | undefined): NokvError {
  const what = storeId === undefined ? 'the cluster' : `store ${storeId}`;
  const message = `Cannot back up into ${location} without a key: ${what} is encrypted`;
  return new NokvError('NOKV_INVALID', message, {
    hint: 'Give --backup-key-file, with a new target if this one is plain. To store the rows unencrypted, give --backup-key-file none',
    details: { option: 'backupKey', ...(storeId !== undefined && { storeId }) },
  });
}
