/** NodeExecutor with real worker threads. */

import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { ResourceLimits } from 'node:worker_threads';
import { describe, expect, it, onTestFinished } from 'vitest';
import { CorruptionError, NokvError } from '../../src/base/errors.js';
import { NodeExecutor } from '../../src/env/workers/node-executor.js';
import { workerCode } from '../../src/env/workers/worker-code.js';
import { RecordingLog } from '../../src/tools/sim/env/sim-env.js';
import { thrownBy } from '../support/outcomes.js';
import { bundleFixture } from './fixtures/bundle.js';
import type { TestJob } from './fixtures/job-worker.js';
import { temporaryDirectory } from './temp-directory.js';

function start(
  log?: RecordingLog,
  workerUrl = pathToFileURL(bundleFixture('job-worker', temporaryDirectory())),
): {
  run(lane: string, job: TestJob): Promise<unknown>;
  executor: NodeExecutor;
} {
  const executor = new NodeExecutor(log === undefined ? { workerUrl } : { workerUrl, log });
  onTestFinished(() => executor.close());
  return { run: (lane, job) => executor.run(lane, job), executor };
}

describe('NodeExecutor', () => {
  it('runs the jobs of one lane in one worker, and different lanes in different workers', async () => {
    const { run } = start();
    expect(await run('flush', { kind: 'sum', values: [1, 2, 3] })).toBe(6);
    const first = await run('flush', { kind: 'thread' });
    expect(await run('flush', { kind: 'thread' })).toBe(first);
    expect(await run('compaction', { kind: 'thread' })).not.toBe(first);
  });

  it('runs the queued jobs of a lane in the worker that has just finished', async () => {
    const { run } = start();
    const threads = await Promise.all([1, 2, 3, 4].map(() => run('flush', { kind: 'thread' })));
    expect(new Set(threads).size).toBe(1);
  });

  it('gives a worker a small young generation, and the usual old one', async () => {
    const { run } = start();
    const limits = (await run('flush', { kind: 'limits' })) as ResourceLimits;
    expect(limits.maxYoungGenerationSizeMb).toBeLessThanOrEqual(4);
    expect(limits.maxOldGenerationSizeMb).toBeGreaterThan(500);
  });

  it('runs the jobs of a lane in order', async () => {
    const { run } = start();
    const path = join(temporaryDirectory(), 'order');
    const texts = ['a', 'b', 'c', 'd', 'e'];
    await Promise.all(texts.map((text) => run('flush', { kind: 'append', path, text })));
    expect(readFileSync(path, 'utf8')).toBe('abcde');
  });

  it('shares a SharedArrayBuffer with the job', async () => {
    const { run } = start();
    const shared = new Uint8Array(new SharedArrayBuffer(4));
    await run('flush', { kind: 'fill', shared });
    expect([...shared]).toEqual([7, 7, 7, 7]);
  });

  it('rethrows errors with their class, and keeps working', async () => {
    const { run } = start();
    const error = await run('flush', { kind: 'corrupt' }).catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(CorruptionError);
    expect(error).toMatchObject({ file: '/db/7.sst', offset: 42, code: 'NOKV_CORRUPTION' });
    await expect(run('flush', { kind: 'bug' })).rejects.toThrow(TypeError);
    await expect(run('flush', { kind: 'uncloneable' })).rejects.toThrow(/could not be cloned/);
    expect(await run('flush', { kind: 'sum', values: [1] })).toBe(1);
  });

  it('rejects a job that cannot be cloned, and keeps working', async () => {
    const { run, executor } = start();
    await expect(executor.run('flush', { kind: 'sum', values: () => 1 })).rejects.toThrow(/could not be cloned/);
    expect(await run('flush', { kind: 'sum', values: [1] })).toBe(1);
  });

  it('rejects the job whose worker died, and runs the queued jobs in a new worker', async () => {
    const { run } = start();
    const before = await run('flush', { kind: 'thread' });
    const dying = run('flush', { kind: 'exit' }).catch((thrown: unknown) => thrown);
    const behind = run('flush', { kind: 'thread' });
    const error = (await dying) as NokvError;
    expect(error).toBeInstanceOf(NokvError);
    expect(error).toMatchObject({ code: 'NOKV_IO', outcome: 'unknown', retryable: true });
    expect(error.details).toMatchObject({ lane: 'flush', exitCode: 9 });
    expect(await behind).not.toBe(before);
  });

  it('recovers from an uncaught exception in a worker', async () => {
    const { run } = start();
    // The result is a promise, which cannot be cloned; the thread dies afterwards, while idle.
    await expect(run('flush', { kind: 'throw-later' })).rejects.toThrow();
    let sum: unknown = undefined;
    while (sum === undefined) {
      sum = await run('flush', { kind: 'sum', values: [4] }).catch((error: unknown) => {
        expect(error).toMatchObject({
          code: 'NOKV_IO',
          cause: { message: 'uncaught in the worker' },
        });
        return undefined;
      });
    }
    expect(sum).toBe(4);
  });

  it('shares its threads with the other databases of the process, including later ones', async () => {
    const workerUrl = pathToFileURL(bundleFixture('job-worker', temporaryDirectory()));
    const [first, second] = [start(undefined, workerUrl), start(undefined, workerUrl)];
    const thread = await first.run('flush', { kind: 'thread' });
    expect(await second.run('flush', { kind: 'thread' })).toBe(thread);
    await Promise.all([first.executor.close(), second.executor.close()]);
    expect(await start(undefined, workerUrl).run('flush', { kind: 'thread' })).toBe(thread);
  });

  it('has no more threads than cores, however many databases have jobs, and loses no job', async () => {
    const workerUrl = pathToFileURL(bundleFixture('job-worker', temporaryDirectory()));
    const threadsMax = Math.max(2, availableParallelism());
    const flag = new Int32Array(new SharedArrayBuffer(4));
    const busy = Array.from({ length: threadsMax }, () => start(undefined, workerUrl));
    const running = busy.map(({ run }) => run('flush', { kind: 'wait', flag }));
    const [late, closed] = [start(undefined, workerUrl), start(undefined, workerUrl)];
    const waiting = late.run('flush', { kind: 'thread' });
    const refused = closed.run('flush', { kind: 'thread' }).catch((thrown: unknown) => thrown);
    // Close does not wait for the jobs of other databases.
    await closed.executor.close();
    expect(await refused).toMatchObject({ code: 'NOKV_CLOSED' });
    // Another lane has threads of its own.
    expect(await late.run('compaction', { kind: 'sum', values: [3] })).toBe(3);
    Atomics.store(flag, 0, 1);
    Atomics.notify(flag, 0);
    expect(await Promise.all(running)).toEqual(running.map(() => 'woken'));
    expect(typeof (await waiting)).toBe('number');
  });

  it('forwards the log lines of a job at or above the log level', async () => {
    const log = new RecordingLog(() => 0);
    const { run } = start(log);
    await run('flush', { kind: 'log' });
    expect(log.lines).toEqual([{ timeMs: 0, level: 'warn', event: 'seen', fields: { table: 7 } }]);
  });

  it('close waits for the running job, rejects the waiting ones and later calls', async () => {
    const { run, executor } = start();
    const flag = new Int32Array(new SharedArrayBuffer(4));
    const running = run('flush', { kind: 'wait', flag });
    const waiting = run('flush', { kind: 'thread' }).catch((thrown: unknown) => thrown);
    const closed = executor.close();
    expect(await waiting).toMatchObject({ code: 'NOKV_CLOSED' });
    Atomics.store(flag, 0, 1);
    Atomics.notify(flag, 0);
    expect(await running).toBe('woken');
    await closed;
    await executor.close();
    await expect(run('flush', { kind: 'thread' })).rejects.toMatchObject({ code: 'NOKV_CLOSED' });
  });
});

describe('workerCode', () => {
  it('says what to do when the build is absent', () => {
    const built = pathToFileURL(join(temporaryDirectory(), 'dist', 'env', 'worker-entry.js'));
    expect(() => workerCode(built)).toThrow(NokvError);
    expect(thrownBy(() => workerCode(built))).toMatchObject({
      code: 'NOKV_NOT_FOUND',
      hint: 'Run "npm run build"',
    });
  });
});
