/** A store whose start fails must not keep running on its closed database. */
import { expect, it, vi } from 'vitest';
import { readMode, SEEDED, writeMode } from '../../src/engine/files/mode-file.js';
import { openStore } from '../../src/raftstore/lifecycle/open-store.js';
import { silentTransport } from '../../src/rpc/net/silent-transport.js';
import { during, envOn, WORKDIR } from '../migrate/standalone-db.js';

it('stops a store that cannot write its mode file, and starts it again', async () => {
  let seed = 1;
  const env = envOn(seed);
  const options = {
    ...{ clusterId: 'test', storeId: 1, members: [1], isFirstStart: true },
    addresses: new Map([[1, 'here']]),
    times: { tickMs: 10, electionTicks: 3, heartbeatTicks: 1 },
  };
  const open = () =>
    during(env, openStore(envOn(++seed, env.fs, env.clock), WORKDIR, options, silentTransport()));
  await during(env, (await open()).close());
  writeMode(env.fs, WORKDIR, {
    ...readMode(env.fs, WORKDIR),
    mode: SEEDED,
    regionId: 1,
    peerId: 1,
  });

  const rename = env.fs.rename.bind(env.fs);
  const failing = vi.spyOn(env.fs, 'rename').mockImplementation((from, to) => {
    if (to.includes('MODE')) throw new Error('the disk refuses');
    rename(from, to);
  });
  await expect(open()).rejects.toThrow('the disk refuses');
  // A tick of the abandoned store would throw here.
  await env.clock.run(100);

  failing.mockRestore();
  await during(env, (await open()).close());
  expect(readMode(env.fs, WORKDIR).mode).toBe('cluster');
});
