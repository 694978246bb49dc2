import { expect, it } from 'vitest';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { utf8 } from '../../../support/utf8.js';
import { IDS } from '../store-group.js';
import { TwoRegions } from '../two-regions.js';

const VALUE = 'x'.repeat(1000);

it('the rows of a replica that was removed go, and no others', async () => {
  const regions = await new TwoRegions(3).start();
  const { group } = regions;
  for (let i = 0; i < 100; i++) {
    await regions.write(`a${i}`, VALUE);
    await regions.write(`z${i}`, VALUE);
  }
  const leader = group.leader(2)?.store.options.storeId as number;
  const gone = IDS.find((id) => id !== leader) as number;
  const removal = { isAdded: false, storeId: gone, peerId: 0, address: '' } as const;
  await group.do({ kind: 'members', ...removal }, undefined, 2);
  const has = (key: string): boolean =>
    group.stores.get(gone)?.db.reader.get(FAMILY_DEFAULT, utf8(key), 1) !== undefined;
  await group.until(() => !has('z7'), 1000);
  for (let i = 0; i < 100; i++) {
    expect(has(`z${i}`)).toBe(false);
    expect(has(`a${i}`)).toBe(true);
  }
  // It may come back.
  const waiting = await group.ask(group.stores.get(gone)!, { kind: 'status' });
  const status = waiting.result?.kind === 'status' ? waiting.result.status : undefined;
  const peerId = status?.regions.find(({ regionId }) => regionId === 2)?.peerId ?? 0;
  await group.do({ kind: 'members', isAdded: true, storeId: gone, peerId, address: '' }, undefined, 2);
  await group.until(() => has('z7'), 1000);
  for (let i = 0; i < 100; i++) expect(has(`z${i}`) && has(`a${i}`)).toBe(true);
  await group.closeAll();
});
