import { describe, expect, it } from 'vitest';
import { Poller, type PollOptions, sleepUntil } from '../../src/base/time/poll.js';
import { SimClock } from '../../src/tools/sim/env/sim-clock.js';

/**
 * Runs a loop to its end. Returns its result or error, and the times at which it called `attempt`, which returns their
 * count.
 */
async function run(
  options: PollOptions,
  loop: (poller: Poller, attempt: () => Promise<number>) => Promise<unknown>,
): Promise<{ outcome: unknown; times: number[] }> {
  const clock = new SimClock();
  const startMs = clock.monotonicMs();
  const times: number[] = [];
  const attempt = async (): Promise<number> => times.push(clock.monotonicMs() - startMs);
  const outcome = loop(new Poller(clock, options), attempt).catch(String);
  // The first attempt must end before the clock advances.
  await clock.nextTurn();
  await clock.run(1000);
  return { outcome: await outcome, times };
}

const failing = (attempt: () => Promise<number>) => async (): Promise<never> => {
  throw new Error(`attempt ${await attempt()}`);
};

describe('Poller.until', () => {
  it('returns the first accepted result', async () => {
    const ran = await run({ delayMs: 10 }, (poller, probe) => poller.until(probe, (n) => n === 3));
    expect(ran).toEqual({ outcome: 3, times: [0, 10, 20] });
  });

  it.each([
    [0, [0]],
    [20, [0, 10, 20]],
    [25, [0, 10, 20, 30]],
  ])('returns the last result after a timeout of %i ms', async (timeoutMs, times) => {
    const ran = await run({ delayMs: 10, timeoutMs }, (poller, probe) => poller.until(probe, () => false));
    expect(ran).toEqual({ outcome: times.length, times });
  });

  it('passes the attempts and the remaining time to a function that chooses the delay', async () => {
    const delayMs = (attempts: number, leftMs: number): number => Math.min(10 * attempts, leftMs);
    const { times } = await run({ delayMs, timeoutMs: 45 }, (poller, probe) => poller.until(probe, () => false));
    expect(times).toEqual([0, 10, 30, 45]);
  });

  it('does not probe after an abort', async () => {
    const signal = AbortSignal.abort(new Error('stop'));
    const ran = await run({ delayMs: 10, signal }, (poller, probe) => poller.until(probe, () => true));
    expect(ran).toEqual({ outcome: 'Error: stop', times: [] });
  });
});

describe('Poller.retry', () => {
  it('throws the last error when the attempts are used up, and reports only the errors that it retries', async () => {
    const retried: string[] = [];
    const ran = await run({ delayMs: 10, attemptsMax: 3 }, (poller, attempt) =>
      poller.retry(
        failing(attempt),
        () => true,
        (error) => retried.push(String(error)),
      ),
    );
    expect(ran).toEqual({ outcome: 'Error: attempt 3', times: [0, 10, 20] });
    expect(retried).toEqual(['Error: attempt 1', 'Error: attempt 2']);
  });

  it('throws an error that is not retryable at once', async () => {
    const ran = await run({ delayMs: 10 }, (poller, attempt) => poller.retry(failing(attempt), () => false));
    expect(ran).toEqual({ outcome: 'Error: attempt 1', times: [0] });
  });

  it('makes no further attempt after an abort', async () => {
    const controller = new AbortController();
    const ran = await run({ delayMs: 10, signal: controller.signal }, (poller, attempt) =>
      poller.retry(
        failing(attempt),
        () => true,
        () => controller.abort(new Error('stop')),
      ),
    );
    expect(ran).toEqual({ outcome: 'Error: stop', times: [0] });
  });
});

describe('sleepUntil', () => {
  it('ends at the given time, or at the end of the slice in which the signal aborts', async () => {
    const clock = new SimClock();
    const startMs = clock.monotonicMs();
    const ends = [undefined, AbortSignal.abort()].map(async (signal) => {
      await sleepUntil(clock, startMs + 250, 100, signal).catch(() => undefined);
      return clock.monotonicMs() - startMs;
    });
    await clock.run(1000);
    expect(await Promise.all(ends)).toEqual([250, 100]);
  });
});
