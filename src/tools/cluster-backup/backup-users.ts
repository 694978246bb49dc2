/** Reads the users and roles for a full backup of a cluster. */

import type { BackupUsers } from '../../backup/cluster-backup.js';
import {
  CATALOG_KEY,
  type EncodedCatalog,
  isNewerCatalog,
  NO_CATALOG,
  peekCatalog,
} from '../../base/auth/catalog-codec.js';
import type { Env } from '../../base/env.js';
import { hasCode, NokvError } from '../../base/errors.js';
import { FAMILY_REPLICATED_SYSTEM } from '../../engine/key.js';
import { AdminSession } from '../../library/client/admin/admin-session.js';
import { resultOf } from '../../library/client/cluster-calls.js';
import type { ReachedCluster } from '../../library/client/reach-cluster.js';

/** One node is enough, because the nodes pass the catalog on. This many are tried. */
const ATTEMPTS_MAX = 3;

const GET_ROW = {
  kind: 'get',
  family: FAMILY_REPLICATED_SYSTEM,
  keys: [CATALOG_KEY],
  bytesMax: 1,
  at: undefined,
} as const;

/** @throws (rejects) the errors of a read, other than NOKV_DENIED */
export async function readUsers(env: Env, cluster: ReachedCluster): Promise<BackupUsers> {
  let row: EncodedCatalog;
  try {
    const value = resultOf('get', await cluster.calls.run('back up', GET_ROW, 0)).values[0]?.value;
    row = value === undefined ? NO_CATALOG : peekCatalog(value);
  } catch (error) {
    if (hasCode(error, 'NOKV_DENIED')) return 'not-readable';
    throw error;
  }
  // The row is behind the nodes' copies only if a recovery has lost writes of its region.
  const copy = await readCopy(env, cluster);
  const { revision, bytes } = copy !== undefined && isNewerCatalog(copy, row) ? copy : row;
  if (revision > 0) return Uint8Array.from(bytes);
  return copy === undefined ? 'no-secret' : 'no-users';
}

/** Returns the catalog that a node enforces, NO_CATALOG if none tells, and undefined if the nodes have no secret. */
async function readCopy(env: Env, { nodes }: ReachedCluster): Promise<EncodedCatalog | undefined> {
  const { identity, addresses } = nodes;
  if (identity.secret === undefined && identity.login === undefined && identity.tls === undefined) return undefined;
  const session = new AdminSession(env, addresses, {}, identity);
  try {
    for (const address of addresses.slice(0, ATTEMPTS_MAX)) {
      try {
        return peekCatalog((await session.call('access', address, { kind: 'access', offer: undefined })).catalog);
      } catch (error) {
        if (!(error instanceof NokvError)) throw error;
        if (hasCode(error, 'NOKV_INVALID')) return undefined;
      }
    }
    return NO_CATALOG;
  } finally {
    session.close();
  }
}
