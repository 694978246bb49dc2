/** Admin operations repeat a request that a store has refused for the moment. */

import { describe, expect, it, onTestFinished } from 'vitest';
import { NOT_LEADER, OVERLOADED, type Reply } from '../../../../src/cluster/raftstore/responses.js';
import type { Call } from '../../../../src/cluster/rpc/messages/calls.js';
import type { ClusterAdmin } from '../../../../src/library/client/admin/cluster-admin.js';
import { NodeService } from '../../../../src/server/store/node-service.js';
import { wrapMethod } from '../../../support/patch.js';
import { startCluster, timesOf } from '../../../support/simulated-cluster.js';

type Operation = (admin: ClusterAdmin, follower: number) => Promise<unknown>;

const transfer: Operation = (admin, follower) => admin.transferLeader(1, follower);
const isLead = ({ kind }: Call): boolean => kind === 'lead';
const isMerge = (call: Call): boolean => call.kind === 'merge' && call.into !== 0;

/**
 * Runs an operation while the stores refuse the first `count` matching calls. Returns the number of unused refusals.
 */
async function runRefused(
  operation: Operation,
  matches: (call: Call) => boolean,
  count: number,
  reply: Reply = OVERLOADED,
): Promise<number> {
  const world = await startCluster({
    cuts: ['m'],
    times: timesOf(200),
    pd: { times: timesOf(200) },
  });
  await world.pass(4000);
  onTestFinished(
    wrapMethod(NodeService.prototype, 'handle', function (original, request, ...rest) {
      if (count === 0 || !matches(request.call)) return original.call(this, request, ...rest);
      count--;
      return Promise.resolve({ ...reply, clockMs: 0, leaderStore: 0, term: 0 });
    }),
  );
  await world.settled(operation(world.admin(), (world.leader() % 3) + 1));
  return count;
}

describe.each<[string, Operation, (call: Call) => boolean]>([
  ['a leader transfer', transfer, isLead],
  ['a split', (admin) => admin.split(Buffer.from('c')), ({ kind }) => kind === 'split'],
  ['a merge', (admin) => admin.merge(2), isMerge],
  ['the probe before a merge', (admin) => admin.merge(2), ({ kind }) => kind === 'merge'],
  ['a realignment', (admin) => admin.realignTime(), ({ kind }) => kind === 'realign-time'],
])('%s', (_, operation, matches) => {
  it('outlasts a busy moment', async () => {
    expect(await runRefused(operation, matches, 3)).toBe(0);
  });

  it('reports the reason of a store that stays busy', async () => {
    await expect(runRefused(operation, matches, Infinity)).rejects.toMatchObject({
      code: 'NOKV_BUSY',
      message: OVERLOADED.failure?.message,
    });
  });
});

it('a leader transfer outlasts an election', async () => {
  expect(await runRefused(transfer, isLead, 3, NOT_LEADER)).toBe(0);
});

it("a merge of PD's scheduler does not wait for a busy region", async () => {
  const merge: Operation = (admin) => admin.merge(2, 1, { failsIfBusy: true });
  await expect(runRefused(merge, isMerge, 1)).rejects.toMatchObject({ code: 'NOKV_BUSY' });
});
