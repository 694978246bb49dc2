/**
 * The connection of one restore to its cluster, and the changes of the restore's state in the cluster record. That
 * state closes the gate of the stores (raftstore/cluster/restore-gate.ts), and tells a later run where to continue. See
 * docs/internals/backups.md.
 */

import { BACKUP_FAMILIES } from '../../../backup/cluster-backup.js';
import { wholeRangeOf } from '../../../backup/restore/restore-parts.js';
import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { successorOf } from '../../../base/key-range.js';
import { MIB } from '../../../base/limits.js';
import { isMetadataKey } from '../../../base/rows/metadata-key.js';
import { ClientRecord } from '../../../cluster/rpc/messages/cluster-record.js';
import type { ReadSnapshot } from '../../../cluster/rpc/messages/kv.js';
import { laterRestore, type RestoreState, RUNS_PER_REVISION } from '../../../cluster/rpc/messages/restore-state.js';
import { FAMILY_LOCK, FAMILY_REPLICATED_SYSTEM } from '../../../engine/key.js';
import { AdminSession } from '../../../library/client/admin/admin-session.js';
import { readForChange, setRestore } from '../../../library/client/admin/cluster-settings.js';
import { type ClusterCalls, isSnapshotUnavailable, resultOf } from '../../../library/client/cluster-calls.js';
import type { Credentials } from '../../../library/client/credentials.js';
import { holdHistory } from '../../../library/client/history-hold.js';
import { reachCluster, type ReachedCluster } from '../../../library/client/reach-cluster.js';
import { CallContext } from '../../../library/client/routing/call-context.js';

export interface ClusterAddress extends Credentials {
  /** Some nodes of the cluster. */
  readonly addresses: readonly string[];
}

/** A call outlasts an election, and a store that stalls its writes. */
const CALL_TIMEOUT_MS = 60_000;
const PAGE_ROWS = 1000;
const WHAT = 'restore into the cluster';

class RestorerRecord extends ClientRecord {
  restoreRun: number | undefined = undefined;
}

export class RestoreSession {
  readonly admin: AdminSession;
  readonly identity: number;
  /** The state as this session has last read or written it. */
  state: RestoreState;
  readonly #env: Env;
  readonly #cluster: ReachedCluster;
  readonly #records: RestorerRecord;

  private constructor(
    env: Env,
    admin: AdminSession,
    cluster: ReachedCluster,
    records: RestorerRecord,
    state: RestoreState,
  ) {
    this.admin = admin;
    this.#cluster = cluster;
    this.identity = records.record.identity;
    this.state = state;
    this.#env = env;
    this.#records = records;
  }

  /** Connects as an ordinary client. @throws (rejects) the errors of `connect` and of `readForChange` */
  static async open(env: Env, { addresses, ...keys }: ClusterAddress): Promise<RestoreSession> {
    const records = new RestorerRecord();
    const admin = new AdminSession(env, addresses, { ...keys, records });
    try {
      const { restore } = (await readForChange(WHAT, admin)).record;
      const options = { ...keys, timeoutMs: CALL_TIMEOUT_MS };
      const cluster = await reachCluster(env, addresses, options, records);
      return new RestoreSession(env, admin, cluster, records, restore);
    } catch (error) {
      admin.close();
      throw error;
    }
  }

  get calls(): ClusterCalls {
    return this.#cluster.calls;
  }

  /** True once this session has closed the gate. */
  get isClaimed(): boolean {
    return this.#records.restoreRun !== undefined;
  }

  /**
   * Closes the gate for all clients but this session, which includes an earlier run of the restore. When the call
   * resolves, each write of those clients has been applied, or never will be.
   */
  async claim(fields: Pick<RestoreState, 'value' | 'step' | 'backup' | 'atMs'>): Promise<void> {
    const random = this.#env.random.u32() % RUNS_PER_REVISION;
    const run = (this.state.revision + 1) * RUNS_PER_REVISION + random;
    await this.#change({ ...fields, run });
    this.#records.restoreRun = run;
    // A leader proposes writes in the order of their arrival. This one has no operations, and its read set takes it to
    // every region.
    const rows = { start: undefined, end: undefined };
    const unchanged = [{ family: FAMILY_REPLICATED_SYSTEM, rows, since: 0, expiresAt: 0 }];
    await this.calls.run('restore', { kind: 'write', conditions: [], unchanged, operations: [] }, 0);
  }

  advance(step: number): Promise<void> {
    return this.#change({ step });
  }

  /** Opens the gate of a cluster to which the restore has written nothing. */
  release(): Promise<void> {
    return this.#change({ value: 0, step: 0, backup: 0, atMs: 0 });
  }

  /** Opens the gate, and makes all earlier states of the cluster unreadable. */
  async finish(): Promise<void> {
    const finishedTs = Math.max(this.state.finishedTs, (await this.present()).version);
    await this.#change({ value: 0, step: 0, finishedId: this.state.value, finishedTs });
  }

  /**
   * Returns a snapshot that contains every acknowledged write. After an outage of PD, a region refuses timestamps until
   * its leader has reached PD again, so the call waits for that. @throws (rejects) TimeoutError
   */
  async present(): Promise<ReadSnapshot> {
    const context = new CallContext(this.#env, WHAT, this.calls.nowMs() + CALL_TIMEOUT_MS);
    for (;;) {
      try {
        const hold = await holdHistory(this.#env, this.calls);
        hold.release();
        return hold.at;
      } catch (error) {
        if (!isSnapshotUnavailable(error)) throw error;
        await context.wait(new Error('a region cannot reach PD', { cause: error }));
      }
    }
  }

  /**
   * Tells what a backup of the cluster would hold. The other notes of Redis gateways do not count. Metadata, such as
   * recorded encodings, outlives the rows that it describes.
   */
  async contents(): Promise<'nothing' | 'metadata' | 'rows'> {
    let hasMetadata = false;
    for (const family of BACKUP_FAMILIES) {
      const mayBeMetadata = family === FAMILY_LOCK;
      const limits = { rowsMax: mayBeMetadata ? PAGE_ROWS : 1, bytesMax: MIB, isReverse: false, isKeysOnly: true };
      let range = wholeRangeOf(family);
      for (;;) {
        const call = { kind: 'scan', at: undefined, ...range, ...limits } as const;
        const { rows, isEnd } = resultOf('scan', await this.calls.run('restore', call, 0));
        if (rows.some(({ key }) => !mayBeMetadata || !isMetadataKey(key))) return 'rows';
        const last = rows.at(-1);
        hasMetadata ||= last !== undefined;
        if (isEnd || last === undefined) break;
        range = { ...range, start: successorOf(last.key) };
      }
    }
    return hasMetadata ? 'metadata' : 'nothing';
  }

  /**
   * @throws (rejects) NokvError NOKV_REFUSED if another process has changed the state; NOKV_TIMEOUT without a majority
   * of the stores
   */
  async #change(fields: Partial<RestoreState>): Promise<void> {
    const before = await readForChange(WHAT, this.admin);
    const found = before.record.restore;
    if (laterRestore(this.state, found) !== this.state) throw takenOver();
    const next = { ...this.state, ...fields, revision: this.state.revision + 1 };
    const { restore } = (await setRestore(this.admin, before, next)).record;
    if (laterRestore(next, restore) !== next) throw takenOver();
    this.state = restore;
  }

  async close(): Promise<void> {
    this.admin.close();
    await this.calls.close();
    this.#cluster.nodes.close();
  }
}

function takenOver(): NokvError {
  const message = 'Cannot go on with the restore: another process is restoring into the cluster';
  return new NokvError('NOKV_REFUSED', message, {
    hint: 'Run only one "nokv backup restore" for a cluster at a time',
  });
}
