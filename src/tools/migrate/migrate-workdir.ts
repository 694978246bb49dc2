/**
 * Supplies init.ts and rollback.ts with the steps that need a running store. That store runs alone, without a network.
 */

import { REPLICATED_SYSTEM_FAMILY, SYSTEM_FAMILY } from '../../base/arguments/families.js';
import { CATALOG_KEY } from '../../base/auth/catalog-codec.js';
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { Poller } from '../../base/time/poll.js';
import { type OpenedStore, openStore } from '../../cluster/raftstore/open-store.js';
import { CATALOG_COPY_KEY } from '../../cluster/raftstore/region/store-rows.js';
import { silentTransport } from '../../cluster/rpc/net/silent-transport.js';
import type { BatchOperation } from '../../engine/batch.js';
import { KIND_PUT } from '../../engine/entry.js';
import { PREPARING } from '../../engine/files/mode-file.js';
import { settledPath } from '../../engine/files/settled-path.js';
import { FAMILY_REPLICATED_SYSTEM, FAMILY_SYSTEM } from '../../engine/key.js';
import type { OpenOptions } from '../../engine/options.js';
import { RECEIPT_END, RECEIPT_PREFIX } from '../../engine/receipt-keys.js';
import type { ClusterDb } from '../../engine/region/cluster-db.js';
import { COUNT_KEY, EMPTY_KEY, EXPIRY_END, EXPIRY_PREFIX } from '../../redis/backend/embedded/layout.js';
import { deleteOf, putOf, rangeDeleteOf } from '../../redis/backend/embedded/operations.js';
import { IMPORT_PREFIX } from '../import/import-position.js';
import { initMember, type ReplicaIds } from './init.js';
import { rollBack } from './rollback.js';

/** A single voter always wins its election, so the timeouts can be very short. */
const FAST_ELECTION = { tickMs: 10, electionTicks: 3, heartbeatTicks: 1 };
const POLL_MS = 5;
/** The time limit for applying the Raft log. A replica that exceeds it is considered broken. */
const APPLY_TIMEOUT_MS = 600_000;

/**
 * Makes the workdir the first replica of a cluster. See `initMember` for the result and errors, and InitOptions for
 * `keepsHistory`.
 */
export function initWorkdir(
  newEnv: () => Env,
  workdir: string,
  member: ReplicaIds,
  engine: OpenOptions = {},
  keepsHistory?: boolean,
  signal?: AbortSignal,
): Promise<boolean> {
  const path = settledPath(newEnv().fs, workdir);
  const trialStart = async (): Promise<void> => {
    const { close } = await openAlone(newEnv(), path, member, { engine, modes: [PREPARING] });
    await close();
  };
  return initMember(newEnv, path, member, {
    engine,
    keepsHistory,
    signal,
    bookkeeping: toNotes,
    trialStart,
  });
}

/** Makes the workdir an embedded database again. See `rollBack` for the result and errors. */
export function rollBackWorkdir(
  newEnv: () => Env,
  workdir: string,
  onTimeOffset?: (offsetMs: number) => void,
): Promise<boolean> {
  const path = settledPath(newEnv().fs, workdir);
  return rollBack(newEnv, path, {
    bookkeeping: fromNotes,
    onTimeOffset,
    withLogApplied: async ({ clusterId = '', storeId = 0 }, then) => {
      const env = newEnv();
      const opened = await openAlone(env, path, { clusterId, storeId });
      try {
        await applyAll(env, opened);
        await then(opened.db);
      } finally {
        await opened.close();
      }
    },
  });
}

function openAlone(
  env: Env,
  workdir: string,
  { clusterId, storeId }: Pick<ReplicaIds, 'clusterId' | 'storeId'>,
  more: { readonly engine?: OpenOptions; readonly modes?: readonly string[] } = {},
): Promise<OpenedStore> {
  const addresses = new Map([[storeId, '']]);
  const options = { ...more, clusterId, storeId, addresses, members: [storeId] };
  return openStore(env, workdir, { ...options, times: FAST_ELECTION, isFirstStart: false }, silentTransport());
}

/**
 * Waits until every region has applied its whole Raft log, which may be the only durable copy of acknowledged writes.
 * @throws NokvError NOKV_UNHEALTHY if the log cannot be applied
 */
async function applyAll({ clock }: Env, { store }: { store: OpenedStore['store'] }): Promise<void> {
  const poller = new Poller(clock, { timeoutMs: APPLY_TIMEOUT_MS, delayMs: POLL_MS });
  for (; ; await poller.sleep()) {
    const peers = [...store.peers];
    // A region with other replicas has no quorum here. The caller refuses such a workdir.
    const isAlone = peers.every(({ region }) => region.stores.size <= 1);
    if (!isAlone) return;
    if (peers.every((peer) => peer.isLeader && peer.region.applied === peer.log.lastIndex())) return;
    const problem = store.failure || peers.find((peer) => peer.problem !== '')?.problem;
    if (problem !== undefined || poller.isOver) {
      throw new NokvError('NOKV_UNHEALTHY', `Cannot apply the Raft log: ${problem ?? ''}`, {
        hint: 'Nothing was changed. Run "nokv check" for details',
      });
    }
  }
}

/**
 * Returns the operations that move NoKV's own bookkeeping rows when a database becomes a replica. An embedded database
 * keeps them in the system family, which is not replicated. Import positions and the value of Redis' empty key move to
 * the replicated system family. The gateway's key count and expiry index are deleted, because the gateway rebuilds
 * them. The users of the workdir become those of the cluster.
 */
function toNotes(db: ClusterDb): BatchOperation[] {
  return [
    deleteOf(FAMILY_SYSTEM, COUNT_KEY),
    rangeDeleteOf(FAMILY_SYSTEM, EXPIRY_PREFIX, EXPIRY_END),
    ...moved(db, FAMILY_SYSTEM, FAMILY_REPLICATED_SYSTEM),
    ...copiedUsers(db),
    ...deletedReceipts(db),
  ];
}

/**
 * A database that several processes have shared, or a copy of one, may have receipts. No member is left to ask for
 * them.
 */
function deletedReceipts({ db }: ClusterDb): BatchOperation[] {
  const [first] = db.scan({ columnFamily: SYSTEM_FAMILY, prefix: RECEIPT_PREFIX, limit: 1 });
  if (first === undefined) return [];
  return [rangeDeleteOf(FAMILY_SYSTEM, Buffer.from(RECEIPT_PREFIX), Buffer.from(RECEIPT_END))];
}

/**
 * The store gets its own copy too, so that it enforces the users from its first start. The workdir's row stays for a
 * rollback.
 */
function copiedUsers({ db }: ClusterDb): BatchOperation[] {
  const catalog = db.get(CATALOG_KEY, { columnFamily: SYSTEM_FAMILY });
  if (catalog === undefined) return [];
  return [putOf(FAMILY_REPLICATED_SYSTEM, CATALOG_KEY, catalog), putOf(FAMILY_SYSTEM, CATALOG_COPY_KEY, catalog)];
}

/** Returns the operations for a replica that becomes an embedded database again. */
function fromNotes(db: ClusterDb): BatchOperation[] {
  // The users belong to the cluster, and must not come back if the database is migrated again.
  const hasUsers = db.reader.get(FAMILY_REPLICATED_SYSTEM, CATALOG_KEY, 1) !== undefined;
  const users = hasUsers ? [deleteOf(FAMILY_REPLICATED_SYSTEM, CATALOG_KEY)] : [];
  return [...moved(db, FAMILY_REPLICATED_SYSTEM, FAMILY_SYSTEM), ...users];
}

function moved({ db }: ClusterDb, from: number, to: number): BatchOperation[] {
  const operations: BatchOperation[] = [];
  const columnFamily = from === FAMILY_SYSTEM ? SYSTEM_FAMILY : REPLICATED_SYSTEM_FAMILY;
  const spans = [
    { columnFamily, gte: EMPTY_KEY, lte: EMPTY_KEY },
    { columnFamily, prefix: IMPORT_PREFIX },
  ];
  for (const span of spans) {
    const iterator = db.iterator(span);
    try {
      for (let isRow = iterator.first(); isRow; isRow = iterator.next()) {
        const { key, value, expiresAt } = iterator;
        operations.push({ kind: KIND_PUT, family: to, key, value, expiresAt, version: 0 });
        operations.push(deleteOf(from, key));
      }
    } finally {
      iterator.close();
    }
  }
  return operations;
}
