/**
 * How a batch of the general path waits after a conflict, and which clients it holds up. The tests run in simulated
 * time.
 */

import { expect, it, vi } from 'vitest';
import { Prng } from '../../../../src/base/prng.js';
import { refusedFor } from '../../../../src/cluster/raftstore/responses.js';
import { timestampRefused } from '../../../../src/cluster/raftstore/txn/prewrite.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { reservedConflict } from '../../../../src/engine/shown-key.js';
import { reachCluster } from '../../../../src/library/client/reach-cluster.js';
import { RUNNING_MAX } from '../../../../src/library/client/routing/call-queue.js';
import { CHANGED, type KeyspaceView } from '../../../../src/redis/backend.js';
import { ClusterBackend } from '../../../../src/redis/backend/cluster/cluster-backend.js';
import { SeedHooks } from '../../../../src/tools/sim/hooks.js';
import { intercept } from '../../../library/client/support/intercept.js';
import { startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';

/** Starts a cluster that is cut at `n`, a gateway's backend, and a client that acts as its rival. */
async function start(largeWriteRows = 1000, timeoutMs = 100_000) {
  const world = await startCluster({ cuts: ['n'], stores: [1] });
  const rival = await world.connect();
  await world.settled(rival.batch(['a', 'z'].map((key) => ({ type: 'put', key, value: '0' }))));
  const env = { ...world.clientEnv(), simulation: new SeedHooks({ largeWriteRows }, new Prng(1)) };
  const cluster = await world.settled(reachCluster(env, world.addresses, { timeoutMs }));
  const backend = new ClusterBackend(env, cluster);
  const { calls } = cluster;
  /** Sends a command as a new client. It increments the keys, and returns the new value of the last one. */
  const increment = (keys: readonly string[], also?: (view: KeyspaceView) => unknown) => {
    const rows = keys.map((key) => Buffer.from(key));
    const closure = (view: KeyspaceView): number => {
      let value = 0;
      for (const row of rows) {
        value = Number(text(view.get(row)?.bytes) ?? 0) + 1;
        view.set(row, Buffer.from(String(value)), 0);
      }
      also?.(view);
      return value;
    };
    return backend.updateUnchanged(new Map(), closure, rows, {});
  };
  /** Sends a command that sets the keys without reading them. */
  const set = (keys: readonly string[], value: string, client: object = {}) => {
    const rows = keys.map((key) => Buffer.from(key));
    const closure = (view: KeyspaceView): void => {
      for (const row of rows) view.set(row, Buffer.from(value), 0);
    };
    return backend.updateUnchanged(new Map(), closure, rows, client);
  };
  /** Calls `hook` before each read or write of the gateway. */
  const before = (hook: (kind: string) => Promise<unknown> | undefined): void => {
    const run = calls.run.bind(calls);
    vi.spyOn(calls, 'run').mockImplementation(async (name, call, ...rest) => {
      await hook(call.kind);
      return run(name, call, ...rest);
    });
  };
  return { world, rival, calls, backend, increment, set, before };
}

/** The response to a prewrite of `z` while a rival has reserved that key. */
const RESERVED = {
  ...refusedFor(reservedConflict(Buffer.from('z'), 0)),
  clockMs: 0,
  leaderStore: 0,
  term: 0,
};

/** Returns a promise that stays pending until `open` is called. */
function gate(): { opened: Promise<void>; open: () => void } {
  let open = (): void => undefined;
  return { opened: new Promise<void>((resolve) => (open = resolve)), open };
}

it('sends the reads of a batch at its turn past a burst of other reads', async () => {
  const { world, rival, calls, increment, before } = await start();
  const stuck = gate();
  intercept(async (call, handle) => {
    if (call.kind === 'get' && text(call.keys[0]) === 'stuck') await stuck.opened;
    return handle();
  });
  let writes = 0;
  before((kind) => (kind === 'write' && writes++ === 0 ? rival.put('a', '5') : undefined));
  const get = { kind: 'get', family: FAMILY_DEFAULT, bytesMax: 100, at: undefined } as const;
  const burst: Promise<unknown>[] = [];
  const reserve = calls.reserve.bind(calls);
  vi.spyOn(calls, 'reserve').mockImplementationOnce(async (...request) => {
    while (burst.length < RUNNING_MAX + 10) burst.push(calls.run('read', { keys: [Buffer.from('stuck')], ...get }, 5));
    await world.nap(10);
    return reserve(...request);
  });
  const listing = increment(['a'], (view) => [...view.keysAfter(0, undefined)]);
  expect(await world.settled(listing, 400)).toBe(6);
  stuck.open();
  await world.settled(Promise.all(burst));
});

it('commits a command on a key of another batch that is waiting for its turn', async () => {
  const { world, rival, increment, before } = await start();
  const stuck = gate();
  intercept(async (call, handle) => {
    if (call.kind === 'reserve' && call.reads.length > 0) await stuck.opened;
    return handle();
  });
  let writes = 0;
  before((kind) => (kind === 'write' && writes++ === 0 ? rival.put('a', '5') : undefined));
  // The two clients share a batch, and only the first one loses to the rival.
  const batch = Promise.all([increment(['a']), increment(['b'])]);
  await world.settled(world.nap(200));
  expect(await world.settled(increment(['b']), 400)).toBe(1);
  stuck.open();
  expect(await world.settled(batch)).toEqual([6, 2]);
});

it('runs a batch once more after a long wait behind another batch of its gateway', async () => {
  const { world, rival, increment, before } = await start();
  const stuck = gate();
  let [writes, turns] = [0, 0];
  // Both batches lose their first attempt, and the response to the commit of the first turn is late.
  before((kind) => {
    if (kind !== 'write' || writes++ > 1) return undefined;
    return world.nap(300).then(() => rival.put('a', '5'));
  });
  intercept(async (call, handle) => {
    const response = await handle();
    if (call.kind === 'write' && call.holder !== undefined && turns++ === 0) await stuck.opened;
    return response;
  });
  const first = increment(['a']);
  await world.settled(world.nap(150));
  const second = increment(['a']);
  await world.settled(world.nap(12_000));
  stuck.open();
  expect(await world.settled(Promise.all([first, second]))).toEqual([6, 6]);
});

it('runs a large command again if a region refuses the snapshot of its long first attempt', async () => {
  const { world, increment, before } = await start(2);
  let gets = 0;
  before(async (kind) => {
    if (kind !== 'get' || ++gets !== 2) return;
    await world.nap(11_000);
    throw timestampRefused(1);
  });
  const large = increment(['a', 'b', 'c'], (view) => view.get(Buffer.from('d')));
  expect(await world.settled(large)).toBe(1);
  expect(gets).toBeGreaterThan(2);
});

it('fails a batch that loses every attempt for 10 seconds', async () => {
  const { world, rival, increment, before } = await start();
  before((kind) => (kind === 'write' ? rival.put('a', '5') : undefined));
  await expect(world.settled(increment(['a']), 30_000)).rejects.toMatchObject({
    code: 'NOKV_CONFLICT',
    outcome: 'none',
  });
});

it('keeps its batches large while all of them are slow, and isolates a slow one again afterwards', async () => {
  const { world, increment, before } = await start();
  let [writes, delayMs] = [0, 600];
  before((kind) => (kind === 'write' && ++writes > 0 ? world.nap(delayMs) : undefined));
  const runClients = (commands: number) =>
    Promise.all(
      Array.from({ length: 12 }, async (_, client) => {
        await world.nap(50 * client);
        for (let i = 0; i < commands; i++) await increment([`a${client}`, `z${client}`]);
      }),
    );
  await world.settled(runClients(10));
  expect(writes).toBeLessThan(35);
  delayMs = 0;
  await world.settled(increment(['a', 'z']));
  delayMs = 5000;
  const slow = increment(['a', 'z']);
  await world.settled(world.nap(50));
  delayMs = 0;
  expect(await world.settled(increment(['b', 'y']), 300)).toBe(1);
  await world.settled(slow);
});

it.each(['set', 'increment'] as const)(
  'skips most first attempts across regions while they keep losing, and no more afterwards (%s)',
  async (command) => {
    const { world, rival, increment, set } = await start();
    let [isContended, firstAttempts, turns] = [true, 0, 0];
    intercept(async (call, handle) => {
      if (call.kind !== 'prewrite' || text(call.operations[0]?.key) !== 'z') return handle();
      if (call.holder !== undefined) turns++;
      else firstAttempts++;
      const isRefused = isContended && call.holder === undefined;
      return isRefused ? RESERVED : handle();
    });
    let value = 0;
    const send = async (count: number) => {
      [firstAttempts, turns] = [0, 0];
      for (const end = value + count; value < end;) {
        const next = String(++value);
        await world.settled<unknown>(command === 'set' ? set(['a', 'z'], next) : increment(['a', 'z']));
      }
      expect((await world.settled(rival.getMany(['a', 'z']))).map(text)).toEqual([`${value}`, `${value}`]);
      return { firstAttempts, turns };
    };
    expect(await send(4 + 32)).toEqual({ firstAttempts: 4 + 2, turns: 36 });
    isContended = false;
    // A batch that has read a range always makes its first attempt.
    turns = 0;
    await world.settled(increment(['b', 'z'], (view) => view.size(1)));
    expect(turns).toBe(0);
    await world.settled(rival.put('z', `${value}`));
    expect(await send(40)).toEqual({ firstAttempts: 40 - 15, turns: 15 });
  },
);

it('gives a skipped attempt the lease of a real one, and reports an outage as no conflict', async () => {
  const { world, set } = await start(1000, 2000);
  const [silent, leases] = [gate(), [] as number[]];
  intercept(async (call, handle) => {
    if (call.kind === 'reserve' && 'key' in (call.reads[0]?.rows ?? {}) && leases.push(call.leaseMs) > 8) {
      await silent.opened;
    }
    if (call.kind !== 'prewrite' || call.holder !== undefined) return handle();
    await world.nap(300);
    return RESERVED;
  });
  for (let i = 0; i < 4; i++) await world.settled(set(['a', 'z'], '1'));
  await expect(world.settled(set(['a', 'z'], '2'))).rejects.toMatchObject({
    code: 'NOKV_TIMEOUT',
    outcome: 'none',
    message: expect.stringContaining('a leader has given no grant') as unknown,
  });
  expect(leases[8]).toBeGreaterThan(1400);
  silent.open();
});

it('does not count a changed watched key as a lost first attempt', async () => {
  const { world, rival, calls, backend, set } = await start();
  const rows = [Buffer.from('a'), Buffer.from('z')];
  const write = (view: KeyspaceView) => rows.forEach((row) => view.set(row, row, 0));
  for (let i = 0; i < 5; i++) {
    const watched = new Map([['a', await world.settled(backend.stamp(rows[0]!))]]);
    await world.settled(rival.put('a', 'other'));
    expect(await world.settled(backend.updateUnchanged(watched, write, rows, {}))).toBe(CHANGED);
  }
  const reserve = vi.spyOn(calls, 'reserve');
  await world.settled(set(['b', 'y'], '1'));
  expect(reserve).not.toHaveBeenCalled();
});

it('lets clients that send again at once share one batch across regions', async () => {
  const { world, set, before } = await start();
  let writes = 0;
  before((kind) => (kind === 'write' && ++writes > 0 ? world.nap(60) : undefined));
  const runClient = async (number: number) => {
    const client = {};
    await world.nap(20 * number);
    for (let i = 0; i < 40; i++) {
      await set([`a${number}`, `z${number}`], 'x', client);
      await world.nap(3);
    }
  };
  await world.settled(Promise.all([0, 1, 2].map(runClient)));
  // Two groups of clients that take turns would need 80 writes.
  expect(writes).toBeLessThan(50);
});

it('waits only briefly for a client that keeps sending again at once, and not at all for another', async () => {
  const { world, calls, set, before } = await start();
  const startsMs: number[] = [];
  before((kind) => {
    if (kind === 'write') startsMs.push(calls.nowMs());
    return world.nap(60);
  });
  /** Returns the time between the end of a client's last command, and the write of a command that has waited for it. */
  const delayAfter = async (pausesMs: readonly number[]): Promise<number> => {
    const client = {};
    for (const pauseMs of pausesMs) {
      await set(['a', 'z'], '1', client);
      await world.nap(pauseMs);
    }
    const ending = set(['a', 'z'], '2', client).then(() => calls.nowMs());
    await world.nap(30);
    await set(['b', 'y'], '3');
    return startsMs.at(-1)! - (await ending);
  };
  const usualMs = await world.settled(delayAfter([50]));
  const extraAfter = async (pausesMs: readonly number[]): Promise<number> =>
    (await world.settled(delayAfter(pausesMs))) - usualMs;
  // Each delay includes requests over the simulated network, whose times vary by about a millisecond.
  expect(Math.abs((await extraAfter([2, 2, 2, 2])) - 25)).toBeLessThan(2);
  expect(Math.abs(await extraAfter([2, 2, 2]))).toBeLessThan(2);
  expect(Math.abs(await extraAfter([2, 2, 2, 2, 50, 2]))).toBeLessThan(2);
});

it('requests one timestamp for a blind batch across regions, and never uses it for a second attempt', async () => {
  const { world, rival, calls, set } = await start();
  const startsTs: number[] = [];
  let refusals = 0;
  intercept((call, handle) => {
    if (call.kind !== 'prewrite' || text(call.operations[0]?.key) !== 'z') return handle();
    startsTs.push(call.transaction.startTs);
    return refusals-- > 0 ? Promise.resolve(RESERVED) : handle();
  });
  const next = vi.spyOn(calls.timestamps, 'next');
  await world.settled(set(['a', 'z'], '1'));
  expect(next).toHaveBeenCalledTimes(1);
  refusals = 1;
  await world.settled(set(['a', 'z'], '2'));
  expect(startsTs).toEqual(next.mock.settledResults.map(({ value }) => value as unknown));
  expect(new Set(startsTs).size).toBe(3);
  expect((await world.settled(rival.getMany(['a', 'z']))).map(text)).toEqual(['2', '2']);
});
