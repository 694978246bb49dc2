/**
 * The calls that wait for a lock which outlasts their timeout, on a distant node without any overload. All times are
 * simulated.
 */

import { expect, it } from 'vitest';
import { Prng } from '../../../../src/base/prng.js';
import type { RpcResponse } from '../../../../src/cluster/rpc/messages/calls.js';
import { connectWithEnv } from '../../../../src/library/client/index.js';
import { answerOf, FakeService, PORT, RpcWorld } from '../../../cluster/rpc/rpc-world.js';
import { OpenLoop } from '../support/open-loop.js';

const NODE = '10.0.0.1';
const TIMEOUT_MS = 4000;
const RESPONSE_MS_MAX = 200;
const LOCKED: RpcResponse = {
  ...answerOf(0),
  outcome: 'none',
  result: undefined,
  failure: {
    code: 'NOKV_KEY_LOCKED',
    message: 'Cannot write: the key is locked',
    hint: '',
    isRetryable: false,
    details: { start: 1, primaryFamily: 16, primaryKey: '00', key: '00', isResolved: false },
  },
};

it.each([1, Infinity])(
  'lets the puts of %d keys wait for a lock until their deadlines, although earlier ones have timed out in flight',
  async (keys) => {
    const world = new RpcWorld(1);
    const load = new OpenLoop(world);
    const unlockMs = load.nowMs + 1.5 * TIMEOUT_MS;
    const service = new FakeService();
    const random = new Prng(1);
    service.handle = async ({ call }) => {
      const isLocked = call.kind === 'write' && load.nowMs < unlockMs;
      await world.nap(1 + random.below(RESPONSE_MS_MAX));
      return isLocked ? LOCKED : answerOf(-1);
    };
    await world.serve(world.env(NODE), NODE, service);
    const db = await world.settled(connectWithEnv(world.clientEnv(), `${NODE}:${PORT}`, { timeoutMs: TIMEOUT_MS }));
    await load.offer((i) => db.put(`k${i % keys}`, 'v'), 1 / 200, TIMEOUT_MS);
    expect(load.endedAs('unknown').length).toBeGreaterThan(0);
    expect(load.endedAs('done').length).toBeGreaterThan(0);
    expect(load.timesOf('none').filter((ms) => ms < TIMEOUT_MS - 1)).toEqual([]);
  },
);
