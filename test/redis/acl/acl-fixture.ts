/** A gateway on a simulated workdir that has users. */

import type { Catalog } from '../../../src/base/auth/catalog.js';
import { NODE_HASHES } from '../../../src/env/node-hashes.js';
import type { GatewayConfigInput } from '../../../src/redis/config/config.js';
import { WorkdirUsers } from '../../../src/server/access/workdir-users.js';
import { type Access, KeptLog, passwordOf, withAccount } from '../../base/auth/catalogs.js';
import { serve, type Served } from '../backend/embedded/backend-fixture.js';
import { request } from '../gateway-fixture.js';
import { type Peer, Peers } from '../push/peers.js';

/** Sends one command whose arguments may contain spaces. */
export function call(peer: Peer, ...args: (string | Uint8Array)[]): Promise<string> {
  peer.socket.send(request(...args));
  return peer.read();
}

/** Logs in with the password that `withAccount` has given the user. */
export async function logIn(peer: Peer, user: string): Promise<Peer> {
  const reply = await call(peer, 'AUTH', user, passwordOf(user));
  if (reply !== 'OK') throw new Error(`${user}: ${reply}`);
  return peer;
}

export async function withUsers(
  accounts: Readonly<Record<string, Access>> = {},
  config: GatewayConfigInput = {},
  given?: Served,
  defaultNeedsPassword = false,
) {
  const served = given ?? (await serve());
  const { db, backend } = served;
  const env = { ...served.env, hashes: NODE_HASHES };
  const store = new WorkdirUsers(db);
  for (const [name, access] of Object.entries(accounts)) {
    await store.change((catalog: Catalog) => withAccount(env, catalog, name, access));
  }
  const audit = new KeptLog();
  const users = { store, hashes: env.hashes, auditLog: audit, defaultNeedsPassword: () => defaultNeedsPassword };
  const peers = new Peers(env, backend, () => env.clock.nextTurn(), config, users);
  const as = (user: string): Promise<Peer> => logIn(peers.connect(), user);
  return { ...served, env, store, audit, peers, as, root: peers.connect() };
}
