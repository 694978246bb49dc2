/** Whatever reads the workdir of a store without running the store sees whole transactions. */

import { expect, it } from 'vitest';
import type { Env } from '../../../src/base/env.js';
import { type Db, openDb } from '../../../src/engine/db.js';
import { decideLocks } from '../../../src/engine/store-rows/stored-locks.js';
import { rollBackWorkdir } from '../../../src/tools/migrate/migrate-workdir.js';
import { halfCommitter } from '../../library/client/support/half-committer.js';
import { type SimulatedCluster, startCluster } from '../../support/simulated-cluster.js';
import { text } from '../../support/utf8.js';

const HOST = '10.0.0.1';
const WHOLE = 'a=new b=old h=new j=old z=new';

const rowsOf = (db: Db): string => Array.from(db.scan(), ({ key, value }) => `${text(key)}=${text(value)}`).join(' ');

/** One store has all regions. `leaveLocks` leaves an acknowledged transaction and an uncommitted one. */
async function stage() {
  const world = await startCluster({ cuts: ['g', 't'], stores: [1] });
  const db = await world.connect();
  await world.settled(db.batch(['a', 'b', 'h', 'i', 'j'].map((key) => ({ type: 'put', key, value: 'old' }))));
  await world.pass(1000);
  const begin = await halfCommitter(world, () => 1);
  const leaveLocks = async (): Promise<void> => {
    await begin(['a', 'h', 'i', 'z'], ['a']);
    await begin(['b', 'j', 'y'], []);
  };
  return { world, db, leaveLocks };
}

/**
 * Kills the store, and returns the Env of the next process on its machine. Several databases can close its executor.
 */
function afterKill(world: SimulatedCluster): Env {
  world.kill(1);
  const { env } = world.machineAt(HOST).start();
  return {
    ...env,
    executor: { run: (lane, job) => env.executor.run(lane, job), close: () => Promise.resolve() },
  };
}

it('shows a read-only database the committed writes in locks, also after a refresh', async () => {
  const { world, db, leaveLocks } = await stage();
  const open = () =>
    world.settled(
      openDb({ ...world.storeEnvs.get(1)!, executor: world.clientEnv().executor }, '/store', {
        readOnly: true,
      }),
    );
  const early = await open();
  expect(text(early.get('h'))).toBe('old');
  await leaveLocks();
  early.refresh();
  const late = await open();
  for (const reader of [early, late]) {
    expect(rowsOf(reader)).toBe(WHOLE);
    expect([text(reader.get('h')), reader.has('i')]).toEqual(['new', false]);
  }
  const snapshot = late.snapshot();
  await world.settled(db.put('h', 'later'));
  late.refresh();
  expect([text(late.get('h')), text(late.get('h', { snapshot }))]).toEqual(['later', 'new']);
});

it('exports the committed writes in locks to tables', async () => {
  const { world, leaveLocks } = await stage();
  await leaveLocks();
  const env = afterKill(world);
  const reader = await world.settled(openDb(env, '/store', { readOnly: true }));
  const [built] = await world.settled(reader.exportTables({ gte: 'h' }, '/tables'));
  const copy = await world.settled(openDb(env, '/copy'));
  await world.settled(copy.ingest([built!.file]));
  expect(rowsOf(copy)).toBe('h=new j=old z=new');
});

it('rolls back with all of an acknowledged transaction, nothing of an uncommitted one, and no lock', async () => {
  const { world, leaveLocks } = await stage();
  await leaveLocks();
  const env = afterKill(world);
  await world.settled(rollBackWorkdir(() => env, '/store'));
  const db = await world.settled(openDb(env, '/store'));
  expect([rowsOf(db), decideLocks(db).all]).toEqual([WHOLE, []]);
  await world.settled(db.put('z', 'embedded'));
  expect(text(db.get('z'))).toBe('embedded');
});
