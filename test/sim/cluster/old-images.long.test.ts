/** The fault `image`, and the check that the cluster repairs itself. */
import { describe, expect, it, vi } from 'vitest';
import { LostReplicas } from '../../../src/raftstore/repair/lost-replicas.js';
import { runSeed } from '../../../src/sim/run.js';
import { CLUSTER } from '../../../src/sim/scenarios/cluster.js';

/** The first seed restores an image, and the second loses a disk. */
const [RESTORING_SEED, LOSING_SEED] = [2, 1];
const OPTIONS = { faults: ['image'], stormMs: 5_000 } as const;

describe('a simulated cluster whose disks are set back', () => {
  it('gets all its replicas back without an operator', async () => {
    const { violation, counts } = await runSeed(CLUSTER, RESTORING_SEED, OPTIONS);
    expect(violation).toBeUndefined();
    expect(counts.oldImages).toBeGreaterThan(0);
    expect(counts.copies).toBeGreaterThan(0);
  });

  it('fails the run if the leaders replace nothing', async () => {
    const round = vi.spyOn(LostReplicas.prototype, 'round').mockReturnValue();
    try {
      const { violation } = await runSeed(CLUSTER, LOSING_SEED, OPTIONS);
      expect(violation?.message).toMatch(
        /the cluster is not repaired: region 1 has no healthy voter/,
      );
    } finally {
      round.mockRestore();
    }
  });
});
