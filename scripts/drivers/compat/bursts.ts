/**
 * Programs that start many calls at once on a healthy cluster behind a slow link. The cluster, the link and the
 * client's clock are simulated, so the outcomes do not depend on the speed or the load of the machine.
 */

import type { connectWithEnv } from '../../../src/client/index.js';
import type { Link } from '../../../src/sim/net/link.js';
import { type SimulatedCluster, startCluster } from '../../../test/support/simulated-cluster.js';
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
  /** True if the window of the connection limits the rate of the burst. See `connectWithWindow`. */
  readonly needsWindow?: boolean;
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
    needsWindow: true,
    start({ db, at, setDelay }, ids) {
      // The store falls behind for a while, as on a busy machine, but completes the burst within the timeout.
      setDelay(50);
      void at(400, () => setDelay(450));
      void at(3000, () => setDelay(10));
      // With values of this size, the connection's window limits the rate of the puts.
      const value = 'x'.repeat(8000);
      return [
        ...ids.map((id) => db.put(`key:${id}`, value)),
        ...range(39).map((i) => at(100 * i, () => db.get('key:0'))),
      ];
    },
    applied: (db) => db.count({ prefix: 'key:' }),
  },
];

/**
 * These keys take 300 kB, which is two round trips with a window of 256 KiB, and one or at least five with the other
 * windows.
 */
const PROBE_KEYS = range(300).map((id) => `absent:${id}`.padEnd(1000));
const PROBE_TRIP_MS = 20;
const CONNECTS_MAX = 100;

/**
 * Returns a client whose connection has a window of 256 KiB. The simulator draws each window from sizes between 4 KiB
 * and 1 MiB, and any change to the nodes can shift that draw. A burst that suits one window is too mild with a larger
 * one, and overloads a smaller one. `link` carries the store's responses.
 */
async function connectWithWindow(world: SimulatedCluster, link: Link, connect: () => Promise<Db>): Promise<Db> {
  const { options } = link;
  for (let i = 0; i < CONNECTS_MAX; i++) {
    const db = await world.settled(connect());
    link.options = { ...options, delayUs: 1000 * PROBE_TRIP_MS, isSteady: true };
    const fromUs = world.world.nowUs;
    await world.settled(Promise.resolve(db.getMany(PROBE_KEYS)));
    const trips = Math.floor((world.world.nowUs - fromUs) / 1000 / PROBE_TRIP_MS);
    link.options = options;
    if (trips === 2) {
      // The burst begins on an idle client.
      await world.pass(6000);
      return db;
    }
    await world.settled(db.close());
  }
  throw new Error('The simulator gives no connection a window of 256 KiB');
}

/**
 * Runs a burst with a client on a new cluster of this checkout. Returns what went wrong, which is empty if every call
 * has succeeded.
 */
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
  const { env } = machine.start();
  const link = world.net.link(world.host(1), machine.address);
  const dial = (): Promise<Db> => connect(env, world.addresses, options);
  const db = await (burst.needsWindow === true ? connectWithWindow(world, link, dial) : world.settled(dial()));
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
