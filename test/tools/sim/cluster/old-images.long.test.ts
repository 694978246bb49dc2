/** The fault `image`, and the check that the cluster repairs itself. */

import { describe, expect, it, vi } from 'vitest';
import { LostReplicas } from '../../../../src/cluster/raftstore/repair/lost-replicas.js';
import { runSeed } from '../../../../src/tools/sim/run.js';
import { CLUSTER } from '../../../../src/tools/sim/scenarios/cluster.js';

/** Not every seed restores an image, so the first test tries up to this many. */
const SEEDS_MAX = 12;
/** This seed loses a disk. */
const LOSING_SEED = 1;
const OPTIONS = { faults: ['image'], stormMs: 5_000 } as const;

describe('a simulated cluster whose disks are set back', () => {
  it('gets all its replicas back without an operator', async () => {
    let isRepaired = false;
    for (let seed = 2; seed <= SEEDS_MAX && !isRepaired; seed++) {
      const { violation, counts } = await runSeed(CLUSTER, seed, OPTIONS);
      expect(violation).toBeUndefined();
      isRepaired = counts.oldImages > 0 && counts.copies > 0;
    }
    expect(isRepaired).toBe(true);
  });

  it('fails the run if the leaders replace nothing', async () => {
    const round = vi.spyOn(LostReplicas.prototype, 'round').mockReturnValue();
    try {
      const { violation } = await runSeed(CLUSTER, LOSING_SEED, OPTIONS);
      expect(violation?.message).toMatch(/the cluster is not repaired: region 1 has no healthy voter/);
    } finally {
      round.mockRestore();
    }
  });
});
