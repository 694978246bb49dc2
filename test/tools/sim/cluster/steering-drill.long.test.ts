/** The steering drill alone, and the bugs that it must find. */

import { expect, it } from 'vitest';
import { Handover } from '../../../../src/cluster/raftstore/admin/handover.js';
import { NodeClocks } from '../../../../src/cluster/raftstore/time/node-clocks.js';
import { isPdStore } from '../../../../src/cluster/rpc/pd-region.js';
import { Counts } from '../../../../src/tools/sim/counts.js';
import { maybeRunSteeringDrill } from '../../../../src/tools/sim/faults/steering.js';
import { World } from '../../../../src/tools/sim/world/world.js';
import { repetitions } from '../../../support/depth.js';
import { patch } from '../../../support/patch.js';

const drill = (seed: number): Promise<void> => maybeRunSteeringDrill(new World(seed), ['steer'], new Counts());

it.each(Array.from({ length: repetitions(1, 12) }, (_, i) => i + 1))('passes with seed %d', async (seed) => {
  await expect(drill(seed)).resolves.toBeUndefined();
});

it('finds a store that keeps its leaders', async () => {
  const undo = patch(Handover.prototype, 'visit', () => () => undefined);
  await expect(drill(1).finally(undo)).rejects.toThrow('keeps its leaders');
});

it('finds a PD that ignores the pause', async () => {
  const { get } = Object.getOwnPropertyDescriptor(NodeClocks.prototype, 'confirmedWallMs') as { get: () => number };
  const define = (getter: () => number): void => {
    Object.defineProperty(NodeClocks.prototype, 'confirmedWallMs', { get: getter });
  };
  define(function (this: NodeClocks) {
    return isPdStore(this.knownStores[0]!) ? Infinity : get.call(this);
  });
  await expect(drill(1).finally(() => define(get))).rejects.toThrow('PD balances during a pause');
});
