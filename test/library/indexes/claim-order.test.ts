/** Tests what the failure of a mixed batch means for the batches that wait for its unique values. */

import { expect, it } from 'vitest';
import { TimeoutError } from '../../../src/base/errors.js';
import { ClaimOrder } from '../../../src/library/indexes/cluster/claim-order.js';
import { rejectionOf } from '../../support/outcomes.js';

/** The first batch fails. The second waits for it, the third waits for the second, and the last shares no claim. */
async function runBehind(failure: Error, step: 'read' | 'commit') {
  const order = new ClaimOrder();
  const committed = new Set<number>();
  const batches = [['x'], ['x', 'y'], ['y'], ['z']].map((claims, i) =>
    order.run(async (mayCommit) => {
      if (i === 0 && step === 'read') throw failure;
      if (!(await mayCommit(claims))) return;
      if (i === 0) throw failure;
      committed.add(i);
    }),
  );
  return { errors: await Promise.all(batches.map(rejectionOf)), committed };
}

it('fails the batches that wait for a commit which times out, and no others', async () => {
  const timeout = new TimeoutError('Cannot commit', { outcome: 'unknown', retryable: false });
  const { errors, committed } = await runBehind(timeout, 'commit');
  const unsent = { code: 'NOKV_TIMEOUT', outcome: 'none', retryable: true };
  expect(errors).toMatchObject([timeout, { cause: timeout, ...unsent }, unsent, undefined]);
  expect(committed).toEqual(new Set([3]));
});

it.each(['read', 'commit'] as const)('continues after another error of a %s', async (step) => {
  const { committed } = await runBehind(new Error('refused'), step);
  expect(committed).toEqual(new Set([1, 2, 3]));
});
