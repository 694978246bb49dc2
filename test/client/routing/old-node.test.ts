import { expect, it } from 'vitest';
import { hasCode } from '../../../src/base/errors.js';
import { CallQueue } from '../../../src/client/routing/call-queue.js';
import type { Nodes } from '../../../src/client/routing/nodes.js';
import { createSimEnv } from '../../../src/sim/env/sim-env.js';

it.each([
  ['changes', 1, 'report changes'],
  ['estimate', 2, 'estimate ranges'],
] as const)('does not send %s to a node of version %i, and says why', async (kind, version, ability) => {
  const asked: unknown[] = [];
  const caller = { node: { version, storeId: 3 } };
  const connection = { caller, ask: (one: unknown) => asked.push(one) };
  const queue = new CallQueue(createSimEnv(1), 1000);
  queue.attach({ connection: () => connection } as unknown as Nodes);
  const range = { family: 16, start: undefined, end: undefined, after: undefined };
  const call = { kind, ...range, sinceMs: 0, upTo: 0, waitMs: 0, bytesMax: 0 } as const;
  const error = await queue.run(queue.begin('watch'), call).catch((reason: unknown) => reason);
  expect(String(error)).toContain(`store 3 runs a version of nokv that cannot ${ability}`);
  expect(hasCode(error, 'NOKV_REFUSED')).toBe(true);
  expect(asked).toEqual([]);
});
