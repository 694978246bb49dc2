import { expect, it, onTestFinished, vi } from 'vitest';
import { Handover } from '../../../../src/cluster/raftstore/admin/handover.js';
import { type LastingFault, runLastingFault } from '../../../../src/tools/sim/faults/lasting-faults.js';
import { World } from '../../../../src/tools/sim/world/world.js';

it('finds a leader that clings to its leadership', async () => {
  const visit = vi.spyOn(Handover.prototype, 'visit').mockReturnValue();
  onTestFinished(() => visit.mockRestore());
  const fault: LastingFault = {
    name: 'has a full disk',
    kind: 'full',
    isForStores: true,
    strike: ({ cluster }) => cluster.leader?.machine.disk.setCapacity(0),
  };
  await expect(runLastingFault(new World(1), fault)).rejects.toMatchObject({
    promise: 'progress',
  });
});
