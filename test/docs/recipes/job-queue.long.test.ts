/** Runs the job queue of the docs, with its own constants, in simulated time and under faults. */

import { runInThisContext } from 'node:vm';
import { describe, expect, it, vi } from 'vitest';
import type { Database, DatabaseTransaction, DefinedCollection } from '../../../src/library/types/database.js';
import { ClusterForm, startClusterForm, startEmbedded } from '../../conformance/forms.js';
import { type Form, storedKey } from '../../library/indexes/fixture.js';
import { blocksOf } from '../markdown.js';
import { loadRecipe } from './recipe.js';

type Handler = (payload: string, job: { id: string; signal: AbortSignal }) => unknown;
interface Queue {
  jobs: DefinedCollection<string, { attempts: number; runAt: number | null; error?: string }>;
  enqueue(txn: DatabaseTransaction, payload: string, delayMs?: number): string;
  work(handle: Handler, signal: AbortSignal): Promise<void>;
}

const LEASE_MS = 30_000;
/**
 * A bound on the simulated time of a few transactions. It is far below every wait that the recipe could fall back on.
 */
const SOON_MS = 500;

/**
 * Returns what the recipe takes from Node, on the simulated clock of a program. A killed program's timers never fire.
 */
function surroundingsOf(form: Form, db: Database, errors: unknown[]) {
  const { clock, random } = form.envOf(db);
  const sleep = (ms: number, _: unknown, { signal }: { signal: AbortSignal }) =>
    new Promise<void>((resolve, reject) => {
      signal.throwIfAborted();
      clock.setTimer(ms, resolve);
      signal.addEventListener('abort', () => reject(new Error('aborted')));
    });
  const timeout = (ms: number): AbortSignal => {
    const controller = new AbortController();
    clock.setTimer(ms, () => controller.abort());
    return controller.signal;
  };
  return {
    modules: {
      'node:crypto': { randomUUID: () => `${random.u32()}-${random.u32()}` },
      'node:timers/promises': { setTimeout: sleep },
    },
    globals: {
      Date: { now: form.nowMs },
      AbortSignal: { timeout },
      console: { error: (error: unknown) => errors.push(error) },
    },
  };
}

/** One program that has loaded the recipe. */
async function programOf(form: Form, db: Database) {
  const errors: unknown[] = [];
  const surroundings = surroundingsOf(form, db, errors);
  const queue = await loadRecipe<Queue>('job-queue', db, ['jobs', 'enqueue', 'work'], surroundings);
  const { jobs } = queue;
  return {
    jobs,
    errors,
    queue,
    add: (payload: string, delayMs?: number) => db.transaction((txn) => queue.enqueue(txn, payload, delayMs)),
    /** Starts a worker, which records the start of each attempt. */
    start(handle: Handler = () => {}) {
      const controller = new AbortController();
      const runs: { payload: string; atMs: number }[] = [];
      const ended = queue.work((payload, job) => {
        runs.push({ payload, atMs: form.nowMs() });
        return handle(payload, job);
      }, controller.signal);
      const stop = (): Promise<void> => {
        controller.abort();
        return ended;
      };
      return { runs, ended, stop };
    },
  };
}
type Program = Awaited<ReturnType<typeof programOf>>;

function expectSoonAfter(atMs: number | undefined, dueMs: number): void {
  expect(atMs).toBeGreaterThanOrEqual(dueMs);
  expect(atMs).toBeLessThan(dueMs + SOON_MS);
}

const hang = (): Promise<never> => new Promise(() => {});
const cuts = ['\0r', '\0z'].map((part) => storedKey(['jobs', part]));

/** Kills the program `form.db`, and returns a new one. The rest of a cluster or of the members lives on. */
async function crashAndRestart(form: Form): Promise<Program> {
  form.kill(form.db);
  form.db = await form.join();
  return programOf(form, form.db);
}

describe.each([
  ['one process', () => startEmbedded('one process')],
  ['several processes', () => startEmbedded('another member')],
  ['a cluster', () => startClusterForm({ cuts, tickMs: 500 })],
] as const)('in %s', (_name, start) => {
  const scenario = (run: (form: Form, own: Program, other: Program) => Promise<void>) => async () => {
    const form: Form = await start();
    const own = await form.settled(programOf(form, form.db));
    await form.settled(run(form, own, await form.settled(programOf(form, form.other))));
  };

  it(
    'wakes an idle worker for a committed job, and never for one that was rolled back',
    scenario(async (form, own, other) => {
      const transactions = vi.spyOn(form.db, 'transaction');
      const worker = own.start();
      await form.advance(10_000);
      expect(transactions).toHaveBeenCalledTimes(1);
      const failing = form.other.transaction((txn) => {
        other.queue.enqueue(txn, 'rolled back');
        throw new Error('out of stock');
      });
      await expect(failing).rejects.toThrow('out of stock');
      const addedMs = form.nowMs();
      await other.add('committed');
      await form.advance(SOON_MS);
      expect(worker.runs.map(({ payload }) => payload)).toEqual(['committed']);
      expectSoonAfter(worker.runs[0]?.atMs, addedMs);
      expect(await other.jobs.count()).toBe(0);
      await worker.stop();
    }),
  );

  it(
    'runs delayed jobs when they are due, also if a later one was stored first',
    scenario(async (form, own, other) => {
      const worker = own.start();
      await other.add('next year', 365 * 86_400_000);
      await form.advance(SOON_MS);
      const addedMs = form.nowMs();
      await Promise.all([other.add('second', 4000), other.add('first', 2000)]);
      await form.advance(6000);
      expect(worker.runs.map(({ payload }) => payload)).toEqual(['first', 'second']);
      for (const [i, { atMs }] of worker.runs.entries()) expectSoonAfter(atMs, addedMs + 2000 * (i + 1));
      await worker.stop();
    }),
  );

  it(
    'stores an error text with half of an emoji, and runs the next job',
    scenario(async (form, own, other) => {
      const worker = own.start((payload) => payload === 'first' && Promise.reject(new Error('token \ud83d')));
      const [id] = [await other.add('first', -2), await other.add('second')];
      await form.advance(SOON_MS);
      expect(worker.runs.map(({ payload }) => payload)).toEqual(['first', 'second']);
      expect(await other.jobs.get(id)).toMatchObject({ attempts: 1, error: 'Error: token \ufffd' });
      await worker.stop();
    }),
  );

  it(
    'retries with growing delays, keeps the failed job, and runs it again on request',
    scenario(async (form, own, other) => {
      let isBroken = true;
      const worker = own.start(() => isBroken && Promise.reject(new Error('no mail server')));
      const id = await other.add('mail');
      await form.advance(16_000 + LEASE_MS);
      const { runs } = worker;
      expect(runs).toHaveLength(5);
      for (const [i, ms] of [1000, 2000, 4000, 8000].entries()) expectSoonAfter(runs[i + 1]?.atMs, runs[i]!.atMs + ms);
      expect(await other.jobs.get(id)).toMatchObject({
        attempts: 5,
        runAt: null,
        error: 'Error: no mail server',
      });

      isBroken = false;
      const retry = blocksOf('docs/guides/recipes/job-queue.md').at(-1)!.code;
      const run = runInThisContext(`async ({ jobs }, Date) => { ${retry} }`) as (
        queue: Queue,
        date: object,
      ) => Promise<void>;
      await run(other.queue, { now: form.nowMs });
      await form.advance(SOON_MS);
      expect([runs.length, await other.jobs.count()]).toEqual([6, 0]);
      await worker.stop();
    }),
  );

  it(
    'gives the job of a crashed worker to another one when its lease ends',
    scenario(async (form, own) => {
      const addedMs = form.nowMs();
      await own.add('mail');
      const crashed = own.start(hang);
      await form.advance(1000);
      const next = await crashAndRestart(form);
      const worker = next.start();
      await form.advance(LEASE_MS);
      expect([crashed.runs.length, worker.runs.length, await next.jobs.count()]).toEqual([1, 1, 0]);
      expectSoonAfter(worker.runs[0]?.atMs, addedMs + LEASE_MS);
      await worker.stop();
    }),
  );

  it(
    'gives up a job that crashes every worker',
    scenario(async (form, own) => {
      const id = await own.add('poison');
      const counts: number[] = [];
      let program = own;
      for (let i = 0; i < 6; i++) {
        const { runs } = program.start(hang);
        await form.advance(1000);
        counts.push(runs.length);
        program = await crashAndRestart(form);
        if (i < 5) await form.advance(LEASE_MS);
      }
      expect(counts).toEqual([1, 1, 1, 1, 1, 0]);
      expect(await program.jobs.get(id)).toMatchObject({ attempts: 5, runAt: null });
    }),
  );

  it(
    'aborts the signal of a slow attempt, whose result then leaves the next attempt alone',
    scenario(async (form, own, other) => {
      const id = await other.add('mail');
      const aborted: boolean[] = [];
      const slow = own.start(async (_, { signal }) => {
        for (const ms of [LEASE_MS - 1000, 3000]) {
          await form.advance(ms);
          aborted.push(signal.aborted);
        }
      });
      await form.advance(1000);
      const next = other.start(() => form.advance(10_000));
      await form.advance(LEASE_MS + 5000);
      expect(aborted).toEqual([false, true]);
      expect(await other.jobs.get(id)).toMatchObject({ attempts: 2 });
      // A worker that is stopped finishes its job.
      await Promise.all([slow.stop(), next.stop()]);
      expect([slow.runs.length, next.runs.length, await other.jobs.count()]).toEqual([1, 1, 0]);
    }),
  );

  it(
    'runs each job once among four workers, also across a failover',
    scenario(async (form, own, other) => {
      const workers = [own, own, other, other].map((program) => program.start(() => form.advance(100)));
      const payloads = Array.from({ length: 24 }, (_, i) => `mail ${i}`);
      await Promise.all(payloads.slice(0, 12).map((payload) => other.add(payload)));
      if (form instanceof ClusterForm) form.failOver();
      for (const payload of payloads.slice(12)) await own.add(payload);
      while ((await own.jobs.count()) > 0) await form.advance(SOON_MS);
      await Promise.all(workers.map(({ stop }) => stop()));
      expect(workers.flatMap(({ runs }) => runs.map(({ payload }) => payload)).sort()).toEqual(payloads.sort());
      expect(workers.filter(({ runs }) => runs.length > 0).length).toBeGreaterThan(1);
    }),
  );

  it(
    'misses no job that arrives while the worker goes to sleep',
    scenario(async (form, own, other) => {
      const worker = own.start();
      for (let ms = 0; ms < 30; ms++) {
        await other.add('first');
        await form.advance(ms);
        await other.add('second');
        await form.advance(SOON_MS);
        expect(worker.runs).toHaveLength(2 * (ms + 1));
      }
      await worker.stop();
    }),
  );

  it(
    'ends an idle worker when the database closes',
    scenario(async (form, own) => {
      const worker = own.start();
      await form.advance(SOON_MS);
      const result = worker.ended.catch((error: unknown) => error);
      await form.db.close();
      // The watch of a client fails when the client closes, and the worker passes that error on.
      if (form instanceof ClusterForm) expect(await result).toMatchObject({ code: 'NOKV_CLOSED' });
      else expect(await result).toBeUndefined();
    }),
  );
});

it('keeps working after an outage of the whole cluster', async () => {
  const form = await startClusterForm({ cuts, tickMs: 500 });
  const program = await form.settled(programOf(form, form.db));
  await form.settled(program.add('mail', 2000));
  const worker = program.start();
  for (const id of form.world.storeIds) form.world.kill(id);
  await form.world.until(() => program.errors.length > 0);
  await form.settled(form.startNodes());
  await form.world.until(() => worker.runs.length === 1);
  await form.settled(worker.stop());
  expect(await form.settled(program.jobs.count())).toBe(0);
});
