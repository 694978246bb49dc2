/** Reads at a timestamp that share an earlier ReadIndex, on a whole cluster. */

import { expect, it, vi } from 'vitest';
import { type SimulatedCluster, startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';

/** What the stores `others` go through after they have replaced the leader, and before they take a write. */
type Event = (world: SimulatedCluster, others: readonly number[]) => Promise<unknown>;

const adminOf = (world: SimulatedCluster, stores: readonly number[]) =>
  world.admin(
    {},
    stores.map((storeId) => world.address(storeId)),
  );

const EVENTS: Record<string, Event> = {
  'an election': () => Promise.resolve(),
  'a split': (world, others) => world.settled(adminOf(world, others).split(Buffer.from('b'))),
  'a restart of PD': (world) => {
    world.kill('pd');
    return world.restart('pd');
  },
  'the loss of the disk of PD': async (world) => {
    world.kill('pd');
    world.machine('pd').replaceDisk();
    await world.settled(Promise.all(world.firstStartsOfPd()));
    await world.pass(3_000);
  },
  'a write in local order': (world, others) => Promise.resolve(world.partition('pd', others)),
};

it.each(Object.entries(EVENTS))(
  'after %s, a deposed leader serves the snapshots that it has confirmed, and no later one',
  async (_, event) => {
    const world = await startCluster({ seed: 1, cuts: ['n'] });
    await world.until(() => world.leader() !== 0);
    const old = world.leader();
    const others = [1, 2, 3].filter((storeId) => storeId !== old);
    const reader = await world.connect({ timeoutMs: 3_000 }, [world.address(old)]);
    await world.settled(reader.batch(['a', 'b'].map((key) => ({ type: 'put', key, value: 'old' }))));
    const early = reader.begin({ readOnly: true });
    await world.settled(early.get('a'));
    // Without ticks, the leader does not notice that it has lost its quorum. It still reaches PD.
    vi.spyOn(world.peer(old)!, 'tick').mockImplementation(() => undefined);
    world.partition(old, others);
    await world.until(() => others.some((storeId) => world.peer(storeId)?.leadsWithWholeLog));
    const writer = await world.connect(
      {},
      others.map((storeId) => world.address(storeId)),
    );
    await event(world, others);
    await world.settled(writer.put('b', 'new'));
    expect(text(await world.settled(early.get('b')))).toBe('old');
    const late = await world.settled(reader.view((txn) => txn.get('b')).catch(() => undefined));
    expect(text(late)).not.toBe('old');
  },
);
