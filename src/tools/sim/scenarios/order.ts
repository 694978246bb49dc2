/**
 * The scenario `order`. Clients start bursts of writes on a few keys without awaiting them, and the results must be
 * those of running the writes one after another. The bursts meet clients without routes, overload, the locks of
 * transactions, and the faults of the scenario `redis`. One more client has a timeout that the faults outlast. Each of
 * its puts must end within twice that time, which counts from the last success of a write. Half of the seeds set
 * `strictTimeout`, with which only the success of a batch counts.
 */

import type { Env } from '../../../base/env.js';
import { hasCode } from '../../../base/errors.js';
import type { Prng } from '../../../base/prng.js';
import type { FamilyName } from '../../../engine/options.js';
import { type ClusterClient, connectWithEnv } from '../../../library/client/index.js';
import { pick, pickSome } from '../pick.js';
import type { Plan } from '../plan.js';
import { attempt, insist, isExpected } from '../retry.js';
import type { Scenario, SeedOptions, SimRun } from '../run.js';
import { Violation, violationOf } from '../violation.js';
import { drawSitePlan, runOnSite, type Site } from './redis/site.js';
import { strikeRepeatedly } from './redis/strikes.js';

/** The faults split regions at `a2` and `z2`. A new client has to fetch the routes of the last keys. */
const KEYS = ['a1', 'a3', 'z1', 'z3'];
const CUTS = ['c', 'm', 'x'];
/** This timeout outlasts every fault, so that hardly any write ends with an unknown outcome. */
const TIMEOUT_MS = 30_000;
const BURST_MAX = 16;
const SHORT_TIMEOUT_MS = 200;

/** The numbers that the keys hold. */
type Model = Map<string, number>;

interface Write {
  readonly name: string;
  readonly send: (db: ClusterClient) => Promise<unknown>;
  /** Applies the write to the model, and returns the result that `send` must have. */
  readonly apply: (model: Model) => unknown;
}

export const ORDER: Scenario = {
  mustCount: ['operations', 'transactions', 'kills', 'cuts', 'replyLosses', 'splits', 'merges'],
  drawPlan: drawOrderPlan,
  run: (run) => runOnSite(run, script),
};

function drawOrderPlan(random: Prng, options: SeedOptions): Plan {
  const knobs = {
    nearbyRegions: 1,
    ...(random.chance(1, 2) ? { admittedBytesMax: pick(random, 2048, 4096) } : {}),
    ...(random.chance(1, 3) ? { runningCallsMax: pick(random, 2, 4) } : {}),
  };
  return { ...drawSitePlan(random, options), pdMembers: 1, cuts: CUTS, knobs };
}

/**
 * Each writer has a column family of its own, and runs on the machine of a gateway, because the faults lose the replies
 * to those.
 */
async function script(site: Site): Promise<void> {
  const { run, env, client, gateways, random } = site;
  await insist(env, () => client.count());
  run.cluster.endBootstrap();
  const storm = { isOver: false };
  const lockRows = async (): Promise<void> => {
    while (!storm.isOver) {
      await attempt(env, () => rewrite(run, client, pickSome(random, KEYS, 3)));
      await site.sleep(random.below(200));
    }
  };
  const working = Promise.all([
    writeBursts(run, gateways[0].env, 'default', storm),
    writeBursts(run, gateways[1].env, 'write', storm),
    lockRows(),
    timePuts(run, run.newMachine('impatient').start().env, storm),
  ]).catch((error: unknown) => run.cluster.fail(violationOf(error, 'typed-errors', 'a client')));
  await strikeRepeatedly(site);
  storm.isOver = true;
  await working;
}

/** Locks rows of the default family, and leaves their values as they are. */
async function rewrite(run: SimRun, db: ClusterClient, keys: string[]): Promise<void> {
  await db.transaction(async (txn) => {
    const values = await txn.getMany(keys);
    for (const [i, key] of keys.entries()) if (values[i] !== undefined) txn.put(key, values[i]);
  });
  run.counts.transactions++;
}

/** @throws Violation */
async function writeBursts(
  { cluster, counts, world }: SimRun,
  env: Env,
  columnFamily: FamilyName,
  storm: { readonly isOver: boolean },
): Promise<void> {
  const random = world.random(`order ${columnFamily}`);
  const model: Model = new Map();
  let db: ClusterClient | undefined;
  do {
    if (db === undefined || random.chance(1, 3)) {
      await db?.close();
      db = await insist(env, () => connectWithEnv(env, cluster.addresses, { timeoutMs: TIMEOUT_MS }));
    }
    const writes = drawBurst(random, columnFamily, new Map(model));
    const gapMs = pick(random, 0, 3, 100);
    const sent: Promise<unknown>[] = [];
    for (const { send } of writes) {
      sent.push(send(db).catch((error: unknown) => error));
      if (gapMs > 0 && random.chance(1, 2)) await env.clock.sleep(random.below(gapMs));
    }
    const results = await Promise.all(sent);
    // A write with an unknown outcome may take effect at any later time, so no further result can be predicted.
    if (results.some((result) => isExpected(result) && result.outcome === 'unknown')) {
      counts.unknown++;
      return;
    }
    const reader = db;
    const values = await insist(env, () => reader.getMany(KEYS, { columnFamily }));
    check(model, writes, results, values);
    counts.operations += writes.length;
    await env.clock.sleep(random.below(100));
  } while (!storm.isOver);
}

/**
 * Starts bursts of puts, between which batches across regions keep the later puts waiting.
 * @throws Violation
 */
async function timePuts({ cluster, world }: SimRun, env: Env, storm: { readonly isOver: boolean }): Promise<void> {
  const { clock } = env;
  const random = world.random('order deadlines');
  const options = { timeoutMs: SHORT_TIMEOUT_MS, strictTimeout: world.seed % 2 === 0 };
  const db = await insist(env, () => connectWithEnv(env, cluster.addresses, options));
  const row = { value: '', columnFamily: 'lock' } as const;
  let progressMs = 0;
  const ignoreExpected = (error: unknown): void => {
    if (!isExpected(error)) throw error;
  };
  const batch = (): Promise<unknown> =>
    db
      .batch(KEYS.map((key) => ({ type: 'put', key, ...row })))
      .then(() => (progressMs = clock.monotonicMs()), ignoreExpected);
  const put = async (): Promise<void> => {
    const sinceMs = clock.monotonicMs();
    const hasSucceeded = await db
      .put(pick(random, ...KEYS), '', { columnFamily: 'lock' })
      .then(() => true, ignoreExpected);
    const tookMs = Math.round(clock.monotonicMs() - Math.max(sinceMs, progressMs));
    if (hasSucceeded === true && !options.strictTimeout) progressMs = clock.monotonicMs();
    if (tookMs <= 2 * SHORT_TIMEOUT_MS) return;
    throw new Violation('progress', `a put took ${tookMs} ms with timeoutMs ${SHORT_TIMEOUT_MS}`);
  };
  while (!storm.isOver) {
    const length = 2 + random.below(BURST_MAX - 1);
    await Promise.all(Array.from({ length }, () => (random.chance(1, 4) ? batch() : put())));
    await clock.sleep(random.below(500));
  }
  await db.close();
}

/**
 * Replays a burst on the model, without the writes that were refused. `values` were read after the burst. @throws
 * Violation
 */
function check(
  model: Model,
  writes: readonly Write[],
  results: readonly unknown[],
  values: readonly (Uint8Array | undefined)[],
): void {
  const burst = `${JSON.stringify([...model])}, then ${writes.map(({ name }) => name).join('; ')}`;
  const mustEqual = (what: string, actual: unknown, expected: unknown): void => {
    if (actual === expected) return;
    const wrong = `${what} gives ${String(actual)} instead of ${String(expected)}`;
    throw new Violation('client-order', `${wrong} in the burst ${burst}`);
  };
  for (const [i, { name, apply }] of writes.entries()) {
    const result = results[i];
    if (hasCode(result, 'NOKV_CONFLICT')) mustEqual(name, 'a conflict', apply(model));
    else if (!(result instanceof Error)) mustEqual(name, result, apply(model));
    else if (!isExpected(result)) throw result;
  }
  for (const [i, key] of KEYS.entries()) {
    mustEqual(`get ${key}`, values[i] && Number(Buffer.from(values[i]).toString()), model.get(key));
  }
}

/** Each condition holds if the earlier writes of the burst have taken effect. `predicted` is changed. */
function drawBurst(random: Prng, columnFamily: FamilyName, predicted: Model): Write[] {
  const keys = pickSome(random, KEYS, 1 + random.below(KEYS.length));
  return Array.from({ length: 2 + random.below(BURST_MAX - 1) }, () => {
    const write = drawWrite(random, keys, { columnFamily }, predicted);
    write.apply(predicted);
    return write;
  });
}

function drawWrite(
  random: Prng,
  keys: readonly string[],
  family: { readonly columnFamily: FamilyName },
  predicted: Model,
): Write {
  const [key, n] = [pick(random, ...keys), 1 + random.below(1000)];
  const put = (model: Model): void => void model.set(key, n);
  const kind = pick(random, 'put', 'put', 'if', 'del', 'add', 'add', 'min', 'max', 'batch', 'range');
  const name = `${kind} ${key} ${n}`;
  if (kind === 'put') return { name, send: (db) => db.put(key, String(n), family), apply: put };
  if (kind === 'del') return { name, send: (db) => db.del(key, family), apply: (model) => void model.delete(key) };
  if (kind === 'if') {
    const old = predicted.get(key);
    return {
      name: `put ${key} ${n} if ${old}`,
      send: (db) => db.put(key, String(n), { ifValue: old?.toString(), ...family }),
      apply: (model) => (model.get(key) === old ? put(model) : 'a conflict'),
    };
  }
  if (kind === 'batch') {
    const some = pickSome(random, keys, 3);
    return {
      name: `batch ${some.join()} ${n}`,
      send: (db) => db.batch(some.map((one) => ({ type: 'put', key: one, value: String(n), ...family }))),
      apply: (model) => some.forEach((one) => model.set(one, n)),
    };
  }
  if (kind === 'range') {
    const [isClear, lt] = [random.chance(1, 2), pick(random, `${key}0`, 'zz')];
    return {
      name: `${isClear ? 'clear' : 'deleteRange'} ${key} ${lt}`,
      send: (db) => (isClear ? db.clear({ gte: key, lt, ...family }) : db.deleteRange(key, lt, family)),
      apply: (model) => KEYS.filter((one) => one >= key && one < lt).forEach((one) => model.delete(one)),
    };
  }
  const combine = (old: number): number => (kind === 'add' ? old + n : Math[kind](old, n));
  const apply = (model: Model): unknown => {
    const old = model.get(key);
    return model.set(key, old === undefined ? n : combine(old)).get(key);
  };
  return { name, send: (db) => db[kind](key, n, family), apply };
}
