/**
 * The scenario `storage`: the reads of tables and value-log segments fail or return a wrong bit on all stores, as on
 * shared storage, and later work again. No stored byte is wrong, so every acknowledged row must come back and every
 * store must become whole, without an operator.
 */

import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import type { Prng } from '../../../base/prng.js';
import { type ClusterClient, connectWithEnv } from '../../../library/client/index.js';
import type { Store } from '../cluster.js';
import { findCorruption } from '../nodes/workdir.js';
import { pick } from '../pick.js';
import { drawPlan, type Plan } from '../plan.js';
import { isNokvError, retryOn } from '../retry.js';
import type { Scenario, SeedOptions, SimRun } from '../run.js';
import { Violation } from '../violation.js';

/** These rows fill several memtables before the fault. */
const FIRST_ROWS = 400;
const ROWS_PER_BATCH = 20;
/**
 * The fault reaches the stores at most this far apart, so that one may have begun its repair when the next is struck.
 */
const ONSET_MS_MAX = 15_000;
/**
 * All stores fail together for at least this long, which lets each find its files and exhaust its first attempts to
 * read them.
 */
const OUTAGE_MS = 25_000;
/** The time in which the rows must be back. It covers the longest pause between two salvages. */
const RECOVERY_MS = 90_000;
const SCRIPT_MS = 400_000;

const { attempt, insist } = retryOn(isNokvError, 500);

export const STORAGE: Scenario = {
  mustCount: ['operations', 'readOutages'],
  drawPlan: drawStoragePlan,
  async run(run) {
    run.cluster.startAll();
    await run.call(run.newMachine('script'), SCRIPT_MS, (env) => script(run, env));
    await run.cluster.compareReplicas();
  },
};

function drawStoragePlan(random: Prng, { stormMs }: SeedOptions): Plan {
  const hasPd = random.chance(1, 2);
  return {
    ...drawPlan(random, [], stormMs),
    ...{ stores: 3, pdMembers: hasPd ? 1 : 0, cuts: hasPd ? ['m'] : [] },
    link: { delayUs: 200, jitterUs: pick(random, 20, 500), bytesPerUs: 100, lossPerMille: 0 },
  };
}

/** The rows alternate between the regions, and every third value is long enough for the value log. */
const keyOf = (row: number): string => `${row % 2 === 0 ? 'a' : 'z'}/${row}`;
const valueOf = (row: number): string => `${row}.`.repeat(row % 3 === 0 ? 150 : 60);

async function script(run: SimRun, env: Env): Promise<void> {
  const { cluster, counts } = run;
  const random = run.world.random('storage');
  const db = await insist(env, () => connectWithEnv(env, cluster.addresses));
  const acknowledged: number[] = [];
  let next = 0;
  const write = async (count: number): Promise<void> => {
    const rows = Array.from({ length: count }, () => next++);
    await db.batch(rows.map((row) => ({ type: 'put', key: keyOf(row), value: valueOf(row) })));
    acknowledged.push(...rows);
    counts.operations++;
  };
  while (acknowledged.length < FIRST_ROWS) await attempt(env, () => write(ROWS_PER_BATCH));
  cluster.endBootstrap();

  const suffix = pick(random, /\.sst$/, /\.vlog$/, /\.(?:sst|vlog)$/);
  const onsetMs = pick(random, 1, ONSET_MS_MAX);
  const isFlipped = run.world.random('storage fault').below(2) === 1;
  const outage = { isOver: false };
  const strikes = cluster.stores.map((store) => strike(run, env, store, { random, suffix, onsetMs, isFlipped }));
  const ended = Promise.all(strikes).then(() => (outage.isOver = true));
  while (!outage.isOver) {
    // Larger writes fill all memtables, so that the stores have to wait for flushes whose tables come back wrong.
    await attempt(env, () => write(isFlipped ? ROWS_PER_BATCH : 2));
    await attempt(env, () => check(db, [pick(random, ...acknowledged)]));
    await env.clock.sleep(random.below(1_000));
  }
  await ended;
  counts.readOutages++;

  const deadlineMs = env.clock.monotonicMs() + RECOVERY_MS;
  for (;;) {
    const fault = await faultOf(run, db, acknowledged);
    if (fault === '') return;
    if (env.clock.monotonicMs() > deadlineMs) throw new Violation('progress', `the disks work again, but ${fault}`);
    await env.clock.sleep(5_000);
  }
}

interface Outage {
  readonly random: Prng;
  readonly suffix: RegExp;
  readonly onsetMs: number;
  /** True if the reads return a wrong bit instead of an error. */
  readonly isFlipped: boolean;
}

/**
 * Fails the reads of one store from a random onset until the common end. The store must keep running, but some are
 * killed then.
 */
async function strike(
  { cluster, counts, world }: SimRun,
  { clock }: Env,
  store: Store,
  { random, suffix, onsetMs, isFlipped }: Outage,
): Promise<void> {
  const end = clock.sleep(onsetMs + OUTAGE_MS);
  await clock.sleep(random.below(onsetMs));
  world.note(`${store.machine.name} ${isFlipped ? 'misreads' : 'cannot read'} ${suffix.source}`);
  const path = (name: string): boolean => suffix.test(name);
  const { disk } = store.machine;
  const rule = { op: 'read', path, errno: 'EIO', times: Infinity } as const;
  const fault = isFlipped ? undefined : disk.injectFault(rule);
  if (isFlipped) disk.flipReads(1, path);
  await end;
  fault?.cancel();
  disk.flipReads(0);
  if (!random.chance(1, 3) || !store.machine.isRunning) return;
  counts.kills++;
  cluster.kill(store, { kind: 'kill' }, random.below(2_000));
}

/** @throws (rejects) Violation if a row is missing or wrong; the errors of the read */
async function check(db: ClusterClient, rows: readonly number[]): Promise<void> {
  const values = await db.getMany(rows.map(keyOf));
  const wrong = rows.find((row, i) => Buffer.from(values[i] ?? []).toString() !== valueOf(row));
  if (wrong !== undefined) {
    throw new Violation('fresh-reads', `the acknowledged row ${keyOf(wrong)} is missing or wrong`);
  }
}

/** Says which rows or which store have not come back, or returns ''. */
async function faultOf({ cluster }: SimRun, db: ClusterClient, rows: readonly number[]): Promise<string> {
  try {
    await check(db, rows);
  } catch (error) {
    if (!(error instanceof NokvError)) throw error;
    return `the rows cannot be read: ${error.message}`;
  }
  for (const { machine } of cluster.stores) {
    const corruption = await findCorruption(machine.disk);
    if (corruption !== '') return `${machine.name} is not repaired: ${corruption}`;
  }
  return '';
}
