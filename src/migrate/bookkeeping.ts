/**
 * Moves NoKV's own bookkeeping rows during a migration. An embedded database keeps them in the system family, which is not
 * replicated. Import positions and the value of Redis' empty key move to the notes family, which is. The gateway's key count and
 * expiry index are deleted, because the gateway rebuilds them. The users of the workdir become those of the cluster.
 */
import { CATALOG_KEY } from '../auth/catalog-codec.js';
import type { BatchOperation } from '../engine/batch.js';
import type { ClusterDb } from '../engine/region/cluster-db.js';
import { KIND_PUT } from '../engine/entry.js';
import { FAMILY_REPLICATED_SYSTEM, FAMILY_SYSTEM } from '../engine/key.js';
import { REPLICATED_SYSTEM_FAMILY, SYSTEM_FAMILY } from '../engine/requests.js';
import { CATALOG_COPY_KEY } from '../raftstore/region/store-rows.js';
import { IMPORT_PREFIX } from '../transfer/import-position.js';
import {
  COUNT_KEY,
  EMPTY_KEY,
  EXPIRY_END,
  EXPIRY_PREFIX,
} from '../redis/backend/embedded/layout.js';
import { deleteOf, putOf, rangeDeleteOf } from '../redis/backend/embedded/operations.js';

/** Returns the operations for a database that becomes a replica. */
export function toNotes(db: ClusterDb): BatchOperation[] {
  return [
    deleteOf(FAMILY_SYSTEM, COUNT_KEY),
    rangeDeleteOf(FAMILY_SYSTEM, EXPIRY_PREFIX, EXPIRY_END),
    ...moved(db, FAMILY_SYSTEM, FAMILY_REPLICATED_SYSTEM),
    ...copiedUsers(db),
  ];
}

/** The store gets its own copy too, so that it enforces the users from its first start. The workdir's row stays for a rollback. */
function copiedUsers({ db }: ClusterDb): BatchOperation[] {
  const catalog = db.get(CATALOG_KEY, { columnFamily: SYSTEM_FAMILY });
  if (catalog === undefined) return [];
  return [
    putOf(FAMILY_REPLICATED_SYSTEM, CATALOG_KEY, catalog),
    putOf(FAMILY_SYSTEM, CATALOG_COPY_KEY, catalog),
  ];
}

/** Returns the operations for a replica that becomes an embedded database again. */
export function fromNotes(db: ClusterDb): BatchOperation[] {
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
