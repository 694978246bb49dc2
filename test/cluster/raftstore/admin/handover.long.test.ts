import { describe, expect, it, vi } from 'vitest';
import { FaultWorld, IDS, writeBoth } from '../fitness/fault-world.js';

describe('the alarm pd-unreachable', () => {
  it('is not raised while a new cluster elects its leaders', async () => {
    const world = new FaultWorld(1, 3);
    await world.settled(Promise.all(world.firstStartsOfStores()));
    await world.pass(2000);
    await world.settled(Promise.all(world.firstStartsOfPd()));
    const hasTimestamp = (id: number): boolean => world.node(id).regions.timestamps?.latest !== 0;
    const alarms = (): string[] => IDS.flatMap((id) => world.alarms(id));
    await world.until(() => IDS.every(hasTimestamp) || alarms().length > 0, 10_000);
    expect(alarms()).toEqual([]);
  });

  it('is raised if PD never answers', async () => {
    const world = new FaultWorld(1, 1);
    await world.settled(Promise.all(world.firstStartsOfStores()));
    await world.pass(11_000);
    expect(IDS.map((id) => world.alarms(id))).toEqual(IDS.map(() => ['pd-unreachable']));
  });
});

describe('a merge', () => {
  it('is refused while the disk of a follower hangs, because it would block the source in vain', async () => {
    const world = new FaultWorld(1, 1);
    const client = await world.begin(2000);
    const hung = IDS.find((id) => ![world.leader(1), world.leader(2)].includes(id)) as number;
    world.machine(hung).delaySyncs(3_600_000);
    await world.settled(writeBoth(client));
    await world.pass(4000);
    const call = { kind: 'merge', into: 1 } as const;
    const request = { leftMs: 1000, regionId: 2, rangeVersion: 0, term: 0, requestId: undefined };
    const { store } = world.node(world.leader(2));
    const { failure } = await world.settled(store.handle({ ...request, call }, () => false));
    expect(failure?.message).toBe(`Cannot merge: store ${hung} cannot use its disk`);
    expect(await world.longestOutage(2000, () => writeBoth(client))).toBeLessThan(500);
  });
});

describe('a leader that is unfit', () => {
  it('hands over and acknowledges no entries while its Raft log is missing from the workdir', async () => {
    const world = new FaultWorld(1, 0);
    const client = await world.begin();
    const old = world.leader();
    const { disk } = world.machine(old);
    disk.rename('/store/raft', '/moved');
    await world.until(() => world.leaders().some((id) => id !== old), 5000);
    expect(world.alarms(old)).toEqual(['disk-error']);
    const lastIndex = world.peer(old).log.lastIndex();
    await world.settled(writeBoth(client));
    await world.pass(500);
    expect(world.peer(old).log.lastIndex()).toBe(lastIndex);
    disk.rename('/moved', '/store/raft');
    await world.until(() => world.peer(old).log.lastIndex() > lastIndex, 5000);
    expect(world.alarms(old)).toEqual([]);
  });

  it('hands over when it cannot reach PD, and is not made leader again', async () => {
    const world = new FaultWorld(1, 1);
    const client = await world.begin(2000);
    const old = world.leader();
    world.partition(old, ['pd']);
    expect(await world.longestOutage(9000, () => writeBoth(client))).toBeLessThan(8000);
    expect([...world.leaders(1), ...world.leaders(2)]).not.toContain(old);
    expect(world.alarms(old)).toEqual(['pd-unreachable']);
    const { failure } = await world.transferTo(old);
    expect(failure?.message).toBe(`Cannot transfer the leadership: store ${old} cannot reach PD`);
    world.net.healAll();
    await world.until(() => world.alarms(old).length === 0, 10_000);
  });

  it('stays when PD is down for all stores, and when PD returns', async () => {
    const world = new FaultWorld(2, 1);
    await world.begin();
    const terms = (): number[] => [1, 2].map((region) => world.peer(1, region).term);
    const before = terms();
    world.partition('pd', IDS);
    await world.pass(10_000);
    expect(IDS.map((id) => world.alarms(id))).toEqual(IDS.map(() => ['pd-unreachable']));
    world.net.healAll();
    await world.pass(6000);
    expect(IDS.flatMap((id) => world.alarms(id))).toEqual([]);
    expect(terms()).toEqual(before);
  });

  it('hands over when its disk is much slower than the others, but not when all are slow', async () => {
    const world = new FaultWorld(3, 0);
    const client = await world.begin();
    const old = world.leader();
    for (const id of IDS) world.machine(id).delaySyncs(600);
    await world.longestOutage(10_000, () => client.put('a', 'x'));
    expect([world.leaders(), world.alarms(old)]).toEqual([[old], []]);
    for (const id of IDS) if (id !== old) world.machine(id).delaySyncs(0);
    await world.longestOutage(15_000, () => client.put('a', 'x'));
    expect(world.leader()).not.toBe(old);
    expect(world.alarms(old)).toEqual(['disk-slow']);
  });

  it.each(IDS)('gets no more requests for timestamps when store %i is slow', async (slow) => {
    const world = new FaultWorld(9, 1);
    const client = await world.begin();
    world.machine(slow).delaySyncs(500);
    await world.longestOutage(10_000, () => writeBoth(client));
    expect([...world.leaders(1), ...world.leaders(2)]).not.toContain(slow);
    // The engine syncs a new WAL segment on the store's own thread, so any request to this store may wait for its disk.
    const handle = vi.spyOn(world.node(slow).store, 'handle');
    await world.longestOutage(2000, () => writeBoth(client));
    expect(handle.mock.calls.map(([{ call }]) => call.kind)).not.toContain('timestamp');
  });

  it('hands over the leadership of PD when its disk is slow', async () => {
    const world = new FaultWorld(4, 3);
    const client = await world.begin(2000);
    const old = world.pdLeaders()[0] as number;
    world.pdMachine(old).delaySyncs(1400);
    expect(await world.longestOutage(12_000, () => writeBoth(client))).toBeLessThan(10_000);
    expect(world.pdLeaders()).toHaveLength(1);
    expect(world.pdLeaders()).not.toContain(old);
  });

  it('hands over the leadership of PD when the stores reach only the other members', async () => {
    const world = new FaultWorld(8, 3);
    const client = await world.begin(2000);
    const stores = IDS.map((id) => world.machine(id));
    const old = world.pdLeaders()[0] as number;
    world.cut(world.pdMachine(old), stores);
    expect(await world.longestOutage(9000, () => writeBoth(client))).toBeLessThan(8000);
    expect(world.pdLeaders()).not.toContain(old);
    // If the stores reach no member, the leadership stays where it is.
    const leaders = world.pdLeaders();
    for (const id of IDS) world.cut(world.pdMachine(id), stores);
    await world.world.run(10_000, () => String(world.pdLeaders()) !== String(leaders));
    expect(world.pdLeaders()).toEqual(leaders);
  });

  it('hands over a single replica, even from hibernation, and lets a fit peer campaign first', async () => {
    const world = new FaultWorld(5, 0);
    await world.begin();
    const old = world.leader();
    await world.until(() => world.peer(old).hibernateUntilMs > 0, 30_000);
    world.node(old).regions.fitness.setReplicaUnfit(1, true);
    await world.pass(1000);
    for (let round = 0; round < 5; round++) {
      const leader = world.leader();
      expect([0, old]).not.toContain(leader);
      const term = world.peer(leader).term;
      world.machine(leader).die({ kind: 'kill' });
      await world.restart(leader);
      await world.pass(4000);
      expect(world.peer(world.leader()).term).toBe(term + 1);
    }
  });
});

describe('a leader that is cut off from its followers', () => {
  it('answers its pending write as in doubt, and the client gets it done once at the new leader', async () => {
    const world = new FaultWorld(6, 0);
    const client = await world.begin(60_000);
    const old = world.leader();
    const others = IDS.filter((id) => id !== old).map((id) => world.machine(id));
    // The entry reaches the followers, but their acknowledgements are lost.
    for (const other of others) world.net.link(other.address, world.machine(old).address).cut();
    const beganUs = world.world.nowUs;
    await world.settled(client.put('new', 'x', { ifAbsent: true }));
    expect(world.world.nowUs - beganUs).toBeLessThan(6_000_000);
    expect(world.leaders()).not.toContain(old);
  });

  it('leaves the outcome unknown if no new leader answers', async () => {
    const world = new FaultWorld(7, 0);
    const client = await world.begin(5000);
    world.partition(1, [2, 3]);
    world.partition(2, [3]);
    await expect(world.settled(client.put('new', 'x'))).rejects.toMatchObject({
      code: 'NOKV_TIMEOUT',
      outcome: 'unknown',
    });
  });
});
