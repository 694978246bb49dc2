/** Batches with a command that reads very much. The cluster is a stand-in that has the same value in every row. */

import { expect, it } from 'vitest';
import type { Env } from '../../../../src/base/env.js';
import { MIB } from '../../../../src/base/limits.js';
import { AMPLE_MEMORY } from '../../../../src/base/memory-size.js';
import type { ClusterCalls } from '../../../../src/library/client/cluster-calls.js';
import { NO_EXPIRY, type View } from '../../../../src/redis/backend.js';
import { BatchHost } from '../../../../src/redis/backend/cluster/batch-host.js';
import { Batch } from '../../../../src/redis/backend/cluster/batch.js';
import { readLimitsOf } from '../../../../src/redis/backend/cluster/command-limits.js';
import { Caller, Job } from '../../../../src/redis/backend/cluster/request.js';
import { ScanCursors } from '../../../../src/redis/scan-cursors.js';

const FULL_PAGE = { value: new Uint8Array(4 * MIB), expiresAt: NO_EXPIRY };

/** Returns a client with one waiting job for each closure. */
function callerOf(closures: readonly Job['closure'][], answer: (result: unknown) => void): Caller {
  const caller = new Caller(() => undefined);
  const completion = { resolve: answer, reject: answer };
  for (const closure of closures) new Job({ keys: [], closure, watched: undefined }, 1).join(caller, 0, completion);
  return caller;
}

function runBatch(calls: ClusterCalls, caller: Caller): Promise<void> {
  const env = { clock: { monotonicMs: () => 0 }, host: {} } as unknown as Env;
  const snapshots = { isUnavailable: false, next: () => Promise.resolve(undefined) };
  const host = new BatchHost(env, calls, new ScanCursors(0), snapshots);
  const jobs = caller.start(caller.waiting.length).filter((request) => request instanceof Job);
  return new Batch(host, jobs).run();
}

/** One job for each count of rows. Returns their answers, and how often the first one ran. */
async function read(...counts: number[]): Promise<{ answers: unknown[]; runs: number }> {
  const page = { kind: 'get', values: [FULL_PAGE], at: { version: 1 }, nowMs: 1 };
  const calls = { nowMs: () => 0, run: () => Promise.resolve(page) } as unknown as ClusterCalls;
  const answers: unknown[] = [];
  const answer = (result: unknown): void => void answers.push(result);
  let runs = 0;
  const closures = counts.map((length, position) => {
    const rows = Array.from({ length }, (_, i) => Buffer.from(`${position} ${i}`));
    const body = (view: View): number => {
      if (position === 0) runs++;
      view.prefetch?.(rows);
      return rows.filter((row) => view.getRow(row) !== undefined).length;
    };
    return body;
  });
  const caller = callerOf(closures, answer);
  while (caller.waiting.length > 0) await runBatch(calls, caller);
  return { answers, runs };
}

it('reads 1 GiB in few runs of the command', async () => {
  const { answers, runs } = await read(256);
  expect(answers).toEqual([256]);
  expect(runs).toBeLessThan(8);
});

it('refuses more than that, and answers the commands beside it', async () => {
  expect((await read(1, 300, 2)).answers).toEqual([1, readLimitsOf(AMPLE_MEMORY).error, 2]);
});

it('ends a batch whose commands have assembled much, although they read no rows', async () => {
  const calls = { nowMs: () => 0 } as unknown as ClusterCalls;
  const closure = (view: View): void => view.onAssembled?.(512 * MIB);
  const caller = callerOf([closure, closure, closure], () => undefined);
  await runBatch(calls, caller);
  expect(caller.waiting).toHaveLength(2);
});
