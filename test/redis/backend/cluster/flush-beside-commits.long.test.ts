/** A flush must not need an instant at which its database has no lock. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { Commit } from '../../../../src/library/client/write/two-phase-commit.js';
import { ALL_KEYS, NO_EXPIRY, type View } from '../../../../src/redis/backend.js';
import { patch } from '../../../support/patch.js';
import { bytes } from '../embedded/backend-fixture.js';
import { OneNodeCluster } from './cluster-fixture.js';

const cluster = OneNodeCluster.forTests(undefined, ['m']);
const WRITERS = 3;

it('FLUSHDB completes beside cross-region transactions whose locks always overlap', async () => {
  const backend = await cluster.serve();
  await backend.update([], (view) => view.set(bytes('old'), bytes('1'), NO_EXPIRY));
  // A writer keeps its locks until another one has locked too, or until the flush holds the others off.
  let releaseLast = (): void => undefined;
  let isFlushQueued = false;
  let overlaps = 0;
  const steps = Commit.prototype as unknown as { prewriteAll(): Promise<unknown> };
  onTestFinished(
    patch(steps, 'prewriteAll', (prewriteAll) => {
      return async function (this: unknown) {
        const versions = await prewriteAll.call(this);
        releaseLast();
        overlaps++;
        if (!isFlushQueued) await new Promise<void>((resolve) => (releaseLast = resolve));
        return versions;
      };
    }),
  );
  const { backend: flusher, cluster: reached } = await cluster.reach();
  onTestFinished(
    patch(reached.calls, 'reserve', (reserve) => (request, endMs) => {
      isFlushQueued = true;
      releaseLast();
      return reserve.call(reached.calls, request, endMs);
    }),
  );
  const state = { isOver: false };
  const writers = Array.from({ length: WRITERS }, async (_, i) => {
    const keys = [bytes(`a${i}`), bytes(`z${i}`)];
    const setBoth = (view: View): void => keys.forEach((key) => view.set(key, key, NO_EXPIRY));
    const { backend: writer } = await cluster.reach();
    while (!state.isOver) await writer.update(keys, setBoth);
  });
  while (overlaps <= WRITERS) await nextTurn();
  await flusher.update(ALL_KEYS, (view) => view.clear(0));
  state.isOver = true;
  await Promise.all(writers);
  expect(await backend.update([], (view) => view.has(bytes('old')))).toBe(false);
});
