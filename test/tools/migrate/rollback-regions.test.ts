/** `migrate rollback` of a store whose cluster has several regions. */

import { expect, it } from 'vitest';
import { storedTimeOffset } from '../../../src/cluster/raftstore/clock-exchange.js';
import { openStore } from '../../../src/cluster/raftstore/open-store.js';
import { silentTransport } from '../../../src/cluster/rpc/net/silent-transport.js';
import { readMode, STANDALONE } from '../../../src/engine/files/mode-file.js';
import { openClusterDb } from '../../../src/engine/region/cluster-db.js';
import { rollBackWorkdir } from '../../../src/tools/migrate/migrate-workdir.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { during, envOn, WORKDIR } from './standalone-db.js';

const BORDERS = [undefined, Buffer.from('h'), Buffer.from('p'), undefined];

/** Store 1 is the only replica of the regions that it has. `homes` names the store of each of the three regions. */
async function storeWith(homes: readonly number[], timeOffsetMs = 0): Promise<SimEnv> {
  const env = envOn(1);
  const regions = homes.map((storeId, i) => {
    return { regionId: 3 - i, start: BORDERS[i], end: BORDERS[i + 1], storeIds: [storeId] };
  });
  const options = {
    ...{ clusterId: 'test', storeId: 1, members: [1], regions, isFirstStart: true },
    addresses: new Map([[1, 'here']]),
    times: { tickMs: 10, electionTicks: 3, heartbeatTicks: 1 },
  };
  const opened = await during(env, openStore(env, WORKDIR, options, silentTransport()));
  opened.regions.clocks.raiseOffset(timeOffsetMs);
  await env.clock.run(1000);
  expect(storedTimeOffset(opened.db)).toBe(timeOffsetMs);
  expect([...opened.store.peers]).toHaveLength(homes.filter((id) => id === 1).length);
  await during(env, opened.close());
  return env;
}

const rollBack = (env: SimEnv, onTimeOffset?: (offsetMs: number) => void): Promise<boolean> =>
  during(
    env,
    rollBackWorkdir(() => envOn(2, env.fs, env.clock), WORKDIR, onTimeOffset),
  );

it.each([
  ['first', [2, 1, 1]],
  ['middle', [1, 2, 1]],
  ['last', [1, 1, 2]],
])('refuses a store that lacks the %s region, and changes nothing', async (_, homes) => {
  const env = await storeWith(homes);
  await expect(rollBack(env)).rejects.toMatchObject({
    code: 'NOKV_REFUSED',
    message: expect.stringContaining('only some of the regions') as string,
  });
  expect(readMode(env.fs, WORKDIR).mode).toBe('cluster');
});

it('rolls back a store that has all regions', async () => {
  const env = await storeWith([1, 1, 1]);
  expect(await rollBack(env)).toBe(true);
  expect(readMode(env.fs, WORKDIR).mode).toBe('standalone');
});

it('drops the time offset, which would make the time of a later migration leap', async () => {
  const env = await storeWith([1, 1, 1], 86_400_000);
  await expect(rollBack(env)).rejects.toThrow('rows with a TTL would expire 1 d 0 h too late');
  await rollBack(env, () => undefined);
  const db = await during(env, openClusterDb(envOn(3, env.fs, env.clock), WORKDIR, {}, [STANDALONE]));
  expect(storedTimeOffset(db)).toBe(0);
});
