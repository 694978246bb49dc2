import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { expect, it, onTestFinished } from 'vitest';
import { type Env, SILENT_LOG } from '../../../../src/base/env.js';
import { createNodeEnv } from '../../../../src/env/node-env.js';
import { ClusterAdmin } from '../../../../src/library/client/admin/cluster-admin.js';
import { startNode } from '../../../../src/server/store/node.js';
import { temporaryDirectory } from '../../../env/temp-directory.js';
import { freePorts } from '../../../support/ports.js';

const envOf = (): Env => createNodeEnv({ log: SILENT_LOG });
const at = (port: number): string => `127.0.0.1:${port}`;

async function startStores(listening: readonly number[], advertised: readonly string[]) {
  const base = temporaryDirectory();
  const stores = advertised.map((address, i) => ({ storeId: i + 1, address }));
  const nodes = await Promise.all(
    listening.map((port, i) => {
      const place = { workdir: join(base, `${i}`), listen: { host: '127.0.0.1', port } };
      const cluster = { clusterId: 'c', stores, isFirstStart: true };
      return startNode(envOf(), { ...place, ...cluster, storeId: i + 1 });
    }),
  );
  onTestFinished(async () => {
    await Promise.all(nodes.map((node) => node.close()));
  });
  return nodes;
}

const idsOf = async (admin: ClusterAdmin): Promise<unknown[]> =>
  [...(await admin.statuses())].flatMap(([address, status]) => [address, status?.storeId]);

it('an administrator reaches stores at the given addresses if the advertised ones are unreachable', async () => {
  const ports = await freePorts(4);
  // No process listens at the advertised ports.
  const [first = '', second = ''] = ports.slice(2).map(at);
  const nodes = await startStores(ports.slice(0, 2), [first, second]);
  const given = ports.slice(0, 2).map(at);

  const admin = new ClusterAdmin(given, { env: envOf() });
  expect(await idsOf(admin)).toEqual([first, 1, second, 2]);
  expect((await admin.nodeStatus(second)).storeId).toBe(2);
  const partial = new ClusterAdmin(given.slice(0, 1), { env: envOf() });
  expect(await idsOf(partial)).toEqual([first, 1, second, undefined]);

  await nodes.pop()?.close();
  expect(await idsOf(admin)).toEqual([first, 1, second, undefined]);
});

it('an administrator uses the advertised addresses if the given one leads to another store each time', async () => {
  const ports = await freePorts(2);
  const [first, second] = ports.map(at);
  await startStores(ports, ports.map(at));
  let turn = 0;
  const balancer = createServer((socket) => {
    pipeline(socket, connect(ports[turn++ % 2]!, '127.0.0.1'), socket, () => undefined);
  });
  await once(balancer.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void balancer.close());

  const given = at((balancer.address() as AddressInfo).port);
  expect(await idsOf(new ClusterAdmin([given], { env: envOf() }))).toEqual([first, 1, second, 2]);
});
