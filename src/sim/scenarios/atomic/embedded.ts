/** The part of the scenario `atomic` that runs on an embedded database, without faults: the order of writes, and rows that expire. */
import type { Env } from '../../../base/env.js';
import { ConflictError } from '../../../base/errors.js';
import type { Prng } from '../../../base/prng.js';
import { type Db, openDb } from '../../../engine/db.js';
import { ENGINE } from '../../nodes/workdir.js';
import { pick } from '../../pick.js';
import { Violation } from '../../violation.js';
import { Offers } from './offers.js';

const ROUNDS = 15;
const WRITES_PER_ROUND = 6;
const KEY = 'ordered';

/** @throws Violation */
export async function runEmbedded(env: Env, random: Prng): Promise<void> {
  const db = await openDb(env, '/embedded', { ...ENGINE, durability: pick(random, 'os', 'disk') });
  const offers = new Offers(random, env.clock);
  for (let round = 0; round < ROUNDS; round++)
    await Promise.all([offers.step(db), writeWithoutAwaiting(db, random)]);
  await offers.check(db);
  await db.close();
}

/** Starts several writes of one key at once. Each condition holds only if the writes take effect in the order of their calls. */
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
