/** Blocking pops whose clients leave while their gateway is cut off from the stores of a simulated cluster. */

import { describe, expect, it } from 'vitest';
import type { Peer } from '../push/peers.js';
import { gatewayHost, GroupWorld } from './group-world.js';

const POPS = [
  'BRPOP list 0',
  'BLMOVE list taken LEFT LEFT 0',
  'BLMPOP 0 1 list LEFT',
  'BZPOPMIN zset 0',
  'BZMPOP 0 1 zset MIN',
  'XREADGROUP GROUP g c BLOCK 0 STREAMS stream >',
];
const PUSHES = ['RPUSH list 1', 'ZADD zset 1 a', 'XADD stream 1-1 f v'];

/** Gateway 1 serves the workers, and gateway 2 the producer. */
async function twoGateways() {
  const world = new GroupWorld();
  const [near, producer] = (await world.startAll(2)) as [Peer, Peer];
  await near.ask('XGROUP CREATE stream g $ MKSTREAM', 'BLPOP other 0.001');
  const links = world.addresses.map((store) => world.net.link(gatewayHost(1), store.split(':')[0]!));
  const pop = (command: string): Peer => {
    const worker = world.client(1);
    worker.send(command, 'INCR late');
    return worker;
  };
  return { world, producer, links, pop };
}

describe.each([
  ['is held up in the network', false, 600],
  ['has to be sent again', true, 0],
])('a pop that %s', (_how, isReset, pauseMs) => {
  it.each(['first attempt', 'wake-up'])('takes nothing in its %s after its client has left', async (when) => {
    const { world, producer, links, pop } = await twoGateways();
    const workers = when === 'wake-up' ? POPS.map(pop) : [];
    await world.pass(100);
    for (const link of links) link.cut();
    if (when === 'wake-up') world.gateways.get(1)!.blocked.serveAll();
    else workers.push(...POPS.map(pop));
    await world.pass(20);
    for (const worker of workers) worker.socket.sendEnd();
    if (isReset) world.net.breakConnections((from) => from === gatewayHost(1));
    await world.pass(pauseMs);
    await producer.ask(...PUSHES);
    world.net.healAll();
    for (const worker of workers) expect(await worker.read()).toBe('closed');
    expect(await producer.ask('LLEN list', 'ZCARD zset', 'XPENDING stream g - + 9', 'GET late')).toBe('1, 1, [], nil');
  });
});

it('serves the client that stays, although its pop shares a call with a withdrawn one', async () => {
  const { world, producer, links, pop } = await twoGateways();
  for (const link of links) link.cut();
  const [leaving, staying] = [pop('BLPOP list 0'), pop('BLPOP list 0')];
  await world.pass(20);
  leaving.socket.sendEnd();
  world.net.breakConnections((from) => from === gatewayHost(1));
  await producer.ask('RPUSH list 1 2');
  world.net.healAll();
  expect([await leaving.read(), await staying.read(2)]).toEqual(['closed', '[list 1], 1']);
});

it('answers the stream reads of a half-closed client that do not block', async () => {
  const { producer, pop } = await twoGateways();
  await producer.ask(...PUSHES);
  const reader = pop('XREADGROUP GROUP g c STREAMS stream >');
  reader.socket.sendEnd();
  expect(await reader.read(2)).toBe('[[stream [[1-1 [f v]]]]], 1');
});
