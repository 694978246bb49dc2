/** A store whose start fails must not keep running on its closed database. */

import { expect, it, vi } from 'vitest';
import { Bootstrap } from '../../../src/cluster/raftstore/lifecycle/bootstrap.js';
import { openStore } from '../../../src/cluster/raftstore/open-store.js';
import { silentTransport } from '../../../src/cluster/rpc/net/silent-transport.js';
import { readMode, SEEDED, writeMode } from '../../../src/engine/files/mode-file.js';
import { RaftLogStore } from '../../../src/raft/log/raft-log-store.js';
import { during, envOn, WORKDIR } from '../../tools/migrate/standalone-db.js';

async function seeded() {
  let seed = 1;
  const env = envOn(seed);
  const options = {
    ...{ clusterId: 'test', storeId: 1, members: [1], isFirstStart: true },
    addresses: new Map([[1, 'here']]),
    times: { tickMs: 10, electionTicks: 3, heartbeatTicks: 1 },
  };
  const open = () => during(env, openStore(envOn(++seed, env.fs, env.clock), WORKDIR, options, silentTransport()));
  await during(env, (await open()).close());
  writeMode(env.fs, WORKDIR, {
    ...readMode(env.fs, WORKDIR),
    mode: SEEDED,
    regionId: 1,
    peerId: 1,
  });
  return { env, open };
}

it('runs no iteration before the workdir durably counts as served', async () => {
  const { env, open } = await seeded();
  const writes = vi.spyOn(RaftLogStore.prototype, 'write');
  let earlyWrites: number | undefined;
  env.fs.onDirectorySync = (complete) => {
    if (earlyWrites !== undefined || readMode(env.fs, WORKDIR).mode === SEEDED) return complete();
    env.clock.setTimer(200, () => {
      earlyWrites = writes.mock.calls.length;
      complete();
    });
  };
  const opened = await open();
  await env.clock.run(200);
  expect([earlyWrites, writes.mock.calls.length > 0]).toEqual([0, true]);
  writes.mockRestore();
  await during(env, opened.close());
});

it('leaves the workdir seeded if the replicas cannot be loaded', async () => {
  const { env, open } = await seeded();
  vi.spyOn(Bootstrap.prototype, 'checkStores').mockImplementationOnce(() => {
    throw new Error('wrong members');
  });
  await expect(open()).rejects.toThrow('wrong members');
  expect(readMode(env.fs, WORKDIR).mode).toBe(SEEDED);
});

it('stops a store that cannot write its mode file, and starts it again', async () => {
  const { env, open } = await seeded();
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
