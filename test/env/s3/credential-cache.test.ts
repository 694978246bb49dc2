/** The renewal of S3 credentials, in simulated time. */

import { inspect } from 'node:util';
import { expect, it } from 'vitest';
import { SILENT_LOG } from '../../../src/base/env.js';
import { CredentialCache, functionProvider, PROVIDER_TIMEOUT_MS } from '../../../src/env/s3/credential-cache.js';
import { SimClock } from '../../../src/tools/sim/env/sim-clock.js';
import { drive } from '../../backup/log/log-fixture.js';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const NEVER = new AbortController().signal;
const hang = (): Promise<never> => new Promise(() => undefined);

/** The cache believes that the time is `skewMs` later than it is. */
function world(skewMs = 0) {
  const clock = new SimClock();
  const logged: unknown[] = [];
  const log = { ...SILENT_LOG, write: (...entry: unknown[]) => void logged.push(entry) };
  const issue = (lifetimeMs = HOUR) => ({
    accessKeyId: `key${provider.calls}`,
    secretAccessKey: 'hunter2',
    expiration: new Date(clock.nowMs() + lifetimeMs),
  });
  const provider = { calls: 0, answer: (_?: object): unknown => issue() };
  const counted = functionProvider((options) => (provider.calls++, provider.answer(options)));
  const cache = new CredentialCache({ clock, log }, counted, 's3://b', () => clock.nowMs() + skewMs);
  /** Sends a request every ten seconds. The server must accept each one. */
  const work = async (ms: number): Promise<void> => {
    for (let done = 0; done < ms; done += 10_000) {
      const used = await cache.get(NEVER);
      expect(used.expiration!.getTime()).toBeGreaterThan(clock.nowMs());
      cache.noteAccepted(used);
      await clock.run(10_000);
    }
  };
  return { clock, logged, issue, provider, cache, work };
}

it('shares one call between requests, and renews once before each expiry', async () => {
  const { provider, cache, work } = world();
  await Promise.all([cache.get(NEVER), cache.get(NEVER)]);
  await work(2 * HOUR);
  expect(provider.calls).toBe(3);
});

it.each<[string, () => unknown]>([
  ['failed with Error', () => Promise.reject(new Error('hunter2'))],
  ['gave no answer within 30 s', hang],
  ['returned no valid access key id', () => 'hunter2'],
  ['returned no valid secret access key', () => ({ accessKeyId: 'a', secretAccessKey: '' })],
  ['returned no valid session token', () => ({ accessKeyId: 'a', secretAccessKey: 'b', sessionToken: 'hunter2 x' })],
  ['returned no valid expiration', () => ({ accessKeyId: 'a', secretAccessKey: 'b', expiration: 5 })],
  [
    'returned credentials that expired at 1970',
    () => ({ accessKeyId: 'a', secretAccessKey: 'hunter2', expiration: new Date(0) }),
  ],
])('keeps valid credentials, and recovers, if the provider %s', async (reason, answer) => {
  const { clock, logged, issue, provider, cache, work } = world();
  provider.answer = () => issue(10 * MINUTE);
  const first = await cache.get(NEVER);
  provider.answer = answer;
  await work(9 * MINUTE);
  expect(cache.current).toBe(first);
  expect(provider.calls).toBeLessThan(15);
  expect(inspect(logged)).toContain(reason);

  await clock.run(2 * MINUTE);
  const refuse = async (): Promise<boolean> => cache.replace(await cache.get(NEVER), NEVER);
  const error = await drive(
    clock,
    refuse().catch((thrown: unknown) => thrown),
  );
  expect(error).toMatchObject({
    code: 'NOKV_REFUSED',
    retryable: true,
    message: expect.stringContaining(reason),
  });
  expect(inspect([error, logged], { depth: 9 })).not.toContain('hunter2');

  provider.answer = () => issue();
  await clock.run(MINUTE);
  await work(MINUTE);
});

it('works with a clock that is a day ahead, and calls the provider at most twice a minute', async () => {
  const { provider, work } = world(24 * HOUR);
  await work(HOUR);
  expect(provider.calls).toBeLessThan(125);
});

it('forces a renewal after a refusal, with growing pauses while the new credentials are refused too', async () => {
  const { clock, issue, provider, cache } = world();
  const given: unknown[] = [];
  provider.answer = (options) => (given.push(options), issue());
  for (let second = 0; second < 60; second++) {
    await cache.replace(await cache.get(NEVER), NEVER);
    await clock.run(1000);
  }
  expect(given).toEqual([undefined, ...Array.from({ length: 5 }, () => ({ forceRefresh: true }))]);
});

it('forces one call at once for each set of refused credentials', async () => {
  const { issue, provider, cache } = world();
  let cached = issue();
  provider.answer = (options) => (options === undefined ? cached : (cached = issue()));
  for (let i = 0; i < 3; i++) {
    expect(await cache.replace(await cache.get(NEVER), NEVER)).toBe(true);
    cache.noteAccepted(await cache.get(NEVER));
  }
  provider.answer = () => cached;
  for (let i = 0; i < 3; i++) {
    const used = await cache.get(NEVER);
    cache.noteAccepted(used);
    expect(await cache.replace(used, NEVER)).toBe(false);
  }
  expect(provider.calls).toBe(5);
});

it('calls a provider that caches until the expiry again at the expiry', async () => {
  const { clock, issue, provider, work } = world();
  let cached = issue(95_000);
  provider.answer = () => (cached.expiration.getTime() > clock.nowMs() ? cached : (cached = issue(95_000)));
  await work(10 * MINUTE);
  expect(provider.calls).toBeLessThan(40);
});

it('ends the wait for a hanging provider on abort and on close', async () => {
  const { clock, provider, cache } = world();
  provider.answer = hang;
  const controller = new AbortController();
  const [aborted, closed] = [cache.get(controller.signal), cache.get(NEVER)];
  controller.abort('enough');
  await expect(aborted).rejects.toBe('enough');
  cache.close();
  await expect(closed).rejects.toThrow('was stopped');
  await clock.run(PROVIDER_TIMEOUT_MS);
  expect(provider.calls).toBe(1);
});
