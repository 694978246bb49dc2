/** A disk fault excuses a store that stops on a disk error, but never one that stops on a failed assertion. */
import { expect, it, onTestFinished } from 'vitest';
import { AssertionError } from '../../../src/base/assert.js';
import { hasCode } from '../../../src/base/errors.js';
import { RaftLog } from '../../../src/raft/log/raft-log.js';
import { runSeed } from '../../../src/sim/run.js';
import { CLUSTER } from '../../../src/sim/scenarios/cluster.js';
import { patch } from '../../patch.js';

it('fails a seed in which an assertion stops a store during a disk fault', async () => {
  let failedAssertions = 0;
  onTestFinished(
    patch(
      RaftLog.prototype,
      'sync',
      (original) =>
        function (this: RaftLog) {
          return original.call(this).catch((error: unknown) => {
            if (!hasCode(error, 'NOKV_IO')) throw error;
            failedAssertions++;
            throw new AssertionError('planted');
          });
        },
    ),
  );
  const { violation } = await runSeed(CLUSTER, 1, { faults: ['sync'], stormMs: 5000 });
  expect(failedAssertions).toBeGreaterThan(0);
  expect(violation?.message).toContain('AssertionError: planted');
});
