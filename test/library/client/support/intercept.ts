/** Faults at single requests, for every store of a test. */

import { onTestFinished } from 'vitest';
import { refused } from '../../../../src/cluster/raftstore/responses.js';
import { Store } from '../../../../src/cluster/raftstore/store.js';
import type { Call, Failure, RpcResponse } from '../../../../src/cluster/rpc/messages/calls.js';
import { wrapMethod } from '../../../support/patch.js';
import type { SimulatedWorld } from '../../../support/simulated-world.js';
import { text } from '../../../support/utf8.js';

/** `handle` lets the store do the request. */
type Interceptor = (call: Call, handle: () => Promise<RpcResponse>, regionId: number) => Promise<RpcResponse>;

/** Lasts until the end of the test, or until the returned function is called. */
export function intercept(interceptor: Interceptor): () => void {
  const undo = wrapMethod(Store.prototype, 'handle', function (original, request, isGone) {
    return interceptor(request.call, () => original.call(this, request, isGone), request.regionId);
  });
  onTestFinished(undo);
  return undo;
}

/** Makes the store serve the matching calls one at a time, each in `callMs`. */
export function limitRate(
  world: SimulatedWorld,
  callMs: number | ((beginMs: number) => number),
  matches: (call: Call) => boolean,
): void {
  let freeAtMs = 0;
  intercept(async (call, handle) => {
    if (!matches(call)) return handle();
    const nowMs = world.world.nowUs / 1000;
    freeAtMs = Math.max(freeAtMs, nowMs);
    freeAtMs += typeof callMs === 'number' ? callMs : callMs(freeAtMs);
    await world.nap(Math.ceil(freeAtMs - nowMs));
    return handle();
  });
}

export function refusal(code: Failure['code'], init: Parameters<typeof refused>[2] = {}): Promise<RpcResponse> {
  const reply = refused(code, 'refused by the test', init);
  return Promise.resolve({ ...reply, clockMs: 0, leaderStore: 0, term: 0 });
}

/** The answer of a leader that lost its leadership after it had proposed the request. */
export const inDoubt = (): Promise<RpcResponse> => refusal('NOKV_TIMEOUT', { outcome: 'unknown', isRetryable: true });

export const isCommitOf = (call: Call, key: string): boolean =>
  call.kind === 'resolve' && call.step.startsWith('commit') && text(call.key) === key;

/** Secondary locks of this key stay after the commit, until a reader resolves them. */
export function keepSecondaryLock(key: string): void {
  let isFirst = true;
  intercept((call, handle) => {
    if (!isFirst || !isCommitOf(call, key)) return handle();
    isFirst = false;
    return refusal('NOKV_REFUSED');
  });
}
