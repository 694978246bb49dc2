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
import { VERSIONS } from '../../../src/base/features.js';
import { FORMAT_VERSION } from '../../../src/base/record-log/format-version.js';
import { RECORD_KEY } from '../../../src/cluster/raftstore/cluster/record-row.js';
import { type StoreUpgrade, upgradeStore } from '../../../src/cluster/raftstore/cluster/upgrade-store.js';
import { STORE_KEY } from '../../../src/cluster/raftstore/region/store-rows.js';
import { encryptionRuleOf } from '../../../src/cluster/rpc/messages/key-rule.js';
import { FAMILY_SYSTEM } from '../../../src/engine/key.js';
import { readManifest } from '../../../src/engine/manifest/manifest-reader.js';
import { openClusterDb } from '../../../src/engine/region/cluster-db.js';
import { connectWithEnv } from '../../../src/library/client/index.js';
import { reachCluster } from '../../../src/library/client/reach-cluster.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { RedisError } from '../../../src/redis/protocol/reply.js';
import { initWorkdir } from '../../../src/tools/migrate/migrate-workdir.js';
import type { RespReply } from '../../../src/tools/redis-import/redis-connection.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { connectToRedis, serveRedis } from '../../../src/tools/sim/nodes/gateway.js';
import type { Death, Machine } from '../../../src/tools/sim/world/machine.js';
import { WORLD_START_MS } from '../../../src/tools/sim/world/world.js';
import { IS_FULL } from '../../support/depth.js';
import { type NodeName, SimulatedCluster, timesOf } from '../../support/simulated-cluster.js';
import { ENGINE, SimulatedWorld } from '../../support/simulated-world.js';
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

const NODES = [1, 2, 3, 'pd'] as const;
const REFUSED = { code: 'NOKV_FORMAT', hint: expect.stringContaining('nokv cluster upgrade') as string };
const { oldest } = VERSIONS.cluster;

/** Returns the stopped cluster. Its nodes have other addresses than they had under the release. */
function loadCluster(golden: Golden): SimulatedCluster {
  const own = { clusterId: golden.clusterId!, times: timesOf(200) };
  const cluster = new SimulatedCluster({ ...own, regions: undefined, pd: own });
  for (const node of NODES) prepare(cluster.machine(node), golden, workdirOf(node).slice(1));
  return cluster;
}

const workdirOf = (node: NodeName): string => (node === 'pd' ? '/pd' : `/node-${node}`);

const startOf = (cluster: SimulatedCluster, node: NodeName): Promise<unknown> =>
  node === 'pd' ? cluster.startPd() : cluster.startStore(node, { workdir: workdirOf(node) });

/** Runs a command on the machine of a stopped node. */
async function runOn<T>(cluster: SimulatedCluster, node: NodeName, work: (env: Env) => Promise<T>): Promise<T> {
  const result = await cluster.settled(work(cluster.machine(node).start().env));
  cluster.kill(node);
  return result;
}

const upgrade = (cluster: SimulatedCluster, node: NodeName): Promise<StoreUpgrade> =>
  runOn(cluster, node, (env) => upgradeStore(env, workdirOf(node), ENGINE));

/** Upgrades the workdirs of these nodes as far as the release makes that necessary, and starts the nodes. */
async function restart(cluster: SimulatedCluster, release: Release, ...nodes: NodeName[]): Promise<void> {
  for (const node of release.clusterVersion < oldest ? nodes : []) {
    const upgraded = { versionBefore: release.clusterVersion, version: oldest, format: FORMAT_VERSION };
    expect(await upgrade(cluster, node)).toMatchObject(upgraded);
  }
  await cluster.settled(Promise.all(nodes.map((node) => startOf(cluster, node))));
}

const filesOf = (disk: MemFs, prefix = '/'): string[] =>
  disk
    .paths()
    .filter((path) => path.startsWith(prefix))
    .map((path) => `${path} ${Buffer.from(disk.peek(path) ?? []).toString('base64')}`)
    .sort();

/**
 * Returns all that a node has stored, apart from the two rows that the upgrade writes. A flush drops what no read
 * can see, so only the last write of each version counts, and only the last version of a system row.
 */
function contentOf(cluster: SimulatedCluster, node: NodeName): Promise<string[]> {
  const hex = (bytes: Uint8Array = new Uint8Array(0)): string => Buffer.from(bytes).toString('hex');
  return runOn(cluster, node, async (env) => {
    await using db = (await openClusterDb(env, workdirOf(node), { ...ENGINE, readOnly: true })).db;
    const rows = new Map<string, string>();
    for (const { family, key, version, value } of [...db.storedEntries()].sort((a, b) => a.seq - b.seq)) {
      rows.set([family, hex(key), family === FAMILY_SYSTEM ? 0 : version].join(), hex(value));
    }
    for (const key of [STORE_KEY, RECORD_KEY]) rows.delete([FAMILY_SYSTEM, hex(key), 0].join());
    const lines = Array.from(rows, (row) => row.join());
    return [...lines.sort(), ...filesOf(cluster.machine(node).disk, `${workdirOf(node)}/raft/`)];
  });
}

/** Runs the upgrade of a node until its `call`-th change of the disk. Returns false if the upgrade ends before that. */
async function interruptUpgrade(cluster: SimulatedCluster, node: NodeName, call: number, death: Death) {
  const machine = cluster.machine(node);
  const state = { isKilled: false, isDone: false };
  const { env } = machine.start();
  machine.dieAtCall(call, death, () => (state.isKilled = true));
  upgradeStore(env, workdirOf(node), ENGINE).then(
    () => (state.isDone = true),
    () => undefined,
  );
  await cluster.until(() => state.isKilled || state.isDone, 60_000);
  return state.isKilled;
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
    const cluster = loadCluster(golden);
    await restart(cluster, release, 1, 2, 3, 'pd');
    const { env } = prepare(cluster.machineAt('10.0.3.1'), golden).start();
    const use = async (): Promise<void> => {
      await using db = await connectWithEnv(env, cluster.addresses, { timeoutMs: 60_000, ...TEXT });
      await checkLocksResolve((key) => db.get(key));
      await checkGoldenRows(db, release, GOLDEN_STAGES);
      const call = await startGateway(env, cluster.addresses);
      const redisData = goldenRedisData(release);
      await redisData.verifyWith(call);
      const { record } = (await cluster.admin().raiseVersion()).after;
      expect(record.identity).not.toBe(0);
      expect(record.version).toBe(VERSIONS.cluster.newest);
      expect(record.isolation).toBe(isAtLeast(release, '0.5.0') ? 'serializable' : 'snapshot');
      expect(encryptionRuleOf(record)).toBe(isAtLeast(release, '0.10.0') ? 'lifted' : 'unset');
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

  it('has left a backup of that cluster that becomes a new cluster through a migration', async () => {
    const golden = readGolden(release);
    const cluster = new SimulatedCluster({ stores: [1], pdSize: 0 });
    const { newEnv } = prepare(cluster.machine(1), golden, 'cluster-backups').start();
    await cluster.settled(restoreWith(newEnv(), '/cluster-backups', '/store', { at: 'latest' }));
    await cluster.settled(
      initWorkdir(newEnv, '/store', { clusterId: 'c-1', storeId: 1, regionId: 1, peerId: 7 }, ENGINE),
    );
    cluster.kill(1);
    await cluster.restart(1);
    const { env } = prepare(cluster.machineAt('10.0.3.1'), golden).start();
    const db = await cluster.settled(connectWithEnv(env, cluster.addresses, TEXT));
    await cluster.settled(checkGoldenRows(db, release, GOLDEN_STAGES));
  });
});

const OUTDATED = RELEASES.filter(({ clusterVersion }) => clusterVersion > 0 && clusterVersion < oldest);

describe.each(OUTDATED)('release $version has left an outdated cluster', (release) => {
  it('whose nodes refuse to start, and change no file', async () => {
    const cluster = loadCluster(readGolden(release));
    for (const node of NODES) {
      const before = filesOf(cluster.machine(node).disk);
      await expect(cluster.settled(startOf(cluster, node))).rejects.toMatchObject(REFUSED);
      expect(filesOf(cluster.machine(node).disk)).toEqual(before);
    }
  });

  it('whose nodes keep their disk format if the read of the cluster record fails', async () => {
    const cluster = loadCluster(readGolden(release));
    for (const node of NODES) {
      const { disk } = cluster.machine(node);
      const formatOf = () => readManifest(disk, workdirOf(node)).header?.formatVersion;
      const before = formatOf();
      disk.injectFault({ op: 'open', path: (path) => path.endsWith('.wal'), errno: 'EMFILE' });
      const refusal = before === FORMAT_VERSION ? REFUSED : { code: 'NOKV_IO', errno: 'EMFILE' };
      const error = await cluster.settled(startOf(cluster, node)).catch((thrown: unknown) => thrown);
      expect(formatOf()).toBe(before);
      expect(error).toMatchObject(refusal);
    }
  });

  it('that serves once two of its three stores are upgraded, and takes the third later', async () => {
    const golden = readGolden(release);
    const cluster = loadCluster(golden);
    await restart(cluster, release, 1, 2, 'pd');
    await expect(cluster.settled(startOf(cluster, 3))).rejects.toMatchObject(REFUSED);
    cluster.kill(3);
    const { env } = prepare(cluster.machineAt('10.0.3.1'), golden).start();
    const db = await cluster.settled(connectWithEnv(env, cluster.addresses, { timeoutMs: 60_000, ...TEXT }));
    await cluster.settled(checkLocksResolve((key) => db.get(key)));
    await cluster.settled(writeGoldenStage(db, release, GOLDEN_STAGES));
    await cluster.settled(checkGoldenRows(db, release, GOLDEN_STAGES + 1));

    await restart(cluster, release, 3);
    const identities = () => [...cluster.nodes.values(), cluster.pd!].map((node) => node.cluster.record.identity);
    await cluster.until(() => identities().every((one) => one !== 0 && one === identities()[0]));
    // The next commits need the third store.
    cluster.kill(1);
    await cluster.settled(writeGoldenStage(db, release, GOLDEN_STAGES + 1));
    await cluster.settled(checkGoldenRows(db, release, GOLDEN_STAGES + 2));
  });

  // The short depth takes the first and the last of the outdated releases.
  if (!IS_FULL && release !== OUTDATED[0] && release !== OUTDATED.at(-1)) return;

  it.each([1, 'pd'] as const)('whose upgrade of node %s survives a crash at each step', async (node) => {
    const golden = readGolden(release);
    const content = await contentOf(loadCluster(golden), node);
    const versions = new Set<number | undefined>();
    for (let call = 1, isKilled = true; isKilled; call++) {
      for (const death of [{ kind: 'kill' }, { kind: 'power', policy: { seed: call } }] as const) {
        const cluster = loadCluster(golden);
        isKilled = await interruptUpgrade(cluster, node, call, death);
        if (!isKilled) break;
        const { versionBefore, version, format } = await upgrade(cluster, node);
        versions.add(versionBefore);
        expect([version, format]).toEqual([oldest, FORMAT_VERSION]);
        expect(await contentOf(cluster, node), `${death.kind} at call ${call}`).toEqual(content);
        await cluster.settled(startOf(cluster, node));
      }
    }
    expect([...versions]).toEqual([release.clusterVersion, oldest]);
  });
});
