/**
 * A migrated cluster has no history from before its migration, and neither a read nor an undo may pretend that it has.
 */

import { expect, it } from 'vitest';
import { followBackup } from '../../../src/backup/log/follow-database.js';
import { recordPut } from '../../../src/cluster/raftstore/cluster/initial-metadata.js';
import { newClusterRecord } from '../../../src/cluster/rpc/messages/cluster-record.js';
import { openDb } from '../../../src/engine/db.js';
import { openClusterDb } from '../../../src/engine/region/cluster-db.js';
import { holdHistory } from '../../../src/library/client/history-hold.js';
import { reachCluster } from '../../../src/library/client/reach-cluster.js';
import { initWorkdir } from '../../../src/tools/migrate/migrate-workdir.js';
import { type UndoOptions, undoRange } from '../../../src/tools/undo/undo.js';
import { SimulatedCluster } from '../../support/simulated-cluster.js';
import { ENGINE } from '../../support/simulated-world.js';

const KEYS = ['u:1', 'u:2', 'u:3', 'u:4'];
const MEMBER = { clusterId: 'c-1', storeId: 1, regionId: 1, peerId: 101 };

interface Migration {
  readonly keepsHistory?: boolean;
  /** Leaves the time of the migration out of the cluster record, as release 0.6.0 does. */
  readonly isUndated?: boolean;
  readonly pdSize?: number;
}

/** A database with a change log loses two rows by mistake, gets later writes, and is migrated. */
async function stage({ keepsHistory = false, isUndated = false, pdSize = 0 }: Migration) {
  const world = new SimulatedCluster({ stores: [1], pdSize, regions: undefined });
  const env = world.clientEnv();
  const mark = async (): Promise<number> => {
    await world.pass(3000);
    return env.clock.nowMs() - 1500;
  };
  const puts = (keys: string[], value: string) => keys.map((key) => ({ type: 'put' as const, key, value }));
  const app = await world.settled(openDb(world.machine(1).start().env, '/store', ENGINE));
  await world.settled(app.batch(puts(KEYS.slice(0, 3), 'old')));
  await world.settled(followBackup(app.parts, '/backups'));
  const asOf = await mark();
  await world.settled(app.batch(KEYS.slice(0, 2).map((key) => ({ type: 'del', key }))));
  const until = await mark();
  await world.settled(app.batch(puts(KEYS.slice(1), 'later')));
  await mark();
  await world.settled(app.close());
  const unlogged = await mark();
  world.kill(1);
  const migrator = world.machine(1).start();
  await world.settled(initWorkdir(() => migrator.newEnv(), '/store', MEMBER, ENGINE, keepsHistory));
  if (isUndated) {
    const { db } = await world.settled(openClusterDb(migrator.newEnv(), '/store', ENGINE));
    await world.settled(db.commit([recordPut({ record: newClusterRecord(7), proposal: 0 })], 'disk'));
    await world.settled(db.close());
  }
  world.kill(1);
  await world.settled(Promise.all([world.startStore(1), ...world.firstStartsOfPd()]));
  const db = await world.connect();
  const cluster = await world.settled(reachCluster(env, world.addresses));
  const backups = { target: '/backups', stagingDirectory: '/', trustBackup: true };
  // The backups lie on the store's machine.
  const undoEnv = world.storeEnvs.get(1)!;
  return {
    ...{ world, env, db, mark, asOf, until, unlogged, backups },
    undo: (options: Omit<UndoOptions, 'prefix'>) =>
      world.settled(undoRange(undoEnv, cluster, { prefix: Buffer.from('u:'), backups, ...options })),
    rows: async () =>
      (await world.settled(db.getMany(KEYS))).map((value) => value && Buffer.from(value).toString()).join(),
  };
}

it.each([false, true])(
  'refuses a time before the migration in every region (keeps history: %s)',
  async (keepsHistory) => {
    const { world, env, db, mark, until } = await stage({ keepsHistory, pdSize: 1 });
    const afterwards = await mark();
    const refusal = 'begins with its migration';
    await expect(world.settled(db.get('u:4', { asOf: until }))).rejects.toThrow(refusal);
    await world.settled(world.admin().split(Buffer.from('u:3')));
    const cluster = await world.settled(reachCluster(env, world.addresses));
    for (const key of ['u:2', 'u:4']) {
      await expect(world.settled(db.get(key, { asOf: until }))).rejects.toThrow(refusal);
      expect(await world.settled(db.has(key, { asOf: afterwards }))).toBe(true);
    }
    expect(cluster.calls.isSplit).toBe(true);
    const undo = undoRange(env, cluster, { prefix: Buffer.from('u:'), asOf: until });
    await expect(world.settled(undo)).rejects.toThrow(refusal);
    const hold = holdHistory(env, cluster.calls, { asOf: until, isChecked: false });
    await expect(world.settled(hold)).rejects.toThrow(refusal);
  },
);

it('serves a read whose staleMs reaches back before the migration', async () => {
  const { world, db, rows } = await stage({});
  // The client learns the cluster time from its first read.
  await rows();
  const options = { staleMs: 600_000 };
  expect(await world.settled(db.has('u:4', options))).toBe(true);
  expect(await world.settled(db.scan(options).take(10))).toHaveLength(3);
});

it.each<Migration>([{}, { keepsHistory: true }, { isUndated: true }])(
  'leaves the writes between the mistake and the migration alone (%j)',
  async (migration) => {
    const { undo, rows, asOf, until } = await stage(migration);
    expect(await undo({ asOf, until })).toMatchObject({ restored: 1, deleted: 0, writtenLater: 1 });
    expect(await rows()).toBe('old,later,later,later');
  },
);

it('only counts the changes from the backup of an embedded database that the caller has not trusted', async () => {
  const { undo, rows, asOf, until, backups } = await stage({});
  const options = { asOf, until, backups: { ...backups, trustBackup: false } };
  await expect(undo(options)).rejects.toMatchObject({ code: 'NOKV_REFUSED', details: { option: 'trustBackup' } });
  expect(await undo({ ...options, isDryRun: true })).toMatchObject({ restored: 1 });
  expect(await rows()).toBe(',later,later,later');
});

it('refuses an end of the mistake that neither the change log nor the cluster has', async () => {
  const { undo, rows, asOf, unlogged } = await stage({});
  await expect(undo({ asOf, until: unlogged })).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
  expect(await rows()).toBe(',later,later,later');
});

it.each([
  [false, 'old,old,old,'],
  [true, 'old,later,old,later'],
])(
  'overwrites migrated rows only if the cluster knows that they precede the end (undated: %s)',
  async (isUndated, expected) => {
    const { world, db, undo, rows, mark, asOf } = await stage({ isUndated });
    await world.settled(db.put('u:3', 'mistake'));
    expect(await undo({ asOf, until: await mark() })).toMatchObject({
      writtenLater: isUndated ? 2 : 0,
    });
    expect(await rows()).toBe(expected);
  },
);
