/**
 * The connection behind each transaction that has locks on this node, for `nokv slow` and `nokv clients`. A lock does
 * not name its client, so this table derives the owner from the responses. A request that was denied or refused
 * therefore changes nothing. An entry outlasts its connection, because the locks of a client that has died do too.
 */

import { crc32Of } from '../../../base/bytes/crc32.js';
import type { SlowCaller } from '../../../base/slow/slow-record.js';
import { TransientMap } from '../../../base/transient-map.js';
import type { ResolveCall, TransactionId, TxnStatusResult } from '../messages/txn.js';

/**
 * No response removes a transaction that has ended through another connection, for example after a leader change. The
 * older half of the entries is therefore dropped at this limit.
 */
const COMMITS_MAX = 8192;

/** A transaction between its first prewrite and its last commit or rollback on this node. */
export class OwnedCommit {
  readonly startTs: number;
  /** Each connection has one such object, so its identity stands for the connection. */
  owner: SlowCaller;
  /** The monotonic time at which the last prewrite or heartbeat arrived. */
  lastMs: number;
  /** The regions that the owner has prewritten, and has not committed or rolled back. */
  readonly regionIds: number[];
  /** The checksum of the primary key. A client can send the startTs of another client, but not its primary key. */
  readonly #primarySum: number;

  constructor({ startTs, primary }: TransactionId, regionId: number, owner: SlowCaller, arrivedMs: number) {
    this.startTs = startTs;
    this.owner = owner;
    this.lastMs = arrivedMs;
    this.regionIds = [regionId];
    this.#primarySum = crc32Of(primary.key) | 0;
  }

  hasPrimary(key: Uint8Array): boolean {
    return this.#primarySum === (crc32Of(key) | 0);
  }
}

export class LockOwners {
  /** By startTs. */
  readonly #commits = new TransientMap<number, OwnedCommit>();

  get(startTs: number): OwnedCommit | undefined {
    return this.#commits.get(startTs);
  }

  all(): OwnedCommit[] {
    return this.#commits.values();
  }

  /** Records a prewrite or a heartbeat that has succeeded. A client that has reconnected becomes the owner again. */
  onLocked(transaction: TransactionId, regionId: number, caller: SlowCaller, arrivedMs: number): void {
    const known = this.#commits.get(transaction.startTs);
    if (known === undefined) {
      if (this.#commits.size >= COMMITS_MAX) this.#dropOlderHalf();
      this.#commits.set(transaction.startTs, new OwnedCommit(transaction, regionId, caller, arrivedMs));
      return;
    }
    if (known.owner !== caller && !known.hasPrimary(transaction.primary.key)) return;
    known.owner = caller;
    known.lastMs = arrivedMs;
    if (!known.regionIds.includes(regionId)) known.regionIds.push(regionId);
  }

  /** Only the owner's own steps end an entry, so that a stopped client is still named after others have cleaned up. */
  onResolved(
    { step, transaction }: ResolveCall,
    { state, hasMore }: TxnStatusResult,
    regionId: number,
    caller: SlowCaller,
    arrivedMs: number,
  ): void {
    if (state === 'open') {
      if (step === 'extend') this.onLocked(transaction, regionId, caller, arrivedMs);
      return;
    }
    const commit = this.#commits.get(transaction.startTs);
    if (commit?.owner !== caller || hasMore === true) return;
    const { regionIds } = commit;
    const at = regionIds.indexOf(regionId);
    if (at < 0) return;
    if (regionIds.length === 1) this.#commits.delete(transaction.startTs);
    else regionIds.copyWithin(at, -1).pop();
  }

  #dropOlderHalf(): void {
    const oldestFirst = this.all().sort((a, b) => a.lastMs - b.lastMs);
    for (const { startTs } of oldestFirst.slice(0, COMMITS_MAX / 2)) this.#commits.delete(startTs);
  }
}
