/** The drills of the scenario `progress` in which a slow Redis command must not hold up the clients of other keys. */

import type { Env } from '../../../../base/env.js';
import type { Prng } from '../../../../base/prng.js';
import { WorkerSlots } from '../../../../redis/backend/worker/worker-slots.js';
import { SeedHooks } from '../../hooks.js';
import { connectToRedis, inlineWorkers } from '../../nodes/gateway.js';
import { Violation } from '../../violation.js';
import { LARGE_WRITE_KNOBS } from '../redis/large-writers.js';
import { SCAN_AND_WRITE, VALUE } from './calls.js';
import { type Drill, DRILL_ROUND_TRIP_MS, type Side } from './side.js';

/** With the knobs of the scenario `redis`, a write of this many rows holds its locks for 50 round trips. */
const LARGE_ROWS = 50 * LARGE_WRITE_KNOBS.transactionStepRows;
const LARGE_MSET = [
  'MSET',
  ...Array.from({ length: LARGE_ROWS }, (_, i) => [`${'az'[i % 2]}-large/${i}`, VALUE]).flat(),
];
/** The script exceeds `largeWriteRows`, and so moves to a worker. */
const MOVING_SCRIPT = `for i = 0, ${LARGE_WRITE_KNOBS.largeWriteRows} do redis.call('SET', ARGV[1] .. i, 1) end`;
/** The number of slow scripts, which equals the number of a gateway's workers. */
const SLOW_SCRIPTS = ['a-slow/', 'b-slow/', 'c-slow/'];

/** These clients start out of step, so that some lock is always among the scanned keys. */
const BATCH_WRITERS = 6;

const withLargeWrites = ({ env }: Side, random: Prng): Env => {
  return { ...env, simulation: new SeedHooks(LARGE_WRITE_KNOBS, random) };
};

/** @throws (rejects) Violation if `work` takes more than this many round trips */
async function within({ env }: Side, roundTrips: number, what: string, work: Promise<unknown>): Promise<void> {
  const ms = roundTrips * DRILL_ROUND_TRIP_MS;
  const isLate = await Promise.race([work.then(() => false), env.clock.sleep(ms).then(() => true)]);
  if (isLate) throw new Violation('progress', `${what} takes more than ${ms} ms`);
}

/**
 * The updates are a plain write, and batches across regions, which leave locks among the scanned keys. The plain write
 * takes one round trip, and its limit allows for slow syncs. A turn of the script would take about ten.
 */
const scanBesideUpdates: Drill = async (side) => {
  const { db, redis } = await side.connect();
  const pairs = Array.from({ length: BATCH_WRITERS }, (_, i) => [`a-pair/${i}`, `z-pair/${i}`]);
  await redis('MSET', ...['a-hot', ...pairs.flat()].flatMap((key) => [key, VALUE]));
  await db.put('a-hot', VALUE);
  const state = { isOver: false };
  const repeat = async (write: () => Promise<unknown>): Promise<void> => {
    while (!state.isOver) await write();
  };
  const batches = pairs.map(async (pair, i) => {
    const { db: other } = await side.connect();
    const batch = pair.map((key) => ({ type: 'put', key, value: VALUE }) as const);
    await side.env.clock.sleep((i * DRILL_ROUND_TRIP_MS) / 2);
    await repeat(() => other.batch(batch));
  });
  const script = side.env.clock
    .sleep(10 * DRILL_ROUND_TRIP_MS)
    .then(() => redis('EVAL', SCAN_AND_WRITE, '0', 'z-count'));
  await Promise.all([
    within(side, 200, 'a script with SCAN beside updates', script).finally(() => (state.isOver = true)),
    repeat(() => within(side, 5, 'an update beside a script with SCAN', db.put('a-hot', VALUE))),
    ...batches,
  ]);
};

/**
 * The simulator has no threads, and computation takes no simulated time. A script therefore keeps its worker until the
 * drill ends.
 */
const largeWriteBesideScripts: Drill = async (side, random) => {
  const env = withLargeWrites(side, random);
  const slots = new WorkerSlots(env.clock);
  const { promise: computing, resolve: endScripts } = Promise.withResolvers<void>();
  await side.startGateway(env, (cluster) => {
    const worker = inlineWorkers(env, cluster);
    const run = async (input: Uint8Array, isSlow: boolean): Promise<Uint8Array | undefined> => {
      if (isSlow) await computing;
      return worker.run(input, isSlow);
    };
    return { run: (input, isSlow) => slots.run(isSlow, () => run(input, isSlow)) };
  });
  const scripts = SLOW_SCRIPTS.map(async (prefix) => (await side.connect()).redis('EVAL', MOVING_SCRIPT, '0', prefix));
  await env.clock.sleep(40 * DRILL_ROUND_TRIP_MS);
  const { redis } = await side.connect();
  await within(side, 200, 'a large write beside slow scripts', redis(...LARGE_MSET));
  endScripts();
  await Promise.all(scripts);
};

const invalidateBesideLargeWrite: Drill = async (side, random) => {
  const env = withLargeWrites(side, random);
  await side.startGateway(env);
  const [cache, writer, listener] = [await side.connect(), await side.connect(), await connectToRedis(env)];
  const id = (await listener.call(['CLIENT', 'ID'])) as number;
  await listener.call(['SUBSCRIBE', '__redis__:invalidate']);
  await cache.redis('CLIENT', 'TRACKING', 'ON', 'REDIRECT', String(id));
  await cache.redis('GET', 'a-cached');
  const writing = writer.redis(...LARGE_MSET);
  await env.clock.sleep(20 * DRILL_ROUND_TRIP_MS);
  await cache.db.put('a-cached', VALUE);
  await within(side, 20, 'an invalidation beside a large write', listener.reply());
  await writing;
};

export const REDIS_DRILLS: readonly Drill[] = [scanBesideUpdates, largeWriteBesideScripts, invalidateBesideLargeWrite];
