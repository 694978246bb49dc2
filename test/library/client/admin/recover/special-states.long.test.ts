/** A majority is lost while the cluster is being upgraded, ingests rows, restores a backup or has corrupt rows. */

import { afterEach, expect, it, vi } from 'vitest';
import { openTarget } from '../../../../../src/backup/target/target.js';
import { CorruptionError } from '../../../../../src/base/errors.js';
import { writeWhole } from '../../../../../src/base/files/write-whole.js';
import { MIB } from '../../../../../src/base/limits.js';
import type * as Identity from '../../../../../src/cluster/raftstore/region/cluster-identity.js';
import { Store } from '../../../../../src/cluster/raftstore/store.js';
import type * as Records from '../../../../../src/cluster/rpc/messages/cluster-record.js';
import { encodedRangeOf } from '../../../../../src/engine/region/lost-ranges.js';
import { applyRecovery } from '../../../../../src/library/client/admin/recover/apply.js';
import { planRecovery } from '../../../../../src/library/client/admin/recover/plan.js';
import { connectWithEnv } from '../../../../../src/library/client/index.js';
import { reachCluster } from '../../../../../src/library/client/reach-cluster.js';
import { ingestIntoCluster } from '../../../../../src/tools/cluster-backup/ingest-into-cluster.js';
import { abandonRestore, restoreIntoCluster } from '../../../../../src/tools/cluster-backup/restore/restore-cluster.js';
import { wrapMethod } from '../../../../support/patch.js';
import { SimulatedCluster, timesOf } from '../../../../support/simulated-cluster.js';
import { text } from '../../../../support/utf8.js';
import { tableOf } from '../../../../tools/cluster-backup/plain-tables.js';
import { linesOfCluster, sampleRows, writeBackup } from '../../../../tools/cluster-backup/restore-fixture.js';

/** While this is set, a cluster starts as one that was upgraded from release 0.4, and finds no identity. */
const past = vi.hoisted(() => ({ isLegacy: false }));

vi.mock('../../../../../src/cluster/rpc/messages/cluster-record.js', async (original) => {
  const records = await original<typeof Records>();
  const newClusterRecord: typeof records.newClusterRecord = (identity) =>
    past.isLegacy ? { ...records.LEGACY_RECORD, version: 4 } : records.newClusterRecord(identity);
  return { ...records, newClusterRecord };
});

vi.mock('../../../../../src/cluster/raftstore/region/cluster-identity.js', async (original) => {
  const identity = await original<typeof Identity>();
  const nextAgreementStep: typeof identity.nextAgreementStep = (...args) =>
    past.isLegacy ? { kind: 'wait' } : identity.nextAgreementStep(...args);
  return { ...identity, nextAgreementStep };
});

afterEach(() => {
  past.isLegacy = false;
});

const times = timesOf(100);

class LosingWorld extends SimulatedCluster {
  lost: number[] = [];

  loseAllBut(...kept: number[]): void {
    this.lost = [...this.nodes.keys()].filter((id) => !kept.includes(id));
    for (const id of this.lost) this.kill(id);
  }

  async recover() {
    const [env, options] = [this.clientEnv(), { addresses: this.addresses }];
    const plan = await this.settled(planRecovery(env, this.lost, options));
    await this.settled(applyRecovery(env, plan, options));
    return plan;
  }

  connectToSurvivor() {
    return this.connect({}, this.runningAddresses.slice(0, 1));
  }
}

it('gives a cluster without an identity one before the ban', async () => {
  past.isLegacy = true;
  const world = await new LosingWorld({ cuts: ['m'], stores: [1, 2, 3, 4, 5], times }).start();
  const rows = ['a', 'z'].map((key) => ({ type: 'put', key, value: 'old' }) as const);
  await world.settled((await world.connect()).batch(rows));
  await world.pass(500);
  world.loseAllBut(1, 2);
  past.isLegacy = false;
  const plan = await world.recover();
  const db = await world.connect();
  expect((await world.settled(db.getMany(['a', 'z']))).map(text)).toEqual(['old', 'old']);
  await world.settled(db.batch(rows));
  await world.pass(2000);
  const identity = Number.parseInt(plan.identity, 16);
  for (const node of [...world.nodes.values(), world.pd]) {
    expect(node?.cluster.record).toMatchObject({
      identity,
      version: 4,
      isolation: 'snapshot',
      bannedStores: [3, 4, 5],
    });
  }
});

const LARGE = 'v'.repeat(4 * MIB + 1);

/** Writes the key "a", and loses all stores but the leader just before it gets the call of this kind. */
async function loseDuring(kind: string, value: string): Promise<LosingWorld> {
  const world = await new LosingWorld({ seed: 2, times }).start();
  await world.settled((await world.connect()).put('a', 'old'));
  const machine = world.machineAt('10.0.3.1');
  const { env } = machine.start();
  const { calls } = await world.settled(reachCluster(env, world.addresses));
  const undo = wrapMethod(Store.prototype, 'handle', function (original, request, isGone) {
    const isDue = request.call.kind === kind && [...this.peers].some((peer) => peer.isLeader);
    if (isDue && world.lost.length === 0) world.loseAllBut(this.options.storeId);
    return original.call(this, request, isGone);
  });
  // Only a file is sent in pieces at this size.
  const [table, file] = [tableOf([['a', value]]), env.fs.open('/table.sst', 'create')];
  writeWhole(file, table, 0, table.length, 0);
  file.close();
  const sent =
    kind === 'write'
      ? connectWithEnv(env, world.addresses).then((db) => db.put('a', value))
      : ingestIntoCluster(env, calls, '/table.sst');
  sent.catch(() => undefined);
  await world.until(() => world.lost.length > 0, 10_000).finally(undo);
  await world.pass(200);
  machine.die({ kind: 'kill' });
  return world;
}

it.each([
  ['write', 'small'],
  ['ingest', 'small'],
  ['assemble', LARGE],
])('keeps the %s entry that only the log of the survivor has', async (kind, value) => {
  const world = await loseDuring(kind, value);
  await world.recover();
  const [survivor = 0] = world.nodes.keys();
  world.kill(survivor, 1);
  await world.restart(survivor);
  expect(text(await world.settled((await world.connectToSurvivor()).get('a'))) === value).toBe(true);
});

it('fails while a piece of a large value is unreadable, and keeps the value when it is run again', async () => {
  const world = await loseDuring('assemble', LARGE);
  const [survivor = 0] = world.nodes.keys();
  const { disk } = world.machine(survivor);
  const fault = disk.injectFault({ op: 'read', path: '.vlog', errno: 'EIO', times: Infinity });
  const [env, options] = [world.clientEnv(), { addresses: world.addresses, waitMs: 3000 }];
  const plan = await world.settled(planRecovery(env, world.lost, options));
  await expect(world.settled(applyRecovery(env, plan, options))).rejects.toThrow(/piece.*\.vlog/);
  fault.cancel();
  await world.settled(applyRecovery(env, plan, { addresses: world.addresses }));
  const found = await world.settled((await world.connectToSurvivor()).get('a'));
  expect(text(found) === LARGE).toBe(true);
});

it('serves the readable keys of a corrupt sole survivor, and keeps refusing the others', async () => {
  const world = await new LosingWorld({ seed: 3, times }).start();
  const rows = ['a', 'm'].map((key) => ({ type: 'put', key, value: 'old' }) as const);
  await world.settled((await world.connect()).batch(rows));
  await world.pass(500);
  world.loseAllBut(1);
  const { lost } = world.nodes.get(1)!.db;
  const error = new CorruptionError('a block is corrupt', { file: '/store', offset: 0 });
  lost.add([encodedRangeOf({ start: Buffer.from('l'), end: Buffer.from('n') })], error, true);
  await world.settled(lost.save());
  expect((await world.recover()).ranges).toMatchObject([{ source: { isCorrupt: true } }]);
  world.kill(1, 1);
  await world.restart(1);
  const db = await world.connect();
  expect(text(await world.settled(db.get('a')))).toBe('old');
  await expect(world.settled(db.get('m'))).rejects.toMatchObject({ code: 'NOKV_CORRUPTION' });
});

it('ends a restore, which would otherwise finish without the rows that the survivor has missed', async () => {
  const world = await new LosingWorld({ seed: 4, times }).start();
  const env = world.clientEnv();
  const store = await openTarget(env, '/backups');
  const rows = sampleRows(200, 0);
  await world.settled(writeBackup(env, store, rows));
  const cluster = { addresses: world.addresses };
  let share = 0;
  const options = { stagingDirectory: '/staging', bytesPerSecond: 5000 };
  const onProgress = (done: number, total: number): void => void (share = done / total);
  const outcome = restoreIntoCluster(env, cluster, store, { ...options, onProgress }).then(
    () => 'finished',
    (error: unknown) => String(error),
  );
  await world.until(() => share > 0.1);
  for (const host of ['10.0.0.2', '10.0.0.3']) world.net.link(host, '10.0.0.1').cut();
  await world.until(() => share > 0.6);
  world.loseAllBut(1);
  await world.recover();
  expect(await world.settled(outcome)).toContain('Cannot go on with the restore');
  await expect(world.settled(restoreIntoCluster(env, cluster, store, options))).rejects.toThrow('abandoned');
  await world.settled(abandonRestore(env, cluster));
  await world.settled(restoreIntoCluster(env, cluster, store, { stagingDirectory: '/staging' }));
  const { calls } = await world.settled(reachCluster(env, world.addresses));
  expect(await world.settled(linesOfCluster(calls))).toHaveLength(rows.length);
});
