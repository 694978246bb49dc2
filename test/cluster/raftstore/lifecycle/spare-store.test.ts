import { expect, it } from 'vitest';
import { StoreGroup } from '../store-group.js';

it('a store that has none of the initial regions waits to be added, also after a restart', async () => {
  const region = { regionId: 1, start: undefined, end: undefined, storeIds: [1, 2] };
  await using group = new StoreGroup(1, { regions: [region] });
  await group.start(3, true);
  // The store receives the peers' bootstrap messages before they have agreed.
  for (const storeId of region.storeIds) {
    const payload = {
      regionId: 1,
      storeId,
      peerId: 10 + storeId,
      kept: undefined,
      isStarted: false,
    };
    group.stores.get(3)?.store.receive(storeId, [{ kind: 'first-start', payload }]);
  }
  await group.pass(1000);
  for (let life = 0; life < 2; life++) {
    expect(group.stores.get(3)?.store.pendingStatus).toContain('Waits to be added');
    group.kill(3);
    await group.start(3);
    await group.pass(1000);
  }
});
