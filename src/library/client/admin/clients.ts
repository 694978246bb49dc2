/** Lists the client connections of all stores and PD members, and closes one, for `nokv clients`. */

import { NokvError } from '../../../base/errors.js';
import { nodeOfConnection } from '../../../cluster/rpc/connection-id.js';
import type { ConnectionReport, LockReport } from '../../../cluster/rpc/messages/clients.js';
import { programNameOf } from '../../../cluster/rpc/net/handshake.js';
import type { AdminSession } from './admin-session.js';
import { askNode, askNodes, obstacleOf } from './ask-nodes.js';
import { readSettings } from './cluster-settings.js';

export interface ListedConnection extends ConnectionReport {
  /** The node that has the connection, such as "store 3" or "pd 1". */
  readonly node: string;
  /** The node in whose process the client runs, such as a store that resolves locks, or ''. */
  readonly runsIn: string;
  /** The locks of the connection's transactions. Each lock of the cluster is in at most one list. */
  readonly locks: readonly LockReport[];
}

export interface ClientList {
  /** Without the connections of this operation. */
  readonly connections: readonly ListedConnection[];
  /** The locks that none of these connections has taken. */
  readonly otherLocks: readonly LockReport[];
  /** True if the caller may see only the connections of its own user, and only on the stores. */
  readonly isOwnOnly: boolean;
  /** See `NodeAnswers`. */
  readonly gaps: readonly string[];
}

export async function listClients(session: AdminSession): Promise<ClientList> {
  const call = { kind: 'clients', step: 'list' } as const;
  const { answers, gaps } = await askNodes(session, { kind: 'clients', call, feature: 'clientList' });
  const [ownProgram, ownAddresses] = [programNameOf(session.env.host), new Set(session.localAddresses)];
  const nodesByProgram = new Map(answers.map(({ node, result }) => [result.program, node.name]));
  nodesByProgram.delete('');
  const locks = Map.groupBy(distinctLocks(answers.flatMap(({ result }) => result.locks)), (one) => one.connection);
  const connections = answers.flatMap(({ node, result }) =>
    result.connections
      .filter(({ program, address }) => program !== ownProgram || !ownAddresses.has(address))
      .map((one) => {
        const runsIn = nodesByProgram.get(one.program) ?? '';
        return { ...one, node: node.name, runsIn, locks: locks.get(one.id) ?? [] };
      }),
  );
  const isOwnOnly = answers.some(({ result }) => result.isOwnOnly);
  return { connections, otherLocks: locks.get('') ?? [], isOwnOnly, gaps };
}

/**
 * Several replicas of a region may report the same locks. A report that names a connection wins, and among those the
 * report of the leader.
 */
function distinctLocks(reports: readonly LockReport[]): LockReport[] {
  const rankOf = ({ connection, isLeader }: LockReport): number => 2 * Number(connection !== '') + Number(isLeader);
  const bestLast = reports.toSorted((a, b) => rankOf(a) - rankOf(b));
  return [...new Map(bestLast.map((one) => [`${one.startTs} ${one.regionId}`, one])).values()];
}

/**
 * Resolves to the connection as it was when the node closed it.
 * @throws NokvError NOKV_INVALID for a malformed id; NOKV_NOT_FOUND if the connection is not open; NOKV_DENIED;
 * NOKV_REFUSED if its node is unreachable or too old
 */
export async function closeClient(session: AdminSession, id: string): Promise<ConnectionReport> {
  const storeId = nodeOfConnection(id);
  const cannot = 'Cannot close the connection';
  const hint = 'Give an id that "nokv clients" shows, such as store1-3fa9c2d1e07b-17';
  if (storeId === undefined) throw new NokvError('NOKV_INVALID', `${cannot}: "${id}" is not an id`, { hint });
  const { nodes, pdProblem } = await readSettings(session);
  const node = nodes.find((one) => one.storeId === storeId);
  if (node === undefined) {
    if (pdProblem !== '') throw new NokvError('NOKV_REFUSED', `${cannot}: PD cannot list the nodes`);
    throw new NokvError('NOKV_NOT_FOUND', `${cannot}: its node is not known`, { hint });
  }
  const obstacle = obstacleOf(node, 'clientList');
  if (obstacle !== '') throw new NokvError('NOKV_REFUSED', `${cannot}: ${obstacle}`);
  const call = { kind: 'clients', step: 'close', connection: id } as const;
  const { connections } = await askNode(session, node, { kind: 'clients', call, feature: 'clientList' });
  return connections[0] as ConnectionReport;
}
