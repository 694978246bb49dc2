/**
 * The scenario `indexes`. Writers compete for the rows and unique values of a defined collection, while two other
 * programs create, rebuild, damage and drop its indexes. The cluster suffers faults, splits, merges and lost replies,
 * and the programs are killed and paused. An auditor compares the indexes with a full scan all the while.
 */

import type { Env } from '../../../../base/env.js';
import { hasCode } from '../../../../base/errors.js';
import type { Prng } from '../../../../base/prng.js';
import { classifyKey } from '../../../../library/indexes/tools/tools.js';
import { startCommitStorm } from '../../faults/commit-storm.js';
import { Storm } from '../../faults/storm.js';
import { pick } from '../../pick.js';
import { CLOCKLESS_FAULTS, drawPlan, type FaultKind, type Plan } from '../../plan.js';
import { attempt as attemptAny, isExpected, isNokvError, retryOn } from '../../retry.js';
import type { Scenario, SeedOptions, SimRun, Task } from '../../run.js';
import { Violation } from '../../violation.js';
import { startReshaping } from '../../workloads/splitter.js';
import type { Machine } from '../../world/machine.js';
import { startCluster, STEP_MS_MAX } from '../backup/restores.js';
import { audit, expectedIn } from './audit.js';
import { CallHistory } from './call-history.js';
import { defineAndDrop, dropFinally } from './dropper.js';
import {
  ALL_PARTS,
  CUTS,
  declareIndex,
  EMAIL,
  ENCODINGS,
  FIRST_CUTS,
  INDEXES,
  isStale,
  loseEmailEntries,
  openProgram,
  OPTIONAL_INDEXES,
  type User,
} from './schema.js';
import { TTL_MS_MAX, CollectionWriter } from './writer.js';

const CLOCK_FAULTS: readonly FaultKind[] = ['clock', 'leap'];
const WRITERS = 3;
const MAINTAINERS = 2;
/** The average interval between faults of programs. */
const STRIKE_EVERY_MS = 2000;

const { attempt, insist } = retryOn(isExpected, 50);
/** The snapshot of `check` can be lost in a fault, like any other. */
const { attempt: attemptCheck } = retryOn((error) => isExpected(error) || hasCode(error, 'NOKV_HISTORY_GONE'), 50);
/** The other maintainer may drop or mark an index during its backfill, and a new unique index may meet duplicates. */
const { attempt: attemptChange } = retryOn(
  (error) =>
    isExpected(error) ||
    isStale(error) ||
    (isNokvError(error) &&
      ['NOKV_NOT_FOUND', 'NOKV_DUPLICATE'].includes(error.code) &&
      OPTIONAL_INDEXES.some(({ name }) => name === error.details.index)),
  50,
);

export const INDEXES_SCENARIO: Scenario = {
  mustCount: ['operations', 'duplicates', 'indexChanges', 'indexAudits', 'splits', 'replyLosses'],
  drawPlan: drawIndexesPlan,
  run: runIndexes,
};

export function drawIndexesPlan(random: Prng, { faults, stormMs }: SeedOptions): Plan {
  const isExact = random.chance(1, 2);
  const allowed = faults.filter((kind) => CLOCKLESS_FAULTS.includes(kind) || (!isExact && CLOCK_FAULTS.includes(kind)));
  const plan = drawPlan(random, allowed, stormMs);
  const isSplit = faults.includes('pd') && random.chance(5, 6);
  return {
    ...plan,
    ...(isExact && { wallOffsetMsMax: 0, driftPpmMax: 0 }),
    stores: 3,
    isSpread: false,
    cuts: [],
    pdMembers: isSplit ? pick(random, 1, 3) : 0,
    splitEveryMs: isSplit ? 2000 : 0,
    faults: plan.faults.filter((kind) => isSplit || kind !== 'pd'),
    commitFaults: (['replies', 'blackout'] as const).filter(
      (kind) => faults.includes(kind) && random.chance(kind === 'replies' ? 3 : 1, 4),
    ),
    // A write takes many round trips, so a slow network or disk would leave few writes between two faults.
    link: {
      delayUs: 100,
      jitterUs: pick(random, 200, 2000),
      bytesPerUs: 100,
      lossPerMille: pick(random, 0, 0, 1),
    },
    syncUs: pick(random, 50, 500),
    faultEveryMs: Math.max(plan.faultEveryMs, 2000),
    timeoutMs: pick(random, 1000, 2000, 5000),
    knobs: { backfillRows: pick(random, 3, 8, 20) },
  };
}

/** A program that is started again after each kill. `life` counts its starts. */
export interface Role {
  readonly machine: Machine;
  readonly work: (env: Env, life: number) => Promise<void>;
}

async function runIndexes(run: SimRun): Promise<void> {
  const { cluster, plan, world } = run;
  const host = run.newMachine('auditor');
  await setUp(run, host);
  const history = new CallHistory();
  const endUs = world.nowUs + plan.stormMs * 1000;
  const isOver = (): boolean => world.nowUs >= endUs;
  const roleOf = (name: string, work: Workload): Role => ({
    machine: run.newMachine(name),
    work: (env, life) => work({ run, history, isOver }, env, `${name}.${life}`),
  });
  const roles = [
    ...Array.from({ length: WRITERS }, (_, i) => roleOf(`writer-${i}`, write)),
    ...Array.from({ length: MAINTAINERS }, (_, i) => roleOf(`maintainer-${i}`, maintain)),
  ];
  cluster.users.push(...roles.map(({ machine }) => machine));
  const others = [
    run.start(host, (env) => keepAuditing({ run, history, isOver }, env, host.name)),
    ...startCommitStorm(run, undefined, isOver),
  ];
  startReshaping(run, isOver, '', [], CUTS);
  const storm = new Storm(run, {
    ...plan,
    api: { workloads: [], hasTrueClocks: plan.driftPpmMax === 0 },
  });
  const haveEnded = await runRoles(run, roles, isOver);
  storm.end();
  cluster.startAll();
  const isQuiet = (): boolean => haveEnded() && others.every(({ isDone }) => isDone);
  await run.until('a program does not end', STEP_MS_MAX, isQuiet);
  host.die({ kind: 'kill' });
  await run.call(host, STEP_MS_MAX, (env) => auditFinally(run, env, history));
}

async function setUp(run: SimRun, host: Machine): Promise<void> {
  await startCluster(run, host);
  await run.call(host, STEP_MS_MAX, async (env) => {
    const { users } = await openProgram(run, env);
    await insist(env, () => declareIndex(users, EMAIL));
  });
  if (run.plan.splitEveryMs === 0) return;
  const splitting = run.startOperator('first-splits', async ({ env }, admin) => {
    for (const key of FIRST_CUTS) await attemptAny(env, () => admin.split(key));
  });
  await run.until('the first splits do not end', STEP_MS_MAX, () => splitting.isDone);
}

/**
 * Starts the programs, and kills and pauses them until the storm is over. Returns a function that is true once all have
 * ended.
 */
export async function runRoles(run: SimRun, roles: readonly Role[], isOver: () => boolean): Promise<() => boolean> {
  const random = run.world.random('programs');
  let lives = 0;
  const start = ({ machine, work }: Role): Task => run.start(machine, (env) => work(env, ++lives));
  const tasks = new Map(roles.map((role) => [role, start(role)]));
  for (;;) {
    await run.pass(1 + random.below(2 * STRIKE_EVERY_MS), isOver);
    if (isOver()) return () => [...tasks.values()].every(({ isDone }) => isDone);
    const role = pick(random, ...roles);
    if (random.chance(1, 2)) {
      run.counts.freezes++;
      role.machine.process?.stall(random.below(3_000_000));
      continue;
    }
    run.counts.clientKills++;
    role.machine.die({ kind: 'kill' });
    tasks.set(role, start(role));
  }
}

interface Shared {
  readonly run: SimRun;
  readonly history: CallHistory;
  readonly isOver: () => boolean;
}
type Workload = (shared: Shared, env: Env, name: string) => Promise<void>;

async function write({ run, history, isOver }: Shared, env: Env, name: string): Promise<void> {
  const writer = new CollectionWriter(run, env, await openProgram(run, env), history, name);
  const random = run.world.random(`pauses of ${name}`);
  while (!isOver()) {
    await writer.step();
    await env.clock.sleep(random.below(200));
  }
}

async function maintain({ run, isOver }: Shared, env: Env, name: string): Promise<void> {
  const { client, users } = await openProgram(run, env);
  const random = run.world.random(name);
  const create = (): Promise<unknown> => declareIndex(users, pick(random, ...INDEXES));
  const drop = (): Promise<unknown> => users.dropIndex(pick(random, ...OPTIONAL_INDEXES).name);
  const rebuild = (): Promise<unknown> => users.rebuild({ index: pick(random, ...INDEXES).name });
  const repair = async (): Promise<void> => {
    await loseEmailEntries(users);
    await env.clock.sleep(random.below(1000));
    await users.rebuild({ index: EMAIL.name });
  };
  while (!isOver()) {
    await attemptChange(env, async () => {
      await pick(random, create, create, create, drop, rebuild, rebuild, repair)();
      run.counts.indexChanges++;
    }).catch((error: unknown) => {
      // Only the backfill of an optional index may meet a duplicate, and `attemptChange` tolerates that.
      throw hasCode(error, 'NOKV_DUPLICATE') ? new Violation('indexes', String(error)) : error;
    });
    await Promise.all([env.clock.sleep(random.below(1000)), defineAndDrop(env, client, random)]);
  }
}

async function keepAuditing({ run, history, isOver }: Shared, env: Env, name: string): Promise<void> {
  const { users } = await openProgram(run, env);
  const random = run.world.random(name);
  while (!isOver()) {
    const indexes = await attempt(env, () => audit(users, history, pick(random, 10, 100)));
    run.counts.indexAudits += indexes ?? 0;
    const report = random.chance(1, 8) ? await attemptCheck(env, () => users.check()) : undefined;
    const isWrong = report?.indexes.some(({ state, missing, extra }) => state !== 'stale' && missing + extra > 0);
    if (isWrong === true || (report?.strayRows ?? 0) > 0) {
      throw new Violation('indexes', `check reports ${JSON.stringify(report)}`);
    }
    await env.clock.sleep(random.below(300));
  }
}

/**
 * Finishes the interrupted backfills, and requires that every index can be read and that no entry or position is left
 * over.
 */
async function auditFinally(run: SimRun, env: Env, history: CallHistory): Promise<void> {
  await env.clock.sleep(TTL_MS_MAX);
  const { client, users } = await openProgram(run, env);
  await dropFinally(env, client);
  // Duplicates may keep the unique ones of these indexes from ever becoming ready.
  for (const index of OPTIONAL_INDEXES.filter(({ unique }) => unique)) {
    await insist(env, () => users.dropIndex(index.name));
  }
  for (const { name, state } of await insist(env, () => users.indexes())) {
    if (state === 'stale') await insist(env, () => users.rebuild({ index: name }));
  }
  const kept = INDEXES.filter((index) => index === EMAIL || !index.unique);
  for (const index of kept) await insist(env, () => declareIndex(users, index));
  const readable = await insist(env, () => audit(users, history, 100));
  if (readable !== kept.length) throw new Violation('indexes', `${readable} of ${kept.length} indexes can be read`);
  const counters = client.collection<string, number>('counters', ENCODINGS);
  history.checkCounter((await insist(env, () => counters.get('transactions'))) ?? 0);
  const keys = await insist(env, () => client.scan({ prefix: ALL_PARTS, keyEncoding: 'stored' }).take(10_000));
  const rows = keys
    .filter(({ key }) => classifyKey(key)?.kind === 'row')
    .map(({ value }) => ({ key: '', value: JSON.parse(Buffer.from(value).toString()) as User }));
  const entries = kept.flatMap((index) => expectedIn(index, rows));
  // The definition is one more key.
  if (keys.length !== rows.length + entries.length + 1) {
    throw new Violation('indexes', `${rows.length} rows with ${entries.length} entries take ${keys.length} keys`);
  }
}
