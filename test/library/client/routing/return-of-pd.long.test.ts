/**
 * Calls that have waited for PD get a timestamp that the regions accept, although the regions hear from PD later than
 * the client.
 */

import { expect, it } from 'vitest';
import type { Call } from '../../../../src/cluster/rpc/messages/calls.js';
import { type ClusterClient, type ConnectOptions, connectWithEnv } from '../../../../src/library/client/index.js';
import { type ClusterOptions, type SimulatedCluster, startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';
import { intercept } from '../support/intercept.js';

/** The region of "a" has more rows than the first page of a scan, and is not written during an outage. */
const EARLY_KEYS = Array.from({ length: 150 }, (_, i) => `a${i}`);

/** Store 1 leads all regions but the last, which store 2 leads. The client gets its timestamps through store 1. */
async function started(cuts = ['n'], options: ConnectOptions = {}) {
  const regions: ClusterOptions['regions'] = [undefined, ...cuts].map((start, i) => ({
    regionId: i + 1,
    start: start === undefined ? undefined : Buffer.from(start),
    end: cuts[i] === undefined ? undefined : Buffer.from(cuts[i]),
    storeIds: [i === cuts.length ? 2 : 1],
  }));
  const world = await startCluster({ stores: [1, 2], regions });
  const writer = await world.connect();
  const keys = ['a', ...EARLY_KEYS, 'z'];
  await world.settled(writer.batch(keys.map((key) => ({ type: 'put', key, value: 'old' }))));
  const db = await world.connect(options);
  await world.pass(2000);
  await world.settled(db.get('a'));
  return { world, db, writer };
}

/** Starts a call during an outage of PD in which "z" is written. Store 2 reaches PD only `lagMs` after its return. */
async function acrossOutage<T>(
  { world, db, writer }: Awaited<ReturnType<typeof started>>,
  call: (db: ClusterClient) => Promise<T>,
  lagMs = 400,
): Promise<T> {
  world.kill('pd');
  world.partition(2, ['pd']);
  await world.settled(writer.put('z', 'new'));
  const calling = call(db);
  calling.catch(() => undefined);
  await world.restart('pd');
  await untilPdServes(world);
  if (lagMs < Infinity) void world.nap(lagMs).then(() => world.net.healAll());
  return world.settled(calling);
}

const untilPdServes = (world: SimulatedCluster): Promise<unknown> => {
  const pd = world.nodes.get(1)!.regions.timestamps!;
  const ask = (): Promise<number> => pd.allocate(1, 0).catch(ask);
  return world.settled(ask());
};

const readSnapshot = (key: string) => async (db: ClusterClient) => {
  using snapshot = await db.snapshot();
  return text(await db.get(key, { snapshot }));
};

const CALLS: Record<string, (db: ClusterClient) => Promise<string | undefined>> = {
  snapshot: readSnapshot('z'),
  'snapshot just after another call': async (db) => {
    await db.getMany(['a', 'm']);
    return readSnapshot('z')(db);
  },
  view: (db) =>
    db.view(async (txn) => {
      await txn.get('a');
      return text(await txn.get('z'));
    }),
  'view of a row that changes, after a refusal': async (db) => {
    await db.view((txn) => txn.get('z'));
    return db.view(async (txn) => {
      await txn.get('a');
      await db.put('a', 'new');
      return text(await txn.get('z'));
    });
  },
  'transaction whose read is refused': (db) =>
    db.transaction(
      async (txn) => {
        await txn.get('a');
        txn.put('b', 'new');
        return text(await txn.get('z'));
      },
      { retries: 1 },
    ),
  'transaction whose commit is refused': async (db) => {
    await db.transaction(
      async (txn) => {
        await txn.get('a');
        for (const key of ['b', 'y']) txn.put(key, 'new');
      },
      { retries: 2 },
    );
    return text(await db.get('y'));
  },
  'update without retries': (db) =>
    db.update(async (txn) => {
      await txn.get('a');
      txn.put('b', 'new');
      return text(await txn.get('z'));
    }),
  scan: async (db) => text((await db.scan().take(1000)).at(-1)?.value),
  count: async (db) => ((await db.count()) === EARLY_KEYS.length + 2 ? 'new' : 'wrong'),
};

it.each(Object.entries(CALLS))('serves the call: %s', async (_, call) => {
  expect(await acrossOutage(await started(['g', 'n']), call)).toBe('new');
});

it.each(['snapshot', 'scan'])('finds the regions of a %s without a cached route', async (name) => {
  const cuts = Array.from({ length: 40 }, (_, i) => `k${10 + i}`);
  expect(await acrossOutage(await started(cuts), CALLS[name]!)).toBe('new');
});

it('serves the snapshots of several outages in a row', async () => {
  const cluster = await started();
  for (let i = 0; i < 3; i++) expect(await acrossOutage(cluster, readSnapshot('z'))).toBe('new');
});

it('probes after an outage in which earlier calls have timed out', async () => {
  const cluster = await started(['n'], { timeoutMs: 3000 });
  const { world, db } = cluster;
  world.kill('pd');
  for (let i = 0; i < 10; i++) {
    await expect(world.settled(db.snapshot())).rejects.toMatchObject({ code: 'NOKV_TIMEOUT' });
  }
  expect(await acrossOutage(cluster, readSnapshot('z'))).toBe('new');
});

it('gives each of the transactions that have waited a timestamp of its own', async () => {
  const cluster = await started();
  const starts = new Set<number>();
  intercept((call, handle) => {
    if (call.kind === 'prewrite') starts.add(call.transaction.startTs);
    return handle();
  });
  const copy = (db: ClusterClient, i: number): Promise<void> =>
    db.update(async (txn) => {
      const value = (await txn.get('z'))!;
      for (const key of [`b${i}`, `y${i}`]) txn.put(key, value);
    });
  await acrossOutage(cluster, (db) => Promise.all([1, 2, 3].map((i) => copy(db, i))));
  expect(starts.size).toBe(3);
});

it.each([10_000, 3000])('gives up on a region without PD within %i ms', async (timeoutMs) => {
  const cluster = await started(['n'], { timeoutMs });
  expect(await acrossOutage(cluster, readSnapshot('a'), Infinity)).toBe('old');
});

it('gives up on an unreachable region', async () => {
  const cluster = await started();
  const call = (db: ClusterClient): Promise<string | undefined> => {
    cluster.world.kill(2);
    return readSnapshot('a')(db);
  };
  expect(await acrossOutage(cluster, call)).toBe('old');
});

it('shares the probes among its calls, and sends none once PD is back', async () => {
  const cluster = await started();
  const { world, db } = cluster;
  const calls: Call[] = [];
  intercept((call, handle, regionId) => {
    if (regionId === 1 && call.kind === 'get' && call.keys.length === 0) calls.push(call);
    return handle();
  });
  const snapshots = (): Promise<unknown> => Promise.all(Array.from({ length: 50 }, () => readSnapshot('z')(db)));
  await acrossOutage(cluster, snapshots);
  // One probe precedes the timestamps of the snapshots, and one follows them.
  expect(calls.splice(0)).toHaveLength(2);
  await world.settled(snapshots());
  await world.pass(3000);
  await world.settled(snapshots());
  expect(calls).toEqual([]);
});

const isProbe = (call: Call): boolean => call.kind === 'get' && call.keys.length === 0 && call.at !== undefined;

it.each(['after it has resolved', 'during its probes'])(
  'serves a snapshot if a region that has not heard from PD is first written %s',
  async (when) => {
    const { world, db, writer } = await started();
    let writing: Promise<void> | undefined;
    const write = (): Promise<void> => (writing ??= writer.put('y', 'new').then(() => world.net.healAll()));
    intercept(async (call, handle, regionId) => {
      const response = await handle();
      if (when === 'during its probes' && regionId === 2 && isProbe(call)) await write();
      return response;
    });
    world.kill('pd');
    world.partition(2, ['pd']);
    await world.pass(1000);
    const taking = db.snapshot();
    await world.restart('pd');
    using snapshot = await world.settled(taking);
    await world.settled(write());
    await world.pass(2000);
    expect(text(await world.settled(db.get('z', { snapshot })))).toBe('old');
  },
);

it.each([120, 300])('sends no probes if the stores are %i ms away', async (roundTripMs) => {
  const { world } = await started(['g', 'n']);
  let probes = 0;
  intercept((call, handle) => {
    if (isProbe(call)) probes++;
    return handle();
  });
  const machine = world.machineAt('10.0.9.1');
  for (const address of world.addresses) {
    const store = address.split(':')[0]!;
    for (const link of [world.net.link(machine.address, store), world.net.link(store, machine.address)]) {
      link.options = { ...link.options, delayUs: roundTripMs * 500 };
    }
  }
  const db = await world.settled(connectWithEnv(machine.start().env, world.addresses));
  for (let i = 0; i < 3; i++) await world.settled(db.view((txn) => txn.get('a')));
  expect(probes).toBe(0);
});

it.each(['view', 'transaction'] as const)('sends no probes for a %s that no region refuses', async (name) => {
  const { world, db } = await started(['g', 'n']);
  let probes = 0;
  intercept((call, handle) => {
    if (isProbe(call)) probes++;
    return handle();
  });
  world.kill('pd');
  const reading = db[name]((txn) => txn.get('a'));
  await world.pass(400);
  await world.restart('pd');
  expect([text(await world.settled(reading)), probes]).toEqual(['old', 0]);
});
