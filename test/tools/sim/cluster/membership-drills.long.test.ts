/** The membership drills alone; every seed of `nokv sim` that has one runs it after its storm. */

import { describe, expect, it } from 'vitest';
import { ChangeGuard } from '../../../../src/cluster/raftstore/admin/change-guard.js';
import { runMembershipDrill } from '../../../../src/tools/sim/faults/membership-drills.js';
import { FAULT_KINDS } from '../../../../src/tools/sim/plan.js';
import { World } from '../../../../src/tools/sim/world/world.js';
import { repetitions } from '../../../support/depth.js';
import { patch } from '../../../support/patch.js';

/** Any six consecutive seeds run three different drills. */
const SEEDS = Array.from({ length: repetitions(6, 14) }, (_, i) => i + 1).filter((seed) => seed % 6 < 3);

const drill = (seed: number): Promise<void> => runMembershipDrill(new World(seed), FAULT_KINDS);

describe('a membership drill', () => {
  it.each(SEEDS)('passes with seed %d', async (seed) => {
    await expect(drill(seed)).resolves.toBeUndefined();
  });

  it('finds a leader that proposes every change', async () => {
    const undo = patch(ChangeGuard.prototype, 'propose', () => (peer, { change }) => {
      peer.callRaft(() => peer.node.proposeConfChange(change));
      return Promise.resolve(undefined);
    });
    try {
      // Every sixth seed has the mistaken removal, and some of them make it before the leader has replaced the lost
      // replica.
      const search = async (): Promise<void> => {
        for (let seed = 1; seed < 120; seed += 6) await drill(seed);
      };
      await expect(search()).rejects.toMatchObject({ promise: 'safe-changes' });
    } finally {
      undo();
    }
  });
});
