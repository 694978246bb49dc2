/**
 * The checks of the scenario `rounds` that run beside a load, so that their writes wait for rounds and are answered
 * before their apply.
 */

import type { Result } from '../../../../cluster/rpc/messages/calls.js';
import type { BulkCall } from '../../../../cluster/rpc/messages/ingest.js';
import { NO_EXPIRY } from '../../../../engine/entry.js';
import { FAMILY_DEFAULT } from '../../../../engine/key.js';
import { resultOf } from '../../../../library/client/cluster-calls.js';
import { Violation, violationOf } from '../../violation.js';
import { type Check, type Context, PROMPT_MS, textOf, within } from './check.js';

const family = FAMILY_DEFAULT;
const SPLIT_PUTS = 200;

/** The transaction first reads in another region, so the leader that takes the write does not know its startTs. */
const writeAfterStartTs: Check = ({ db, redis }, value) =>
  db.transaction(async (txn) => {
    await txn.get('r');
    await redis('SET', 'i', value);
    if (textOf(await txn.get('i')) === value) {
      throw new Violation('transactions', 'a transaction sees a write that began after it');
    }
  });

const readAfterWrite: Check = async (context, value) => {
  await context.redis('SET', 'i', value);
  const read = context.db.get('i');
  await within(context, PROMPT_MS, 'the read of an acknowledged write', read);
  if (textOf(await read) !== value) throw new Violation('fresh-reads', 'a read misses an acknowledged write');
};

const snapshotAfterWrite: Check = async ({ db, redis }, value) => {
  await redis('SET', 'i', value);
  const snapshot = await db.snapshot();
  if (textOf(await db.get('i', { snapshot })) !== value) {
    throw new Violation('fresh-reads', 'a snapshot misses an acknowledged write');
  }
  snapshot.close();
};

const watchAfterWrite: Check = async (context, value) => {
  const { db, redis, env } = context;
  await redis('SET', 'i', `before ${value}`);
  const changes = db.watch({ gte: 'i', lt: 'j' });
  const first = changes.next();
  await env.clock.sleep(PROMPT_MS);
  await redis('SET', 'i', value);
  await within(context, PROMPT_MS, 'the change of an acknowledged write', first);
  const { value: change } = await first;
  if (change?.type !== 'put' || textOf(change.value) !== value) {
    throw new Violation('watch', 'a watch begins with a write that was acknowledged before it');
  }
  await changes.return();
};

const digestAfterWrite: Check = async ({ calls, redis, env }, value) => {
  const [start, end] = [Buffer.from(`k${value}/`), Buffer.from(`k${value}0`)];
  await redis('SET', String(start), value);
  const call = { kind: 'content-digest', family, start, end, timeMs: env.clock.nowMs() } as const;
  if ((await calls.contentDigest(call)).totals.rows !== 1) {
    throw new Violation('fresh-reads', 'a digest misses an acknowledged write');
  }
};

/** An ingest sends a large value in pieces, which the leader then looks up among the applied rows. */
const assembleAfterPiece: Check = async ({ calls }, value) => {
  const send = async (call: BulkCall): Promise<Result> =>
    (await calls.writeBulk(calls.begin('ingest'), call, value.length)) as Result;
  const key = Buffer.from('large');
  const { version } = resultOf('piece', await send({ kind: 'piece', key, bytes: Buffer.from(value) }));
  await send({ kind: 'assemble', family, key, pieces: [version], expiresAt: NO_EXPIRY }).catch((error: unknown) => {
    throw violationOf(error, 'fresh-reads', 'the ingest of a value in pieces');
  });
};

export const BUSY_CHECKS: readonly Check[] = [
  writeAfterStartTs,
  readAfterWrite,
  snapshotAfterWrite,
  watchAfterWrite,
  digestAfterWrite,
  assembleAfterPiece,
];

/**
 * An entry that follows a split in the log has no effect, so its writes must not be acknowledged. @throws (rejects)
 * Violation
 */
export async function writeDuringSplit({ env, db, admin }: Context): Promise<void> {
  const puts = Array.from({ length: SPLIT_PUTS }, async (_, i) => {
    await env.clock.sleep((i * PROMPT_MS) / SPLIT_PUTS);
    await db.put(`v/${i}`, '');
  });
  await Promise.all([admin.split('w'), ...puts]);
  if ((await db.count({ prefix: 'v/' })) !== SPLIT_PUTS) {
    throw new Violation('fresh-reads', 'a split loses an acknowledged write');
  }
}
