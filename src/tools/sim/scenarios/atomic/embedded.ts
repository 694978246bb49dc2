/**
 * The part of the scenario `atomic` that runs on an embedded database, without faults: the order of writes, and rows
 * that expire.
 */

import type { Env } from '../../../../base/env.js';
import { ConflictError } from '../../../../base/errors.js';
import type { Prng } from '../../../../base/prng.js';
import { type Db, openDb } from '../../../../engine/db.js';
import type { Transaction } from '../../../../engine/txn/transaction.js';
import { ENGINE } from '../../nodes/workdir.js';
import { pick } from '../../pick.js';
import { Violation } from '../../violation.js';
import { Offers } from './offers.js';

const ROUNDS = 15;
const WRITES_PER_ROUND = 6;
const KEY = 'ordered';
const STALLED_TTL_MS = 100;

/** @throws Violation */
export async function runEmbedded(env: Env, random: Prng): Promise<void> {
  const db = await openDb(env, '/embedded', { ...ENGINE, durability: pick(random, 'os', 'disk') });
  const offers = new Offers(random, env.clock);
  for (let round = 0; round < ROUNDS; round++) await Promise.all([offers.step(db), writeWithoutAwaiting(db, random)]);
  await offers.check(db);
  await writeDuringStall(env, db, random);
  await db.close();
}

/**
 * A transaction's reservation stalls writes for longer than their TTL. Each must still see the row of the write before
 * it.
 */
async function writeDuringStall({ clock }: Env, db: Db, random: Prng): Promise<void> {
  const stallMs = STALLED_TTL_MS * (2 + random.below(3));
  const writes: Promise<unknown>[] = [];
  const counts: Promise<number>[] = [];
  let attempts = 0;
  const reserve = async (txn: Transaction): Promise<void> => {
    txn.put(KEY, 'reserved');
    // Only after its first await may the function write outside its transaction.
    await Promise.resolve();
    writes.push(db.put(KEY, 'rival'));
    if (attempts++ > 0) {
      for (let i = 0; i < WRITES_PER_ROUND; i++) counts.push(db.add('stalled', 1, { ttlMs: STALLED_TTL_MS }));
    }
    await clock.sleep(stallMs);
  };
  await db.transaction(reserve, { retries: 1 });
  await Promise.all(writes);
  if ((await Promise.all(counts)).at(-1) !== WRITES_PER_ROUND) {
    throw new Violation('outcomes', 'a counter has expired while its writes were stalled');
  }
}

/**
 * Starts several writes of one key at once. Each condition holds only if the writes take effect in the order of their
 * calls.
 */
async function writeWithoutAwaiting(db: Db, random: Prng): Promise<void> {
  let expected: string | undefined = undefined;
  const writes = [db.del(KEY)];
  for (let i = 0; i < WRITES_PER_ROUND; i++) {
    const options = random.chance(1, 2) ? { ifValue: expected } : {};
    expected = random.chance(1, 3) ? undefined : String(i);
    writes.push(expected === undefined ? db.del(KEY, options) : db.put(KEY, expected, options));
  }
  // The last condition checks the final value.
  writes.push(db.del(KEY, { ifValue: expected }));
  await Promise.all(writes).catch((error: unknown) => {
    if (!(error instanceof ConflictError)) throw error;
    throw new Violation('client-order', 'a write has overtaken an earlier write of the same key');
  });
}
