/** The refusal and the upgrade of outdated workdirs, in the states that the golden files of the releases lack. */

import { expect, it } from 'vitest';
import type { Env } from '../../../../src/base/env.js';
import { recordPut } from '../../../../src/cluster/raftstore/cluster/initial-metadata.js';
import { RECORD_KEY } from '../../../../src/cluster/raftstore/cluster/record-row.js';
import { storedRecord, upgradeStore } from '../../../../src/cluster/raftstore/cluster/upgrade-store.js';
import { systemDelete } from '../../../../src/cluster/raftstore/system-rows.js';
import {
  BLANK_RECORD,
  type ClusterRecord,
  newClusterRecord,
} from '../../../../src/cluster/rpc/messages/cluster-record.js';
import { encryptionRuleOf } from '../../../../src/cluster/rpc/messages/key-rule.js';
import { MIGRATED_MODES, PREPARING, readMode, SEEDED, writeMode } from '../../../../src/engine/files/mode-file.js';
import { openClusterDb } from '../../../../src/engine/region/cluster-db.js';
import { openDb } from '../../../../src/library/embedded/open.js';
import { initWorkdir, rollBackWorkdir } from '../../../../src/tools/migrate/migrate-workdir.js';
import { type NodeName, SimulatedCluster, startCluster } from '../../../support/simulated-cluster.js';
import { ENGINE } from '../../../support/simulated-world.js';
import { text } from '../../../support/utf8.js';

const MEMBER = { clusterId: 'c-1', storeId: 1, regionId: 1, peerId: 7 };
const REFUSED = { code: 'NOKV_FORMAT', details: { found: 3, supported: 4 } };
const OF_VERSION_3 = { ...newClusterRecord(7), version: 3 };

type Command<T> = (newEnv: () => Env, workdir: string) => Promise<T>;

/** Kills a node if it runs, and runs a command on its machine. */
async function runOn<T>(world: SimulatedCluster, node: NodeName, command: Command<T>): Promise<T> {
  world.kill(node);
  try {
    return await world.settled(command(world.machine(node).start().newEnv, node === 'pd' ? '/pd' : '/store'));
  } finally {
    world.kill(node);
  }
}

const upgrade: Command<object> = (newEnv, workdir) => upgradeStore(newEnv(), workdir, ENGINE);
const readRecord: Command<ClusterRecord> = (newEnv, workdir) => storedRecord(newEnv(), workdir, ENGINE);

/** Stores a record as an earlier release would have. Release 0.4 has stored none. */
const storeRecord =
  (record: ClusterRecord | undefined): Command<void> =>
  async (newEnv, workdir) => {
    await using db = (await openClusterDb(newEnv(), workdir, ENGINE, MIGRATED_MODES)).db;
    await db.commit([record ? recordPut({ record, proposal: 0 }) : systemDelete(RECORD_KEY)], 'disk');
  };

const changeMode =
  (change: object): Command<void> =>
  (newEnv, workdir) => {
    const { fs } = newEnv();
    writeMode(fs, workdir, { ...readMode(fs, workdir), ...change });
    return Promise.resolve();
  };
const removeMark = changeMode({ checkedFor: undefined });

async function startWithRow(world: SimulatedCluster): Promise<SimulatedCluster> {
  await world.start();
  await world.settled((await world.connect()).put('a', '1'));
  return world;
}

const rowOf = async (world: SimulatedCluster) => text(await world.settled((await world.connect()).get('a')));

it('upgrades an encrypted store only with its key, and sets the encryption rule', async () => {
  const world = new SimulatedCluster({ stores: [1], pdSize: 0 });
  world.world.isEncrypted = true;
  await startWithRow(world);
  await runOn(world, 1, storeRecord(OF_VERSION_3));
  await runOn(world, 1, removeMark);
  const files = world.machine(1).disk.paths();
  await expect(world.restart(1)).rejects.toMatchObject(REFUSED);
  const withoutKey: Command<object> = (newEnv, workdir) => upgrade(() => ({ ...newEnv(), keys: {} }), workdir);
  await expect(runOn(world, 1, withoutKey)).rejects.toMatchObject({ details: { reason: 'key-missing' } });
  expect(world.machine(1).disk.paths()).toEqual(files);

  expect(await runOn(world, 1, upgrade)).toMatchObject({ versionBefore: 3, version: 4 });
  expect(encryptionRuleOf(await runOn(world, 1, readRecord))).toBe('backups');
  expect(await runOn(world, 1, upgrade)).toMatchObject({ versionBefore: 4, version: 4 });
  await world.restart(1);
  expect(await rowOf(world)).toBe('1');
});

it('refuses an outdated record although the mode file is marked', async () => {
  const world = await startWithRow(new SimulatedCluster({ stores: [1], pdSize: 0 }));
  await runOn(world, 1, storeRecord(OF_VERSION_3));
  await expect(world.restart(1)).rejects.toMatchObject(REFUSED);
  expect(await runOn(world, 1, readRecord)).toEqual(OF_VERSION_3);
});

it('marks the mode file at a start, and also starts if it cannot', async () => {
  const world = await startWithRow(new SimulatedCluster({ stores: [1], pdSize: 0 }));
  const markOf = () => readMode(world.machine(1).disk, '/store').checkedFor;
  await runOn(world, 1, removeMark);
  const path = (name: string): boolean => name.includes('MODE.json');
  const fault = world.machine(1).disk.injectFault({ op: 'write', path, errno: 'ENOSPC', times: Infinity });
  await world.restart(1);
  expect(markOf()).toBeUndefined();
  fault.cancel();
  world.kill(1);
  await world.restart(1);
  expect(markOf()).toBe(4);
});

it.each([1, 'pd'] as const)(
  'lets node %s flush after its first start on the workdir of release 0.10.0',
  async (node) => {
    const world = await startCluster({ stores: [1] });
    await runOn(world, node, removeMark);
    await world.restart(node);
    const { db } = (node === 'pd' ? world.pd! : world.nodes.get(node)!).db;
    await world.settled(db.commit([systemDelete(Uint8Array.of(255))], 'disk'));
    await world.settled(db.flush());
  },
);

it('does not upgrade a running store', async () => {
  const world = await startWithRow(new SimulatedCluster({ stores: [1], pdSize: 0 }));
  const upgrading = upgradeStore(world.storeEnvs.get(1)!, '/store', ENGINE);
  await expect(world.settled(upgrading)).rejects.toMatchObject({ code: 'NOKV_LOCKED' });
});

it('leaves the version of a node that has learned only the identity to its cluster', async () => {
  const world = await startCluster({ stores: [1] });
  await world.until(() => world.pd!.cluster.record.identity !== 0);
  const blank = { ...BLANK_RECORD, identity: world.pd!.cluster.record.identity };
  await runOn(world, 'pd', storeRecord(blank));
  await runOn(world, 'pd', removeMark);
  expect(await runOn(world, 'pd', upgrade)).toMatchObject({ versionBefore: undefined, version: undefined });
  expect(await runOn(world, 'pd', readRecord)).toEqual(blank);
  await world.restart('pd');
  await world.until(() => world.pd!.cluster.record.version === 5, 10_000);
});

it.each([
  [SEEDED, '0.9.0', OF_VERSION_3],
  [SEEDED, '0.4', undefined],
  [PREPARING, '0.9.0', OF_VERSION_3],
  [PREPARING, '0.4', undefined],
])('finishes or rolls back a migration that is %s by release %s', async (mode, _release, record) => {
  const migrate: Command<boolean> = (newEnv, workdir) => initWorkdir(newEnv, workdir, MEMBER, ENGINE);
  const begin = async (): Promise<SimulatedCluster> => {
    const world = new SimulatedCluster({ stores: [1], pdSize: 0 });
    await runOn(world, 1, async (newEnv, workdir) => {
      await using db = await openDb(newEnv(), workdir, ENGINE);
      await db.put('a', '1');
    });
    for (const command of [migrate, storeRecord(record), changeMode({ mode })]) await runOn<unknown>(world, 1, command);
    return world;
  };
  const world = await begin();
  await runOn(world, 1, migrate);
  await world.restart(1);
  expect(await rowOf(world)).toBe('1');
  await world.until(() => world.nodes.get(1)!.cluster.record.identity !== 0, 10_000);
  const isolation = record?.isolation ?? 'snapshot';
  expect(world.nodes.get(1)!.cluster.record).toMatchObject({ version: 4, isolation });

  const rolledBack = await runOn(await begin(), 1, async (newEnv, workdir) => {
    await rollBackWorkdir(newEnv, workdir);
    await using db = await openDb(newEnv(), workdir, ENGINE);
    return text(db.get('a'));
  });
  expect(rolledBack).toBe('1');
});
