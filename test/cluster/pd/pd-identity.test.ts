import { expect, it, vi } from 'vitest';
import { PdIdentity } from '../../../src/cluster/pd/pd-identity.js';
import { BLANK_RECORD } from '../../../src/cluster/rpc/messages/cluster-record.js';
import { createSimEnv } from '../../../src/tools/sim/env/sim-env.js';

it('a PD with routes takes its identity only from a store that has one of their peers', async () => {
  const cluster = { record: BLANK_RECORD, merge: vi.fn() };
  const region = { isThere: false, write: vi.fn() };
  const pd = new PdIdentity(createSimEnv(1), cluster as never, region as never);
  const members = [{ peerId: 7, storeId: 1 }];
  const report = (identity: number, regions: readonly object[]): Promise<void> => {
    const store = { storeId: 1, version: 4, record: { ...BLANK_RECORD, identity } };
    return pd.admit(
      1,
      store as never,
      { storeId: 1, regions } as never,
      { routes: [{ route: { members } }], routeOf: () => undefined } as never,
    );
  };
  await report(666, []);
  expect(region.write).not.toHaveBeenCalled();
  await report(42, [{ members }]);
  expect(cluster.merge.mock.calls).toMatchObject([[{ identity: 42 }]]);
  pd.close();
});

it('checks a store without an identity without walking through all routes', async () => {
  const pd = new PdIdentity(createSimEnv(1), { record: BLANK_RECORD } as never, {} as never);
  const members = [{ peerId: 7, storeId: 1 }];
  const routes = vi.fn(() => []);
  const known = {
    routeOf: () => ({ route: { members } }),
    get routes() {
      return routes();
    },
  };
  const store = { storeId: 1, protocol: 8, record: BLANK_RECORD };
  await pd.admit(1, store, { storeId: 1, regions: [{ regionId: 1, members }] } as never, known as never);
  expect(routes).not.toHaveBeenCalled();
  pd.close();
});
