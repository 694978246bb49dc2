/** The workers of the job queue of the docs all contend for its first job, and must still share their syncs. */

import * as crypto from 'node:crypto';
import * as timers from 'node:timers/promises';
import { expect, it } from 'vitest';
import { openDb } from '../../../src/library/embedded/open.js';
import type { DatabaseTransaction } from '../../../src/library/types/database.js';
import { createDbEnv, WORKDIR } from '../../engine/db-fixture.js';
import { loadRecipe } from './recipe.js';

interface Queue {
  enqueue(txn: DatabaseTransaction, payload: number): string;
  runNext(handle: (payload: number) => void): Promise<number>;
}

const [WORKERS, JOBS] = [64, 640];

it('takes at most 0.1 syncs for each job', async () => {
  const env = createDbEnv();
  await using db = await openDb(env, WORKDIR, { memtableBytes: 4 << 20, cacheBytes: 1 << 20 });
  const modules = { 'node:crypto': crypto, 'node:timers/promises': timers };
  const queue = await loadRecipe<Queue>('job-queue', db, ['enqueue', 'runNext'], { modules });
  await db.transaction((txn) => {
    for (let job = 0; job < JOBS; job++) queue.enqueue(txn, job);
  });
  // A sync takes one turn of the event loop, and the clock moves with it, so that a backoff ends.
  env.fs.syncMode = 'manual';
  let isRunning = true;
  const tick = (): void => {
    env.fs.completeSyncs();
    env.clock.advance(1);
    if (isRunning) setImmediate(tick);
  };
  tick();
  const before = db.stats().write.sync_count;
  const done = new Set<number>();
  const work = async (): Promise<void> => {
    while ((await queue.runNext((job) => void done.add(job))) === 0);
  };
  await Promise.all(Array.from({ length: WORKERS }, work)).finally(() => {
    isRunning = false;
    env.fs.syncMode = 'microtask';
  });
  expect(done.size).toBe(JOBS);
  expect((db.stats().write.sync_count - before) / JOBS).toBeLessThanOrEqual(0.1);
});
