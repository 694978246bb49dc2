/** The users of a simulated cluster, through gateways on machines of their own. */

import { expect, it, onTestFinished, vi } from 'vitest';
import { NO_CATALOG } from '../../../src/base/auth/catalog-codec.js';
import { grantRole, removeUser, revokeRole } from '../../../src/base/auth/catalog-edits.js';
import { NokvError } from '../../../src/base/errors.js';
import { SCRIPT_TOOLS } from '../../../src/env/script-tools.js';
import { AdminSession } from '../../../src/library/client/admin/admin-session.js';
import type { Credentials } from '../../../src/library/client/credentials.js';
import { reachCluster } from '../../../src/library/client/reach-cluster.js';
import { ClusterBackend } from '../../../src/redis/backend/cluster/cluster-backend.js';
import { DATA_COMMANDS } from '../../../src/redis/commands/data-commands.js';
import { GatewayConfig } from '../../../src/redis/config/config.js';
import { Gateway } from '../../../src/redis/gateway.js';
import { type LocalCatalog, openClusterUsers } from '../../../src/server/redis/cluster-users.js';
import { credentialsOf, SECRET, SecuredWorld } from '../../server/access/secured-world.js';
import { FACTS } from '../gateway-fixture.js';
import { MemClient } from '../mem-net.js';
import { Peer } from '../push/peers.js';
import { call, logIn } from './acl-fixture.js';

async function startWorld(): Promise<SecuredWorld> {
  const world = new SecuredWorld({ cuts: ['m'] });
  await world.start();
  return world.addAccounts({
    app: { write: ['a:'] },
    all: { write: [''] },
    boss: { roles: ['admin'] },
    gateway: { write: [''], roles: ['admin'] },
  });
}

/** Returns a function that connects a client. */
async function startGateway(
  world: SecuredWorld,
  n: number,
  credentials: Credentials,
  { local, addresses = world.addresses }: { local?: LocalCatalog; addresses?: string[] } = {},
): Promise<() => Peer> {
  const { env } = world.machineAt(`10.0.3.${n}`).start();
  const cluster = await world.settled(reachCluster(env, addresses, credentials));
  const store = await world.settled(openClusterUsers(env, { nodes: cluster.nodes, credentials, local }));
  const gateway = new Gateway({
    ...env,
    backend: new ClusterBackend(env, cluster),
    users: { store, hashes: env.hashes, auditLog: world.audit },
    commands: DATA_COMMANDS,
    scriptTools: SCRIPT_TOOLS,
    config: new GatewayConfig(),
    facts: FACTS,
    onShutdown: () => undefined,
  });
  gateway.start();
  return () => new Peer(new MemClient('127.0.0.1:1', 'server', (one) => gateway.accept(one)), () => world.pass(2));
}

it('only an administrator changes the users, and a change reaches the other gateways', async () => {
  const world = await startWorld();
  const [one, two] = [
    await startGateway(world, 1, { secret: SECRET }),
    await startGateway(world, 2, credentialsOf('gateway')),
  ];
  const boss = await logIn(one(), 'boss');
  expect(await boss.ask('ACL SETUSER redis on nopass ~* &* +@all', 'ACL SETUSER all nopass +@all ~*')).toBe('OK, OK');
  for (const user of ['default', 'redis', 'all']) {
    const replies = await one().ask(
      `AUTH ${user} any`,
      'ACL SETUSER boss >mine',
      'ACL SETUSER new on',
      'ACL DELUSER app',
    );
    expect(replies).toMatch(/^OK(, NOPERM [^,]* role admin){3}$/);
  }
  const app = await logIn(two(), 'app');
  app.send('BLPOP a:list 0');
  expect(await boss.ask('ACL SETUSER app -blpop')).toBe('OK');
  await world.pass(3000);
  expect(app.take()).toMatch(/^NOPERM/);
  await world.change((catalog) => removeUser(catalog, 'app'));
  await world.pass(3000);
  expect(app.socket.isClosed).toBe(true);
  // The gateway has not polled since this revocation.
  await world.change((catalog) => revokeRole(catalog, 'boss', 'admin'));
  expect(await boss.ask('ACL SETUSER gateway >mine')).toMatch(/^NOPERM/);
});

it('a script has the rights of its caller at the leader', async () => {
  const world = await startWorld();
  const connect = await startGateway(world, 1, { secret: SECRET });
  const [root, app] = [connect(), await logIn(connect(), 'app')];
  await root.ask('MSET a:1 1 b 2');
  // The first call of a script runs in the gateway.
  for (let round = 0; round < 3; round++) {
    expect(
      await call(app, 'EVAL', "return {redis.acl_check_cmd('get','b'),redis.call('get',KEYS[1])}", '1', 'a:1'),
    ).toBe('[nil 1]');
    expect(await call(app, 'EVAL', "return redis.pcall('incr','b')", '1', 'a:1')).toMatch(/^ERR ACL failure in script/);
  }
  expect(await root.ask('GET b', 'ACL LOG')).toMatch(/^2, \[\[count 3 reason key context lua object b /);
});

it('a gateway that may not read the users does not start, and one that loses that right admits no client', async () => {
  const world = await startWorld();
  await expect(startGateway(world, 1, credentialsOf('all'))).rejects.toMatchObject({
    code: 'NOKV_DENIED',
    hint: expect.stringContaining('--default-user-only') as string,
  });
  const demoted = await startGateway(world, 2, credentialsOf('gateway'));
  const app = await logIn(demoted(), 'app');
  await world.change((catalog) => revokeRole(catalog, 'gateway', 'admin'));
  await world.pass(5000);
  expect([app.socket.isClosed, await demoted().ask('SET b 2')]).toEqual([true, expect.stringMatching(/^NOAUTH/)]);
  await world.change((catalog) => grantRole(catalog, 'gateway', 'admin'));
  await world.pass(2000);
  expect(await demoted().ask('SET b 2')).toBe('OK');
});

/**
 * Makes the stores answer the request for the users as stores without a secret do. Returns a function that ends this.
 */
function hideSecret(): () => void {
  const call = vi.spyOn(AdminSession.prototype, 'call');
  call.mockRejectedValue(new NokvError('NOKV_INVALID', 'Cannot manage users: the cluster has no secret'));
  onTestFinished(() => call.mockRestore());
  return () => call.mockRestore();
}

it('a gateway that has started on a cluster without a secret enforces the users that it gets later', async () => {
  const world = await startWorld();
  await world.addAccounts({ default: {} });
  const showSecret = hideSecret();
  const connect = await startGateway(world, 1, credentialsOf('gateway'));
  const early = connect();
  await world.pass(5000);
  expect(await early.ask('SET b 1')).toBe('OK');
  showSecret();
  await world.pass(2000);
  expect([early.socket.isClosed, await connect().ask('GET b')]).toEqual([true, expect.stringMatching(/^NOAUTH/)]);
  // A node without a secret does not take back the users.
  hideSecret();
  await world.pass(5000);
  expect(await connect().ask('GET b')).toMatch(/^NOAUTH/);
});

it('such a gateway admits no client while it may not read the users', async () => {
  const world = await startWorld();
  const showSecret = hideSecret();
  const connect = await startGateway(world, 1, credentialsOf('all'));
  showSecret();
  await world.pass(5000);
  expect(await connect().ask('SET b 1')).toMatch(/^NOAUTH/);
  hideSecret();
  await world.pass(1000);
  expect(await connect().ask('SET b 1')).toMatch(/^NOAUTH/);
  // No node denies the gateway any more.
  await world.pass(3000);
  expect(await connect().ask('SET b 1')).toBe('OK');
});

it('a gateway starts with the newest users, although most nodes have missed them', async () => {
  const world = await startWorld();
  const [, ...behind] = [...world.nodes.values()].map(({ cluster }) => cluster.access);
  for (const copy of behind) {
    Object.assign(copy, { encoded: NO_CATALOG, learn: () => undefined });
  }
  for (let n = 1; n <= 6; n++) await logIn((await startGateway(world, n, { secret: SECRET }))(), 'app');
});

/** Starts or restarts store 4 without a cluster id and without PD. `peers` are the stores that it knows. */
async function startSpare(world: SecuredWorld, peers: readonly number[]) {
  if (world.nodes.has(4)) world.kill(4);
  const stores = world.storeAddresses([...peers, 4]);
  await world.settled(world.startStore(4, { isJoining: true, clusterId: '', pd: [], stores }));
  return world.nodes.get(4)!.cluster.access;
}

it('the gateway of a spare store serves only while that store knows the users', async () => {
  const world = await new SecuredWorld({ cuts: ['m'] }).start();
  let gateways = 0;
  const gatewayOf = (local: LocalCatalog) => startGateway(world, ++gateways, { secret: SECRET }, { local });
  expect(await (await gatewayOf(await startSpare(world, [])))().ask('SET b 1')).toMatch(/^LOADING/);
  // The client connects before the store has received a message from its peer, and is held until then.
  expect(await (await gatewayOf(await startSpare(world, [1])))().ask('SET b 1')).toBe('OK');
  expect(await (await gatewayOf(await startSpare(world, [])))().ask('GET b')).toBe('1');
  const connect = await gatewayOf(await startSpare(world, [1]));
  await world.addAccounts({ default: {} });
  await world.pass(2000);
  expect(await connect().ask('GET b')).toMatch(/^NOAUTH/);
  // The store has not joined the cluster, so it must neither pass these users on nor remember that there were none.
  expect(world.nodes.get(4)!.cluster.access.offered).toBe(NO_CATALOG);
  expect(await (await gatewayOf(await startSpare(world, [])))().ask('GET b')).toMatch(/^LOADING/);
});

it('a separate gateway admits no client while its only node does not know the users', async () => {
  const world = await startWorld();
  await startSpare(world, []);
  const connect = await startGateway(world, 1, { secret: SECRET }, { addresses: ['10.0.0.4:20170'] });
  expect(await connect().ask('GET b')).toMatch(/^LOADING/);
});

it('the client of a store that reaches no node at its start serves once a node answers', async () => {
  const world = new SecuredWorld({ cuts: ['m'] });
  const errors: unknown[] = [];
  const { env } = world.machineAt('10.0.3.1').start();
  const reaching = reachCluster(env, world.addresses, { secret: SECRET }, undefined, (error) => errors.push(error));
  const { nodes } = await world.settled(reaching);
  await world.start();
  // A status request skips a node whose last dial has failed, until the backoff has passed.
  await world.pass(2000);
  expect([errors.length, (await world.settled(nodes.statuses(1000))).length]).toEqual([1, 3]);
});

it('a user that is off cannot use the cluster either', async () => {
  const world = await startWorld();
  const boss = await logIn((await startGateway(world, 1, { secret: SECRET }))(), 'boss');
  const client = await world.connectAs('app');
  expect(await boss.ask('ACL SETUSER app off')).toBe('OK');
  await expect(world.settled(client.put('a:1', '1'))).rejects.toThrow();
  await expect(world.connectAs('app')).rejects.toMatchObject({ code: 'NOKV_DENIED' });
  expect(await boss.ask('ACL SETUSER app on')).toBe('OK');
  await world.settled((await world.connectAs('app')).put('a:1', '1'));
});
