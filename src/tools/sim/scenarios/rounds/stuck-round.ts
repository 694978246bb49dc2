/**
 * The checks of the scenario `rounds` that run while a round cannot commit. Only plain writes may wait for it, and not
 * for long.
 */

import { hasCode } from '../../../../base/errors.js';
import { ROUND_MS_MAX } from '../../../../cluster/raftstore/rounds.js';
import { linksAcross } from '../../faults/actions.js';
import { violationOf } from '../../violation.js';
import type { Client } from '../progress/side.js';
import { type Check, type Context, gatherLeaders, PROMPT_MS, within } from './check.js';

/**
 * The stores of each region. The first region shares only its leader with the others, so that it can lose its quorum
 * alone.
 */
export const PLACEMENTS = [
  [1, 4, 5],
  [1, 2, 3],
  [1, 2, 3],
];
/** The time in which a write reaches its leader and starts a round. */
const ARRIVAL_MS = 2;

const write: Check = async ({ redis }, value) => {
  await redis('SET', 'i', value);
};

const commit: Check = async ({ db }, value) => {
  await db.batch(['i', 'r'].map((key) => ({ type: 'put', key, value })));
};

/** The batch locks its first row and fails on its second, so the put has to wait for the rollback. */
const rollBack: Check = async ({ db }, value) => {
  const second = { type: 'put', key: 'r', value, ifValue: 'other' } as const;
  await db.batch([{ type: 'put', key: 'i', value }, second]).catch((error: unknown) => {
    if (!hasCode(error, 'NOKV_CONFLICT')) throw error;
  });
  await db.put('i', value);
};

/**
 * This check waits for the new region itself, because `admin.split` polls too rarely to show when the split has taken
 * effect.
 */
const split: Check = async ({ admin, run }) => {
  const { length } = await admin.regions();
  admin.split('x').catch((error: unknown) => run.cluster.fail(violationOf(error, 'progress', 'a split')));
  while ((await admin.regions()).length === length);
};

const CALLS = [
  ['a write', write, ROUND_MS_MAX + PROMPT_MS],
  ['a commit', commit, PROMPT_MS],
  ['a rollback', rollBack, PROMPT_MS],
  ['a split', split, PROMPT_MS],
] as const;

/**
 * For each call, `rival` starts a round in the first region, whose leader is cut off from its followers. @throws
 * (rejects) Violation
 */
export async function callDuringStuckRounds(context: Context, rival: Client): Promise<void> {
  const { net, stores } = context.run.cluster;
  for (const [name, call, limitMs] of CALLS) {
    await gatherLeaders(context);
    await rival.redis('SET', 'a', 'committed');
    for (const link of linksAcross(net, stores.slice(0, 1), stores.slice(3), 'both ways')) link.cut();
    context.run.counts.cuts++;
    const stuck = rival.redis('SET', 'a', 'stuck');
    await context.env.clock.sleep(ARRIVAL_MS);
    await within(context, limitMs, `${name} beside a region without a quorum`, call(context, name));
    net.healAll();
    await stuck;
  }
}
