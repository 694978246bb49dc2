/** A store and a PD member with `--own-user-only`, on real ports. The tests choose the user whom the system reports. */

import { once } from 'node:events';
import { connect as connectTcp } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished, vi } from 'vitest';
import { type MetricsServer, startMetricsServer } from '../../../src/env/metrics/metrics-server.js';
import { LazyNet } from '../../../src/env/net/lazy-net.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { ClusterAdmin } from '../../../src/library/client/admin/cluster-admin.js';
import { ownUserCheck } from '../../../src/server/access/own-user.js';
import { servePd } from '../../../src/server/pd/serve-pd.js';
import { serve } from '../../../src/server/store/serve.js';
import { KeptLog } from '../../base/auth/catalogs.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';

vi.mock(import('../../../src/server/pd/page-files.js'), () => ({
  pageFiles: () => ({ html: '', style: '', script: '' }),
}));

const RULE = 'the node serves only its own user (uid 1000) and root';
const COMMON = { clusterId: 'own', isFirstStart: true, allowEverybody: false, isOwnUserOnly: true } as const;

/** Returns the user of all later connections, which a test may change. */
function reportedUser(): { uid: number | undefined } {
  const user = { uid: 1000 as number | undefined };
  const owners = { ownUid: 1000, ownerOf: () => Promise.resolve(user.uid) };
  const spy = vi.spyOn(LazyNet.prototype, 'socketOwners').mockResolvedValue(owners);
  onTestFinished(() => spy.mockRestore());
  return user;
}

async function ping(address: string): Promise<string> {
  const socket = connectTcp(Number(address.split(':')[1]), '127.0.0.1');
  socket.write('PING\r\n');
  const [reply] = (await once(socket, 'data')) as [Buffer];
  socket.destroy();
  return reply.toString();
}

async function statusesOf(address: string, ...paths: string[]): Promise<number[]> {
  const responses = paths.map((path) => fetch(`http://${address}${path}`, { headers: { connection: 'close' } }));
  return (await Promise.all(responses)).map(({ status }) => status);
}

const addresses = async (count: number): Promise<string[]> =>
  (await freePorts(count)).map((port) => `127.0.0.1:${port}`);
const statusOf = (address: string) => new ClusterAdmin([]).nodeStatus(address, { regionId: 0 });

it('a store refuses another user on each port, and tells it why', async () => {
  const user = reportedUser();
  const [listen = '', metrics = '', address = ''] = await addresses(3);
  const node = await serve({
    ...COMMON,
    workdir: join(temporaryDirectory(), 'data'),
    storeId: 1,
    listen,
    stores: [{ storeId: 1, address: listen }],
    metrics,
    redis: { address, password: undefined, nokvVersion: '0' },
    logLevel: 'error',
  });
  onTestFinished(() => {
    user.uid = 1000;
    return node.stop();
  });
  for (const uid of [1000, 0]) {
    user.uid = uid;
    expect(await statusOf(listen)).toMatchObject({ storeId: 1 });
    expect([await ping(address), await statusesOf(metrics, '/debug/vars')]).toEqual(['+PONG\r\n', [200]]);
  }
  user.uid = 33;
  await expect(statusOf(listen)).rejects.toThrow(`${RULE}, not uid 33`);
  expect(await ping(address)).toMatch(/^-DENIED .* not uid 33\. .*--let-everybody-in\. .*\r\n$/);
  const paths = ['/debug/vars', '/debug/pprof/heap', '/metrics', '/livez'];
  expect(await statusesOf(metrics, ...paths)).toEqual([403, 403, 200, 200]);
  user.uid = undefined;
  expect(await ping(address)).toContain('has not found the user of this connection');
});

it('a PD member refuses another user on both ports', async () => {
  const user = reportedUser();
  const [listen = '', http = ''] = await addresses(2);
  const member = await servePd({
    ...COMMON,
    workdir: join(temporaryDirectory(), 'data'),
    member: 1,
    listen,
    addresses: new Map([[1, listen]]),
    http,
    isJoining: false,
    schedule: {},
    logLevel: 'error',
  });
  onTestFinished(() => member.stop());
  user.uid = 33;
  await expect(statusOf(listen)).rejects.toThrow(RULE);
  expect(await statusesOf(http, '/', '/api/regions', '/tso', '/livez')).toEqual([403, 403, 403, 200]);
});

it('answers an HTTP client that ends its side of the connection before its user is known', async () => {
  // A later connection takes several turns of the event loop, in which the server sees the end of the first one.
  const checkCaller = (): Promise<undefined> => fetch(`${server.url}/livez`).then(() => undefined);
  const server: MetricsServer = await startMetricsServer({ stats: () => ({}), checkCaller });
  onTestFinished(() => server.close());
  const socket = connectTcp(server.port, '127.0.0.1').end('GET /debug/vars HTTP/1.1\r\nHost: localhost\r\n\r\n');
  expect(await text(socket)).toMatch(/^HTTP\/1.1 200/);
});

it('says so if the system cannot tell the users', async () => {
  const log = new KeptLog();
  const write = vi.spyOn(log, 'write');
  expect(await ownUserCheck({ clock: createNodeEnv().clock, log })).toBeUndefined();
  expect(write.mock.calls).toMatchObject([['warn', expect.stringContaining('every user of this machine'), {}]]);
});
