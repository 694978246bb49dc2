/**
 * Programs that start many calls at once on a healthy cluster behind a slow link. The cluster, the link and the client's clock are
 * simulated, so the outcomes do not depend on the speed or the load of the machine.
 */
import type { connectWithEnv } from '../../../src/client/index.js';
import { startCluster } from '../../../test/simulated-cluster.js';
import type { Db } from '../chaos/load.js';
import { codeOf, range } from '../chaos/run.js';

interface Site {
  readonly db: Db;
  /** Makes a call `ms` after the start of the burst. */
  readonly at: <T>(ms: number, call: () => T | Promise<T>) => Promise<T>;
  /** Sets the time that the store's responses take to reach the client. */
  readonly setDelay: (ms: number) => void;
}

interface Burst {
  readonly name: string;
  readonly timeoutMs: number;
  readonly writes: number;
  start(site: Site, ids: readonly number[]): Promise<unknown>[];
  /** Reads the number of writes that have taken effect. */
  applied(db: Db): Promise<unknown>;
}

export const BURSTS: readonly Burst[] = [
  {
    name: 'adds to one counter',
    timeoutMs: 3000,
    writes: 6000,
    start({ db, setDelay }, ids) {
      setDelay(700);
      return ids.map(() => db.add('hits', 1));
    },
    applied: (db) => db.get('hits'),
  },
  {
    name: 'batches that add to a total in another region',
    timeoutMs: 2000,
    writes: 100,
    start({ db, at, setDelay }, ids) {
      setDelay(60);
      const order = (id: number): Promise<unknown> =>
        db.batch([
          { type: 'put', key: `order:${id}`, value: '' },
          { type: 'add', key: 'total', value: 1 },
        ]);
      return ids.map((id) => at(30 * id, () => order(id)));
    },
    applied: (db) => db.get('total'),
  },
  {
    name: 'gets beside puts to distinct keys',
    timeoutMs: 5000,
    writes: 1500,
    start({ db, at, setDelay }, ids) {
      // The store falls behind for a while, as on a busy machine, but completes the burst within the timeout.
      setDelay(50);
      void at(400, () => setDelay(450));
      void at(3000, () => setDelay(10));
      // With values of this size, the link limits the rate of the puts.
      const value = 'x'.repeat(8000);
      return [
        ...ids.map((id) => db.put(`key:${id}`, value)),
        ...range(39).map((i) => at(100 * i, () => db.get('key:0'))),
      ];
    },
    applied: (db) => db.count({ prefix: 'key:' }),
  },
];

/** Runs a burst with a client on a new cluster of this checkout. Returns what went wrong, which is empty if every call has succeeded. */
export async function faultsOf(burst: Burst, connect: typeof connectWithEnv): Promise<string[]> {
  const world = await startCluster({ stores: [1], cuts: ['p'], engine: {} });
  // This read waits until both regions have a leader.
  await world.settled((await world.connect()).count());
  const machine = world.machineAt('10.0.3.1');
  const options = {
    keyEncoding: 'utf8',
    valueEncoding: 'utf8',
    timeoutMs: burst.timeoutMs,
  } as const;
  const db = await world.settled(connect(machine.start().env, world.addresses, options));
  const link = world.net.link(world.host(1), machine.address);
  const site: Site = {
    db,
    at: (ms, call) => world.nap(ms).then(call),
    setDelay(ms) {
      link.options = { ...link.options, delayUs: 1000 * ms, isSteady: true };
    },
  };
  const calls = await world.settled(Promise.allSettled(burst.start(site, range(burst.writes))));
  const codes = calls.flatMap((call) =>
    call.status === 'rejected' ? [codeOf(call.reason) || String(call.reason)] : [],
  );
  const faults = [...new Set(codes)].map(
    (code) => `${codes.filter((one) => one === code).length} calls fail with ${code}`,
  );
  const applied = Number(await world.settled(burst.applied(db)));
  if (applied !== burst.writes) faults.push(`${applied} of ${burst.writes} writes are applied`);
  return faults;
}
