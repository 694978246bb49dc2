/** The checks of the scenario `progress` that are not pairs of calls on a cluster. Each seed ends with one of them. */

import { hasCode } from '../../../../base/errors.js';
import { openDb } from '../../../../engine/db.js';
import { SeedHooks } from '../../hooks.js';
import { ENGINE } from '../../nodes/workdir.js';
import { Violation } from '../../violation.js';
import { VALUE } from './calls.js';
import { REDIS_DRILLS } from './redis-drills.js';
import { type Drill, DRILL_ROUND_TRIP_MS } from './side.js';

const LEASE_MS = 1000;
/** With so few calls in flight, a small burst already fills the client's backlog for longer than a lease. */
const RUNNING_CALLS = 2;
const BURST = (2 * LEASE_MS * RUNNING_CALLS) / DRILL_ROUND_TRIP_MS;

const BILLING_CLIENTS = 6;
const BILLS = 6;
/**
 * A call needs one retry to reserve, and one for each range that it adds. This limit shows a lack of progress sooner
 * than the default.
 */
const BILL_OPTIONS = { retries: 5 };

/** One order begins per round trip and takes several, so the last ones wait for much longer than this timeout. */
const ORDER_OPTIONS = { timeoutMs: 20 * DRILL_ROUND_TRIP_MS };
const ORDERS = 40;

const readWhileHolding: Drill = async (side, random) => {
  const simulation = new SeedHooks({ runningCallsMax: RUNNING_CALLS }, random);
  const { db } = await side.connect({ ...side.env, simulation });
  const lock = await db.lock('drill', { ttlMs: LEASE_MS });
  await Promise.all(Array.from({ length: BURST }, (_, i) => db.get(`drill/${i}`)));
  if (!lock.isHeld) throw new Violation('progress', 'a holder loses its lock to its own reads');
  await lock.unlock();
};

/**
 * Closes a client after each round trip of an acquisition in turn, until one acquisition has finished before the close.
 */
const closeWhileAcquiring: Drill = async (side, random) => {
  const { db: other } = await side.connect();
  for (let ms = random.below(DRILL_ROUND_TRIP_MS); ; ms += DRILL_ROUND_TRIP_MS) {
    const { db } = await side.connect();
    const name = `drill/${ms}`;
    const acquiring = db.lock(name).catch((error: unknown) => {
      if (!hasCode(error, 'NOKV_CLOSED')) throw error;
    });
    await side.env.clock.sleep(ms);
    await db.close();
    if ((await acquiring) !== undefined) return;
    if ((await other.election(name).leader()) !== undefined) {
      throw new Violation('progress', `a close after ${ms} ms leaves a lock that no client holds`);
    }
  }
};

const awaitInEmbeddedTransaction: Drill = async ({ env }, random) => {
  const db = await openDb(env, '/embedded', ENGINE);
  const state = { isOver: false };
  const write = async (): Promise<void> => {
    while (!state.isOver) await Promise.all([db.put('hot', VALUE), env.clock.sleep(2)]);
  };
  const writing = write();
  await db
    .transaction(async (txn) => {
      txn.put('hot', txn.get('hot') ?? VALUE);
      await env.clock.sleep(5 + random.below(20));
    })
    .catch((error: unknown) => {
      const what = `an embedded transaction beside plain writes fails: ${String(error)}`;
      throw new Violation('progress', what);
    });
  state.isOver = true;
  await writing;
  await db.close();
};

/**
 * Each transaction writes a key that it derives from a counter, in a region that calls reserve before the counter's.
 */
const numberBills: Drill = async (side) => {
  const bill = async (): Promise<void> => {
    const { db } = await side.connect();
    for (let i = 0; i < BILLS; i++) {
      await db.transaction(async (txn) => {
        const number = Number(Buffer.from((await txn.get('a/next-bill')) ?? '0').toString());
        txn.put('a/next-bill', String(number + 1));
        txn.put(`a/bill/${1000 + number}`, VALUE);
      }, BILL_OPTIONS);
    }
  };
  await Promise.all(Array.from({ length: BILLING_CLIENTS }, bill)).catch((error: unknown) => {
    throw new Violation('progress', `a transaction with a derived key fails: ${String(error)}`);
  });
};

/** Adds to one total, alone and in batches across regions, faster than the cluster serves those writes. */
const outlastTimeout: Drill = async (side) => {
  const { db } = await side.connect(side.env, ORDER_OPTIONS);
  const order = async (id: number): Promise<void> => {
    await side.env.clock.sleep(id * DRILL_ROUND_TRIP_MS);
    const batch = db.batch([
      { type: 'put', key: `a/bill/${id}`, value: VALUE },
      { type: 'add', key: 'drill/total', value: 1 },
    ]);
    await Promise.all([batch, db.add('drill/total', 1)]);
  };
  try {
    await Promise.all(Array.from({ length: ORDERS }, (_, id) => order(id)));
  } catch (error) {
    throw new Violation('progress', `a write fails although its line moves: ${String(error)}`);
  }
};

export const DRILLS: readonly Drill[] = [
  readWhileHolding,
  closeWhileAcquiring,
  awaitInEmbeddedTransaction,
  ...REDIS_DRILLS,
  numberBills,
  outlastTimeout,
];
