/** Client-side caching on a store that answers later, as a cluster does. The test decides when a result arrives. */

import { expect, it } from 'vitest';
import type { Backend } from '../../../src/redis/backend.js';
import { serve } from '../backend/embedded/backend-fixture.js';
import { Peers } from './peers.js';

async function delayed(options: string) {
  const { env, backend } = await serve();
  /** Each delay runs between a command closure and the arrival of its result. */
  const delays: (() => Promise<unknown>)[] = [];
  const update = backend.update.bind(backend) as (...args: unknown[]) => unknown;
  const overrides: Record<string | symbol, unknown> = {
    updateAtOnce: undefined,
    update: async (...args: unknown[]) => {
      const result = await update(...args);
      await delays.shift()?.();
      return result;
    },
  };
  const remote = new Proxy<Backend>(backend, {
    get(target, name): unknown {
      const member: unknown = name in overrides ? overrides[name] : Reflect.get(target, name);
      return typeof member === 'function' ? member.bind(target) : member;
    },
    set: (target, name, value) => Reflect.set(target, name, value),
  });
  const peers = new Peers(env, remote, () => env.clock.nextTurn());
  const client = await peers.after('XADD s 1 f v');
  const cache = await peers.after('HELLO 3', `CLIENT TRACKING ON ${options}`, 'XLEN s');
  return { cache, client, delays };
}

it.each([
  ['NOLOOP', 'DEL s', '[s]'],
  ['BCAST', 'DEL s', '[s]'],
  ['NOLOOP', 'FLUSHALL', 'nil'],
])('with %s, an invalidation by %s that overtakes XREAD comes again', async (options, write, keys) => {
  const { cache, client, delays } = await delayed(options);
  delays.push(() => client.ask(write));
  expect(await cache.ask('XREAD STREAMS s 0')).toBe(`>[invalidate ${keys}]`);
  expect(await cache.read()).toBe('[s [[1-0 [f v]]]]');
  expect(await cache.ask('PING')).toBe('>[invalidate [s]]');
});

it('an XREAD that nothing overtakes stays valid', async () => {
  const { cache } = await delayed('NOLOOP');
  await cache.ask('XREAD STREAMS s 0');
  expect(await cache.ask('PING')).toBe('PONG');
});

it('a read that answers an error is tracked', async () => {
  const { cache, client } = await delayed('NOLOOP');
  expect(await cache.ask('XPENDING t g')).toContain('NOGROUP');
  await client.ask('XGROUP CREATE t g 0 MKSTREAM');
  expect(await cache.ask('PING')).toBe('>[invalidate [t]]');
});
