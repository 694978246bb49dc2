/** A stalled write that is refused was never written, whatever the outcome of the job that it waited for. */

import { describe, expect, it } from 'vitest';
import type { Executor } from '../../../src/base/env.js';
import { NokvError } from '../../../src/base/errors.js';
import { type Db, openDb } from '../../../src/engine/db.js';
import { rejectionOf } from '../../support/outcomes.js';
import { openSim, TINY } from '../db-fixture.js';

const ROW = Buffer.alloc(40_000, 'x');

/** Returns the error that node-executor.ts throws for a stopped worker. */
function stopped(lane: string): NokvError {
  return new NokvError('NOKV_IO', 'Cannot finish a background job: its worker thread stopped', {
    hint: 'See the cause',
    outcome: 'unknown',
    retryable: true,
    details: { op: 'job', lane, exitCode: 1 },
  });
}

/** Issues more writes than fit in memory, and returns their errors. */
async function refusals(db: Db): Promise<unknown[]> {
  const ends = Array.from({ length: 12 }, (_, i) => rejectionOf(db.put(`k${i}`, ROW)));
  return (await Promise.all(ends)).filter((end) => end !== undefined);
}

describe('a write that waits', () => {
  it('for a flush whose worker dies has the outcome none', async () => {
    const { db: other, env } = await openSim();
    const executor: Executor = {
      run: (lane) => Promise.reject(stopped(lane)),
      close: () => env.executor.close(),
    };
    const db = await openDb({ ...env, executor }, '/full', TINY);
    const errors = await refusals(db);
    expect(errors.length).toBeGreaterThan(3);
    for (const error of errors) {
      expect(error).toMatchObject({
        code: 'NOKV_IO',
        outcome: 'none',
        retryable: true,
        details: { op: 'job', exitCode: 1 },
      });
    }
    await db.close().catch(() => undefined);
    await other.close();
  });

  it('has the outcome none if a sync fails, unlike a write that reached the log', async () => {
    const { db, env } = await openSim({ ...TINY, durability: 'disk' });
    await db.put('first', ROW.subarray(0, 10_000));
    env.fs.syncMode = 'manual';
    const writes = Array.from({ length: 12 }, (_, i) => db.put(`k${i}`, ROW));
    const outcomes = writes.map((write) => write.catch((error: unknown) => (error as NokvError).outcome));
    await env.clock.nextTurn();
    env.fs.syncMode = 'microtask';
    for (const sync of env.fs.pendingSyncs.slice()) sync.fail('EIO');
    const ends = await Promise.all(outcomes);
    expect(ends[0]).toBe('unknown');
    expect(ends.at(-1)).toBe('none');
    await db.close().catch(() => undefined);
  });
});
