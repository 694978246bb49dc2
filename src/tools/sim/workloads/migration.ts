/**
 * Starts a run from an embedded database. A program fills a directory on the first machine, which is then migrated in
 * place with the code of `nokv migrate`, and crashes repeatedly meanwhile. In some seeds the store serves briefly, is
 * rolled back, is used as a database again, and is migrated a second time.
 */

import { drawPeerId } from '../../../base/cluster-ids.js';
import { type Env, SILENT_LOG } from '../../../base/env.js';
import type { Prng } from '../../../base/prng.js';
import { type Db, openDb } from '../../../engine/db.js';
import { readMode } from '../../../engine/files/mode-file.js';
import type { FamilyName } from '../../../engine/options.js';
import { initWorkdir, rollBackWorkdir } from '../../migrate/migrate-workdir.js';
import { mustBeKept } from '../check/replica-comparison.js';
import type { Store } from '../cluster.js';
import { CLUSTER_ID, ENGINE, FAMILIES, type KeptRow, rowsOf, WORKDIR } from '../nodes/workdir.js';
import { pick } from '../pick.js';
import type { SimRun } from '../run.js';
import { Violation, violationOf } from '../violation.js';
import type { Death, Machine } from '../world/machine.js';
import { Registers } from './registers.js';
import { READY_MS_MAX, type Users } from './users.js';
import { encodeValue, readValue } from './values.js';

const DEATHS_MAX = 5;
/** Upper bounds for the number of disk calls before a crash, so that crashes hit both early and late steps. */
const CALLS_MAX = [5, 30, 150, 400];
const WRITES_MAX = 300;
const TTL_MS_MAX = 60_000;
/** The database did not exist this long before it was filled, whatever the clocks do. */
const EARLIER_MS = 60_000;
/** The number of keys besides the registers. */
const OTHER_KEYS = 50;

/** A step of `nokv migrate`, which can be rerun after a crash at any point. */
type Step = (newEnv: () => Env) => Promise<unknown>;

const quiet = (newEnv: () => Env) => (): Env => ({ ...newEnv(), log: SILENT_LOG });

const init: Step = (newEnv) => {
  const env = newEnv();
  const { peerId = drawPeerId(env.random) } = readMode(env.fs, WORKDIR);
  const member = { clusterId: CLUSTER_ID, storeId: 1, regionId: 1, peerId };
  return initWorkdir(quiet(newEnv), WORKDIR, member, ENGINE);
};

const rollBack: Step = (newEnv) => rollBackWorkdir(quiet(newEnv), WORKDIR);

/** Runs the migration, and returns the rows that the cluster must preserve. @throws Violation */
export async function migrate(run: SimRun, users: Users): Promise<readonly KeptRow[]> {
  const { world, cluster, plan, counts } = run;
  const [store] = cluster.stores as [Store];
  const { machine } = store;
  const random = world.random('migration');
  let kept: readonly KeptRow[] = [];
  let embeddedMs = 0;
  await useDatabase(run, machine, random, async (db, { clock }) => {
    await fill(db, random, plan.keys);
    kept = rowsOf(db, {});
    embeddedMs = clock.nowMs();
    // The contents of the database are the start of the history.
    for (let i = 0; i < plan.keys; i++) {
      const call = { kind: 'set', value: await readValue(db, `k${i}`) } as const;
      users.history.begin('database', `k${i}`, call).done(call);
    }
  });
  await migrateWorkdir(run, machine, random);
  if (random.chance(1, 2)) return kept;
  // The store serves briefly as a cluster of one. Acknowledged writes must be on the disk afterwards.
  run.start(machine, (env) => mustNotFail('the first replica', () => cluster.runStore(store, env, false)));
  await users.mustBeServed('a migrated database');
  await users.mustNotServeTime(embeddedMs - EARLIER_MS);
  machine.die(drawDeath(random));
  await crashUntilDone(run, machine, random, 'rollback', rollBack);
  counts.rollbacks++;
  await useDatabase(run, machine, random, async (db, { clock }) => {
    mustBeKept(kept, rowsOf(db, {}), clock.nowMs(), 'a rollback');
    mustWriteAbove(db);
    const pace = { sleep: () => Promise.resolve(), isOver: () => false };
    await new Registers(db, users.hostOf('database', pace)).check();
  });
  await migrateWorkdir(run, machine, random);
  return kept;
}

/**
 * The registers cannot show a low sequence number, because the database refuses a write that a higher version would
 * hide, and they accept a refusal. @throws Violation
 */
function mustWriteAbove({ parts }: Db): void {
  const [highest, seq] = [parts.state()?.maxVersion() ?? 0, parts.visibleSeq()];
  if (highest <= seq) return;
  throw new Violation('migrated-whole', `after a rollback, the sequence number ${seq} is below the version ${highest}`);
}

/** Turns the database on a machine into the first store of the cluster, with crashes in between. @throws Violation */
export async function migrateWorkdir(run: SimRun, machine: Machine, random: Prng): Promise<void> {
  await crashUntilDone(run, machine, random, 'init', init);
  run.counts.migrations++;
}

/** Runs `work` on the embedded database in a process that then exits, with or without closing the database. */
function useDatabase(
  run: SimRun,
  machine: Machine,
  random: Prng,
  work: (db: Db, env: Env) => Promise<void>,
): Promise<void> {
  const isClosed = random.chance(1, 2);
  return run.call(machine, READY_MS_MAX, (env) =>
    mustNotFail('a database', async () => {
      const db = await openDb(env, WORKDIR, { ...ENGINE, durability: 'os' });
      await work(db, env);
      await (isClosed ? db.close() : db.sync());
    }),
  );
}

/** Runs `step`, kills it at random points, and reruns it until it completes. */
async function crashUntilDone(run: SimRun, machine: Machine, random: Prng, what: string, step: Step): Promise<void> {
  for (let deaths = random.below(DEATHS_MAX + 1); ; deaths--) {
    const task = run.start(machine, (_, newEnv) => {
      run.world.note(`${machine.process?.name}: ${what}`);
      if (deaths > 0) {
        const calls = 1 + random.below(pick(random, ...CALLS_MAX));
        machine.dieAtCall(calls, drawDeath(random), () => run.counts.kills++);
      }
      return mustNotFail(what, () => step(newEnv));
    });
    await run.until(`${what} does not end`, READY_MS_MAX, () => task.isDone || !machine.isRunning);
    if (machine.isRunning) return machine.die({ kind: 'kill' });
  }
}

function drawDeath(random: Prng): Death {
  if (random.chance(1, 2)) return { kind: 'kill' };
  const tearPercent = random.chance(1, 2) ? 30 : 0;
  return { kind: 'power', policy: { seed: random.u32(), tearPercent } };
}

/** @throws (rejects) Violation for every error of `work` */
async function mustNotFail(what: string, work: () => Promise<unknown>): Promise<void> {
  try {
    await work();
  } catch (error) {
    throw violationOf(error, 'migrated-whole', what);
  }
}

/** Fills all column families with puts, deletes, range deletes, TTLs, explicit versions and values in the value log. */
async function fill(db: Db, random: Prng, keys: number): Promise<void> {
  const hasVersions = random.chance(1, 2);
  const count = random.below(WRITES_MAX);
  for (let i = 0; i < count; i++) {
    const value = encodeValue(`e.${i}`);
    const columnFamily = FAMILIES[random.below(3)] as FamilyName;
    const isDeleted = random.chance(1, 6);
    if (random.chance(1, 4)) {
      const key = `k${random.below(keys)}`;
      await (isDeleted ? db.del(key) : db.put(key, value));
    } else if (hasVersions && random.chance(1, 4)) {
      // Writes with explicit versions use separate keys, because a program must not mix both kinds of writes on one
      // key.
      const key = `v${random.below(OTHER_KEYS)}`;
      const options = { columnFamily, version: 1 + random.below(1000) };
      await (isDeleted ? db.del(key, options) : db.put(key, value, options));
    } else {
      const key = `m${random.below(OTHER_KEYS)}`;
      const expiry = random.chance(1, 5) ? { ttlMs: 1 + random.below(TTL_MS_MAX) } : {};
      await (isDeleted ? db.del(key, { columnFamily }) : db.put(key, value, { columnFamily, ...expiry }));
    }
    const [start, end] = random.chance(1, 2) ? ['m1', 'm3'] : ['k1', 'k3'];
    if (random.chance(1, 60)) await db.deleteRange(start, end, { columnFamily });
    if (random.chance(1, 80)) await db.flush();
  }
}
