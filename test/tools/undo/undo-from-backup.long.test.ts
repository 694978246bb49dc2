/** Undo on a simulated cluster, with the old state taken from its backups. */

import { assert, expect, it } from 'vitest';
import { openTarget, type TargetOptions } from '../../../src/backup/target/target.js';
import { Prng } from '../../../src/base/prng.js';
import { reachCluster } from '../../../src/library/client/reach-cluster.js';
import { ClusterBackend } from '../../../src/redis/backend/cluster/cluster-backend.js';
import { Reaper } from '../../../src/redis/expiry/reaper.js';
import { backupCluster } from '../../../src/tools/cluster-backup/backup-cluster.js';
import { followCluster } from '../../../src/tools/cluster-backup/follow/follow-cluster.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { SeedHooks } from '../../../src/tools/sim/hooks.js';
import { type UndoOptions, undoRange } from '../../../src/tools/undo/undo.js';
import { expectSealed, TARGET_KINDS } from '../../backup/backup-fixture.js';
import { run } from '../../redis/keyspace/keyspace-fixture.js';
import { timesOf } from '../../support/simulated-cluster.js';
import { FollowedWorld } from '../cluster-backup/followed-world.js';
import { put, writeBackup } from '../cluster-backup/restore-fixture.js';

const TIMES = timesOf(250);
const FIELDS = Array.from({ length: 30 }, (_, i) => [`${i}`, `${i}`.padEnd(40, 'v')]).flat();

async function stage(cuts: readonly string[], keyed: TargetOptions = {}) {
  const world = new FollowedWorld({ cuts, stores: [1], times: TIMES });
  world.world.simulation = new SeedHooks({ historyMs: 4000 }, new Prng(1));
  await world.start();
  const env = world.clientEnv();
  const cluster = await world.settled(reachCluster(env, world.addresses));
  const backend = new ClusterBackend(env, cluster);
  return {
    world,
    env,
    cluster,
    store: await world.settled(openTarget(env, '/backups', keyed)),
    redis: (line: string, ...more: string[]) => world.settled(run(backend, 0, ...line.split(' '), ...more)),
    undo: (options: Omit<UndoOptions, 'prefix'>) =>
      world.settled(undoRange(env, cluster, { prefix: Buffer.from('u:'), ...options })),
    /** Lets the reaper run, and the history window pass. The hold of a backup outlasts its last renewal by a minute. */
    forget: async () => {
      await world.pass(2000);
      await world.settled(new Reaper(backend, env.clock, env.log).work());
      await world.pass(70_000);
    },
  };
}

const backups = { target: '/backups', stagingDirectory: '/' };

it('returns a prefix to a full backup, and leaves no staged files', async () => {
  const { world, env, cluster, store, redis, undo, forget } = await stage([]);
  for (const key of ['u:deleted', 'u:changed', 'u:same']) await redis(`HSET ${key}`, ...FIELDS);
  await redis('MSET u:name Ada v old');
  const { createdMs } = await world.settled(backupCluster(env, cluster, store));
  await world.pass(100);
  await redis('DEL u:deleted u:name');
  await redis('HSET u:changed 7', 'w'.repeat(40));
  await redis('MSET u:created 1 v new');
  await forget();
  await expect(undo({ asOf: createdMs })).rejects.toThrow('no longer has the state');
  await expect(undo({ asOf: createdMs + 50, backups })).rejects.toThrow('covers no time');

  expect(await undo({ backups })).toMatchObject({
    restored: 3,
    deleted: 1,
    writtenLater: 0,
    asOfMs: createdMs,
  });
  expect([
    await redis('HLEN u:deleted'),
    await redis('HGET u:changed 7'),
    await redis('MGET u:name u:created v'),
  ]).toEqual(['30', `"${FIELDS[15]}"`, 'array "Ada" nil "new"']);
  expect(await undo({ backups })).toMatchObject({ restored: 0, deleted: 0 });
  expect(env.fs.list('/').filter((name) => name.startsWith('nokv-restore'))).toEqual([]);
});

it.each(TARGET_KINDS)('takes both times from a %s change log, and leaves later writes alone', async (kind, keyed) => {
  const { world, env, store, redis, undo, forget } = await stage(['u:c'], keyed);
  const mark = async (): Promise<number> => {
    await world.pass(3000);
    return env.clock.nowMs() - 1500;
  };
  await world.settled(followCluster(env, world.addresses, store, {}));
  await mark();
  for (const key of ['u:a', 'u:b', 'u:d']) await redis(`HSET ${key}`, ...FIELDS);
  const asOf = await mark();
  await redis('DEL u:a');
  for (const key of ['u:b', 'u:d']) await redis(`HSET ${key} 7`, 'w'.repeat(40));
  const until = await mark();
  await redis('HSET u:d 8', 'x'.repeat(40));
  await redis('SET u:later 1');
  await forget();
  assert(env.fs instanceof MemFs);
  if (kind === 'encrypted') expectSealed(env.fs, 'v'.repeat(8));
  expect(await undo({ asOf, until, backups: { ...backups, ...keyed } })).toMatchObject({
    restored: 2,
    deleted: 0,
    writtenLater: 1,
  });
  expect([
    await redis('HLEN u:a'),
    await redis('HGET u:b 7'),
    await redis('HGET u:d 8'),
    await redis('GET u:later'),
  ]).toEqual(['30', `"${FIELDS[15]}"`, `"${'x'.repeat(40)}"`, '"1"']);
});

it('refuses the backup of another cluster', async () => {
  const { world, env, store, redis, undo } = await stage([]);
  await redis('SET u:a ours');
  await world.settled(writeBackup(env, store, [put('u:a', 'theirs')]));
  await expect(undo({ backups })).rejects.toThrow('of another cluster');
  expect(await redis('GET u:a')).toBe('"ours"');
});
