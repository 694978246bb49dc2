/**
 * A seed fails if a node stops on a failed assertion, which no disk fault excuses, or if it syncs on its main thread.
 */

import { expect, it, onTestFinished, vi } from 'vitest';
import { AssertionError } from '../../../../src/base/assert.js';
import { hasCode } from '../../../../src/base/errors.js';
import { RaftLogStore } from '../../../../src/raft/log/raft-log-store.js';
import { runSeed } from '../../../../src/tools/sim/run.js';
import { CLUSTER } from '../../../../src/tools/sim/scenarios/cluster.js';
import { patch } from '../../../support/patch.js';

it('fails a seed in which an assertion stops a store during a disk fault', async () => {
  let failedAssertions = 0;
  onTestFinished(
    patch(
      RaftLogStore.prototype,
      'sync',
      (original) =>
        function (this: RaftLogStore) {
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

it('fails a seed in which a node syncs on its main thread', async () => {
  const { open } = Object.getOwnPropertyDescriptors(RaftLogStore);
  const spy = vi.spyOn(RaftLogStore, 'open').mockImplementation((env, workdir, ...rest) => {
    env.fs.syncDirectory(workdir);
    return (open.value as typeof RaftLogStore.open)(env, workdir, ...rest);
  });
  onTestFinished(() => spy.mockRestore());
  const { violation } = await runSeed(CLUSTER, 1, { faults: [], stormMs: 1000 });
  expect(violation?.promise).toBe('never-blocks');
});
