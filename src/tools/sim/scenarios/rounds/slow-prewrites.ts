/**
 * The check of the scenario `rounds` that reads while prewrites wait for their syncs. Such a read finds no lock,
 * although its timestamp is above the versions of all prewrites. Only a commitTs that PD issues after the prewrites
 * keeps the transaction out of that snapshot.
 */

import { Violation } from '../../violation.js';
import { type Context, gatherLeaders, textOf } from './check.js';

const KEYS = ['i', 'r'] as const;
/** Each sync takes a random time up to this much longer, so a single attempt may miss the prewrites. */
const SYNC_DELAY_MS = 50;
const ATTEMPTS = 4;
/** The time in which a batch gets its startTs, and the leaders propose its prewrites. */
const PROPOSED_MS = 4;

/** A view reads one key before a batch commits and the other key afterwards. @throws (rejects) Violation */
export async function readDuringSlowPrewrites(context: Context): Promise<void> {
  const { db, env, run } = context;
  await gatherLeaders(context);
  for (const { machine } of run.cluster.stores) machine.delaySyncs(SYNC_DELAY_MS);
  for (let i = 0; i < ATTEMPTS; i++) {
    const value = `slow ${i}`;
    const batch = db.batch(KEYS.map((key) => ({ type: 'put', key, value })));
    const view = env.clock.sleep(PROPOSED_MS).then(() =>
      db.view(async (txn) => {
        const first = textOf(await txn.get(KEYS[0]));
        await batch;
        if (textOf(await txn.get(KEYS[1])) !== first) {
          throw new Violation('transactions', 'a view sees only a part of a batch');
        }
      }),
    );
    await Promise.all([batch, view]);
    // This read resolves the secondary lock, which would otherwise delay the next prewrites.
    await db.getMany([...KEYS]);
  }
  for (const { machine } of run.cluster.stores) machine.delaySyncs(0);
}
