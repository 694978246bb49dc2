/** A delayed duplicate of a prewrite must not add rows to its transaction. */

import { expect, it } from 'vitest';
import { LOCK_TTL_MS } from '../../../../src/cluster/raftstore/txn/prewrite.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { reachCluster } from '../../../../src/library/client/reach-cluster.js';
import { startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';
import { inDoubt, intercept, isCommitOf } from '../support/intercept.js';

it('does not delete a row that was inserted into a cleared range after commitTs', async () => {
  const world = await startCluster({ cuts: ['n'], stores: [1] });
  const db = await world.connect();
  await world.settled(Promise.all([db.put('a', 'old'), db.put('z', 'old')]));
  const env = world.clientEnv();
  const { calls } = await world.settled(reachCluster(env, world.addresses));
  const watch = db.watch({ prefix: 'b' });
  let duplicate: (() => Promise<unknown>) | undefined;
  intercept(async (call, handle) => {
    if (call.kind === 'prewrite' && call.operations.length > 0 && duplicate === undefined) {
      duplicate = handle;
      return inDoubt();
    }
    if (isCommitOf(call, 'a')) {
      // The range lock expires, while heartbeats keep the transaction open.
      await env.clock.sleep(LOCK_TTL_MS + 500);
      await db.put('b', 'new');
      await duplicate?.();
    }
    return handle();
  });
  const family = FAMILY_DEFAULT;
  const clears = [{ family, start: undefined, end: undefined }];
  const operations = [{ type: 'del', family, key: Buffer.from('a') } as const];
  await world.settled(calls.run('clear', { kind: 'write', conditions: [], clears, operations }, 0));
  const values = await world.settled(db.getMany(['a', 'b', 'z']));
  expect(values.map(text)).toEqual([undefined, 'new', undefined]);
  expect(text(await world.settled(db.get('b')))).toBe('new');
  await world.settled(db.put('b', 'last'));
  const seen: (string | undefined)[] = [];
  while (seen.at(-1) !== 'last') {
    const { value: change } = await world.settled(watch.next());
    seen.push(change?.type === 'put' ? text(change.value) : change?.type);
  }
  expect(seen).toEqual(['new', 'last']);
});
