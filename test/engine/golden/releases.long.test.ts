/**
 * What each release has stored opens with all its data, and accepts further writes. scripts/drivers/golden.mjs has
 * written the files.
 */

import { describe, expect, it } from 'vitest';
import { checkLocksResolve } from '../../../scripts/drivers/upgrade/abandoned-locks.js';
import { checkHistory } from '../../../scripts/drivers/upgrade/change-history.js';
import {
  checkGoldenRows,
  goldenRedisData,
  GOLDEN_STAGES,
  writeGoldenStage,
} from '../../../scripts/drivers/upgrade/golden-rows.js';
import { TEXT } from '../../../scripts/drivers/upgrade/old-backups.js';
import type { Call } from '../../../scripts/drivers/upgrade/redis-data.js';
import { isAtLeast, type Release, RELEASES } from '../../../scripts/lib/releases.mjs';
import { type RestoreOptions, restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { verifyWith } from '../../../src/backup/verify-backups.js';
import type { Env } from '../../../src/base/env.js';
import { CLUSTER_VERSION_MAX } from '../../../src/cluster/rpc/messages/cluster-record.js';
import { encryptionRuleOf } from '../../../src/cluster/rpc/messages/key-rule.js';
import { connectWithEnv } from '../../../src/library/client/index.js';
import { reachCluster } from '../../../src/library/client/reach-cluster.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { RedisError } from '../../../src/redis/protocol/reply.js';
import type { RespReply } from '../../../src/tools/redis-import/redis-connection.js';
import { connectToRedis, serveRedis } from '../../../src/tools/sim/nodes/gateway.js';
import type { Machine } from '../../../src/tools/sim/world/machine.js';
import { WORLD_START_MS } from '../../../src/tools/sim/world/world.js';
import { IS_FULL } from '../../support/depth.js';
import { SimulatedCluster, timesOf } from '../../support/simulated-cluster.js';
import { SimulatedWorld } from '../../support/simulated-world.js';
import { loadFiles } from './golden-disk.js';
import { type Golden, readGolden } from './released-files.js';

/** The machines start this long after the release has ended, which is within the retention of its change history. */
const DOWNTIME_MS = 600_000;

/** Gives a machine the files below `directories`, and the time after the downtime. */
function prepare(machine: Machine, { files, writtenMs }: Golden, ...directories: string[]): Machine {
  const own = files.filter(([path]) => directories.includes(path.split('/')[1]!));
  loadFiles(machine.disk, own);
  machine.jumpClock(writtenMs + DOWNTIME_MS - WORLD_START_MS);
  return machine;
}

/** Runs `work` on a machine that has the workdir and both targets. Each database needs an Env of its own. */
function onMachine(golden: Golden, work: (newEnv: () => Env) => Promise<void>): Promise<void> {
  const world = new SimulatedWorld(1);
  const machine = prepare(world.machineAt('10.0.0.1'), golden, 'db', 'backups', 'cluster-backups');
  return world.settled(work(machine.start().newEnv));
}

async function expectRestore(
  newEnv: () => Env,
  release: Release,
  [target, options]: [string, RestoreOptions],
  stages: number,
): Promise<void> {
  const workdir = `/restored-${stages}`;
  await restoreWith(newEnv(), target, workdir, options);
  await using db = await openDb(newEnv(), workdir, TEXT);
  await checkGoldenRows(db, release, stages);
  expect(await verifyWith(newEnv(), target, { maxLagMs: Infinity })).toMatchObject({ isSound: true, damage: [] });
}

function textOf(reply: RespReply): unknown {
  if (reply instanceof RedisError) throw new Error(reply.text);
  if (Array.isArray(reply)) return reply.map(textOf);
  return Buffer.isBuffer(reply) ? reply.toString() : reply;
}

async function startGateway(env: Env, addresses: string[]): Promise<Call> {
  await serveRedis(env, await reachCluster(env, addresses));
  const connection = await connectToRedis(env);
  return async (...args) => {
    connection.send([args.map(String)]);
    // The reply of XREADGROUP is nested three levels deeper than this connection usually accepts.
    return textOf(await connection.reply(-3));
  };
}

/** The nodes have other addresses than they had under the release. */
async function restartCluster(golden: Golden): Promise<SimulatedCluster> {
  const own = { clusterId: golden.clusterId!, times: timesOf(200) };
  const cluster = new SimulatedCluster({ ...own, regions: undefined, pd: own });
  prepare(cluster.machine('pd'), golden, 'pd');
  const stores = cluster.storeIds.map((id) => {
    prepare(cluster.machine(id), golden, `node-${id}`);
    return cluster.startStore(id, { workdir: `/node-${id}` });
  });
  await cluster.settled(Promise.all([...stores, cluster.startPd()]));
  return cluster;
}

describe.each(RELEASES)('release $version', (release) => {
  it('has left a workdir that opens with its rows and its history, and accepts writes', async () => {
    const golden = readGolden(release);
    await onMachine(golden, async (newEnv) => {
      await using db = await openDb(newEnv(), '/db', TEXT);
      await checkGoldenRows(db, release, GOLDEN_STAGES);
      if (isAtLeast(release, '0.4')) await checkHistory(db, golden.token!, 1);
      await writeGoldenStage(db, release, GOLDEN_STAGES);
      await db.compact();
      await db.close();
      await using again = await openDb(newEnv(), '/db', TEXT);
      await checkGoldenRows(again, release, GOLDEN_STAGES + 1);
    });
  });

  if (!isAtLeast(release, '0.4')) return;

  it('has left a backup target that is restored, and that its workdir continues', () =>
    onMachine(readGolden(release), async (newEnv) => {
      await expectRestore(newEnv, release, ['/backups', { id: 1 }], 1);
      if (isAtLeast(release, '0.5.0')) {
        await expectRestore(newEnv, release, ['/backups', { at: 'latest' }], GOLDEN_STAGES);
      }
      await using db = await openDb(newEnv(), '/db', TEXT);
      const follower = await db.followBackup('/backups');
      await follower.checkpoint();
      await writeGoldenStage(db, release, GOLDEN_STAGES);
      await db.close();
      await expectRestore(newEnv, release, ['/backups', { at: 'latest' }], GOLDEN_STAGES + 1);
    }));

  it('has left a killed cluster that serves its rows and Redis keys, and resolves its locks', async () => {
    const golden = readGolden(release);
    const cluster = await restartCluster(golden);
    const { env } = prepare(cluster.machineAt('10.0.3.1'), golden).start();
    const use = async (): Promise<void> => {
      await using db = await connectWithEnv(env, cluster.addresses, { timeoutMs: 60_000, ...TEXT });
      await checkLocksResolve((key) => db.get(key));
      await checkGoldenRows(db, release, GOLDEN_STAGES);
      const call = await startGateway(env, cluster.addresses);
      const redisData = goldenRedisData(release);
      await redisData.verifyWith(call);
      const raised = await cluster.admin().raiseVersion();
      expect(raised).toMatchObject({
        before: { record: { version: release.clusterVersion } },
        after: { record: { version: CLUSTER_VERSION_MAX } },
      });
      expect(encryptionRuleOf(raised.after.record)).toBe(isAtLeast(release, '0.10.0') ? 'lifted' : 'unset');
      await writeGoldenStage(db, release, GOLDEN_STAGES);
      await checkGoldenRows(db, release, GOLDEN_STAGES + 1);
      // Changing the Redis keys takes several times as long as everything else.
      if (!IS_FULL) return;
      await redisData.changeWith(call, 'z');
      await redisData.verifyWith(call);
    };
    await cluster.settled(use());
  });

  if (!isAtLeast(release, '0.5.0')) return;

  it('has left a backup target of that cluster, whose log is restored', () =>
    onMachine(readGolden(release), (newEnv) =>
      expectRestore(newEnv, release, ['/cluster-backups', { at: 'latest' }], GOLDEN_STAGES),
    ));
});
