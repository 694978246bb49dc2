import { expect, it } from 'vitest';
import { connectWithEnv } from '../../src/client/index.js';
import { startNode } from '../../src/node/store/node.js';
import { ENGINE, SimulatedWorld } from '../simulated-world.js';

it('ends a watch when a new cluster has replaced the old one at its address', async () => {
  const world = new SimulatedWorld(1);
  const [listen, address] = [{ host: '10.0.0.1', port: 20_170 }, '10.0.0.1:20170'];
  const machine = world.machineAt(listen.host);
  const store = { clusterId: 'shop', storeId: 1, listen, stores: [{ storeId: 1, address }] };
  const options = { ...store, isFirstStart: true, allowEverybody: true, engine: ENGINE };
  await world.settled(startNode(machine.start().env, { ...options, workdir: '/old' }));
  const db = await world.settled(connectWithEnv(world.clientEnv(), address));
  await world.settled(db.put('a', '1'));
  const next = db.watch().next();
  const ending = next.catch((error: unknown) => error);
  await world.world.run(2000);
  machine.die({ kind: 'kill' });
  await world.settled(startNode(machine.start().env, { ...options, workdir: '/new' }));
  expect(await world.settled(ending, 10_000)).toMatchObject({ code: 'NOKV_REFUSED' });
});
