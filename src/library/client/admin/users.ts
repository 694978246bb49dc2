/**
 * Reads and changes the users and roles of a cluster, for `nokv user` and `nokv role`. A change is a compare-and-swap
 * of the catalog's row, after which the new catalog is delivered to every node. See docs/internals/access-control.md.
 */

import {
  CATALOG_KEY,
  decodeCatalog,
  encodeCatalog,
  type EncodedCatalog,
  isNewerCatalog,
  NO_CATALOG,
  peekCatalog,
} from '../../../base/auth/catalog-codec.js';
import { type Catalog, EMPTY_CATALOG } from '../../../base/auth/catalog.js';
import type { Env } from '../../../base/env.js';
import { hasCode, NokvError } from '../../../base/errors.js';
import type { StoreAddress } from '../../../cluster/rpc/messages/status.js';
import { FAMILY_REPLICATED_SYSTEM } from '../../../engine/key.js';
import { type ClusterCalls, resultOf } from '../cluster-calls.js';
import { reachAs } from '../reach-cluster.js';
import type { AdminSession } from './admin-session.js';
import { type NodeVersion, readForChange, readSettings } from './cluster-settings.js';

const WHAT = 'change the users';
const TIMEOUT_MS = 10_000;
const RETRY_MS = 50;
const ROW = { family: FAMILY_REPLICATED_SYSTEM, key: CATALOG_KEY };

/**
 * One of the functions of auth/catalog-edits.ts. It runs again if another administrator has changed the catalog
 * meanwhile.
 */
export type CatalogEdit = (catalog: Catalog, env: Env) => Catalog | Promise<Catalog>;

export interface CatalogChange {
  readonly before: Catalog;
  readonly after: Catalog;
  /**
   * The nodes that have not confirmed the change, such as "store 3". Each gets it as soon as it reaches another node.
   */
  readonly unconfirmed: readonly string[];
}

/**
 * Returns the newest catalog that a node enforces. It needs no majority. @throws NokvError NOKV_DENIED, NOKV_INVALID
 * without a secret
 */
export async function readCatalog(session: AdminSession): Promise<Catalog> {
  return decoded((await readCopies(session, (await readSettings(session)).nodes)).newest);
}

/** @throws as `readCatalog`, `readForChange` and `edit`; the errors of a write, whose outcome may be unknown */
export async function changeCatalog(session: AdminSession, edit: CatalogEdit): Promise<CatalogChange> {
  const { nodes } = await readForChange(WHAT, session);
  const { newest, answered } = await readCopies(session, nodes);
  const cluster = await reachAs(session.env, session.addresses, session.identity, TIMEOUT_MS);
  const { before, after } = await commit(session, cluster.calls, newest, edit).finally(async () => {
    await cluster.calls.close();
    cluster.nodes.close();
  });
  const bytes = encodeCatalog(after);
  const isDelivered = await Promise.all(nodes.map((node) => deliver(session, node, bytes, answered.includes(node))));
  const unconfirmed = nodes.filter((_, i) => isDelivered[i] !== true).map(({ name }) => name);
  return { before, after, unconfirmed };
}

async function commit(
  session: AdminSession,
  calls: ClusterCalls,
  copy: EncodedCatalog,
  edit: CatalogEdit,
): Promise<Omit<CatalogChange, 'unconfirmed'>> {
  const get = {
    kind: 'get',
    family: ROW.family,
    keys: [ROW.key],
    bytesMax: 1,
    at: undefined,
  } as const;
  for (const poller = session.poll(TIMEOUT_MS, RETRY_MS); ; await poller.sleep()) {
    const value = resultOf('get', await calls.run(WHAT, get, 0)).values[0]?.value;
    const row = value === undefined ? NO_CATALOG : peekCatalog(value);
    // The row is behind the nodes' copies only if a recovery has lost writes of its region.
    const before = decoded(isNewerCatalog(copy, row) ? copy : row);
    const after = await edit(before, session.env);
    const put = {
      type: 'put',
      ...ROW,
      value: encodeCatalog(after),
      ttlMs: 0,
      expiresAt: 0,
    } as const;
    const write = { kind: 'write', conditions: [{ ...ROW, value }], operations: [put] } as const;
    const { unmet } = resultOf('write', await calls.run(WHAT, write, put.value.length));
    if (unmet < 0) return { before, after };
    if (poller.isOver) {
      throw new NokvError('NOKV_BUSY', `Cannot ${WHAT}: other administrators keep changing them`);
    }
  }
}

const decoded = ({ revision, bytes }: EncodedCatalog): Catalog =>
  revision === 0 ? EMPTY_CATALOG : decodeCatalog(bytes);

/**
 * Returns the newest of the nodes' catalogs, and the nodes that have sent theirs. @throws the failure of the first
 * node, if none has
 */
async function readCopies(
  session: AdminSession,
  nodes: readonly NodeVersion[],
): Promise<{ readonly newest: EncodedCatalog; readonly answered: readonly NodeVersion[] }> {
  const reachable = nodes.filter(({ problem }) => problem === '');
  const answers = await Promise.allSettled(reachable.map((node) => exchange(session, node)));
  const copies = answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []));
  if (copies.length > 0) {
    return {
      newest: copies.reduce((own, next) => (isNewerCatalog(next, own) ? next : own)),
      answered: reachable.filter((_, i) => answers[i]?.status === 'fulfilled'),
    };
  }
  const [first] = answers;
  if (first?.status === 'rejected') throw first.reason;
  throw new NokvError('NOKV_TIMEOUT', 'Cannot read the users: no node answers');
}

async function exchange(
  session: AdminSession,
  { storeId, address }: StoreAddress,
  offer?: Uint8Array,
): Promise<EncodedCatalog> {
  const expected = { clusterId: '', storeId };
  const result = await session.call('access', address, { kind: 'access', offer }, { expected });
  return peekCatalog(result.catalog);
}

/**
 * Resolves to true if the node enforces the catalog. The change may revoke the rights of this very session. The node
 * then closes the connection, and its denial of a second attempt is the confirmation. That holds only if the node
 * accepted this session as an administrator before the change (`wasAdmitted`), because a node that has missed the grant
 * of that role denies the call too.
 */
async function deliver(
  session: AdminSession,
  node: NodeVersion,
  bytes: Uint8Array,
  wasAdmitted: boolean,
): Promise<boolean> {
  for (let attempt = 1; attempt <= 2 && node.problem === ''; attempt++) {
    try {
      await exchange(session, node, bytes);
      return true;
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      if (hasCode(error, 'NOKV_DENIED')) return wasAdmitted;
    }
  }
  return false;
}
