/** Limits a list of clients to what a user without the role `monitor` may see. */

import type { ClientsResult } from '../../cluster/rpc/messages/clients.js';

/** Keeps the connections of this user, and their locks. */
export function ownClients(result: ClientsResult, user: string): ClientsResult {
  const connections = result.connections.filter((one) => one.user === user);
  const ids = new Set(connections.map(({ id }) => id));
  const locks = result.locks.filter(({ connection }) => ids.has(connection));
  return { kind: 'clients', program: '', isOwnOnly: true, connections, locks };
}
