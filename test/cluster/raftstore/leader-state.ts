/**
 * The state on which a leader evaluates requests: an engine, the lock table and the entries in flight. There is no Raft
 * group, so a test chooses every version and time exactly, and decides when an entry is applied.
 */

import { timestampOf } from '../../../src/base/time/timestamp.js';
import { LockTable } from '../../../src/cluster/raftstore/mvcc/lock-table.js';
import { LockView } from '../../../src/cluster/raftstore/mvcc/lock-view.js';
import { Proposals } from '../../../src/cluster/raftstore/mvcc/proposals.js';
import { RegionReader } from '../../../src/cluster/raftstore/mvcc/region-reader.js';
import { TimestampAssigner } from '../../../src/cluster/raftstore/mvcc/timestamp-assignment.js';
import { EntryDraft, WriteEvaluator } from '../../../src/cluster/raftstore/mvcc/write-evaluator.js';
import type { RegionMeta } from '../../../src/cluster/raftstore/region/metadata.js';
import { RegionClock } from '../../../src/cluster/raftstore/time/region-clock.js';
import { prewrite } from '../../../src/cluster/raftstore/txn/prewrite.js';
import type { TxnContext } from '../../../src/cluster/raftstore/txn/resolve-lock.js';
import type { RowOperation } from '../../../src/cluster/rpc/messages/kv.js';
import type { ResolveCall, TransactionId } from '../../../src/cluster/rpc/messages/txn.js';
import { openDb } from '../../../src/engine/db.js';
import { writeMode } from '../../../src/engine/files/mode-file.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { type ClusterDb, openClusterDb } from '../../../src/engine/region/cluster-db.js';
import { Entry, ENTRY_NORMAL } from '../../../src/raft/core/index.js';
import { SIM_START_MS } from '../../../src/tools/sim/env/sim-clock.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { createDbEnv } from '../../engine/db-fixture.js';
import { utf8 } from '../../support/utf8.js';
import { metaOf } from './region-meta.js';
import { put } from './two-regions.js';

/** The time and the version of a new leader's region. */
export const NOW_MS = SIM_START_MS;
export const TS = timestampOf(NOW_MS);

const LIMITS = { locks: 1000, step: { rows: 1000, bytes: 1e6 } };

export const transactionOf = (startTs: number, primary = 'a'): TransactionId => ({
  startTs,
  primary: { family: FAMILY_DEFAULT, key: utf8(primary) },
});

/** Returns the request for a step after the prewrite. The functions of the steps read neither `step` nor `key`. */
export function stepOf(transaction: TransactionId, commitTs = 0, isExpired = false): ResolveCall {
  return {
    kind: 'resolve',
    step: 'commit',
    key: transaction.primary.key,
    transaction,
    commitTs,
    isExpired,
  };
}

/** Returns the code of the error that `run` throws, or else its result. */
export function resultOrCode<T>(run: () => T): T | string {
  try {
    return run();
  } catch (error) {
    if (error instanceof Error && 'code' in error) return String(error.code);
    throw error;
  }
}

/** Opens the state of the leader of region 1, which has the keys below "m". */
export async function openLeader(): Promise<LeaderState> {
  const first = createDbEnv();
  await (await openDb(first, '/db')).close();
  writeMode(first.fs, '/db', { mode: 'cluster' });
  const env = createDbEnv(2, first.fs);
  return new LeaderState(env, await openClusterDb(env, '/db', {}));
}

export class LeaderState {
  region = metaOf(1, '', 'm', { maxVersion: TS, nowMs: NOW_MS });
  readonly proposals = new Proposals();
  readonly clock: RegionClock;
  readonly order: TimestampAssigner;
  readonly locks: LockTable;
  readonly reader: RegionReader;
  readonly #view: LockView;

  constructor(
    readonly env: SimEnv,
    readonly db: ClusterDb,
  ) {
    this.clock = new RegionClock(env.clock, NOW_MS);
    this.order = new TimestampAssigner(this.clock);
    this.order.acceptFromPd(TS, this.region);
    this.locks = new LockTable(db, this.region);
    this.reader = new RegionReader(db, 1);
    this.#view = new LockView(this.locks, this.proposals);
  }

  change(fields: Partial<RegionMeta>): void {
    this.region = { ...this.region, ...fields };
  }

  /** Evaluates requests into an entry with this version. The entry stays in flight until `apply`. */
  propose<T>(version: number, evaluate: (context: TxnContext) => T): T {
    const { db, region, proposals } = this;
    const draft = new EntryDraft(version, this.env.clock.nowMs());
    const writes = new WriteEvaluator(this.reader, proposals, this.#view);
    const result = evaluate({ db, region, draft, writes, locks: this.#view, limits: LIMITS });
    const { timeMs, commands, operations, changes, names } = draft;
    const entry = {
      epochVersion: 4,
      version,
      timeMs,
      safePoint: 0,
      keepFrom: 0,
      commands,
      operations,
    };
    const data = new Uint8Array(1);
    proposals.add({ data, entry, changes, waiters: [], names, index: 0, term: 2 });
    proposals.place([new Entry(ENTRY_NORMAL, 2, region.applied + proposals.count, data)]);
    return result;
  }

  write(version: number, ...operations: RowOperation[]): void {
    this.propose(version, ({ writes, draft, region }) =>
      writes.evaluate({ conditions: [], operations }, draft, region),
    );
  }

  /** Prewrites the value "new" for each key. */
  lock(version: number, transaction: TransactionId, ...keys: string[]): void {
    const operations = keys.map((key) => put(key, 'new'));
    this.propose(version, (context) =>
      prewrite(context, { kind: 'prewrite', transaction, conditions: [], operations }),
    );
  }

  /** Applies all entries in flight. */
  async apply(): Promise<void> {
    const operations = this.proposals.operations();
    if (operations.length > 0) await this.db.db.commit(operations, 'os');
    for (const operation of operations) this.locks.apply(operation);
    const maxVersion = Math.max(this.region.maxVersion, ...operations.map(({ version }) => version));
    this.change({ applied: this.region.applied + this.proposals.count, maxVersion });
    this.proposals.settle(this.region.applied, 2, () => 2);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.db.db.close();
  }
}
